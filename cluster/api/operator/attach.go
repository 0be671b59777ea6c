package operator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// defaultHeartbeat is the default interval of empty records, which prevent proxies from closing the connection of a
// command without output.
const defaultHeartbeat = 30 * time.Second

// unexecuted is an error of the command's program, with the exit status that a shell would return.
type unexecuted interface {
	error
	ExitStatus() int
}

// openSession handles LAUNCH_NESTED_CONTAINER_SESSION. The response is the output of the command, which is killed when
// the client disconnects.
func (a *Agent) openSession(q *agentQuestion) {
	w, r, call := q.w, q.r, q.call.LaunchNestedContainerSession
	q.response = nil
	id := call.GetContainerId()
	refusal := a.checkNew(r.Context(), id, call.GetCommand())
	if refusal == nil && id.GetParent() == nil {
		refusal = web.BadRequest("Failed to validate agent::Call: Expecting 'container_id.parent' to be present")
	}
	records, notAcceptable := web.NewRecords(w, r)
	if refusal == nil {
		refusal = notAcceptable
	}
	if refusal != nil {
		refusal.Send(w)
		return
	}
	web.Long(w, r)
	if err := a.Containers.Join(&local.LaunchContainer{ContainerId: id, Command: call.GetCommand(), Container: call.GetContainer()}); err != nil {
		if program, ok := errors.AsType[unexecuted](err); ok {
			w.Header().Set(calls.ExitStatusHeader, strconv.Itoa(program.ExitStatus()))
		}
		web.Refuse(http.StatusInternalServerError, "Failed to launch the container: "+err.Error()).Send(w)
		return
	}
	ended := a.awaitInBackground(r.Context(), id)
	finish, err := records.BeginPausable()
	defer finish()
	var end *local.ContainerTerminated
	if err == nil && a.stream(r.Context(), records, id) == nil {
		end = <-ended // the command may have closed its output and still be running
	}
	if end == nil {
		a.Containers.Destroy(id)
	} else if acceptsTrailers(r) {
		setWaitStatus(w, end)
	}
}

// awaitInBackground delivers the result of a container, or nil after an error. Call it before sending the output, because
// the agent can discard the result before a slow client has received all output.
func (a *Agent) awaitInBackground(ctx context.Context, id *mesos.ContainerID) <-chan *local.ContainerTerminated {
	ended := make(chan *local.ContainerTerminated, 1)
	go func() {
		end, _ := a.Containers.Await(ctx, id)
		ended <- end
	}()
	return ended
}

func acceptsTrailers(r *http.Request) bool { return r.Header.Get("TE") == "trailers" }

// setWaitStatus adds a container's wait status as a trailer, if the status is known.
func setWaitStatus(w http.ResponseWriter, end *local.ContainerTerminated) {
	if end != nil && end.GetWaitStatus() >= 0 {
		w.Header().Set(http.TrailerPrefix+calls.WaitStatusTrailer, strconv.Itoa(int(end.GetWaitStatus())))
	}
}

// attachOutput handles ATTACH_CONTAINER_OUTPUT.
func (a *Agent) attachOutput(q *agentQuestion) {
	w, r, id := q.w, q.r, q.call.AttachContainerOutput.GetContainerId()
	q.response = nil
	if _, err := a.Containers.Status(r.Context(), id); err != nil {
		notFound(id).Send(w)
		return
	}
	records, refusal := web.NewRecords(w, r)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	web.Long(w, r)
	ended := a.awaitInBackground(r.Context(), id)
	finish, err := records.BeginPausable()
	defer finish()
	if err != nil || a.stream(r.Context(), records, id) != nil {
		panic(http.ErrAbortHandler) // so that the client doesn't mistake the error for the end of the container
	}
	if acceptsTrailers(r) {
		setWaitStatus(w, <-ended)
	}
}

