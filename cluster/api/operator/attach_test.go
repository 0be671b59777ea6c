package operator

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// silent is a container without output, which exits after some time.
type silent struct {
	Containers
	lasts time.Duration
}

func (silent) Status(context.Context, *mesos.ContainerID) (*mesos.ContainerStatus, error) {
	return nil, nil
}

func (s silent) Output(context.Context, *mesos.ContainerID, func(*agentv1.ProcessIO) error) error {
	hosttest.Advance(s.lasts)
	return nil
}

func (silent) Await(context.Context, *mesos.ContainerID) (*local.ContainerTerminated, error) {
	return &local.ContainerTerminated{}, nil
}

// Heartbeats keep proxies from closing connections without data.
func TestHeartbeatsOfSilentContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := httptest.NewRecorder()
		const interval = 7 * time.Second // --http_heartbeat_interval
		agent := &Agent{Heartbeat: interval, Containers: silent{lasts: interval*2 + time.Second}}
		agent.attachOutput(&agentQuestion{w: answer, r: httptest.NewRequest("POST", "/api/v1", nil), call: &agentv1.Call{
			AttachContainerOutput: &agentv1.Call_AttachContainerOutput{ContainerId: &mesos.ContainerID{Value: new("c")}},
		}})
		records := codec.NewRecordReader(answer.Body, 1<<20)
		for n := range 2 {
			record, err := records.Next()
			said := &agentv1.ProcessIO{}
			if err == nil {
				err = codec.UnmarshalJSON(record, said)
			}
			if err != nil || said.GetControl().GetType() != agentv1.ProcessIO_Control_HEARTBEAT ||
				said.GetControl().GetHeartbeat().GetInterval().GetNanoseconds() != int64(interval) {
				t.Errorf("record %d: %v, %v", n, said, err)
			}
		}
		if _, err := records.Next(); err != io.EOF {
			t.Errorf("after two heartbeats: %v", err)
		}
	})
}

// If a client disconnects in the middle of a record, there is no response. If it is still waiting, it receives an
// error.
func TestInterruptedInput(t *testing.T) {
	const half = "100\n{"
	send := func(body io.Reader) (answer *httptest.ResponseRecorder, aborted any) {
		answer = httptest.NewRecorder()
		r := httptest.NewRequest("POST", "/api/v1", body)
		r.Header.Set("Content-Type", "application/recordio")
		r.Header.Set("Message-Content-Type", "application/json")
		agent := &Agent{}
		next, _, _ := agent.inputs(r)
		defer func() { aborted = recover() }()
		agent.attachInput(answer, r, next)
		return answer, nil
	}
	answer, aborted := send(io.MultiReader(strings.NewReader(half), iotest.ErrReader(io.ErrUnexpectedEOF)))
	if aborted != http.ErrAbortHandler || answer.Body.Len() > 0 {
		t.Errorf("to a disconnected client: %v %q", aborted, answer.Body)
	}
	if answer, aborted := send(strings.NewReader(half)); aborted != nil || answer.Code != http.StatusBadRequest {
		t.Errorf("to a waiting client: %v, status %d", aborted, answer.Code)
	}
}

// briefCommand prints something and exits at once. Its result expires after a minute.
type briefCommand struct {
	silent
	began time.Time
}

func (briefCommand) Join(*local.LaunchContainer) error { return nil }
func (briefCommand) Destroy(*mesos.ContainerID)        {}

func (briefCommand) Output(_ context.Context, _ *mesos.ContainerID, each func(*agentv1.ProcessIO) error) error {
	return each(&agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum()})
}

func (c briefCommand) Await(context.Context, *mesos.ContainerID) (*local.ContainerTerminated, error) {
	if time.Since(c.began) > time.Minute {
		return nil, errors.New("unknown container")
	}
	return &local.ContainerTerminated{WaitStatus: 3 << 8}, nil
}

// pausedClient accepts no data before a time.
type pausedClient struct {
	*httptest.ResponseRecorder
	until    time.Time
	deadline atomic.Pointer[time.Time]
}

func (c *pausedClient) SetWriteDeadline(at time.Time) error {
	c.deadline.Store(&at)
	return nil
}

func (c *pausedClient) Write(data []byte) (int, error) {
	for ; time.Now().Before(c.until); hosttest.Advance(time.Second) {
		if deadline := c.deadline.Load(); !deadline.IsZero() && time.Now().After(*deadline) {
			return 0, os.ErrDeadlineExceeded
		}
	}
	return c.ResponseRecorder.Write(data)
}

// A client that pauses gets the output and the exit status of its command, unless it loses its permission meanwhile.
func TestSessionWaitsForPausedClient(t *testing.T) {
	for permitted, want := range map[time.Duration]string{time.Hour: "768", time.Minute: ""} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), permitted)
			defer cancel()
			r := httptest.NewRequestWithContext(ctx, "POST", "/api/v1", nil)
			r.Header.Set("TE", "trailers")
			client := &pausedClient{ResponseRecorder: httptest.NewRecorder(), until: time.Now().Add(10 * time.Minute)}
			client.SetWriteDeadline(time.Now().Add(web.WriteTimeout)) // as for every request
			agent := &Agent{Heartbeat: time.Hour, Containers: briefCommand{began: time.Now()}}
			agent.openSession(&agentQuestion{w: client, r: r, call: &agentv1.Call{LaunchNestedContainerSession: &agentv1.Call_LaunchNestedContainerSession{
				ContainerId: &mesos.ContainerID{Value: new("c"), Parent: &mesos.ContainerID{Value: new("p")}}, Command: &mesos.CommandInfo{},
			}}})
			if got := client.Result().Trailer.Get(calls.WaitStatusTrailer); got != want || (client.Body.Len() > 0) != (want != "") {
				t.Errorf("permitted for %v: got the output %q and the status %q", permitted, client.Body, got)
			}
		})
	}
}

// The output of a task ends with its exit status, even if the agent has forgotten the container by then.
func TestAttachedOutputEndsWithStatus(t *testing.T) {
	for accepted, want := range map[string]string{"trailers": "768", "": ""} {
		synctest.Test(t, func(t *testing.T) {
			r := httptest.NewRequestWithContext(t.Context(), "POST", "/api/v1", nil)
			r.Header.Set("TE", accepted)
			client := &pausedClient{ResponseRecorder: httptest.NewRecorder(), until: time.Now().Add(10 * time.Minute)}
			client.SetWriteDeadline(time.Now().Add(web.WriteTimeout))
			agent := &Agent{Heartbeat: time.Hour, Containers: briefCommand{began: time.Now()}}
			agent.attachOutput(&agentQuestion{w: client, r: r, call: &agentv1.Call{
				AttachContainerOutput: &agentv1.Call_AttachContainerOutput{ContainerId: &mesos.ContainerID{Value: new("c")}},
			}})
			if got := client.Result().Trailer.Get(calls.WaitStatusTrailer); got != want || client.Body.Len() == 0 {
				t.Errorf("TE: %q: got the output %q and the status %q", accepted, client.Body, got)
			}
		})
	}
}
