package ledger

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// States contains the results of State, except that of deleted entries.
var States = []string{"creating", "ready", "unavailable", "restoring", "abandoned", "replaced", "deleting", "copy", "foreign", "orphaned"}

// State returns the state of an entry for clients.
func (l *Ledger) State(g *Entry) string {
	switch current := l.Current(g.Name); {
	case g.State == Copy && g.Id != current.GetId() && covers(current, g):
		return "replaced"
	case l.hasLaterWrites(g): // Clients prune replaced entries.
		return "copy"
	case g.State == Replaced && g.Abandoned && g.Seen.GetCounter() == 0: // A backup of the masters can lack the commit.
		return "abandoned"
	case isOfOtherFramework(g):
		return "foreign"
	case g.State != Current:
		return strings.ToLower(g.State.String())
	case !g.Created, g.Present && !g.Used && l.recording(g) != "":
		return "creating"
	case !g.Present, l.damage(g) != "", l.report != nil && l.dispute(g) != "", l.formerPlace(g) != nil && !l.formerPlace(g).Present:
		return "unavailable"
	}
	return "ready"
}

// isOfOtherFramework reports whether an entry is an orphaned volume that was created under another framework ID.
func isOfOtherFramework(g *Entry) bool { return g.State == Orphaned && g.FrameworkId != "" }

// Usable reports whether tasks can start on an entry, which can be nil.
func (l *Ledger) Usable(g *Entry) bool {
	return g != nil && g.State == Current && l.copies[g.Uuid] != nil && l.Obstacle(g) == ""
}

// Available reports whether the files of an entry can be read, those of a restore be written, or those of a deleted one be removed.
func (l *Ledger) Available(g *Entry) bool {
	c := l.copies[g.Uuid]
	r := c.GetFound().GetRecord()
	switch {
	case c == nil || c.Unrecorded:
		return c != nil
	case g.State == Current:
		return r != nil && l.recording(g) == ""
	case g.State == Restoring:
		return r.GetState() == wire.DiskRecord_RESTORING
	}
	return r != nil || c.Found == nil || c.Found.HasFiles || g.State == Deleting
}

// Silence returns a text if tasks use an entry, but its writes are no longer reported; empty otherwise. A connection can fail for
// more than a minute before anybody gives it up.
func (l *Ledger) Silence(g *Entry, now time.Time) string {
	if since, inUse := l.counted[g.Uuid]; !inUse || now.Sub(since) <= silenceTimeout {
		return ""
	}
	return fmt.Sprintf("volume %s is in use, but %s hasn't reported this for more than %.0f seconds%s", l.ID(g), g.Host, silenceTimeout.Seconds(), l.failure(g))
}

// IsHidden reports whether a copy may have the latest data, but its connected agent doesn't find its files.
func (l *Ledger) IsHidden(g *Entry) bool {
	return g.State == Copy && l.State(g) == "copy" && l.copies[g.Uuid] != nil && !l.Available(g)
}

// Unfit returns why a request can't choose an entry; empty if it can.
func (l *Ledger) Unfit(g *Entry) string {
	switch c, found := l.copies[g.Uuid], l.found(g); {
	case !l.IsRead(g):
		return "its agent is not connected, or no longer has it"
	case c.Unrecorded:
		return ""
	case found.Record == nil, found.Record.Used && !found.HasFiles:
		return volumes.Refusal(found, "")
	case g.Restored && !found.HasFiles:
		return "it has no files, because its archive was not received"
	}
	return ""
}

// Obstacle returns why tasks can't start on the current entry, and what to do; empty if they can, or if it has no agent yet.
func (l *Ledger) Obstacle(g *Entry) string {
	switch {
	case g.Id == "":
		return ""
	case g.Lost:
		return fmt.Sprintf("volume %s was on %s, and hasn't been restored yet. Wait for `troupe restore --kit`, or repeat it. Otherwise, let that host join "+
			"the cluster, or %s%s", g.Name, g.Host, restoreAdvice(g), l.alternatives(g))
	case !g.Created:
		return fmt.Sprintf("volume %s is being created on %s%s; if that host is lost, %s", g.Name, g.Host, l.failure(g), restoreAdvice(g))
	case l.isLacking(g):
		advice := "Mount its disk"
		if hosts := l.absent(); len(hosts) > 0 {
			advice = "If it was moved after a backup of the masters, start these hosts: " + strings.Join(hosts[:min(len(hosts), mostListed)], ", ") + ". Otherwise, mount its disk"
		}
		return fmt.Sprintf("volume %s was on %s, which is connected but doesn't have it. %s, or %s%s", g.Name, g.Host, advice, restoreAdvice(g), l.alternatives(g))
	case !g.Present:
		return fmt.Sprintf("volume %s is on %s, which is not available or has lost it. If it won't return, %s%s", g.Name, g.Host, restoreAdvice(g), l.alternatives(g))
	}
	for _, obstacle := range []func(*Entry) string{l.damage, l.dispute, l.moving, l.recording} {
		if why := obstacle(g); why != "" {
			return why
		}
	}
	return ""
}

