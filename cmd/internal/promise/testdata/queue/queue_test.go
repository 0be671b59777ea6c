package queue_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/examples/queue"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

var (
	self   = actors.PID{Name: "framework", Address: "10.0.0.9:0"}
	master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}
	store  = actors.PID{Name: "store", Address: "10.0.0.9:0"}
	client = actors.PID{Name: "client", Address: "10.0.0.9:0"}
)

// stage simulates the master, the store and the clients of a queue.
type stage struct {
	*testing.T
	rt     *actortest.Runtime
	offers int
	// entries are the stored entries. The store answers immediately unless it is slow.
	entries map[string]*local.Entry
	slow    bool
	unsaid  []actors.Message
}

func open(t *testing.T, entries map[string]*local.Entry) *stage {
	s := &stage{T: t, entries: entries}
	s.begin()
	return s
}

// begin starts the queue, or restarts it.
func (s *stage) begin() string {
	config := &local.FrameworkConfig{
		Info: &mesos.FrameworkInfo{User: new("root"), Name: new("queue")}, MasterPid: master.Text(), StorePid: store.Text(),
	}
	s.rt = actortest.New(self, framework.New(config, queue.New("")))
	s.play(s.rt.Start())
	return s.event(&schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum(), Subscribed: &schedulerv1.Event_Subscribed{
		FrameworkId: &mesos.FrameworkID{Value: new("F")}, HeartbeatIntervalSeconds: new(1e6),
	}})
}

func (s *stage) event(event *schedulerv1.Event) string { return s.play(s.rt.Receive(master, event)) }

// play handles the effects of the queue and returns those that others than the store can see: "LAUNCH a.0 b.0",
// "DECLINE", "200 a waiting", …
func (s *stage) play(effects actortest.Effects) string {
	var seen []string
	for len(effects) > 0 {
		effect := effects[0]
		effects = effects[1:]
		switch msg := effect.Msg.(type) {
		case *local.FetchEntries:
			fetched := &local.EntriesFetched{}
			for _, entry := range s.entries { // any order: the queue sorts its jobs
				fetched.Entries = append(fetched.Entries, entry)
			}
			effects = append(effects, s.rt.Receive(store, fetched)...)
		case *local.StoreEntries:
			for _, entry := range msg.GetPut() {
				s.entries[entry.GetKey()] = entry
			}
			for _, key := range msg.GetDelete() {
				delete(s.entries, key)
			}
			stored := &local.EntriesStored{Correlation: msg.GetCorrelation()}
			if s.slow {
				s.unsaid = append(s.unsaid, stored)
			} else {
				effects = append(effects, s.rt.Receive(store, stored)...)
			}
		case *local.RequestHandled:
			seen = append(seen, fmt.Sprintf("%d %s", msg.GetStatus(), strings.TrimSpace(string(msg.GetBody()))))
		case *schedulerv1.Call:
			seen = append(seen, describe(msg))
		default:
			if effect.Kind == actortest.Sent && effect.PID == self {
				effects = append(effects, s.rt.Receive(self, msg)...)
			}
		}
	}
	return strings.Join(seen, "; ")
}

func describe(call *schedulerv1.Call) string {
	var tasks []string
	for _, operation := range call.GetAccept().GetOperations() {
		for _, task := range operation.GetLaunch().GetTaskInfos() {
			tasks = append(tasks, task.GetTaskId().GetValue())
		}
	}
	for _, task := range call.GetReconcile().GetTasks() {
		tasks = append(tasks, task.GetTaskId().GetValue())
	}
	if call.GetKill() != nil {
		tasks = append(tasks, call.GetKill().GetTaskId().GetValue())
	}
	return strings.Join(append([]string{call.GetType().String()}, tasks...), " ")
}

func (s *stage) ask(method, path, body string) string {
	return s.play(s.rt.Receive(client, &local.HandleRequest{Method: method, Path: path, Body: []byte(body)}))
}

