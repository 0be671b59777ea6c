package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/outputfiles"
)

// This file contains the operations of the agent's API, which executors don't use.

// Start launches a container without an executor, either a nested or a standalone one. Its result is kept until it is
// removed or its parent terminates. When the agent exits, a standalone container continues, and a nested one continues
// if its parent does. Start blocks until the container is running, and returns false if the ID is already in use.
func (c *Containerizer) Start(order *local.LaunchContainer) (bool, error) {
	order = proto.CloneOf(order)
	id, sandbox := order.GetContainerId(), c.options.WorkDir
	order.Checkpoint = true
	c.mu.Lock()
	if parent := c.containers[Key(id.GetParent())]; parent != nil {
		sandbox, order.User, order.Checkpoint = parent.order.GetSandbox(), parent.order.GetUser(), parent.order.GetCheckpoint()
	} else if id.GetParent() != nil {
		c.mu.Unlock()
		return false, fmt.Errorf("%w: %s", ErrUnknownContainer, Key(id.GetParent()))
	}
	c.mu.Unlock()
	order.Sandbox = filepath.Join(sandbox, containersFolder, id.GetValue())
	if user := order.GetCommand().GetUser(); user != "" {
		order.User = user
	}
	order.Environment = &mesos.Environment{Variables: append([]*mesos.Environment_Variable{{Name: new("MESOS_SANDBOX"), Value: &order.Sandbox}},
		order.GetCommand().GetEnvironment().GetVariables()...)}
	ct, err := c.register(order)
	if errors.Is(err, ErrContainerExists) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	launched := make(chan error, 1)
	ct.markStartedByAPI()
	go ct.launch(func(_ uint32, err error) { launched <- err }, nil)
	return true, <-launched
}

// isStandalone reports whether Start has launched the container without a parent.
func (ct *container) isStandalone() bool {
	return ct.id.GetParent() == nil && filepath.Base(filepath.Dir(ct.order.GetSandbox())) == containersFolder
}

func (ct *container) markStartedByAPI() {
	ct.containerizer.mu.Lock()
	defer ct.containerizer.mu.Unlock()
	ct.startedByAPI = true
}

// Await blocks until a container has terminated, and returns the result. Unlike Wait, it doesn't replace other waiting
// functions.
func (c *Containerizer) Await(ctx context.Context, id *mesos.ContainerID) (*local.ContainerTerminated, error) {
	ct, err := c.find(id)
	if err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-ct.gone:
	}
	if ct.outcome == nil {
		return nil, fmt.Errorf("%w: %s", ErrUnknownContainer, ct.key) // The launch failed.
	}
	return ct.outcome, nil
}

func (c *Containerizer) find(id *mesos.ContainerID) (*container, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ct := c.containers[Key(id)]; ct != nil {
		return ct, nil
	}
	return nil, fmt.Errorf("%w: %s", ErrUnknownContainer, Key(id))
}

// Order returns the order of a container, without the values of secrets; nil if it is unknown.
func (c *Containerizer) Order(id *mesos.ContainerID) *local.LaunchContainer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ct := c.containers[Key(id)]; ct != nil {
		return ct.order
	}
	return nil
}

// List returns the IDs of all containers that have not terminated, including nested ones.
func (c *Containerizer) List() []*mesos.ContainerID {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []*mesos.ContainerID
	for _, key := range slices.Sorted(maps.Keys(c.containers)) {
		if ct := c.containers[key]; ct.outcome == nil {
			ids = append(ids, ct.id)
		}
	}
	return ids
}

// Remove deletes the result and the sandbox of a terminated container that was started by Start or Join. Unknown
// containers are ignored. For a running container, Remove returns an error.
func (c *Containerizer) Remove(id *mesos.ContainerID) error {
	ct, err := c.find(id)
	if err != nil {
		return nil
	}
	c.mu.Lock()
	ended, startedByAPI, closed := ct.end != nil, ct.startedByAPI, c.closed
	c.mu.Unlock()
	switch {
	case closed:
		return nil
	case !startedByAPI:
		return fmt.Errorf("container %s belongs to an executor and is removed by garbage collection", ct.key)
	case !ended:
		return fmt.Errorf("container %s is still running", ct.key)
	}
	ct.sandboxUsed()
	ct.removeDirectory()
	ct.unregister()
	if ct.order.GetSandbox() == "" {
		return nil
	}
	return ct.removeSandbox()
}

