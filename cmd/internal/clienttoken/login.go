package clienttoken

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// PlainName matches names of clusters and clients. They need no quotes in any shell, and can be part of a principal.
var PlainName = pattern.Of(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Login is the content of the line that `troupe invite --client` prints.
type Login struct {
	// Name is the name of the cluster.
	Name string
	// Settings contains the flags of the line, except --token.
	Settings map[string]string
	Token
}

// ParseLogin reads the first `troupe context set` in a text, without running anything. Its errors don't quote the text, which is secret.
func ParseLogin(text string) (login Login, err error) {
	invalid := errors.New("expected the whole line that `troupe invite --client` prints")
	_, line, _ := strings.Cut(text, "troupe context set ")
	if end := strings.IndexAny(line, "\n;&#"); end >= 0 {
		line = line[:end]
	}
	login.Settings = map[string]string{}
	for word := range strings.FieldsSeq(line) {
		name, value, hasValue := strings.Cut(word, "=")
		switch flag, isFlag := strings.CutPrefix(name, "--"); {
		case isFlag && hasValue:
			login.Settings[flag] = strings.Trim(value, `'"`)
		case isFlag || login.Name != "":
			return Login{}, invalid
		default:
			login.Name = word
		}
	}
	if login.Name == "" || login.Settings["master"] == "" || login.Settings["token"] == "" {
		return Login{}, invalid
	}
	login.Token, err = Parse(login.Settings["token"])
	delete(login.Settings, "token")
	return login, err
}

// PublicAddresses maps the IP address of each host behind 1:1 NAT to its public one.
type PublicAddresses map[string]string

// PublicAddressesFile contains the PublicAddresses of a cluster. Its hosts can't find them out, so `troupe host add` writes them.
const PublicAddressesFile = "/etc/troupe/ssl/public-addresses"

// ParsePublicAddresses reads the result of String.
func ParsePublicAddresses(text string) (PublicAddresses, error) {
	parsed := PublicAddresses{}
	for pair := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		private, public, _ := strings.Cut(pair, "=")
		for _, address := range []string{private, public} {
			if ip, err := netip.ParseAddr(address); err != nil || ip.Zone() != "" {
				return nil, fmt.Errorf("invalid pair of addresses %q; expected PRIVATE=PUBLIC, such as 10.0.0.1=203.0.113.1", pair)
			}
		}
		parsed[private] = public
	}
	return parsed, nil
}

func (p PublicAddresses) String() string {
	var pairs []string
	for _, private := range slices.Sorted(maps.Keys(p)) {
		pairs = append(pairs, private+"="+p[private])
	}
	return strings.Join(pairs, ",")
}
