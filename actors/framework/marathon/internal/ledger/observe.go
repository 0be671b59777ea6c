package ledger

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// storedCounts is how far the counter of a volume in use grows before its entry is stored again.
	storedCounts = 15
	// lateCounts is how far the reported counter can still grow after the end of the last task.
	lateCounts = 2
	// silenceTimeout is how long the counter of a volume in use may stand still before this is reported.
	silenceTimeout = 30 * time.Second
	// deletedTimeout is how long a deleted volume is remembered, so that it is deleted again if it reappears.
	deletedTimeout = 7 * 24 * time.Hour
)

// Observe updates the ledger with a report of the master.
func (l *Ledger) Observe(s Scheduler, report *wire.VolumesSynced) {
	if l.report == nil {
		l.began, l.confirmed = s.Now(), map[string]bool{}
	}
	usable := map[*Entry]bool{}
	for g := range l.All {
		usable[g] = l.Usable(g)
	}
	before := l.copies
	l.report, l.copies, l.written = report, map[string]*wire.VolumeCopy{}, map[string][]string{}
	l.awaiting = len(l.absent()) > 0 && s.Now().Sub(l.began).Abs() < volumes.ReturnTimeout
	l.match(s, report.Copies)
	counted := map[string]time.Time{}
	for g := range l.All {
		if l.copies[g.Uuid] == nil {
			l.miss(s, g)
		} else if r := l.found(g).GetRecord(); r != nil && len(l.Tasks(g)) > 0 {
			since, wasInUse := l.counted[g.Uuid]
			if !wasInUse || r.Counter != before[g.Uuid].GetFound().GetRecord().GetCounter() {
				since = s.Now()
			}
			counted[g.Uuid] = since
		}
	}
	l.counted = counted
	for _, c := range report.Lost {
		r := c.GetFound().GetRecord()
		if g := l.Current(r.GetName()); g != nil && g.Id == r.Id && g.AgentId == c.AgentId && r.Decision >= g.Decision && g.Seen != nil && !volumes.Contains(g.Seen, r) {
			l.see(s, g, r, false)
		}
	}
	claims := map[string][]*wire.VolumeClaim{}
	for _, claim := range report.Claims {
		claims[claim.Name] = append(claims[claim.Name], claim)
	}
	for name := range l.byName.All() {
		l.elect(s, name)
		if g := l.Current(name); g != nil {
			l.confirmed[name] = l.confirmed[name] || len(l.Tasks(g)) > 0 || len(l.absent()) == 0
			l.claim(s, g, claims[name])
			l.finishMove(s, g)
			if app := g.Seen.GetWriter(); app != "" {
				l.written[app] = append(l.written[app], name)
			}
			if l.Usable(g) && !usable[g] {
				s.Wake(name)
			}
		}
	}
}

// match assigns each reported copy to an entry: the one for its place, one that has lost its place, or a new one.
func (l *Ledger) match(s Scheduler, copies []*wire.VolumeCopy) {
	type unmatched struct {
		*wire.VolumeCopy
		label namedvolume.Label
	}
	var rest []unmatched
	for _, c := range copies {
		label := volumes.Label(c)
		if label.Name == "" {
			name, isOrphan := s.Orphan(c)
			if !isOrphan {
				for _, g := range l.Of(name) {
					if g.Id == volumes.ID(c) && (g.AgentId == c.AgentId || g.Host == c.Host) { // Copies on other hosts stay listed.
						l.forget(s, g)
					}
				}
				continue
			}
			label = namedvolume.Label{Name: name, Generation: 1}
		}
		if g := ordered.First(l.Of(label.Name), func(g *Entry) bool { return g.Id == volumes.ID(c) && IsOn(g, c.AgentId, c.Host) }); g != nil {
			l.observe(s, g, c)
		} else if c.Unrecorded || c.Found != nil {
			rest = append(rest, unmatched{c, label})
		}
	}
	for _, c := range rest {
		hasMoved := func(g *Entry) bool { return g != nil && l.copies[g.Uuid] == nil && isSameDisk(g, c.VolumeCopy) }
		g := l.Current(c.label.Name)
		if !hasMoved(g) {
			g = ordered.First(l.Of(c.label.Name), hasMoved)
		}
		if g == nil {
			g = l.adopt(s, c.VolumeCopy, c.label)
		}
		l.observe(s, g, c.VolumeCopy)
	}
}

// IsOn reports whether an entry belongs to an agent. A deletion applies only to the host that it has named, because a clone on
// another one has the same agent ID.
func IsOn(g *Entry, agentID, host string) bool {
	return g.AgentId == agentID && (g.Host == host || g.State != Deleting && g.State != Deleted)
}

