package firewall

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// Obstacle is a firewall of the host that rejects the packets of containers, and to which no exceptions can be added.
type Obstacle struct {
	Problem string
	// Remedy is a shell command for root.
	Remedy string
}

// Obstacles returns the firewalls that reject forwarded packets by default, and have no rule for the interfaces of containers.
// The result is only meaningful while the host has containers, and after a repair has had time to add its exceptions.
func Obstacles() (found []Obstacle, err error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	defer conn.CloseLasting()
	err = forFirewalls(conn, func(chain *nftables.Chain, rules []*nftables.Rule) {
		rejects := *chain.Hooknum == *nftables.ChainHookForward && (dropsByPolicy(chain) || findRejection(conn, rules, 0) != nil)
		if rejects && !knowsContainers(conn, rules, map[string]bool{}) {
			found = append(found, tableObstacle(chain.Table))
		}
	})
	program, rules, legacyErr := legacyRules()
	rejects := slices.ContainsFunc(inLegacyChain("FORWARD", rules), func(line string) bool {
		return legacyRejectsAllPorts(line) && !strings.Contains(strings.ReplaceAll(line, "! -i ", ""), " -i ") && !strings.Contains(line, " -s ")
	})
	if rejects && !slices.ContainsFunc(rules, mentionsContainers) {
		found = append(found, Obstacle{
			Problem: "the firewall in iptables-legacy rejects the packets of containers; add two rules, also to its saved configuration",
			Remedy:  fmt.Sprintf("%[1]s -I FORWARD -i %[2]s+ -j ACCEPT && %[1]s -I FORWARD -o %[2]s+ -j ACCEPT", program, prefix),
		})
	}
	return found, errors.Join(err, legacyErr)
}

func tableObstacle(t *nftables.Table) Obstacle {
	name := "ip " + t.Name
	if t.Family == nftables.TableFamilyINet {
		name = "inet " + t.Name
	}
	problem := "the firewall in the nftables table " + name + " rejects the packets of containers, and the agent can't change it"
	if t.Name != "firewalld" {
		return Obstacle{problem + "; allow forwarding from and to the interfaces " + prefix + "* in its configuration", "nft list ruleset"}
	}
	const file = "/etc/firewalld/firewalld.conf"
	return Obstacle{problem, "sed -i /^NftablesTableOwner=/d " + file + " && echo NftablesTableOwner=no >> " + file + " && systemctl restart firewalld"}
}

// knowsContainers reports whether some rules, or those in the chains to which they jump, name the interfaces or a subnet of
// the bridge.
func knowsContainers(conn *nftables.Conn, rules []*nftables.Rule, visited map[string]bool) bool {
	for _, r := range rules {
		var loaded expr.Any
		for _, e := range r.Exprs {
			switch e := e.(type) {
			case *expr.Meta, *expr.Payload:
				loaded = e
			case *expr.Cmp:
				if bytes.HasPrefix(e.Data, []byte(prefix)) || isSubnet(loaded, e.Data) {
					return true
				}
			case *expr.Verdict:
				if e.Chain != "" && !visited[e.Chain] {
					visited[e.Chain] = true
					if nested, _ := conn.GetRules(r.Table, &nftables.Chain{Name: e.Chain}); knowsContainers(conn, nested, visited) {
						return true
					}
				}
			}
		}
	}
	return false
}

// isSubnet reports whether a comparison matches the sources in one of Subnets.
func isSubnet(loaded expr.Any, value []byte) bool {
	field, _ := loaded.(*expr.Payload)
	for _, subnet := range Subnets {
		if field != nil && field.Base == expr.PayloadBaseNetworkHeader && field.Offset == source && bytes.HasPrefix(subnet.Addr().AsSlice(), value) {
			return true
		}
	}
	return false
}

// mentionsContainers is like knowsContainers for a rule of iptables-legacy.
func mentionsContainers(rule string) bool {
	for _, subnet := range Subnets {
		if strings.Contains(rule, "-s "+subnet.String()) {
			return true
		}
	}
	return strings.Contains(rule, "-i "+prefix+"+")
}