// removeSandbox deletes the sandbox. It doesn't follow links in the outermost sandbox, because tasks could have created them.
func (ct *container) removeSandbox() error {
	outermost, nested := taskfiles.Outermost(ct.order.GetSandbox())
	parent, err := taskfiles.OpenRoot(outermost, filepath.Dir(nested), inroot.Refuse)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer parent.Close()
	return parent.RemoveAll(filepath.Base(nested))
}

// Input sends input to a command that was started by Join, or that has a terminal or a pipe for input.
func (c *Containerizer) Input(id *mesos.ContainerID, io *agentv1.ProcessIO) error {
	ct, err := c.find(id)
	if err != nil {
		return err
	}
	if session := c.sessionOf(ct); session != nil {
		return session.take(io)
	}
	if piped := ct.pipedInput.Load(); piped != nil {
		return piped.take(io)
	}
	return ct.sendTerminalInput(io)
}

func (c *Containerizer) sessionOf(ct *container) *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.session
}

// Output calls each with new output of a container until the container terminates.
func (c *Containerizer) Output(ctx context.Context, id *mesos.ContainerID, each func(*agentv1.ProcessIO) error) error {
	ct, err := c.find(id)
	if err != nil {
		return err
	}
	if session := c.sessionOf(ct); session != nil {
		return session.copyOutputTo(ctx, each)
	}
	return ct.followFiles(ctx, each)
}

// followFiles reads new data from the container's output files, which can be rotated.
func (ct *container) followFiles(ctx context.Context, each func(*agentv1.ProcessIO) error) error {
	sandbox, err := taskfiles.OpenSandbox(ct.order.GetSandbox())
	if err != nil {
		return err
	}
	defer sandbox.Close()
	names := map[agentv1.ProcessIO_Data_Type]string{agentv1.ProcessIO_Data_STDOUT: "stdout", agentv1.ProcessIO_Data_STDERR: "stderr"}
	files := map[agentv1.ProcessIO_Data_Type]*os.File{}
	defer func() {
		for _, file := range files { // any order
			file.Close()
		}
	}()
	for kind, name := range names { // any order: the streams are independent
		file, err := openOutput(sandbox, name)
		if errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("container %s has no output files", ct.key)
		}
		if err != nil {
			return err
		}
		files[kind] = file
		end, err := file.Seek(0, io.SeekEnd)
		if err == nil && ct.order.GetContainer().GetTtyInfo() != nil {
			// Include the last output of a terminal, such as a prompt that was written earlier.
			const screenful = 4096
			_, err = file.Seek(max(0, end-screenful), io.SeekStart)
		}
		if err != nil {
			return err
		}
	}
	interval := 50 * time.Millisecond
	if ct.order.GetContainer().GetTtyInfo() != nil {
		interval = 10 * time.Millisecond // Users expect an immediate echo of their input.
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ended := false; ; {
		for kind, name := range names { // any order: the streams are independent
			for rotated := true; rotated; {
				next := openNext(sandbox, name, files[kind]) // Before reading, so that the rest of a full file is read.
				err := copyOutput(files[kind], func(data []byte) error { return each(dataOf(kind, data)) })
				if rotated = next != nil; rotated {
					files[kind].Close()
					files[kind] = next
				}
				if err != nil {
					return err
				}
			}
		}
		if ended {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ct.gone:
			ended = true // Read the remaining output.
		case <-tick.C:
		}
	}
}

// openOutput refuses a link, since a client that may read the output may not be allowed to read its target.
func openOutput(sandbox *os.Root, name string) (*os.File, error) {
	if info, err := sandbox.Lstat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("the task has replaced its file %s with a link or another special file", name)
	}
	return sandbox.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// openNext opens the file that continues a rotated output: stdout.1 after stdout.2, and stdout after stdout.1. It returns
// nil if current is the latest file. If current was removed, it opens the oldest file.
func openNext(sandbox *os.Root, name string, current *os.File) (next *os.File) {
	own, err := current.Stat()
	if err != nil {
		return nil
	}
	for n, missing := 0, 0; missing < 2 && n <= outputfiles.MaxFiles; n++ { // During a rotation, one name is missing.
		path := name
		if n > 0 {
			path = fmt.Sprint(name, ".", n)
		}
		file, err := openOutput(sandbox, path)
		if err != nil {
			missing++
			continue
		}
		missing = 0
		if info, err := file.Stat(); err == nil && os.SameFile(info, own) {
			file.Close()
			return next
		}
		next.Close() // It can be nil.
		next = file
	}
	return next
}
