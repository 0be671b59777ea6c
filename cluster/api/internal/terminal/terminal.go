// Package terminal connects browsers to shells in the containers of tasks. A page first gets a ticket with its user's credentials, and then
// sends it on a WebSocket.
package terminal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/expiring"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/rights"
)

const (
	// ticketValidity is the time in which a page must use its ticket.
	ticketValidity = 30 * time.Second
	// loginCheck is the interval at which terminals check that the user's login and permissions are still valid.
	loginCheck = 2 * time.Second
	// pingInterval detects browsers that have disappeared, and keeps proxies from closing the connection.
	pingInterval = 20 * time.Second
	// longestInput is the maximum size of a message from a browser, such as pasted text.
	longestInput = 1 << 20
)

// shell starts bash if the task has it.
var shell = []string{"sh", "-c", "if command -v bash >/dev/null 2>&1; then exec bash; fi; exec sh"}

// Rights are the permissions that a terminal requires for the user of the task.
var Rights = []rights.Action{rights.LaunchNestedSession, rights.LaunchSessionUnder, rights.AttachContainerInput}

// Server handles /terminal and /task-file on the leading master.
type Server struct {
	View   *view.OfMaster
	Access *access.Guard
	Agents *agentapi.Client

	tickets expiring.Map[string, *target]
}

// target is the container for which a ticket was issued.
type target struct {
	asked     *http.Request // for the ticket, with the user's credentials
	agent     string        // host:port
	container *mesos.ContainerID
	owner     rights.Owner // of the task
}

// ServeHTTP responds to POST with a ticket for a terminal in a running task. A WebSocket with this ticket as its first message is
// the terminal.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet, http.MethodPost) || !handler.SameOrigin(w, r) {
		return
	}
	if r.Method == http.MethodGet {
		s.open(w, r)
		return
	}
	if opened := s.findTarget(w, r); opened != nil {
		ticket := uuid.NewString()
		s.tickets.Put(ticket, opened, time.Now().Add(ticketValidity))
		web.Value(w, http.StatusOK, map[string]string{"ticket": ticket})
	}
}

// containerOf returns the container of a task; nil: it has none yet.
func containerOf(task *mesos.Task) (found *mesos.ContainerID) {
	for _, status := range task.GetStatuses() {
		if id := status.GetContainerStatus().GetContainerId(); id != nil {
			found = id
		}
	}
	return found
}

func (t *target) check(who rights.Set) error {
	for _, action := range Rights {
		if err := who.CheckFor(action, t.owner); err != nil {
			return err
		}
	}
	return nil
}

// windowSize is a text message of a browser. The first one contains the ticket. Binary messages are typed input.
type windowSize struct {
	Ticket        string
	Rows, Columns uint32
}

func (s windowSize) window() *mesos.TTYInfo {
	return &mesos.TTYInfo{WindowSize: &mesos.TTYInfo_WindowSize{Rows: &s.Rows, Columns: &s.Columns}}
}

func (s *Server) open(w http.ResponseWriter, r *http.Request) {
	web.Long(w, r)
	socket, err := websocket.Accept(w, r, nil) // which also checks the origin
	if err != nil {
		return // Accept has sent the error.
	}
	defer socket.CloseNow()
	socket.SetReadLimit(longestInput)
	first, err := readSize(r.Context(), socket, ticketValidity)
	opened, found := s.tickets.Take(first.Ticket)
	if err != nil || !found {
		socket.Close(websocket.StatusPolicyViolation, "The ticket is invalid or has expired. Reload the page.")
		return
	}
	// Canceled reads and writes close a WebSocket without a reason, so they use the context of the request.
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	browser := browserSocket{socket, r.Context()}
	go s.watch(ctx, cancel, browser, opened)
	err = s.run(ctx, cancel, browser, opened, first)
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause
	}
	reason := "The shell has exited."
	if err != nil && err.Error() != "" {
		reason = err.Error()
		reason = strings.ToUpper(reason[:1]) + strings.TrimSuffix(reason[1:], ".") + "."
	}
	const longest = 120 // The limit of WebSocket is 123 bytes.
	socket.Close(websocket.StatusNormalClosure, strings.ToValidUTF8(reason[:min(len(reason), longest)], ""))
}

func readSize(ctx context.Context, socket *websocket.Conn, timeout time.Duration) (size windowSize, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, message, err := socket.Read(ctx)
	if err == nil {
		err = json.Unmarshal(message, &size)
	}
	return size, err
}

// browserSocket is the connection to a browser, with the context of its request.
type browserSocket struct {
	*websocket.Conn
	whole context.Context
}

// watch ends a terminal when the user's login or permissions end, or the browser has disappeared.
func (s *Server) watch(ctx context.Context, cancel context.CancelCauseFunc, socket browserSocket, opened *target) {
	check, ping := time.NewTicker(loginCheck), time.NewTicker(pingInterval)
	defer check.Stop()
	defer ping.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-check.C:
			who, valid := s.Access.Again(opened.asked, "/terminal")
			if !valid {
				cancel(errors.New("your login has ended"))
			} else if err := opened.check(who); err != nil {
				cancel(errors.New("you no longer have the permission to use this terminal"))
			}
		case <-ping.C:
			alive, end := context.WithTimeout(socket.whole, pingInterval)
			if err := socket.Ping(alive); err != nil {
				cancel(err)
			}
			end()
		}
	}
}

