package container

import (
	"context"
	"syscall"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// Runner runs containers. It is implemented by Containerizer, and by package containerizers, which combines several of
// them.
type Runner interface {
	Launch(order *local.LaunchContainer, launched func(pid uint32, err error), ended func(*local.ContainerTerminated))
	Wait(id *mesos.ContainerID, ended func(*local.ContainerTerminated))
	Kill(id *mesos.ContainerID, signal syscall.Signal, tree bool) error
	Destroy(id *mesos.ContainerID)
	// BeginUpdate applies the changes that later requests depend on, and returns a function for the remaining ones,
	// which can take longer.
	BeginUpdate(update *local.UpdateContainer) (finish func(context.Context) error, err error)
	Recover(ctx context.Context, known []*mesos.ContainerID) ([]*local.RecoveredContainer, error)
	Status(id *mesos.ContainerID) (*mesos.ContainerStatus, bool)
	Log() *zerolog.Logger
}

// imageReporter is an optional interface of a Runner.
type imageReporter interface {
	LaunchedImage(id *mesos.ContainerID) string
}

// adapter connects actors with a containerizer. The messages are defined in messages/local/containers.proto.
type adapter struct{ containerizer Runner }

// NewAdapter returns the adapter "containers" of an agent. Only recovery blocks its queue, because no container may be
// launched before.
func NewAdapter(containerizer Runner) actors.Adapter { return adapter{containerizer} }

func (a adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.LaunchContainer:
		a.launch(messenger, from, msg)
	case *local.KillContainer:
		err := a.containerizer.Kill(msg.GetContainerId(), syscall.Signal(msg.GetSignal()), msg.GetTree())
		a.log(err, "failed to signal a container")
	case *local.DestroyContainer:
		a.containerizer.Destroy(msg.GetContainerId())
	case *local.WaitContainer:
		a.containerizer.Wait(msg.GetContainerId(), func(end *local.ContainerTerminated) { messenger.Send(from, end) })
	case *local.UpdateContainer:
		a.update(msg)
	case *local.RecoverContainers:
		recovered, err := a.containerizer.Recover(context.Background(), msg.GetKnown())
		answer := &local.ContainersRecovered{Correlation: msg.GetCorrelation(), Containers: recovered}
		if err != nil {
			answer.Error = err.Error()
		}
		messenger.Send(from, answer)
	}
}

func (a adapter) launch(messenger actors.Messenger, from actors.PID, order *local.LaunchContainer) {
	id := order.GetContainerId()
	launched := func(pid uint32, err error) {
		if err != nil {
			messenger.Send(from, &local.ContainerLaunchFailed{ContainerId: id, Message: err.Error(), Cause: termination.CauseOfError(err)})
			return
		}
		status, _ := a.containerizer.Status(id)
		answer := &local.ContainerLaunched{ContainerId: id, Pid: pid, NetworkInfos: status.GetNetworkInfos(), CgroupInfo: status.GetCgroupInfo()}
		if images, ok := a.containerizer.(imageReporter); ok {
			answer.Image = images.LaunchedImage(id)
		}
		messenger.Send(from, answer)
	}
	a.containerizer.Launch(order, launched, func(end *local.ContainerTerminated) { messenger.Send(from, end) })
}

// update links volumes immediately, and updates isolators in the background.
func (a adapter) update(msg *local.UpdateContainer) {
	const what = "failed to update a container"
	finish, err := a.containerizer.BeginUpdate(msg)
	if err != nil {
		a.log(err, what)
		return
	}
	go func() { a.log(finish(context.Background()), what) }()
}

func (a adapter) log(err error, what string) {
	if err != nil {
		a.containerizer.Log().Warn().Err(err).Msg(what)
	}
}
