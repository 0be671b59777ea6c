package scenarios

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// The checks of Operations:
//
//	operations  valid requests are accepted; after the faults, all operations have ended, and exactly the listed instances run
//	rename      after a rename, either the former app or its successor exists; the two never use the volume together
//	group       a stop, start or restart reaches all apps, unless a later request intervenes
//	order       an app stops after those that depend on it, and starts or restarts before them
//	rollback    a failing build doesn't stay, and stopped nodes never make a good one fail
//	starting    no rollback kills an instance that is starting on a volume

// launchedTask is a task that Marathon has launched.
type launchedTask struct {
	app, version string
	build        build
	// state is the last one that Marathon has received.
	state mesos.TaskState
	// wasUnreachable means that Marathon may have given it up. It then kills the task as soon as its host returns.
	wasUnreachable bool
	// ranAt is the time at which Marathon has first received TASK_RUNNING, by its clock; zero until then.
	ranAt time.Time
	// began is the time at which its process was first seen; zero until then.
	began time.Time
}

func (w *operationWorkload) runs(task string) bool {
	for id := range w.cluster.Tasks {
		if id == task {
			return true
		}
	}
	return false
}

// hasStarted reports whether a task has run long enough to pass its health check.
func (w *operationWorkload) hasStarted(task *launchedTask) bool {
	return task.build == goodBuild || task.build == slowBuild && !task.began.IsZero() && w.cluster.World.Now().Sub(task.began) >= slowStart
}

// buildAt returns the build for a value of buildVariable.
func (w *operationWorkload) buildAt(value string) build {
	i, _ := strconv.Atoi(value)
	return w.builds[i]
}

func buildNumber(app *pb.App) string { return app.GetEnv()[buildVariable].GetStringValue() }

// watch looks at the hosts once a second.
func (w *operationWorkload) watch() {
	defective := false
	for _, h := range w.cluster.Agents {
		defective = defective || h.Machine.Faults.LaunchFails > 0 || h.Machine.Faults.StoresFail > 0
		for id := range h.Machine.Tasks {
			if task := w.tasks[id]; task.began.IsZero() {
				task.began = w.cluster.World.Now()
			}
		}
		writers := map[string]string{}
		for _, user := range h.Machine.Disk().Users() {
			app := w.tasks[user.Task].app
			if other, known := writers[user.Volume]; known && other != app {
				w.cluster.Fail("rename", "%s and %s both use %s on %s", other, app, user.Volume, h.Hostname)
			}
			writers[user.Volume] = app
		}
	}
	w.hadDefect = w.hadDefect || defective
	for _, op := range w.open {
		op.mayCrash, op.mayStall = op.mayCrash || defective, op.mayStall || w.cluster.Storm.Disturbs()
	}
	w.cluster.World.After(time.Second, w.watch)
}

// checkRefusal fails unless Marathon has refused an operation because it is starting, or because another deployment is in progress. op
// is nil for a read.
func (w *operationWorkload) checkRefusal(op *startedOperation, refusal *pb.Refused) {
	if op != nil && refusal.Status != http.StatusServiceUnavailable && (refusal.Status != http.StatusConflict || !op.overlaps) {
		w.cluster.Fail("operations", "%v was refused: %v", op.request, refusal)
	}
}

// identify gives an operation the ID that is new in a list. At most one operation lacks an ID at any time.
func (w *operationWorkload) identify(op *startedOperation, listed []*pb.Operation) {
	for _, one := range listed {
		if !w.known[one.Id] {
			op.id, w.known[one.Id] = one.Id, true
		}
	}
}

// look checks the operations that have ended, and the groups that have no operation in progress.
func (w *operationWorkload) look(listed []*pb.Operation, apps []*pb.AppStatus) {
	w.apps, w.listedAt = apps, w.cluster.World.Now()
	w.open = slices.DeleteFunc(w.open, func(op *startedOperation) bool {
		if op.id == "" { // It was refused, or Marathon has ended before its response.
			if w.identify(op, listed); op.id == "" {
				return true
			}
		}
		var state *pb.Operation // After a jump of its clock, Marathon may already have forgotten it.
		if i := slices.IndexFunc(listed, func(one *pb.Operation) bool { return one.Id == op.id }); i >= 0 {
			state = listed[i]
		}
		w.checkInterruption(op, state)
		if state != nil && state.EndedAt == "" {
			return false
		}
		if !op.superseded && !op.isExcused(state) {
			w.checkResult(op, state)
		}
		return true
	})
	for _, group := range operatedGroups {
		if w.created[group] = w.created[group] || len(w.appsOf(group)) > 0; w.created[group] && !w.isBusy(group) {
			w.checkIdle(group)
		}
	}
}