// run runs a shell in the task until it exits or ctx ends.
func (s *Server) run(ctx context.Context, cancel context.CancelCauseFunc, socket browserSocket, opened *target, size windowSize) error {
	session := &mesos.ContainerID{Value: new(uuid.NewString()), Parent: opened.container}
	launch, err := proto.Marshal(&agentv1.Call{
		Type: agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION.Enum(),
		LaunchNestedContainerSession: &agentv1.Call_LaunchNestedContainerSession{
			ContainerId: session, Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: size.window()},
			Command: &mesos.CommandInfo{Shell: new(false), Value: &shell[0], Arguments: shell, Environment: &mesos.Environment{
				Variables: []*mesos.Environment_Variable{
					{Name: new("TERM"), Value: new("xterm-256color")},
					// Browsers send UTF-8. In the C locale, Bash takes the bytes of other characters than ASCII for commands.
					{Name: new("LC_CTYPE"), Value: new("C.UTF-8")},
				},
			}},
		},
	})
	if err != nil {
		return err
	}
	output, err := s.callAgent(ctx, opened, bytes.NewReader(launch), false)
	if err != nil {
		return err
	}
	defer output.Close()
	body, input := io.Pipe()
	defer input.Close()
	go func() {
		if answer, err := s.callAgent(ctx, opened, body, true); err == nil {
			answer.Close()
		}
		body.CloseWithError(errors.New("the shell accepts no more input"))
	}()
	go func() { cancel(sendInput(ctx, socket, input, session)) }()
	records := codec.NewRecordReader(output, longestInput)
	for {
		record, err := records.Next()
		if errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		said := &agentv1.ProcessIO{}
		if err == nil {
			err = proto.Unmarshal(record, said)
		}
		if err != nil {
			return errors.New("the connection to the agent is lost")
		}
		if data := said.GetData().GetData(); len(data) > 0 {
			if err := socket.Write(socket.whole, websocket.MessageBinary, data); err != nil {
				return err
			}
		}
	}
}

// sendInput sends the input of a browser and the size of its window to the agent. It returns the reason for its end.
func sendInput(ctx context.Context, socket browserSocket, agent io.Writer, session *mesos.ContainerID) error {
	send := func(input *agentv1.Call_AttachContainerInput) error {
		call, err := proto.Marshal(&agentv1.Call{Type: agentv1.Call_ATTACH_CONTAINER_INPUT.Enum(), AttachContainerInput: input})
		if err == nil {
			_, err = agent.Write(codec.AppendRecord(nil, call))
		}
		return err
	}
	err := send(&agentv1.Call_AttachContainerInput{Type: agentv1.Call_AttachContainerInput_CONTAINER_ID.Enum(), ContainerId: session})
	for err == nil {
		kind, message, failed := socket.Read(socket.whole)
		if failed != nil {
			return failed
		}
		said := &agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(), Data: &agentv1.ProcessIO_Data{Type: agentv1.ProcessIO_Data_STDIN.Enum(), Data: message}}
		if kind == websocket.MessageText {
			var size windowSize
			if json.Unmarshal(message, &size) != nil {
				return errors.New("the browser sent an invalid message")
			}
			said = &agentv1.ProcessIO{Type: agentv1.ProcessIO_CONTROL.Enum(), Control: &agentv1.ProcessIO_Control{
				Type: agentv1.ProcessIO_Control_TTY_INFO.Enum(), TtyInfo: size.window()}}
		} else if len(message) == 0 {
			continue // which would close the input of the shell
		}
		err = send(&agentv1.Call_AttachContainerInput{Type: agentv1.Call_AttachContainerInput_PROCESS_IO.Enum(), ProcessIo: said})
	}
	<-ctx.Done() // The output has the reason for the end.
	return nil
}

// callAgent makes a call to the agent of a terminal with the user's credentials. The body is one call, or a stream of
// them.
func (s *Server) callAgent(ctx context.Context, opened *target, body io.Reader, stream bool) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+opened.agent+"/api/v1", body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", string(web.ApplicationProtobuf))
	if stream {
		request.Header.Set("Content-Type", string(web.ApplicationRecordIO))
		request.Header.Set("Message-Content-Type", string(web.ApplicationProtobuf))
	} else {
		request.Header.Set("Accept", string(web.ApplicationRecordIO))
		request.Header.Set("Message-Accept", string(web.ApplicationProtobuf))
	}
	answer, err := s.Agents.SendFor(opened.asked, request)
	if err != nil {
		return nil, errors.New("the agent doesn't respond: " + handler.Reason(ctx, err))
	}
	if answer.StatusCode != http.StatusOK {
		defer answer.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 4096)) // An incomplete message is still useful.
		return nil, fmt.Errorf("the agent refused the terminal: %s", strings.TrimSpace(string(text)))
	}
	return answer.Body, nil
}