// isLacking reports whether the agent of an entry is connected, but no longer has its copy.
func (l *Ledger) isLacking(g *Entry) bool { return g.Created && !g.Present && l.IsConnected(g) }

// IsConnected reports whether the agent of an entry whose copy is missing is connected.
func (l *Ledger) IsConnected(g *Entry) bool {
	return slices.Contains(l.report.GetConnectedAgents(), g.AgentId)
}

// Absence returns a text if only the entry is left of a copy that tasks don't use; empty otherwise.
func (l *Ledger) Absence(g *Entry) string {
	if !l.isLacking(g) {
		return ""
	}
	return fmt.Sprintf("volume %s was on %s, which is connected but doesn't have it; `troupe volume delete %[1]s` removes it from the list, "+
		"and deletes its files if they return", l.ID(g), g.Host)
}

// Withheld returns why the current entry isn't created as an empty volume, and what to do; empty if it can be. After a restore of
// a backup without the cluster's ID, the cluster's own later volumes are foreign. A request that names a host has decided.
func (l *Ledger) Withheld(g *Entry) string {
	if g.State != Current || g.Id != "" || g.Host != "" {
		return ""
	}
	for _, other := range slices.Backward(l.Of(g.Name)) {
		if other.State == Foreign && other.Used {
			return fmt.Sprintf("volume %s isn't created, because a foreign volume with this name has data on %s. Adopt it with "+
				"`troupe volume use %[1]s --host=%[3]s --generation=%[4]d`, or start without data with `troupe volume create %[1]s --host=HOST`",
				g.Name, volumes.Describe(other.Host, other.Generation, other.Seen), other.Host, other.Generation)
		}
	}
	return ""
}

func restoreAdvice(g *Entry) string {
	return fmt.Sprintf("continue on another host with `troupe volume restore %s --host=HOST (FILE | --snapshot=latest | --empty)`", g.Name)
}

// failure returns the error that the agent of an entry has reported, as a suffix.
func (l *Ledger) failure(g *Entry) string {
	if text := l.found(g).GetError(); text != "" {
		return ": " + text
	}
	return ""
}

// damage returns what is wrong with the disk of the current entry.
func (l *Ledger) damage(g *Entry) string {
	switch r := l.found(g).GetRecord(); {
	case l.copies[g.Uuid] == nil, !g.Created:
	case !l.isIntact(g) && r == nil && l.failure(g) != "":
		return fmt.Sprintf("volume %s can't be used on %s: %s. If only that file is damaged, remove it, and continue with `troupe volume use %[1]s --host=%[2]s`. "+
			"Otherwise, mount or repair the disk, or %[4]s%[5]s", g.Name, g.Host, volumes.Refusal(l.found(g), ""), restoreAdvice(g), l.alternatives(g))
	case !l.isIntact(g) && r == nil && g.Seen == nil && !g.Used: // Earlier versions didn't record the use by jobs.
		return fmt.Sprintf("volume %s is from an earlier version, and has no files on %s. If no app or job has ever written to it, use "+
			"`troupe volume restore %[1]s --empty --host=%[2]s`. Otherwise, mount its disk", g.Name, g.Host)
	case !l.isIntact(g) && (r == nil || continues(r, g)):
		return fmt.Sprintf("volume %s can't be used on %s: %s. Mount or repair the disk, or %s%s",
			g.Name, g.Host, volumes.Refusal(l.found(g), ""), restoreAdvice(g), l.alternatives(g))
	case !l.isIntact(g):
		return fmt.Sprintf("volume %s lacks data that it had on %s; the disk may be an older copy. Bring back the disk with that data, or %s%s",
			g.Name, volumes.Describe(g.Host, g.Generation, g.Seen), restoreAdvice(g), l.alternatives(g))
	case isRetired(g):
		return fmt.Sprintf("volume %s on %s was replaced by a later copy, which is not available. Start its host and mount its disk, or %s%s", g.Name, g.Host, restoreAdvice(g), l.alternatives(g))
	}
	return ""
}

