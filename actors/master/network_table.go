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
	"github.com/troupe-project/troupe/actors/master/internal/tablefeed"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// changePause is the minimum time between two changes of the table. The first change is sent at once. Those that follow
	// are combined, because each can go to many routers.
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
	// feed has the table as of the last message, and unsent the keys that have changed since.
	feed   tablefeed.Feed
	unsent routing.Pending
	// requested contains the agents whose routers may be due for a snapshot, and unreviewed those that may have unused groups.
	requested, unreviewed ordered.Map[string, bool]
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

// confirmationRound is a change whose withdrawals are confirmed when the routers with the withdrawn members have applied it.
type confirmationRound struct {
	sent time.Time
	// missing contains the number of the change for each router that hasn't confirmed it, by agent ID.
	missing     map[string]uint64
	withdrawals []withdrawal
}

// apply changes the table, and notes what the routers lack.
func (n *network) apply(change *routing.Change) {
	touched := n.table.Apply(change)
	n.unsent.Add(change, touched)
	for _, id := range touched.Hosts {
		n.reopen, n.hostsChanged = true, true
		if r := n.routers.Get(id); r != nil && n.table.Hosts.Get(id) == nil {
			r.hasMembers = false
			n.restart(id, r)
		} else if r != nil && r.needsTable {
			n.requested.Set(id, true)
		}
	}
}

// restart ends the changes for a router until it gets a snapshot.
func (n *network) restart(id string, r *router) {
	r.needsTable, r.subscribed = true, false
	n.feed.Unsubscribe(id)
	n.requested.Set(id, true)
}

// reachableRouter returns the router of a connected agent in the table; otherwise nil.
func (m *Master) reachableRouter(id string) *router {
	r, a := m.network.routers.Get(id), m.agents.Get(id)
	if r == nil || a == nil || !a.connected || a.pid != r.pid {
		return nil
	}
	if m.network.table.Hosts.Get(id) == nil {
		return nil
	}
	return r
}

func (m *Master) updateMembers(ctx actors.Context, msg *wire.UpdateMembers) {
	n, r := &m.network, m.routerOf(ctx, msg.AgentId)
	if r == nil {
		return
	}
	if msg.Withdrawal != 0 {
		n.withdrawals = append(n.withdrawals, withdrawal{r.pid, msg.Withdrawal})
	}
	host := n.table.Hosts.Get(msg.AgentId)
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
	if msg.All || len(change.RemovedMembers) > 0 {
		n.reviewLater(ctx, msg.AgentId)
	}
	if r.subscribed { // The master may not have launched their tasks.
		for _, member := range change.Members {
			m.addGroups(ctx, msg.AgentId, member.Groups)
		}
	}
}

// sendTable ends every turn. It sends the changes to the routers, and a snapshot to those that need it.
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
	hasWork := isDue || n.requested.Len() > 0
	if !hasWork || n.pause != 0 && !isUrgent || n.table.Range == "" {
		return
	}
	if n.pause != 0 {
		ctx.Cancel(n.pause)
	}
	n.pause = ctx.After(changePause, &local.TableChangeDue{})
	// Agents have stopped waiting for older rounds.
	n.rounds = slices.DeleteFunc(n.rounds, func(old *confirmationRound) bool { return ctx.Now().Sub(old.sent).Abs() > routing.WithdrawalTimeout })
	round := &confirmationRound{sent: ctx.Now(), missing: map[string]uint64{}}
	if isDue {
		round.withdrawals, n.withdrawals = n.withdrawals, nil
		m.sendChanges(ctx, round)
	}
	confirm := len(round.withdrawals) > 0
	for id := range n.requested.All() {
		n.requested.Delete(id)
		if r := m.reachableRouter(id); r != nil {
			if m.sendSnapshot(ctx, id, r, confirm); confirm {
				round.missing[id] = r.number
			}
		}
	}
	if confirm {
		n.rounds = append(n.rounds, round)
		n.finishRounds(ctx)
	}
}

