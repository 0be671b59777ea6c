package operator

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/variables"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/rights"
)

// Containers provides access to the containerizer. Methods can be called concurrently, and must return when ctx ends.
type Containers interface {
	// Usage returns the resource usage of a container, including nested ones.
	Usage(ctx context.Context, id *mesos.ContainerID) (*mesos.ResourceStatistics, error)
	// Status returns the process ID and addresses of a container.
	Status(ctx context.Context, id *mesos.ContainerID) (*mesos.ContainerStatus, error)
	// Kill sends a signal to the first process of a container, or to all if tree is set.
	Kill(id *mesos.ContainerID, signal syscall.Signal, tree bool) error

	// List returns the running containers, including nested ones.
	List() []*mesos.ContainerID
	// Start launches a standalone container, and returns when it is running. It returns false if the ID is already in
	// use.
	Start(order *local.LaunchContainer) (bool, error)
	// Await waits until a container exits and returns its result.
	Await(ctx context.Context, id *mesos.ContainerID) (*local.ContainerTerminated, error)
	// Remove deletes the files of an exited standalone container.
	Remove(id *mesos.ContainerID) error

	// Join starts a command in the container that its ID specifies as the parent, and returns when it is running.
	Join(order *local.LaunchContainer) error
	// Input sends input to such a command.
	Input(id *mesos.ContainerID, io *agentv1.ProcessIO) error
	// Output calls each with the output of a container, until it exits.
	Output(ctx context.Context, id *mesos.ContainerID, each func(*agentv1.ProcessIO) error) error
	// Destroy destroys a container and all nested ones.
	Destroy(id *mesos.ContainerID)

	// PruneImages removes all unused images except for the excluded ones.
	PruneImages(ctx context.Context, excluded []*mesos.Image) error
}

// ContainerAccess is an optional interface of Containers. Without it, /forward and /container-file are not supported.
type ContainerAccess interface {
	// Dial connects to a port in the network of a container.
	Dial(ctx context.Context, id *mesos.ContainerID, port uint16) (net.Conn, error)
	// SharesNetwork reports whether that network is the host's.
	SharesNetwork(ctx context.Context, id *mesos.ContainerID) (bool, error)
	// OpenFile and WriteFile access a file in a container with the permissions of its user. Relative paths refer to the
	// container's sandbox. The parameter sandbox is that of its executor on the host. If the path of a written file is a
	// directory, the file gets the name there.
	OpenFile(id *mesos.ContainerID, sandbox, path string) (*os.File, error)
	WriteFile(id *mesos.ContainerID, sandbox, path, name string, mode fs.FileMode, content io.Reader) error
}

// Container is an executor's container. Unavailable data is nil.
type Container struct {
	Executor   *local.LocalExecutorChanged
	Statistics *mesos.ResourceStatistics
	Status     *mesos.ContainerStatus
}

// timeout is how long to wait for data about all containers together. As in Mesos, missing data is omitted from the
// response.
const timeout = 5 * time.Second

// Running returns the containers of running executors that are selected and that a reader may view.
func (a *Agent) Running(ctx context.Context, who rights.Set, chosen func(*local.LocalExecutorChanged) bool) []Container {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var list []Container
	executors, _ := a.View.Executors(nil)
	for _, executor := range executors {
		if executor.State == "TERMINATED" || !chosen(executor) {
			continue
		}
		if owner, _ := a.View.OwnerOf(executor.ContainerId.GetValue()); !who.MayFor(rights.ViewContainer, owner) {
			continue
		}
		list = append(list, Container{Executor: variables.HideFrom(who, executor)})
	}
	// Reading a container's statistics from the kernel takes some time, so it uses all CPUs.
	var readers errgroup.Group
	readers.SetLimit(runtime.GOMAXPROCS(0))
	for i := range list {
		readers.Go(func() error {
			a.look(ctx, &list[i])
			return nil
		})
	}
	readers.Wait()
	return list
}

// others returns nested and standalone containers, if they are requested.
func (a *Agent) others(ctx context.Context, who rights.Set, asked *agentv1.Call_GetContainers) []*agentv1.Response_GetContainers_Container {
	if !asked.GetShowNested() && !asked.GetShowStandalone() {
		return nil
	}
	executors := map[string]*mesos.ExecutorInfo{} // by container ID
	running, _ := a.View.Executors(nil)
	for _, executor := range running {
		executors[executor.ContainerId.GetValue()] = executor.Executor
	}
	var list []*agentv1.Response_GetContainers_Container
	for _, id := range a.Containers.List() {
		root := view.RootOf(id)
		owner, isExecutors := a.View.OwnerOf(root.GetValue())
		switch {
		case id.GetParent() == nil && isExecutors, id.GetParent() != nil && !asked.GetShowNested():
			continue
		case isExecutors && !who.MayFor(rights.ViewContainer, owner):
			continue
		case !isExecutors && (!asked.GetShowStandalone() || !who.SeesAll(rights.ViewStandaloneContainer)):
			continue
		}
		c := Container{Executor: &local.LocalExecutorChanged{ContainerId: id, Executor: executors[root.GetValue()]}}
		a.look(ctx, &c)
		list = append(list, c.message())
	}
	return list
}

