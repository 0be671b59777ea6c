package observer

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/typed"
)

// ServeMaster makes the observer respond to the requests that the master sends to a scheduler or an executor, which must be spawned
// afterwards. These actors never see the requests, so a stuck one can be observed.
//
// Call finish before the connection closes. It ends a running recording, and reports whether it has sent a rest.
func (o *Observer) ServeMaster() (finish func() bool) {
	ctx, cancel := context.WithCancelCause(context.Background())
	r := &relay{observer: o, ctx: ctx, responses: map[string]*relayedResponse{}}
	o.node.Divert(r.take)
	return func() bool {
		r.mu.Lock()
		cancel(errExits)
		running := len(r.responses) > 0
		r.mu.Unlock()
		r.serving.Wait()
		return running
	}
}

// errExits is the regular end of a recording, since executors come and go.
var errExits = errors.New("the process exits")

type relay struct {
	observer *Observer
	ctx      context.Context
	serving  sync.WaitGroup

	mu        sync.Mutex
	responses map[string]*relayedResponse // by exchange
}

// take implements live.Diversion.
func (r *relay) take(msg actors.Message) (handle func(reply func(actors.Message))) {
	var data []byte
	switch event := msg.(type) {
	case *schedulerv1.Event:
		data = event.GetMessage().GetData()
	case *executorv1.Event:
		data = event.GetMessage().GetData()
	}
	if data == nil || !observation.Is(data) {
		return nil
	}
	return func(reply func(actors.Message)) {
		if request, err := typed.Unpack[*observation.Request](data); err == nil {
			r.handle(request, reply)
		}
	}
}

func (r *relay) handle(request *observation.Request, reply func(actors.Message)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.responses[request.Exchange]
	if w == nil && request.Target != "" && r.ctx.Err() == nil {
		w = &relayedResponse{request: request, reply: reply, header: http.Header{}, status: http.StatusOK}
		w.requested = make(chan struct{}, 1)
		w.ctx, w.cancel = context.WithCancel(r.ctx)
		r.responses[request.Exchange] = w
		r.serving.Go(func() { r.serve(w) })
	}
	switch {
	case w == nil:
	case request.Cancel:
		w.cancel()
	case len(w.requested) == 0:
		w.requested <- struct{}{}
	}
}

func (r *relay) serve(w *relayedResponse) {
	defer w.cancel()
	if request, err := http.NewRequestWithContext(w.ctx, w.request.Method, w.request.Target, nil); err == nil {
		r.observer.ServeHTTP(w, request)
	}
	w.send(&observation.Part{Data: w.rest, Last: true})
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.responses, w.request.Exchange)
}

// relayedResponse is an http.ResponseWriter that sends one part for each request of the master.
type relayedResponse struct {
	ctx       context.Context
	cancel    func()
	request   *observation.Request
	reply     func(actors.Message)
	requested chan struct{}
	header    http.Header
	status    int
	rest      []byte // written after the process began to exit, when no more requests arrive
}

const (
	maxPart, maxRest = 1 << 20, 3 << 20
	// requestTimeout ends a response whose client has disappeared with its master, or whose last part was lost.
	requestTimeout = 30 * time.Second
)

var errAbandoned = errors.New("the master no longer reads the response")

func (w *relayedResponse) Header() http.Header    { return w.header }
func (w *relayedResponse) WriteHeader(status int) { w.status = status }
func (w *relayedResponse) Flush()                 {}

func (w *relayedResponse) Write(data []byte) (int, error) {
	for part := range slices.Chunk(data, maxPart) {
		select {
		case <-w.requested:
		case <-w.ctx.Done():
		case <-time.After(requestTimeout):
			w.cancel()
		}
		switch cause := context.Cause(w.ctx); {
		case cause == nil:
			w.send(&observation.Part{Data: part})
		case errors.Is(cause, errExits) && len(w.rest) < maxRest:
			w.rest = append(w.rest, part...)
		default:
			return 0, errAbandoned
		}
	}
	return len(data), nil
}

func (w *relayedResponse) send(part *observation.Part) {
	part.Exchange, part.Status = w.request.Exchange, uint32(w.status)
	data, _ := typed.Pack(part) // The exchange was decoded, so it is a valid string.
	framework := &mesos.FrameworkID{Value: &w.request.FrameworkId}
	agent, executor := &mesos.AgentID{Value: &w.request.AgentId}, &mesos.ExecutorID{Value: &w.request.ExecutorId}
	if w.request.ExecutorId == "" {
		w.reply(&schedulerv1.Call{
			Type: schedulerv1.Call_MESSAGE.Enum(), FrameworkId: framework,
			Message: &schedulerv1.Call_Message{AgentId: agent, ExecutorId: executor, Data: data},
		})
		return
	}
	w.reply(&executorv1.Call{
		Type: executorv1.Call_MESSAGE.Enum(), FrameworkId: framework, ExecutorId: executor, Message: &executorv1.Call_Message{Data: data},
	})
}
