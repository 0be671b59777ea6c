package firewall

import (
	"os/exec"
	"testing"

	"github.com/troupe-project/troupe/isolation/network/networktest"
)

func TestRejectsIncoming(t *testing.T) {
	if !networktest.Alone(t) {
		return
	}
	check := func(script string, want bool) {
		t.Helper()
		if output, err := exec.Command("sh", "-ec", "nft flush ruleset\n"+script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, output)
		}
		if got, err := RejectsIncoming(); got != want || err != nil {
			t.Errorf("%s: got %t, %v", script, got, err)
		}
	}
	for ending, want := range map[string]bool{
		"drop":                                           true,
		"iifname eth0 drop":                              true,
		"iifname != lo counter reject":                   true,
		"iifname { eth0, eth1 } jump closed":             true,
		"iifname vmap { eth0 : jump closed }":            true,
		"iifname vmap { lo : accept, eth0 : drop }":      true,
		"iifname vmap { eth0 : accept }":                 false,
		"tcp dport vmap { 23 : drop }":                   false,
		"ct state != { established, related } drop":      true,
		"ct state vmap { invalid : accept, new : drop }": true,
		"ct state vmap { invalid : drop }":               false,
		"tcp flags syn drop":                             true,
		"tcp flags & (syn|rst) == syn|rst drop":          false,
		"tcp dport 1-65535 drop":                         true,
		"tcp dport != { 22, 80-443 } drop":               true,
		"tcp dport { 1-1023, 3306 } drop":                false,
		"tcp dport { 21, 1024-40000 } drop":              true,
		"ip saddr != 10.0.0.0/30 drop":                   true,
		"ip saddr 10.0.0.0/8 drop":                       false,
		"ip daddr 224.0.0.0/4 drop":                      false,
		"ip6 saddr != fe80::/10 drop":                    false,
		"fib daddr type local drop":                      true,
		"fib daddr type broadcast drop":                  false,
		"limit rate over 10/second drop":                 false,
		"ct state new drop":                              true,
		"ct state invalid,new drop":                      true,
		"meta l4proto tcp reject with tcp reset":         true,
		"meta l4proto { tcp, udp } reject":               true,
		"ip protocol tcp drop":                           true,
		"counter":                                        false,
		"accept; drop":                                   false,
		"ct state invalid drop":                          false,
		"meta l4proto icmp drop":                         false,
		"meta nfproto ipv6 drop":                         false,
		"tcp dport 23 drop":                              false,
		"ip saddr 192.0.2.1 drop":                        false,
		"iifname eth0 tcp dport { 23, 25 } drop":         false,
		"iifname eth0 ip saddr 192.0.2.1 jump closed":    false,
	} {
		check(`nft -f - <<END
			table inet wall {
				chain closed { drop; }
				chain input { type filter hook input priority 0; iif lo accept; ct state established accept; tcp dport 22 accept; `+ending+"; }\n}\nEND", want)
	}
	for rule, want := range map[string]bool{
		"-j DROP":                                                 true,
		"-i eth0 -j REJECT":                                       true,
		"! -i lo -p tcp -j DROP":                                  true,
		"-m conntrack --ctstate NEW -j DROP":                      true,
		"-m conntrack --ctstate INVALID -j DROP":                  false,
		"-m state --state NEW -j REJECT":                          true,
		"-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN -j DROP":   true,
		"-p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -j DROP": false,
		"-p tcp -m tcp --dport 1:65535 -j DROP":                   true,
		"-m addrtype --dst-type LOCAL -j DROP":                    true,
		"-m addrtype --dst-type BROADCAST -j DROP":                false,
		"! -s 10.0.0.0/30 -j DROP":                                true,
		"-p udp -j DROP":                                          false,
		"-p tcp -m tcp --dport 23 -j DROP":                        false,
		"-s 192.0.2.1/32 -j REJECT":                               false,
		"-m conntrack --ctstate NEW -j ACCEPT":                    false,
	} {
		check("iptables-nft -A INPUT "+rule, want)
		if got := legacyRejectsAllPorts("-A INPUT " + rule); got != want {
			t.Errorf("iptables-legacy %s: got %t", rule, got)
		}
	}
	if !legacyRejectsAllPorts("-P INPUT DROP") || legacyRejectsAllPorts("-P INPUT ACCEPT") {
		t.Error("the policy of iptables-legacy is ignored")
	}
}
