package agent

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

// assignment is a launch request of the master: one task, or a group that is launched completely or not at all.
type assignment struct {
	framework   *mesos.FrameworkInfo
	scheduler   string // the scheduler's address, if the master sent it
	executor    *mesos.ExecutorInfo
	tasks       []*mesos.TaskInfo
	group       bool
	commandTask bool
	versions    []*wire.ResourceVersion
	// launchExecutor means that the master expects the executor to be started; nil: not specified.
	launchExecutor *bool
	// forbidden is the reason why the agent's permissions forbid it; empty if they allow it.
	forbidden string
	// launched is the launch time; see wire.RunTask.
	launched int64
	// early means that an executor still runs an earlier launch of one of the tasks.
	early bool
}

// launch is an accepted assignment that has not been delivered to the executor.
type launch struct {
	tasks []*task
	group bool
	// stores is the number of tasks whose checkpoints are not on disk yet.
	stores int
	err    string
}

func (a *Agent) runTask(ctx actors.Context, msg *wire.RunTask) {
	info := msg.GetTask()
	as := &assignment{
		framework: msg.GetFramework(), scheduler: msg.GetPid(), executor: info.GetExecutor(), tasks: []*mesos.TaskInfo{info},
		versions: msg.GetResourceVersionUuids(), launchExecutor: msg.LaunchExecutor, forbidden: msg.GetForbidden(),
		launched: msg.GetLaunchedNanos(),
	}
	if as.executor == nil && info.GetCommand() != nil {
		as.commandTask = true
		as.executor = commandExecutorInfo(msg.GetFramework(), info)
	}
	a.run(ctx, msg, as)
}

func (a *Agent) runTaskGroup(ctx actors.Context, msg *wire.RunTaskGroup) {
	a.run(ctx, msg, &assignment{
		framework: msg.GetFramework(), executor: msg.GetExecutor(), tasks: slices.Clone(msg.GetTaskGroup().GetTasks()), group: true,
		versions: msg.GetResourceVersionUuids(), launchExecutor: msg.LaunchExecutor, forbidden: msg.GetForbidden(),
		launched: msg.GetLaunchedNanos(),
	})
}

// run validates an assignment, adds its executor if necessary, and queues its tasks.
func (a *Agent) run(ctx actors.Context, msg actors.Message, as *assignment) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	if why := a.ignored(as); why != "" {
		ctx.Log().Warn().Str("framework", as.framework.GetId().GetValue()).Str("why", why).Msg("ignoring an assignment")
		return
	}
	as.allocate()
	for _, t := range as.tasks {
		as.early = a.endEarlierLaunch(ctx, taskKey{as.framework.GetId().GetValue(), t.GetTaskId().GetValue()}, as.launched) || as.early
	}
	f := a.frameworks.Get(as.framework.GetId().GetValue())
	if f == nil {
		f = a.addFramework(ctx, as.framework)
	}
	f.setScheduler(as.scheduler)
	if f.terminating {
		// The framework couldn't acknowledge updates.
		ctx.Log().Warn().Str("framework", f.id()).Msg("ignoring an assignment of a terminating framework")
		a.executorNotStarted(ctx, as)
		return
	}
	e := f.executors.Get(as.executor.GetExecutorId().GetValue())
	if as.retries(e) {
		e = nil
	}
	refusal := a.refuse(as, e)
	if refusal == nil {
		refusal = a.refuseVolumes(as)
	}
	if refusal == nil && e == nil {
		refusal = a.assignAddress(as)
	}
	if refusal != nil {
		a.drop(ctx, f, as, *refusal)
		a.settleExecutor(ctx, as, e)
		a.retireFramework(ctx, f)
		return
	}
	if e == nil {
		e = a.addExecutor(ctx, f, as.executor, as.commandTask)
		a.addMember(ctx, e)
	}
	a.useVolumes(ctx, as)
	a.enqueue(ctx, e, as)
}

// allocate sets the role of resources without one, because frameworks with a single role can omit it.
func (as *assignment) allocate() {
	// lint:ignore SA1019 frameworks without MULTI_ROLE only have this field
	role := as.framework.GetRole()
	if roles := as.framework.GetRoles(); len(roles) == 1 {
		role = roles[0]
	}
	as.executor = withFrameworkID(as.executor, as.framework.GetId())
	if lacksRole(as.executor.GetResources()) {
		as.executor = proto.CloneOf(as.executor)
		setRole(as.executor.Resources, role)
	}
	for i, t := range as.tasks {
		if lacksRole(t.GetResources()) {
			as.tasks[i] = proto.CloneOf(t)
			setRole(as.tasks[i].Resources, role)
		}
	}
}

