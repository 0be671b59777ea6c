package ingress

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// maxDomainLength is the limit of DNS.
const maxDomainLength = 253

// Domain is an item of the label TROUPE_DOMAIN or TROUPE_REDIRECT.
type Domain struct {
	Name     string
	Port     string // a number or a name; empty: the first port
	Path     string // without a slash at its end; empty: all paths
	Redirect bool
}

// DomainsOf returns the domains in the labels of a definition, followed by its redirects. They may be invalid.
func DomainsOf(def *pb.App) (specs []Domain) {
	for _, label := range []string{pb.DomainLabel, pb.RedirectLabel} {
		list := def.GetLabels()[label]
		if list == "" {
			break
		}
		for item := range strings.SplitSeq(list, ",") {
			name, port, path := definition.SplitDomain(item)
			specs = append(specs, Domain{name, port, path, label == pb.RedirectLabel})
		}
	}
	return specs
}

// Key identifies the requests that only one app can get. Paths that differ only in case count as the same.
func (d Domain) Key() string { return d.Name + strings.ToLower(d.Path) }

// covers reports whether the path of another domain with the same name is below that of d.
func (d Domain) covers(other Domain) bool {
	return d.Name == other.Name && strings.HasPrefix(other.Path, d.Path+"/")
}

// IsWildcard reports whether the name stands for many.
func (d Domain) IsWildcard() bool { return strings.HasPrefix(d.Name, "*.") }

// RedirectTarget returns the name and path of the first domain that isn't a wildcard; empty if there is none.
func RedirectTarget(specs []Domain) string {
	first := firstExact(specs)
	return first.Name + first.Path
}

func firstExact(specs []Domain) Domain {
	if at := slices.IndexFunc(specs, func(d Domain) bool { return !d.Redirect && !d.IsWildcard() }); at >= 0 {
		return specs[at]
	}
	return Domain{}
}

func isInvalidSegment(segment string) bool {
	return segment == "" || strings.HasSuffix(segment, ".") || strings.Trim(segment, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~@+=") != ""
}

// Invalid returns why the name is not a domain; empty if it is one.
func (d Domain) Invalid() string {
	parts := strings.Split(strings.TrimPrefix(d.Name, "*."), ".")
	switch {
	case strings.HasPrefix(d.Port, "//"):
		return fmt.Sprintf("'%s:%s' is a URL; expected only its host name, such as shop.example.com", d.Name, d.Port)
	case d.Redirect && (d.Port != "" || d.Path != "" || d.IsWildcard()):
		return fmt.Sprintf("'%s': expected a name without a wildcard, port or path", d.Name)
	case len(d.Path) > maxDomainLength, slices.ContainsFunc(strings.Split(d.Path, "/")[1:], isInvalidSegment):
		return fmt.Sprintf("'%s%.60s': expected a path such as /api/v1, of up to %d letters, digits and -._~@+=", d.Name, d.Path, maxDomainLength)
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
