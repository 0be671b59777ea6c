package checks

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// roster contains all current masters, agents and frameworks, and what each of them knows about the others. It doesn't
// check anything.
type roster struct {
	masters    []*masterBelief // in the order in which their lives began
	agents     []*agentBelief
	frameworks []*frameworkBelief
	// lost contains tasks, "framework/task", that a master reported as lost. If they continue, the framework kills
	// them, unless it was restarted and therefore never received the report.
	lost recent
}

func (r *roster) newListener(life actors.Life, at *turn) listener {
	baseListener := baseListener{turn: at}
	switch config := life.Config.(type) {
	case *local.MasterConfig:
		b := &masterBelief{
			baseListener: baseListener, roster: r, stores: map[uint64]time.Time{},
			offerTimeout:      time.Duration(config.GetOfferTimeoutNanos()),
			reregisterTimeout: time.Duration(config.GetAgentReregisterTimeoutNanos()),
			agents:            map[string]agentAtMaster{}, recovering: map[string]time.Time{}, frameworks: map[string]frameworkAtMaster{},
			tasks: map[taskKey]taskBelief{},
		}
		r.masters = append(r.masters, b)
		return b
	case *local.AgentConfig:
		b := &agentBelief{baseListener: baseListener, roster: r, tasks: map[taskKey]taskBelief{}, executors: map[string]executorBelief{}}
		r.agents = append(r.agents, b)
		return b
	case *local.FrameworkConfig:
		b := &frameworkBelief{baseListener: baseListener, roster: r, masterTracker: newMasterTracker(config), tasks: map[string]taskBelief{}, lost: map[string]bool{}}
		r.frameworks = append(r.frameworks, b)
		return b
	}
	return nil
}

// leader returns the active master: the latest one that has recovered the registry. It returns nil if there is none.
func (r *roster) leader() *masterBelief {
	for _, m := range slices.Backward(r.masters) {
		if m.recovered {
			return m
		}
	}
	return nil
}

// serves reports whether the framework is connected to the leader and can receive messages.
func (r *roster) serves(framework string) bool {
	leader := r.leader()
	return leader != nil && leader.frameworks[framework].connected
}

// taskBelief is the state of a task as known to one participant.
type taskBelief struct {
	agent string
	state mesos.TaskState
	since time.Time
}

// isActive reports whether the task is running or starting.
func (b taskBelief) isActive() bool {
	switch b.state {
	case mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_KILLING:
		return true
	}
	return false
}

// withState updates the state, and keeps the time of the last change if nothing has changed.
func (b taskBelief) withState(agent string, state mesos.TaskState, now time.Time) taskBelief {
	if b.agent == agent && b.state == state {
		return b
	}
	return taskBelief{agent, state, now}
}

func compareTasks(a, b taskKey) int {
	return cmp.Or(strings.Compare(a.framework, b.framework), strings.Compare(a.task, b.task))
}

// clock formats a time for violations.
func clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// agentBelief is the state of one agent, according to the changes that it sends to its view.
type agentBelief struct {
	baseListener
	roster     *roster
	id         string
	master     string
	registered bool
	since      time.Time // last change of registered
	leaving    bool
	tasks      map[taskKey]taskBelief
	executors  map[string]executorBelief // by container
}

type executorBelief struct {
	framework, id string
	since         time.Time
}

func (b *agentBelief) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.AgentViewChanged:
		for _, fact := range msg.GetFacts() {
			b.learn(fact)
		}
	case *local.AgentEnded:
		b.leaving = true
	}
}

func (b *agentBelief) learn(fact *local.AgentFact) {
	switch fact := fact.GetFact().(type) {
	case *local.AgentFact_Agent:
		self := fact.Agent
		if b.registered != self.GetRegistered() || b.since.IsZero() {
			b.since = b.now
		}
		b.id, b.master, b.registered = self.GetAgent().GetId().GetValue(), self.GetMasterPid(), self.GetRegistered()
	case *local.AgentFact_Task:
		t := fact.Task
		key := taskKey{t.GetTask().GetFrameworkId().GetValue(), t.GetTask().GetTaskId().GetValue()}
		if t.GetShelf() == local.LocalTaskChanged_COMPLETED {
			delete(b.tasks, key)
			return
		}
		b.tasks[key] = b.tasks[key].withState(b.id, t.GetTask().GetState(), b.now)
	case *local.AgentFact_Executor:
		b.executor(fact.Executor)
	case *local.AgentFact_Framework:
		if fact.Framework.GetCompleted() { // If it was shut down, there are no updates for the individual tasks.
			id := fact.Framework.GetFramework().GetId().GetValue()
			maps.DeleteFunc(b.tasks, func(key taskKey, _ taskBelief) bool { return key.framework == id })
		}
	}
}

