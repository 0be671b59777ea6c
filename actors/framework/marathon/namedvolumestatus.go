package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
)

func (m *Marathon) volumeStatus(s *framework.Session, g *pb.VolumeRecord, users map[string][]*app) *pb.VolumeStatus {
	status := &pb.VolumeStatus{
		Id: m.volumes.ID(g), Name: g.Name, Generation: g.Generation, State: m.volumes.State(g), Available: m.volumes.Available(g),
		Host: g.Host, AgentId: g.AgentId, PersistenceId: g.Id, Size: g.Disk.GetSize(), CreatedAt: g.Since, Problem: m.problemOf(g), Restored: g.Restored,
		Used: g.Used, Lost: g.Lost,
	}
	describeMember(status, g, users[g.Name])
	if used := g.Seen.GetLastUse(); used != 0 {
		status.LastUsedAt = time.Unix(used, 0).UTC().Format(timeFormat)
	}
	if g.State == pb.VolumeRecord_CURRENT {
		status.Apps, status.Backup = appIDs(users[g.Name]), backupOf(g.Name, users[g.Name])
		status.Move = m.moveStatus(g)
		if len(status.Apps) == 0 && status.Problem == "" {
			status.Problem = cmp.Or(m.laterVolumeNote(g), m.suspensionNote(g.Name))
		}
	}
	if a := m.apps.Get(m.ownerOfOrphan(g)); resident(a.definition()) && m.mayNeedOrphans(a) {
		status.Apps = []string{a.id()}
	}
	// The last report may be outdated.
	if !m.connected {
		status.Available, status.Problem = false, "the state of volume "+status.Id+" is unknown, because Marathon is not connected to a leading master"
	} else if silence := m.volumes.Silence(g, s.Now()); silence != "" {
		status.Available, status.Problem = false, cmp.Or(status.Problem, silence)
	}
	return status
}

// problemOf returns what a generation waits for, and what to do; empty if it waits for nothing.
func (m *Marathon) problemOf(g *pb.VolumeRecord) string {
	id := m.volumes.ID(g)
	disk := "free disk space"
	if size := g.Disk.GetSize(); size > 0 {
		disk = fmt.Sprintf("%d MB of free disk space", size)
		if g.Role == groupRole(g.Name) {
			disk += " (within the quota of the role " + g.Role + "; see `troupe roles`)"
		}
	}
	switch {
	case g.State == pb.VolumeRecord_DELETING && (g.Present || m.volumes.IsConnected(g)):
		return fmt.Sprintf("volume %s is being deleted on %s", id, g.Host)
	case g.State == pb.VolumeRecord_DELETING:
		return fmt.Sprintf("volume %s is deleted when %s is offered, or marked as gone with `troupe drain --mark_gone %s`", id, g.Host, g.AgentId)
	case g.State != pb.VolumeRecord_CURRENT && g.State != pb.VolumeRecord_RESTORING:
		return cmp.Or(m.volumes.Absence(g), m.volumes.Note(g))
	case g.Id == "" && m.volumes.failure != "":
		return fmt.Sprintf("volume %s is waiting for the master to report the existing volumes: %s", id, m.volumes.failure)
	case m.volumes.Withheld(g) != "":
		return m.volumes.Withheld(g)
	case g.Id == "" && m.awaitsAgents(g):
		return fmt.Sprintf("volume %s is created when all agents have registered with the new leading master, because one of them may have it: %s", id,
			strings.Join(m.volumes.Returning()[:min(len(m.volumes.Returning()), 5)], ", "))
	case g.Id == "" && g.Host != "" && len(m.movedByRestore(g)) > 0:
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent on %s with %s that meets the constraints of %s; if they exclude that host, "+
			"scale the app to 0 and change them first", id, g.Host, disk, m.movedByRestore(g)[0].app.id())
	case g.Id == "" && g.Host != "":
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent on %s with %s; `troupe agents` lists the hosts%s", id, g.Host, disk,
			ifText(g.State == pb.VolumeRecord_CURRENT, ", and `troupe volume create "+id+" --host=HOST` chooses another one"))
	case g.Id == "" && g.Requested:
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent with %s, on a host without the other members of its framework; "+
			"add a host, or name one in the framework's request", id, disk)
	case g.Id == "":
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent with %s that has room for its apps and meets their constraints%s", id, disk,
			m.separationText(g.Name))
	case g.State == pb.VolumeRecord_RESTORING && m.volumes.Absence(g) != "":
		return fmt.Sprintf("volume %s was being restored on %s, which is connected but doesn't have it; mount its disk, or repeat `troupe volume restore %s`",
			id, g.Host, g.Name)
	case g.State == pb.VolumeRecord_RESTORING && !m.volumes.Available(g):
		return fmt.Sprintf("volume %s is being created on %s", id, g.Host)
	case g.State == pb.VolumeRecord_CURRENT && m.volumes.Obstacle(g) != "":
		return cmp.Or(m.lostMemberText(g), m.volumes.Obstacle(g))
	case resizes(g):
		return fmt.Sprintf("volume %s has %d of %d MB reserved, and is resized when %s has room", id, g.Reserved, g.Disk.GetSize(), g.Host)
	}
	return ""
}

