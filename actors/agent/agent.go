package agent

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// Agent is the state of the agent's actor. Protobuf messages in it are shared with the view and with sent messages, so
// they are replaced, never modified.
//
// The invariants of its fields hold between turns.
type Agent struct {
	config     *local.AgentConfig
	containers actors.PID
	checkpoint actors.PID
	view       actors.PID
	node       actors.PID

	self  actors.PID
	phase phase
	// info contains the agent's ID after the first registration.
	info *mesos.AgentInfo
	// former is the previous ID, if the agent had to register as a new one; otherwise nil.
	former    *mesos.AgentID
	startTime time.Time
	// dice determines random delays of registrations.
	dice *actors.Dice

	registration registration
	recovery     recovery

	// total contains all resources of the agent, including dynamic reservations and volumes.
	total    resources.Resources
	capacity capacity
	// Invariant: resourceVersion changes with each re-registration, and launches with another one are rejected. The master
	// therefore knows of every task that the agent starts.
	resourceVersion *wire.UUID
	operations      ordered.Map[string, *operation]

	// Invariant: a framework is in at most one of frameworks and completed.
	frameworks ordered.Map[string, *framework]
	// completed contains frameworks without executors, oldest first.
	completed ordered.Map[string, *framework]
	// running contains the executors by container ID, until they are removed.
	//
	// Invariant: the framework of each is in frameworks, and has it among its executors or earlier runs.
	running map[string]*executor

	// Invariant: no stream in streams is closed. Each has sent only its first pending update, so a framework receives the
	// updates of a task in order.
	streams        ordered.Map[taskKey, *updateStream]
	stores         stores
	resourceWrites resourceWrites
	disk           disk
	troubles       []*trouble.Trouble // on this host; replaced, never modified
	garbage        garbage
	drain          drain
	revocable      oversubscription
	network        network
	ports          ports
	volumes        namedVolumes
	images         images

	// retired means that the agent was removed permanently. It shuts down, and later agents with the same work directory must not
	// register.
	retired bool
	// ended is set after the node was notified that the agent stops.
	ended bool

	// facts contains the changes of this turn for the view.
	//
	// Invariant: it is empty.
	facts []*local.AgentFact
}

type phase int

const (
	// recovering: the checkpoint is being read. No new tasks are accepted.
	recovering phase = iota
	// disconnected: the agent is not registered with a master. Executors continue, and updates wait.
	disconnected
	// registered: a master sends tasks and receives updates.
	registered
	// terminating: the agent stops after its executors have stopped.
	terminating
)

func (p phase) String() string {
	return [...]string{"RECOVERING", "DISCONNECTED", "RUNNING", "TERMINATING"}[p]
}

// New creates an agent, which becomes active when it receives *local.Started.
func New(config *local.AgentConfig) *Agent {
	parse := func(text string) actors.PID { return actors.MustParsePID("agent", text) }
	return &Agent{
		network: network{router: parse(config.GetRouterPid())}, ports: ports{guard: parse(config.GetGuardPid())},
		images: images{collector: parse(config.GetCollectorPid())},
		config: config, containers: parse(config.GetContainersPid()), checkpoint: parse(config.GetCheckpointPid()),
		view: parse(config.GetViewPid()), node: parse(config.GetNodePid()),
		info: config.GetInfo(), total: resources.New(config.GetInfo().GetResources()...), running: map[string]*executor{},
	}
}

