package storage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Find returns the response to a request for one volume or all.
func (v View) Find(now time.Time, msg *pb.FindVolumes) actors.Message {
	found, users := &pb.VolumesFound{}, v.Apps.Users()
	if msg.Id != "" {
		g, refused := v.lookUpVolume(msg.Id)
		if refused != nil {
			return refused
		}
		return &pb.VolumesFound{Volumes: []*pb.VolumeStatus{v.Status(now, g, users)}}
	}
	for g := range v.ledger.All {
		if g.State != pb.VolumeRecord_DELETED && v.sees(g.Name) {
			found.Volumes = append(found.Volumes, v.Status(now, g, users))
		}
	}
	found.Volumes = append(found.Volumes, v.Apps.Reclaimed()...)
	slices.SortStableFunc(found.Volumes, func(a, b *pb.VolumeStatus) int { return strings.Compare(a.Name, b.Name) })
	return found
}

// Status describes a generation for clients. users is the result of Apps.Users.
func (v View) Status(now time.Time, g *pb.VolumeRecord, users map[string][]App) *pb.VolumeStatus {
	status := &pb.VolumeStatus{
		Id: v.ledger.ID(g), Name: g.Name, Generation: g.Generation, State: v.ledger.State(g), Available: v.ledger.Available(g),
		Host: g.Host, AgentId: g.AgentId, PersistenceId: g.Id, Size: g.Disk.GetSize(), CreatedAt: g.Since, Problem: v.problemOf(g), Restored: g.Restored,
		Used: g.Used, Lost: g.Lost,
	}
	if v.Rights.Level(appid.Parent(g.Name)) >= rights.Deployer { // With the digest, a viewer could guess the content.
		status.SourceDigest = g.SourceDigest
	}
	describeMember(status, g, users[g.Name])
	if used := g.Seen.GetLastUse(); used != 0 {
		status.LastUsedAt = time.Unix(used, 0).UTC().Format(values.TimeFormat)
	}
	if g.State == pb.VolumeRecord_CURRENT {
		status.Apps, status.Backup = appIDs(users[g.Name]), backupOf(g.Name, users[g.Name])
		status.Move = v.moveStatus(g)
		if len(status.Apps) == 0 && status.Problem == "" {
			status.Problem = cmp.Or(v.laterVolumeNote(g), v.suspensionNote(g.Name))
		}
	}
	if id := v.Apps.Claimant(g); id != "" {
		status.Apps = []string{id}
	}
	// The last report may be outdated.
	if !v.Connected {
		status.Available, status.Problem = false, "the state of volume "+status.Id+" is unknown, because Marathon is not connected to a leading master"
	} else if silence := v.ledger.Silence(g, now); silence != "" {
		status.Available, status.Problem = false, cmp.Or(status.Problem, silence)
	}
	return status
}

// problemOf returns what a generation waits for, and what to do; empty if it waits for nothing.
func (v View) problemOf(g *pb.VolumeRecord) string {
	id := v.ledger.ID(g)
	disk := "free disk space"
	if size := g.Disk.GetSize(); size > 0 {
		disk = fmt.Sprintf("%d MB of free disk space", size)
		if g.Role == definition.GroupRole(g.Name) {
			disk += " (within the quota of the role " + g.Role + "; see `troupe roles`)"
		}
	}
	switch {
	case g.State == pb.VolumeRecord_DELETING && (g.Present || v.ledger.IsConnected(g)):
		return fmt.Sprintf("volume %s is being deleted on %s", id, g.Host)
	case g.State == pb.VolumeRecord_DELETING:
		return fmt.Sprintf("volume %s is deleted when %s is offered, or marked as gone with `troupe drain --mark_gone %s`", id, g.Host, g.AgentId)
	case g.State != pb.VolumeRecord_CURRENT && g.State != pb.VolumeRecord_RESTORING:
		return cmp.Or(v.ledger.Absence(g), v.ledger.Note(g))
	case g.Id == "" && v.failure != "":
		return fmt.Sprintf("volume %s is waiting for the master to report the existing volumes: %s", id, v.failure)
	case v.ledger.Withheld(g) != "":
		return v.ledger.Withheld(g)
	case g.Id == "" && v.awaitsAgents(g):
		return fmt.Sprintf("volume %s is created when all agents have registered with the new leading master, because one of them may have it: %s", id,
			strings.Join(v.ledger.Returning()[:min(len(v.ledger.Returning()), 5)], ", "))
	case g.Id == "" && g.Host != "" && len(v.movedByRestore(g)) > 0:
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent on %s with %s that meets the constraints of %s; if they exclude that host, "+
			"scale the app to 0 and change them first", id, g.Host, disk, v.movedByRestore(g)[0].App.id())
	case g.Id == "" && g.Host != "":
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent on %s with %s; `troupe agents` lists the hosts%s", id, g.Host, disk,
			values.IfText(g.State == pb.VolumeRecord_CURRENT, ", and `troupe volume create "+id+" --host=HOST` chooses another one"))
	case g.Id == "" && g.Requested:
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent with %s, on a host without the other members of its framework; "+
			"add a host, or name one in the framework's request", id, disk)
	case g.Id == "":
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent with %s that has room for its apps and meets their constraints%s", id, disk,
			v.separationText(g.Name))
	case g.State == pb.VolumeRecord_RESTORING && v.ledger.Absence(g) != "":
		return fmt.Sprintf("volume %s was being restored on %s, which is connected but doesn't have it; mount its disk, or repeat `troupe volume restore %s`",
			id, g.Host, g.Name)
	case g.State == pb.VolumeRecord_RESTORING && !v.ledger.Available(g):
		return fmt.Sprintf("volume %s is being created on %s", id, g.Host)
	case g.State == pb.VolumeRecord_CURRENT && v.ledger.Obstacle(g) != "":
		return cmp.Or(v.lostMemberText(g), v.ledger.Obstacle(g))
	case resizes(g):
		return fmt.Sprintf("volume %s has %d of %d MB reserved, and is resized when %s has room", id, g.Reserved, g.Disk.GetSize(), g.Host)
	}
	return ""
}