// groupIDs returns the tasks that must run together, so that a restarted agent can detect missing ones.
func (as *assignment) groupIDs() []*mesos.TaskID {
	if !as.group {
		return nil
	}
	ids := make([]*mesos.TaskID, len(as.tasks))
	for i, t := range as.tasks {
		ids[i] = t.GetTaskId()
	}
	return ids
}

func lacksRole(list []*mesos.Resource) bool {
	return slices.ContainsFunc(list, func(r *mesos.Resource) bool { return r.GetAllocationInfo() == nil })
}

func setRole(list []*mesos.Resource, role string) {
	for _, r := range list {
		if r.GetAllocationInfo() == nil {
			r.AllocationInfo = &mesos.Resource_AllocationInfo{Role: &role}
		}
	}
}

// drop reports all tasks of an assignment that never reached an executor.
func (a *Agent) drop(ctx actors.Context, f *framework, as *assignment, why outcome) {
	for _, t := range as.tasks {
		a.reportAbsent(ctx, f.id(), t.GetTaskId().GetValue(), as.executor.GetExecutorId().GetValue(), as.launched, why)
	}
}

// settleExecutor corrects the master's state of the executor after a rejected assignment. If the master expected it to
// be started, it is reported as not running. If it runs unexpectedly, it is shut down.
func (a *Agent) settleExecutor(ctx actors.Context, as *assignment, e *executor) {
	switch {
	case e == nil || e.phase == executorTerminated:
		a.executorNotStarted(ctx, as)
	case as.expectsLaunch() && (e.phase == executorRegistering || e.phase == executorRunning):
		a.beginShutdown(ctx, e)
	}
}

// executorNotStarted notifies the master that the executor is not running.
func (a *Agent) executorNotStarted(ctx actors.Context, as *assignment) {
	if as.expectsLaunch() {
		a.sendExecutorExited(ctx, as.framework.GetId(), as.executor.GetExecutorId(), -1)
	}
}

// enqueue checkpoints the tasks and appends them to the queue.
func (a *Agent) enqueue(ctx actors.Context, e *executor, as *assignment) {
	l, members := &launch{group: as.group}, as.groupIDs()
	for _, info := range as.tasks {
		t := newTask(e, info, l, as.launched)
		t.group = groupName(members)
		l.tasks = append(l.tasks, t)
		e.addTask(t)
		if e.durable {
			l.stores++
			ctx.Send(a.checkpoint, &local.StoreTask{
				AgentId: a.info.GetId(), ExecutorId: e.info.GetExecutorId(), ContainerId: e.container, Task: t.state,
				Launch:      &local.TaskLaunch{Info: e.kept(info), Group: members, LaunchedNanos: as.launched},
				Correlation: a.whenStored(&taskWrite{e, l})})
		}
		a.taskChanged(t)
	}
	e.launches = append(e.launches, l)
	a.executorChanged(e)
	a.launchStored(ctx, e, l)
}

// taskWrite is the checkpoint of a task in a launch.
type taskWrite struct {
	executor *executor
	launch   *launch
}

func (w *taskWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	w.launch.stores--
	if answer.GetError() != "" {
		w.launch.err = answer.GetError()
	}
	a.launchStored(ctx, w.executor, w.launch)
}

