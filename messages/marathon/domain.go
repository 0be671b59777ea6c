package marathon

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"
)

// ChallengePath is the path of ACME's HTTP-01 challenges, without their token. Load balancers answer each with the token,
// a dot and the thumbprint of the account, so they need not know the current orders.
const ChallengePath = "/.well-known/acme-challenge/"

// ChallengeToken returns the token in the path of a challenge, which is in Base64 for URLs; empty for other paths.
func ChallengeToken(path string) string {
	token, found := strings.CutPrefix(path, ChallengePath)
	if !found || strings.Trim(token, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		return ""
	}
	return token
}

// CertificateDigest identifies a certificate in routes. der is the first certificate of its chain.
func CertificateDigest(der []byte) string { return fmt.Sprintf("%.16x", sha256.Sum256(der)) }

// WildcardOf returns the wildcard that covers a domain. As in certificates, it stands for one label.
func WildcardOf(domain string) string {
	_, parent, _ := strings.Cut(domain, ".")
	return "*." + parent
}

// ParseNetworks parses a list of networks and addresses with commas, such as the value of AllowLabel.
func ParseNetworks(list string) (networks []netip.Prefix, err error) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		network, err := netip.ParsePrefix(item)
		if address, invalid := netip.ParseAddr(item); invalid == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("'%s': expected an address or a network such as 10.0.0.0/8", item)
		}
		if address := network.Addr(); address.Is4In6() && network.Bits() >= 96 { // Clients have their IPv4 address.
			network = netip.PrefixFrom(address.Unmap(), network.Bits()-96)
		}
		networks = append(networks, network)
	}
	return networks, nil
}

// IsHTTP is false for a TCP port, and for a domain that only provides the certificate of one.
func (d *DomainStatus) IsHTTP() bool {
	return !strings.HasPrefix(d.Url, "tcp://") && !strings.HasPrefix(d.Url, "tls://")
}

// Subject names the domain with a path, or the TCP port, at the beginning of a sentence.
func (d *DomainStatus) Subject(path string) string {
	if d.IsHTTP() {
		return "domain " + d.Name + path
	}
	return d.Url
}