// Receive dispatches all messages and checks their senders.
func (a *Agent) Receive(ctx actors.Context, msg actors.Message) {
	if !changesOperations(msg) {
		a.writeResources(ctx) // The message may cause other writes, which depend on this one.
	}
	switch msg := msg.(type) {
	case *local.Started:
		a.started(ctx)

	// Messages from the master: registration.go
	case *local.MasterDetected:
		a.masterDetected(ctx, msg)
	case *local.RegistrationDue:
		a.registrationDue(ctx)
	case *wire.AgentRegistered:
		a.agentRegistered(ctx, msg)
	case *wire.AgentReregistered:
		a.agentReregistered(ctx, msg)
	case *wire.CloneRefused:
		a.cloneRefused(ctx, msg)
	case *wire.PingAgent:
		a.pingAgent(ctx, msg)
	case *local.PingTimeoutDue:
		a.pingTimeoutDue(ctx)
	case *local.HostTasksStopDue:
		a.hostTasksStopDue(ctx)
	case *local.NodeDisconnected:
		a.nodeLost(ctx, msg)
	case *local.ActorTerminated:
		a.actorTerminated(ctx, msg)

	// Tasks: launch.go, termination.go, framework.go, call.go
	case *wire.RunTask:
		a.runTask(ctx, msg)
	case *wire.RunTaskGroup:
		a.runTaskGroup(ctx, msg)
	case *wire.KillTask:
		a.killTask(ctx, msg)
	case *wire.ShutdownExecutor:
		a.shutdownExecutor(ctx, msg)
	case *wire.ShutdownFramework:
		a.shutdownFramework(ctx, msg)
	case *wire.UpdateFramework:
		a.updateFramework(ctx, msg)
	case *wire.FrameworkMessage:
		a.frameworkMessage(ctx, msg)
	case *local.HandleFrameworkMessage:
		a.handleFrameworkMessage(ctx, msg)

	// Executors: call.go, executor.go, supervision.go, termination.go
	case *executorv1.Call:
		a.executorCall(ctx, msg)
	case *local.HandleExecutorCall:
		a.handleExecutorCall(ctx, msg)
	case *local.ExecutorRestarted:
		a.executorRestarted(ctx, msg)
	case *local.LaunchContainer, *local.WaitContainer, *local.KillContainer, *local.UpdateContainer:
		a.relayRequest(ctx, msg.(containerMessage))
	case *local.ContainerLaunched:
		a.containerLaunched(ctx, msg)
	case *local.ContainerLaunchFailed:
		a.containerLaunchFailed(ctx, msg)
	case *local.ContainerTerminated:
		a.containerTerminated(ctx, msg)
	case *local.ExecutorRegistrationDue:
		a.executorRegistrationDue(ctx, msg)
	case *local.ExecutorShutdownDue:
		a.executorShutdownDue(ctx, msg)
	case *local.ExecutorHeartbeatDue:
		a.executorHeartbeatDue(ctx, msg)

	// Status updates: update.go
	case *wire.AcknowledgeStatusUpdate:
		a.acknowledgeStatusUpdate(ctx, msg)
	case *local.StatusUpdateRetryDue:
		a.statusUpdateRetryDue(ctx, msg)

	// Resources: operation.go
	case *wire.ApplyOperation:
		a.applyOperation(ctx, msg)
	case *wire.AcknowledgeOperationStatus:
		a.acknowledgeOperationStatus(ctx, msg)
	case *wire.ReconcileOperations:
		a.reconcileOperations(ctx, msg)
	case *local.OperationUpdateRetryDue:
		a.operationUpdateRetryDue(ctx, msg)

	// Named volumes: volume.go, lastwrite.go, volumetransfer.go
	case *local.DiskRecordsSynced:
		a.diskRecordsSynced(ctx, msg)
	case *local.SyncVolumesDue:
		a.syncVolumesDue(ctx)
	case *local.LastWriteFound:
		a.lastWriteFound(ctx, msg)
	case *wire.ChangeDiskRecords:
		a.changeDiskRecords(ctx, msg)
	case *wire.TransferVolume:
		a.transferVolume(ctx, msg)
	case *wire.TransferStatus:
		a.transferProgressed(ctx, msg)

	// The port table: ports.go
	case *local.HostChanged:
		a.hostChanged(ctx, msg)
	case *wire.ChangePorts:
		a.changePorts(ctx, msg)

	// Disk: store.go, disk.go, recovery.go, gc.go
	case *local.CheckpointStored:
		a.checkpointStored(ctx, msg)
	case *local.StoreRetryDue:
		a.storeRetryDue(ctx, msg)
	case *local.CheckpointLoaded:
		a.checkpointLoaded(ctx, msg)
	case *local.ContainersRecovered:
		a.containersRecovered(ctx, msg)
	case *local.ExecutorReregistrationDue:
		a.executorReregistrationDue(ctx)
	case *local.ProblemsFound:
		a.troublesFound(ctx, msg)
	case *local.DiskWatchDue:
		a.diskWatchDue(ctx)
	case *local.DiskUsageMeasured:
		a.diskUsageMeasured(ctx, msg)
	case *local.GarbageCollectionDue:
		a.garbageCollectionDue(ctx)
	case *local.NestedSandboxes:
		a.nestedSandboxes(ctx, msg)
	case *local.PathRemoved:
		a.pathRemoved(ctx, msg)

	// Revocable resources: oversubscription.go
	case *local.OversubscriptionDue:
		a.oversubscriptionDue(ctx)
	case *local.CorrectionDue:
		a.correctionDue(ctx)
	case *local.LoadMeasured:
		a.loadMeasured(ctx, msg)

	// Shutdown: drain.go, end.go
	case *wire.DrainAgent:
		a.drainAgent(ctx, msg)
	case *wire.ShutdownAgent:
		a.shutdownAgent(ctx, msg)
	case *local.HostRemoved:
		a.hostRemoved(ctx, msg)
	case *local.LeaveCluster:
		a.leaveCluster(ctx, msg)
	case *local.StopNode:
		a.stopNode(ctx, msg)

	default:
		if a.receiveNetwork(ctx, msg) || a.receiveImages(ctx, msg) {
			break
		}
		ctx.Log().Warn().Stringer("from", ctx.Sender()).Str("message", string(msg.ProtoReflect().Descriptor().FullName())).
			Msg("ignoring an unknown message")
	}
	a.reviewCapacity(ctx)
	a.reviewPortSource(ctx)
	a.publish(ctx)
}

