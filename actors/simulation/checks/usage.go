package checks

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// Usage checks that the tasks on each agent fit into its resources, regardless of which masters launched them.
//
// Some tasks may temporarily overlap with others and are ignored: tasks whose termination a master has requested, since
// it then counts them as ended, and tasks of frameworks without checkpointing, which count as lost as soon as their
// agent disconnects.
type Usage struct {
	verdict
	measure *measure
	// exited contains the tasks whose executor has reported their end. If the agent fails before it has stored that
	// update, its next life lists the task as running until the executor repeats the update.
	exited *ordered.Map[containedTask, bool]
}

// NewUsage creates the checker.
func NewUsage() *Usage {
	return &Usage{verdict: verdict{name: "usage"}, measure: newMeasure(true), exited: &ordered.Map[containedTask, bool]{}}
}

func (u *Usage) newListener(life actors.Life, at *turn) listener {
	if _, ok := life.Config.(*local.AgentConfig); !ok {
		return nil
	}
	return &usageTape{
		Usage: u, baseListener: baseListener{turn: at}, total: noAmount, used: noAmount,
		tasks: map[taskKey]*running{}, executors: map[string]*running{}, volatile: map[string]bool{}, ended: map[string]bool{},
	}
}

type taskKey struct{ framework, task string }

// containedTask identifies a task by its executor's container, because frameworks reuse task IDs.
type containedTask struct{ container, task string }

// running is a task or an executor.
type running struct {
	framework string
	amount    *amount
	// ordered: a master has requested its end.
	ordered bool
	counted bool
}

type usageTape struct {
	*Usage
	baseListener
	agent string
	// registered: new tasks come from a master's request, and not from a previous life. The master repeats pending kill
	// requests before it launches new tasks.
	registered bool
	total      *amount
	used       *amount
	tasks      map[taskKey]*running
	executors  map[string]*running // by container
	// volatile are frameworks without checkpointing, and ended those that were shut down.
	volatile, ended map[string]bool
	grown           string // what started in this turn
}

func (t *usageTape) Received(msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.KillTask:
		if r := t.tasks[taskKey{msg.GetFrameworkId().GetValue(), msg.GetTaskId().GetValue()}]; r != nil {
			r.ordered = true
			t.count(r, false)
		}
	case *wire.ShutdownFramework:
		t.end(msg.GetFrameworkId().GetValue())
	case *wire.RunTask:
		t.addSettings(msg.GetFramework())
	case *wire.RunTaskGroup:
		t.addSettings(msg.GetFramework())
	}
}

// addSettings records the relevant settings of a framework before its first task.
func (t *usageTape) addSettings(info *mesos.FrameworkInfo) {
	if !info.GetCheckpoint() {
		t.volatile[info.GetId().GetValue()] = true
	}
}

// end ignores the tasks of a framework from now on, since it is being shut down.
func (t *usageTape) end(framework string) {
	t.ended[framework] = true
	for _, r := range t.tasks {
		if r.framework == framework {
			t.count(r, false)
		}
	}
	for _, r := range t.executors {
		if r.framework == framework {
			t.count(r, false)
		}
	}
}

func (t *usageTape) Sent(msg actors.Message) {
	changed, ok := msg.(*local.AgentViewChanged)
	if !ok {
		return
	}
	for _, fact := range changed.GetFacts() {
		switch fact := fact.GetFact().(type) {
		case *local.AgentFact_Agent:
			t.agent, t.registered = fact.Agent.GetAgent().GetId().GetValue(), fact.Agent.GetRegistered()
			t.total = t.measure.of(fact.Agent.GetTotal())
		case *local.AgentFact_Framework:
			t.framework(fact.Framework)
		case *local.AgentFact_Executor:
			t.executor(fact.Executor)
		case *local.AgentFact_Task:
			t.task(fact.Task)
		}
	}
}

func (t *usageTape) framework(changed *local.LocalFrameworkChanged) {
	t.addSettings(changed.GetFramework())
	if !changed.GetCompleted() {
		return
	}
	// If the framework returns, it starts again.
	id := changed.GetFramework().GetId().GetValue()
	delete(t.ended, id)
	for key, r := range t.tasks {
		if key.framework == id {
			t.count(r, false)
			delete(t.tasks, key)
		}
	}
}

func (t *usageTape) executor(e *local.LocalExecutorChanged) {
	id := e.GetContainerId().GetValue()
	r := t.executors[id]
	if r == nil {
		r = &running{framework: e.GetExecutor().GetFrameworkId().GetValue(), amount: noAmount}
		if !e.GetCommandExecutor() { // Masters don't account for the resources of built-in executors.
			r.amount = t.measure.of(e.GetExecutor().GetResources())
		}
		t.executors[id] = r
	}
	runs := !e.GetCompleted() && (e.GetState() == "REGISTERING" || e.GetState() == "RUNNING")
	t.count(r, runs)
	if r.counted && len(r.amount.parts) > 0 && t.registered {
		t.grown = "executor " + e.GetExecutor().GetExecutorId().GetValue() + " of framework " + r.framework
	}
	if e.GetCompleted() {
		delete(t.executors, id)
	}
}

func (t *usageTape) task(changed *local.LocalTaskChanged) {
	task := changed.GetTask()
	key := taskKey{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue()}
	r, contained := t.tasks[key], containedTask{changed.GetContainerId().GetValue(), key.task}
	if changed.GetShelf() == local.LocalTaskChanged_PENDING {
		t.exited.Delete(contained)
	} else if hasExited(task) {
		t.exited.Set(contained, true)
	}
	if changed.GetShelf() == local.LocalTaskChanged_COMPLETED {
		if r != nil {
			t.count(r, false)
			delete(t.tasks, key)
		}
		return
	}
	if r == nil {
		r = &running{framework: key.framework, amount: t.measure.of(task.GetResources())}
		t.tasks[key] = r
	}
	ended := task.GetState().IsTerminal() || t.exited.Has(contained)
	if t.count(r, !ended); r.counted && changed.GetShelf() == local.LocalTaskChanged_PENDING {
		t.grown = "task " + key.task + " of framework " + key.framework
	}
}

// hasExited reports whether the executor has reported the end of a task. An end that the agent reports doesn't show
// that the processes have ended.
func hasExited(task *mesos.Task) bool {
	statuses := task.GetStatuses()
	return task.GetState().IsTerminal() && len(statuses) > 0 && statuses[len(statuses)-1].GetSource() == mesos.TaskStatus_SOURCE_EXECUTOR
}

// count updates the total when a task starts or ends.
func (t *usageTape) count(r *running, runs bool) {
	runs = runs && !r.ordered && !t.volatile[r.framework] && !t.ended[r.framework]
	switch {
	case runs && !r.counted:
		t.used = t.used.plus(r.amount)
	case r.counted && !runs:
		t.used = t.used.minus(r.amount)
	}
	r.counted = runs
}

// TurnEnded checks the total if something has started.
func (t *usageTape) TurnEnded() {
	if t.grown == "" {
		return
	}
	for _, p := range t.used.parts {
		if have := t.total.get(p.kind); p.n > have {
			t.fail(t.now, t.self, "after the start of %s, the executors on agent %s have %s of %s:%s", t.grown, t.agent,
				t.measure.format(&amount{parts: []part{p}}), t.measure.kinds[p.kind].text, t.measure.count(p.kind, have))
			break
		}
	}
	t.grown = ""
}
