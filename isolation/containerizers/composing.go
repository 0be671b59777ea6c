// Package containerizers combines the containerizers of an agent. Containers of
// the type DOCKER run in a Docker engine, and all others in the Mesos containerizer. The agent uses the result like a
// single containerizer:
//
//	adapter := container.NewAdapter(containerizers.New(mesosContainerizer, dockerContainerizer, secrets, false))
package containerizers

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/isolation/internal/freeze"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// Composing forwards each operation to the containerizer that runs the container. The flag --containerizers selects the
// containerizers. Methods that are not defined here apply only to the Mesos containerizer.
type Composing struct {
	*container.Containerizer
	// HostPorts admits the ports that containers name.
	HostPorts network.HostPorts
	// Images is the store of the Mesos containerizer; nil if it has none.
	Images *image.Store

	docker *docker.Containerizer
	// secrets resolves the secrets of commands that run inside containers.
	secrets secret.Resolver
	// onlyDocker rejects containers that are not of the type DOCKER.
	onlyDocker bool
	pending    pending
	audit      imageAudit
	digests    digestWatch
}

// New combines the containerizers. The argument docker is nil if the agent doesn't support Docker containers.
func New(mesos *container.Containerizer, docker *docker.Containerizer, secrets secret.Resolver, onlyDocker bool) *Composing {
	return &Composing{Containerizer: mesos, docker: docker, secrets: secrets, onlyDocker: onlyDocker}
}

// containerizer contains the common methods for existing containers.
type containerizer interface {
	container.Runner
	Usage(ctx context.Context, id *mesos.ContainerID) (*mesos.ResourceStatistics, error)
	Join(order *local.LaunchContainer) error
	Input(id *mesos.ContainerID, io *agentv1.ProcessIO) error
	Output(ctx context.Context, id *mesos.ContainerID, each func(*agentv1.ProcessIO) error) error
	Await(ctx context.Context, id *mesos.ContainerID) (*local.ContainerTerminated, error)
	Remove(id *mesos.ContainerID) error
	SecretContext(ctx context.Context, id *mesos.ContainerID) context.Context
	LaunchSteps(id *mesos.ContainerID) container.LaunchSteps
	Processes(id *mesos.ContainerID) []freeze.Container
	ImageCheck(ctx context.Context, id *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error)
}

// of returns the containerizer of a container. For unknown containers, it returns the Mesos containerizer, which
// reports the error.
func (s *Composing) of(id *mesos.ContainerID) containerizer {
	if s.docker.Has(id) {
		return s.docker
	}
	return s.Containerizer
}

// Launch implements container.Runner.
func (s *Composing) Launch(order *local.LaunchContainer, launched func(pid uint32, err error), ended func(*local.ContainerTerminated)) {
	done := s.pending.begin("launch", order.GetContainerId())
	report := launched
	launched = func(pid uint32, err error) {
		done()
		if err == nil {
			s.watchImage(order.GetContainerId(), time.Now().Add(checkInterval(order)))
		}
		report(pid, err)
	}
	switch order, err := s.HostPorts.Admit(order); {
	case err != nil:
		go launched(0, err)
	case s.docker != nil && docker.Supports(order):
		s.docker.Launch(order, launched, ended)
	case s.onlyDocker:
		go launched(0, errors.New("only Docker containers are supported on this agent (--containerizers=docker)"))
	default:
		s.Containerizer.Launch(order, launched, ended)
	}
}

// Wait implements container.Runner.
func (s *Composing) Wait(id *mesos.ContainerID, ended func(*local.ContainerTerminated)) {
	s.of(id).Wait(id, ended)
}

// Kill implements container.Runner.
func (s *Composing) Kill(id *mesos.ContainerID, signal syscall.Signal, tree bool) error {
	return s.of(id).Kill(id, signal, tree)
}

// Destroy implements container.Runner.
func (s *Composing) Destroy(id *mesos.ContainerID) { s.of(id).Destroy(id) }

// BeginUpdate implements container.Runner.
func (s *Composing) BeginUpdate(update *local.UpdateContainer) (finish func(context.Context) error, err error) {
	return s.of(update.GetContainerId()).BeginUpdate(update)
}

// Status implements container.Runner.
func (s *Composing) Status(id *mesos.ContainerID) (*mesos.ContainerStatus, bool) {
	return s.of(id).Status(id)
}

// Exists reports whether a container is starting or hasn't terminated yet.
func (s *Composing) Exists(id *mesos.ContainerID) bool {
	_, known := s.Containerizer.Status(id)
	return known || s.docker.Exists(id)
}

// Processes returns a container and its nested ones, as far as they are running.
func (s *Composing) Processes(id *mesos.ContainerID) []freeze.Container {
	return s.of(id).Processes(id)
}

// LaunchSteps returns the steps of a container's launch.
func (s *Composing) LaunchSteps(id *mesos.ContainerID) container.LaunchSteps {
	return s.of(id).LaunchSteps(id)
}