// offer sends an offer with the given number of CPUs.
func (s *stage) offer(agent string, cpus int) string {
	s.offers++
	return s.event(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{Offers: []*mesos.Offer{{
		Id: &mesos.OfferID{Value: new(fmt.Sprint("O", s.offers))}, AgentId: &mesos.AgentID{Value: &agent},
		Resources: framework.MustParse(fmt.Sprintf("cpus:%d;mem:1024", cpus)).Protos(),
	}}}})
}

func (s *stage) update(task, agent string, state mesos.TaskState) string {
	return s.event(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &task}, State: &state, AgentId: &mesos.AgentID{Value: &agent}, Uuid: []byte(task + state.String()),
		Message: new("as the test says"),
	}}})
}

func (s *stage) expect(got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("got %q, want %q", got, want)
	}
}

// expectOf checks that the answer to a GET request contains all these parts.
func (s *stage) expectOf(path string, parts ...string) {
	s.Helper()
	answer := s.ask("GET", path, "")
	if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(answer, part) }) {
		s.Errorf("GET %s: %s, want %q", path, answer, parts)
	}
}

// Jobs run in order of priority, and older jobs first if it is the same. None runs before its launch is stored.
func TestPriorities(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	for _, name := range []string{"a", "b", "c"} {
		priority := strings.Index("abc", name) / 2
		s.ask("PUT", "/jobs/"+name, fmt.Sprintf(`{"command": "true", "resources": "cpus:1", "priority": %d}`, priority))
	}
	s.slow = true
	s.expect(s.offer("S1", 2), "")
	s.slow = false
	s.expect(s.play(s.rt.Receive(store, s.unsaid[0])), "ACCEPT c.0 a.0")
	s.expectOf("/jobs", `"name":"b","state":"waiting"`, `"name":"c","state":"running"`)
}

// A job that failed is retried on another agent if one is available soon, up to the maximum number of retries. The loss
// of an agent doesn't count as a failure.
func TestRetries(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	s.ask("PUT", "/jobs/job", `{"command": "true", "retries": 1}`)
	s.expect(s.offer("S1", 1), "ACCEPT job.0")
	s.expect(s.update("job.0", "S1", mesos.TaskState_TASK_FAILED), "REVIVE; ACKNOWLEDGE")
	s.expect(s.offer("S1", 1), "DECLINE")
	s.expect(s.offer("S2", 1), "ACCEPT job.1")
	s.expect(s.update("job.1", "S2", mesos.TaskState_TASK_LOST), "REVIVE; ACKNOWLEDGE")
	s.expect(s.play(s.rt.Advance(30*time.Second)), "REVIVE")
	s.expect(s.offer("S2", 1), "ACCEPT job.2")
	s.expect(s.update("job.2", "S2", mesos.TaskState_TASK_FAILED), "ACKNOWLEDGE")
	s.expectOf("/jobs/job", `"state":"failed"`, `"failures":2`, `"message":"as the test says"`)
}

// A running job is killed at its deadline, repeatedly until it has ended. A waiting job fails immediately.
func TestDeadlines(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	s.ask("PUT", "/jobs/runs", `{"command": "true", "seconds": 60, "retries": 5}`)
	s.offer("S1", 1)
	s.ask("PUT", "/jobs/waits", `{"command": "true", "seconds": 60}`)
	s.expect(s.play(s.rt.Advance(time.Minute)), "KILL runs.0")
	s.expect(s.play(s.rt.Advance(30*time.Second)), "KILL runs.0")
	s.expect(s.update("runs.0", "S1", mesos.TaskState_TASK_KILLED), "ACKNOWLEDGE")
	for _, path := range []string{"/jobs/runs", "/jobs/waits"} {
		s.expectOf(path, `"state":"failed"`, `"stopped":"the job has exceeded its time limit"`)
	}
}