// isSameDisk reports whether a copy on another agent is the entry's, as far as anybody can know.
func isSameDisk(g *Entry, c *wire.VolumeCopy) bool {
	r := c.GetFound().GetRecord()
	switch {
	case g.Id != volumes.ID(c):
		return false
	case g.State == Deleting || g.State == Deleted: // The request didn't name a copy on another host.
		return g.Host == c.Host
	case g.Seen == nil:
		return true
	case r == nil:
		return g.Host == c.Host
	}
	return volumes.Contains(r, g.Seen) && r.Decision >= g.Seen.Decision && (g.State != Current || r.State != wire.DiskRecord_REPLACED || g.Host == c.Host)
}

// adopt adds an entry for an unknown copy, for example after the stored state was restored from a backup.
func (l *Ledger) adopt(s Scheduler, c *wire.VolumeCopy, label namedvolume.Label) *Entry {
	g := &Entry{
		Id: volumes.ID(c), Name: label.Name, Generation: label.Generation, Restored: label.Restored, State: Copy,
		AgentId: c.AgentId, Host: c.Host, Created: true, Used: c.GetFound().GetRecord() == nil, Uuid: s.NewID(),
	}
	isKnown := slices.ContainsFunc(l.Of(g.Name), func(other *Entry) bool { return other.Id == g.Id && other.State != Foreign })
	if label.Framework == "" {
		g.State = Orphaned
	} else if !isKnown && volumes.IsForeign(c.GetFound().GetRecord(), l.report.ClusterId) {
		g.State = Foreign
	}
	s.Complete(g, c)
	l.Add(g)
	s.Announce("adopted", g)
	return g
}

// observe records that the copy of an entry is on a connected agent.
func (l *Ledger) observe(s Scheduler, g *Entry, c *wire.VolumeCopy) {
	l.copies[g.Uuid] = c
	r := c.GetFound().GetRecord()
	l.replaceDeleted(s, g, r)
	state, moved := stateAfter(g, r, l.report.ClusterId), g.AgentId != c.AgentId
	created := !g.Created && (c.Unrecorded || r != nil)
	if state != g.State || moved || created || !g.Present || g.Host != c.Host {
		g.State, g.AgentId, g.Host, g.Present, g.Created, g.Lost = state, c.AgentId, c.Host, true, g.Created || created, false
		s.Keep(g)
	}
	if r != nil {
		l.see(s, g, r, len(c.Tasks) > 0)
	}
	if created {
		s.Announce("created", g)
	}
	if moved && g.State == Current { // The agent has a new ID, and has ended the tasks of the old one.
		s.Evict(g.Name)
	}
}

// replaceDeleted makes a deleted entry a predecessor of the current one, if unknown writes cancel its deletion after a later decision has
// chosen another generation. A request has given up the entry, so its writes are kept and reported, but must not stop the tasks of its successor.
func (l *Ledger) replaceDeleted(s Scheduler, g *Entry, r *wire.DiskRecord) {
	if g.State != Deleting && g.State != Deleted || g.Seen == nil || !hasUnknownData(g, r) {
		return
	}
	current := l.Current(g.Name)
	if current.GetId() == "" || current.Id == g.Id || current.Decision <= r.Decision {
		return
	}
	g.Decision = max(g.Decision, current.Decision)
	if !slices.ContainsFunc(current.Predecessors, func(p *wire.Predecessor) bool { return p.Id == g.Id }) {
		known := current.Predecessors[max(0, len(current.Predecessors)+1-volumes.MaxHistory):]
		current.Predecessors = append(slices.Clip(known), &wire.Predecessor{Id: g.Id, Counter: g.Seen.Counter, LastUse: g.Seen.LastUse})
		s.Keep(current)
	}
}

// stateAfter returns the state of an entry whose copy has this record. Disks can know later decisions than the ledger.
func stateAfter(g *Entry, r *wire.DiskRecord, clusterID string) (state pb.VolumeRecord_State) {
	isChosen := r.GetState() == wire.DiskRecord_CURRENT && r.Decision >= g.Decision
	switch state = g.State; {
	case state == Deleting || state == Deleted:
		switch {
		case !hasUnknownData(g, r):
			return Deleting
		case isChosen:
			return Copy
		}
		return Replaced
	case state == Foreign && r != nil && !volumes.IsForeign(r, clusterID), (state == Replaced || state == Restoring) && isChosen:
		state = Copy
	}
	switch {
	case (state == Copy || state == Restoring) && r.GetState() == wire.DiskRecord_REPLACED:
		return Replaced
	case state == Copy && r.GetState() == wire.DiskRecord_RESTORING:
		return Restoring
	}
	return state
}