func (b *agentBelief) executor(e *local.LocalExecutorChanged) {
	id := e.GetContainerId().GetValue()
	_, known := b.executors[id]
	switch {
	case e.GetCompleted() || e.GetState() == "TERMINATED":
		delete(b.executors, id)
	case !known:
		b.executors[id] = executorBelief{e.GetExecutor().GetFrameworkId().GetValue(), e.GetExecutor().GetExecutorId().GetValue(), b.now}
	}
}

// Ended removes the agent from the roster.
func (b *agentBelief) Ended() {
	b.roster.agents = slices.DeleteFunc(b.roster.agents, func(other *agentBelief) bool { return other == b })
}

// frameworkBelief is the state that one life of a framework can know from its launches and received events.
type frameworkBelief struct {
	baseListener
	masterTracker
	roster *roster
	id     string
	// finished: the framework has ended, or was removed from the cluster.
	finished bool
	began    time.Time
	tasks    map[string]taskBelief // active tasks
	lost     map[string]bool       // tasks that a master reported as lost in this life
}

func (b *frameworkBelief) Received(msg actors.Message) {
	if b.began.IsZero() {
		b.began = b.now
	}
	event := b.event(b.from, msg)
	if event == nil {
		return
	}
	switch event.GetType() {
	case schedulerv1.Event_SUBSCRIBED:
		b.id = event.GetSubscribed().GetFrameworkId().GetValue()
	case schedulerv1.Event_ERROR:
		b.finished = true
	case schedulerv1.Event_UPDATE:
		b.update(event.GetUpdate().GetStatus())
	}
}

func (b *frameworkBelief) update(status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	before, known := b.tasks[id]
	switch {
	case status.GetState().IsTerminal():
		delete(b.tasks, id)
		if len(status.GetUuid()) == 0 {
			b.roster.lost.add(b.id + "/" + id)
			b.lost[id] = true
		}
	case !known && b.roster.lost.has(b.id+"/"+id):
		// The SDK has reported the task as ended to its scheduler, which is final. A relaunched task is known.
	case known || len(status.GetUuid()) > 0 || status.GetState() != mesos.TaskState_TASK_UNREACHABLE:
		b.tasks[id] = before.withState(status.GetAgentId().GetValue(), status.GetState(), b.now)
	}
}

func (b *frameworkBelief) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *schedulerv1.Call:
		b.finished = b.finished || msg.GetType() == schedulerv1.Call_TEARDOWN
		for _, task := range launchedBy(msg) {
			b.tasks[task.GetTaskId().GetValue()] = taskBelief{task.GetAgentId().GetValue(), mesos.TaskState_TASK_STAGING, b.now}
		}
	case *local.StoreEntries:
		for _, key := range msg.GetDelete() {
			b.forget(path.Base(key))
		}
	case *local.FrameworkFinished:
		b.finished = true
	}
}

// forget handles the deletion of a record: the scheduler has given up its tasks if one of them is unreachable.
// Session.Forget sends no message. The IDs of a pod's tasks begin with that of the record.
func (b *frameworkBelief) forget(record string) {
	belongs := func(id string, _ taskBelief) bool { return id == record || strings.HasPrefix(id, record+".") }
	for id, task := range b.tasks { // any order: only whether there is one
		if task.state == mesos.TaskState_TASK_UNREACHABLE && belongs(id, task) {
			maps.DeleteFunc(b.tasks, belongs)
			return
		}
	}
}

// Ended removes the framework from the roster.
func (b *frameworkBelief) Ended() {
	b.roster.frameworks = slices.DeleteFunc(b.roster.frameworks, func(other *frameworkBelief) bool { return other == b })
}

// masterBelief is the state of one master, according to the changes that it sends to its view.
type masterBelief struct {
	baseListener
	roster *roster
	// offerTimeout and reregisterTimeout are settings of the master.
	offerTimeout      time.Duration
	reregisterTimeout time.Duration

	recovered  bool
	agents     map[string]agentAtMaster
	recovering map[string]time.Time // registered agents that have not reconnected, with the start of the wait
	frameworks map[string]frameworkAtMaster
	tasks      map[taskKey]taskBelief // active tasks
	open       openOffers[struct{}]
	stores     map[uint64]time.Time // operations without a response from the registrar
}

