package agent

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// registration is the state of the agent's registration with a master.
type registration struct {
	// master is the leading master; zero without one.
	master actors.PID
	retry  actors.Timer
	// manyAgents means that other agents may register at the same time, because they were also waiting for this master
	// or lost a connection.
	manyAgents bool
	// backoff is the maximum delay of the next attempt.
	backoff time.Duration
	// connectionBroke means that the connection broke since the last attempt.
	connectionBroke bool
	// admitted means that the master has responded since the last attempt, possibly to an earlier one.
	admitted bool
	// unstored means that the agent's ID is not on disk yet.
	unstored bool
	// isClone means that a master has given the ID to another running machine, and hasn't admitted this one since.
	isClone bool

	ping        actors.Timer
	pingTimeout time.Duration
	// cluster is the name of the master's cluster; optional.
	cluster string

	// hostTasksStop is pending while stopsHostTasks is set.
	hostTasksStop  actors.Timer
	stopsHostTasks bool
}

// masterDetected registers with a new leading master, or waits for one.
func (a *Agent) masterDetected(ctx actors.Context, msg *local.MasterDetected) {
	master, err := actors.ParsePID(msg.GetPid())
	if err != nil {
		ctx.Log().Error().Err(err).Msg("ignoring a detected master with an invalid address")
		return
	}
	if msg.GetSame() && master == a.registration.master {
		if a.phase == disconnected && !a.registration.admitted {
			ctx.Cancel(a.registration.retry)
			a.registerSoon(ctx)
		}
		return
	}
	if !a.registration.master.IsZero() {
		ctx.Unwatch(a.registration.master)
		a.registration.manyAgents = true
	}
	a.registration.master = master
	if master.IsZero() {
		a.registration.manyAgents = true
		ctx.Log().Info().Msg("lost the leading master")
	} else {
		ctx.Log().Info().Stringer("master", master).Msg("new master detected")
	}
	a.detectMaster(ctx)
}

// nodeLost handles a broken or failed connection to a node. If the agent was registering with a master there, it
// retries with the initial backoff. This doesn't overload the master, because the transport delays connection attempts.
func (a *Agent) nodeLost(ctx actors.Context, msg *local.NodeDisconnected) {
	registering := a.phase == disconnected && !a.registration.admitted
	a.lost(ctx, msg.GetPid(), msg.GetReason())
	if gone, err := actors.ParsePID(msg.GetPid()); err != nil || !a.isMaster(gone) || !registering {
		return
	}
	ctx.Cancel(a.registration.retry)
	a.registerSoon(ctx)
}

// registerSoon starts to register, or restarts with the initial backoff. There must be no pending attempt. An agent
// that starts while a master leads registers immediately. In all other cases, many agents may register at the same
// time, so the attempt is delayed randomly.
func (a *Agent) registerSoon(ctx actors.Context) {
	r := &a.registration
	r.backoff = a.registrationBackoff()
	if !r.manyAgents {
		r.backoff = 0
	}
	r.manyAgents = true
	a.retryRegistration(ctx)
}

func (a *Agent) registrationBackoff() time.Duration {
	return time.Duration(a.config.GetRegistrationBackoffFactorNanos())
}

// lost handles a lost connection or a stopped actor. If it was the master, it may soon be available again at the same
// address.
func (a *Agent) lost(ctx actors.Context, pid, reason string) {
	if gone, err := actors.ParsePID(pid); err != nil || !a.isMaster(gone) {
		return
	}
	ctx.Log().Warn().Str("master", pid).Str("reason", reason).Msg("master disconnected")
	a.registration.connectionBroke = true
	// An agent that is not registered already retries with increasing delays, so that an unavailable master is not
	// overloaded.
	if a.phase == registered {
		a.detectMaster(ctx)
	}
}

