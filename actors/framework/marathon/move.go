package marathon

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// An instance moves by getting the mark "leaving". The rollout then replaces it like an outdated instance, within the limits
// of the app's upgradeStrategy. The replacement prefers other agents; only deactivating an agent excludes it.

// canMove reports whether the instances of an app can be replaced on other agents. An instance with an unshared file
// system stops before its replacement starts.
func (a *app) canMove() bool {
	stays := func(v *pb.Volume) bool {
		return v.Persistent != nil || definition.IsExclusive(v) && !definition.IsFileSystem(v)
	}
	return a.current() != nil && !slices.ContainsFunc(a.current().GetContainer().GetVolumes(), stays) && !a.current().GetEveryAgent()
}

// mark returns the mark for an app's instances.
func (m *Marathon) mark(a *app, minRunning *durationpb.Duration) *pb.Leaving {
	if minimum := m.minRunningTimeOf(a.current(), minRunning); minimum > 0 {
		return &pb.Leaving{MinRunningTime: durationpb.New(minimum)}
	}
	return &pb.Leaving{}
}

// move marks an instance as leaving.
func (m *Marathon) move(s *framework.Session, i *instance, mark *pb.Leaving) {
	i.change().Leaving, i.app.leaving = mark, mark
	m.keepInstance(i)
	m.markDirty(i.app.id())
	m.count("instances.moved.counter")
	m.sendEvent(s, "instance_leaving_event", &pb.Event{AppId: new(i.app.id()), TaskId: new(i.taskID), InstanceId: new(i.id()), Host: new(i.agent.Host)})
}

// updateLeaving notices when the last leaving instance of an app has ended.
func (a *app) updateLeaving() {
	if !slices.ContainsFunc(a.instances, func(i *instance) bool { return i.record.GetLeaving() != nil }) {
		a.leaving = nil
	}
}

func (m *Marathon) moveInstances(s *framework.Session, msg *pb.MoveInstances) {
	if refused := m.requireTroupe("moves of instances"); refused != nil {
		s.Reply(refused)
		return
	}
	answer := &pb.MovesFound{}
	for _, i := range m.instancesToMove(msg) {
		if i.app.canMove() && i.record.GetLeaving() == nil && !i.record.GetKilling() {
			m.move(s, i, m.mark(i.app, msg.MinRunningTime))
		}
		if i.record.GetLeaving() != nil && !definition.IsPod(i.app.current()) {
			answer.Tasks = append(answer.Tasks, i.shown())
		}
		answer.Moves = append(answer.Moves, i.shownMove(s))
	}
	m.journal.Answer(s, answer)
}

func (m *Marathon) instancesToMove(msg *pb.MoveInstances) []*instance {
	chosen := m.instancesOnAgents(msg.AgentIds)
	for _, id := range msg.TaskIds {
		if i := m.instances[id]; i != nil && !slices.Contains(chosen, i) {
			chosen = append(chosen, i)
		}
	}
	return chosen
}

// instancesOnAgents returns the instances that have a task on one of these agents.
func (m *Marathon) instancesOnAgents(agents []string) []*instance {
	if len(agents) == 0 {
		return nil
	}
	var found []*instance
	for _, a := range m.apps {
		for _, i := range a.instances {
			if slices.Contains(agents, i.agent.id.GetValue()) && !i.record.GetSuspended() {
				found = append(found, i)
			}
		}
	}
	return found
}