type agentAtMaster struct {
	pid       string
	connected bool
	since     time.Time
}

type frameworkAtMaster struct {
	pid                             string
	connected, completed, recovered bool
}

func (b *masterBelief) Received(msg actors.Message) {
	if applied, ok := msg.(*local.RegistryOperationApplied); ok {
		delete(b.stores, applied.GetCorrelation())
	}
}

func (b *masterBelief) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ApplyRegistryOperation:
		b.stores[msg.GetCorrelation()] = b.now
	case *local.MasterViewChanged:
		for _, fact := range msg.GetFacts() {
			b.learn(fact)
		}
	}
}

func (b *masterBelief) learn(fact *local.MasterFact) {
	switch fact := fact.GetFact().(type) {
	case *local.MasterFact_OffersMade:
		b.open.made(fact.OffersMade, b.now)
	case *local.MasterFact_LotDivided:
		b.open.divided(fact.LotDivided)
	case *local.MasterFact_OffersEnded:
		b.open.ended(fact.OffersEnded)
	case *local.MasterFact_Task:
		b.task(fact.Task)
	case *local.MasterFact_Master:
		b.recovered = fact.Master.GetRecovered()
	case *local.MasterFact_Agent:
		a := fact.Agent
		id := a.GetAgent().GetId().GetValue()
		b.agents[id] = agentAtMaster{a.GetPid(), a.GetConnected(), b.now}
		delete(b.recovering, id)
	case *local.MasterFact_AgentRecovering:
		b.recovering[fact.AgentRecovering.GetAgent().GetId().GetValue()] = b.now
	case *local.MasterFact_AgentForgotten:
		delete(b.agents, fact.AgentForgotten.GetAgentId().GetValue())
		delete(b.recovering, fact.AgentForgotten.GetAgentId().GetValue())
	case *local.MasterFact_Framework:
		f := fact.Framework
		b.frameworks[f.GetFramework().GetId().GetValue()] = frameworkAtMaster{f.GetPid(), f.GetConnected(), f.GetCompleted(), f.GetRecovered()}
	case *local.MasterFact_FrameworkForgotten:
		delete(b.frameworks, fact.FrameworkForgotten.GetFrameworkId().GetValue())
	}
}

func (b *masterBelief) task(changed *local.TaskChanged) {
	task := changed.GetTask()
	key := taskKey{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue()}
	agent := task.GetAgentId().GetValue()
	before, known := b.tasks[key]
	switch {
	case changed.GetShelf() == local.TaskChanged_ACTIVE && task.GetState() != mesos.TaskState_TASK_UNREACHABLE:
		b.tasks[key] = before.withState(agent, task.GetState(), b.now)
	case known && before.agent == agent:
		delete(b.tasks, key)
	}
}

// Ended removes the master from the roster.
func (b *masterBelief) Ended() {
	b.roster.masters = slices.DeleteFunc(b.roster.masters, func(other *masterBelief) bool { return other == b })
}

// masterTracker tracks the master of a framework: the last detected one, starting with its SUBSCRIBED event. A former
// master that hasn't noticed its replacement may still send events, and so may this one from an earlier term.
type masterTracker struct {
	master  string
	granted bool
}

func newMasterTracker(config *local.FrameworkConfig) masterTracker {
	var a masterTracker
	a.detected(config.GetMasterPid())
	return a
}

func (a *masterTracker) detected(text string) {
	pid, err := actors.ParsePID(text)
	if err == nil && pid.String() != a.master {
		*a = masterTracker{master: pid.String()}
	}
}

// event returns the event in a message from the current master, or nil for other messages.
func (a *masterTracker) event(from actors.PID, msg actors.Message) *schedulerv1.Event {
	switch msg := msg.(type) {
	case *local.MasterDetected:
		a.detected(msg.GetPid())
	case *schedulerv1.Event:
		if from.String() != a.master {
			return nil
		}
		a.granted = a.granted || msg.GetType() == schedulerv1.Event_SUBSCRIBED
		if a.granted || msg.GetType() == schedulerv1.Event_ERROR {
			return msg
		}
	}
	return nil
}
