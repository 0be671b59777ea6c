package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/rotate"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// session is a command inside a container whose standard streams are connected to a client.
type session struct {
	containerizer *Containerizer
	parent        *dockerContainer
	id            *mesos.ContainerID
	// exec is the command's ID in the engine. It is empty until the command was started.
	exec     string
	stream   client.HijackedResponse
	terminal bool
	input    container.Input
	// mu is locked while input is written or closed.
	mu sync.Mutex
	// outputTaken is true if a client reads the output. Data can be read only once.
	outputTaken atomic.Bool
	// gone is closed after the command has exited and outcome was set.
	gone    chan struct{}
	outcome *local.ContainerTerminated
}

// resultRetention is the time that the result of a session is available.
const resultRetention = time.Minute

// Join starts a command inside the container that is the parent in its ID, like container.Containerizer.
func (c *Containerizer) Join(order *local.LaunchContainer) error {
	id := order.GetContainerId()
	parent := c.find(id.GetParent())
	if parent == nil || !parent.isRunning() {
		return fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id.GetParent()))
	}
	command := order.GetCommand()
	if !command.GetShell() && len(command.GetArguments()) > 0 {
		command = proto.CloneOf(command)
		command.Arguments = command.Arguments[1:] // The engine uses the program as the first element of argv.
	}
	options, err := execOptions(command)
	if err != nil {
		return err
	}
	terminal := order.GetContainer().GetTtyInfo()
	options.AttachStdin, options.TTY, options.User = true, terminal != nil, command.GetUser()
	s := &session{containerizer: c, parent: parent, id: id, terminal: terminal != nil, gone: make(chan struct{})}
	c.mu.Lock()
	exists := c.sessions[container.Key(id)] != nil
	if !exists { // Reserve the ID first, so that a second request doesn't run its command.
		c.sessions[container.Key(id)] = s
	}
	c.mu.Unlock()
	if exists {
		return fmt.Errorf("%w: %s", container.ErrContainerExists, container.Key(id))
	}
	var exec string
	var stream client.HijackedResponse
	err = c.call(c.life, "run a command in a container", func(ctx context.Context, _ *client.Client) (err error) {
		exec, stream, err = c.exec(ctx, parent, options)
		return err
	})
	if err != nil {
		c.forgetSession(s)
		return err
	}
	c.mu.Lock()
	s.exec, s.stream, s.input = exec, stream, container.Input{Writer: stream.Conn, End: stream.CloseWrite}
	if s.terminal {
		s.input.Resize = s.resize
	}
	c.mu.Unlock()
	if err := s.resize(terminal.GetWindowSize()); err != nil {
		c.options.Log.Debug().Err(err).Str("container", container.Key(id)).Msg("failed to resize a terminal") // The command may have exited.
	}
	return nil
}

func (c *Containerizer) session(id *mesos.ContainerID) *session {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[container.Key(id)]; s != nil && s.exec != "" {
		return s
	}
	return nil
}

func (s *session) resize(size *mesos.TTYInfo_WindowSize) error {
	if size == nil {
		return nil
	}
	return s.containerizer.call(s.containerizer.life, "resize a terminal", func(ctx context.Context, api *client.Client) error {
		_, err := api.ExecResize(ctx, s.exec, client.ExecResizeOptions{Height: uint(size.GetRows()), Width: uint(size.GetColumns())})
		return err
	})
}

// Input handles a message with input for a command that was started by Join or has a pipe for it, or with a new size of its terminal.
func (c *Containerizer) Input(id *mesos.ContainerID, io *agentv1.ProcessIO) error {
	if ct := c.find(id); ct != nil && ct.pipedInput.Load() != nil {
		return ct.pipedInput.Load().Take(io)
	}
	s := c.session(id)
	if s == nil {
		return fmt.Errorf("container %s has no input stream; its input is /dev/null", container.Key(id))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.input.Take(io)
	if s.ended() {
		return nil // The command has closed its input.
	}
	return err
}

func (s *session) ended() bool {
	select {
	case <-s.gone:
		return true
	default:
		return false
	}
}

// receiver is a writer that calls each with the written data.
type receiver struct {
	kind agentv1.ProcessIO_Data_Type
	each func(*agentv1.ProcessIO) error
}

func (r receiver) Write(data []byte) (int, error) {
	return len(data), r.each(&agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(), Data: &agentv1.ProcessIO_Data{Type: r.kind.Enum(), Data: data}})
}

// Output calls each with new output of a command or a container until it exits.
func (c *Containerizer) Output(ctx context.Context, id *mesos.ContainerID, each func(*agentv1.ProcessIO) error) error {
	stdout, stderr := receiver{agentv1.ProcessIO_Data_STDOUT, each}, receiver{agentv1.ProcessIO_Data_STDERR, each}
	if s := c.session(id); s != nil {
		return s.copyOutputTo(ctx, stdout, stderr)
	}
	ct := c.find(id)
	if ct == nil {
		return fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id))
	}
	log, err := c.logs(ctx, ct, client.ContainerLogsOptions{Follow: true, Tail: "0"})
	if err != nil {
		return err
	}
	defer log.Close()
	_, err = stdcopy.StdCopy(stdout, stderr, log)
	return err
}

