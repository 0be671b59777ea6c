package marathon

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The leading master takes the snapshots. Marathon reports the field `backup` of each volume, and stops a volume's instances
// when a restore is complete.

const maxPauseSeconds = 300

func validateBackup(p *problems, at string, backup *pb.VolumeBackup) {
	if backup.Schedule != nil {
		if _, err := snapshots.ParseSchedule(backup.GetSchedule(), "", time.Unix(0, 0)); err != nil {
			p.add(at+"/schedule", "%v", err)
		}
	}
	if pause := backup.MaxPauseSeconds; pause != nil && (*pause < 1 || *pause > maxPauseSeconds) {
		p.add(at+"/maxPauseSeconds", "expected 1 to %d, not %d", maxPauseSeconds, *pause)
	}
	if keep := backup.Keep; min(keep.GetHours(), keep.GetDaily(), keep.GetWeekly(), keep.GetMonthly()) < 0 {
		p.add(at+"/keep", "expected no negative numbers")
	}
}

// backupOf returns the field of the app with the lowest ID among those that set it for a volume.
func backupOf(name string, users []*app) (backup *pb.VolumeBackup) {
	first := ""
	for _, a := range users {
		for _, volume := range a.definition().GetContainer().GetVolumes() {
			if volume.GetPersistent().GetBackup() != nil && slices.Contains(namesOfVolume(a.definition(), volume), name) && (backup == nil || a.id() < first) {
				backup, first = volume.Persistent.Backup, a.id()
			}
		}
	}
	return backup
}

// switchTime is how long a volume's instances stay stopped after the last COMMIT. If the client disappears, they then start on the
// former generation again.
const switchTime = 15 * time.Second

// otherTasks returns the tasks on a volume that aren't instances, such as those of jobs and frameworks. A switch doesn't stop them.
func (m *Marathon) otherTasks(name string) []string {
	instances := m.instancesOn(name)
	return slices.DeleteFunc(slices.Clone(m.volumes.Tasks(m.volumes.Current(name))), func(task string) bool {
		return slices.ContainsFunc(instances, func(i *instance) bool { return slices.Contains(i.taskIDs(), task) })
	})
}

// killAdvice returns the next step for a task that keeps a volume in use.
func killAdvice(task string) string {
	return "wait for its end, or stop it with `" + text.ShellLine("troupe", "kill", task) + "`"
}

// stopForSwitch stops the instances on volumes, and keeps new ones from starting. It does nothing while other tasks use one of the
// volumes, because the apps would be down until those have ended.
func (m *Marathon) stopForSwitch(s *framework.Session, names ...string) {
	if slices.ContainsFunc(names, func(name string) bool { return len(m.otherTasks(name)) > 0 && !m.volumes.switching.Has(name) }) {
		return
	}
	for _, name := range names {
		s.Cancel(m.volumes.switching.Get(name))
		m.volumes.switching.Set(name, s.After(switchTime, &pb.SwitchDue{Name: name}))
	}
	var stopped []*instance
	for _, name := range names {
		for _, i := range m.instancesOn(name) {
			if !slices.Contains(stopped, i) {
				stopped = append(stopped, i)
				m.decommission(s, i)
			}
		}
	}
}

// switchStatus is the response to a request for g that waits for the tasks on the named volumes to end. The client repeats the request.
func (m *Marathon) switchStatus(s *framework.Session, g *pb.VolumeRecord, names ...string) *pb.VolumeStatus {
	status := m.volumeStatus(s, g, m.usersByVolume())
	status.Problem = "waiting for the tasks on volume " + strings.Join(names, ", ") + " to end"
	for _, name := range names {
		if tasks := m.otherTasks(name); len(tasks) > 0 {
			status.Problem = fmt.Sprintf("volume %s is in use by the task %s; %s", name, tasks[0], killAdvice(tasks[0]))
			break
		}
	}
	return status
}

// discardVolume stops the instances on the current generation, and deletes it to make room for a restore. Without a current
// generation, they wait for its commit.
func (m *Marathon) discardVolume(s *framework.Session, g *pb.VolumeRecord) actors.Message {
	isNext := func(other *pb.VolumeRecord) bool {
		return other.State == pb.VolumeRecord_RESTORING && other.Generation > g.Generation
	}
	mayNotFit := func(other *pb.VolumeRecord) bool {
		return isNext(other) && other.Disk.GetSize() > g.Reserved && !m.volumes.Available(other)
	}
	switch {
	case g.State == pb.VolumeRecord_DELETING: // The request was repeated.
	case g.State != pb.VolumeRecord_CURRENT || !slices.ContainsFunc(m.volumes.Of(g.Name), isNext):
		return refuse(conflict, "Volume %s is not being replaced by a restore", m.volumes.ID(g))
	case !m.volumes.Available(g): // Its files may only be hidden, and their deletion would free no space now.
		return refuse(conflict, "Volume %s is not available on %s, so it is not deleted; restore it without --discard_current", g.Name, g.Host)
	case slices.ContainsFunc(m.volumes.Of(g.Name), mayNotFit):
		return refuse(conflict, "Volume %s is not deleted, because its next generation needs more than its %d MB, and has no reservation yet; restore it with --size=%[2]dMB",
			g.Name, g.Reserved)
	case m.refuseMounted(g.Name) != nil:
		m.stopForSwitch(s, g.Name)
		return m.switchStatus(s, g, g.Name)
	default:
		m.volumes.Delete(volumeEffects{m, s}, g)
	}
	return m.volumeStatus(s, g, m.usersByVolume())
}

// awaitsRestore reports whether a name has no current generation, but one that is being filled with files.
func (m *Marathon) awaitsRestore(name string) bool {
	return m.volumes.Current(name) == nil && m.volumes.Restoring(name).GetRestored()
}

// endSwitch lets the instances of a volume start again.
func (m *Marathon) endSwitch(s *framework.Session, name string) {
	if m.volumes.switching.Has(name) {
		s.Cancel(m.volumes.switching.Get(name))
		m.volumes.switching.Delete(name)
		m.wakeUsers(name)
	}
}

// usualRestore is how long a restore lasts before it is reported.
const usualRestore = time.Minute

// restoreTrouble reports a generation that isn't committed. It is a notice, because Marathon can't know whether its client still runs.
func (m *Marathon) restoreTrouble(s *framework.Session, g *pb.VolumeRecord) *trouble.Trouble {
	if g.State != pb.VolumeRecord_RESTORING || g.Move != nil {
		return nil
	}
	began, _ := time.Parse(time.RFC3339, g.Since)
	if s.Now().Sub(began) < usualRestore {
		return nil
	}
	return &trouble.Trouble{
		Kind: "volume_restoring", Severity: trouble.Severity_NOTICE, Since: float64(began.Unix()), Next: "troupe volume list",
		Affected: []string{"volume " + g.Name}, AffectedCount: 1,
		Text: fmt.Sprintf("a restore of volume %s hasn't finished; if it was interrupted, repeat it%s", g.Name,
			ifText(m.volumes.Current(g.Name).GetUsed(), ", or abandon it with `troupe volume delete "+m.volumes.ID(g)+"`")),
	}
}
