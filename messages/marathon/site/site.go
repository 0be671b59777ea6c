// Package site contains the rules for domains and paths that Marathon, its load balancers and the commands share. It is not
// meant for use outside Troupe.
package site

import (
	"fmt"
	"net/netip"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Entry is an item of the label TROUPE_DOMAIN or TROUPE_REDIRECT.
type Entry struct {
	Name     string
	Port     string // a number or a name; empty: the first port
	Path     string // without a slash at its end; empty: all paths
	Redirect bool
}

// Entries returns the domains in the labels of an app, followed by its redirects. They may be invalid.
func Entries(labels map[string]string) (entries []Entry) {
	for _, label := range []string{pb.DomainLabel, pb.RedirectLabel} {
		if labels[label] == "" {
			break
		}
		for item := range strings.SplitSeq(labels[label], ",") {
			item, path := strings.TrimSpace(item), ""
			if at := strings.Index(item, "/"); at >= 0 && !strings.Contains(item, "://") {
				item, path = item[:at], strings.TrimSuffix(item[at:], "/")
			}
			name, port, _ := strings.Cut(item, ":")
			entries = append(entries, Entry{strings.ToLower(name), port, path, label == pb.RedirectLabel})
		}
	}
	return entries
}

// Wildcard returns the wildcard that covers a name. As in certificates, it stands for one label.
func Wildcard(name string) string {
	_, parent, _ := strings.Cut(name, ".")
	return "*." + parent
}

// HasPrefix reports whether a path begins with the whole segments of a prefix.
func HasPrefix(path, prefix string) bool {
	rest, found := strings.CutPrefix(path, prefix)
	return found && (rest == "" || rest[0] == '/')
}

// Networks parses a list of networks and addresses, separated by commas.
func Networks(list string) (networks []netip.Prefix, err error) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		network, err := netip.ParsePrefix(item)
		if address, invalid := netip.ParseAddr(item); invalid == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("'%s': expected an address or a network such as 10.0.0.0/8", item)
		}
		networks = append(networks, network)
	}
	return networks, nil
}