func (c Container) message() *agentv1.Response_GetContainers_Container {
	info := c.Executor.Executor
	message := &agentv1.Response_GetContainers_Container{
		FrameworkId: info.GetFrameworkId(), ExecutorId: info.GetExecutorId(),
		ContainerId: c.Executor.ContainerId, ContainerStatus: c.Status, ResourceStatistics: c.Statistics,
	}
	if info != nil {
		message.ExecutorName = info.Name
	}
	return message
}

// look gets the current status and usage of a container.
func (a *Agent) look(ctx context.Context, c *Container) {
	if statistics, err := a.Containers.Usage(ctx, c.Executor.ContainerId); err == nil {
		c.Statistics = statistics
	}
	if status, err := a.Containers.Status(ctx, c.Executor.ContainerId); err == nil {
		c.Status = status
	}
}

// lastSignal is the highest signal number on Linux.
const lastSignal = 64

// kill handles KILL_CONTAINER. When the container exits, the agent notifies the framework. As with a kill by the
// framework, the signal is sent to all processes of a command task, and to the first process of a task in a group.
func (a *Agent) kill(q *agentQuestion) {
	call := q.call.KillContainer
	id, signal := call.GetContainerId(), syscall.SIGKILL
	if call.Signal != nil {
		signal = syscall.Signal(call.GetSignal())
	}
	switch {
	case id.GetValue() == "":
		q.refusal = web.BadRequest("Failed to validate agent::Call: 'kill_container.container_id.value' must be non-empty")
	case signal < 1 || signal > lastSignal:
		q.refusal = web.BadRequest("Failed to validate agent::Call: 'kill_container.signal' is %d, and must be 1 to %d", signal, lastSignal)
	default:
		if _, err := a.Containers.Status(q.r.Context(), id); err != nil {
			q.refusal = web.Refuse(http.StatusNotFound, fmt.Sprintf("Container '%s' cannot be found (or is already killed)", id.GetValue()))
			return
		}
		q.done("kill the container", a.Containers.Kill(id, signal, id.GetParent() == nil))
	}
}

// authorize returns a refusal unless the sender of the request may make a call. As in Mesos, an executor token allows
// everything for the containers within the executor's own, and nothing else. It doesn't allow running commands as another
// user, because all processes in the container can read it.
func (a *Agent) authorize(r *http.Request, call *agentv1.Call) *web.Refusal {
	id, command := containerOf(call)
	root := view.RootOf(id)
	var owner rights.Owner
	isExecutors := false
	if id != nil {
		owner, isExecutors = a.View.OwnerOf(root.GetValue())
		access.Note(r, cmp.Or(a.executorIn(root).GetExecutor().GetExecutorId().GetValue(), root.GetValue()))
	}
	launched := owner
	launched.User = cmp.Or(command.GetUser(), owner.User)
	if who := access.Of(r); who.IsUnnamed() {
		return forbiddenUnless(id != nil && root.GetValue() == who.Container() && (launched == owner || owner.User == "root"))
	}
	name := call.GetType().String()
	if !a.Access.Allows(r, access.AgentCalls, name) {
		return forbiddenUnless(false)
	}
	if call.GetType() == agentv1.Call_ATTACH_CONTAINER_INPUT && id == root { // No launch has been logged for this input.
		access.NoteChange(r, true)
	}
	who, needed := a.Access.Rights(r, access.AgentCalls, name), agentCalls()[call.GetType()].container
	switch {
	case id == nil || len(who) == 0:
		return nil
	case !isExecutors:
		return forbiddenUnless(who.SeesAll(needed.standalone))
	}
	err := cmp.Or(who.CheckFor(needed.within, owner), who.CheckFor(needed.launches, launched))
	if err != nil && access.Of(r).IsLimited() && who.Level(owner.Group) >= rights.Viewer {
		return web.Refuse(http.StatusForbidden, err.Error())
	}
	return forbiddenUnless(err == nil)
}

// forbiddenUnless returns the refusal of Mesos, which has no text.
func forbiddenUnless(allowed bool) *web.Refusal {
	if allowed {
		return nil
	}
	return web.Refuse(http.StatusForbidden, "")
}

// containerOf returns the container that a call refers to, and the command that it contains; nil if there is none, or
// the call doesn't contain it yet.
func containerOf(call *agentv1.Call) (*mesos.ContainerID, *mesos.CommandInfo) {
	switch call.GetType() {
	case agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION:
		return call.LaunchNestedContainerSession.GetContainerId(), call.LaunchNestedContainerSession.GetCommand()
	case agentv1.Call_WAIT_CONTAINER:
		return call.WaitContainer.GetContainerId(), nil
	case agentv1.Call_WAIT_NESTED_CONTAINER:
		return call.WaitNestedContainer.GetContainerId(), nil
	case agentv1.Call_ATTACH_CONTAINER_OUTPUT:
		return call.AttachContainerOutput.GetContainerId(), nil
	case agentv1.Call_ATTACH_CONTAINER_INPUT:
		return call.AttachContainerInput.GetContainerId(), nil
	}
	call = current(call)
	switch call.GetType() {
	case agentv1.Call_LAUNCH_CONTAINER:
		return call.LaunchContainer.GetContainerId(), call.LaunchContainer.GetCommand()
	case agentv1.Call_KILL_CONTAINER:
		return call.KillContainer.GetContainerId(), nil
	case agentv1.Call_REMOVE_CONTAINER:
		return call.RemoveContainer.GetContainerId(), nil
	}
	return nil, nil
}
