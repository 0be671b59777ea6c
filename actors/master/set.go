package master

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/disruption"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/sets"
)

// This file follows the members of sets and their health, and passes them to the rule in package disruption. set_stop.go and
// set_drain.go act on its results.

// setBook contains the stops and drains that are in progress.
type setBook struct {
	// clock counts the seconds of a timer. It doesn't read the host's clock, because a jump of that clock must not make a member
	// available. The timer runs only until clock reaches busyUntil.
	clock, busyUntil int
	timer            actors.Timer

	grants ordered.Map[taskKey, *stopGrant]
	// drains contains the seconds that the held drains of registered agents have waited without progress, by agent ID.
	drains ordered.Map[string, int]
}

const (
	// stableTicks is sets.StableTime in ticks, plus one, because the first tick can follow at once.
	stableTicks = int(sets.StableTime/time.Second) + 1
	// acknowledgmentTicks is how long an update may wait for its acknowledgment before the member's health counts as unknown. The agent
	// holds back later updates during that wait.
	acknowledgmentTicks = 3
	// recoveryTicks is how long a member that was available still counts as possibly available after its check fails. The check may fail
	// only because another member has stopped, as when a standby loses its primary.
	recoveryTicks = 30
)

// keepTicking lets the clock run for at least this many more seconds.
func (b *setBook) keepTicking(ticks int) { b.busyUntil = max(b.busyUntil, b.clock+ticks) }

// armSets is called at the end of each turn. It starts the timer for the next tick if the clock must keep running.
func (m *Master) armSets(ctx actors.Context) {
	if b := &m.sets; b.timer == 0 && b.clock < b.busyUntil {
		b.timer = ctx.After(time.Second, &local.SetsDue{})
	}
}

func (m *Master) setsDue(ctx actors.Context) {
	m.sets.timer = 0
	m.sets.clock++
	m.followGrants(ctx)
	m.ageDrains()
	m.reviewDrains(ctx)
}

// setMember is the additional state of a task that is a member of a set. The fields that end in Tick are values of setBook.clock.
type setMember struct {
	set    string
	number int

	// passing is the last reported result of the health check. passingTick is the time of its last change.
	passing     bool
	passingTick int
	// recoveryTick is the time until which a failing member may recover; see recoveryTicks.
	recoveryTick int
	// knownTick is the time from which the master trusts passing again, after the member's updates were interrupted.
	knownTick int
	// unacknowledged means that an update has waited for its framework since updateTick.
	unacknowledged bool
	updateTick     int
}

// addMember adds a new task to its set, if its labels name one.
func (m *Master) addMember(t *task) {
	set, number, ok := sets.MemberOf(t.proto.Labels)
	if !ok {
		return
	}
	t.member = &setMember{set: set, number: number}
	for _, status := range t.proto.Statuses { // A task that an agent reports already has statuses.
		if status.Healthy != nil {
			t.member.passing, t.member.passingTick = status.GetHealthy(), m.sets.clock
		}
	}
	t.framework.members.Set(set, append(t.framework.members.Get(set), t))
}

func (t *task) dropMember() {
	if t.member == nil {
		return
	}
	members, set := &t.framework.members, t.member.set
	if members.Set(set, slices.DeleteFunc(members.Get(set), func(other *task) bool { return other == t })); len(members.Get(set)) == 0 {
		members.Delete(set)
	}
}

// memberUpdated records the health in a status update. repeated means that the agent has sent the update again, because the
// acknowledgment was lost.
func (m *Master) memberUpdated(t *task, status *mesos.TaskStatus, repeated bool) {
	member := t.member
	if member == nil {
		return
	}
	if status.Healthy != nil && status.GetHealthy() != member.passing {
		if member.passing && m.sets.clock-member.passingTick >= stableTicks {
			member.recoveryTick = m.sets.clock + recoveryTicks
			m.sets.keepTicking(recoveryTicks)
		}
		member.passing, member.passingTick = status.GetHealthy(), m.sets.clock
	}
	if repeated {
		m.doubtMember(t)
	} else if !member.unacknowledged {
		member.unacknowledged, member.updateTick = true, m.sets.clock
	}
	m.sets.keepTicking(stableTicks)
}

// memberAcknowledged is called for the acknowledgment of a task's last update.
func (m *Master) memberAcknowledged(t *task) {
	if t.member == nil {
		return
	}
	if t.member.isHeldBack(m.sets.clock) {
		m.doubtMember(t)
	}
	t.member.unacknowledged = false
}

func (member *setMember) isHeldBack(clock int) bool {
	return member.unacknowledged && clock-member.updateTick > acknowledgmentTicks
}

// doubtMember makes a member's health unknown for stableTicks. It is called after an interruption of the member's updates, so that the
// delayed updates can arrive first.
func (m *Master) doubtMember(t *task) {
	t.member.knownTick = m.sets.clock + stableTicks
	m.sets.keepTicking(stableTicks)
}