// isExcused reports whether an operation has failed because of a fault that Marathon can't tell from a failing build.
func (op *startedOperation) isExcused(state *pb.Operation) bool {
	if state == nil {
		return op.mayCrash || op.mayStall
	}
	return slices.ContainsFunc(state.Parts, func(part *pb.Part) bool {
		kind := part.GetFailure().GetKind()
		return part.Failure != nil && (kind == pb.Failure_CRASHED && op.mayCrash || kind == pb.Failure_STALLED && op.mayStall)
	})
}

// checkResult checks the apps after an operation that had no reason to fail, other than its own build.
func (w *operationWorkload) checkResult(op *startedOperation, state *pb.Operation) {
	for _, change := range op.request.Changes {
		id, number := change.App.GetId(), buildNumber(change.App)
		switch stays, fails := buildNumber(statusOf(w.apps, id).GetApp()) == number, w.buildAt(number).fails(); {
		case stays && fails:
			w.cluster.Fail("rollback", "%s keeps the failing build %s after %v", id, number, state)
		case fails && op.group == updateGroup && !w.hadDefect && buildNumber(statusOf(w.apps, id).GetApp()) != buildNumber(statusOf(op.before, id).GetApp()):
			w.cluster.Fail("rollback", "%s doesn't have its previous build after %v", id, state)
		case !stays && !fails:
			checker := map[string]string{renameGroup: "rename", stackGroup: "group", updateGroup: "rollback"}[op.group]
			w.cluster.Fail(checker, "%s doesn't have the good build %s after %v", id, number, state)
		}
	}
	if op.request.Group == "" {
		return
	}
	for _, id := range stack {
		status, want := statusOf(w.apps, id), instancesOf(id)
		if op.request.Kind == pb.StartOperation_STOP {
			want = 0
		}
		if status.GetApp().GetInstances() != want {
			w.cluster.Fail("group", "%s has %d instances instead of %d after %v", id, status.GetApp().GetInstances(), want, state)
		}
		if op.request.Kind == pb.StartOperation_RESTART && status.GetApp().GetVersion() == statusOf(op.before, id).GetApp().GetVersion() {
			w.cluster.Fail("group", "%s was not restarted by %v", id, state)
		}
	}
}

// checkIdle checks a group without an operation in progress.
func (w *operationWorkload) checkIdle(group string) {
	var ids []string
	for _, status := range w.appsOf(group) {
		ids = append(ids, status.App.GetId())
		if number := buildNumber(status.App); w.buildAt(number).fails() {
			w.cluster.Fail("rollback", "%s keeps the failing build %s", status.App.GetId(), number)
		}
	}
	switch {
	case group == renameGroup && len(ids) != 1:
		w.cluster.Fail("rename", "%s has the apps %v instead of exactly one", group, ids)
	case group == updateGroup && len(ids) != 2:
		w.cluster.Fail("rollback", "%s has only the apps %v", group, ids)
	}
}

// checkInterruption checks that no rollback has begun while an instance was starting on a volume, unless its build has failed repeatedly.
func (w *operationWorkload) checkInterruption(op *startedOperation, state *pb.Operation) {
	id, at := op.interrupted, slices.IndexFunc(state.GetParts(), func(part *pb.Part) bool { return part.Undoes != nil })
	if op.interrupted = ""; id == "" || at < 0 {
		return
	}
	task, failures := w.tasks[id], 0
	for _, other := range w.tasks { // any order: this is a count
		if other.app == task.app && other.version == task.version && other.state == mesos.TaskState_TASK_FAILED && other != task {
			failures++
		}
	}
	// The version of a deployment is the time of its beginning.
	if began, _ := time.Parse(time.RFC3339, state.Parts[at].Version); began.After(task.ranAt) && failures < operation.Tolerated {
		w.cluster.Fail("starting", "%s was killed while it was starting on its volume, by the rollback in %v", id, state)
	}
}

// Record implements actors.Recorder.
func (w *operationWorkload) Record(life actors.Life) actors.Tape {
	if life.Kind != marathon.Kind {
		return nil
	}
	return operationTape{operationWorkload: w}
}

// operationTape monitors Marathon.
type operationTape struct {
	actors.Silence
	*operationWorkload
}

// Received implements actors.Tape.
func (t operationTape) Received(_ actors.PID, _ actors.Timer, now time.Time, msg actors.Message) {
	event, _ := msg.(*schedulerv1.Event)
	status := event.GetUpdate().GetStatus()
	if task := t.tasks[status.GetTaskId().GetValue()]; task != nil {
		if task.state = status.GetState(); task.state == mesos.TaskState_TASK_RUNNING && task.ranAt.IsZero() {
			task.ranAt = now
		}
		task.wasUnreachable = task.wasUnreachable || task.state == mesos.TaskState_TASK_UNREACHABLE
	}
}