// detectMaster pauses updates and starts to register.
func (a *Agent) detectMaster(ctx actors.Context) {
	if a.phase == recovering || a.phase == terminating {
		return
	}
	a.setPhase(disconnected)
	a.registration.admitted = false
	a.pauseUpdates(ctx)
	a.scheduleHostTasksStop(ctx)
	ctx.Cancel(a.registration.retry)
	ctx.Cancel(a.registration.ping)
	if !a.registration.master.IsZero() {
		a.registerSoon(ctx)
	}
}

// retryRegistration schedules the next attempt within the backoff, and doubles it.
func (a *Agent) retryRegistration(ctx actors.Context) {
	r := &a.registration
	r.backoff = min(r.backoff, registrationRetryMax)
	r.retry = ctx.After(time.Duration(a.dice.Float64()*float64(r.backoff)), &local.RegistrationDue{})
	r.backoff = max(2*r.backoff, a.registrationBackoff())
}

func (a *Agent) registrationDue(ctx actors.Context) {
	if a.phase != disconnected || a.registration.master.IsZero() {
		return
	}
	if a.volumes.unread { // The master needs the records to recognize the copy of a machine.
		a.registration.retry = ctx.After(100*time.Millisecond, &local.RegistrationDue{})
		return
	}
	a.registration.connectionBroke, a.registration.admitted = false, false
	ctx.Watch(a.registration.master)
	if a.id() == "" {
		ctx.Send(a.registration.master, &wire.RegisterAgent{
			Agent:                 a.namedInfo(),
			Version:               &a.config.Version,
			CheckpointedResources: a.checkpointedResources().Protos(),
			AgentCapabilities:     a.config.GetCapabilities(),
			ResourceVersionUuid:   a.resourceVersion,
			FormerAgentId:         a.former,
			HearsSchedulers:       ifTrue(a.config.GetHearsSchedulers()),
			NamedPorts:            ifTrue(a.config.GetNamedPorts()),
			LimitsConfinement:     ifTrue(a.config.GetLimitsConfinement()),
			SecretAccess:          a.config.GetSecretAccess(),
			TroupeVersion:         a.troupeVersion(),
		})
	} else {
		// A launch that arrives after this message is missing in its list of tasks. The master would then not know the
		// task, and offer its resources to others. The new version makes the agent reject such a launch.
		a.resourceVersion = &wire.UUID{Value: actors.NewUUID(ctx)}
		ctx.Send(a.registration.master, a.reregisterAgent())
	}
	a.retryRegistration(ctx)
}

// namedInfo returns the agent's info for the master. The host's name isn't part of the stored info, so it can change.
func (a *Agent) namedInfo() *mesos.AgentInfo {
	if a.config.GetDisplayName() == "" {
		return a.info
	}
	info := proto.CloneOf(a.info)
	info.Attributes = append(info.Attributes, &mesos.Attribute{
		Name: new(routing.NameAttribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &a.config.DisplayName},
	})
	return info
}

// ifTrue returns nil instead of false, like agents that don't have a field.
func ifTrue(value bool) *bool {
	if !value {
		return nil
	}
	return proto.Bool(true)
}

// troupeVersion returns nil instead of an empty text, like agents that don't have the field.
func (a *Agent) troupeVersion() *string {
	if a.config.GetTroupeVersion() == "" {
		return nil
	}
	return &a.config.TroupeVersion
}

