package actorapi

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/observation"
)

const (
	firstTimeout = 5 * time.Second
	// laterTimeout is a multiple of the interval of a recording's heartbeats.
	laterTimeout = 30 * time.Second
)

var errDisconnected = errors.New("the process is disconnected from the master")

// exchange reads the response of a process. It asks for one part at a time, so a slow client fills no queue.
type exchange struct {
	ctx       context.Context
	server    *Server
	messenger actors.Messenger
	id        string
	framework string
	process   view.Process

	parts chan *observation.Part
	part  *observation.Part // the last one
	data  []byte            // its unread data
}

// open sends a request, and waits for the first part of the response.
func (s *Server) open(ctx context.Context, framework string, process view.Process, method, target string) (_ *exchange, err error) {
	if process.Disconnected {
		return nil, errDisconnected
	}
	const requestedAndLast = 2
	e := &exchange{
		ctx: ctx, server: s, id: rand.Text(), framework: framework, process: process,
		parts: make(chan *observation.Part, requestedAndLast),
	}
	if e.messenger, err = s.Messenger.Open(observation.Receiver(e.id), e); err != nil {
		return nil, err
	}
	e.send(&observation.Request{Method: method, Target: target})
	if err := e.await(firstTimeout); err != nil {
		e.close()
		return nil, err
	}
	return e, nil
}

// Receive implements actors.Adapter. It drops parts that weren't requested.
func (e *exchange) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	if part, ok := msg.(*observation.Part); ok {
		select {
		case e.parts <- part:
		default:
		}
	}
}

func (e *exchange) send(request *observation.Request) {
	request.Exchange, request.FrameworkId = e.id, e.framework
	request.AgentId, request.ExecutorId = e.process.AgentID, e.process.ExecutorID
	e.messenger.Send(e.server.Actor, request)
}

func (e *exchange) await(timeout time.Duration) error {
	for waited := time.Duration(0); waited < timeout; waited += firstTimeout {
		select {
		case e.part = <-e.parts:
			e.data = e.part.Data
			return nil
		case <-e.ctx.Done():
			return e.ctx.Err()
		case <-time.After(firstTimeout):
		}
		if e.server.View.FrameworkInfo(e.framework) == nil {
			return errors.New("the framework has ended")
		}
	}
	return fmt.Errorf("the process hasn't responded within %v", timeout)
}

// Read implements io.Reader.
func (e *exchange) Read(buffer []byte) (int, error) {
	for len(e.data) == 0 {
		if e.part.Last {
			return 0, io.EOF
		}
		e.send(&observation.Request{})
		if err := e.await(laterTimeout); err != nil {
			return 0, err
		}
	}
	n := copy(buffer, e.data)
	e.data = e.data[n:]
	return n, nil
}

func (e *exchange) close() {
	if !e.part.GetLast() {
		e.send(&observation.Request{Cancel: true})
	}
	e.messenger.Close()
}
