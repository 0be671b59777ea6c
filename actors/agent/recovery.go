package agent

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

// Recovery: read the checkpoint, find the containers, take over the executors, and wait for executor processes to
// subscribe again. Only then does the agent register, because the master must receive all tasks at once.
//
//	LoadCheckpoint -> CheckpointLoaded -> RecoverContainers -> ContainersRecovered -> SUBSCRIBE … -> disconnected

// recovery is the progress of the recovery.
type recovery struct {
	// reconnecting: executors are known and may subscribe.
	reconnecting bool
	deadline     actors.Timer
}

func (a *Agent) started(ctx actors.Context) {
	a.self = ctx.Self()
	a.startTime = ctx.Now()
	a.dice = actors.NewDice(ctx.NewID())
	a.resourceVersion = &wire.UUID{Value: actors.NewUUID(ctx)}
	a.selfChanged()
	ctx.Send(a.checkpoint, &local.LoadCheckpoint{Ended: &local.LoadCheckpoint_Ended{
		Frameworks: a.config.GetMaxCompletedFrameworks(), Runs: a.config.GetMaxCompletedExecutorsPerFramework()}})
}

// checkpointLoaded restores the state from the checkpoint.
func (a *Agent) checkpointLoaded(ctx actors.Context, msg *local.CheckpointLoaded) {
	if a.phase != recovering || a.recovery.reconnecting {
		return
	}
	if n := len(msg.GetErrors()); n > 0 {
		ctx.Count("slave/recovery_errors", int64(n))
		if a.config.GetStrict() {
			a.failRecovery(ctx, fmt.Errorf("failed to read the checkpoint; --no-strict ignores unreadable parts: %s", strings.Join(msg.GetErrors(), "; ")))
			return
		}
		ctx.Log().Warn().Strs("errors", msg.GetErrors()).Msg("ignoring unreadable parts of the checkpoint")
	}
	if err := a.fitResources(resources.New(withoutRepeatedVolumes(msg.GetResources())...).Filter(resources.Checkpointed)); err != nil {
		a.failRecovery(ctx, err)
		return
	}
	a.retired = msg.GetRetired() && a.config.GetStayGone()
	if former := msg.GetAgent(); former != nil {
		if a.config.GetAnyPort() {
			former = proto.CloneOf(former)
			former.Port = a.info.Port
		}
		err := compatible(a.config.GetReconfigurationPolicy(), former, a.info)
		switch {
		case err == nil || a.config.GetRecover() == recoverCleanup: // changes of the configuration don't matter for an agent that leaves
			a.resume(ctx, msg)
		case msg.GetRebooted():
			ctx.Log().Warn().Err(err).Msg("the host was rebooted; registering as a new agent")
			a.former = former.GetId()
		case a.config.GetReconfigurationPolicy() == reconfigurationRenew:
			ctx.Log().Info().Err(err).Msg("the configuration has changed; registering as a new agent")
			a.former = former.GetId()
		default:
			a.failRecovery(ctx, err)
			return
		}
	}
	for _, id := range msg.GetAgentIds() {
		if id != a.id() {
			a.putGarbage(ctx, a.agentPaths(id), unixTime(ctx, msg.GetSinceNanos()))
		}
	}
	a.sortGarbage(ctx)
	a.adoptVolumes(ctx, msg.GetUnknownVolumes())
	a.repairResources(ctx, msg.GetResources())
	a.indexVolumes(ctx, false)
	a.volumes.unread = a.volumes.syncing
	ctx.Send(a.containers, &local.RecoverContainers{Known: a.knownContainers()})
}

// failRecovery stops the agent, because continuing with an incomplete state could lose running tasks.
func (a *Agent) failRecovery(ctx actors.Context, err error) {
	a.end(ctx, fmt.Errorf("failed to perform recovery: %w\n"+
		"If recovery failed due to a change in configuration, a more permissive --reconfiguration_policy may keep the agent id.\n"+
		"To restart with a new agent id instead, and without the old executors: rm -f %s/meta/slaves/latest",
		err, a.config.GetWorkDir()))
}