// If the deadline is reached while a launch is being stored, the job is killed after the launch: the master doesn't
// know the task before.
func TestDeadlineBeforeLaunch(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	s.ask("PUT", "/jobs/late", `{"command": "true", "seconds": 60}`)
	s.slow = true
	s.expect(s.offer("S1", 1), "")
	s.expect(s.play(s.rt.Advance(time.Minute)), "")
	s.slow = false
	s.expect(s.play(s.rt.Receive(store, s.unsaid[0])), "ACCEPT late.0")
	s.expect(s.play(s.rt.Receive(store, s.unsaid[1])), "KILL late.0")
}

// A success is reported only when it is durable.
func TestSuccessIsReportedAfterStore(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	s.ask("PUT", "/jobs/job", `{"command": "true"}`)
	s.offer("S1", 1)
	s.slow = true
	s.expect(s.update("job.0", "S1", mesos.TaskState_TASK_FINISHED), "")
	s.expect(s.ask("GET", "/jobs", ""), "")
	s.slow = false
	if told := s.play(s.rt.Receive(store, s.unsaid[0])); !strings.HasPrefix(told, "ACKNOWLEDGE; 200 ") || !strings.Contains(told, `"state":"succeeded"`) {
		t.Errorf("after it was stored, the log has %q", told)
	}
}

// After a restart, the queue reconciles its jobs and kills those that were stopped. A successful job doesn't run again,
// even if it is submitted again.
func TestRestartContinuesJobs(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	for _, name := range []string{"done", "runs", "stopped"} {
		s.ask("PUT", "/jobs/"+name, `{"command": "true"}`)
	}
	s.offer("S1", 1)
	s.update("done.0", "S1", mesos.TaskState_TASK_FINISHED)
	s.ask("DELETE", "/jobs/stopped", "")
	calls := strings.Split(s.begin()+"; "+s.play(s.rt.Advance(time.Second)), "; ")
	slices.Sort(calls)
	if want := "KILL stopped.0"; !slices.Contains(calls, want) {
		t.Errorf("the restarted queue begins with %q, want %q in it", calls, want)
	}
	reconciles := slices.IndexFunc(calls, func(call string) bool {
		return strings.HasPrefix(call, "RECONCILE") && strings.Contains(call, "runs.0") && !strings.Contains(call, "done")
	})
	if reconciles < 0 {
		t.Errorf("the restarted queue begins with %q and does not reconcile its tasks", calls)
	}
	s.ask("PUT", "/jobs/done", `{"command": "true"}`)
	s.expect(s.offer("S1", 1), "SUPPRESS; DECLINE")
	s.expectOf("/jobs/done", "200 ", `"state":"succeeded"`)
	s.ask("DELETE", "/jobs/done", "")
	s.expectOf("/jobs/done", "404 ")
}

// Invalid requests are rejected with a reason.
func TestRefusals(t *testing.T) {
	s := open(t, map[string]*local.Entry{})
	s.ask("PUT", "/jobs/job", `{"command": "true"}`)
	for _, c := range [][4]string{
		{"PUT", "/jobs/a/b", `{"command": "true"}`, "400 "}, {"PUT", "/jobs/", `{"command": "true"}`, "400 "},
		{"PUT", "/jobs/new", `{"resources": "cpus:1"}`, "a command"}, {"PUT", "/jobs/new", `{"comand": "true"}`, `unknown field \"comand\"`},
		{"PUT", "/jobs/new", `{"command": "true", "resources": "cpus:x"}`, "400 "}, {"PUT", "/jobs/new", `{"command": "true", "seconds": -1}`, "400 "},
		{"PUT", "/jobs/job", `{"command": "false"}`, "a job with this name already exists"},
		{"GET", "/jobs/new", "", "404 "}, {"POST", "/jobs/job", "", "405 "}, {"GET", "/", "", "404 "},
	} {
		if got := s.ask(c[0], c[1], c[2]); !strings.Contains(got, c[3]) {
			t.Errorf("%s %s %s: %s, want %s", c[0], c[1], c[2], got, c[3])
		}
	}
}
