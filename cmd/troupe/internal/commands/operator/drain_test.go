package operator

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// `troupe drain` ends with an error if the agent is reactivated.
func TestReactivatedWhileDraining(t *testing.T) {
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("node1")}
	all := []*agent{{AgentInfo: info, Active: new(true), Version: new("1.11.0"), Pid: new("slave(1)@127.0.0.1:5051")}}
	text, err := proto.Marshal(&masterv1.Response{Type: masterv1.Response_GET_AGENTS.Enum(), GetAgents: &masterv1.Response_GetAgents{Agents: all}})
	if err != nil {
		t.Fatal(err)
	}
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(text) }))
	defer master.Close()
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	if err := awaitDrained(t.Context(), io.Discard, leader, all, false); err == nil || !strings.Contains(err.Error(), "node1 was reactivated") {
		t.Errorf("got %v", err)
	}
}

// `troupe drain` names the member that a drain waits for, and exits with 6 when the drain has failed.
func TestDrainFails(t *testing.T) {
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("node1")}
	var failed atomic.Bool
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/explain" {
			cause := map[bool]string{false: explain.DisruptionLimit, true: explain.DrainFailed}[failed.Swap(true)]
			fmt.Fprintf(w, `{"explanations": [{"reasons": [{"cause": %[1]q, "text": "text of %[1]s"}]}]}`, cause)
			return
		}
		listed := &agent{AgentInfo: info, Active: new(false), Deactivated: new(true), Version: new("1.11.0")}
		if !failed.Load() {
			listed.DrainInfo = &mesos.DrainInfo{State: mesos.DrainState_DRAINING.Enum(), Config: &mesos.DrainConfig{}}
		}
		text, _ := proto.Marshal(&masterv1.Response{Type: masterv1.Response_GET_AGENTS.Enum(), GetAgents: &masterv1.Response_GetAgents{Agents: []*agent{listed}}})
		w.Write(text)
	}))
	defer master.Close()
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	var notes strings.Builder
	err := awaitDrained(t.Context(), &notes, leader, []*agent{{AgentInfo: info}}, false)
	if cli.StatusOf(cli.ForScripts(err)) != cli.StatusNotRunning || !strings.HasPrefix(err.Error(), "agent node1: text of drain_failed") {
		t.Errorf("got %v", err)
	}
	if notes.String() != "note: agent node1: text of disruption_limit\n" {
		t.Errorf("the notes are %q", &notes)
	}
}

func TestAgentByNameOfItsHost(t *testing.T) {
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("10.0.0.3")}
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/host-names" {
			w.Write([]byte(`{"host3": "10.0.0.3"}`))
			return
		}
		text, _ := proto.Marshal(&masterv1.Response{Type: masterv1.Response_GET_AGENTS.Enum(), GetAgents: &masterv1.Response_GetAgents{RecoveredAgents: []*mesos.AgentInfo{info}}})
		w.Write(text)
	}))
	defer master.Close()
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	if chosen, err := chooseAgents(t.Context(), leader, []string{"host3"}); err != nil || hosts(chosen) != "10.0.0.3" {
		t.Errorf("got %v, %v", chosen, err)
	}
	if _, err := agentNamed(t.Context(), leader, "host4"); !cli.IsNotFound(err) {
		t.Errorf("got %v", err)
	}
}

// An unreachable agent that registers between two requests is listed once.
func TestAgentRegistersWhileListed(t *testing.T) {
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("node1")}
	var requests atomic.Int32
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isLost, agents := requests.Add(1) == 1, &masterv1.Response_GetAgents{}
		switch {
		case r.Method == http.MethodGet && isLost:
			w.Write([]byte(`{"lost_slaves": [{"id": "a", "hostname": "node1", "unreachable_time": 1}]}`))
			return
		case r.Method == http.MethodGet:
			w.Write([]byte(`{}`))
			return
		case !isLost:
			agents.Agents = []*agent{{AgentInfo: info, Active: new(true), Version: new("1.11.0")}}
		}
		text, _ := proto.Marshal(&masterv1.Response{Type: masterv1.Response_GET_AGENTS.Enum(), GetAgents: agents})
		w.Write(text)
	}))
	defer master.Close()
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	if listed, err := listedAgents(t.Context(), leader); err != nil || len(listed) != 1 || listed[0].state() != "active" {
		t.Errorf("got %v, %v", listed, err)
	}
}