// dispute returns why the current entry may not be the latest one.
func (l *Ledger) dispute(g *Entry) string {
	switch {
	case len(l.rivals(g)) > 0 && g.Id != "" && !slices.ContainsFunc(l.rivals(g), func(other *Entry) bool { return other.Seen == nil || other.Seen.LastUse > 0 }):
		return fmt.Sprintf("volume %s has copies that were created or restored separately, so their files may differ. Compare them with `troupe volume backup`. "+
			"Then continue on merged files with `troupe volume restore %[1]s FILE --host=HOST`%[2]s", g.Name, l.alternatives(g))
	case len(l.rivals(g)) > 0 && g.Id != "":
		return fmt.Sprintf("volume %s has copies that were written separately. Compare them with `troupe volume backup`. Then continue on "+
			"merged files with `troupe volume restore %[1]s FILE --host=HOST`%[2]s", g.Name, l.alternatives(g))
	case l.report == nil:
		return fmt.Sprintf("volume %s is used when Marathon has received the master's report about it", g.Name)
	case l.witness(g) != nil:
		return fmt.Sprintf("volume %s on %s is outdated: the disk of %s shows that another copy was chosen later, which is not available. Start its host "+
			"and mount its disk, or %s%s", g.Name, g.Host, l.witness(g).Host, restoreAdvice(g), l.alternatives(g))
	case l.fullerCopy(g) != nil:
		return fmt.Sprintf("volume %s on %s lacks data that its copy on %s has; the disk may be an older copy. Bring back the disk with that data, or %s%s",
			g.Name, g.Host, l.fullerCopy(g).Host, restoreAdvice(g), l.alternatives(g))
	case l.awaiting && !l.confirmed[g.Name]:
		return fmt.Sprintf("volume %s is used when these hosts have registered, or %.0f seconds after Marathon's start, because one may have a later generation: %s",
			g.Name, volumes.ReturnTimeout.Seconds(), strings.Join(l.AwaitedHosts(g), ", "))
	}
	return ""
}

// AwaitedHosts returns the hosts that a volume waits for, because one of them may have a later generation.
func (l *Ledger) AwaitedHosts(g *Entry) []string {
	if !g.Present || !l.awaiting || l.confirmed[g.Name] {
		return nil
	}
	return l.absent()[:min(len(l.absent()), mostListed)]
}

// recording returns a text while the disk of the current entry doesn't have its state yet.
func (l *Ledger) recording(g *Entry) string {
	if c := l.copies[g.Uuid]; c != nil && !c.Unrecorded && (c.Found == nil || l.wantedRecord(g) != nil) {
		return fmt.Sprintf("volume %s is waiting for %s to write its record%s", g.Name, g.Host, l.failure(g))
	}
	return ""
}

// mostListed limits lists of hosts in a text.
const mostListed = 5

// alternatives lists the copies that a request can choose, as the end of a sentence.
func (l *Ledger) alternatives(current *Entry) string {
	var copies []string
	for _, g := range slices.Backward(l.Of(current.Name)) {
		switch r := l.found(g).GetRecord(); {
		case g.State == Deleting || g.State == Deleted:
		case l.Unfit(g) == "":
			text := volumes.Describe(g.Host, g.Generation, r)
			if l.hasTwin(g) {
				text += ", by its ID " + l.ID(g)
			}
			if g.State == Foreign {
				text += ", which belongs to another cluster"
			}
			copies = append(copies, text)
		case l.IsHidden(g):
			copies = append(copies, fmt.Sprintf("%s (generation %d, its disk may not be mounted), which is not available", g.Host, g.Generation))
		case g.State == Copy:
			copies = append(copies, volumes.Describe(g.Host, g.Generation, g.Seen)+", which is not available")
		}
	}
	if len(copies) == 0 {
		return ""
	}
	return fmt.Sprintf(", or choose one of these copies with `troupe volume use %s --host=HOST --generation=N`: %s",
		current.Name, strings.Join(copies[:min(len(copies), mostListed)], "; "))
}

// hasTwin reports whether the host and the generation of an entry don't identify it.
func (l *Ledger) hasTwin(g *Entry) bool {
	return slices.ContainsFunc(l.Of(g.Name), func(other *Entry) bool {
		return other != g && other.Host == g.Host && other.Generation == g.Generation && other.State != Deleted
	})
}