// resumeMembers is called when an agent has re-registered. It distrusts the health of the agent's members, and restarts the clock for
// granted stops that have waited for the agent.
func (m *Master) resumeMembers(a *agent) {
	for _, t := range a.tasks.list {
		if t.member != nil {
			m.doubtMember(t)
		}
	}
	if m.sets.grants.Len() > 0 {
		m.sets.keepTicking(1)
	}
}

// availabilityOf returns the state of an active member.
func (m *Master) availabilityOf(t *task) disruption.Task {
	member, clock := t.member, m.sets.clock
	state := disruption.Task{Member: member.number, ID: t.id(), Hostname: t.agent.hostname()}
	_, killed := t.agent.killed[t]
	switch {
	case killed || t.proto.GetState() == mesos.TaskState_TASK_KILLING || m.grantOf(t) != nil || m.isDrainGranted(t.agent.id):
		state.Unavailable = sets.Obstacle_STOPPING
	case !t.agent.responds() || m.mayBeDown(t.agent) || clock < member.knownTick || member.isHeldBack(clock):
		state.Unavailable, state.Uncertain = sets.Obstacle_UNKNOWN, true
	case !member.passing:
		state.Unavailable, state.Uncertain = sets.Obstacle_UNHEALTHY, clock < member.recoveryTick
	case clock-member.passingTick < stableTicks:
		state.Unavailable, state.Uncertain = sets.Obstacle_STARTING, true // The member already serves clients, so its stop is a disruption.
	}
	return state
}

// obstacleTo returns the member to wait for before the tasks may stop together; nil if they may stop now. The tasks must be members of
// the same set.
func (m *Master) obstacleTo(stop ...*task) *sets.Obstacle {
	f, name := stop[0].framework, stop[0].member.set
	var tasks []disruption.Task
	for _, t := range f.members.Get(name) {
		if t.holdsResources() {
			state := m.availabilityOf(t)
			state.Stop = slices.Contains(stop, t)
			tasks = append(tasks, state)
		}
	}
	obstacle := disruption.Check(f.references.declaredSet(name), tasks)
	if obstacle != nil {
		obstacle.FrameworkId, obstacle.Set, obstacle.Group = f.id, name, secrets.GroupOf(stop[0].proto.Labels)
	}
	return obstacle
}

// declaredSet returns the declaration of a set; nil if none is known. While a framework stores a change, it publishes both the old and
// the new declaration. The result then has the larger size and the lower limit.
func (p *publishedReferences) declaredSet(name string) *references.Set {
	if p.sets != nil {
		return p.sets[name]
	}
	p.sets = map[string]*references.Set{}
	for definitions := range p.groups.Values() {
		for _, d := range definitions {
			switch other := p.sets[d.Id]; {
			case d.Set == nil:
			case other == nil:
				p.sets[d.Id] = d.Set
			default:
				p.sets[d.Id] = &references.Set{Size: max(d.Set.Size, other.Size), MaxUnavailable: min(d.Set.MaxUnavailable, other.MaxUnavailable)}
			}
		}
	}
	return p.sets[name]
}

var errPreemptibleSet = errors.New("the tasks of a preemptible framework can't have a set, because the master may stop them at any time")

func (f *framework) maxSetSize() int {
	if f.isConfined() {
		return sets.MaxConfinedSize
	}
	return sets.MaxSize
}

// checkSet returns an error if a definition declares an invalid set.
func (f *framework) checkSet(definition *references.Definition) error {
	switch set := definition.Set; {
	case set == nil:
	case f.isPreemptible():
		return errPreemptibleSet
	case definition.Id == "" || len(definition.Id) > sets.MaxNameLength:
		return fmt.Errorf("the ID of a set must have 1 to %d bytes", sets.MaxNameLength)
	case set.Size > uint32(f.maxSetSize()):
		return fmt.Errorf("the set has %d members, over the limit of %d", set.Size, f.maxSetSize())
	case set.MaxUnavailable == 0:
		return errors.New("max_unavailable of a set must be at least 1, so that its hosts can be drained")
	}
	return nil
}

// validateMember returns an error if a task has labels of a set, but can't be a member.
func (f *framework) validateMember(info *mesos.TaskInfo) error {
	if !slices.ContainsFunc(info.GetLabels().GetLabels(), sets.IsLabel) {
		return nil
	}
	switch set, number, ok := sets.MemberOf(info.Labels); {
	case !ok || number >= f.maxSetSize():
		return fmt.Errorf("a member of a set needs the label %s with a name of 1 to %d bytes, and the label %s with a number from 0 to %d",
			sets.NameLabel, sets.MaxNameLength, sets.MemberLabel, f.maxSetSize()-1)
	case f.isPreemptible():
		return errPreemptibleSet
	case info.HealthCheck == nil:
		return fmt.Errorf("member %d of the set %s needs a health check, because it would never count as available", number, set)
	}
	return nil
}
