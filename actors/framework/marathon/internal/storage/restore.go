package storage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// The leading master takes the snapshots. Marathon reports the field `backup` of each volume, and stops a volume's instances
// when a restore is complete.

// hostOfRestore returns the host on which a volume stays if a restore names none; empty if that host is not available. If an
// interrupted restore has discarded the current generation, only the generation of that restore still has the host.
func (v View) hostOfRestore(name string) string {
	g := cmp.Or(v.ledger.Current(name), v.ledger.Restoring(name))
	if g == nil {
		return ""
	}
	isChosen := func(host *wire.VolumeHost) bool { return matchesHost(g.Host, host.Host, host.AgentId) }
	if g.Present || g.State == pb.VolumeRecord_RESTORING && !g.Created && slices.ContainsFunc(v.ledger.Hosts(), isChosen) {
		return g.Host
	}
	return ""
}

// refuseCommit returns an error unless a generation can become the current one after the volume's tasks have ended. It abandons a restore
// that a later generation has overtaken.
func (t Turn) refuseCommit(g *pb.VolumeRecord) *pb.Refused {
	replaced := refusal.Conflict("Volume %s was replaced by a later generation", t.ledger.ID(g))
	switch current := t.ledger.Current(g.Name); {
	case g.State != pb.VolumeRecord_RESTORING:
		return replaced
	case current.GetId() != "" && g.Generation < current.Generation:
		t.ledger.Abandon(ledgerEffects{t}, g)
		return replaced
	case !t.ledger.Available(g):
		return refusal.Conflict("Volume %s is not available on an agent", t.ledger.ID(g))
	}
	return nil
}

// commitVolumes completes the restores of all volumes in a request, or of none. With online, it stops the instances that prevent this.
func (t Turn) commitVolumes(msg *pb.ChangeVolume) actors.Message {
	own, refused := t.lookUpVolume(msg.Id)
	if refused != nil {
		return refused
	}
	var pending []*pb.VolumeRecord
	var names []string
	for _, id := range append([]string{msg.Id}, msg.With...) {
		g, refused := t.lookUpVolume(id)
		if refused != nil {
			return refused
		} else if g.State == pb.VolumeRecord_CURRENT || slices.Contains(pending, g) { // The request was repeated.
			continue
		} else if refused := t.refuseCommit(g); refused != nil {
			return refused
		}
		pending, names = append(pending, g), append(names, g.Name)
	}
	emptied, refused := t.volumesToEmpty(pending)
	if refused != nil {
		return refused
	}
	names = append(names, emptied...)
	for _, name := range names {
		if refused := t.refuseMounted(name); refused != nil && msg.Online {
			t.stopForSwitch(names...)
			return t.switchStatus(t.Session.Now(), own, names...)
		} else if refused != nil {
			return refused
		}
	}
	for _, name := range names {
		defer t.EndSwitch(name)
	}
	for _, g := range pending { // An online restore expects writes until the switch; they stay in the former generation.
		if writer := t.ledger.LastWriter(t.ledger.Current(g.Name)); !msg.Online && writer != "" && writer != g.FormerWriter {
			t.ledger.Abandon(ledgerEffects{t}, g)
			return refusal.Conflict("Volume %s was not replaced, because the task %s may have written to it during the restore. "+
				"To keep that data, make a new archive; to give it up, repeat the restore", g.Name, writer)
		}
	}
	for _, g := range pending {
		g.Used = g.Restored
		t.chooseGeneration(g)
		t.Effects.Announce("restored", g)
	}
	t.emptyVolumes(emptied)
	return t.Status(t.Session.Now(), own, t.Apps.Users())
}

// switchTime is how long a volume's instances stay stopped after the last COMMIT. If the client disappears, they then start on the
// former generation again.
const switchTime = 15 * time.Second

// otherTasks returns the tasks on a volume that aren't instances, such as those of jobs and frameworks. A switch doesn't stop them.
func (v View) otherTasks(name string) []string {
	instances := v.InstancesOn(name)
	return slices.DeleteFunc(slices.Clone(v.ledger.Tasks(v.ledger.Current(name))), func(task string) bool {
		return slices.ContainsFunc(instances, func(i Instance) bool { return i.TaskID == task })
	})
}

// killAdvice returns the next step for a task that keeps a volume in use.
func killAdvice(task string) string {
	return "wait for its end, or stop it with `" + text.ShellLine("troupe", "kill", task) + "`"
}

