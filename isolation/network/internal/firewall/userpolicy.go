package firewall

import (
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A container in the host's network has no namespace for its policy. It gets a table of the host, which applies to the sockets of
// its user. A process that the container starts through cron or systemd therefore has the same limits.

func userTable(container string) *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: prefix + "-user-" + container}
}

// HasUserPolicy reports whether the table of a container exists. A reload of the host's firewall can remove it.
func HasUserPolicy(container string) bool {
	wanted := userTable(container)
	table, err := new(nftables.Conn).ListTableOfFamily(wanted.Name, wanted.Family)
	return err == nil && table != nil
}

// WriteForUser replaces the table of a container in one transaction. The empty policy removes it.
func (p Policy) WriteForUser(container string, uid uint32) error {
	conn, err := nftables.New(nftables.WithSockOptions(enlargeForPolicy))
	if err != nil {
		return err
	}
	w := &policyWriter{conn: conn, table: userTable(container)}
	if conn.DelTable(conn.AddTable(w.table)); p.Confined {
		conn.AddTable(w.table)
		w.addUserOutput(p, uid)
	}
	if w.err != nil {
		return w.err
	}
	return conn.Flush()
}

func (w *policyWriter) addUserOutput(p Policy, uid uint32) {
	refuse := w.addRefusal()
	rules := append(laterPackets(expr.MetaKeyOIFNAME)[1:], w.destinationRules(p, refuse)...) // on all interfaces
	for _, closed := range p.ClosedPorts {                                                   // The policy lists neither of these kinds of addresses.
		for _, addresses := range []part{hasFamily(unix.NFPROTO_IPV6), inSubnet(destination, netip.MustParsePrefix("127.0.0.0/8"))} {
			rules = append(rules, newRule("ports of tasks at other addresses", addresses, hasProtocol(expr.CmpOpNeq, unix.IPPROTO_ICMP),
				portInRange(destinationPort, closed.First, closed.Last), refuse))
		}
	}
	w.addChain(&nftables.Chain{Name: "user"}, append(rules, newRule("other containers", hasMeta(expr.MetaKeyOIFNAME, expr.CmpOpEq, []byte(prefix)...), refuse))...)
	// With this priority, the chain sees a published port before its translation.
	w.addChain(&nftables.Chain{Name: "output", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityMangle},
		newRule("sockets of the user", hasMeta(expr.MetaKeySKUID, expr.CmpOpEq, binary.NativeEndian.AppendUint32(nil, uid)...),
			part{&expr.Verdict{Kind: expr.VerdictGoto, Chain: "user"}}))
}