// reregisterAgent returns a message with all running tasks, so that the master needs no other data.
func (a *Agent) reregisterAgent() *wire.ReregisterAgent {
	msg := &wire.ReregisterAgent{
		Agent:                 a.namedInfo(),
		Version:               &a.config.Version,
		CheckpointedResources: a.checkpointedResources().Protos(),
		AgentCapabilities:     a.config.GetCapabilities(),
		ResourceVersionUuid:   a.resourceVersion,
		Impediment:            a.disk.reported(),
		Troubles:              a.problems(),
		Volumes:               a.volumeReport(),
		IsClone:               ifTrue(a.registration.isClone),
		HearsSchedulers:       ifTrue(a.config.GetHearsSchedulers()),
		NamedPorts:            ifTrue(a.config.GetNamedPorts()),
		LimitsConfinement:     ifTrue(a.config.GetLimitsConfinement()),
		SecretAccess:          a.config.GetSecretAccess(),
		TroupeVersion:         a.troupeVersion(),
	}
	for _, f := range a.frameworks.All() {
		if f.terminating {
			// No updates follow for these tasks. A master that doesn't know that the framework was removed would wait
			// for them forever.
			continue
		}
		msg.Frameworks = append(msg.Frameworks, f.info)
		for _, e := range f.executors.All() {
			for _, t := range e.tasks.All() {
				msg.Tasks, msg.LaunchedNanos = append(msg.Tasks, t.state), append(msg.LaunchedNanos, t.launched)
			}
			// The master doesn't track the executors of command tasks.
			if !e.commandTask && e.phase != executorTerminated {
				msg.ExecutorInfos = append(msg.ExecutorInfos, a.asLaunched(e))
			}
		}
	}
	for _, f := range a.completed.All() {
		ended := &wire.CompletedFramework{FrameworkInfo: f.info}
		for _, e := range f.completed.All() {
			ended.Tasks = append(ended.Tasks, e.allTasks()...)
		}
		msg.CompletedFrameworks = append(msg.CompletedFrameworks, ended)
	}
	return msg
}

// agentRegistered stores the assigned ID. The agent counts as registered after the ID is on disk, because otherwise
// tasks couldn't be recovered.
func (a *Agent) agentRegistered(ctx actors.Context, msg *wire.AgentRegistered) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	switch {
	case a.phase == recovering || a.phase == terminating || !isFileName(msg.GetAgentId().GetValue()):
		ctx.Log().Warn().Stringer("phase", a.phase).Str("agent", msg.GetAgentId().GetValue()).Msg("ignoring registration")
		return
	case a.id() != "" && a.id() != msg.GetAgentId().GetValue():
		a.end(ctx, fmt.Errorf("registered but got wrong id: %s (expected: %s)", msg.GetAgentId().GetValue(), a.id()))
		return
	case a.phase == registered:
		ctx.Log().Info().Msg("ignoring the response to a repeated registration")
		return
	}
	a.registration.unstored = a.registration.unstored || a.id() == ""
	a.setID(msg.GetAgentId())
	a.admitted(msg.GetConnection())
	ctx.Cancel(a.registration.retry)
	ctx.Send(a.checkpoint, &local.StoreAgent{Agent: a.info, Correlation: a.whenStored(&identityWrite{a.registration.master})})
}

// admitted records the master's response and its settings.
func (a *Agent) admitted(connection *wire.AgentConnection) {
	a.registration.admitted, a.registration.isClone = true, false
	a.registration.pingTimeout = pingTimeout(connection)
	a.registration.cluster = connection.GetCluster()
	a.network.provided, a.ports.provided = connection.GetNetwork(), connection.GetPortTable()
	a.images.provided = connection.GetNeededImages()
	a.volumes.reported = connection.GetClusterId() != ""
	a.volumes.clusterID = cmp.Or(connection.GetClusterId(), a.volumes.clusterID)
}

// identityWrite stores the ID that this master assigned. Without a master, it is repeated while the agent re-registers.
type identityWrite struct{ master actors.PID }

func (w *identityWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	if answer.GetError() == "" {
		a.registration.unstored = false
	}
	switch {
	case a.phase != disconnected || a.registration.master != w.master || w.master.IsZero():
	case answer.GetError() != "" || a.registration.connectionBroke:
		// The master confirms the registration again, and the write is retried.
		a.retryRegistration(ctx)
	default:
		a.enterRegistered(ctx)
	}
}