// Troubles reports the volumes that can't be used, unless the problem of a waiting app names them, and those that nobody uses.
// The result includes the scheduler's problems with reclaimed volumes. unused returns that of an app that lacks its data in a volume.
func (v View) Troubles(now time.Time, ofApps, reclaimed []*trouble.Trouble, unused func(*pb.VolumeRecord) *trouble.Trouble) []*trouble.Trouble {
	found := slices.Concat(v.ledger.Troubles(v.isReplicated), reclaimed, v.copyTroubles())
	var users map[string][]App
	for g := range v.ledger.All {
		if one := unused(g); one != nil { // It replaces the general note on an orphaned volume.
			found = append(slices.DeleteFunc(found, func(other *trouble.Trouble) bool { return other.Text == v.ledger.Note(g) }), one)
		}
		if one := v.restoreTrouble(now, g); one != nil {
			found = append(found, one)
		}
		if v.ledger.State(g) != "unavailable" {
			continue
		}
		if users == nil {
			users = v.Apps.Users()
		}
		one := &trouble.Trouble{Kind: "volume_unavailable", Severity: trouble.Severity_WARNING, Text: v.problemOf(g), Step: reason.Do(reason.ListVolumes)}
		one.Volume, one.Affected = g.Name, []string{"volume " + g.Name}
		if g.Host != "" {
			one.Hosts = []string{g.Host}
		}
		one.Hosts = append(one.Hosts, v.ledger.AwaitedHosts(g)...)
		disputed := v.ledger.IsDisputed(g)
		if disputed {
			one.Severity = trouble.Severity_CRITICAL
		}
		for _, a := range users[g.Name] {
			if slices.ContainsFunc(v.Apps.Instances(a.id()), func(i Instance) bool { return i.Unreachable }) {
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

// AddGauges counts the generations by state, if there are any.
func (v View) AddGauges(gauges map[string]int64) {
	if v.ledger.Len() == 0 {
		return
	}
	for _, state := range ledger.States {
		gauges["volumes."+state+".gauge"] = 0
	}
	for g := range v.ledger.All {
		if g.State != pb.VolumeRecord_DELETED {
			gauges["volumes."+v.ledger.State(g)+".gauge"]++
		}
	}
}

// backupOf returns the field of the app with the lowest ID among those that set it for a volume.
func backupOf(name string, users []App) (backup *pb.VolumeBackup) {
	first := ""
	for _, a := range users {
		for _, volume := range a.definition().GetContainer().GetVolumes() {
			if volume.GetPersistent().GetBackup() != nil && slices.Contains(definition.NamesOfVolume(a.definition(), volume), name) && (backup == nil || a.id() < first) {
				backup, first = volume.Persistent.Backup, a.id()
			}
		}
	}
	return backup
}

// laterVolumeNote returns a text for the list of volumes if the last writer of a volume has an outdated definition.
func (v View) laterVolumeNote(g *pb.VolumeRecord) string {
	if id := g.Seen.GetWriter(); v.LaterVolume(id) == g && v.sees(id) {
		return fmt.Sprintf("volume %s has data of the app %s, whose outdated definition lacks it; see `troupe why %[2]s`", g.Name, id)
	}
	return ""
}

// suspensionNote names the app that gets an unused anonymous volume again; empty if there is none.
func (v View) suspensionNote(name string) string {
	for a := range v.Apps.All {
		for _, at := range definition.AnonymousPaths(a.definition()) {
			if appid.Volume(a.id(), namedvolume.AnonymousName(a.id(), at)) == name && !definition.MountsAt(a.definition(), at) {
				return fmt.Sprintf("volume %s keeps the files in %s for %s, which uses them again when it has only one instance", name, at, a.id())
			}
		}
	}
	return ""
}
