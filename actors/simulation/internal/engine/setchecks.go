package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/wire"
)

// setChecker checks that Troupe never exceeds the limit of a set, for all frameworks of a cluster.
//
// It takes the health of the members from their agents, and remembers the stops of all masters. A stop is voluntary if a master confirms
// it to a framework, sends a drain, or kills a task without a request of a framework or operator.
//
// A voluntary stop violates the limit if, at the time of the decision, its member was available and too many others were not. The time
// of the decision is when a master tried to store the stop. For a stop that wasn't stored, it is when the stop took effect.
//
// A master can't know of a failure at once, so a state counts only after it has lasted for noticeTime. Two states count at once: an
// earlier stop, and a first success less than ten seconds ago.
type setChecker struct {
	cluster *Cluster
	err     error
	// stopped is called for each voluntary stop. It can be nil.
	stopped func()

	members   []*checkedMember // the active ones, and those that have ended recently
	byTask    map[memberTask]*checkedMember
	drains    map[string][]*stopDecision // by agent, until it is reactivated
	decisions int
}

// noticeTime is longer than a master needs to miss an agent's response to a ping.
const noticeTime = time.Minute

type memberTask struct{ framework, task string }

type setName struct{ framework, name string }

// checkedMember is a task of a set.
type checkedMember struct {
	task   string
	set    setName
	number int
	agent  string
	host   actors.PID // the life of the agent that has reported it last

	// passingSince is zero unless its check passes. passes are its earlier periods of passing.
	passingSince time.Time
	passes       []period
	ended        bool
	// killed means that a kill by the master isn't a voluntary stop, because the kill was requested or the task counts as lost.
	killed    bool
	decisions []*stopDecision
	// stop is the number of the last decision before the member's voluntary stop took effect; 0 if it hasn't been stopped.
	stop int
}

type period struct{ from, to time.Time }

// stopDecision is the state of the sets when a master decided on a stop.
type stopDecision struct {
	number int
	// available contains the members that have been available for noticeTime. possible contains the members that a master may consider
	// available.
	available, possible []*checkedMember
	limits              map[setName]*references.Set
	ignoresLimits       bool
}

func newSetChecker(c *Cluster) *setChecker {
	return &setChecker{cluster: c, byTask: map[memberTask]*checkedMember{}, drains: map[string][]*stopDecision{}}
}

// Err implements simulation.Checker.
func (k *setChecker) Err() error { return k.err }

// Finish implements simulation.Checker.
func (k *setChecker) Finish(time.Time) error { return k.err }

// Record implements actors.Recorder.
func (k *setChecker) Record(life actors.Life) actors.Tape {
	switch life.Config.(type) {
	case *local.MasterConfig:
		return &masterSetTape{checker: k, self: life.Self, groups: map[setName][]*references.Definition{}, reactivations: map[uint64]string{}}
	case *local.AgentConfig:
		return agentSetTape{checker: k, self: life.Self}
	}
	return actors.Silence{}
}

// agentSetTape follows the health of the members on one agent.
type agentSetTape struct {
	actors.Silence
	checker *setChecker
	self    actors.PID
}

// Sent implements actors.Tape.
func (t agentSetTape) Sent(_ actors.PID, msg actors.Message) {
	changed, _ := msg.(*local.AgentViewChanged)
	for _, fact := range changed.GetFacts() {
		task := fact.GetTask().GetTask()
		name, number, isMember := sets.MemberOf(task.GetLabels())
		if !isMember {
			continue
		}
		k, key := t.checker, memberTask{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue()}
		m := k.byTask[key]
		if m == nil || m.ended && task.GetState() == mesos.TaskState_TASK_STAGING {
			m = &checkedMember{task: key.task, set: setName{key.framework, name}, number: number}
			k.byTask[key], k.members = m, append(k.members, m)
		}
		m.agent, m.host, m.ended = task.GetAgentId().GetValue(), t.self, m.ended || task.GetState().IsTerminal()
		n := len(task.Statuses)
		m.setPassing(k.cluster.World.Now(), !m.ended && task.GetState() == mesos.TaskState_TASK_RUNNING && n > 0 && task.Statuses[n-1].GetHealthy())
	}
}

