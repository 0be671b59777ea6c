package tasks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// A session in a container requires two requests: the response of one contains the output, and the body of the other
// one the input. Both are streams of records.

const inRecords = "application/recordio"

// execSession connects to a command in a container.
type execSession struct {
	agent          cli.Endpoint
	id             *mesos.ContainerID
	input          io.Reader // nil means no input
	stdout, stderr io.Writer
	// redraw: the command has been running for some time, and must redraw its screen.
	redraw bool
	// confirm makes talk end its request after the input, so that the response confirms the delivery.
	confirm bool
	// gone notifies others that the agent has disconnected; it can be nil.
	gone *inputStop
	// lookUp returns the leading master's error for a request of the task. run needs it to recognize a revocation.
	lookUp func(context.Context) error
	task   string
}

// inputStop stops sending input to an agent and waits until this has taken effect. Later input is kept for the next
// agent.
type inputStop struct{ stop atomic.Pointer[func()] }

func (h *inputStop) now() {
	if stop := h.stop.Load(); stop != nil {
		(*stop)()
	}
}

// newExecSession returns a session for a new command in the container of a task, without input.
func newExecSession(leader cli.Endpoint, framework, task string, agent cli.Endpoint, container *mesos.ContainerID) execSession {
	return execSession{
		agent: agent, id: &mesos.ContainerID{Value: new(uuid.NewString()), Parent: container}, stdout: os.Stdout, stderr: os.Stderr, task: task,
		lookUp: func(ctx context.Context) error {
			_, err := leader.FindTasks(ctx, framework, task)
			return err
		},
	}
}

var (
	errInput        = errors.New("the command was stopped, because its input is incomplete")
	errDisconnected = errors.New("lost connection to the agent")
)

// run returns the exit status of the command.
func (s execSession) run(ctx context.Context, program []string, hasTerminal bool) (int, error) {
	launch := &agentv1.Call_LaunchNestedContainerSession{
		ContainerId: s.id, Command: &mesos.CommandInfo{Shell: new(false), Value: &program[0], Arguments: program},
	}
	var screen *terminal.Raw
	if hasTerminal {
		var err error
		if screen, err = takeScreen(); err != nil {
			return 0, err
		}
		defer screen.Restore()
		launch.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: sizeOfScreen()}}
		launch.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: new("TERM"), Value: new(os.Getenv("TERM"))}}}
	}
	// Closing the output stops the command, which must not take a failure of its input for the end.
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	output, err := converse(ctx, s.agent, &agentv1.Call{
		Type: agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION.Enum(), LaunchNestedContainerSession: launch,
	})
	if isUnavailable(err) {
		return 0, sandbox.AgentOutage{Err: err}
	} else if err != nil {
		return 0, err
	}
	defer output.Close()
	go s.talk(ctx, screen, typed(ctx, s.input, func(err error) {
		abort(fmt.Errorf("%w: %w", errInput, err))
	}))
	err = copyOutput(output, s.stdout, s.stderr)
	if cause := context.Cause(ctx); errors.Is(cause, errInput) {
		return 0, cause
	}
	status := 0
	if err == nil {
		status, err = s.exitStatus(ctx, output.response.Trailer)
	}
	if refused, _ := errors.AsType[agentRefusal](err); refused.status == http.StatusUnauthorized || refused.status == http.StatusForbidden {
		if isRevocation(err, s.lookUp(ctx)) {
			err = accessEnded(s.task, err)
		}
	}
	if isOutage(err) {
		return 0, sandbox.AgentOutage{Err: err, Started: true}
	}
	return status, err
}

// exitStatus uses the trailer of the output only if the result has expired during a pause of the reader. An agent that is
// stopping can also send one, for a command that it has killed.
func (s execSession) exitStatus(ctx context.Context, trailer http.Header) (int, error) {
	status, err := endOf(ctx, s.agent, s.id)
	if refused, _ := errors.AsType[agentRefusal](err); refused.status == http.StatusNotFound {
		if sent, ok := statusInTrailer(trailer); ok {
			return sent, nil
		}
	}
	return status, err
}

