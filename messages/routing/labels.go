package routing

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Labels of the network in the definitions of apps and jobs. All contain lists with commas.
const (
	AliasesLabel   = "aliases"
	GroupsLabel    = "groups"
	AddressesLabel = "addresses"
	DNSLabel       = "dns"
)

// maxListed limits the aliases and the groups of a definition, which every router stores.
const maxListed = 32

var (
	validAlias = pattern.Of(`^[a-z0-9_]([a-z0-9_-]{0,62})(\.[a-z0-9_][a-z0-9_-]{0,62}){0,7}$`)
	validGroup = pattern.Of(`^(/|(/\w[\w.-]*)+)$`)
)

// Groups returns the groups in a label, or the definition's own group if there are none. A relative name is below the
// own group.
func Groups(label, own string) []string {
	var groups []string
	for _, group := range items(label) {
		if !path.IsAbs(group) {
			group = path.Join(own, group)
		}
		if group = path.Clean(group); !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
	}
	if len(groups) == 0 {
		return []string{own}
	}
	return groups
}

// Names returns the short names of a service with the aliases in a label.
func Names(id, label string) []string {
	names := []string{path.Base(id)}
	for _, alias := range items(strings.ToLower(label)) {
		if !slices.Contains(names, alias) {
			names = append(names, alias)
		}
	}
	return names
}

// CheckGroups validates the result of Groups.
func CheckGroups(groups []string) error {
	if len(groups) > maxListed {
		return fmt.Errorf("%d groups exceed the limit of %d", len(groups), maxListed)
	}
	for _, group := range groups {
		if len(group) > 255 || !validGroup().MatchString(group) {
			return fmt.Errorf("invalid group '%s': expected a path of letters, digits, dots, dashes and underscores, such as /shop", group)
		}
	}
	return nil
}

// CheckAliases validates a label with aliases.
func CheckAliases(label string) error {
	aliases := items(strings.ToLower(label))
	if len(aliases) > maxListed {
		return fmt.Errorf("%d aliases exceed the limit of %d", len(aliases), maxListed)
	}
	for _, alias := range aliases {
		if err := checkAlias(alias); err != nil {
			return err
		}
	}
	return nil
}

func checkAlias(alias string) error {
	if len(alias) > 253 || !validAlias().MatchString(alias) {
		return fmt.Errorf("invalid alias '%s': expected a hostname, such as postgres", alias)
	}
	if strings.HasSuffix(alias, ".mesos") {
		return fmt.Errorf("invalid alias '%s': names that end with .mesos are reserved", alias)
	}
	return nil
}

// NameServers parses the DNSLabel.
func NameServers(label string) ([]string, error) {
	const most = 8
	servers := items(label)
	if len(servers) > most {
		return nil, fmt.Errorf("%d name servers exceed the limit of %d", len(servers), most)
	}
	for _, server := range servers {
		if _, err := netip.ParseAddr(server); err != nil {
			return nil, fmt.Errorf("invalid name server '%s': expected an IP address", server)
		}
	}
	// This is the router, which would ask itself.
	return slices.DeleteFunc(servers, func(server string) bool { return server == "127.0.0.11" }), nil
}

func items(list string) (found []string) {
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			found = append(found, item)
		}
	}
	return found
}
