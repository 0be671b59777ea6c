package explain

import (
	"maps"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
)

func TestListedNames(t *testing.T) {
	agent := func(id, hostname, ip, machine string) *local.AgentChanged {
		fact := agentFact(id)
		fact.Agent.Hostname, fact.Pid, fact.Host = &hostname, "agent(1)@"+ip+":5051", &routing.HostReport{Machine: machine}
		return fact
	}
	w := newWorld(t,
		agent("S1", "10.0.0.1", "10.0.0.1", ""),
		agent("S2", "host2", "10.0.0.2", "renamed"),
		agent("S3", "localhost", "127.0.0.1", "single"),
		// Two machines have one name, and a third has that of another agent.
		agent("S4", "10.0.0.4", "10.0.0.4", "debian"), agent("S5", "10.0.0.5", "10.0.0.5", "debian"), agent("S6", "10.0.0.6", "10.0.0.6", "host2"),
		&local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S7")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "10.0.0.7"},
	)
	h := &Explainer{View: w.view, JoinedAt: func(ip string) string { return map[string]string{"10.0.0.1": "host1", "10.0.0.7": "host7"}[ip] }}
	want := map[string]string{"host1": "10.0.0.1", "10.0.0.2": "host2", "single": "localhost", "127.0.0.1": "localhost", "host7": "10.0.0.7"}
	if got := h.snapshot(nil).listedNames(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The reporter's text stays as it is, and only the hosts in the problem's field get their names.
func TestProblemsNameTheirHosts(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{{
		Kind: "app_failing", Severity: trouble.Severity_WARNING, Hosts: []string{"10.0.0.2"},
		Summary: "it fails", Text: "it fails: no route to 10.0.0.1", Output: "no route to 10.0.0.1",
	}}
	w := newWorld(t, marathon)
	w.troubles(led)
	names := map[string]string{"10.0.0.1": "web", "10.0.0.2": "db"}
	all := (&Troubles{Explainer: &Explainer{View: w.view, JoinedAt: func(ip string) string { return names[ip] }}}).All(t.Context())
	if len(all) != 1 || all[0].Summary != "marathon: it fails [db at 10.0.0.2]" || all[0].Text != "marathon: it fails: no route to 10.0.0.1 [db at 10.0.0.2]" {
		t.Errorf("got %v", all)
	}
}
