package view

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Self returns the agent's last description of itself. It is never nil.
func (v *OfAgent) Self() *local.AgentSelfChanged { return v.self.Load() }

// Frameworks returns the frameworks with current and with only earlier executors, as far as a reader may view them.
func (v *OfAgent) Frameworks(who rights.Set) (active, completed []*mesos.FrameworkInfo) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for framework := range v.visible(who) {
		if framework.fact.Completed {
			completed = append(completed, who.VisibleInfo(framework.fact.Framework))
		} else {
			active = append(active, who.VisibleInfo(framework.fact.Framework))
		}
	}
	return active, completed
}

// Executors returns the running and completed executors, as far as a reader may view them.
func (v *OfAgent) Executors(who rights.Set) (active, completed []*local.LocalExecutorChanged) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for framework, run := range v.visibleRuns(who) {
		if seen := withVisibleValues(who, framework.fact.GetFramework(), run.fact); seen.Completed {
			completed = append(completed, seen)
		} else {
			active = append(active, seen)
		}
	}
	return active, completed
}

// Tasks returns all tasks that a reader may view, by category.
func (v *OfAgent) Tasks(who rights.Set) map[local.LocalTaskChanged_Shelf][]*mesos.Task {
	v.mu.RLock()
	defer v.mu.RUnlock()
	shelves := map[local.LocalTaskChanged_Shelf][]*mesos.Task{}
	for framework, run := range v.visibleRuns(who) {
		for task := range run.visible(who, framework) {
			shelves[task.Shelf] = append(shelves[task.Shelf], task.Task)
		}
	}
	return shelves
}

// Task returns the last task with this ID, or nil if there is none or the reader may not view it.
func (v *OfAgent) Task(who rights.Set, framework, id string) (found *local.LocalTaskChanged) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for f, run := range v.visibleRuns(who) {
		if task := run.tasks.Get(id); task != nil && f.fact.GetFramework().GetId().GetValue() == framework && who.SeesTask(task.Task, f.fact.GetFramework()) {
			found = withVisibleValues(who, f.fact.GetFramework(), task)
		}
	}
	return found
}

// StateBody returns the response of the agent's /state.
func (v *OfAgent) StateBody(who rights.Set, build state.Build, flags map[string]string) *web.Body {
	v.mu.RLock()
	defer v.mu.RUnlock()
	dst := state.AgentHead([]byte{'{'}, who, build, flagsTo(who, flags), v.Self(), v.allocated())
	var active, completed []*localFramework
	for framework := range v.visible(who) {
		if framework.fact.Completed {
			completed = append(completed, framework)
		} else {
			active = append(active, framework)
		}
	}
	appendTo := func(dst []byte, f *localFramework) []byte { return f.appendTo(dst, who) }
	dst = state.List(dst, "frameworks", active, appendTo)
	dst = state.List(dst, "completed_frameworks", completed, appendTo)
	return web.NewBody(append(dst, '}'))
}

// allocated returns the resources of executors and their tasks. The caller must hold the lock.
func (v *OfAgent) allocated() resources.Resources {
	var sum resources.Resources
	for _, run := range v.visibleRuns(nil) {
		if !run.fact.Completed {
			sum = sum.Add(resources.New(run.fact.Resources...))
		}
	}
	return sum
}

// Allocated returns the resources of executors and their tasks.
func (v *OfAgent) Allocated() resources.Resources {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.allocated()
}

// shown returns the tasks of a run that a reader may view, in the categories of /state.
func (r *localRun) shown(who rights.Set, of *localFramework) (tasks state.Tasks) {
	for task := range r.visible(who, of) {
		switch task.Shelf {
		case local.LocalTaskChanged_PENDING, local.LocalTaskChanged_QUEUED:
			tasks.Queued = append(tasks.Queued, task.Task)
		case local.LocalTaskChanged_LAUNCHED:
			tasks.Launched = append(tasks.Launched, task.Task)
		default:
			tasks.Completed = append(tasks.Completed, task.Task)
		}
	}
	return tasks
}

func (f *localFramework) appendTo(dst []byte, who rights.Set) []byte {
	active, completed := []byte{'['}, []byte{'['}
	for run := range f.visible(who) {
		if seen := withVisibleValues(who, f.fact.GetFramework(), run.fact); seen.Completed {
			completed = state.AppendLocalExecutor(state.Separate(completed), seen, run.shown(who, f))
		} else {
			active = state.AppendLocalExecutor(state.Separate(active), seen, run.shown(who, f))
		}
	}
	return state.AppendLocalFramework(dst, who.VisibleInfo(f.fact.Framework), append(active, ']'), append(completed, ']'))
}

