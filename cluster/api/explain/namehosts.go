package explain

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/trouble"
)

// NameHosts adds the name of each host that a message mentions only by its IP address: "on 10.0.0.2" becomes "on host2 (10.0.0.2)".
// Masters and frameworks know hosts by the addresses that they connect to, and only the hosts' records have their present names. nameAt
// returns an empty string for an unknown address. Quoted text, such as a command, stays unchanged.
func NameHosts(message string, nameAt func(ip string) string) string {
	words, quotes := strings.Split(message, " "), 0
	mentioned := make([]string, len(words))
	for i, word := range words {
		mentioned[i] = strings.TrimRight(word, ".,:;)")
	}
	for i, word := range words {
		quotes += strings.Count(word, "`") + strings.Count(word, `"`)
		address := mentioned[i]
		if ip := ipIn(address); quotes%2 == 0 && ip.IsGlobalUnicast() {
			if name := nameAt(ip.String()); name != "" && !slices.Contains(mentioned, name) {
				words[i], mentioned[i] = name+" ("+address+")"+word[len(address):], name
			}
		}
	}
	return strings.Join(words, " ")
}

// ipIn returns the zero value unless a word is an IP address, with or without a port.
func ipIn(word string) netip.Addr {
	if withPort, err := netip.ParseAddrPort(word); err == nil {
		return withPort.Addr()
	}
	ip, _ := netip.ParseAddr(word)
	return ip
}

// nameHosts applies NameHosts to the texts of a problem, but not to the output of a task.
func (s *snapshot) nameHosts(one *trouble.Trouble) {
	end := strings.Index(one.Text, one.Output)
	if one.Output == "" || end < 0 {
		end = len(one.Text)
	}
	one.Text, one.Summary = NameHosts(one.Text[:end], s.joinedName)+one.Text[end:], NameHosts(one.Summary, s.joinedName)
}
