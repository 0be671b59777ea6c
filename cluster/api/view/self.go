package view

import (
	"iter"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/rights"
)

// OfAgent is the view of an agent. Create it with NewOfAgent. An agent has few tasks, so responses are not cached, but
// encoded while holding the lock.
type OfAgent struct {
	inbox
	// Timers measure durations that result from changes.
	Timers *metrics.AgentTimers
	// Changed receives a value after changes, unless it still has one.
	Changed chan struct{}

	// Accessible without the lock, because every request needs it.
	self atomic.Pointer[local.AgentSelfChanged]

	mu         sync.RWMutex
	frameworks ordered.Map[string, *localFramework]
	operations operations
	attached   map[string]string
	// home is the agent's directory that contains its sandboxes; empty before the first one.
	home string
	// disk has the sandboxes in workDir; optional.
	disk    Disk
	workDir string
	// masterless is the time since which the agent has not been registered with a master.
	masterless time.Time
	// begun is the time when the recovery started, and recovery its duration in nanoseconds; 0: not finished.
	begun    time.Time
	recovery atomic.Int64
}

// localFramework is a framework with current or earlier executors on this agent.
type localFramework struct {
	fact *local.LocalFrameworkChanged
	runs ordered.Map[runKey, *localRun]
	// latest contains the last run of each executor by its ID.
	latest map[string]*localRun
}

// localRun is a run of an executor with its tasks by ID.
type localRun struct {
	fact  *local.LocalExecutorChanged
	tasks ordered.Map[string, *local.LocalTaskChanged]
}

// runKey includes the container, because an executor ID can be reused.
type runKey struct{ executor, container string }

// NewOfAgent returns an empty view.
func NewOfAgent() *OfAgent {
	v := &OfAgent{Timers: metrics.NewAgentTimers(), Changed: make(chan struct{}, 1), attached: map[string]string{}, masterless: time.Now(), begun: time.Now()}
	v.self.Store(&local.AgentSelfChanged{})
	return v
}

// Receive applies the changes of a turn.
func (v *OfAgent) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	v.opened(messenger, from, msg)
	changed, ok := msg.(*local.AgentViewChanged)
	if !ok {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, fact := range changed.Facts {
		v.apply(fact)
	}
	select {
	case v.Changed <- struct{}{}:
	default:
	}
}

func (v *OfAgent) selfChanged(fact *local.AgentSelfChanged) {
	before := v.self.Swap(fact)
	if fact.Recovered && v.recovery.Load() == 0 {
		v.recovery.Store(int64(time.Since(v.begun)))
	}
	switch {
	case fact.Registered && !before.Registered:
		v.Timers.Masterless.Observe(time.Since(v.masterless))
	case before.Registered && !fact.Registered:
		v.masterless = time.Now()
	}
}

// Recovery returns the duration of the agent's recovery; 0: not finished.
func (v *OfAgent) Recovery() time.Duration { return time.Duration(v.recovery.Load()) }

func (v *OfAgent) apply(fact *local.AgentFact) {
	switch fact := fact.Fact.(type) {
	case *local.AgentFact_Agent:
		v.selfChanged(fact.Agent)
	case *local.AgentFact_Framework:
		v.framework(fact.Framework.Framework.GetId()).fact = fact.Framework
	case *local.AgentFact_FrameworkForgotten:
		v.frameworkForgotten(fact.FrameworkForgotten.FrameworkId.GetValue())
	case *local.AgentFact_Executor:
		v.executorChanged(fact.Executor)
	case *local.AgentFact_ExecutorForgotten:
		v.executorForgotten(fact.ExecutorForgotten)
	case *local.AgentFact_Task:
		v.localTaskChanged(fact.Task)
	case *local.AgentFact_TaskForgotten:
		v.localTaskForgotten(fact.TaskForgotten)
	case *local.AgentFact_Operation:
		v.operations.changed(fact.Operation)
	case *local.AgentFact_OperationForgotten:
		v.operations.forgotten(fact.OperationForgotten)
	}
}

func (v *OfAgent) framework(id *mesos.FrameworkID) *localFramework {
	framework := v.frameworks.Get(id.GetValue())
	if framework == nil {
		framework = &localFramework{latest: map[string]*localRun{}}
		v.frameworks.Set(id.GetValue(), framework)
	}
	return framework
}

func (v *OfAgent) frameworkForgotten(id string) {
	framework := v.frameworks.Get(id)
	if framework == nil {
		return
	}
	v.frameworks.Delete(id)
	for run := range framework.runs.Read {
		v.detach(id, run.fact)
	}
}

// run returns or creates a run.
func (f *localFramework) run(executor, container string) *localRun {
	key := runKey{executor, container}
	run := f.runs.Get(key)
	if run == nil {
		run = &localRun{}
		f.runs.Set(key, run)
		f.latest[executor] = run
	}
	return run
}

func (v *OfAgent) executorChanged(fact *local.LocalExecutorChanged) {
	framework := v.framework(fact.Executor.GetFrameworkId())
	id := fact.Executor.GetExecutorId().GetValue()
	run := framework.run(id, fact.ContainerId.GetValue())
	run.fact = fact
	v.attach(fact.Executor.FrameworkId.GetValue(), fact, framework.latest[id] == run)
}

