package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/cluster/webui"
	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// The size of the large cluster.
const manyAgents, manyTasks, manyFrameworks = 10_000, 100_000, 20

// large starts the API of a master whose agents and tasks only exist in its view.
func large(t *testing.T) (address string, tell func(facts ...*local.MasterFact)) {
	t.Helper()
	node := apitest.NewNode(apitest.Answer(http.StatusAccepted, ""))
	master := api.NewMaster(api.MasterConfig{
		Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Fallback: webui.Handler(),
	})
	tell = func(facts ...*local.MasterFact) {
		master.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: facts})
	}
	info := &mesos.MasterInfo{Id: new("M"), Ip: new(uint32(0)), Port: new(uint32(5050)), Hostname: new("localhost"), Pid: new("master@" + apitest.Address)}
	facts := []*local.MasterFact{{Fact: &local.MasterFact_Master{Master: &local.MasterChanged{Master: info, Leader: info, Recovered: true}}}}
	for i := range manyFrameworks {
		facts = append(facts, &local.MasterFact{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
			Framework: &mesos.FrameworkInfo{Id: frameworkNumber(i), Name: new(fmt.Sprintf("framework-%d", i)), User: new("root"), Roles: []string{"*"}},
			Active:    true, Connected: true, RegisteredTime: 1.7e9,
		}}})
	}
	total := amounts(t, "cpus:16;mem:65536;disk:1000000;ports:[31000-32000]")
	for i := range manyAgents {
		facts = append(facts, &local.MasterFact{Fact: &local.MasterFact_Agent{Agent: &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: agentNumber(i), Hostname: new(fmt.Sprintf("host-%05d.example.com", i)), Port: new(int32(5051)), Resources: total},
			Pid:   fmt.Sprintf("agent(1)@10.0.%d.%d:5051", i>>8, i&255), Version: "1.12.0", Connected: true, Active: true, RegisteredTime: 1.7e9, Total: total,
		}}})
	}
	for i := range manyTasks {
		facts = append(facts, manyTask(i, mesos.TaskState_TASK_RUNNING))
	}
	tell(facts...)
	server := httptest.NewServer(master)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), tell
}

func agentNumber(i int) *mesos.AgentID {
	return &mesos.AgentID{Value: new(fmt.Sprintf("6f3f1f0e-6a3c-4f6e-9e63-0d6f6f9f1f4a-S%d", i))}
}

func frameworkNumber(i int) *mesos.FrameworkID {
	return &mesos.FrameworkID{Value: new(fmt.Sprintf("6f3f1f0e-6a3c-4f6e-9e63-0d6f6f9f1f4a-%04d", i))}
}

// needed contains the resources of each task.
var needed = sync.OnceValue(func() []*mesos.Resource {
	list, err := resources.ParseList("cpus:0.5;mem:256", "*")
	if err != nil {
		panic(err) // a constant text
	}
	for _, resource := range list {
		resource.AllocationInfo = &mesos.Resource_AllocationInfo{Role: new("*")}
	}
	return list
})

// manyTask returns the i-th task, in a state reported by an executor.
func manyTask(i int, state mesos.TaskState) *local.MasterFact {
	id := &mesos.TaskID{Value: new(fmt.Sprintf("service-%06d", i))}
	status := &mesos.TaskStatus{
		TaskId: id, State: state.Enum(), Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), AgentId: agentNumber(i % manyAgents),
		ExecutorId: &mesos.ExecutorID{Value: id.Value}, Timestamp: new(1.7e9 + float64(i)), Uuid: fmt.Appendf(nil, "%016d", i),
		ContainerStatus: &mesos.ContainerStatus{ContainerId: &mesos.ContainerID{Value: new(fmt.Sprintf("0d6f6f9f-6a3c-4f6e-9e63-%012d", i))}},
	}
	return &local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{Status: status, Task: &mesos.Task{
		Name: new(fmt.Sprintf("service %d", i)), TaskId: id, FrameworkId: frameworkNumber(i % manyFrameworks), AgentId: status.AgentId,
		State: state.Enum(), Resources: needed(), User: new("root"), Statuses: []*mesos.TaskStatus{status},
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new("team"), Value: new("payments")}}},
	}}}}
}

