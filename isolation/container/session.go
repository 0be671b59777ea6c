package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// session connects a client with the standard streams of a command.
type session struct {
	// input is a pipe or a terminal. A terminal is also the output.
	input    *os.File
	terminal bool
	// mu is locked while input is written or closed.
	mu      sync.Mutex
	outputs map[agentv1.ProcessIO_Data_Type]*os.File
	// outputTaken is true if a client reads the output. Data can be read only once.
	outputTaken atomic.Bool
}

// openSession creates a terminal if info is set, otherwise pipes. The terminal is created in the devpts file system of
// the process pid. The caller closes the command's end of the streams.
func openSession(info *mesos.TTYInfo, owner *host.Account, pid int) (*session, streams, error) {
	if info != nil {
		return openTerminal(info, owner, pid)
	}
	s := &session{outputs: map[agentv1.ProcessIO_Data_Type]*os.File{}}
	standard := make(streams, 3)
	var errs [3]error
	standard[0], s.input, errs[0] = os.Pipe()
	s.outputs[agentv1.ProcessIO_Data_STDOUT], standard[1], errs[1] = os.Pipe()
	s.outputs[agentv1.ProcessIO_Data_STDERR], standard[2], errs[2] = os.Pipe()
	err := errors.Join(errs[:]...)
	for _, pipe := range standard { // Only their owner can open them as /dev/stdout.
		if err == nil {
			err = owner.Own(pipe)
		}
	}
	if err != nil {
		s.close()
		standard.close()
		return nil, nil, err
	}
	return s, standard, nil
}

func openTerminal(info *mesos.TTYInfo, owner *host.Account, pid int) (*session, streams, error) {
	screen, terminal, err := newTerminal(pid, info, owner)
	if err != nil {
		return nil, nil, err
	}
	s := &session{input: screen, terminal: true, outputs: map[agentv1.ProcessIO_Data_Type]*os.File{agentv1.ProcessIO_Data_STDOUT: screen}}
	return s, streams{terminal, terminal, terminal}, nil
}

func (s streams) close() {
	for _, file := range s {
		file.Close() // Errors because of nil or already closed files can be ignored.
	}
}

// close closes the streams, which unblocks all readers and writers.
func (s *session) close() {
	s.input.Close()
	s.closeOutputs()
}

// closeOutputs leaves a pipe for input open. The command would take its end for that of complete data, and could commit
// half of a dump before it is killed.
func (s *session) closeOutputs() {
	for _, output := range s.outputs { // any order
		output.Close()
	}
}

// commandEnded closes the pipe for input. A terminal may still have output.
func (s *session) commandEnded() {
	if s != nil && !s.terminal {
		s.input.Close()
	}
}

// take handles a message with input or a new terminal size.
func (s *session) take(io *agentv1.ProcessIO) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	input := Input{Writer: s.input, End: s.input.Close}
	if s.terminal {
		input.Resize = func(size *mesos.TTYInfo_WindowSize) error { return resize(s.input, size) }
	}
	err := input.Take(io)
	if errors.Is(err, unix.EPIPE) || errors.Is(err, os.ErrClosed) {
		return nil // The command has closed its input.
	}
	return err
}

// copyOutputTo calls each with the output of the command until the command exits. Calls don't overlap.
func (s *session) copyOutputTo(ctx context.Context, each func(*agentv1.ProcessIO) error) error {
	if s.outputTaken.Swap(true) {
		return errors.New("another client is already reading the output")
	}
	defer s.closeOutputs()
	defer context.AfterFunc(ctx, s.closeOutputs)()
	var mu sync.Mutex
	var readers sync.WaitGroup
	var failed error
	for kind, output := range s.outputs { // any order: they are read in parallel
		readers.Go(func() {
			err := copyOutput(output, func(data []byte) error {
				mu.Lock()
				defer mu.Unlock()
				return each(dataOf(kind, data))
			})
			if err != nil {
				s.closeOutputs() // Stop the other reader too, because each doesn't accept more data.
				mu.Lock()
				defer mu.Unlock()
				failed = errors.Join(failed, err)
			}
		})
	}
	readers.Wait()
	return errors.Join(ctx.Err(), failed)
}

func dataOf(kind agentv1.ProcessIO_Data_Type, data []byte) *agentv1.ProcessIO {
	return &agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(), Data: &agentv1.ProcessIO_Data{Type: kind.Enum(), Data: data}}
}