// statusInTrailer returns the exit status that follows a container's output, if the agent has sent one.
func statusInTrailer(trailer http.Header) (status int, ok bool) {
	sent, err := strconv.ParseInt(trailer.Get(calls.WaitStatusTrailer), 10, 32)
	return shellStatus(int32(sent)), err == nil
}

// isOutage reports whether a call failed because its agent was lost or unavailable.
func isOutage(err error) bool {
	return errors.Is(err, errDisconnected) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*url.Error)) || isUnavailable(err)
}

// isUnavailable reports whether a call had no effect because its agent is down or still starting. A restarted agent also refuses
// valid credentials until it reaches a master.
func isUnavailable(err error) bool {
	refused, _ := errors.AsType[agentRefusal](err)
	failure, isOfNetwork := errors.AsType[*net.OpError](err)
	return isOfNetwork && failure.Op == "dial" || refused.status == http.StatusServiceUnavailable || refused.status == http.StatusUnauthorized
}

// talk sends typed input and changes of the screen size to the command until the agent closes the connection.
func (s execSession) talk(ctx context.Context, screen *terminal.Raw, typed <-chan []byte) error {
	over := make(chan error, 1)
	body, calls := io.Pipe()
	send := func(input *agentv1.Call_AttachContainerInput) {
		payload, err := proto.Marshal(&agentv1.Call{Type: agentv1.Call_ATTACH_CONTAINER_INPUT.Enum(), AttachContainerInput: input})
		if err == nil {
			_, err = calls.Write(codec.AppendRecord(nil, payload))
		}
		if err != nil {
			calls.CloseWithError(err)
		}
	}
	say := func(io *agentv1.ProcessIO) {
		send(&agentv1.Call_AttachContainerInput{Type: agentv1.Call_AttachContainerInput_PROCESS_IO.Enum(), ProcessIo: io})
	}
	go func() {
		header := http.Header{"Content-Type": {inRecords}, "Message-Content-Type": {cli.InProtobuf}}
		_, err := builtin.Agent(s.agent, header).Call(ctx, http.MethodPost, "/api/v1", body, nil)
		body.CloseWithError(errors.Join(errors.New("command closed its standard input"), err))
		over <- err
	}()
	send(&agentv1.Call_AttachContainerInput{Type: agentv1.Call_AttachContainerInput_CONTAINER_ID.Enum(), ContainerId: s.id})
	resize := func(size *mesos.TTYInfo_WindowSize) {
		say(&agentv1.ProcessIO{Type: agentv1.ProcessIO_CONTROL.Enum(), Control: &agentv1.ProcessIO_Control{
			Type: agentv1.ProcessIO_Control_TTY_INFO.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: size}}})
	}
	if s.redraw {
		// Full-screen programs redraw when the size changes.
		size := sizeOfScreen()
		resize(&mesos.TTYInfo_WindowSize{Rows: new(size.GetRows() + 1), Columns: new(size.GetColumns() + 1)})
		time.Sleep(50 * time.Millisecond) // The program must notice the first change.
		resize(size)
	}
	const heartbeat = 30 * time.Second
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			calls.Close()
			return ctx.Err()
		case err := <-over:
			return err
		case data := <-typed: // empty at the end of the input
			say(&agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(),
				Data: &agentv1.ProcessIO_Data{Type: agentv1.ProcessIO_Data_STDIN.Enum(), Data: data}})
			if s.confirm && len(data) == 0 {
				calls.Close()
			}
		case <-screen.Resized():
			resize(sizeOfScreen())
		case <-beat.C:
			say(&agentv1.ProcessIO{Type: agentv1.ProcessIO_CONTROL.Enum(), Control: &agentv1.ProcessIO_Control{
				Type:      agentv1.ProcessIO_Control_HEARTBEAT.Enum(),
				Heartbeat: &agentv1.ProcessIO_Control_Heartbeat{Interval: &mesos.DurationInfo{Nanoseconds: new(int64(heartbeat))}}}})
		}
	}
}

