package firewall

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// exceptionPrefix begins the comments of the rules in other firewalls.
const exceptionPrefix = prefix + ": "

// exceptions returns the rules that other firewalls need, by hook. They only use expressions that iptables can read,
// because it refuses to work on a table with others.
func exceptions(nameServer netip.Addr) map[nftables.ChainHook][]rule {
	accept := part{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictAccept}}
	rules := map[nftables.ChainHook][]rule{*nftables.ChainHookForward: {
		newRule(exceptionPrefix+"from containers", fromContainer(), accept), newRule(exceptionPrefix+"to containers", toContainer(), accept),
	}}
	if nameServer.IsValid() { // Only queries reach this address, after their translation.
		rules[*nftables.ChainHookInput] = []rule{
			newRule(fmt.Sprint(exceptionPrefix, "name server ", nameServer), fromContainer(), address(destination, nameServer.AsSlice()), accept),
		}
	}
	return rules
}

// writeExceptions adds rules to the firewalls that reject packets by default, and removes former ones. The rules precede
// the final rejection, but follow the specific rules of the firewall.
func writeExceptions(conn *nftables.Conn, wanted map[nftables.ChainHook][]rule) error {
	return forFirewalls(conn, func(chain *nftables.Chain, rules []*nftables.Rule) {
		var own, others []*nftables.Rule
		for _, r := range rules {
			if strings.HasPrefix(commentOf(r), exceptionPrefix) {
				own = append(own, r)
			} else {
				others = append(others, r)
			}
		}
		needed, rejection := wanted[*chain.Hooknum], findRejection(conn, others, 0)
		if rejection == nil && !dropsByPolicy(chain) {
			needed = nil
		}
		end := len(rules)
		if rejection != nil {
			end = slices.Index(rules, rejection)
		}
		isInPlace := slices.Equal(rules[max(end-len(own), 0):end], own)
		if isInPlace && slices.EqualFunc(own, needed, func(a *nftables.Rule, b rule) bool { return commentOf(a) == b.comment }) {
			return
		}
		for _, r := range own {
			conn.DelRule(r) // fails only without a handle
		}
		for _, r := range needed {
			added := r.in(chain)
			if chain.Table.Family == nftables.TableFamilyINet {
				added.Exprs = append(hasFamily(unix.NFPROTO_IPV4), added.Exprs...)
			}
			if rejection == nil {
				conn.AddRule(added)
			} else {
				added.Position = rejection.Handle
				conn.InsertRule(added)
			}
		}
	})
}

// maxChainDepth is the kernel's limit for nested jumps.
const maxChainDepth = 16

// findRejection returns the first rule that rejects all packets, by itself or with the end of another chain.
func findRejection(conn *nftables.Conn, rules []*nftables.Rule, depth int) *nftables.Rule {
	for _, r := range rules {
	expressions:
		for _, e := range r.Exprs {
			switch e := e.(type) {
			case *expr.Counter, *expr.Log:
			case *expr.Reject:
				return r
			case *expr.Target:
				if e.Name == "REJECT" {
					return r
				}
			case *expr.Match:
				if e.Name != "comment" {
					break expressions
				}
			case *expr.Verdict:
				if e.Kind == expr.VerdictDrop {
					return r
				}
				if e.Chain == "" || depth == maxChainDepth {
					return nil // Later rules are never reached.
				}
				if nested, _ := conn.GetRules(r.Table, &nftables.Chain{Name: e.Chain}); findRejection(conn, nested, depth+1) != nil {
					return r
				}
			default: // a condition
				break expressions
			}
		}
	}
	return nil
}

// forFirewalls lets a function change each chain of other programs that filters forwarded or incoming packets.
func forFirewalls(conn *nftables.Conn, change func(*nftables.Chain, []*nftables.Rule)) error {
	all, err := conn.ListChains()
	if err != nil {
		return fmt.Errorf("list the chains of nftables: %w", err)
	}
	var problems error
	for _, chain := range all {
		if chain.Type != nftables.ChainTypeFilter || chain.Hooknum == nil || chain.Table.Name == table.Name ||
			*chain.Hooknum != *nftables.ChainHookForward && *chain.Hooknum != *nftables.ChainHookInput ||
			chain.Table.Family != nftables.TableFamilyIPv4 && chain.Table.Family != nftables.TableFamilyINet {
			continue
		}
		rules, err := conn.GetRules(chain.Table, chain)
		if err == nil {
			change(chain, rules)
			err = conn.Flush()
		}
		if err != nil && !errors.Is(err, unix.ENOENT) { // After a concurrent reload, another repair follows.
			problems = errors.Join(problems, fmt.Errorf("change the chain %s of the firewall %s: %w", chain.Name, chain.Table.Name, err))
		}
	}
	return problems
}

func commentOf(r *nftables.Rule) string {
	comment, _ := userdata.GetString(r.UserData, userdata.TypeComment)
	return comment
}