// agentReregistered resumes updates, and reports tasks that the master expects and that don't exist.
func (a *Agent) agentReregistered(ctx actors.Context, msg *wire.AgentReregistered) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	if a.phase == recovering || a.phase == terminating {
		ctx.Log().Warn().Stringer("phase", a.phase).Msg("ignoring re-registration")
		return
	}
	if a.id() != msg.GetAgentId().GetValue() {
		a.end(ctx, fmt.Errorf("re-registered but got wrong id: %s (expected: %s)", msg.GetAgentId().GetValue(), a.id()))
		return
	}
	if a.registration.unstored { // The next attempt completes the registration, if this write succeeds.
		ctx.Send(a.checkpoint, &local.StoreAgent{Agent: a.info, Correlation: a.whenStored(&identityWrite{})})
		return
	}
	a.admitted(msg.GetConnection())
	for _, scheduler := range msg.GetSchedulers() {
		a.frameworks.Get(scheduler.GetFrameworkId().GetValue()).setScheduler(scheduler.GetPid())
	}
	for _, reconciliation := range msg.GetReconciliations() {
		for i, status := range reconciliation.GetStatuses() {
			a.endEarlierLaunch(ctx, taskKey{reconciliation.GetFrameworkId().GetValue(), status.GetTaskId().GetValue()}, reconciliation.Launched(i))
		}
	}
	if a.phase == disconnected {
		ctx.Cancel(a.registration.retry)
		if a.registration.connectionBroke { // The watch ended because the master started just after it had arrived.
			ctx.Watch(a.registration.master)
		}
		a.enterRegistered(ctx)
	}
	for _, reconciliation := range msg.GetReconciliations() {
		a.reconcileTasks(ctx, reconciliation)
	}
}

// cloneRefused kills all tasks, because frameworks consider them gone, and may have started them again.
func (a *Agent) cloneRefused(ctx actors.Context, msg *wire.CloneRefused) {
	if !a.fromMaster(ctx, msg) || a.phase == recovering || a.phase == terminating {
		return
	}
	ctx.Log().Error().Str("agent", a.id()).Msg("another machine has the ID of this agent, so one is a clone; killing all tasks")
	if a.registration.isClone = true; a.phase == registered {
		a.detectMaster(ctx)
	}
	for e := range a.executors() {
		for _, t := range e.tasks.All() {
			a.kill(ctx, t, nil)
		}
	}
}

func (a *Agent) enterRegistered(ctx actors.Context) {
	ctx.Log().Info().Str("agent", a.id()).Stringer("master", a.registration.master).Msg("registered")
	a.setPhase(registered)
	a.cancelHostTasksStop(ctx)
	a.armPingTimeout(ctx)
	a.updateMaster(ctx)
	if len(a.volumes.found) > 0 {
		a.reportVolumes(ctx)
	}
	a.requestTable(ctx)
	a.resumeUpdates(ctx)
}

// updateMaster sends the master the version of the agent's resources, the revocable ones, the unacknowledged
// operations, and whether tasks can be launched. An agent that is not registered does this later.
func (a *Agent) updateMaster(ctx actors.Context) {
	if a.phase != registered {
		return
	}
	msg := &wire.UpdateAgent{
		AgentId:             a.info.GetId(),
		ResourceVersionUuid: a.resourceVersion,
		Operations:          &wire.UpdateAgent_Operations{},
		Impediment:          a.disk.reported(),
		CollectsImages:      ifTrue(!a.images.collector.IsZero()),
		Troubles:            a.problems(),
	}
	if a.revocable.reported {
		msg.OversubscribedResources, msg.UpdateOversubscribedResources = a.revocable.total.Protos(), proto.Bool(true)
	}
	for _, o := range a.operations.All() {
		msg.Operations.Operations = append(msg.Operations.Operations, o.state)
	}
	ctx.Send(a.registration.master, msg)
}