// Ended implements actors.Tape. No check passes without its agent.
func (t agentSetTape) Ended() {
	for _, m := range t.checker.members {
		if m.host == t.self {
			m.setPassing(t.checker.cluster.World.Now(), false)
		}
	}
}

func (m *checkedMember) setPassing(now time.Time, passing bool) {
	switch {
	case passing && m.passingSince.IsZero():
		m.passingSince = now
	case !passing && !m.passingSince.IsZero():
		m.passes, m.passingSince = append(m.passes, period{m.passingSince, now}), time.Time{}
	}
}

// maySeemAvailable reports whether a member is available, or would be without a failure that a master may not have noticed yet.
func (m *checkedMember) maySeemAvailable(now time.Time) bool {
	m.passes = slices.DeleteFunc(m.passes, func(p period) bool { return now.Sub(p.to) > noticeTime })
	return m.hasPassedFor(sets.StableTime, now) || len(m.passes) > 0 && now.Sub(m.passes[0].from) >= sets.StableTime
}

func (m *checkedMember) hasPassedFor(d time.Duration, now time.Time) bool {
	return !m.passingSince.IsZero() && now.Sub(m.passingSince) >= d
}

// masterSetTape follows the stops of one master.
type masterSetTape struct {
	actors.Silence
	checker *setChecker
	self    actors.PID
	turn    actors.Message
	// groups contains the published definitions by framework and group.
	groups        map[setName][]*references.Definition
	requester     map[actors.PID]string // the framework IDs of the senders of StopMembers
	reactivations map[uint64]string     // agent IDs by the correlation of the registry's operation
}

// Received implements actors.Tape.
func (t *masterSetTape) Received(from actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	t.turn = msg
	switch msg := msg.(type) {
	case *schedulerv1.Call:
		if msg.Kill != nil {
			t.checker.expectKill(msg.FrameworkId, msg.Kill.TaskId)
		}
	case *local.KillTaskForOperator:
		t.checker.expectKill(msg.FrameworkId, msg.TaskId)
	case *wire.StopMembers:
		if t.requester == nil {
			t.requester = map[actors.PID]string{}
		}
		t.requester[from] = msg.FrameworkId
	case *local.RegistryOperationApplied:
		if agent, ok := t.reactivations[msg.Correlation]; ok && msg.Error == "" {
			delete(t.checker.drains, agent)
		}
	}
}

func (k *setChecker) expectKill(framework *mesos.FrameworkID, task *mesos.TaskID) {
	if m := k.byTask[memberTask{framework.GetValue(), task.GetValue()}]; m != nil {
		m.killed = true
	}
}

// Sent implements actors.Tape.
func (t *masterSetTape) Sent(to actors.PID, msg actors.Message) {
	k := t.checker
	switch msg := msg.(type) {
	case *local.MasterViewChanged:
		for _, fact := range msg.Facts {
			if changed := fact.GetReferences(); changed != nil {
				t.groups[setName{changed.FrameworkId, changed.Group.Name}] = changed.Group.Definitions
			} else if task := fact.GetTask().GetTask(); len(k.members) > 0 && task.GetState().IsTerminal() {
				k.expectKill(task.FrameworkId, task.TaskId)
			}
		}
	case *local.ApplyRegistryOperation:
		t.stores(msg)
	case *wire.StopsDecided:
		for _, decision := range msg.Decisions {
			if m := k.byTask[memberTask{t.requester[to], decision.TaskId}]; m != nil && decision.Granted {
				t.stops(m.decisions, m)
			}
		}
	case *wire.KillTask:
		if m := k.byTask[memberTask{msg.FrameworkId.GetValue(), msg.TaskId.GetValue()}]; m != nil && !m.killed {
			t.stops(m.decisions, m)
		}
	case *wire.DrainAgent:
		if drained := slices.DeleteFunc(slices.Clone(k.members), func(m *checkedMember) bool { return m.host != to }); len(drained) > 0 {
			t.stops(k.drains[drained[0].agent], drained...)
		}
	}
}