func (s *session) copyOutputTo(ctx context.Context, stdout, stderr io.Writer) error {
	if s.outputTaken.Swap(true) {
		return errors.New("another client is already reading the output")
	}
	defer context.AfterFunc(ctx, s.stream.Close)()
	defer s.stream.Close()
	var err error
	if s.terminal {
		_, err = io.Copy(stdout, s.stream.Reader)
	} else {
		_, err = stdcopy.StdCopy(stdout, stderr, s.stream.Reader)
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		s.containerizer.signalExec(s.exec, syscall.SIGKILL) // The output can no longer be delivered.
	}
	s.finish()
	return err
}

// destroy kills the command. If no client reads its output, destroy also waits for its end.
func (s *session) destroy() {
	s.containerizer.signalExec(s.exec, syscall.SIGKILL)
	if !s.outputTaken.Swap(true) {
		s.stream.Close()
		s.finish()
	}
}

// finish waits until a command whose output has ended exits, and keeps the result for a while.
func (s *session) finish() {
	c := s.containerizer
	end := &local.ContainerTerminated{ContainerId: s.id, WaitStatus: unknownStatus}
	found, err := c.awaitExec(c.life, s.exec, func(found client.ExecInspectResult) bool { return !found.Running })
	if err != nil {
		end.Message = err.Error()
	} else {
		end.WaitStatus = int32(found.ExitCode&0xff) << 8
		s.parent.forgetExec(s.exec)
	}
	s.outcome = end
	close(s.gone)
	time.AfterFunc(resultRetention, func() { c.forgetSession(s) })
}

func (c *Containerizer) forgetSession(s *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions[container.Key(s.id)] == s { // Another session can have the same ID after Remove.
		delete(c.sessions, container.Key(s.id))
	}
}

// Await blocks until a container or command has terminated, and returns the result.
func (c *Containerizer) Await(ctx context.Context, id *mesos.ContainerID) (*local.ContainerTerminated, error) {
	var gone chan struct{}
	var outcome **local.ContainerTerminated // set when gone is closed
	if s := c.session(id); s != nil {
		gone, outcome = s.gone, &s.outcome
	} else if ct := c.find(id); ct != nil {
		gone, outcome = ct.gone, &ct.outcome
	} else {
		return nil, fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id))
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-gone:
	}
	if *outcome == nil {
		return nil, fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id)) // The launch failed.
	}
	return *outcome, nil
}

// Remove deletes the result of a command. Containers of tasks can't be removed, because they belong to their executors.
func (c *Containerizer) Remove(id *mesos.ContainerID) error {
	s := c.session(id)
	switch {
	case s == nil:
		return fmt.Errorf("container %s belongs to an executor and is removed by garbage collection", container.Key(id))
	case !s.ended():
		return fmt.Errorf("container %s is still running", container.Key(id))
	}
	c.forgetSession(s)
	return nil
}

// directory is the runtime directory of a container.
type directory string

const (
	stateFile   = "state"
	writtenFile = "written"
)

// state contains information about a started container.
type state struct {
	// ID is the container's ID in the engine.
	ID string `json:"id"`
	// PID is the ID of the first process.
	PID uint32 `json:"pid"`
	// StopSignal is the stop signal of the image.
	StopSignal string `json:"stop_signal,omitempty"`
	// Digest is that of the image in its registry; empty if it is unknown.
	Digest string `json:"digest,omitempty"`
	// Remove means that the container is removed immediately after it has exited.
	Remove bool `json:"remove,omitempty"`
	// Addresses contains the IP addresses of the container. It is empty for the host network.
	Addresses []string `json:"addresses,omitempty"`
	Network   string   `json:"network,omitempty"`
	// Rotation contains the limits of the output files.
	Rotation []rotate.Limits `json:"rotation,omitempty"`
	// Hostname is only for agents of 0.4.0, which otherwise give the container's ID to the later instances of its app.
	Hostname string `json:"hostname,omitempty"`
}

func (d directory) state() (s state, err error) {
	err = host.ReadJSON(d.file(stateFile), &s)
	return s, err
}

func (d directory) file(name string) string { return filepath.Join(string(d), name) }

func (d directory) remove() error {
	return errors.Join(os.RemoveAll(d.secretsInSharedMemory()), os.RemoveAll(string(d)))
}

// ErrUnattended means that Docker containers of this agent are running, but the agent doesn't support Docker.
var ErrUnattended = errors.New("the Docker containers of this agent are still running")

// CheckUnattended returns an error if Docker containers of the previous agent are running. Call it in an agent without
// Docker.
func CheckUnattended(runtimeDir string) error {
	entries, _ := os.ReadDir(filepath.Join(runtimeDir, "docker"))
	for _, entry := range entries {
		at := directory(filepath.Join(runtimeDir, "docker", entry.Name()))
		if started, err := at.state(); err == nil && started.runs() {
			return fmt.Errorf("%w, such as %s%s\nStart it with --containerizers=docker,mesos, and with --recover=cleanup to destroy them",
				ErrUnattended, namePrefix, entry.Name())
		}
	}
	return nil
}

// runs reports whether the container's first process is running. It doesn't need the engine, because the process's
// cgroup contains the container's ID.
func (s state) runs() bool {
	groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", s.PID))
	return err == nil && s.ID != "" && strings.Contains(string(groups), s.ID)
}
