package slurm

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/messages/calls"
)

// response is that of a master; without a status, the connection fails with err.
type response struct {
	status int
	body   string
	code   string
	err    error
}

func (r response) RoundTrip(*http.Request) (*http.Response, error) {
	if r.err != nil {
		return nil, r.err
	}
	w := httptest.NewRecorder()
	w.Header().Set(calls.CodeHeader, r.code)
	w.WriteHeader(r.status)
	w.WriteString(r.body)
	return w.Result(), nil
}

func TestStepWaitsForNextLeader(t *testing.T) {
	task := func(state string) response {
		return response{status: http.StatusOK, body: `{"tasks": [{"id": "t", "framework_id": "f", "state": "` + state + `"}]}`}
	}
	failover := []response{
		{err: os.ErrDeadlineExceeded}, {err: io.EOF}, {status: http.StatusUnauthorized, code: calls.CodeNoLeader},
		{status: http.StatusServiceUnavailable}, {status: http.StatusOK, body: `{"tasks": []}`},
	}
	for want, last := range map[string]response{
		"": task("TASK_RUNNING"), "has ended": task("TASK_KILLED"), "Not authorized": {status: http.StatusForbidden}, "i/o timeout": failover[0],
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			err := awaitTask(t.Context(), func() (batchjobs.Client, error) {
				client := &http.Client{Transport: last}
				if asked++; asked <= len(failover) {
					client.Transport = failover[asked-1]
				}
				return batchjobs.Client{Leader: cli.Endpoint{Access: cli.Access{Scheme: "http", Client: client}, Address: "127.0.0.1:5050"}}, nil
			}, "f", "t")
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || last.err == nil && asked != len(failover)+1 {
				t.Errorf("got %v after %d requests, want %q", err, asked, want)
			}
		})
	}
}
