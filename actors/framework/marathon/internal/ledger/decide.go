package ledger

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file chooses the current entry of a name, automatically or on a request, and has the choice recorded on the disks.

// isDecided reports whether the disk of an entry knows its place among the generations.
func isDecided(g *Entry) bool { return g.Seen.GetState() != wire.DiskRecord_UNDECIDED }

// isRetired reports whether the disk of the current entry knows a later decision, which has replaced it.
func isRetired(g *Entry) bool {
	return g.Seen.GetState() == wire.DiskRecord_REPLACED && g.Seen.Decision >= g.Decision
}

// intended returns the record that the current entry has once its decision is on disk.
func intended(g *Entry) *wire.DiskRecord {
	r := &wire.DiskRecord{Id: g.Id, Name: g.Name, Generation: g.Generation, Used: g.Used}
	if g.Seen != nil {
		r = volumes.Copy(g.Seen)
	}
	if !isRetired(g) {
		r.State, r.Decision, r.Predecessors = wire.DiskRecord_CURRENT, g.Decision, g.Predecessors
	}
	return r
}

// covers reports whether the current entry makes a copy obsolete. Without a decision on the copy's disk, only the numbers of
// the generations can be compared.
func covers(current, other *Entry) bool {
	switch {
	case current.GetId() == "":
		return false
	case isDecided(other):
		return volumes.Supersedes(intended(current), other.Seen)
	case other.Id == current.Id:
		return other.Seen == nil || volumes.Contains(intended(current), other.Seen)
	}
	return other.Generation < current.Generation || !other.Used
}

// succeeds reports whether a copy takes the place of the current entry, which can be nil.
func (l *Ledger) succeeds(other, current *Entry) bool {
	c := l.copies[other.Uuid]
	switch {
	case c == nil, current == nil && l.isDiscarded(other):
		return false
	case current.GetId() == "": // Even if its files are missing, it prevents the creation of an empty volume.
		return isDecided(other) || other.Used
	case !c.Unrecorded && volumes.Refusal(c.Found, "") != "":
		return false
	case !isDecided(other):
		return !isDecided(current) && other.Used && other.Generation > current.Generation
	}
	return volumes.Supersedes(other.Seen, intended(current)) && !(covers(current, other) && l.isIntact(current))
}

// isDiscarded reports whether an unfinished restore replaces a copy: a request has deleted the current entry, and the copy's disk knows no
// later decision. Tasks then wait for the restore instead of starting on older data.
func (l *Ledger) isDiscarded(other *Entry) bool {
	return l.Restoring(other.Name) != nil && slices.ContainsFunc(l.Of(other.Name), func(g *Entry) bool {
		wasCurrent := g.Seen.GetState() == wire.DiskRecord_CURRENT
		return (g.State == Deleting || g.State == Deleted) && wasCurrent && other.Seen.GetDecision() <= g.Seen.Decision
	})
}

// isIntact reports whether the agent of the current entry is connected, and has all the data that was seen.
func (l *Ledger) isIntact(g *Entry) bool {
	c := l.copies[g.Uuid]
	r := c.GetFound().GetRecord()
	return c != nil && (c.Unrecorded || c.Found == nil || r != nil && continues(r, g) && (c.Found.HasFiles || !r.Used))
}

// elect makes the latest copy of a name the current one.
func (l *Ledger) elect(s Scheduler, name string) {
	for _, other := range l.Of(name) {
		if other.State == Copy && l.succeeds(other, l.Current(name)) {
			l.promote(s, other, Copy)
		}
	}
	for _, other := range l.Of(name) {
		current := l.Current(name)
		if other.State == Copy && l.copies[other.Uuid].GetUnrecorded() && other.Id != current.GetId() && covers(current, other) {
			other.State = Replaced // Its disk can't confirm this.
			s.Keep(other)
		}
	}
}

// promote makes an entry the current one. The former one gets a state, and its tasks end even if their agent doesn't respond.
func (l *Ledger) promote(s Scheduler, g *Entry, formerState pb.VolumeRecord_State) {
	former := l.Current(g.Name)
	switch {
	case former == g:
		s.Keep(g)
		return
	case former == nil:
	case former.Id == "", former.Lost:
		l.forget(s, former)
	default:
		if former.State = formerState; isRetired(former) {
			former.State = Replaced
		}
		s.Keep(former)
		s.Announce("replaced", former)
	}
	g.State, g.Decision, g.Claims, g.Abandoned = Current, max(g.Decision, 1), former.GetClaims(), false
	s.Keep(g)
	s.Evict(g.Name)
}

// rivals returns the copies that have data which the current entry lacks.
func (l *Ledger) rivals(current *Entry) []*Entry {
	return slices.DeleteFunc(slices.Clone(l.Of(current.Name)), func(other *Entry) bool {
		return other.State != Copy || covers(current, other)
	})
}