// Sent implements actors.Tape.
func (t operationTape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.StoreEntries:
		t.stepTaken()
	case *schedulerv1.Call:
		for _, accepted := range msg.GetAccept().GetOperations() {
			for _, info := range accepted.GetLaunch().GetTaskInfos() {
				t.launched(info)
			}
		}
		if id := msg.GetKill().GetTaskId().GetValue(); t.tasks[id] != nil {
			t.killed(id)
		}
	}
}

// ordered returns the stop, start or restart in progress if no other change interferes with it; otherwise nil.
func (w *operationWorkload) ordered() *startedOperation {
	for _, op := range w.open {
		if op.request.Group != "" && !op.overlaps && !op.superseded {
			return op
		}
	}
	return nil
}

// isFrom reports whether a task has a version that is later than the request of an operation.
func (task *launchedTask) isFrom(op *startedOperation) bool {
	return task.version > statusOf(op.before, task.app).GetApp().GetVersion()
}

// launched records a task, and checks that a start or restart has reached the dependency of its app.
func (w *operationWorkload) launched(info *mesos.TaskInfo) {
	id, task := info.GetTaskId().GetValue(), &launchedTask{state: mesos.TaskState_TASK_STAGING}
	for _, variable := range info.GetCommand().GetEnvironment().GetVariables() {
		switch variable.GetName() {
		case "MARATHON_APP_ID":
			task.app = variable.GetValue()
		case "MARATHON_APP_VERSION":
			task.version = variable.GetValue()
		case buildVariable:
			task.build = w.buildAt(variable.GetValue())
		}
	}
	w.tasks[id] = task
	op, i := w.ordered(), slices.Index(stack, task.app)
	if op == nil || i < 1 || !task.isFrom(op) {
		return
	}
	for _, other := range w.tasks { // any order: only whether there is one
		if other.app == stack[i-1] && !other.ranAt.IsZero() && other.isFrom(op) {
			return
		}
	}
	w.cluster.Fail("order", "%v launches %s before a new instance of %s has run", op.request.Kind, id, stack[i-1])
}

// killed checks a task that Marathon kills.
func (w *operationWorkload) killed(id string) {
	task := w.tasks[id]
	if hasVolume(task.app) && task.state == mesos.TaskState_TASK_RUNNING && w.runs(id) && !w.hasStarted(task) {
		for _, op := range w.open {
			if len(op.request.Changes) > 0 && op.request.Changes[0].App.GetId() == task.app {
				op.interrupted = id
			}
		}
	}
	op, i := w.ordered(), slices.Index(stack[:len(stack)-1], task.app)
	if op == nil || op.request.Kind != pb.StartOperation_STOP || i < 0 || len(w.serving(task.app, id)) > 0 || !w.isServing(id) {
		return
	}
	if dependents := w.serving(stack[i+1], ""); len(dependents) > 0 {
		w.cluster.Fail("order", "STOP kills %s, the last instance of its app, while %s still runs", id, dependents[0])
	}
}

// isServing reports whether a task runs, both in fact and as far as Marathon knows.
func (w *operationWorkload) isServing(id string) bool {
	state := w.tasks[id].state
	return (state == mesos.TaskState_TASK_RUNNING || state == mesos.TaskState_TASK_KILLING) && !w.tasks[id].wasUnreachable && w.runs(id)
}

// serving returns the sorted IDs of an app's serving tasks, without the task except.
func (w *operationWorkload) serving(app, except string) []string {
	return slices.DeleteFunc(slices.Sorted(w.cluster.Tasks), func(id string) bool { return id == except || w.tasks[id].app != app || !w.isServing(id) })
}

// Check checks the state after the faults.
func (w *operationWorkload) Check(func(time.Duration) error) error {
	if away := w.cluster.World.Now().Sub(w.listedAt); away > time.Minute {
		return w.cluster.Violation("operations", "Marathon has not responded for %v", away)
	}
	if len(w.open) > 0 {
		op := w.open[0]
		return w.cluster.Violation("operations", "%s has not ended after the faults: %v", op.id, op.request)
	}
	var listed []string
	for _, status := range w.apps {
		if status.Running != status.App.GetInstances() || len(status.Deployments) > 0 {
			return w.cluster.Violation("operations", "%s is incomplete after the faults: %v", status.App.GetId(), status)
		}
		for _, task := range status.Tasks {
			if task.GetState() != mesos.TaskState_TASK_RUNNING.String() {
				continue
			}
			if listed = append(listed, task.GetId()); w.tasks[task.GetId()].build.fails() {
				return w.cluster.Violation("rollback", "%s still runs a failing build", task.GetId())
			}
		}
	}
	slices.Sort(listed)
	if running := slices.Sorted(w.cluster.Tasks); !slices.Equal(running, listed) {
		return w.cluster.Violation("operations", "after the faults, %v are running, but Marathon lists %v", running, listed)
	}
	return nil
}