// TestWebUIWithLargeCluster opens the pages with a hundred thousand tasks: the totals and the newest tasks appear
// before all others are loaded, all can be found, only the first ones become elements, and the browser needs little
// memory.
func TestWebUIWithLargeCluster(t *testing.T) {
	hosttest.Slow(t, "webui")
	// Not parallel, since it loads the machine.
	address, tell := large(t)
	address, release := holdBack(t, address, "/state-rows")
	address, releaseTroubles := holdBack(t, address, "/trouble") // The totals don't wait for it, either.
	b := openBrowser(t)                                          // It ends first and closes the event stream, for which the server would wait.
	b.must("Page.navigate", map[string]any{"url": "http://" + address + "/"}, nil)
	b.awaitText("10,000 hosts active", "100,000 tasks running", "CPUs 50,000 of 160,000")
	b.visit("#/tasks")
	b.awaitText("Newest tasks 100", "service 99999", "Loading all tasks…")
	release()
	releaseTroubles()
	b.awaitText("Live", "Active tasks 100,000", "service 99999", "Show more (99,900 remaining)")

	task, framework, agent := "service 67890", frameworkNumber(67890%manyFrameworks).GetValue(), agentNumber(67890%manyAgents).GetValue()
	for _, page := range []struct {
		address string
		shown   []string
	}{
		{"#/", []string{"framework-19\tactive\t5,000 tasks", ".example.com\tactive"}},
		{"#/tasks?active-tasks=67890", []string{"Active tasks 1 of 100,000", task}},
		{"#/tasks?active-tasks.by=Task", []string{"service 0\t", "service 99\t"}},
		{"#/search?for=service-067890", []string{"Tasks 1", task}},
		{"#/search?for=host-07890", []string{"Hosts 1", "Tasks 10", task}},
		{"#/tasks/" + framework + "/service-067890", []string{"Task " + task, "History 1", "host-07890.example.com"}},
		{"#/agents", []string{"Registered agents 10,000", "Show more (9,900 remaining)"}},
		{"#/agents?registered-agents=host-07890", []string{"Registered agents 1 of 10,000", "5 / 16"}},
		{"#/agents/" + agent, []string{"Host host-07890.example.com", "Active tasks 10", task}},
		{"#/frameworks", []string{"Registered frameworks 20", "5,000"}},
		{"#/frameworks/" + framework, []string{"Framework framework-10", "Active tasks 5,000"}},
		{"#/roles", []string{"Active roles 1", "50,000"}},
		{"#/offers", []string{"Outstanding offers 0"}},
		{"#/maintenance", []string{"No scheduled or current maintenance"}},
	} {
		b.visit(page.address)
		b.awaitText(page.shown...)
		if n, err := strconv.Atoi(b.eval("document.querySelectorAll('main *').length")); err != nil || n > 5000 {
			t.Errorf("%s has %d elements, %v", page.address, n, err)
		}
	}

	b.visit("#/tasks?active-tasks=67890")
	b.awaitText(task, "running")
	tell(manyTask(67890, mesos.TaskState_TASK_KILLING))
	b.awaitText(task, "killing")

	if heap, process := b.memory(); heap > 60 || process > 150 {
		t.Errorf("the page keeps %d MB of objects, and its process has %d MB of memory", heap, process)
	}
}

// holdBack returns another address of a server, at which the responses for a path wait until they are released.
func holdBack(t *testing.T, address, path string) (held string, release func()) {
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	to := reverseproxy.To(&url.URL{Scheme: "http", Host: address})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == path {
			<-released
		}
		to.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Cleanup(release)
	return server.Listener.Addr().String(), release
}