// Start launches a container without an executor. It can't be nested in a Docker container.
func (s *Composing) Start(order *local.LaunchContainer) (bool, error) {
	parent := order.GetContainerId().GetParent()
	if s.docker.Has(parent) {
		return false, errors.New("containers can't be nested in Docker containers; only debug sessions are supported")
	}
	if s.InDocker(parent) {
		return false, takenOverError(parent)
	}
	return s.Containerizer.Start(order)
}

// Join starts a command inside a running container.
func (s *Composing) Join(order *local.LaunchContainer) error {
	parent := order.GetContainerId().GetParent()
	if s.InDocker(parent) {
		return takenOverError(parent)
	}
	order, err := secret.Fill(s.of(parent).SecretContext(context.Background(), parent), s.secrets, order)
	if err != nil {
		return err
	}
	return s.of(parent).Join(order)
}

// takenOverError refuses a command in a Docker container of mesos-agent. The command would join the executor, which
// runs on the host.
func takenOverError(id *mesos.ContainerID) error {
	return fmt.Errorf("the Docker container was started by mesos-agent; restart its task, or use `docker exec mesos-%s` on its host", id.GetValue())
}

// Input sends input to a command that was started by Join.
func (s *Composing) Input(id *mesos.ContainerID, io *agentv1.ProcessIO) error {
	return s.of(id).Input(id, io)
}

// Output calls each with the output of a container until the container exits.
func (s *Composing) Output(ctx context.Context, id *mesos.ContainerID, each func(*agentv1.ProcessIO) error) error {
	return s.of(id).Output(ctx, id, each)
}

// Await blocks until a container has terminated, and returns the result.
func (s *Composing) Await(ctx context.Context, id *mesos.ContainerID) (*local.ContainerTerminated, error) {
	return s.of(id).Await(ctx, id)
}

// Remove deletes the result and files of a container that was started by Start or Join.
func (s *Composing) Remove(id *mesos.ContainerID) error {
	return s.of(id).Remove(id)
}

// Recover implements container.Runner.
func (s *Composing) Recover(ctx context.Context, known []*mesos.ContainerID) ([]*local.RecoveredContainer, error) {
	recovered, err := s.Containerizer.Recover(ctx, known)
	s.noteRecovered(recovered)
	if err != nil || s.docker == nil {
		return recovered, err
	}
	more, err := s.docker.Recover(ctx, known)
	if err != nil {
		return nil, fmt.Errorf("recover Docker containers: %w", err)
	}
	s.noteRecovered(more)
	return append(recovered, more...), nil
}

// Usage returns the current resource usage of a container.
func (s *Composing) Usage(ctx context.Context, id *mesos.ContainerID) (*mesos.ResourceStatistics, error) {
	statistics, err := s.of(id).Usage(ctx, id)
	if err == nil && s.InDocker(id) {
		err = s.docker.MeasureFromMesos(ctx, id, statistics)
	}
	return statistics, err
}

// FirstProcess returns the ID of the first process in a running container. Unlike Status, it can wait for Docker, and
// doesn't return the executor of a Docker container that mesos-agent started.
func (s *Composing) FirstProcess(ctx context.Context, id *mesos.ContainerID) (uint32, error) {
	if s.InDocker(id) {
		return s.docker.ProcessFromMesos(ctx, id)
	}
	status, _ := s.Status(id)
	if status.GetExecutorPid() == 0 {
		return 0, container.ErrUnknownContainer
	}
	return status.GetExecutorPid(), nil
}

// NetworkOf returns the file of a container's network namespace. It is empty for the host network.
func (s *Composing) NetworkOf(id *mesos.ContainerID) string {
	if status, known := s.docker.Status(id); known && status.GetExecutorPid() != 0 {
		return fmt.Sprintf("/proc/%d/ns/net", status.GetExecutorPid())
	}
	return s.Containerizer.NetworkOf(id)
}

// WithSecrets implements check.Runner.
func (s *Composing) WithSecrets(ctx context.Context, order *local.RunCheck) (*local.RunCheck, error) {
	id := order.GetContainerId()
	return secret.Fill(s.of(id).SecretContext(ctx, id), s.secrets, order)
}

// RunCommand implements check.Runner.
func (s *Composing) RunCommand(ctx context.Context, order *local.RunCheck) *local.CheckCompleted {
	if !s.docker.Has(order.GetContainerId()) {
		return nil
	}
	return s.docker.RunCommand(ctx, order)
}

// ImageVolumes returns the paths at which the image of a Docker container keeps its data. With lookUp, it queries the
// registry for an image that isn't stored. Otherwise, the error is fs.ErrNotExist.
func (s *Composing) ImageVolumes(ctx context.Context, order *local.LaunchContainer, lookUp bool) (*namedvolume.ImagePaths, error) {
	switch {
	case s.docker != nil && docker.Supports(order):
		return s.docker.ImageVolumes(ctx, order, lookUp)
	case s.Images != nil:
		return s.Images.ImageVolumes(ctx, order, lookUp)
	}
	return nil, errors.New("this agent can't run container images")
}

// ImageCheck returns the HEALTHCHECK of a container's image with its command, or nil if there is none.
func (s *Composing) ImageCheck(ctx context.Context, id *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error) {
	return s.of(id).ImageCheck(ctx, id)
}
