package ingress

import (
	"fmt"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// maxDomainLength is the limit of DNS.
const maxDomainLength = 253

// Domain is an item of the label TROUPE_DOMAIN.
type Domain struct {
	Name string
	Port string // a number or a name; empty: the first port
}

// DomainsOf returns the items of a definition's label, which may be invalid.
func DomainsOf(definition *pb.App) (specs []Domain) {
	label := definition.GetLabels()[pb.DomainLabel]
	if label == "" {
		return nil
	}
	for item := range strings.SplitSeq(label, ",") {
		name, port, _ := strings.Cut(strings.TrimSpace(item), ":")
		specs = append(specs, Domain{strings.ToLower(name), port})
	}
	return specs
}

// Invalid returns why the name is not a domain; empty if it is one.
func (d Domain) Invalid() string {
	parts := strings.Split(d.Name, ".")
	switch {
	case strings.HasPrefix(d.Port, "//"):
		return fmt.Sprintf("'%s:%s' is a URL; expected only its host name, such as shop.example.com", d.Name, d.Port)
	case strings.HasPrefix(d.Name, "*"):
		return fmt.Sprintf("'%s': wildcards are not supported; list each name", d.Name)
	case len(d.Name) > maxDomainLength:
		return fmt.Sprintf("a name has %d characters, over the limit of %d", len(d.Name), maxDomainLength)
	case len(parts) < 2, strings.Trim(parts[len(parts)-1], "0123456789") == "", slices.ContainsFunc(parts, isInvalidPart):
		return fmt.Sprintf("'%s': expected a domain such as shop.example.com, of letters, digits and hyphens; write international names in Punycode", d.Name)
	}
	return ""
}

func isInvalidPart(part string) bool {
	return part == "" || len(part) > 63 || strings.Trim(part, "-") != part || strings.Trim(part, "abcdefghijklmnopqrstuvwxyz0123456789-") != ""
}

// isLocal reports whether browsers resolve the name to their own machine. No authority certifies such names.
func isLocal(domain string) bool { return strings.HasSuffix(domain, ".localhost") }
