package firewall

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/messages/resources"
)

func TestClosedPorts(t *testing.T) {
	if !networktest.Alone(t) {
		return
	}
	public := Entrance{Link: "eth0", Index: 2, Address: netip.MustParseAddr("198.51.100.1")}
	// want is either all closed ranges, or the closed ones of the ports 80 and 443.
	matches := func(closed resources.Ranges, want string) bool {
		web := slices.DeleteFunc([]uint64{80, 443}, func(port uint64) bool { return !closed.Has(port) })
		return want == closed.String() || want == fmt.Sprint(web)
	}
	check := func(script, want string, entrances ...Entrance) {
		t.Helper()
		if output, err := exec.Command("sh", "-ec", "nft flush ruleset\n"+script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, output)
		}
		if got, err := ClosedPorts(append(entrances, public)); !matches(got, want) || err != nil {
			t.Errorf("%s: got %v, %v; want %s", script, got, err, want)
		}
	}
	wall := func(rules string) string {
		return `nft -f - <<END
			table inet wall {
				chain web { tcp dport { 80, 443 } accept; }
				chain cdn { ip saddr 192.0.2.0/24 accept; }
				chain limited { limit rate 10/second return; drop; }
				chain input { type filter hook input priority 0; iif lo accept; ct state established,related accept; tcp dport 22 accept; ` + rules + "; }\n}\nEND"
	}
	const both, none = "[80 443]", "[]"
	for rules, want := range map[string]string{
		"counter":     none,
		"policy drop": both,
		"reject":      both,
		"policy drop; tcp dport { 80, 443 } accept":                                            none,
		"policy drop; tcp dport 443 accept":                                                    "[80]",
		"policy drop; tcp dport 1-100 accept":                                                  "[443]",
		"policy drop; udp dport 443 accept; ip protocol icmp accept":                           both,
		"policy drop; iifname != eth0 accept; ip saddr 10.0.0.1 tcp dport 1024-65535 accept":   both,
		"policy drop; ip saddr 10.0.0.0/24 accept; ct status dnat accept":                      both,
		"policy drop; ip saddr != 10.0.0.0/24 accept":                                          none,
		"policy drop; ip saddr { 192.0.2.1, 192.0.2.9 } tcp dport { 80, 443 } accept":          none,
		"policy drop; ip saddr 192.0.2.1 jump web":                                             none,
		"policy drop; tcp dport 443 goto cdn; accept":                                          none,
		"policy drop; jump cdn":                                                                both,
		"policy drop; goto cdn; accept":                                                        both,
		"policy drop; iifname vmap { eth0 : jump web }":                                        none,
		"policy drop; iifname vmap { eth1 : jump web }":                                        both,
		"policy drop; iifname \"eth*\" accept":                                                 none,
		"policy drop; tcp dport vmap { 80 : accept }":                                          "[443]",
		"policy drop; ip daddr 198.51.100.1 jump web":                                          none,
		"policy drop; ip daddr 224.0.0.0/4 accept":                                             both,
		"policy drop; meta mark 7 accept":                                                      none,
		"policy drop; ip saddr . tcp dport { 192.0.2.1 . 80 } accept":                          none,
		"policy drop; jump limited; jump web":                                                  none,
		"tcp dport { 80, 443 } drop":                                                           both,
		"tcp dport 443 drop; jump web":                                                         "[443]",
		"tcp dport 443 limit rate over 10/second drop; ip saddr != 192.0.2.0/24 drop; counter": none,
	} {
		check(wall(rules), want)
	}
	check(wall("policy drop; tcp dport { 8883, 9000-9009, 65535 } accept; tcp dport 2000-2999 accept; jump web"),
		"[1-21, 23-79, 81-442, 444-1999, 3000-8882, 8884-8999, 9010-65534]")
	check(wall("tcp dport > 1023 tcp dport != 8883 drop"), "[1024-8882, 8884-65535]")
	check(wall("policy drop; iifname eth1 accept"), none, Entrance{Link: "eth1", Index: 3, Address: netip.MustParseAddr("10.0.0.1")})

	for rules, want := range map[string]string{
		"-A INPUT -i lo -j ACCEPT; -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT": both,
		"-A INPUT -p tcp -m tcp --dport 80 -m comment --comment \"web site\" -j ACCEPT":           "[443]",
		"-A INPUT -p tcp -m multiport --dports 22,400:500 -j ACCEPT":                              "[80]",
		"-A INPUT -p tcp -m multiport ! --dports 22,80 -j ACCEPT":                                 "[80]",
		"-A INPUT -s 10.0.0.0/24 -j ACCEPT; -A INPUT ! -i eth+ -j ACCEPT; -A INPUT -j LOG":        both,
		"-A INPUT -s 192.0.2.0/24 -p tcp -m tcp --dport 443 -j ACCEPT":                            "[80]",
		"-A INPUT -p tcp -m multiport --dports 22,400:500 -j ACCEPT; -A INPUT -p tcp -m tcp --dport 8883:8884 -j ACCEPT": "" +
			"[1-21, 23-399, 501-8882, 8885-65535]",

		"-A INPUT -m mark --mark 0x7 -j ACCEPT": none,
		"-N local; -A local -m addrtype --dst-type LOCAL -j RETURN; -A local -j DROP; -A INPUT -j local; " +
			"-N user; -A user -p tcp -m tcp --dport 443 -j ACCEPT; -A INPUT -j user": "[80]",
	} {
		lines := strings.Split("-P INPUT DROP; "+rules, "; ")
		check("iptables-nft "+strings.Join(lines, "\niptables-nft "), want)
		if closed := rejectedPorts([]Entrance{public}, func(v visit) bool { return v.isRejectedByLegacy(lines) }); !matches(closed, want) {
			t.Errorf("iptables-legacy %s: got %v, want %s", rules, closed, want)
		}
	}
}