// Running returns the number of active tasks by state. Queued tasks count as staging.
func (v *OfAgent) Running() States {
	v.mu.RLock()
	defer v.mu.RUnlock()
	var states States
	for framework, run := range v.visibleRuns(nil) {
		tasks := run.shown(nil, framework)
		states.add(mesos.TaskState_TASK_STAGING, int32(len(tasks.Queued)))
		for _, task := range tasks.Launched {
			states.add(task.GetState(), 1)
		}
	}
	return states
}

// Resources returns the agent's total resources, and those of executors and tasks.
func (v *OfAgent) Resources() (total, used ResourceGauges) {
	total.add(resources.New(v.Self().Total...))
	used.add(v.Allocated())
	return total, used
}

// attach adds the virtual paths of a run. The last run also gets the paths with "latest".
func (v *OfAgent) attach(frameworkID string, executor *local.LocalExecutorChanged, isLatest bool) {
	run, latest := virtualPaths(frameworkID, executor)
	if isLatest {
		run = append(run, latest...)
	}
	for _, virtual := range run {
		v.attached[virtual] = executor.Directory
		if home, found := strings.CutSuffix(path.Clean(executor.Directory), virtual); found && home != "" {
			v.home = home
		}
	}
}

// detach removes the virtual paths of a run, except for those that already refer to a later run.
func (v *OfAgent) detach(frameworkID string, executor *local.LocalExecutorChanged) {
	run, latest := virtualPaths(frameworkID, executor)
	for _, virtual := range append(run, latest...) {
		if v.attached[virtual] == executor.Directory {
			delete(v.attached, virtual)
		}
	}
}

// virtualPaths returns all virtual paths of a sandbox, with and without the agent's prefix: those of the run, and those
// with "latest".
func virtualPaths(frameworkID string, executor *local.LocalExecutorChanged) (run, latest []string) {
	if executor.Directory == "" {
		return nil, nil
	}
	id := executor.Executor.GetExecutorId().GetValue()
	directory := path.Clean(executor.Directory)
	runs := "/" + path.Join("frameworks", frameworkID, "executors", id, "runs")
	return []string{directory, path.Join(runs, executor.ContainerId.GetValue())}, []string{
		path.Join(path.Dir(directory), "latest"),
		path.Join(runs, "latest"),
		"/" + path.Join("framework", frameworkID, "executor", id, "latest"),
	}
}

// Attached returns the sandbox for a virtual path. It exists until it is garbage collected, which can be long after the
// executor was removed from the history.
func (v *OfAgent) Attached(virtual string) (string, bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if real, found := v.attached[virtual]; found {
		return real, true
	}
	if v.isStored(virtual) {
		return virtual, true
	}
	run := strings.TrimPrefix(virtual, v.home)
	isRun, err := path.Match("/frameworks/*/executors/*/runs/*", run)
	return v.home + run, isRun && err == nil && v.home != ""
}

// All returns the sandboxes by virtual path.
func (v *OfAgent) All() map[string]string {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return maps.Clone(v.attached)
}

// TaskRun is a task with its executor and framework.
type TaskRun struct {
	*local.LocalTaskChanged
	Executor  *local.LocalExecutorChanged
	Framework *mesos.FrameworkInfo
}

// TaskRuns returns the tasks in the given categories.
func (v *OfAgent) TaskRuns(shelves ...local.LocalTaskChanged_Shelf) (list []TaskRun) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for framework, run := range v.visibleRuns(nil) {
		for task := range run.tasks.Read {
			if slices.Contains(shelves, task.Shelf) {
				list = append(list, TaskRun{task, run.fact, framework.fact.GetFramework()})
			}
		}
	}
	return list
}

// Container returns the container in which the task runs: its own one within a task group, otherwise its executor's.
func (t TaskRun) Container() *mesos.ContainerID {
	for _, status := range slices.Backward(t.Task.Statuses) {
		if own := status.GetContainerStatus().GetContainerId(); own.GetParent() != nil && RootOf(own).GetValue() == t.ContainerId.GetValue() {
			return own
		}
	}
	return t.ContainerId
}

// Sandbox returns the directory of the task's container.
func (t TaskRun) Sandbox() string {
	if own := t.Container(); own.GetParent() != nil {
		return path.Join(t.Executor.Directory, "containers", own.GetValue())
	}
	return t.Executor.Directory
}

// AppOf returns the path of a task's Marathon app or pod, the name of its Chronos job, or otherwise its own name.
func AppOf(task *mesos.Task) string {
	return cmp.Or(appid.OfInstance(task.GetTaskId().GetValue()), strings.TrimPrefix(task.GetName(), chronos.TaskPrefix))
}
