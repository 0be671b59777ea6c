// Package ledger contains what Marathon wants of its volumes, and what it has last seen of them. It compares this with the
// master's reports, and chooses the copy that tasks use. Package actors/internal/volumes describes the rules.
//
// The ledger has one entry for each copy of each generation. It knows nothing of apps and offers.
//
// Invariants:
//   - A name has at most one entry in the state CURRENT. Its Seen never goes back, except on a request.
//   - Only Delete leads to the state DELETING.
//   - An entry is REPLACED only after a request, or because its disk says so. All other entries that disks call current are
//     in the state COPY, and are compared with the current one after each report.
package ledger

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/wire"
)

// Entry is one copy of a generation.
type Entry = pb.VolumeRecord

// The states of entries.
const (
	Restoring = pb.VolumeRecord_RESTORING
	Current   = pb.VolumeRecord_CURRENT
	Replaced  = pb.VolumeRecord_REPLACED
	Deleting  = pb.VolumeRecord_DELETING
	Deleted   = pb.VolumeRecord_DELETED
	Copy      = pb.VolumeRecord_COPY
	Foreign   = pb.VolumeRecord_FOREIGN
	Orphaned  = pb.VolumeRecord_ORPHANED
)

// Ledger is a part of Marathon's state. The zero value is empty.
type Ledger struct {
	// byName contains no empty list. Each is ordered by generation.
	byName ordered.Map[string, []*Entry]
	// report is the last one of the master; nil before the first.
	report *wire.VolumesSynced
	// copies contains the parts of that report by the UUIDs of the entries.
	copies map[string]*wire.VolumeCopy
	// began is the time of the first report. awaiting means that agents are absent, and that this was recently.
	began    time.Time
	awaiting bool
	// confirmed contains the names whose current generation is known to be the latest, even while agents are missing.
	confirmed map[string]bool
	// counted contains the time at which each entry in use was first reported with its present counter, by UUID.
	counted map[string]time.Time
	// written contains the names of volumes by the app that has last written to them.
	written map[string][]string
	// lastPasses contains the held moves by the UUIDs of their targets. The value is the ID of the last pass, once the source is closed.
	lastPasses map[string]string
}

// Scheduler carries out the effects of a change.
type Scheduler interface {
	Now() time.Time
	NewID() string
	// Keep stores an entry that has changed, and Forget removes one.
	Keep(*Entry)
	Forget(*Entry)
	// Announce reports that an entry was created, adopted, restored, replaced or deleted.
	Announce(what string, g *Entry)
	// Evict ends the tasks on the former place of a volume.
	Evict(name string)
	// Wake requests offers for the tasks that have waited for a volume.
	Wake(name string)
	// Complete sets the disk, the role and the time of an entry for an unknown volume.
	Complete(g *Entry, c *wire.VolumeCopy)
	// Orphan returns the name under which the volume of an instance would be listed, and whether that instance is unknown.
	Orphan(c *wire.VolumeCopy) (name string, isOrphan bool)
}

// Len returns the number of names.
func (l *Ledger) Len() int { return l.byName.Len() }

// All iterates over the entries. The loop may remove them.
func (l *Ledger) All(yield func(*Entry) bool) {
	for entries := range l.byName.Values() {
		for _, g := range entries {
			if !yield(g) {
				return
			}
		}
	}
}

// Of returns the entries of a name, lowest generation first.
func (l *Ledger) Of(name string) []*Entry { return l.byName.Get(name) }

// Current returns the entry that tasks use; nil if there is none.
func (l *Ledger) Current(name string) *Entry {
	return ordered.First(l.Of(name), func(g *Entry) bool { return g.State == Current })
}

// Restoring returns the entry that a restore is filling; nil if there is none.
func (l *Ledger) Restoring(name string) *Entry {
	return ordered.First(l.Of(name), func(g *Entry) bool { return g.State == Restoring })
}