// launchStored continues after all tasks of the launch are on disk. Tasks without a checkpoint are not launched,
// because they would be unknown after a restart.
func (a *Agent) launchStored(ctx actors.Context, e *executor, l *launch) {
	if l.stores > 0 || !slices.Contains(e.launches, l) || e.ending != nil {
		return // In the last case, the tasks end with their executor.
	}
	if l.err != "" {
		for _, t := range l.tasks {
			a.report(ctx, t, outcome{
				droppedState(e.framework.info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Failed to checkpoint the task: " + l.err})
		}
		a.shutdownUnused(ctx, e)
		return
	}
	for _, t := range l.tasks {
		t.shelf = local.LocalTaskChanged_QUEUED
		a.taskChanged(t)
	}
	a.deliver(ctx, e)
}

// deliver sends all launches that are ready to a subscribed executor, in order. A launch that is not on disk yet delays
// the following ones.
func (a *Agent) deliver(ctx actors.Context, e *executor) {
	if e.phase != executorRunning || e.peer.IsZero() || len(e.launches) == 0 || e.launches[0].stores > 0 {
		return
	}
	e.updateContainer(ctx, a)
	for len(e.launches) > 0 && e.launches[0].stores == 0 {
		l := e.launches[0]
		e.launches = e.launches[1:]
		for _, t := range l.tasks {
			t.shelf, t.launch = local.LocalTaskChanged_LAUNCHED, nil
			a.taskChanged(t)
		}
		e.everSent = true
		e.send(ctx, l.event())
	}
}

func (l *launch) event() *executorv1.Event {
	if !l.group {
		return &executorv1.Event{
			Type:   executorv1.Event_LAUNCH.Enum(),
			Launch: &executorv1.Event_Launch{Task: l.tasks[0].info},
		}
	}
	group := &mesos.TaskGroupInfo{}
	for _, t := range l.tasks {
		group.Tasks = append(group.Tasks, t.info)
	}
	return &executorv1.Event{
		Type:        executorv1.Event_LAUNCH_GROUP.Enum(),
		LaunchGroup: &executorv1.Event_LaunchGroup{TaskGroup: group},
	}
}

// dropLaunch removes a task's launch from the queue. If it is a group, all its tasks are removed.
func (e *executor) dropLaunch(t *task) {
	if t.launch != nil {
		e.launches = slices.DeleteFunc(e.launches, func(l *launch) bool { return l == t.launch })
		t.launch = nil
	}
}

// environment returns the environment of an executor: the operator's variables for all executors, those that Mesos
// defines (src/slave/slave.cpp, executorEnvironment), and those of the framework, which override the others. The
// agent's own environment is not included.
func (a *Agent) environment(e *executor) *mesos.Environment {
	var vars ordered.Map[string, *mesos.Environment_Variable]
	set := func(name, value string) {
		vars.Set(name, &mesos.Environment_Variable{Name: &name, Type: mesos.Environment_Variable_VALUE.Enum(), Value: &value})
	}
	for _, name := range slices.Sorted(maps.Keys(a.config.GetExecutorEnvironmentVariables())) {
		set(name, a.config.GetExecutorEnvironmentVariables()[name])
	}
	set("LIBPROCESS_PORT", "0")
	set("MESOS_FRAMEWORK_ID", e.framework.id())
	set("MESOS_EXECUTOR_ID", e.id())
	set("MESOS_DIRECTORY", e.directory)
	set("MESOS_SANDBOX", e.directory)
	set("MESOS_CONTAINER_IP", a.config.GetIp())
	set("MESOS_SLAVE_ID", a.id())
	set("MESOS_SLAVE_PID", "slave(1)@"+a.config.GetEndpoint()) // the name of agents in libprocess
	set("MESOS_AGENT_ENDPOINT", a.config.GetEndpoint())
	set("MESOS_HTTP_COMMAND_EXECUTOR", "0")
	set("MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", units.FormatDuration(a.shutdownGrace(e)))
	set("MESOS_CHECKPOINT", "0")
	if e.framework.checkpoint() {
		set("MESOS_CHECKPOINT", "1")
		set("MESOS_RECOVERY_TIMEOUT", units.FormatDuration(time.Duration(a.config.GetRecoveryTimeoutNanos())))
		set("MESOS_SUBSCRIPTION_BACKOFF_MAX", units.FormatDuration(time.Duration(a.config.GetExecutorReregistrationTimeoutNanos())))
	}
	for _, v := range e.info.GetCommand().GetEnvironment().GetVariables() {
		vars.Set(v.GetName(), v)
	}
	env := &mesos.Environment{}
	for _, v := range vars.All() {
		env.Variables = append(env.Variables, v)
	}
	return env
}

// limitThreads limits libmesos executors with TLS to a single thread, unless a number is specified. With several
// threads, libprocess may attribute new connections to a previous one, and accept none after that one breaks
// (3rdparty/libprocess/src/ssl/openssl_socket.cpp, accept). The executor would then not receive messages of a restarted
// agent.
func limitThreads(env *mesos.Environment) {
	const threads = "LIBPROCESS_NUM_WORKER_THREADS"
	encrypted := false
	for _, v := range env.GetVariables() {
		switch v.GetName() {
		case "LIBPROCESS_SSL_ENABLED":
			encrypted = v.GetValue() == "1" || v.GetValue() == "true"
		case threads:
			return
		}
	}
	if encrypted {
		env.Variables = append(env.Variables, &mesos.Environment_Variable{
			Name: new(threads), Type: mesos.Environment_Variable_VALUE.Enum(), Value: new("1"),
		})
	}
}
