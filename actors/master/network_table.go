package master

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// changePause is the minimum time between two changes of the table. The first change is sent at once. Those that follow
	// are combined, because each is sent to every router.
	changePause = 10 * time.Millisecond

	// A long series of changes, as in a rollout, is limited to one message per messageInterval for all routers together, so that its cost
	// per second doesn't grow with the cluster. The limit applies once the series is changeBurst ahead of that rate. It delays a change by at
	// most maxThrottle, which leaves the routers half of the time for which a withdrawal waits.
	messageInterval = 10 * time.Millisecond
	changeBurst     = 2 * time.Second
	maxThrottle     = routing.WithdrawalTimeout / 2
)

// distribution is the state of sending the table to the routers.
type distribution struct {
	// unsent contains the keys that changed since the last message. requested means that a router may need the table.
	unsent    routing.Pending
	requested bool
	number    uint64
	// hostsDigest identifies the hosts as of the last message, and hostsChanged means that the unsent changes have others.
	hostsDigest  uint64
	hostsChanged bool

	pause, throttle actors.Timer
	// ahead is how far the changes were ahead of the rate limit at lastChange.
	ahead      time.Duration
	lastChange time.Time
	// joins means that the unsent changes have a new member, and joined that the last message had one.
	joins, joined bool
	// withdrawals wait for the next change, and rounds for the confirmations of earlier ones, oldest first.
	withdrawals []withdrawal
	rounds      []*confirmationRound

	// open contains the agents that accept members; replaced, never modified. reopen means that it may be outdated.
	open        []string
	openVersion uint64
	reopen      bool
}

type withdrawal struct {
	agent  actors.PID
	number uint64
}

// confirmationRound is a change whose withdrawals are confirmed when all routers have applied it.
type confirmationRound struct {
	number      uint64
	sent        time.Time
	missing     map[string]bool // agent IDs
	withdrawals []withdrawal
}

// apply changes the table, and notes what the routers lack.
func (n *network) apply(change *routing.Change) {
	touched := n.table.Apply(change)
	n.unsent.Add(change, touched)
	for _, id := range touched.Hosts {
		n.reopen, n.hostsChanged = true, true
		if r := n.routers.Get(id); r != nil && n.table.Hosts[id] == nil {
			r.needsTable, r.hasMembers = true, false
		}
	}
}

func (m *Master) updateMembers(ctx actors.Context, msg *wire.UpdateMembers) {
	n, r := &m.network, m.routerOf(ctx, msg.AgentId)
	if r == nil {
		return
	}
	if msg.Withdrawal != 0 {
		n.withdrawals = append(n.withdrawals, withdrawal{r.pid, msg.Withdrawal})
	}
	host := n.table.Hosts[msg.AgentId]
	if host == nil { // The agent sends its members again when it has a block.
		if len(msg.Members) > 0 {
			if address, _ := netip.ParseAddr(msg.Members[0].Address); address.Is4() && address.IsGlobalUnicast() {
				r.claim = address
			}
		}
		return
	}
	change := &routing.Change{}
	if msg.All {
		change.AllMembersOf, r.hasMembers = []string{msg.AgentId}, true
	}
	// An agent speaks only for its own block.
	for _, member := range msg.Members {
		if member.AgentId == msg.AgentId && routing.HoldsMember(host.Block, member.Address) {
			change.Members = append(change.Members, member)
		}
	}
	for _, address := range msg.Removed {
		if routing.HoldsMember(host.Block, address) {
			change.RemovedMembers = append(change.RemovedMembers, address)
		}
	}
	wasFull := n.table.CountOn(msg.AgentId) >= routing.MaxMembers
	n.apply(change)
	n.joins = n.joins || slices.ContainsFunc(change.Members, func(member *routing.Member) bool { return !member.Withdrawn })
	n.reopen = n.reopen || wasFull != (n.table.CountOn(msg.AgentId) >= routing.MaxMembers)
}