// resume restores the previous agent's ID, frameworks and executors.
func (a *Agent) resume(ctx actors.Context, msg *local.CheckpointLoaded) {
	a.setID(msg.GetAgent().GetId())
	if !sameInfo(msg.GetAgent(), a.info) {
		ctx.Send(a.checkpoint, &local.StoreAgent{Agent: a.info, Correlation: a.whenStored(logOnly{})})
	}
	frameworks, over := recentFrameworks(msg.GetFrameworks(), int(a.config.GetMaxCompletedFrameworks()))
	for _, former := range frameworks {
		a.resumeFramework(ctx, former)
	}
	for _, former := range over {
		a.scheduleFormerGarbage(ctx, newFramework(former.GetInfo()), former.GetExecutors())
	}
	for _, former := range msg.GetOperations() {
		o := &operation{state: former}
		a.operations.Set(o.uuid(), o)
		a.operationChanged(o)
	}
	a.drain.config = msg.GetDrainConfig()
}

func (a *Agent) resumeFramework(ctx actors.Context, former *local.FrameworkCheckpoint) {
	f := newFramework(former.GetInfo())
	a.frameworks.Set(f.id(), f)
	a.frameworkChanged(f, false)
	superseded := supersededRuns(former.GetExecutors())
	runs, over := recentRuns(openFirst(former.GetExecutors()), int(a.config.GetMaxCompletedExecutorsPerFramework()))
	for _, run := range runs {
		a.recoverExecutor(ctx, f, run, superseded[run])
	}
	a.retireFramework(ctx, f)
	a.scheduleFormerGarbage(ctx, f, over)
}

// supersededRuns returns the runs whose executor was started again later. The disk returns the latest run of each executor first, the others in any
// order. All updates of earlier runs were acknowledged before the latest one started, even if the checkpoint is incomplete. If the latest run was
// killed before it started, an earlier one can still have updates.
func supersededRuns(runs []*local.ExecutorCheckpoint) map[*local.ExecutorCheckpoint]bool {
	superseded, restarted := map[*local.ExecutorCheckpoint]bool{}, map[string]bool{}
	for _, run := range runs {
		id := run.GetInfo().GetExecutorId().GetValue()
		if again, known := restarted[id]; known {
			superseded[run] = again
			continue
		}
		restarted[id] = !run.GetCompleted() || sentUpdates(run)
	}
	return superseded
}

// sentUpdates reports whether the executor of the run sent an update.
func sentUpdates(run *local.ExecutorCheckpoint) bool {
	return slices.ContainsFunc(run.GetTasks(), func(t *local.TaskCheckpoint) bool {
		return slices.ContainsFunc(t.GetUpdates(), func(record *wire.StatusUpdateRecord) bool {
			return record.GetUpdate().GetStatus().GetSource() == mesos.TaskStatus_SOURCE_EXECUTOR
		})
	})
}

// openFirst moves runs with unacknowledged updates to the front. An executor ID can have many runs, and the mark of a
// completed run can be missing if the agent failed between two writes.
func openFirst(runs []*local.ExecutorCheckpoint) []*local.ExecutorCheckpoint {
	unacknowledged := func(t *local.TaskCheckpoint) bool {
		n := len(t.GetUpdates())
		return n == 0 || t.GetUpdates()[n-1].GetType() == wire.StatusUpdateRecord_UPDATE
	}
	open := func(run *local.ExecutorCheckpoint) int {
		if !run.GetCompleted() && slices.ContainsFunc(run.GetTasks(), unacknowledged) {
			return 0
		}
		return 1
	}
	runs = slices.Clone(runs)
	slices.SortStableFunc(runs, func(a, b *local.ExecutorCheckpoint) int { return open(a) - open(b) })
	return runs
}

// recoverExecutor restores a run with its tasks and update streams. Only one run of an executor ID can be active. over
// is set for all others.
func (a *Agent) recoverExecutor(ctx actors.Context, f *framework, run *local.ExecutorCheckpoint, over bool) {
	e := a.newExecutor(f, withFrameworkID(run.GetInfo(), f.info.GetId()), run.GetContainerId(), run.GetCommandExecutor())
	e.directory, e.program = run.GetDirectory(), run.GetProgram()
	completed := over || run.GetCompleted() || f.executors.Has(e.id())
	if !completed {
		f.executors.Set(e.id(), e)
		a.running[e.containerID()] = e
	}
	tasks := make([]*local.TaskCheckpoint, len(run.GetTasks()))
	for i, former := range run.GetTasks() {
		tasks[i] = latestLaunch(former)
	}
	whole := completeGroups(tasks)
	for _, former := range tasks {
		a.recoverTask(ctx, e, former, completed, whole)
	}
	if completed {
		e.phase = executorTerminated
		f.completed.Set(e.containerID(), e)
		e.ended = unixTime(ctx, run.GetCompletedNanos())
	}
	a.executorChanged(e)
}