func ifText(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// volumeProblem returns why volumes keep an app waiting, and the resource that their host lacks; empty if they don't.
func (m *Marathon) volumeProblem(d *demand) (problem, lacks string) {
	d = d.representative()
	if m.isHeld(d.definition()) {
		return heldText(d.appID()), ""
	}
	if g := m.laterVolume(d.appID()); g != nil {
		return m.outdatedText(m.apps.Get(d.appID()), g), ""
	}
	var first *pb.VolumeRecord
	for _, name := range volumeNames(d.definition()) {
		switch g := m.volumes.Current(name); {
		case m.volumes.switching.Has(name), g == nil && m.volumes.Restoring(name) != nil:
			return fmt.Sprintf("volume %s is being replaced by a restore; if that was interrupted, repeat `troupe volume restore`", name), ""
		case g == nil && len(m.volumes.Of(name)) > 0:
			return fmt.Sprintf("volume %s was deleted; fill it again with `troupe volume restore %[1]s` and --snapshot=latest or a file, or start without data with `troupe volume create %[1]s`", name), ""
		case g == nil:
			return fmt.Sprintf("volume %s doesn't exist; create it with `troupe volume create %[1]s`", name), ""
		case !m.volumes.Usable(g):
			return cmp.Or(m.problemOf(g), "the master hasn't reported volume "+name+" yet"+ifText(m.volumes.failure != "", ": "+m.volumes.failure)), ""
		case m.strayWriter(g) != "":
			return fmt.Sprintf("volume %s is in use by the task %s, which belongs to no app and is being stopped", name, m.strayWriter(g)), ""
		case first == nil:
			first = g
		case g.AgentId != first.AgentId:
			return fmt.Sprintf("volume %s is on %s, and volume %s on %s; `troupe volume move %[3]s --host=%[2]s` unites them",
				first.Name, first.Host, g.Name, g.Host), ""
		}
	}
	if why := m.formerWriter(d); why != "" {
		return why, ""
	}
	// Offers of other agents end with noReservation, so all other reasons refer to the agent with the volumes.
	declined := d.offers.declined
	why := suits
	for other := suits + 1; other < reasons; other++ {
		// An instance that resumes stays on its agent, so the reasons for which other agents get no new one don't apply.
		ofPlacement := first == nil && (other == unfulfilledRole || other == unfulfilledConstraint || other == noRouter)
		if other != noReservation && !ofPlacement && declined[other] > declined[why] {
			why = other
		}
	}
	lacks = descriptions[why].lacks
	switch {
	case first == nil && (d.missing == 0 || d.awaiting() < d.missing):
		return "", ""
	case first == nil && (why == insufficientCpus || why == insufficientMemory):
		host := d.app.dueInstances()[0].agent.host
		return fmt.Sprintf("%s has its volumes, but not enough free %s; free some there, or roll back with `troupe app rollback %s`", host, lacks, d.appID()), lacks
	case first == nil && why == suits:
		return m.resumptionProblem(d.app), ""
	case first == nil:
		return "", ""
	case lacks != "":
		return fmt.Sprintf("%s has its volume %s, but not enough free %s; free some there, or roll back with `troupe app rollback %s`",
			first.Host, first.Name, lacks, d.appID()), lacks
	case why != suits:
		return fmt.Sprintf("it can only run on %s, which has its volume %s, and there %s", first.Host, first.Name, descriptions[why].text), ""
	}
	return fmt.Sprintf("it starts when %s, which has its volume %s, is offered; if that takes more than a few seconds, the host may be drained, deactivated or full",
		first.Host, first.Name), ""
}

// unusableVolume returns the first volume of a demand that can't be used; nil if there is none.
func (m *Marathon) unusableVolume(d *demand) *pb.VolumeRecord {
	for _, name := range volumeNames(d.representative().definition()) {
		if g := m.volumes.Current(name); g != nil && !m.volumes.Usable(g) {
			return g
		}
	}
	return nil
}

// volumeTroubles reports the volumes that can't be used, unless the problem of a waiting app names them, and those that nobody uses.
func (m *Marathon) volumeTroubles(s *framework.Session, ofApps []*trouble.Trouble) []*trouble.Trouble {
	found := slices.Concat(m.volumes.Troubles(), m.reclaimedTroubles(), m.copyTroubles())
	var users map[string][]*app
	for g := range m.volumes.All {
		if one := m.unusedVolumeTrouble(g); one != nil { // It replaces the general note on an orphaned volume.
			found = append(slices.DeleteFunc(found, func(other *trouble.Trouble) bool { return other.Text == m.volumes.Note(g) }), one)
		}
		if one := m.restoreTrouble(s, g); one != nil {
			found = append(found, one)
		}
		if m.volumes.State(g) != "unavailable" {
			continue
		}
		if users == nil {
			users = m.usersByVolume()
		}
		one := &trouble.Trouble{Kind: "volume_unavailable", Severity: trouble.Severity_WARNING, Text: m.problemOf(g), Next: "troupe volume list"}
		one.Volume, one.Affected = g.Name, []string{"volume " + g.Name}
		if g.Host != "" {
			one.Hosts = []string{g.Host}
		}
		one.Hosts = append(one.Hosts, m.volumes.AwaitedHosts(g)...)
		disputed := m.volumes.IsDisputed(g)
		if disputed {
			one.Severity = trouble.Severity_CRITICAL
		}
		for _, a := range users[g.Name] {
			if slices.ContainsFunc(a.instances, func(i *instance) bool { return i.state == mesos.TaskState_TASK_UNREACHABLE }) {
				one.Severity, one.Affected = trouble.Severity_CRITICAL, append(one.Affected, "app "+a.id())
			}
		}
		one.AffectedCount = uint32(len(one.Affected))
		if disputed || !slices.ContainsFunc(ofApps, func(other *trouble.Trouble) bool { return other.Volume == g.Name }) {
			found = append(found, one)
		}
	}
	return found
}

// sendVolumeEvent reports that a generation was created, adopted, restored, replaced or deleted.
func (m *Marathon) sendVolumeEvent(s *framework.Session, what string, g *pb.VolumeRecord) {
	m.count("volumes." + what + ".counter")
	m.sendEvent(s, "volume_"+what+"_event", &pb.Event{VolumeId: new(g.Name), Generation: new(g.Generation), Host: textOf(g.Host), AgentId: textOf(g.AgentId)})
}

// addVolumeGauges counts the generations by state, if there are any.
func (m *Marathon) addVolumeGauges(gauges map[string]int64) {
	if m.volumes.Len() == 0 {
		return
	}
	for _, state := range ledger.States {
		gauges["volumes."+state+".gauge"] = 0
	}
	for g := range m.volumes.All {
		if g.State != pb.VolumeRecord_DELETED {
			gauges["volumes."+m.volumes.State(g)+".gauge"]++
		}
	}
}