// witness returns an entry whose disk knows a later decision than the current one; nil if there is none.
func (l *Ledger) witness(current *Entry) *Entry {
	return ordered.First(l.Of(current.Name), func(other *Entry) bool {
		return other != current && current.Id != "" && volumes.ShowsLaterDecision(other.Seen, current.Id, current.Decision, l.report.GetClusterId())
	})
}

// fullerCopy returns a retired copy with writes that the disk of the current entry has lost, although no decision has given them up;
// nil if there is none. After the restore of a backup, nothing else may show that this disk was rolled back.
func (l *Ledger) fullerCopy(current *Entry) *Entry {
	if l.found(current).GetRecord() == nil {
		return nil
	}
	return ordered.First(l.Of(current.Name), func(other *Entry) bool {
		return other != current && other.Id == current.Id && other.Seen.GetState() == wire.DiskRecord_REPLACED &&
			other.Seen.Decision == current.Decision && !covers(current, other)
	})
}

// hasLaterWrites reports whether a replaced copy has writes that were unknown when it was replaced, for example because its task continued
// during a partition. No user has agreed to lose these writes. The function compares the disk's counter and last use with the values that
// were recorded at the replacement.
func (l *Ledger) hasLaterWrites(g *Entry) bool {
	current, r := l.Current(g.Name), g.Seen
	known := ordered.First(current.GetPredecessors(), func(p *wire.Predecessor) bool { return p.Id == g.Id })
	if g.State != Replaced || known == nil || r == nil || volumes.Contains(intended(current), r) {
		return false
	}
	isNewPeriod := slices.ContainsFunc(r.Periods, func(p *wire.UsePeriod) bool { return p.Start >= known.Counter })
	return isNewPeriod || r.Counter > known.Counter+lateCounts || wasUsedAfter(r, known.LastUse)
}

func (l *Ledger) nextDecision(name string) (next uint64) {
	for _, g := range l.Of(name) {
		if g.Id != "" {
			next = max(next, g.Decision, g.Seen.GetDecision(), l.found(g).GetRecord().GetDecision())
		}
	}
	return next + 1
}

// Choose makes an entry the current one on a request, with the data that its disk has now. It replaces all other copies, whatever
// they contain. Only a lost one is forgotten instead: nobody has given up its data, so it is compared if its disk returns.
func (l *Ledger) Choose(s Scheduler, g *Entry) {
	// After the restore of a backup, disks that are missing now may have decisions that the ledger doesn't know.
	decision := max(l.nextDecision(g.Name), uint64(max(s.Now().Unix(), 0)))
	predecessors := l.givenUp(g)
	for _, other := range l.Of(g.Name) {
		if other.Id == "" || other.Lost || other.State == Foreign || other.State == Deleted || other == g && (g.State != Current || l.isIntact(g)) {
			continue
		}
		if other != g && l.hasLaterWrites(other) && other.Seen.State == wire.DiskRecord_REPLACED {
			continue // This request doesn't agree to lose the later writes of a copy that an earlier request has replaced.
		}
		p := ordered.First(predecessors, func(p *wire.Predecessor) bool { return p.Id == other.Id })
		if p == nil {
			p = &wire.Predecessor{Id: other.Id}
			predecessors = append(predecessors, p)
		}
		p.Counter, p.LastUse = max(p.Counter, other.Seen.GetCounter()), max(p.LastUse, other.Seen.GetLastUse())
	}
	g.Predecessors = predecessors[max(0, len(predecessors)-volumes.MaxHistory):]
	if r := l.found(g).GetRecord(); r != nil {
		g.Seen = r
	}
	g.Decision, g.Move, g.MoveFailure, l.confirmed[g.Name] = decision, nil, "", true
	l.promote(s, g, Replaced)
	for _, other := range l.Of(g.Name) {
		if other.State == Copy || other.State == Replaced {
			other.State, other.Decision = Replaced, decision
			s.Keep(other)
		}
	}
}

// givenUp returns copies of the current entry's predecessors, for a decision in favor of g. The ledger may have forgotten their entries,
// and their disks may still call them current.
func (l *Ledger) givenUp(g *Entry) (predecessors []*wire.Predecessor) {
	current := l.Current(g.Name)
	for _, p := range current.GetPredecessors() {
		if p.Id != g.Id && p.Id != current.Id {
			predecessors = append(predecessors, &wire.Predecessor{Id: p.Id, Counter: p.Counter, LastUse: p.LastUse})
		}
	}
	return predecessors
}