// talkOn sends input to a task, whose terminal survives the agent, and continues with the restarted agent.
func (s execSession) talkOn(ctx context.Context, screen *terminal.Raw) {
	pieces := typed(ctx, s.input, func(error) {}) // The task continues without this terminal.
	for ctx.Err() == nil {
		// Input is kept here while the agent is unavailable.
		known, err := converse(ctx, s.agent, attachOutput(s.id))
		if err == nil {
			known.Close()
			talking, stop := context.WithCancel(ctx)
			over := make(chan struct{})
			if s.gone != nil {
				s.gone.stop.Store(new(func() { stop(); <-over }))
			}
			go func() { // The output stream notices a failed agent immediately. The input stream would only notice it with the next character, which would be lost.
				endOf(talking, s.agent, s.id)
				stop()
			}()
			s.talk(talking, screen, pieces)
			stop()
			close(over)
		}
		sleep.For(ctx, taskoutput.RemoteInterval)
	}
}

func attachOutput(container *mesos.ContainerID) *agentv1.Call {
	return &agentv1.Call{Type: agentv1.Call_ATTACH_CONTAINER_OUTPUT.Enum(),
		AttachContainerOutput: &agentv1.Call_AttachContainerOutput{ContainerId: container}}
}

// typed returns the input in parts, ending with an empty one. If it can't be read, failed is called instead.
func typed(ctx context.Context, input io.Reader, failed func(error)) <-chan []byte {
	pieces := make(chan []byte)
	go func() {
		for {
			buffer, n, err := make([]byte, 16<<10), 0, io.EOF
			if input != nil {
				n, err = input.Read(buffer)
			}
			if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, syscall.EBADF) { // nohup provides an input that can't be read.
				failed(err)
				return
			}
			if n > 0 || err != nil {
				select {
				case pieces <- buffer[:n]:
				case <-ctx.Done():
					return
				}
			}
			if err != nil && n == 0 {
				return
			}
		}
	}()
	return pieces
}

// unexecuted reports that the container has no such program, or can't execute it, with the exit status that a shell
// would use.
type unexecuted struct {
	error
	status int
}

// agentRefusal is a response of an agent with an error status of HTTP.
type agentRefusal struct {
	error
	status int
}

// responseBody is the body of a response. The trailer is known after its end.
type responseBody struct {
	io.ReadCloser
	response *http.Response
}

// converse makes a call to an agent whose response lasts as long as a container, or arrives when the container has
// ended. A failed agent is detected through the connection.
func converse(ctx context.Context, e cli.Endpoint, call *agentv1.Call) (*responseBody, error) {
	body, err := proto.Marshal(call)
	if err != nil {
		return nil, err
	}
	// Agents of Mesos reject Message-Accept if the answer is a single message, which they prefer if Accept allows it.
	header := http.Header{"Content-Type": {cli.InProtobuf}, "Accept": {cli.InProtobuf}}
	if call.GetType() != agentv1.Call_WAIT_CONTAINER {
		header.Set("Accept", inRecords)
		header.Set("Message-Accept", cli.InProtobuf)
		header.Set("TE", "trailers")
	}
	response, err := builtin.Agent(e, header).Open(ctx, http.MethodPost, "/api/v1", body)
	refused := rest.Refusal(err)
	if err == nil {
		return &responseBody{response.Body, response}, nil
	} else if refused == nil {
		return nil, fmt.Errorf("connect to agent %s: %w", e.Address, err)
	}
	reason := refused.Text()
	if status, err := strconv.Atoi(refused.Header.Get(calls.ExitStatusHeader)); err == nil {
		return nil, unexecuted{errors.New(reason), status}
	}
	if refused.StatusCode == http.StatusForbidden {
		reason = strings.TrimRight(reason, ".") + cli.HostCredentialHint()
	}
	return nil, agentRefusal{errors.New(reason), refused.StatusCode}
}

// copyOutput writes the output of a container until it has ended.
func copyOutput(from io.Reader, stdout, stderr io.Writer) error {
	const longest = 32 << 20
	records := codec.NewRecordReader(from, longest)
	for {
		record, err := records.Next()
		if errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errDisconnected, err)
		}
		said := &agentv1.ProcessIO{}
		if err := proto.Unmarshal(record, said); err != nil {
			return err
		}
		out := stdout
		if said.GetData().GetType() == agentv1.ProcessIO_Data_STDERR {
			out = stderr
		}
		if _, err := out.Write(said.GetData().GetData()); err != nil {
			return err
		}
	}
}
