package ingress

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// maxDomainLength is the limit of DNS.
const maxDomainLength = 253

// Domain is an item of the label TROUPE_DOMAIN or TROUPE_REDIRECT, or of the field tcp. A TCP port has a name such as "port 8883", which no
// domain can have, and is claimed, routed and withdrawn like one.
type Domain struct {
	Name     string
	Port     string // a number or a name; empty: the first port
	Path     string // without a slash at its end; empty: all paths
	Redirect bool
	// TCP is the port of the load balancers; 0 for a domain.
	TCP                int32
	TLS, ProxyProtocol bool
	// CertificateFor is set if the app has no port for HTTP. It is the first TCP port that needs the domain's certificate.
	CertificateFor int32
}

func tcpName(port int32) string { return "port " + strconv.Itoa(int(port)) }

// IsTCP reports whether it is a TCP port.
func (d Domain) IsTCP() bool { return d.TCP != 0 }

// publicPort returns the TCP port at which clients connect; 0 for HTTP.
func (d Domain) publicPort() int32 { return cmp.Or(d.TCP, d.CertificateFor) }

// IsHTTP reports whether it gets requests.
func (d Domain) IsHTTP() bool { return !d.IsTCP() && d.CertificateFor == 0 }

// DomainsOf returns the domains in the labels of a definition, followed by its redirects and TCP ports. They may be invalid.
func DomainsOf(def *pb.App) (specs []Domain) {
	for _, label := range []string{pb.DomainLabel, pb.RedirectLabel} {
		list := def.GetLabels()[label]
		if list == "" {
			break
		}
		for item := range strings.SplitSeq(list, ",") {
			name, port, path := definition.SplitDomain(item)
			spec := Domain{Name: name, Port: port, Path: path, Redirect: label == pb.RedirectLabel}
			if port+path == "" && !spec.Redirect {
				spec.CertificateFor = certifiedPort(def)
			}
			specs = append(specs, spec)
		}
	}
	for _, port := range def.GetTcp() {
		specs = append(specs, Domain{
			Name: tcpName(port.GetPort()), Port: definition.TargetOf(port),
			TCP: cmp.Or(port.GetPort(), -1), TLS: port.GetTls(), ProxyProtocol: port.GetProxyProtocol(), // Invalid reports a missing port.
		})
	}
	return specs
}

// certifiedPort returns the first TCP port with TLS of an app that has no port for HTTP; otherwise 0.
func certifiedPort(def *pb.App) int32 {
	if at := slices.IndexFunc(def.Tcp, (*pb.TcpPort).GetTls); at >= 0 && len(def.Networks) > 0 && definition.DomainPort(def, "") < 0 {
		return def.Tcp[at].GetPort()
	}
	return 0
}

// Key identifies the requests that only one app can get. Paths that differ only in case count as the same. A domain that
// only provides a certificate leaves its requests to the other apps of the group.
func (d Domain) Key() string {
	if d.CertificateFor != 0 {
		return d.Name + " for " + tcpName(d.CertificateFor)
	}
	return d.Name + strings.ToLower(d.Path)
}

// covers reports whether the path of another domain with the same name is below that of d.
func (d Domain) covers(other Domain) bool {
	return d.IsHTTP() && d.Name == other.Name && strings.HasPrefix(other.Path, d.Path+"/")
}

// IsWildcard reports whether the name stands for many.
func (d Domain) IsWildcard() bool { return strings.HasPrefix(d.Name, "*.") }

// RedirectTarget returns the name and path of the first domain that isn't a wildcard; empty if there is none.
func RedirectTarget(specs []Domain) string {
	first := firstExact(specs)
	return first.Name + first.Path
}

func firstExact(specs []Domain) Domain {
	if at := slices.IndexFunc(specs, func(d Domain) bool { return d.IsHTTP() && !d.Redirect && !d.IsWildcard() }); at >= 0 {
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
	case d.TCP < 0 || d.TCP > math.MaxUint16:
		return d.Name + ": expected a port from 1 to 65535"
	case d.IsTCP():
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
