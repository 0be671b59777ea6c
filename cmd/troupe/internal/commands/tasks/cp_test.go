package tasks

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// An agent of Mesos has no endpoints for the inside of containers. This must not look like a container that has ended.
func TestOlderAgent(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) }))
	defer server.Close()
	to := forwardTarget{agent: cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}, container: "a"}
	if _, err := to.dial(80); err == nil || cli.IsNotFound(err) || !strings.Contains(err.Error(), "upgrade it") {
		t.Errorf("error %v", err)
	}
}

// A task whose agent is unreachable may still run.
func TestForwardWithUnreachableAgent(t *testing.T) {
	server := httptest.NewServer(nil)
	server.Close()
	output := &strings.Builder{}
	agent := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	f := &forwarding{out: output}
	for range 2 { // The master returns the same task until it notices the lost agent.
		to := &forwardTarget{agent: agent, container: "a"}
		to.task.ID = "web.1"
		f.current = to
		_, err := to.dial(80)
		f.forget(to, err)
	}
	if got := output.String(); strings.Contains(got, "has ended") || strings.Count(got, "agent "+agent.Address+" of web.1 is unreachable") != 1 {
		t.Errorf("output %q", got)
	}
}