// Kept returns the last entry of a name that has data which tasks don't use; nil if there is none.
func (l *Ledger) Kept(name string) *Entry {
	for _, g := range slices.Backward(l.Of(name)) {
		if g.Used && g.State != Current && g.State != Deleting && g.State != Deleted {
			return g
		}
	}
	return nil
}

// WrittenBy returns the current entries whose records name an app as their last writer.
func (l *Ledger) WrittenBy(app string) (entries []*Entry) {
	for _, name := range l.written[app] {
		if g := l.Current(name); g.GetSeen().GetWriter() == app {
			entries = append(entries, g)
		}
	}
	return entries
}

// IsReported reports whether a connected agent has a volume with a persistence ID.
func (l *Ledger) IsReported(id string) bool {
	return slices.ContainsFunc(l.report.GetCopies(), func(c *wire.VolumeCopy) bool { return volumes.ID(c) == id })
}

// IsReportedBy is like IsReported for the agents of one host.
func (l *Ledger) IsReportedBy(id, host string) bool {
	return slices.ContainsFunc(l.report.GetCopies(), func(c *wire.VolumeCopy) bool { return c.Host == host && volumes.ID(c) == id })
}

// Add adds a new or stored entry.
func (l *Ledger) Add(g *Entry) {
	if g.State == Current { // Version 0.1.0 has stored no decisions.
		g.Decision = max(g.Decision, 1)
	}
	l.byName.Set(g.Name, append(slices.Clone(l.Of(g.Name)), g))
	l.sort(g.Name)
}

func (l *Ledger) sort(name string) {
	l.byName.Set(name, slices.SortedFunc(slices.Values(l.Of(name)), func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Since, b.Since), cmp.Compare(a.Uuid, b.Uuid))
	}))
}

// New adds the next generation of a name, which has no agent yet.
func (l *Ledger) New(s Scheduler, g *Entry) {
	g.Generation, g.Uuid = 1, s.NewID()
	if known := l.Of(g.Name); len(known) > 0 {
		g.Generation = known[len(known)-1].Generation + 1
	}
	l.Add(g)
	s.Keep(g)
}

// Place gives a new entry its agent and its persistence ID.
func (l *Ledger) Place(g *Entry, agentID, host string) {
	g.Generation = l.freeGeneration(g)
	g.Id = strings.ReplaceAll(g.Name[1:], "/", "_") + "#" + strconv.Itoa(int(g.Generation)) + "#" + g.Uuid
	g.AgentId, g.Host = agentID, host
	if g.State == Current {
		g.Decision = max(g.Decision, l.nextDecision(g.Name)) // Choose may have forgotten a lost entry.
		if l.report != nil && len(l.Returning()) == 0 {      // An unreachable host doesn't delay new volumes.
			l.confirmed[g.Name] = true
		}
	}
	l.sort(g.Name)
}

// SplitID splits the persistence ID of an instance's volume.
func SplitID(id string) (app, inSandbox, uuid string) {
	flat, rest, _ := strings.Cut(id, "#")
	inSandbox, uuid, _ = strings.Cut(rest, "#")
	return "/" + strings.ReplaceAll(flat, "_", "/"), inSandbox, uuid
}

// freeGeneration returns the generation of a new entry, above those that were reported since it was added. A current entry stays below
// a restore that has begun meanwhile, which is meant to replace it.
func (l *Ledger) freeGeneration(g *Entry) int32 {
	generation := g.Generation
	for _, other := range l.Of(g.Name) {
		isLaterRestore := g.State == Current && other.State == Restoring && other.Generation > generation
		if other.Id != "" && !isLaterRestore {
			generation = max(generation, other.Generation+1)
		}
	}
	return generation
}

// forget removes an entry whose volume doesn't exist on any agent.
func (l *Ledger) forget(s Scheduler, g *Entry) {
	g.State = Deleted
	s.Forget(g)
	delete(l.copies, g.Uuid)
	if others := slices.DeleteFunc(slices.Clone(l.Of(g.Name)), func(other *Entry) bool { return other == g }); len(others) > 0 {
		l.byName.Set(g.Name, others)
	} else {
		l.byName.Delete(g.Name)
	}
}