// actorTerminated handles the end of a built-in executor, of the HTTP stream of another executor, or of the master.
func (a *Agent) actorTerminated(ctx actors.Context, msg *local.ActorTerminated) {
	pid, err := actors.ParsePID(msg.GetPid())
	if err != nil || pid.IsZero() {
		return
	}
	for e := range a.executors() {
		switch pid {
		case e.actor:
			a.executorActorEnded(ctx, e, msg)
			return
		case e.peer:
			ctx.Log().Info().Stringer("executor", e).Msg("the executor's connection closed")
			e.disconnect(ctx)
			return
		}
	}
	reason := msg.GetReason()
	if reason == actors.ErrNoSuchActor.Error() {
		reason = "it is not leading" // a standby node has no master actor
	}
	a.lost(ctx, msg.GetPid(), reason)
}

// id returns the agent's ID, or "" before the first registration.
func (a *Agent) id() string { return a.info.GetId().GetValue() }

// setID replaces the agent's info with a copy that has this ID.
func (a *Agent) setID(id *mesos.AgentID) {
	a.info = proto.CloneOf(a.info)
	a.info.Id = id
}

// Defaults from Mesos' src/slave/constants.hpp.
const (
	registrationRetryMax = time.Minute
	defaultPingTimeout   = 75 * time.Second
	updateRetryMin       = 10 * time.Second
	updateRetryMax       = 10 * time.Minute
	commandExecutorCPUs  = 0.1
	commandExecutorMem   = 32
)

// Values of configuration fields for restarts.
const (
	recoverReconnect        = "reconnect"
	recoverCleanup          = "cleanup"
	reconfigurationEqual    = "equal"
	reconfigurationAdditive = "additive"
	reconfigurationResize   = "resize"
	reconfigurationRenew    = "renew"
)
