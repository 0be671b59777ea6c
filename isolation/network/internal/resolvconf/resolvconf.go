// Package resolvconf reads the configuration of the host's name servers.
package resolvconf

import (
	"fmt"
	"net/netip"
	"os"
	"strings"

	"github.com/containernetworking/cni/pkg/types"
)

// File is the configuration that the host's programs use.
const File = "/etc/resolv.conf"

// Read returns the contents of a file, without invalid lines. A missing file is empty.
func Read(file string) (dns types.DNS) {
	content, _ := os.ReadFile(file)
	for line := range strings.Lines(string(content)) {
		switch words := strings.Fields(line); {
		case len(words) < 2:
		case words[0] == "nameserver":
			if _, err := netip.ParseAddr(words[1]); err == nil {
				dns.Nameservers = append(dns.Nameservers, words[1])
			}
		case words[0] == "search":
			dns.Search = words[1:]
		case words[0] == "options":
			dns.Options = append(dns.Options, words[1:]...)
		case words[0] == "domain": // The last one of domain and search counts.
			dns.Search = words[1:2]
		}
	}
	return dns
}

// LocalServer returns the first name server of a result of Read if it has a loopback address, which containers can't reach
// directly. The stub of systemd-resolved doesn't count, because it ignores queries that arrive on other interfaces.
func LocalServer(dns types.DNS) netip.Addr {
	if len(dns.Nameservers) > 0 && dns.Nameservers[0] != "127.0.0.53" {
		if server := netip.MustParseAddr(dns.Nameservers[0]); server.Is4() && server.IsLoopback() {
			return server
		}
	}
	return netip.Addr{}
}

// Ndots returns the number of dots from which a name is tried before the search domains.
func Ndots(dns types.DNS) int {
	ndots := 1
	for _, option := range dns.Options {
		fmt.Sscanf(option, "ndots:%d", &ndots) // Other options don't match.
	}
	return ndots
}