// stores notes the decisions in an operation of the registry, which may fail.
func (t *masterSetTape) stores(operation *local.ApplyRegistryOperation) {
	k := t.checker
	for _, grant := range operation.GetChangeStopGrants().GetPut() {
		if m := k.byTask[memberTask{grant.FrameworkId, grant.Stop.GetTaskId()}]; m != nil {
			m.decisions = append(m.decisions, t.decide())
		}
	}
	switch drain := operation.GetSetDrain(); {
	case drain == nil:
	case !drain.Deactivated:
		t.reactivations[operation.Correlation] = drain.AgentId.GetValue()
	case drain.DrainInfo != nil && drain.HeldDrain == nil:
		k.drains[drain.AgentId.GetValue()] = append(k.drains[drain.AgentId.GetValue()], t.decide())
	}
}

func (t *masterSetTape) decide() *stopDecision {
	k, now := t.checker, t.checker.cluster.World.Now()
	k.decisions++
	call, _ := t.turn.(*local.HandleOperatorCall)
	d := &stopDecision{number: k.decisions, limits: map[setName]*references.Set{}, ignoresLimits: call.GetIgnoreDisruptionLimit()}
	k.members = slices.DeleteFunc(k.members, func(m *checkedMember) bool { return m.ended && len(m.passes) == 0 })
	for _, m := range k.members {
		if m.hasPassedFor(sets.StableTime+noticeTime, now) {
			d.available = append(d.available, m)
		}
		if m.maySeemAvailable(now) {
			d.possible = append(d.possible, m)
		}
	}
	for group, definitions := range t.groups { // any order: a set is declared in one group
		for _, definition := range definitions {
			if definition.Set != nil { // During a change, the master must keep each of the declared limits.
				d.limits[setName{group.framework, definition.Id}] = definition.Set
			}
		}
	}
	return d
}

// stops checks a voluntary stop that takes effect. One of its decisions must justify it.
func (t *masterSetTape) stops(decisions []*stopDecision, members ...*checkedMember) {
	k := t.checker
	if members = slices.DeleteFunc(members, func(m *checkedMember) bool { return m.stop != 0 || m.ended }); len(members) == 0 {
		return
	}
	if len(decisions) == 0 {
		decisions = []*stopDecision{t.decide()}
	}
	last := decisions[len(decisions)-1]
	if k.err == nil && !slices.ContainsFunc(decisions, func(d *stopDecision) bool { return d.violation(members) == "" }) {
		k.err = fmt.Errorf("disruptions: %v at %s: %s", t.self, k.cluster.World.Now().UTC().Format("2006-01-02T15:04:05.000Z"), last.violation(members))
	}
	for _, m := range members {
		m.stop = last.number
	}
	if k.stopped != nil {
		k.stopped()
	}
}

// violation describes how the stop of some tasks exceeds a limit; empty if it doesn't.
func (d *stopDecision) violation(stopped []*checkedMember) string {
	for _, m := range stopped {
		limit := d.limits[m.set]
		if d.ignoresLimits || m.killed || !slices.Contains(d.available, m) {
			continue
		}
		var unavailable []string
		isDisrupted := false
		for number := range int(limit.GetSize()) {
			if !slices.ContainsFunc(d.possible, func(other *checkedMember) bool {
				return other.set == m.set && other.number == number && (other.stop == 0 || other.stop > d.number) && !slices.Contains(stopped, other)
			}) {
				unavailable, isDisrupted = append(unavailable, fmt.Sprint(number)), isDisrupted || number == m.number
			}
		}
		if isDisrupted && len(unavailable) > int(limit.MaxUnavailable) {
			return fmt.Sprintf("the stop of task %s makes the members %s of the set %s unavailable, over its limit of %d",
				m.task, strings.Join(unavailable, ", "), m.set.name, limit.MaxUnavailable)
		}
	}
	return ""
}
