package api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// The tasks and executors of other frameworks than Marathon and Chronos have variables in more places. ops may view
// everything, but not run tasks, so their values are hidden.
func TestVariablesOfTasksAreHidden(t *testing.T) {
	environment := &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: new("DB_PASSWORD"), Value: new("classified")},
		{Name: new("TOKEN"), Type: mesos.Environment_Variable_SECRET.Enum(), Secret: &mesos.Secret{Value: &mesos.Secret_Value{Data: []byte("classified")}}},
	}}
	task := sightTask("task", "alice", 0, mesos.TaskState_TASK_RUNNING)
	task.GetTask().Task.HealthCheck = &mesos.HealthCheck{Command: &mesos.CommandInfo{Environment: environment}}
	task.GetTask().Task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{
		Image: new("db"), Parameters: []*mesos.Parameter{{Key: new("env"), Value: new("DB_PASSWORD=classified")}},
	}}
	executor := &local.MasterFact{Fact: &local.MasterFact_ExecutorAdded{ExecutorAdded: &local.ExecutorAdded{AgentId: agentID(0), Executor: &mesos.ExecutorInfo{
		ExecutorId: &mesos.ExecutorID{Value: new("executor")}, FrameworkId: frameworkID(0), Command: &mesos.CommandInfo{Environment: environment},
	}}}}
	m := sightMaster(t)
	events := m.view.Subscribe()
	defer events.Close()
	m.View().Receive(nil, m.config.Actor, &local.MasterViewChanged{Facts: []*local.MasterFact{task, executor}})
	added, err := events.Next(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	check := func(what, text string, sees bool) {
		t.Helper()
		if !strings.Contains(text, "DB_PASSWORD") || strings.Contains(text, "classified") != sees {
			t.Errorf("%s, with permission %v: %s", what, sees, text)
		}
	}
	limited := m.config.Access.Authorizer
	for _, authorizer := range []access.Authorizer{nil, limited, nil} { // Neither may get the cached responses of the other.
		m.config.Access.Authorizer = authorizer
		for _, path := range []string{"/state", "/frameworks", "/tasks"} {
			check(path, string(bodyOf(t, request(m, http.MethodGet, path, "", "Authorization", as("ops")))), authorizer == nil)
		}
		for _, call := range []string{"GET_STATE", "GET_TASKS", "GET_EXECUTORS"} {
			for _, media := range []string{"application/json", "application/x-protobuf"} {
				response := request(m, http.MethodPost, "/api/v1", `{"type":"`+call+`"}`, "Authorization", as("ops"), "Content-Type", "application/json", "Accept", media)
				check(call+" as "+media, string(bodyOf(t, response)), authorizer == nil)
			}
		}
	}
	// Where only changes require authentication, as on a host with the packages, the values do, too.
	open := NewMaster(MasterConfig{Access: &access.Guard{Group: access.MasterEndpoints, Authenticators: map[access.Realm][]access.Authenticator{
		access.ReadWrite: m.config.Access.Authenticators[access.ReadWrite],
	}}})
	open.View().Receive(nil, m.config.Actor, &local.MasterViewChanged{Facts: append(sightFacts(), task)})
	check("/state without credentials", string(bodyOf(t, request(open, http.MethodGet, "/state", ""))), false)
	check("/state with credentials", string(bodyOf(t, request(open, http.MethodGet, "/state", "", "Authorization", as("ops")))), true)
	for sees, who := range map[bool]rights.Set{true: nil, false: {{Action: rights.RunTask.ACL}}} {
		check("TASK_ADDED", string(added.To(who).Encoded(view.InJSON, func(e *view.Event) []byte { return []byte(e.Fact.String()) })), sees)
	}
}
