package master

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// changePause is the minimum time between two changes of the table. The first change is sent at once. Those that follow
// are combined, because each is sent to every router.
const changePause = 10 * time.Millisecond

// distribution is the state of sending the table to the routers.
type distribution struct {
	// unsent contains the keys that changed since the last message. due means that there is anything to send.
	unsent routing.Pending
	due    bool
	pause  actors.Timer
	number uint64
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
	n.due = n.due || !n.unsent.IsEmpty()
	for _, id := range touched.Hosts {
		n.reopen = true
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
		n.withdrawals, n.due = append(n.withdrawals, withdrawal{r.pid, msg.Withdrawal}), true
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
	// Kills wait for their withdrawals, so these wait only while routers are busy with earlier ones.
	// Launches wait for their members, so these wait only after other members, not after their new service.
	isUrgent := len(n.withdrawals) > 0 && len(n.rounds) == 0 || n.joins && !n.joined
	if !n.due || n.pause != 0 && !isUrgent || n.table.Range == "" {
		return
	}
	if n.pause != 0 {
		ctx.Cancel(n.pause)
	}
	round := &confirmationRound{sent: ctx.Now(), withdrawals: n.withdrawals}
	confirm := len(round.withdrawals) > 0
	var next, first *wire.ChangeTable
	if confirm || !n.unsent.IsEmpty() {
		n.number++
		next = &wire.ChangeTable{Number: n.number, Change: n.unsent.Take(&n.table), Confirm: confirm}
	}
	round.number, round.missing = n.number, map[string]bool{}
	for id, r := range n.routers.All() {
		if a := m.agents.Get(id); a == nil || !a.connected || a.pid != r.pid || n.table.Hosts[id] == nil {
			continue
		}
		switch {
		case r.needsTable:
			if first == nil {
				first = &wire.ChangeTable{Number: n.number, First: true, Change: n.known(), Confirm: confirm}
			}
			r.needsTable = false
			ctx.Send(r.pid, first)
		case next != nil:
			ctx.Send(r.pid, next)
		}
		if confirm {
			round.missing[id] = true
		}
	}
	n.due, n.withdrawals, n.joins, n.joined = false, nil, false, n.joins
	n.pause = ctx.After(changePause, &local.TableChangeDue{})
	// Agents have stopped waiting for older rounds.
	n.rounds = slices.DeleteFunc(n.rounds, func(old *confirmationRound) bool { return ctx.Now().Sub(old.sent).Abs() > routing.WithdrawalTimeout })
	if confirm {
		n.rounds = append(n.rounds, round)
	}
}

// known returns the table. Routers keep the parts that have not been reported to this master yet.
func (n *network) known() *routing.Change {
	change := n.table.Snapshot()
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