// Abandon ends a restore that another one has overtaken. It is deleted only if it is known to have no files.
func (l *Ledger) Abandon(s Scheduler, g *Entry) {
	if found := l.found(g); !g.Created || found.GetRecord() != nil && !found.HasFiles {
		l.Delete(s, g)
		return
	}
	g.State, g.Abandoned = Replaced, true
	s.Keep(g)
}

// Delete makes an entry be destroyed: with an offer, or by the master if its agent is inactive.
func (l *Ledger) Delete(s Scheduler, g *Entry) {
	if g.Id == "" {
		l.forget(s, g)
		s.Announce("deleted", g)
		return
	}
	g.State = Deleting
	if s.Keep(g); g.Lost || l.copies[g.Uuid] == nil && slices.Contains(l.report.GetGoneAgents(), g.AgentId) {
		l.Destroyed(s, g)
	}
}

// Destroyed records that the agent of a deleted entry no longer has it, or is gone.
func (l *Ledger) Destroyed(s Scheduler, g *Entry) {
	g.State, g.Present, g.DeletedAt = Deleted, false, s.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	s.Keep(g)
	s.Announce("deleted", g)
}

// wantedRecord returns the record that the disk of an entry should have; nil if it stays as it is.
func (l *Ledger) wantedRecord(g *Entry) *wire.DiskRecord {
	found := l.found(g)
	r, current := found.GetRecord(), l.Current(g.Name)
	if found == nil || l.copies[g.Uuid].Unrecorded || r == nil && (g.Created || g.Used) {
		return nil
	}
	next := &wire.DiskRecord{Id: g.Id, Name: g.Name, Generation: g.Generation} // Its agent has crashed after its creation.
	if r != nil {
		next = volumes.Copy(r)
	}
	// A copy is marked as replaced only after its successor is marked as current.
	isSettled := current.GetId() == "" || current.Seen.GetDecision() >= current.Decision || l.copies[current.Uuid].GetUnrecorded()
	switch {
	case g.State == Current && (r == nil || continues(r, g)) && !isRetired(g):
		next.State, next.Decision, next.Predecessors = wire.DiskRecord_CURRENT, g.Decision, g.Predecessors
		next.MovingTo = l.closedFor(g)
	case g.State == Restoring:
		next.State = wire.DiskRecord_RESTORING
	case r == nil || !isSettled:
		return nil
	// A copy can be deleted before its disk knows that it was replaced. Its agent must still stop the tasks on it.
	case g.State == Replaced, g.State == Deleting && r.Decision < g.Decision && len(l.Tasks(g)) > 0:
		next.State, next.Decision = wire.DiskRecord_REPLACED, max(g.Decision, r.Decision)
	// An identical copy may be the same disk, whose former agent is not yet known to be lost.
	case g.State == Copy && covers(current, g) && !volumes.Contains(r, intended(current)):
		next.State, next.Decision = wire.DiskRecord_REPLACED, max(current.Decision, r.Decision)
	default:
		return nil
	}
	if next.ClusterId = l.report.ClusterId; volumes.Equal(next, r) {
		return nil
	}
	return next
}

// Request returns what the master must know.
func (l *Ledger) Request() *wire.ManagedVolumes {
	request := &wire.ManagedVolumes{}
	for g := range l.All {
		if next := l.wantedRecord(g); next != nil {
			request.Changes = append(request.Changes, &wire.RecordChange{AgentId: g.AgentId, Expected: l.found(g).Record, Record: next})
		}
		if l.IsDestroyable(g) {
			request.Deletions = append(request.Deletions, l.copies[g.Uuid])
		}
		if pass := l.transfer(g); pass != nil {
			request.Transfers = append(request.Transfers, pass)
		}
		isMissing := !g.Present && g.State != Deleted || l.IsDestroyable(g) // The response may already lack a deleted copy.
		if g.AgentId != "" && isMissing && !slices.Contains(request.MissingAgents, g.AgentId) {
			request.MissingAgents = append(request.MissingAgents, g.AgentId)
		}
		if g.State == Current {
			request.Wanted = append(request.Wanted, &wire.WantedVolume{
				Name: g.Name, Id: g.Id, AgentId: g.AgentId, Decision: g.Decision, Size: g.Disk.GetSize(), Problem: cmp.Or(l.dispute(g), l.moving(g)),
				Seen: intendedOrNil(g), AwaitedHosts: l.AwaitedHosts(g), SingleWriter: g.Disk.GetSingleWriter(),
			})
		}
	}
	return request
}

func intendedOrNil(g *Entry) *wire.DiskRecord {
	if g.Seen == nil {
		return nil
	}
	return intended(g)
}

// IsBusy reports whether an agent is expected to report a change soon.
func (l *Ledger) IsBusy() bool {
	for g := range l.All {
		if g.Id != "" && !g.Created && (g.State == Current || g.State == Restoring) || l.wantedRecord(g) != nil {
			return true
		}
	}
	return false
}