// reconcileTasks reports tasks that the master expects and that don't exist, and their executors, because the launch
// was lost.
func (a *Agent) reconcileTasks(ctx actors.Context, msg *wire.ReconcileTasks) {
	f := a.frameworks.Get(msg.GetFrameworkId().GetValue())
	a.reconcileExecutors(ctx, f, msg)
	for i, status := range msg.GetStatuses() {
		id := status.GetTaskId().GetValue()
		if f != nil && f.tasks[id] != nil || a.streams.Has(taskKey{msg.GetFrameworkId().GetValue(), id}) {
			continue
		}
		ctx.Log().Warn().Str("task", id).Msg("reconciling a task that is unknown here")
		state := mesos.TaskState_TASK_LOST
		if msg.GetFramework() != nil {
			state = droppedState(msg.GetFramework())
		}
		a.reportAbsent(ctx, msg.GetFrameworkId().GetValue(), id, "", msg.Launched(i), outcome{
			state, mesos.TaskStatus_REASON_RECONCILIATION, "Reconciliation: task unknown to the agent"})
	}
}

// reconcileExecutors reports which executors of these tasks are not running.
func (a *Agent) reconcileExecutors(ctx actors.Context, f *framework, msg *wire.ReconcileTasks) {
	said := map[string]bool{}
	for _, status := range msg.GetStatuses() {
		id := status.GetExecutorId().GetValue()
		if id == "" || said[id] {
			continue // The master doesn't track the executors of command tasks.
		}
		said[id] = true
		if e := f.executor(id); e == nil || e.phase == executorTerminated {
			a.sendExecutorExited(ctx, msg.GetFrameworkId(), status.GetExecutorId(), -1)
		}
	}
}

// pingAgent responds to the master, and registers again if the master considers the agent disconnected.
func (a *Agent) pingAgent(ctx actors.Context, msg *wire.PingAgent) {
	if a.phase == registered && a.isMaster(ctx.Sender()) {
		if msg.GetConnected() {
			a.armPingTimeout(ctx)
		} else {
			ctx.Log().Info().Msg("the master considers this agent disconnected; registering again")
			a.detectMaster(ctx)
		}
	}
	ctx.Reply(pong)
}

// Pings are the most frequent messages, so their constant effects are allocated only once.
var (
	pong        = &wire.PongAgent{}
	pingTooLate = &local.PingTimeoutDue{}
)

func (a *Agent) armPingTimeout(ctx actors.Context) {
	ctx.Cancel(a.registration.ping)
	a.registration.ping = ctx.After(a.registration.pingTimeout, pingTooLate)
}

func (a *Agent) pingTimeoutDue(ctx actors.Context) {
	if a.phase == registered {
		ctx.Log().Info().Dur("timeout", a.registration.pingTimeout).Msg("no pings from the master; registering again")
		a.detectMaster(ctx)
	}
}

func pingTimeout(c *wire.AgentConnection) time.Duration {
	if s := c.GetTotalPingTimeoutSeconds(); s > 0 && s < float64(1<<31) {
		return time.Duration(s * float64(time.Second))
	}
	return defaultPingTimeout
}

// isMaster compares PIDs without the incarnation, because configured addresses don't have one.
func (a *Agent) isMaster(pid actors.PID) bool {
	return !pid.IsZero() && pid.String() == a.registration.master.String()
}

// fromMaster reports whether the sender is the current master. Messages from others, such as a previous leader, are
// ignored.
func (a *Agent) fromMaster(ctx actors.Context, msg actors.Message) bool {
	if a.isMaster(ctx.Sender()) {
		return true
	}
	ctx.Log().Warn().Stringer("from", ctx.Sender()).Stringer("master", a.registration.master).
		Str("message", string(msg.ProtoReflect().Descriptor().Name())).Msg("ignoring a message that is not from the master")
	return false
}

func (a *Agent) setPhase(p phase) {
	if a.phase != p {
		a.phase = p
		a.selfChanged()
	}
}
