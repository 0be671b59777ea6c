package marathon

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
)

// generationOf returns the text after the @ in the ID of a generation. Two can have the same number if one was adopted.
func (v *volumes) generationOf(g *pb.VolumeRecord) string {
	text := strconv.Itoa(int(g.Generation))
	if slices.ContainsFunc(v.byName.Get(g.Name), func(other *pb.VolumeRecord) bool {
		return other != g && other.Generation == g.Generation && other.State != pb.VolumeRecord_DELETED
	}) {
		text += "-" + g.Uuid[max(0, len(g.Uuid)-6):]
	}
	return text
}

// idOf returns the ID of a generation for clients.
func (v *volumes) idOf(g *pb.VolumeRecord) string {
	if g.State == pb.VolumeRecord_CURRENT {
		return g.Name
	}
	return g.Name + "@" + v.generationOf(g)
}

// volumeStates contains the results of stateOfVolume.
var volumeStates = []string{"creating", "ready", "unavailable", "restoring", "replaced", "deleting"}

func stateOfVolume(g *pb.VolumeRecord) string {
	switch {
	case g.State != pb.VolumeRecord_CURRENT:
		return strings.ToLower(g.State.String())
	case g.Present:
		return "ready"
	case g.Created:
		return "unavailable"
	}
	return "creating"
}

func (m *Marathon) volumeStatus(g *pb.VolumeRecord, users map[string][]*app) *pb.VolumeStatus {
	status := &pb.VolumeStatus{
		Id: m.volumes.idOf(g), Name: g.Name, Generation: g.Generation, State: stateOfVolume(g), Available: g.Present,
		Host: g.Host, AgentId: g.AgentId, PersistenceId: g.Id, Size: g.Disk.GetSize(), CreatedAt: g.Since, Problem: m.problemOf(g), Restored: g.Restored,
	}
	if g.State == pb.VolumeRecord_CURRENT {
		status.Apps = appIDs(users[g.Name])
	}
	return status
}

// problemOf returns what a generation waits for, and what to do; empty if it waits for nothing.
func (m *Marathon) problemOf(g *pb.VolumeRecord) string {
	id := m.volumes.idOf(g)
	disk := "free disk space"
	if size := g.Disk.GetSize(); size > 0 {
		disk = fmt.Sprintf("%d MB of free disk space", size)
	}
	switch {
	case g.State == pb.VolumeRecord_REPLACED, g.State == pb.VolumeRecord_DELETED:
	case g.State == pb.VolumeRecord_DELETING:
		return fmt.Sprintf("volume %s is deleted when %s is offered", id, g.Host)
	case g.Id == "" && m.awaitsAgents(g):
		return fmt.Sprintf("volume %s is created when all agents have registered with the new leading master, because one of them may have it", id)
	case g.Id == "" && g.Host != "":
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent on %s with %s; `troupe agents` lists the hosts", id, g.Host, disk)
	case g.Id == "":
		return fmt.Sprintf("volume %s is waiting for an active, upgraded agent with %s that has room for its apps and meets their constraints", id, disk)
	case !g.Present && (!g.Created || g.State == pb.VolumeRecord_RESTORING):
		return fmt.Sprintf("volume %s is being created on %s", id, g.Host)
	case !g.Present:
		return fmt.Sprintf("volume %s is on %s, which is not available or has lost it. If it won't return, continue on another host with "+
			"`troupe volume restore %[1]s FILE --host=HOST`, or with --empty instead of FILE", id, g.Host)
	case resizes(g):
		return fmt.Sprintf("volume %s has %d of %d MB reserved, and is resized when %s has room", id, g.Reserved, g.Disk.GetSize(), g.Host)
	}
	return ""
}

// volumeProblem returns why volumes keep an app waiting, and the resource that their host lacks; empty if they don't.
func (m *Marathon) volumeProblem(a *app) (problem, lacks string) {
	var first *pb.VolumeRecord
	for _, name := range volumeNames(a.current()) {
		switch g := m.volumes.current(name); {
		case g == nil:
			return fmt.Sprintf("volume %s doesn't exist; create it with `troupe volume create %[1]s`", name), ""
		case !g.Present:
			return m.problemOf(g), ""
		case first == nil:
			first = g
		case g.AgentId != first.AgentId:
			return fmt.Sprintf("volume %s is on %s, and volume %s on %s; move one with `troupe volume backup` and `troupe volume restore`",
				first.Name, first.Host, g.Name, g.Host), ""
		}
	}
	// Offers of other agents end with noReservation, so all other reasons refer to the agent with the volumes.
	declined := a.queue.offers.declined
	why := suits
	for other := suits + 1; other < reasons; other++ {
		if other != noReservation && declined[other] > declined[why] {
			why = other
		}
	}
	lacks = descriptions[why].lacks
	switch {
	case first == nil && a.awaiting() >= a.queue.missing && (why == insufficientCpus || why == insufficientMemory):
		host := a.instances[slices.IndexFunc(a.instances, (*instance).awaitsVolumes)].agent.host
		return fmt.Sprintf("%s has its volumes, but not enough free %s; free some there, or roll back with `troupe app rollback %s`", host, lacks, a.id()), lacks
	case first == nil:
		return "", ""
	case lacks != "":
		return fmt.Sprintf("%s has its volume %s, but not enough free %s; free some there, or roll back with `troupe app rollback %s`",
			first.Host, first.Name, lacks, a.id()), lacks
	case why != suits:
		return fmt.Sprintf("it can only run on %s, which has its volume %s, and there %s", first.Host, first.Name, descriptions[why].text), ""
	}
	return fmt.Sprintf("%s has its volume %s, but is not offered; it may be drained, deactivated or full", first.Host, first.Name), ""
}

// volumeTroubles reports lost volumes whose apps wait for an unreachable instance, and are therefore in no queue.
func (m *Marathon) volumeTroubles(troubled map[string]bool) (found []*trouble.Trouble) {
	var users map[string][]*app
	for open := range m.volumes.open.Values() {
		g := open.record
		if stateOfVolume(g) != "unavailable" {
			continue
		}
		if users == nil {
			users = m.usersByVolume()
		}
		one := &trouble.Trouble{Kind: "volume_unavailable", Severity: trouble.Severity_WARNING, Text: m.problemOf(g), Next: "troupe volume list"}
		one.Affected = []string{"volume " + g.Name}
		for _, a := range users[g.Name] {
			if slices.ContainsFunc(a.instances, func(i *instance) bool { return i.state == mesos.TaskState_TASK_UNREACHABLE }) {
				one.Severity, one.Affected = trouble.Severity_CRITICAL, append(one.Affected, "app "+a.id())
			}
		}
		one.AffectedCount = uint32(len(one.Affected))
		if !slices.ContainsFunc(users[g.Name], func(a *app) bool { return troubled[a.id()] }) {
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
	if m.volumes.byName.Len() == 0 {
		return
	}
	for _, state := range volumeStates {
		gauges["volumes."+state+".gauge"] = 0
	}
	for generations := range m.volumes.byName.Values() {
		for _, g := range generations {
			if g.State != pb.VolumeRecord_DELETED {
				gauges["volumes."+stateOfVolume(g)+".gauge"]++
			}
		}
	}
}