func (a *Agent) recoverTask(ctx actors.Context, e *executor, former *local.TaskCheckpoint, completed bool, whole map[string]bool) {
	t := &task{executor: e, info: former.GetLaunch().GetInfo(), state: former.GetTask(), shelf: local.LocalTaskChanged_LAUNCHED,
		launched: launchTime(former), recovered: true}
	members := former.GetLaunch().GetGroup()
	t.group, t.groupBroken = groupName(members), slices.ContainsFunc(members, func(id *mesos.TaskID) bool { return !whole[id.GetValue()] })
	e.everSent = true
	for _, record := range former.GetUpdates() {
		if record.GetType() != wire.StatusUpdateRecord_UPDATE {
			continue
		}
		t.killPolicy = cmp.Or(record.GetKillPolicy(), t.killPolicy)
		if err := t.apply(record.GetUpdate().GetStatus()); err != nil {
			ctx.Log().Error().Err(err).Str("task", t.id()).Msg("ignoring a checkpointed update")
		}
	}
	if completed {
		e.complete(t, a)
		return
	}
	e.addTask(t)
	a.taskChanged(t)
	if len(former.GetUpdates()) == 0 {
		return
	}
	s := a.stream(t.key(), e)
	s.replay(former.GetUpdates())
	if t.terminal() && len(s.pending) == 0 {
		a.closeStream(ctx, s)
		e.removeTask(t)
		e.complete(t, a)
	}
}

// lastStatus returns the last update of the task, or nil.
func (t *task) lastStatus() *mesos.TaskStatus {
	if n := len(t.state.GetStatuses()); n > 0 {
		return t.state.GetStatuses()[n-1]
	}
	return nil
}

// container returns the container of the task, if it was reported.
func (t *task) container() *mesos.ContainerID {
	if id := t.lastStatus().GetContainerStatus().GetContainerId(); id != nil {
		return id
	}
	if t.executor.commandTask {
		return t.executor.container
	}
	return nil
}

// knownContainers returns all containers that may continue. Others are orphans.
func (a *Agent) knownContainers() []*mesos.ContainerID {
	var known []*mesos.ContainerID
	for e := range a.executors() {
		known = append(known, e.container)
		for _, t := range e.tasks.All() {
			if id := t.container(); !t.terminal() && id.GetParent() != nil {
				known = append(known, id)
			}
		}
	}
	return known
}

// containersRecovered takes over the executors whose containers were found, and ends the others.
func (a *Agent) containersRecovered(ctx actors.Context, msg *local.ContainersRecovered) {
	if a.phase != recovering || a.recovery.reconnecting {
		return
	}
	if msg.GetError() != "" {
		a.failRecovery(ctx, fmt.Errorf("recover containers: %s", msg.GetError()))
		return
	}
	a.recovery.reconnecting = true
	for e := range a.executors() {
		found := e.found(msg.GetContainers())
		a.addMember(ctx, e) // also without a container, so that its end removes it from the router's saved table
		switch {
		case len(found) == 0 && e.wasWaiting():
			e.ending = &outcome{droppedState(e.framework.info), mesos.TaskStatus_REASON_AGENT_RESTARTED,
				"The agent restarted before the task began; it can be launched again"}
			a.executorEnded(ctx, e, exit{status: -1})
		case len(found) == 0:
			a.executorEnded(ctx, e, exit{status: -1, message: "Abnormal executor termination: unknown container"})
		case e.builtIn() != "" && a.config.GetRecover() == recoverReconnect:
			a.spawnExecutor(ctx, e, &local.ExecutorConfig{Recovered: true, Tasks: e.recoveredTasks(), Containers: found})
		default:
			ctx.Send(a.containers, &local.WaitContainer{ContainerId: e.container})
			a.terminateTasks(ctx, e, found)
		}
	}
	a.resumeVolumes()
	if a.config.GetRecover() == recoverCleanup || a.retired {
		a.terminate(ctx)
		return
	}
	a.recoveryStep(ctx)
	if a.phase == recovering {
		a.recovery.deadline = ctx.After(a.reregistrationTimeout(), &local.ExecutorReregistrationDue{})
	}
}