// suffix returns the text after the @ in the ID of an entry. Several can have the same generation.
func (l *Ledger) suffix(g *Entry) string {
	if slices.ContainsFunc(l.Of(g.Name), func(other *Entry) bool {
		return other != g && other.Generation == g.Generation && other.State != Deleted
	}) {
		return longSuffix(g)
	}
	return strconv.Itoa(int(g.Generation))
}

func longSuffix(g *Entry) string {
	return strconv.Itoa(int(g.Generation)) + "-" + g.Uuid[max(0, len(g.Uuid)-6):]
}

// ID returns the ID of an entry for clients.
func (l *Ledger) ID(g *Entry) string {
	if g.State == Current || g.State == Orphaned {
		return g.Name
	}
	return g.Name + "@" + l.suffix(g)
}

// Find returns the entry with an absolute ID; nil if there is none. The current one also has an ID with its generation.
func (l *Ledger) Find(id string) *Entry {
	name, suffix, numbered := strings.Cut(id, "@")
	return ordered.First(l.Of(name), func(g *Entry) bool {
		return g.State != Deleted && (l.ID(g) == id || numbered && (l.suffix(g) == suffix || longSuffix(g) == suffix))
	})
}

// Copy returns what the last report says about an entry; nil if no connected agent has it.
func (l *Ledger) Copy(g *Entry) *wire.VolumeCopy { return l.copies[g.Uuid] }

// Tasks returns the IDs of the tasks that use a copy on a connected agent.
func (l *Ledger) Tasks(g *Entry) []string { return l.copies[g.GetUuid()].GetTasks() }

// LastWriter returns the ID of the last task that could write to a copy on a connected agent; empty if the master knows none.
func (l *Ledger) LastWriter(g *Entry) string { return l.copies[g.GetUuid()].GetLastWriter() }

// IsRead reports whether the last report has an entry's copy, with its record if it has one.
func (l *Ledger) IsRead(g *Entry) bool { return l.found(g) != nil || l.copies[g.Uuid].GetUnrecorded() }

// IsDestroyable reports whether an entry is being deleted, and no further report of its agent can cancel that.
func (l *Ledger) IsDestroyable(g *Entry) bool {
	return g.State == Deleting && l.IsRead(g) && !l.found(g).GetRecordPending()
}

// Reported returns all copies in the last report, including the volumes of instances.
func (l *Ledger) Reported() []*wire.VolumeCopy { return l.report.GetCopies() }

// Returning returns the hosts whose agents haven't registered with the leading master yet.
func (l *Ledger) Returning() []string { return l.report.GetReturning() }

// Hosts returns all registered agents; nil if they are unknown or too many.
func (l *Ledger) Hosts() []*wire.VolumeHost { return l.report.GetHosts() }

// DiskQuota returns the megabytes that a top-level role may still reserve. Only a report that was requested with WithRoom has quotas.
func (l *Ledger) DiskQuota(role string) (left int64, isLimited bool) {
	quota := ordered.First(l.report.GetQuotas(), func(quota *wire.DiskQuota) bool { return quota.Role == role })
	return quota.GetLeft(), quota != nil
}

// absent returns the hosts that may have unknown volumes. The master can give up waiting for them long before ReturnTimeout.
func (l *Ledger) absent() []string { return slices.Concat(l.Returning(), l.report.GetUnreachable()) }

// IsAwaiting reports whether volumes may be waiting for returning agents, which they do only for a limited time.
func (l *Ledger) IsAwaiting() bool { return l.awaiting && l.Len() > 0 }

// found returns what the agent of an entry has last reported; nil if it hasn't.
func (l *Ledger) found(g *Entry) *wire.FoundVolume { return l.copies[g.Uuid].GetFound() }