func (v *OfAgent) executorForgotten(fact *local.LocalExecutorForgotten) {
	framework := v.frameworks.Get(fact.FrameworkId.GetValue())
	if framework == nil {
		return
	}
	id := fact.ExecutorId.GetValue()
	key := runKey{id, fact.ContainerId.GetValue()}
	run := framework.runs.Get(key)
	if run == nil {
		return
	}
	framework.runs.Delete(key)
	v.detach(fact.FrameworkId.GetValue(), run.fact)
	if framework.latest[id] == run {
		delete(framework.latest, id)
	}
}

// ownerOf returns the ID of the task's executor, which for command tasks is the ID of the task.
func ownerOf(t *mesos.Task) string {
	if id := t.ExecutorId.GetValue(); id != "" {
		return id
	}
	return t.TaskId.GetValue()
}

// RootOf returns the top-level container that contains this one, which is the container of the executor.
func RootOf(id *mesos.ContainerID) *mesos.ContainerID {
	for id.GetParent() != nil {
		id = id.Parent
	}
	return id
}

func (v *OfAgent) localTaskChanged(fact *local.LocalTaskChanged) {
	framework := v.framework(fact.Task.GetFrameworkId())
	framework.run(ownerOf(fact.Task), RootOf(fact.ContainerId).GetValue()).tasks.Set(fact.Task.TaskId.GetValue(), fact)
}

// localTaskForgotten removes a task of an executor's last run. Tasks of earlier runs are removed with their run.
func (v *OfAgent) localTaskForgotten(fact *local.LocalTaskForgotten) {
	framework := v.frameworks.Get(fact.FrameworkId.GetValue())
	if framework == nil {
		return
	}
	if run := framework.latest[fact.ExecutorId.GetValue()]; run != nil {
		run.tasks.Delete(fact.TaskId.GetValue())
	}
}

// Permissions for the objects of an agent depend on the user of the executor.

// filter iterates over the values that are shown.
func filter[V any](all iter.Seq[V], shown func(V) bool) iter.Seq[V] {
	return func(yield func(V) bool) {
		for value := range all {
			if shown(value) && !yield(value) {
				return
			}
		}
	}
}

// visible iterates over the frameworks that a reader may view. The caller must hold the lock.
func (v *OfAgent) visible(who rights.Set) iter.Seq[*localFramework] {
	return filter(v.frameworks.Read, func(f *localFramework) bool { return who.SeesFramework(f.fact.GetFramework()) })
}

// visible iterates over the runs that a reader may view, of a visible framework.
func (f *localFramework) visible(who rights.Set) iter.Seq[*localRun] {
	return filter(f.runs.Read, func(run *localRun) bool { return who.SeesExecutor(run.fact.GetExecutor(), f.fact.GetFramework()) })
}

// visibleRuns iterates over the runs that a reader may view, with their frameworks. The caller must hold the lock.
func (v *OfAgent) visibleRuns(who rights.Set) iter.Seq2[*localFramework, *localRun] {
	return func(yield func(*localFramework, *localRun) bool) {
		for framework := range v.visible(who) {
			for run := range framework.visible(who) {
				if !yield(framework, run) {
					return
				}
			}
		}
	}
}

// visible iterates over the tasks of a run as a reader may view them.
func (r *localRun) visible(who rights.Set, of *localFramework) iter.Seq[*local.LocalTaskChanged] {
	return func(yield func(*local.LocalTaskChanged) bool) {
		info := of.fact.GetFramework()
		for task := range r.tasks.Read {
			if who.SeesTask(task.Task, info) && !yield(withVisibleValues(who, info, task)) {
				return
			}
		}
	}
}

// OwnerOf returns the owner of the executor in a container. known is false if the executor doesn't exist anymore.
func (v *OfAgent) OwnerOf(container string) (owner rights.Owner, known bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for framework, run := range v.visibleRuns(nil) {
		if run.fact.ContainerId.GetValue() == container {
			return rights.ExecutorOwner(run.fact.Executor, framework.fact.GetFramework()), true
		}
	}
	return owner, false
}

// Shows reports whether a reader may view a virtual path in a sandbox. If the executor is neither in the history nor
// in a checkpoint, its user is unknown, and the reader needs permission for all users.
func (v *OfAgent) Shows(who rights.Set, virtual string) bool {
	if who.OpensAllSandboxes() {
		return true
	}
	for sandbox := virtual; sandbox != "/" && sandbox != "."; sandbox = path.Dir(sandbox) {
		if directory, found := v.Attached(sandbox); found {
			owner, known := v.ownerOf(directory)
			if owner.Submitter != "" || who.SeesAll(rights.AccessSandbox) {
				return who.MayFor(rights.AccessSandbox, owner)
			}
			// Other files can belong to volumes, so a grant shows them only to users who may also enter the task.
			enters := who.Level(owner.Group) >= rights.Deployer && owner.Confined
			return known && (who.May(rights.AccessSandbox, owner.User) ||
				who.MayFor(rights.AccessSandbox, owner) && (enters || logPath().MatchString(virtual[len(sandbox):])))
		}
	}
	return who.SeesAll(rights.AccessSandbox)
}

// logPath matches a sandbox, those of the tasks of a pod in it, and their current and rotated output with its times, and that of
// their checks.
var logPath = pattern.Of(`^(/(containers|tasks)(/[^/]+)?)?(/std(out|err)(\.[0-9]+)?(\.gz)?|/\.std(out|err)\.times|/checks\.log(\.1)?)?$`)

func (v *OfAgent) ownerOf(sandbox string) (owner rights.Owner, known bool) {
	if stored := v.describe(sandbox).Owner; stored != nil {
		return *stored, true
	}
	return owner, false
}
