package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/wire"
)

// A move is a restore whose files come from the agent of the current entry, the source. It ends with three steps:
//
//	Hold     no further task starts on the source
//	Close    the source's record names the target, so its agent stops all tasks and refuses new ones; the last pass follows
//	Switch   the decision; tasks start on the target when the source's record shows that it was replaced
//
// Only the new entry and the switch are stored. A new leader forgets Hold and Close, so the source opens again, and the last pass must be
// repeated.

// Incoming returns the entry to which the volume with a name is being moved; nil if there is none.
func (l *Ledger) Incoming(name string) *Entry {
	return ordered.First(l.Of(name), func(g *Entry) bool { return g.State == Restoring && g.Move != nil })
}

// Source returns the entry that is being moved to g; nil if that entry is no longer current.
func (l *Ledger) Source(g *Entry) *Entry {
	if current := l.Current(g.Name); g.State == Restoring && g.Move != nil && current.GetId() == g.Move.Source {
		return current
	}
	return nil
}

// Hold keeps tasks from starting on the source of a move.
func (l *Ledger) Hold(g *Entry) {
	if l.lastPasses == nil {
		l.lastPasses = map[string]string{}
	}
	l.lastPasses[g.Uuid] = ""
}

// IsHeld reports whether Hold was called for the move of a name.
func (l *Ledger) IsHeld(name string) bool {
	_, isHeld := l.lastPasses[l.Incoming(name).GetUuid()]
	return isHeld
}

// Close ends all tasks on the source of a held move.
func (l *Ledger) Close(s Scheduler, g *Entry) { l.lastPasses[g.Uuid] = s.NewID() }

// Release undoes Hold and Close. The entry can be in any state.
func (l *Ledger) Release(g *Entry) { delete(l.lastPasses, g.Uuid) }

// closedFor returns the persistence ID of the move's target if the current entry is closed; empty if it is open.
func (l *Ledger) closedFor(current *Entry) string {
	if g := l.Incoming(current.Name); l.lastPasses[g.GetUuid()] != "" && l.Source(g) == current {
		return g.Id
	}
	return ""
}

// transfer returns the pass that the agents should run for g; nil unless g is the target of a move.
func (l *Ledger) transfer(g *Entry) *wire.VolumeTransfer {
	if g.Move == nil || l.Source(g) == nil || !g.Created {
		return nil
	}
	source := l.Source(g)
	pass := &wire.VolumeTransfer{Id: g.Uuid, Source: source.Id, Target: g.Id, SourceAgentId: source.AgentId, TargetAgentId: g.AgentId}
	if l.closedFor(source) == g.Id && l.found(source).GetRecord().GetMovingTo() == g.Id && len(l.Tasks(source)) == 0 {
		pass.Id, pass.Last = l.lastPasses[g.Uuid], true
	}
	return pass
}

// Progress is the state of the present pass of a move.
type Progress struct {
	// Status is nil until the target has reported the pass.
	Status *wire.TransferStatus
	// Obstacle is a fault that may end by itself.
	Obstacle string
	// Complete means that the target has all files of the closed source.
	Complete bool
}

// Progress returns the state of the move to an entry that has a Source.
func (l *Ledger) Progress(g *Entry) (p Progress) {
	source, pass := l.Source(g), l.transfer(g)
	if status := l.found(g).GetTransfer(); pass != nil && status.GetId() == pass.Id {
		p.Status = status
	}
	switch {
	case !source.Present || !l.IsRead(source):
		p.Obstacle = "the agent on " + source.Host + " is not connected, or no longer has the volume"
	case !g.Created:
		p.Obstacle = "no offer of " + g.Host + " has had the disk space for the new generation" + l.failure(g)
	case !l.Available(g):
		p.Obstacle = "the agent on " + g.Host + " is not connected, or can't use the new generation" + l.failure(g)
	default:
		p.Obstacle = cmp.Or(l.damage(source), l.dispute(source))
	}
	// The switch records the source's final counter. With an earlier counter, the target would appear to lack writes.
	p.Complete = p.Obstacle == "" && pass.Last && p.Status.GetDone() && !l.found(source).RecordPending && l.found(source).HasFiles == l.found(g).HasFiles
	return p
}

// HasFiles reports whether the connected agent of an entry has found files in it.
func (l *Ledger) HasFiles(g *Entry) bool { return l.found(g).GetHasFiles() }

// Switch makes the complete target of a move the current entry.
func (l *Ledger) Switch(s Scheduler, g *Entry) {
	source, move := l.Source(g), g.Move
	g.Used, g.Origin, g.Behind, g.Disk = l.HasFiles(g), source.Origin, source.Behind, proto.CloneOf(source.Disk)
	l.Choose(s, g)
	g.Move = move
	s.Keep(g)
}

// FailMove abandons the target of a move, and stores the reason in the current entry.
func (l *Ledger) FailMove(s Scheduler, g *Entry, reason string) {
	if current := l.Current(g.Name); current != nil {
		current.MoveFailure = fmt.Sprintf("the move of %s to %s has failed: %s", g.Name, g.Host, reason)
		s.Keep(current)
	}
	g.Move = nil
	l.Abandon(s, g)
}

// formerPlace returns the source of a switched move until its disk has recorded the switch; nil otherwise.
func (l *Ledger) formerPlace(current *Entry) *Entry {
	if current.Move == nil {
		return nil
	}
	isSource := func(g *Entry) bool { return g.Id == current.Move.Source && g.State != Deleting && g.State != Deleted }
	if slices.ContainsFunc(l.Of(current.Name), func(g *Entry) bool { return isSource(g) && g.Seen.GetState() == wire.DiskRecord_REPLACED }) {
		return nil
	}
	return ordered.First(l.Of(current.Name), isSource)
}

// finishMove ends the move to the current entry when the source's disk has recorded the switch.
func (l *Ledger) finishMove(s Scheduler, current *Entry) {
	if current.Move != nil && l.formerPlace(current) == nil {
		current.Move = nil
		s.Keep(current)
	}
}

// moving returns why a move keeps tasks from starting on the current entry; empty if it doesn't.
func (l *Ledger) moving(g *Entry) string {
	switch former := l.formerPlace(g); {
	case former != nil && !former.Present:
		return fmt.Sprintf("volume %s was moved to %s with all its data, and is used when %s has recorded this. Start that host, or continue without it by "+
			"`troupe volume use %[1]s --host=%[2]s --generation=%[4]d`", g.Name, g.Host, former.Host, g.Generation)
	case former != nil:
		return fmt.Sprintf("volume %s was moved to %s, and is used when %s has recorded this%s", g.Name, g.Host, former.Host, l.failure(former))
	case len(l.lastPasses) > 0 && l.IsHeld(g.Name):
		return fmt.Sprintf("volume %s is being moved to %s", g.Name, l.Incoming(g.Name).Host)
	}
	return ""
}
