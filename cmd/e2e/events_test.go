package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// picture is the state known to a subscriber of the operator API: objects and their states.
type picture map[string]string

func (p picture) take(state *masterv1.Response_GetState) {
	for _, agent := range state.GetGetAgents().GetAgents() {
		p["agent "+agent.GetAgentInfo().GetId().GetValue()] = "registered"
	}
	for _, framework := range state.GetGetFrameworks().GetFrameworks() {
		p["framework "+framework.GetFrameworkInfo().GetId().GetValue()] = fmt.Sprint("active: ", framework.GetActive())
	}
	tasks := state.GetGetTasks()
	for _, list := range [][]*mesos.Task{tasks.GetCompletedTasks(), tasks.GetUnreachableTasks(), tasks.GetTasks()} {
		for _, task := range list {
			p["task "+task.GetTaskId().GetValue()] = task.GetState().String()
		}
	}
}

func (p picture) hear(event *masterv1.Event) {
	switch event.GetType() {
	case masterv1.Event_SUBSCRIBED:
		p.take(event.GetSubscribed().GetGetState())
	case masterv1.Event_AGENT_ADDED:
		p["agent "+event.GetAgentAdded().GetAgent().GetAgentInfo().GetId().GetValue()] = "registered"
	case masterv1.Event_AGENT_REMOVED:
		delete(p, "agent "+event.GetAgentRemoved().GetAgentId().GetValue())
	case masterv1.Event_FRAMEWORK_ADDED:
		framework := event.GetFrameworkAdded().GetFramework()
		p["framework "+framework.GetFrameworkInfo().GetId().GetValue()] = fmt.Sprint("active: ", framework.GetActive())
	case masterv1.Event_FRAMEWORK_UPDATED:
		framework := event.GetFrameworkUpdated().GetFramework()
		p["framework "+framework.GetFrameworkInfo().GetId().GetValue()] = fmt.Sprint("active: ", framework.GetActive())
	case masterv1.Event_FRAMEWORK_REMOVED:
		delete(p, "framework "+event.GetFrameworkRemoved().GetFrameworkInfo().GetId().GetValue())
	case masterv1.Event_TASK_ADDED:
		task := event.GetTaskAdded().GetTask()
		p["task "+task.GetTaskId().GetValue()] = task.GetState().String()
	case masterv1.Event_TASK_UPDATED:
		p["task "+event.GetTaskUpdated().GetStatus().GetTaskId().GetValue()] = event.GetTaskUpdated().GetState().String()
	}
}

// watchEvents subscribes to a master, and returns a function that reads the next event.
func watchEvents(t *testing.T, master *daemon, media string) func() (*masterv1.Event, error) {
	t.Helper()
	call := encode(t, media, &masterv1.Call{Type: masterv1.Call_SUBSCRIBE.Enum()})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+master.address+"/api/v1", bytes.NewReader(call))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", media)
	request.Header.Set("Accept", media)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		t.Fatalf("SUBSCRIBE: %s", response.Status)
	}
	records := codec.NewRecordReader(response.Body, 16<<20)
	return func() (*masterv1.Event, error) {
		record, err := records.Next()
		if err != nil {
			return nil, err
		}
		event := &masterv1.Event{}
		return event, decode(media, record, event)
	}
}

// Applying all events results in the same state as GET_STATE. If the leader stops, the stream ends, and the next leader
// sends the complete state again.
func TestOperatorEvents(t *testing.T) {
	t.Parallel()
	e := elect(t, zktest.Start(t, 1), 3, 1)
	leader := e.leader()
	for _, media := range []string{inJSON, inProtobuf} {
		next, known := watchEvents(t, leader, media), picture{}
		s := subscribe(t, leader, media, devInfo("watched"))
		for i, script := range []string{"true", "exit 1"} {
			id := fmt.Sprintf("%s-%d", media[len("application/"):], i)
			s.launch(s.offer(), shellTask(t, id, script))
			s.expect(id, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING,
				[]mesos.TaskState{mesos.TaskState_TASK_FINISHED, mesos.TaskState_TASK_FAILED}[i])
		}
		s.simple(schedulerv1.Call_TEARDOWN)
		for removed := false; !removed; {
			event, err := next()
			if err != nil {
				t.Fatal(err)
			}
			known.hear(event)
			removed = event.GetType() == masterv1.Event_FRAMEWORK_REMOVED
		}
		if told := stateOf(t, leader); !maps.Equal(known, told) {
			t.Errorf("%s: by events: %v\nby GET_STATE: %v", media, known, told)
		}
	}

	next := watchEvents(t, leader, inJSON)
	before := stateOf(t, leader)
	leader.kill(syscall.SIGKILL)
	for err := error(nil); err == nil; {
		_, err = next()
	}
	successor := e.awaitAgents(1)
	event, err := watchEvents(t, successor, inJSON)()
	if err != nil {
		t.Fatal(err)
	}
	after := picture{}
	after.hear(event)
	for what, state := range before {
		if state == "registered" && after[what] != state {
			t.Errorf("the next leader does not know %s", what)
		}
	}
}

// stateOf requests the current state.
func stateOf(t *testing.T, master *daemon) picture {
	t.Helper()
	status, body := post(t, "http://"+master.address+"/api/v1", inProtobuf, encode(t, inProtobuf, &masterv1.Call{Type: masterv1.Call_GET_STATE.Enum()}))
	response := &masterv1.Response{}
	if err := decode(inProtobuf, []byte(body), response); status != http.StatusOK || err != nil {
		t.Fatalf("GET_STATE: %d, %v", status, err)
	}
	p := picture{}
	p.take(response.GetGetState())
	return p
}
