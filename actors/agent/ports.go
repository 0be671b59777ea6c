package agent

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// The guard is the adapter that maintains the packet filters of containers. The agent passes the guard's reports to the master, and the
// master's changes of the port table to the guard.

// ports is the agent's state of the port table.
type ports struct {
	// guard is zero if the agent has none.
	guard actors.PID
	// host is the guard's last message; nil before the first.
	host *local.HostChanged
	// provided means that the last master sends the table as messages. Those of Apache Mesos don't.
	provided bool
	// source is the source of the table that the guard was last told to use.
	source  local.PortSourceChanged_Source
	changes changeSequence
}

// changeSequence follows the numbered changes of a table. The zero value waits for the whole table.
type changeSequence struct {
	// number is the number of the last accepted change. It is valid only if current is set.
	number  uint64
	current bool
}

// accept records a change if it is the whole table or the next in the sequence. missed means that an earlier change was lost, so the
// caller must request the whole table.
func (s *changeSequence) accept(number uint64, first bool) (accepted, missed bool) {
	if !first && (!s.current || number != s.number+1) {
		return false, s.current
	}
	s.number, s.current = number, true
	return true, false
}

// reviewPortSource is called at the end of each turn. If the agent has registered or lost its master, it tells the guard the new source
// of the table, and requests the table from a new master.
func (a *Agent) reviewPortSource(ctx actors.Context) {
	p, source := &a.ports, local.PortSourceChanged_HTTP
	if a.phase != registered {
		source = local.PortSourceChanged_NONE
	} else if p.provided {
		source = local.PortSourceChanged_MESSAGES
	}
	if source != p.source && !p.guard.IsZero() {
		p.source = source
		ctx.Send(p.guard, &local.PortSourceChanged{Source: source})
		a.updateHost(ctx, true)
	}
}

func (a *Agent) hostChanged(ctx actors.Context, msg *local.HostChanged) {
	isFirst := a.ports.host.GetSubscription() == nil && msg.Subscription != nil
	a.ports.host = msg
	a.updateHost(ctx, isFirst)
}

// updateHost sends the guard's report to the master. With needsTable, the agent ignores changes until the table arrives.
func (a *Agent) updateHost(ctx actors.Context, needsTable bool) {
	p := &a.ports
	if needsTable {
		p.changes = changeSequence{}
	}
	if p.source == local.PortSourceChanged_MESSAGES && p.host != nil {
		ctx.Send(a.registration.master, &wire.UpdateHost{AgentId: a.id(), Report: p.host.Report, Subscription: p.host.Subscription, NeedsTable: needsTable})
	}
}

func (a *Agent) changePorts(ctx actors.Context, msg *wire.ChangePorts) {
	p := &a.ports
	if !a.fromMaster(ctx, msg) || p.source != local.PortSourceChanged_MESSAGES {
		return
	}
	switch accepted, missed := p.changes.accept(msg.Number, msg.First); {
	case accepted:
		ctx.Send(p.guard, msg)
	case missed:
		ctx.Log().Warn().Uint64("number", msg.Number).Uint64("last", p.changes.number).Msg("missed a change of the port table")
		a.updateHost(ctx, true)
	}
}