func (m *Marathon) findMoves(s *framework.Session, msg *pb.FindMoves) {
	found := &pb.MovesFound{Moved: map[string]int32{}}
	for _, i := range m.instancesOnAgents(msg.AgentIds) {
		move := i.shownMove(s)
		if move.State == "movable" && m.lacksOtherHost(i) {
			move.Reason = "its constraints allow no other host"
		}
		found.Moves = append(found.Moves, move)
	}
	for r := range m.runs.Values() {
		if of := r.record.Run; of.Active && slices.Contains(msg.AgentIds, of.AgentId) {
			move := &pb.Move{TaskId: of.TaskId, AppId: of.AppId, AgentId: of.AgentId, Host: of.Host, State: "finishing", Reason: "a one-off command is running"}
			if r.isRelease() {
				move.Reason = "its release is running"
			}
			found.Moves = append(found.Moves, move)
		}
	}
	for _, a := range m.apps {
		if (a.record.Rebalancing != nil || a.rebalancer.moved > 0) && m.sees(a.id()) {
			found.Moved[a.id()] = a.rebalancer.moved
			if a.record.Rebalancing != nil {
				found.Rebalancing = append(found.Rebalancing, a.id())
			}
		}
		if a.leaving == nil || len(msg.AgentIds) > 0 {
			continue
		}
		for _, i := range a.instances {
			if i.record.GetLeaving() != nil {
				found.Moves = append(found.Moves, i.shownMove(s))
			}
		}
	}
	found.Moves = slices.DeleteFunc(found.Moves, func(move *pb.Move) bool { return !m.sees(move.AppId) })
	s.Reply(found)
}

// lacksOtherHost reports whether it is certain that the constraints of an instance exclude all other agents.
func (m *Marathon) lacksOtherHost(i *instance) bool {
	def, agent := i.app.current(), i.agent.id.GetValue()
	var others []placement.Location
	for _, peer := range active(i.app.instances) {
		if peer.agent.id.GetValue() != agent {
			others = append(others, peer.agent.Location)
		}
	}
	constraints := definition.ConstraintsOf(def)
	for _, host := range m.volumes.Catalog().Hosts() {
		if host.AgentId != agent && placement.AllowedBy(constraints, placement.LocationOfHost(host), others, int(def.GetInstances())) {
			return false
		}
	}
	return len(constraints) > 0 && len(m.volumes.Catalog().Hosts()) > 0 && len(m.volumes.Catalog().Returning()) == 0
}

const (
	// A move is blocked if its replacement has waited for resources for blockedAfter, or has failed blockingFailures
	// times. An app with a positive priority gets the time to preempt others.
	blockedAfter           = 10 * time.Second
	blockedAfterPreemption = 90 * time.Second
	blockingFailures       = 3
)

// shownMove describes whether and how an instance leaves its agent.
func (i *instance) shownMove(s *framework.Session) *pb.Move {
	a, q := i.app, i.queue()
	move := &pb.Move{TaskId: i.taskID, AppId: a.id(), AgentId: i.agent.id.GetValue(), Host: i.agent.Host, State: "moving"}
	patience := blockedAfter
	if a.current().GetPriority() > 0 {
		patience = blockedAfterPreemption
	}
	switch {
	case i.record.GetKilling() || a.current() == nil:
		move.Reason = "it is stopping"
	case a.current().GetEveryAgent():
		move.State, move.Reason = "last", "it runs on every agent"
	case !a.canMove():
		move.State, move.Reason = "pinned", "it has a persistent or exclusive volume"
		if names := definition.VolumeNames(i.definition()); len(names) > 0 {
			move.Reason += "; `troupe volume move " + names[0] + "` takes it to another host"
		}
	case i.record.GetLeaving() == nil:
		move.State = "movable"
	case a.record.GetFailures() >= blockingFailures && !q.isFormer:
		move.State, move.Reason = "blocked", fmt.Sprintf("its replacement has failed %d times: %s", a.record.GetFailures(), a.record.GetLastFailure().GetMessage())
	case q.isFormer && q.failures >= blockingFailures:
		move.State, move.Reason = "blocked", fmt.Sprintf("its replacement with the former version has failed %d times", q.failures)
	case q.ready() && s.Now().Sub(q.since) >= patience && s.Now().Sub(q.until) >= patience:
		move.State, move.Reason = "blocked", "its replacement can't start: "+q.waitReason()
	default:
		move.Reason = "its replacement isn't ready yet"
	}
	return move
}
