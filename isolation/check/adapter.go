package check

import (
	"context"
	"errors"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// adapter handles RunCheck messages.
type adapter struct {
	containers Containers
	paused     Paused
}

// Containers gives probes access to the containers of tasks.
type Containers interface {
	// NetworkOf returns the file of a container's network namespace, such as /proc/PID/ns/net. It is empty for the host
	// network.
	NetworkOf(*mesos.ContainerID) string
	// Visit prepares a command inside a container. The result is nil if the task runs in the host's namespaces.
	Visit(*mesos.ContainerID, *mesos.CommandInfo) (*container.Visit, error)
	// Status returns false for a container that no longer runs.
	Status(*mesos.ContainerID) (*mesos.ContainerStatus, bool)
}

// Paused reports whether a container has been paused for a copy of its volumes at any time since the given one.
type Paused func(id *mesos.ContainerID, since time.Time) bool

// Runner extends Containers for containerizers that run commands in containers themselves, such as Docker.
type Runner interface {
	Containers
	// WithSecrets returns the order with resolved secrets.
	WithSecrets(context.Context, *local.RunCheck) (*local.RunCheck, error)
	// RunCommand runs the command of a check. The result is nil if the container belongs to another containerizer.
	RunCommand(context.Context, *local.RunCheck) *local.CheckCompleted
}

// NewAdapter returns the adapter "checks" of an agent. It runs probes inside the containers of the tasks.
func NewAdapter(containers Containers, paused Paused) actors.Adapter {
	return adapter{containers, paused}
}

func (a adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if order, ok := msg.(*local.RunCheck); ok {
		go func() {
			network := a.containers.NetworkOf(order.GetContainerId())
			if network == "" && (order.GetHttp() != nil || order.GetTcp() != nil) && a.hasEnded(order.GetContainerId()) {
				// Its network is gone, and its port could be any on the host.
				messenger.Send(from, &local.CheckCompleted{Correlation: order.GetCorrelation(), Message: "the container has terminated"})
				return
			}
			ctx := context.WithValue(context.Background(), networkKey{}, network)
			probe := func(order *local.RunCheck) *local.CheckCompleted { return a.runUnpaused(ctx, order) }
			if images, ok := a.containers.(images); ok && isImageCheck(order) {
				messenger.Send(from, runImageCheck(ctx, order, images, probe))
			} else {
				messenger.Send(from, probe(order))
			}
		}()
	}
}

// runUnpaused runs a probe while the container isn't paused for a copy of its volumes, and repeats it if a pause interrupts it.
func (a adapter) runUnpaused(ctx context.Context, order *local.RunCheck) *local.CheckCompleted {
	const attempts = 3 // Continuous backups must not hide an unhealthy task.
	for attempt := 1; ; attempt++ {
		for a.paused(order.GetContainerId(), time.Now()) {
			time.Sleep(20 * time.Millisecond)
		}
		began := time.Now()
		result := run(ctx, order, a.containers)
		if attempt == attempts || !a.paused(order.GetContainerId(), began) {
			return result
		}
	}
}

// hasEnded reports whether it is known that a container no longer runs.
func (a adapter) hasEnded(id *mesos.ContainerID) bool {
	if id == nil {
		return false
	}
	_, runs := a.containers.Status(id)
	return !runs
}

func commandIn(ctx context.Context, order *local.RunCheck, containers Containers) *local.CheckCompleted {
	if runner, ok := containers.(Runner); ok {
		var err error
		if order, err = runner.WithSecrets(ctx, order); err != nil {
			return &local.CheckCompleted{Error: err.Error(), Postponed: errors.Is(err, secret.ErrUnavailable)}
		}
		if result := runner.RunCommand(ctx, order); result != nil {
			return result
		}
	}
	return runCommand(ctx, order, containers)
}

// run runs one probe. The argument containers is nil if the task runs in the host's namespaces.
func run(ctx context.Context, order *local.RunCheck, containers Containers) *local.CheckCompleted {
	if timeout := time.Duration(order.GetTimeoutNanos()); timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	var result *local.CheckCompleted
	switch {
	case order.GetCommand() != nil:
		result = commandIn(ctx, order, containers)
	case order.GetHttp() != nil:
		result = runHTTP(ctx, order.GetHttp())
	case order.GetTcp() != nil:
		result = runTCP(ctx, order.GetTcp())
	default:
		result = &local.CheckCompleted{Error: "the check names no probe"}
	}
	result.Correlation = order.GetCorrelation()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && !result.Postponed {
		return &local.CheckCompleted{Correlation: order.GetCorrelation(), TimedOut: true,
			Message: "timed out after " + time.Duration(order.GetTimeoutNanos()).String()}
	}
	return result
}