// copyOutput calls each with the data of a stream until the stream ends. A terminal reports EIO after all processes
// have closed it.
func copyOutput(from io.Reader, each func(data []byte) error) error {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			if err := each(buffer[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, unix.EIO) || errors.Is(err, os.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Join starts a command inside the container that is the parent in its ID, for debugging. Mesos calls this a debug
// container. Input and Output give access to its standard streams. The command is killed when the agent exits. Join
// blocks until the command was started.
func (c *Containerizer) Join(order *local.LaunchContainer) error {
	parentPID := c.firstProcess(order.GetContainerId().GetParent())
	if parentPID == 0 {
		return fmt.Errorf("container %s has no process, so that no command can join it", Key(order.GetContainerId().GetParent()))
	}
	at, inMemory := c.commandDirectory(order.GetContainerId())
	ct, err := c.registerAt(at, order)
	if err != nil {
		if inMemory {
			at.remove()
		}
		return err
	}
	ct.markStartedByAPI()
	if err := ct.join(parentPID); err != nil {
		ct.discard(err)
		return err
	}
	go c.spare.renew()
	go func() {
		ct.supervise()
		time.AfterFunc(resultRetention, func() { c.Remove(ct.id) }) // Otherwise results of frequent commands would accumulate.
	}()
	return nil
}

func (ct *container) join(parentPID int) error {
	if err := ct.enter(Preparing); err != nil {
		return err
	}
	parent, err := ct.containerizer.find(ct.id.GetParent())
	if err != nil {
		return err
	}
	spec, err := parent.specForCommand(parentPID)
	if err != nil {
		return fmt.Errorf("inspect the container to join: %w", err)
	}
	spec.Directory, spec.BootID, spec.DieWithAgent = string(ct.directory), ct.containerizer.bootID, true
	ct.spec = spec
	if err := setUser(spec, ct.order.GetCommand().GetUser()); err != nil {
		return err
	}
	if err := setCommand(spec, ct.order.GetCommand()); err != nil {
		return err
	}
	ct.removeLeftover()
	if err := ct.directory.create(ct.order); err != nil {
		return fmt.Errorf("record the container: %w", err)
	}
	terminal := ct.order.GetContainer().GetTtyInfo()
	spec.Terminal = terminal != nil
	spec.Lingers = !spec.Terminal && parent.awaitsFilters() // The tasks of srun are such commands.
	session, standard, err := openSession(terminal, ownerOf(spec), parentPID)
	if err != nil {
		return err
	}
	defer standard.close()
	started, err := ct.containerizer.spare.start(spec, standard)
	if err != nil {
		session.close()
		return err
	}
	ct.preserveExitFile(started)
	ct.containerizer.mu.Lock()
	ct.running, ct.session, ct.state = started, session, Running
	destroyed := ct.destroyed
	ct.containerizer.mu.Unlock()
	if err := ct.isolate(started); err != nil {
		session.close()
		return err
	}
	if destroyed {
		ct.kill()
	}
	return nil
}

// setUser sets another user if the command specifies one. The command still gets no capabilities that the container
// lacks.
func setUser(spec *shim.Spec, name string) error {
	if name == "" {
		return nil
	}
	account, err := host.LookUp(name)
	if err != nil || !spec.SwitchUser {
		return err // An agent without root privileges can't switch users.
	}
	if account == nil {
		account = &host.Account{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	}
	spec.UID, spec.GID, spec.Groups = account.UID, account.GID, account.Groups
	return nil
}

// setCommand sets the program, which is a file in the container, and adds the variables of the command to the
// environment.
func setCommand(spec *shim.Spec, info *mesos.CommandInfo) error {
	added, err := command.Variables(info.GetEnvironment())
	if err != nil {
		return err
	}
	launch := Launch{Spec: spec}
	for _, variable := range added {
		name, value, _ := strings.Cut(variable, "=")
		launch.SetVariable(name, value)
	}
	switch {
	case info.GetValue() == "":
		return errors.New("the command has no value: there is no program to execute")
	case info.GetShell():
		spec.Path, spec.Arguments = "/bin/sh", []string{"sh", "-c", info.GetValue()}
	default:
		spec.Path, spec.Arguments = info.GetValue(), command.Arguments(info)
	}
	return nil
}