// stopForSwitch stops the instances on volumes, and keeps new ones from starting. It does nothing while other tasks use one of the
// volumes, because the apps would be down until those have ended.
func (t Turn) stopForSwitch(names ...string) {
	if slices.ContainsFunc(names, func(name string) bool { return len(t.otherTasks(name)) > 0 && !t.switching.Has(name) }) {
		return
	}
	for _, name := range names {
		t.Session.Cancel(t.switching.Get(name))
		t.switching.Set(name, t.Session.After(switchTime, &pb.SwitchDue{Name: name}))
	}
	var stopped []string
	for _, name := range names {
		for _, i := range t.InstancesOn(name) {
			if !slices.Contains(stopped, i.TaskID) {
				stopped = append(stopped, i.TaskID)
				t.Effects.Stop(i.TaskID)
			}
		}
	}
}

// switchStatus is the response to a request for g that waits for the tasks on the named volumes to end. The client repeats the request.
func (v View) switchStatus(now time.Time, g *pb.VolumeRecord, names ...string) *pb.VolumeStatus {
	status := v.Status(now, g, v.Apps.Users())
	status.Problem = "waiting for the tasks on volume " + strings.Join(names, ", ") + " to end"
	for _, name := range names {
		if tasks := v.otherTasks(name); len(tasks) > 0 {
			status.Problem = fmt.Sprintf("volume %s is in use by the task %s; %s", name, tasks[0], killAdvice(tasks[0]))
			break
		}
	}
	return status
}

// discardVolume stops the instances on the current generation, and deletes it to make room for a restore. Without a current
// generation, they wait for its commit.
func (t Turn) discardVolume(g *pb.VolumeRecord, acceptance *consequence.Acceptance) actors.Message {
	isNext := func(other *pb.VolumeRecord) bool {
		return other.State == pb.VolumeRecord_RESTORING && other.Generation > g.Generation
	}
	mayNotFit := func(other *pb.VolumeRecord) bool {
		return isNext(other) && other.Disk.GetSize() > g.Reserved && !t.ledger.Available(other)
	}
	switch unaccepted := t.refuseDeletion(g, acceptance); {
	case g.State == pb.VolumeRecord_DELETING: // The request was repeated.
	case g.State != pb.VolumeRecord_CURRENT || !slices.ContainsFunc(t.ledger.Of(g.Name), isNext):
		return refusal.Conflict("Volume %s is not being replaced by a restore", t.ledger.ID(g))
	case !t.ledger.Available(g): // Its files may only be hidden, and their deletion would free no space now.
		return refusal.Conflict("Volume %s is not available on %s, so it is not deleted; restore it without discarding the current files", g.Name, g.Host)
	case slices.ContainsFunc(t.ledger.Of(g.Name), mayNotFit):
		return refusal.Conflict("Volume %s is not deleted, because its next generation needs more than its %d MB, and has no reservation yet; use `troupe volume restore --discard_current --size=%[2]dMB`",
			g.Name, g.Reserved)
	case unaccepted != nil:
		return unaccepted
	case t.refuseMounted(g.Name) != nil:
		t.stopForSwitch(g.Name)
		return t.switchStatus(t.Session.Now(), g, g.Name)
	default:
		t.ledger.Delete(ledgerEffects{t}, g)
	}
	return t.Status(t.Session.Now(), g, t.Apps.Users())
}

// awaitsRestore reports whether a name has no current generation, but one that is being filled with files.
func (v View) awaitsRestore(name string) bool {
	return v.ledger.Current(name) == nil && v.ledger.Restoring(name).GetRestored()
}

// EndSwitch lets the instances of a volume start again.
func (t Turn) EndSwitch(name string) {
	if t.switching.Has(name) {
		t.Session.Cancel(t.switching.Get(name))
		t.switching.Delete(name)
		t.Effects.Wake(name)
	}
}

// usualRestore is how long a restore lasts before it is reported.
const usualRestore = time.Minute

// restoreTrouble reports a generation that isn't committed. It is a notice, because Marathon can't know whether its client still runs.
func (v View) restoreTrouble(now time.Time, g *pb.VolumeRecord) *trouble.Trouble {
	if g.State != pb.VolumeRecord_RESTORING || g.Move != nil {
		return nil
	}
	began, _ := time.Parse(time.RFC3339, g.Since)
	if now.Sub(began) < usualRestore {
		return nil
	}
	return &trouble.Trouble{
		Kind: "volume_restoring", Severity: trouble.Severity_NOTICE, Since: float64(began.Unix()), Step: reason.Do(reason.ListVolumes),
		Affected: []string{"volume " + g.Name}, AffectedCount: 1,
		Text: fmt.Sprintf("a restore of volume %s hasn't finished; if it was interrupted, repeat it%s", g.Name,
			values.IfText(v.ledger.Current(g.Name).GetUsed(), ", or abandon it with `troupe volume delete "+v.ledger.ID(g)+"`")),
	}
}