// Note returns what to do about an entry that is kept although nobody has asked for it; empty for others.
func (l *Ledger) Note(g *Entry) string {
	id := l.ID(g)
	use := fmt.Sprintf("`troupe volume use %s --host=%s --generation=%d`", g.Name, g.Host, g.Generation)
	if l.hasTwin(g) {
		use = fmt.Sprintf("`troupe volume use %s --host=%s`", id, g.Host)
	}
	switch state, current := l.State(g), l.Current(g.Name); {
	case l.IsHidden(g):
		return fmt.Sprintf("volume %s may have the latest data, but its files are missing on %s; mount its disk", id, g.Host)
	case isOfOtherFramework(g):
		return fmt.Sprintf("volume %s on %s belongs to the framework %s, which is not connected. If Marathon has lost its state, "+
			"`troupe volume use %[1]s --host=%[2]s` gives it back to its app; `troupe volume delete %[1]s` deletes it", id, g.Host, g.FrameworkId)
	case state == "foreign":
		return fmt.Sprintf("volume %s on %s belongs to another cluster; %s adopts it, and `troupe volume delete %[1]s` deletes it", id, g.Host, use)
	case state == "orphaned":
		return fmt.Sprintf("volume %s on %s belongs to an instance that Marathon doesn't know; `troupe volume use %[1]s --host=%[2]s` gives it back to "+
			"its app, and `troupe volume delete %[1]s` deletes it", id, g.Host)
	case l.hasLaterWrites(g):
		return fmt.Sprintf("volume %s on %s has writes that were unknown when it was replaced, so the current generation lacks them. "+
			"`troupe volume backup %[1]s FILE` saves its files; afterwards, `troupe volume delete %[1]s` deletes it", id, volumes.Describe(g.Host, g.Generation, g.Seen))
	case state == "copy" && current != nil && l.State(current) != "ready":
		return fmt.Sprintf("volume %s on %s may have the latest data; %s continues on it", id, volumes.Describe(g.Host, g.Generation, g.Seen), use)
	case state == "copy", state == "replaced" && g.Id == current.GetId() && g.Present:
		return fmt.Sprintf("volume %s on %s is an unused copy; %s continues on it, and `troupe volume delete %[1]s` deletes it",
			id, volumes.Describe(g.Host, g.Generation, g.Seen), use)
	}
	return ""
}

// Troubles reports the volumes that are kept for a person to decide about. The late writes of replaced members give only one notice for
// each host, because their database has continued with the other members.
func (l *Ledger) Troubles(isReplicated func(name string) bool) (found []*trouble.Trouble) {
	add := func(name, text string) {
		found = append(found, &trouble.Trouble{
			Kind: "volume_unused", Severity: trouble.Severity_WARNING, Text: text,
			Step: reason.Do(reason.ListVolumes), Affected: []string{"volume " + name}, AffectedCount: 1,
		})
	}
	var former ordered.Map[string, []*Entry] // by host
	for g := range l.All {
		if l.hasLaterWrites(g) && !l.IsHidden(g) && isReplicated(g.Name) {
			former.Set(g.Host, append(former.Get(g.Host), g))
		} else if note := l.Note(g); note != "" {
			add(g.Name, note)
		}
	}
	for host, copies := range former.All() {
		found = append(found, l.formerCopies(host, copies))
	}
	for _, c := range l.report.GetRefused() {
		first := "another machine"
		if other := ordered.First(l.report.Copies, func(other *wire.VolumeCopy) bool { return other.AgentId == c.AgentId && other.Host != c.Host }); other != nil {
			first = other.Host
		}
		cause := fmt.Sprintf("which isn't used: %s also has the ID of the agent %s, %s", first, c.AgentId, volumes.CloneAdvice)
		if label := volumes.Label(c); label.Name != "" {
			add(label.Name, fmt.Sprintf("volume %s has a copy on %s, %s", label.Name, volumes.Describe(c.Host, label.Generation, c.GetFound().GetRecord()), cause))
			continue
		}
		app, _, _ := SplitID(volumes.ID(c))
		add(app, fmt.Sprintf("a volume of %s has a copy on %s, %s. Then restart the agent of the original. If that is lost, restart the clone's agent instead "+
			"to continue with its older files", app, c.Host, cause))
	}
	return found
}

// formerCopies reports the volumes of replaced members on a host. The text has no names, because they can belong to different groups.
func (l *Ledger) formerCopies(host string, copies []*Entry) *trouble.Trouble {
	one := &trouble.Trouble{
		Kind: "volume_former", Severity: trouble.Severity_NOTICE, Step: reason.Do(reason.ListVolumes), Reason: host, AffectedCount: uint32(len(copies)),
		Text: host + " has the former volumes of members that were replaced; when their databases have all data, delete them with `troupe volume delete`",
	}
	for _, g := range copies {
		one.Affected = append(one.Affected, "volume "+l.ID(g))
	}
	return one
}

// IsDisputed reports whether a person must decide about the current entry, whether or not a task waits for it.
func (l *Ledger) IsDisputed(g *Entry) bool {
	return l.damage(g) != "" || g.Id != "" && len(l.rivals(g)) > 0 || l.report != nil && l.witness(g) != nil || l.fullerCopy(g) != nil
}
