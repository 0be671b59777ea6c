package e2e

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// Commands only request the data they need, since the complete state of a cluster with a million tasks takes too long.
func TestRequiredArguments(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("shop"))
	s.launch(s.offer(), shellTask(t, "web", "echo hello; exec sleep 1000"))
	s.expect("web", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)

	asked := &questions{}
	behind := reverseproxy.To(&url.URL{Scheme: "http", Host: master.address})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.add(r)
		behind.ServeHTTP(w, r)
	}))
	defer front.Close()
	place := "--master=" + strings.TrimPrefix(front.URL, "http://")
	eventually(t, "the task has produced output", func() error {
		if sandboxFile(t, s, agents[0], "web", "stdout") == "" {
			return errors.New("nothing yet")
		}
		return nil
	})
	for command, want := range map[string]string{
		"ps": "web", "ps --long": "web", "cat web": "hello", "tail --follow=false web": "hello", "logs web": "hello", "files ls web": "stdout",
		"resolve": master.address,
	} {
		if got := troupe(t, nil, append(strings.Fields(command), place)...); got.status != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("troupe %s: %v", command, got)
		}
	}
	if len(asked.list) == 0 {
		t.Error("there was no request")
	}
	for _, question := range asked.list {
		if strings.Contains(question, "state") || strings.Contains(question, "STATE") {
			t.Errorf("the command requested the complete state: %s", question)
		}
	}
}

// questions records the requests to a master: paths or types of calls.
type questions struct {
	mu   sync.Mutex
	list []string
}

func (q *questions) add(r *http.Request) {
	question := r.URL.Path
	if question == "/api/v1" {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		call := &masterv1.Call{}
		if proto.Unmarshal(body, call) == nil {
			question = call.GetType().String()
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, question)
}