// stream sends the container's output and heartbeats until it exits.
func (a *Agent) stream(ctx context.Context, records *web.Records, id *mesos.ContainerID) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var mu sync.Mutex
	send := func(io *agentv1.ProcessIO) error {
		mu.Lock()
		defer mu.Unlock()
		return records.Send(io)
	}
	interval := cmp.Or(a.Heartbeat, defaultHeartbeat)
	beat := &agentv1.ProcessIO{Type: agentv1.ProcessIO_CONTROL.Enum(), Control: &agentv1.ProcessIO_Control{
		Type:      agentv1.ProcessIO_Control_HEARTBEAT.Enum(),
		Heartbeat: &agentv1.ProcessIO_Control_Heartbeat{Interval: &mesos.DurationInfo{Nanoseconds: new(int64(interval))}},
	}}
	var beating sync.WaitGroup
	defer beating.Wait()
	defer cancel(nil)
	beating.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if err := send(beat); err != nil {
					cancel(err)
				}
			}
		}
	})
	return a.Containers.Output(ctx, id, send)
}

// attachInput handles ATTACH_CONTAINER_INPUT. The request is a stream of calls, and the first one specifies the
// container.
func (a *Agent) attachInput(w http.ResponseWriter, r *http.Request, next func() (*agentv1.Call_AttachContainerInput, error)) {
	web.Long(w, r)
	first, err := next()
	leaveWith(r, err)
	switch {
	case err != nil:
		web.BadRequest("Failed to validate agent::Call: %v", err).Send(w)
		return
	case first.GetType() != agentv1.Call_AttachContainerInput_CONTAINER_ID || first.GetContainerId() == nil:
		web.BadRequest("Failed to validate agent::Call: Expecting 'attach_container_input.container_id' to be present in the first record").Send(w)
		return
	}
	id := first.GetContainerId()
	if refusal := a.authorize(r, &agentv1.Call{Type: agentv1.Call_ATTACH_CONTAINER_INPUT.Enum(), AttachContainerInput: first}); refusal != nil {
		refusal.Send(w)
		return
	}
	if _, err := a.Containers.Status(r.Context(), view.RootOf(id)); err != nil {
		notFound(id).Send(w)
		return
	}
	for {
		input, err := next()
		leaveWith(r, err)
		if errors.Is(err, io.EOF) {
			web.Empty(w, http.StatusOK)
			return
		}
		if err == nil && input.GetType() != agentv1.Call_AttachContainerInput_PROCESS_IO {
			err = calls.Invalid("Expecting 'attach_container_input.process_io' to be present")
		}
		if err != nil {
			web.BadRequest("Failed to validate agent::Call: %v", err).Send(w)
			return
		}
		if r.Context().Err() != nil {
			web.Refuse(http.StatusForbidden, "The permission has ended").Send(w)
			return
		}
		if err := a.Containers.Input(id, input.GetProcessIo()); err != nil && !a.isFinishedSession(r.Context(), id) {
			web.BadRequest("Failed to attach to the input of the container: %v", err).Send(w)
			return
		}
	}
}

// isFinishedSession reports whether a nested container doesn't run. A short command exits before its client attaches the input, which is
// then discarded like any input that the command doesn't read.
func (a *Agent) isFinishedSession(ctx context.Context, id *mesos.ContainerID) bool {
	_, err := a.Containers.Status(ctx, id)
	return err != nil && id.GetParent() != nil
}

// leaveWith handles an error while reading a record. If the client has disconnected, it aborts the request without a
// response.
func leaveWith(r *http.Request, err error) {
	if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.As(err, new(net.Error)) {
		return
	}
	// If the body ended correctly in the middle of a record, the client made a mistake and is waiting for the response.
	if _, err := r.Body.Read(make([]byte, 1)); err != io.EOF {
		panic(http.ErrAbortHandler)
	}
}

// inputs returns a function that reads the calls of such a request. ok is false for other requests.
func (a *Agent) inputs(r *http.Request) (next func() (*agentv1.Call_AttachContainerInput, error), ok bool, refusal *web.Refusal) {
	limit := a.BodyLimit
	if limit <= 0 {
		limit = web.DefaultBodyLimit
	}
	read, ok, refusal := web.ReadRecords(r, int(limit))
	return func() (*agentv1.Call_AttachContainerInput, error) {
		call := &agentv1.Call{}
		if err := read(call); err != nil {
			return nil, err
		}
		if err := calls.ValidateAgent(call); err != nil {
			return nil, err
		}
		if call.GetType() != agentv1.Call_ATTACH_CONTAINER_INPUT {
			return nil, errors.New("a stream of calls can only be ATTACH_CONTAINER_INPUT")
		}
		return call.AttachContainerInput, nil
	}, ok, refusal
}