// wasWaiting reports whether a command task's executor had not started when the agent stopped, because it was waiting
// for an earlier run. A missing status alone doesn't show that: a task can run to its end while the disk refuses its updates.
func (e *executor) wasWaiting() bool {
	for _, t := range e.tasks.All() {
		if t.lastStatus() != nil {
			return false
		}
	}
	for earlier := range e.framework.completed.Values() {
		if earlier.id() == e.id() {
			return e.commandTask
		}
	}
	return false
}

// terminateTasks sends SIGTERM to the tasks of a built-in executor that is not taken over. They have until the shutdown
// grace period expires. Other executors receive their shutdown when they subscribe again.
func (a *Agent) terminateTasks(ctx actors.Context, e *executor, found []*local.RecoveredContainer) {
	const sigterm = 15
	if e.builtIn() == "" {
		return
	}
	for _, c := range found {
		if c.GetPid() != 0 { // A pod has no process, and would be destroyed with all its tasks.
			ctx.Send(a.containers, &local.KillContainer{ContainerId: c.GetContainerId(), Signal: sigterm, Tree: true})
		}
	}
}

// found returns the executor's own container and those nested in it.
func (e *executor) found(all []*local.RecoveredContainer) []*local.RecoveredContainer {
	var found []*local.RecoveredContainer
	for _, c := range all {
		if rootID(c.GetContainerId()) != e.containerID() {
			continue
		}
		found = append(found, c)
		if c.GetContainerId().GetParent() == nil {
			e.pid, e.networks, e.cgroup = c.GetPid(), c.GetNetworkInfos(), c.GetCgroupInfo()
		}
	}
	return found
}

func (e *executor) recoveredTasks() []*local.RecoveredTask {
	var tasks []*local.RecoveredTask
	for _, t := range e.tasks.All() {
		if !t.terminal() {
			tasks = append(tasks, t.forRecovery())
		}
	}
	return tasks
}

func (t *task) forRecovery() *local.RecoveredTask {
	return &local.RecoveredTask{
		Task: t.state, LastStatus: t.lastStatus(), ContainerId: t.container(), Info: t.info, KillPolicy: t.killPolicy,
		GroupBroken: t.groupBroken, RunningSince: t.runningSince}
}

func (a *Agent) reregistrationTimeout() time.Duration {
	return time.Duration(max(a.config.GetExecutorReregistrationTimeoutNanos(), a.config.GetTakeoverWaitNanos()))
}

// executorReregistrationDue ends executors that did not subscribe again.
func (a *Agent) executorReregistrationDue(ctx actors.Context) {
	if a.phase != recovering {
		return
	}
	for e := range a.executors() {
		if e.phase != executorRegistering {
			continue
		}
		ctx.Log().Warn().Stringer("executor", e).Msg("killing an executor that did not subscribe again")
		a.stopExecutor(ctx, e, outcome{goneState(e.framework.info), mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT,
			"Executor did not reregister within " + units.FormatDuration(a.reregistrationTimeout())})
	}
	a.recoveryStep(ctx)
}

// recoveryStep finishes the recovery when all executors have subscribed. Mesos always waits for the whole timeout.
func (a *Agent) recoveryStep(ctx actors.Context) {
	if a.phase != recovering {
		return
	}
	for e := range a.executors() {
		if e.phase == executorRegistering {
			return
		}
	}
	ctx.Log().Info().Str("agent", a.id()).Msg("finished recovery")
	ctx.Cancel(a.recovery.deadline)
	a.setPhase(disconnected)
	a.capacity.problem = a.overcommitment()
	a.restoreRouter(ctx)
	a.watchDisk(ctx)
	a.startOversubscription(ctx)
	if a.drain.config != nil {
		a.beginDrain(ctx, a.drain.config)
	}
	a.detectMaster(ctx)
}