// sendTable ends every turn. It sends the changes to the routers, and the whole table to those that need it.
func (m *Master) sendTable(ctx actors.Context) {
	n := &m.network
	if len(n.departed) > 0 {
		m.releaseBlocks(ctx)
	}
	// Hosts are exempt from the rate limit: revocations and the first launch on a host depend on them.
	isDue := (len(n.withdrawals) > 0 || !n.unsent.IsEmpty()) && (n.throttle == 0 || n.hostsChanged)
	// Kills wait for their withdrawals, so these wait only while routers are busy with earlier ones.
	// Launches wait for their members, so these wait only after other members, not after their new service.
	isUrgent := isDue && (len(n.withdrawals) > 0 && len(n.rounds) == 0 || n.joins && !n.joined)
	if !isDue && !n.requested || n.pause != 0 && !isUrgent || n.table.Range == "" {
		return
	}
	if n.pause != 0 {
		ctx.Cancel(n.pause)
	}
	var next *wire.ChangeTable
	if isDue {
		next = n.takeChange()
	}
	receivers := m.sendChange(ctx, next)
	n.requested, n.pause = false, ctx.After(changePause, &local.TableChangeDue{})
	// Agents have stopped waiting for older rounds.
	n.rounds = slices.DeleteFunc(n.rounds, func(old *confirmationRound) bool { return ctx.Now().Sub(old.sent).Abs() > routing.WithdrawalTimeout })
	if isDue {
		n.limitRate(ctx, len(receivers))
	}
	if next.GetConfirm() {
		n.rounds, n.withdrawals = append(n.rounds, &confirmationRound{n.number, ctx.Now(), receivers, n.withdrawals}), nil
	}
}

// takeChange returns the message with the unsent changes.
func (n *network) takeChange() *wire.ChangeTable {
	if n.hostsChanged {
		n.hostsDigest = digestOfHosts(n.table.Hosts)
	}
	n.number++
	n.hostsChanged, n.joins, n.joined = false, false, n.joins
	return &wire.ChangeTable{Number: n.number, Change: n.unsent.Take(&n.table), Confirm: len(n.withdrawals) > 0, HostsDigest: n.hostsDigest}
}

func digestOfHosts(hosts map[string]*routing.Host) uint64 {
	var text []byte
	for _, id := range slices.Sorted(maps.Keys(hosts)) {
		h := hosts[id]
		text = fmt.Appendf(text, "%q %q %q %q %x %q %d\n", id, h.Hostname, h.Block, h.Endpoint, h.PublicKey, h.Certificate.GetName(), h.Certificate.GetIssued())
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}

// sendChange sends the table to the routers that need it, and the next change, if any, to the others. It returns the IDs of their agents.
// The table can include unsent changes, whose repetition has no effect.
func (m *Master) sendChange(ctx actors.Context, next *wire.ChangeTable) map[string]bool {
	n, receivers := &m.network, map[string]bool{}
	first := map[bool]*wire.ChangeTable{} // with and without hosts
	for id, r := range n.routers.All() {
		if a := m.agents.Get(id); a == nil || !a.connected || a.pid != r.pid || n.table.Hosts[id] == nil {
			continue
		}
		switch receivers[id] = true; {
		case r.needsTable:
			withHosts := r.hostsDigest != n.hostsDigest || !r.hasMembers // An agent responds to its own host with its members.
			if first[withHosts] == nil {
				first[withHosts] = &wire.ChangeTable{Number: n.number, First: true, Change: n.known(withHosts), Confirm: next.GetConfirm(), HostsDigest: n.hostsDigest}
			}
			r.needsTable, r.hostsDigest = false, 0
			ctx.Send(r.pid, first[withHosts])
		case next != nil:
			ctx.Send(r.pid, next)
		}
	}
	return receivers
}

// limitRate counts the messages of a change, and delays the next change if they exceed the rate limit.
func (d *distribution) limitRate(ctx actors.Context, messages int) {
	remaining := min(max(d.ahead-ctx.Now().Sub(d.lastChange).Abs(), 0), changeBurst)
	d.ahead, d.lastChange = remaining+min(time.Duration(messages)*messageInterval, maxThrottle), ctx.Now()
	if wait := d.ahead - changeBurst; wait > changePause && d.throttle == 0 {
		d.throttle = ctx.After(wait, &local.TableChangeDue{Throttle: true})
	}
}

// known returns the table. Routers keep the parts that have not been reported to this master yet.
func (n *network) known(withHosts bool) *routing.Change {
	change := n.table.Snapshot()
	if !withHosts {
		change.AllHosts, change.Hosts = false, nil
	}
	change.AllServices = n.sequence > 0
	change.AllMembersOf = slices.DeleteFunc(slices.Sorted(maps.Keys(n.table.Hosts)), func(id string) bool {
		return n.routers.Get(id) == nil || !n.routers.Get(id).hasMembers
	})
	return change
}

func (m *Master) tableConfirmed(ctx actors.Context, msg *wire.TableConfirmed) {
	if m.agentAt(ctx, msg.AgentId) == nil {
		return
	}
	m.network.rounds = slices.DeleteFunc(m.network.rounds, func(round *confirmationRound) bool {
		if round.number <= msg.Number {
			delete(round.missing, msg.AgentId)
		}
		if len(round.missing) > 0 {
			return false
		}
		for _, w := range round.withdrawals {
			ctx.Send(w.agent, &wire.WithdrawalConfirmed{Withdrawal: w.number})
		}
		return true
	})
}