// sendChanges sends the unsent changes to the routers that they concern.
func (m *Master) sendChanges(ctx actors.Context, round *confirmationRound) {
	n := &m.network
	parts := n.feed.Publish(n.unsent.Take(&n.table))
	if n.hostsChanged {
		n.hostsDigest = digestOfHosts(n.table.Hosts)
	}
	n.hostsChanged, n.joins, n.joined = false, false, n.joins
	for _, id := range slices.Sorted(maps.Keys(parts)) {
		r := m.reachableRouter(id)
		if r == nil { // Its agent asks for the table when it returns.
			n.restart(id, n.routers.Get(id))
			continue
		}
		confirm := len(round.withdrawals) > 0 && slices.ContainsFunc(parts[id].Members, (*routing.Member).GetWithdrawn)
		if n.send(ctx, r, parts[id], false, confirm); confirm {
			round.missing[id] = r.number
		}
	}
	n.limitRate(ctx, len(parts))
}

// sendSnapshot subscribes a router, and sends it its part of the table.
func (m *Master) sendSnapshot(ctx actors.Context, id string, r *router, confirm bool) {
	n := &m.network
	groups, isSettled := m.usedGroups(id)
	if r.groups = groups; r.partial {
		n.feed.Subscribe(id, groups)
	} else {
		n.feed.SubscribeToAll(id)
	}
	if !isSettled {
		n.reviewLater(ctx, id)
	}
	withHosts := r.hostsDigest != n.hostsDigest || !r.hasMembers // An agent responds to its own host with its members.
	r.needsTable, r.subscribed, r.hostsDigest = false, true, 0
	n.requested.Delete(id)
	n.send(ctx, r, n.feed.Snapshot(id, withHosts), true, confirm)
}

func (n *network) send(ctx actors.Context, r *router, change *routing.Change, first, confirm bool) {
	r.number++
	ctx.Send(r.pid, &wire.ChangeTable{Number: r.number, First: first, Change: change, Confirm: confirm, HostsDigest: n.hostsDigest})
}

func digestOfHosts(hosts routing.Hosts) uint64 {
	var text []byte
	for _, h := range hosts {
		text = fmt.Appendf(text, "%q %q %q %q %x %q %d\n",
			h.AgentId, h.Hostname, h.Block, h.Endpoint, h.PublicKey, h.Certificate.GetName(), h.Certificate.GetIssued())
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}

// limitRate counts the messages of a change, and delays the next change if they exceed the rate limit.
func (d *distribution) limitRate(ctx actors.Context, messages int) {
	remaining := min(max(d.ahead-ctx.Now().Sub(d.lastChange).Abs(), 0), changeBurst)
	d.ahead, d.lastChange = remaining+min(time.Duration(messages)*messageInterval, maxThrottle), ctx.Now()
	if wait := d.ahead - changeBurst; wait > changePause && d.throttle == 0 {
		d.throttle = ctx.After(wait, &local.TableChangeDue{Throttle: true})
	}
}

func (m *Master) tableConfirmed(ctx actors.Context, msg *wire.TableConfirmed) {
	if m.agentAt(ctx, msg.AgentId) == nil {
		return
	}
	for _, round := range m.network.rounds {
		if round.missing[msg.AgentId] <= msg.Number {
			delete(round.missing, msg.AgentId)
		}
	}
	m.network.finishRounds(ctx)
}

// finishRounds confirms the withdrawals of the complete rounds. A confirmation includes the agent's earlier withdrawals, so it first
// waits for these.
func (n *network) finishRounds(ctx actors.Context) {
	var open []*confirmationRound
	for _, round := range n.rounds {
		if len(round.missing) > 0 {
			open = append(open, round)
			continue
		}
		for _, w := range round.withdrawals {
			if earlier := lastRoundOf(open, w.agent); earlier != nil {
				earlier.withdrawals = append(earlier.withdrawals, w)
			} else {
				ctx.Send(w.agent, &wire.WithdrawalConfirmed{Withdrawal: w.number})
			}
		}
	}
	n.rounds = open
}

// lastRoundOf returns the last round with a withdrawal of an agent; nil if there is none.
func lastRoundOf(rounds []*confirmationRound, agent actors.PID) *confirmationRound {
	for _, round := range slices.Backward(rounds) {
		if slices.ContainsFunc(round.withdrawals, func(w withdrawal) bool { return w.agent == agent }) {
			return round
		}
	}
	return nil
}
