package operator

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/codec"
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