// hasUnknownData reports whether a record shows writes that were unknown when the deletion of an entry was decided.
func hasUnknownData(g *Entry, r *wire.DiskRecord) bool {
	switch {
	case r == nil:
		return false
	case g.Seen == nil: // In a backup, a restore can appear unfinished although its generation was used later.
		return !g.Created && r.Used
	}
	isLastCount := g.Present && continues(r, g) && r.Counter <= g.Seen.Counter+lateCounts
	return !volumes.Contains(g.Seen, r) && !isLastCount || wasUsedAfter(r, g.Seen.LastUse)
}

// wasUsedAfter reports whether a record's last use is later than a known one by more than a task needs to end. Both times are from the
// clock of the copy's host. The counter misses such a use if the agent was stopped or hung at that time.
func wasUsedAfter(r *wire.DiskRecord, known int64) bool {
	return known > 0 && r.GetLastUse() > known+volumes.LateSeconds
}

// see remembers a record, unless it lacks data that the current generation has had.
func (l *Ledger) see(s Scheduler, g *Entry, r *wire.DiskRecord, inUse bool) {
	before := g.Seen
	if volumes.Equal(before, r) || g.State == Current && !continues(r, g) {
		return
	}
	g.Seen, g.Used = r, g.Used || volumes.Written(r)
	if r.Decision > g.Decision && g.State != Deleting {
		g.Decision, g.Predecessors = r.Decision, r.Predecessors
	}
	counted := volumes.Copy(r)
	counted.Counter, counted.LastUse = before.GetCounter(), before.GetLastUse()
	if !inUse || !volumes.Equal(counted, before) || r.Counter/storedCounts != before.Counter/storedCounts {
		s.Keep(g)
	}
}

// continues reports whether a record has all that was seen of an entry, except what a later decision has given up.
func continues(r *wire.DiskRecord, g *Entry) bool {
	return g.Seen == nil || volumes.Contains(r, g.Seen) && r.Decision >= g.Seen.Decision ||
		r.Decision > g.Decision && r.State == wire.DiskRecord_CURRENT && volumes.Supersedes(r, g.Seen)
}

// miss records that no connected agent has the copy of an entry.
func (l *Ledger) miss(s Scheduler, g *Entry) {
	isGone := slices.Contains(l.report.GoneAgents, g.AgentId)
	// No offer will show that an inactive agent lacks the copy.
	isInactive := slices.ContainsFunc(l.report.InactiveHosts, func(h *wire.VolumeHost) bool { return IsOn(g, h.AgentId, h.Host) })
	isUnwritten := g.State == Current && g.Id != "" && !g.Created && !g.Used
	switch deleted, _ := time.Parse(time.RFC3339, g.DeletedAt); {
	case g.State == Deleted && s.Now().Sub(deleted) > deletedTimeout:
		l.forget(s, g)
	case isOfOtherFramework(g) && l.isLacking(g): // Its framework has returned.
		l.forget(s, g)
	case g.State == Deleting && (isGone || isInactive):
		l.Destroyed(s, g)
	case isUnwritten && (isGone || l.hasReturnedWithout(g)): // It can be created elsewhere.
		l.forget(s, g)
		l.New(s, &Entry{Name: g.Name, State: Current, Role: g.Role, Disk: g.Disk, Since: g.Since, Claims: g.Claims})
	case g.Present:
		g.Present = false
		s.Keep(g)
	}
}

// hasReturnedWithout reports whether the agent of an entry is unreachable, and its host has registered under another ID without the copy.
func (l *Ledger) hasReturnedWithout(g *Entry) bool {
	isOwn := func(h *wire.VolumeHost) bool { return h.AgentId == g.AgentId }
	isSuccessor := func(h *wire.VolumeHost) bool { return h.Host == g.Host }
	hasReturned := slices.ContainsFunc(l.report.Hosts, isSuccessor) && !slices.ContainsFunc(l.report.Hosts, isOwn)
	return hasReturned && slices.Contains(l.report.Unreachable, g.Host) && !l.IsReported(g.Id)
}

// claim stores which jobs name the current generation. What a framework has claimed stays until it says otherwise, or is removed.
func (l *Ledger) claim(s Scheduler, g *Entry, reported []*wire.VolumeClaim) {
	for _, former := range g.Claims {
		if l.report.ClusterId == "" || slices.Contains(l.report.SilentFrameworks, former.FrameworkId) {
			reported = append(reported, former)
		}
	}
	if !slices.EqualFunc(g.Claims, reported, func(a, b *wire.VolumeClaim) bool { return proto.Equal(a, b) }) {
		g.Claims = reported
		s.Keep(g)
	}
}
