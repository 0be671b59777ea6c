package explain

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
)

// world is a master's view, and an allocator that returns the test's response.
type world struct {
	t        *testing.T
	view     *view.OfMaster
	refusals *local.RefusalsExplained
	asked    *local.ExplainRefusals

	maxExecutors int
}

func newWorld(t *testing.T, facts ...any) *world {
	w := &world{t: t, view: view.NewOfMaster(time.Now), refusals: &local.RefusalsExplained{}}
	w.tell(facts...)
	return w
}

func (w *world) tell(facts ...any) {
	changed := &local.MasterViewChanged{}
	for _, fact := range facts {
		one := &local.MasterFact{}
		switch fact := fact.(type) {
		case *local.AgentChanged:
			one.Fact = &local.MasterFact_Agent{Agent: fact}
		case *local.AgentForgotten:
			one.Fact = &local.MasterFact_AgentForgotten{AgentForgotten: fact}
		case *local.AgentRecovering:
			one.Fact = &local.MasterFact_AgentRecovering{AgentRecovering: fact}
		case *local.FrameworkChanged:
			one.Fact = &local.MasterFact_Framework{Framework: fact}
		case *local.TaskChanged:
			one.Fact = &local.MasterFact_Task{Task: fact}
		case *local.ReferencesChanged:
			one.Fact = &local.MasterFact_References{References: fact}
		case *local.SetHostMaintenance:
			one.Fact = &local.MasterFact_HostMaintenance{HostMaintenance: fact}
		case *local.MaintenanceChanged:
			one.Fact = &local.MasterFact_Maintenance{Maintenance: fact}
		default:
			w.t.Fatalf("no fact: %T", fact)
		}
		changed.Facts = append(changed.Facts, one)
	}
	w.view.Receive(nil, actors.PID{}, changed)
}

func (w *world) answer(question Question) (Answer, error) {
	node := apitest.NewNode(func(_ *apitest.Node, msg actors.Message) (actors.Message, error) {
		w.asked = msg.(*local.ExplainRefusals)
		return w.refusals, nil
	})
	h := &Explainer{
		View: w.view, Messenger: node.Messenger(), Allocator: actors.PID{Name: "allocator", Address: apitest.Address}, MaxExecutors: w.maxExecutors,
	}
	return h.Explain(w.t.Context(), nil, question)
}

// answerJSON returns the answer as clients receive it.
func (w *world) answerJSON(question Question) string {
	w.t.Helper()
	answer, err := w.answer(question)
	encoded, encodeErr := json.Marshal(answer)
	if err := errors.Join(err, encodeErr); err != nil {
		w.t.Fatalf("%+v: %v", question, err)
	}
	return string(encoded)
}

func quantities(t *testing.T, text string) resources.Quantities {
	t.Helper()
	parsed, err := resources.ParseQuantities(text)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func (w *world) explain(about, key string) []*Explanation {
	w.t.Helper()
	question := map[string]Question{"framework": {Framework: key}, "task": {Task: key}, "agent": {Agent: key}}[about]
	if about == "resources" {
		question.Resources = quantities(w.t, key)
	}
	answer, err := w.answer(question)
	if err != nil {
		w.t.Fatalf("%s %s: %v", about, key, err)
	}
	return answer.Explanations
}

func agentFact(id string, set ...func(*local.AgentChanged)) *local.AgentChanged {
	fact := &local.AgentChanged{
		Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}, Hostname: proto.String("host-of-" + id)},
		Pid:   "slave(1)@10.0.0.1:5051", Connected: true, Active: true,
		Total: []*mesos.Resource{{
			Name: proto.String("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(4)},
		}},
	}
	for _, change := range set {
		change(fact)
	}
	return fact
}

func frameworkFact(id, name string) *local.FrameworkChanged {
	return &local.FrameworkChanged{
		Framework: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: &id}, Name: &name, Roles: []string{"dev"}},
		Active:    true, Connected: true,
	}
}

func taskFact(framework, id, name string, state mesos.TaskState, reason mesos.TaskStatus_Reason, message string) *local.TaskChanged {
	fact := &local.TaskChanged{Task: &mesos.Task{
		FrameworkId: &mesos.FrameworkID{Value: &framework}, TaskId: &mesos.TaskID{Value: &id}, Name: &name,
		AgentId: &mesos.AgentID{Value: proto.String("S1")}, State: &state,
		Statuses: []*mesos.TaskStatus{{State: &state, Reason: &reason, Message: &message}},
	}}
	if state.IsTerminal() {
		fact.Shelf = local.TaskChanged_COMPLETED
	}
	return fact
}

func refusal(cause, message string, agents uint32) *local.Refusal {
	return &local.Refusal{
		FrameworkId: &mesos.FrameworkID{Value: proto.String("F")}, AgentId: &mesos.AgentID{Value: proto.String("S1")},
		Role: "dev", Cause: cause, Message: message, Agents: agents,
	}
}

// Reasons that users can change come first, in whatever order the allocator returns them. Each cause is one sentence
// with a number.
func TestReasonsAreCombinedAndSorted(t *testing.T) {
	w := newWorld(t, frameworkFact("F", "web"), agentFact("S1"))
	w.refusals.Refusals = []*local.Refusal{
		refusal("nothing_free", "all is in use", 100), refusal("filter", "refused until 2026-01-01T00:00:10Z", 9_000), refusal("whitelist", "not listed", 1),
	}
	w.refusals.Refusals[1].UntilNanos = 1_767_225_620e9 // ten seconds later
	for _, name := range []string{"F", "web", "WEB"} {
		got := w.explain("framework", name)[0]
		if w.asked.GetFrameworkId().GetValue() != "F" || !w.asked.GetSummed() {
			t.Errorf("the allocator received %v", w.asked)
		}
		want := []string{
			"role dev: agent S1 (host-of-S1): not listed",
			"role dev: 9000 agents, such as S1 (host-of-S1): refused until 2026-01-01T00:00:10Z; the last offer filter expires at 2026-01-01T00:00:20Z",
			"100 agents: all resources are in use or offered",
		}
		for i, reason := range got.Reasons {
			if i >= len(want) || reason.Text != want[i] || reason.Advice == "" {
				t.Errorf("reason %d is %+v", i, reason)
			}
		}
		if len(got.Reasons) != len(want) || got.Reasons[1].Agents != 9_000 || got.Reasons[1].Until != "2026-01-01T00:00:20Z" {
			t.Errorf("got %d reasons: %+v", len(got.Reasons), got.Reasons)
		}
	}
}

// The allocator knows only that an agent is inactive, or doesn't know it at all. The master knows the reason.
func TestReasonsForIdleAgents(t *testing.T) {
	unavailable := &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: proto.Int64(1_767_225_600e9)}}
	machine := func(mode mesos.MachineInfo_Mode) *local.MaintenanceChanged {
		return &local.MaintenanceChanged{Machines: []*mesos.MachineInfo{{
			Id: &mesos.MachineID{Hostname: proto.String("HOST-of-S1"), Ip: proto.String("10.0.0.1")}, Mode: &mode, Unavailability: unavailable,
		}}}
	}
	s1 := &mesos.AgentID{Value: proto.String("S1")}
	for cause, facts := range map[string][]any{
		"agent_disconnected": {agentFact("S1", func(a *local.AgentChanged) { a.Connected = false })},
		"deactivated":        {agentFact("S1", func(a *local.AgentChanged) { a.Deactivated = true })},
		"agent_impeded":      {agentFact("S1", func(a *local.AgentChanged) { a.Impediment = "its disk is full" })},
		"draining": {agentFact("S1", func(a *local.AgentChanged) {
			a.Deactivated, a.DrainInfo = true, &mesos.DrainInfo{State: mesos.DrainState_DRAINING.Enum()}
		})},
		"maintenance": {agentFact("S1"), machine(mesos.MachineInfo_DRAINING)},
		"unreachable": {agentFact("S1"), &local.AgentForgotten{AgentId: s1, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "host-of-S1"}},
		"down":        {machine(mesos.MachineInfo_DOWN)},
	} {
		t.Run(cause, func(t *testing.T) {
			w := newWorld(t, append(facts, frameworkFact("F", "web"))...)
			key := "S1"
			if cause == "down" || cause == "unreachable" {
				key = "host-of-S1"
			}
			if got := w.explain("agent", key)[0]; len(got.Reasons) != 1 || got.Reasons[0].Cause != cause {
				t.Errorf("the agent's reasons are %+v", got.Reasons)
			}
			if cause == "maintenance" {
				return // which doesn't prevent offers
			}
			w.refusals.Refusals = []*local.Refusal{refusal("agent_inactive", "", 1)}
			found := false
			for _, reason := range w.explain("framework", "F")[0].Reasons {
				found = found || reason.Cause == cause
			}
			if !found {
				t.Errorf("the framework's reasons are %+v", w.explain("framework", "F")[0].Reasons)
			}
		})
	}
	w := newWorld(t, agentFact("S1"), frameworkFact("F", "web"),
		taskFact("F", "t1", "web", mesos.TaskState_TASK_RUNNING, 0, ""), taskFact("F", "t2", "web", mesos.TaskState_TASK_RUNNING, 0, ""))
	for limit, want := range map[int]int{0: 0, 2: 1, 3: 0} {
		w.maxExecutors = limit
		if got := w.explain("agent", "S1")[0].Reasons; len(got) != want || want > 0 && got[0].Cause != "max_executors" {
			t.Errorf("with --max_executors_per_agent=%d, the reasons for an agent with two executors are %+v", limit, got)
		}
	}

	w = newWorld(t, &local.AgentRecovering{Agent: agentFact("S1").Agent}, frameworkFact("F", "web"))
	w.refusals.Recovering = true
	if got := w.explain("agent", "host-of-S1")[0]; len(got.Reasons) != 1 || got.Reasons[0].Cause != "unreachable" || got.ID != "S1" {
		t.Errorf("the reason for an agent that has not reregistered is %+v", got)
	}
	if got := w.explain("framework", "F")[0].Reasons; len(got) != 2 || got[0].Cause != "no_agents" || got[1].Cause != "recovering" {
		t.Errorf("after a failover, a framework receives %+v", got)
	}
}

// A hostname selects the host's registered agent, so the advice names an absent one by its ID.
func TestAdviceForAbsentAgent(t *testing.T) {
	drained := &local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S1")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "host-of-S2", Deactivated: true}
	for want, facts := range map[string][]any{"host-of-S2": {drained}, "S1": {drained, agentFact("S2")}} {
		for _, question := range []Question{{Agent: "S1"}, {Resources: quantities(t, "cpus:1")}} {
			if got := newWorld(t, facts...).answerJSON(question); !strings.Contains(got, "troupe reactivate "+want) {
				t.Errorf("%+v: got %s, want the advice to reactivate %s", question, got, want)
			}
		}
	}
	successor := agentFact("S2", func(a *local.AgentChanged) { a.RegisteredTime = 1 })
	got := newWorld(t, drained, successor).answerJSON(Question{Agent: "S1"})
	if strings.Contains(got, "reactivate") || !strings.Contains(got, "--mark_gone S1") {
		t.Errorf("got %s, want only the advice to give up the replaced agent", got)
	}
}

func TestReasonsForFailedTasks(t *testing.T) {
	failed := mesos.TaskState_TASK_FAILED
	memory := mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY
	late := taskFact("F", "app.3", "app", failed, memory, "used 40 MB of 32 MB")
	// Status updates after the termination of the task don't contain the reason.
	late.Task.Statuses = append(late.Task.Statuses, &mesos.TaskStatus{
		State: mesos.TaskState_TASK_KILLED.Enum(), Reason: mesos.TaskStatus_REASON_FRAMEWORK_REMOVED.Enum(),
	})
	large := taskFact("F", "large", "large", failed, 0, "the host ran out of memory")
	large.Task.Statuses[0].Labels = (&termination.Termination{Cause: termination.HostMemory}).Labels()
	w := newWorld(t, frameworkFact("F", "marathon"), agentFact("S1"), large,
		taskFact("F", "app.1", "app", failed, memory, "used 41 MB of 32 MB"),
		taskFact("F", "app.2", "app", failed, mesos.TaskStatus_REASON_COMMAND_EXECUTOR_FAILED, "exited with status 3"),
		late,
		taskFact("F", "app.4", "app", mesos.TaskState_TASK_STAGING, 0, ""),
		taskFact("F", "fine", "fine", mesos.TaskState_TASK_RUNNING, 0, ""),
	)
	texts := func(e *Explanation) string {
		var lines []string
		for _, reason := range e.Reasons {
			lines = append(lines, reason.Cause+": "+reason.Text)
		}
		return strings.Join(lines, "\n")
	}
	for key, want := range map[string]string{
		"fine":  "",
		"large": "host_memory: the kernel killed it: the host ran out of memory",
		"app.2": "failed: it failed: exited with status 3",
		"app.3": "memory_limit: 2 tasks with this name, such as app.3: it exceeded its memory limit: used 40 MB of 32 MB",
		"app": `staging: its agent is preparing it: downloading files and images, and starting its executor
memory_limit: 2 tasks with this name, such as app.3: it exceeded its memory limit: used 40 MB of 32 MB
failed: it failed: exited with status 3`,
	} {
		if got := texts(w.explain("task", key)[0]); got != want {
			t.Errorf("the explanation of %s is\n%s\nwant\n%s", key, got, want)
		}
	}
	if got := w.explain("task", "app")[0].Summary; !strings.Contains(got, "1 TASK_STAGING") || !strings.Contains(got, "3 TASK_FAILED") {
		t.Errorf("the summary of tasks with the same name is %q", got)
	}
	w.tell(agentFact("S1", func(a *local.AgentChanged) { a.Connected = false }))
	if got := w.explain("task", "app.4")[0].Reasons[0]; got.Cause != "agent_disconnected" {
		t.Errorf("the reason for a task without its agent is %+v", got)
	}
}

func TestUnanswerableRequests(t *testing.T) {
	w := newWorld(t, frameworkFact("F", "web"))
	if answer, err := w.answer(Question{Framework: "F", Agent: "S1"}); err != nil || len(answer.Explanations) != 1 {
		t.Errorf("a framework and an unknown agent: %v, %v", answer, err)
	}
	for _, question := range []Question{{Framework: "G"}, {Agent: "F"}, {Task: "\x00\xff"}} {
		if _, err := w.answer(question); !errors.As(err, &UnknownError{}) {
			t.Errorf("%+v: got %v", question, err)
		}
	}
}

// Each new rule of the allocator must have a position and advice here.
func TestEveryRuleIsExplained(t *testing.T) {
	source, err := os.ReadFile("../../actors/allocator/rule.go")
	if err != nil {
		t.Fatal(err)
	}
	rules := regexp.MustCompile(`(?m)(?:^\t|rule)\{"(\w+)", `).FindAllSubmatch(source, -1)
	if len(rules) < 15 {
		t.Fatalf("found only %d rules", len(rules))
	}
	for _, rule := range rules {
		if word := string(rule[1]); rank(word) == len(causes) {
			t.Errorf("causes.go does not have %s", word)
		}
	}
}

// Programs identify reasons by their cause, so the manual must list all causes.
func TestEveryCauseIsDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, cause := range causes {
		words = append(words, cause.word)
	}
	for _, end := range slices.Concat(slices.Collect(maps.Values(ends)), slices.Collect(maps.Values(states))) {
		words = append(words, end.word)
	}
	for _, word := range words {
		if !strings.Contains(string(manual), "`"+word+"`") {
			t.Errorf("docs/reference/api.md does not have %s", word)
		}
	}
}

// Used resources are allocated to a role, whereas an agent's total resources aren't. The idle resources are the
// difference.
func TestIdleResources(t *testing.T) {
	task := taskFact("F1", "t", "t", mesos.TaskState_TASK_RUNNING, 0, "")
	task.Task.Resources = []*mesos.Resource{{
		Name: proto.String("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(3)},
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: proto.String("dev")},
	}}
	w := newWorld(t, agentFact("S1"), frameworkFact("F1", "web"), task)
	if got := w.explain("agent", "S1")[0].Summary; got != "Of cpus:4, these resources are idle: cpus:1." {
		t.Error(got)
	}
}

// A framework that is offered only memory declines the offers. The useful reason is which framework uses the CPUs, or
// for which role they are reserved.
func TestExhaustedCPUs(t *testing.T) {
	task := taskFact("F1", "t", "t", mesos.TaskState_TASK_RUNNING, 0, "")
	cpus := func(amount float64, role string) []*mesos.Resource {
		list := []*mesos.Resource{
			{Name: proto.String("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &amount}},
			{Name: proto.String("mem"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(4096)}},
		}
		if role != "" {
			list[0].Reservations = []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_STATIC.Enum(), Role: &role}}
		}
		return list
	}
	task.Task.Resources = cpus(3.5, "")[:1]
	task.Task.Resources[0].AllocationInfo = &mesos.Resource_AllocationInfo{Role: proto.String("dev")}
	total := func(list []*mesos.Resource) func(*local.AgentChanged) {
		return func(fact *local.AgentChanged) { fact.Total = list }
	}
	for want, facts := range map[string][]any{
		"framework spark (F1) uses 3.5 of 4 CPUs, and no agent has more than 0.5 left": {agentFact("S1", total(cpus(4, ""))), task},
		"agent host-of-S1 has cpus:4 free, which is reserved for role batch":           {agentFact("S1", total(cpus(4, "batch")))},
	} {
		w := newWorld(t, append(facts, frameworkFact("F1", "spark"), frameworkFact("F2", "web"))...)
		w.refusals = &local.RefusalsExplained{Refusals: []*local.Refusal{refusal("filter", "the framework declined mem:4096", 1)}}
		if got := w.explain("framework", "F2")[0].Reasons; len(got) != 2 || got[0].Text != want {
			t.Errorf("the first reason is %+v, want %s", got[0], want)
		}
	}
}

// Programs such as the web UI replace names, states and amounts in texts without parsing them.
func TestValuesInTexts(t *testing.T) {
	w := newWorld(t, agentFact("S1"), frameworkFact("F", "web"), taskFact("F", "t1", "job", mesos.TaskState_TASK_FAILED, 0, ""),
		taskFact("F", "t2", "job", mesos.TaskState_TASK_FAILED, 0, ""))
	declined := refusal("filter", "the framework declined cpus:4; ports:[1-2] until 2026-01-01T00:00:10Z", 1)
	declined.Amounts = []string{"cpus:4; ports:[1-2]"}
	w.refusals.Refusals = []*local.Refusal{declined}
	const four = `"resources":{"disk":0.0,"mem":0.0,"gpus":0.0,"cpus":4.0`
	for about, want := range map[string][]string{
		"framework=web": {"null", `[{"text":"S1 (host-of-S1)","name":"host-of-S1"},{"text":"cpus:4; ports:[1-2]",` + four + `,"ports":"[1-2]"}}]`},
		"agent=S1": {`[{"text":"cpus:4",` + four + `}}]`,
			`[{"text":"web (F)","name":"web"},{"text":"cpus:4; ports:[1-2]",` + four + `,"ports":"[1-2]"}}]`},
		"task=job": {`[{"text":"web (F)","name":"web"},{"text":"TASK_FAILED","state":"TASK_FAILED"}]`, `[{"text":", such as t2","task_id":"t2"}]`},
	} {
		subject, key, _ := strings.Cut(about, "=")
		e := w.explain(subject, key)[0]
		texts, values := []string{e.Summary}, [][]Value{e.Values}
		for _, reason := range e.Reasons {
			texts, values = append(texts, reason.Text), append(values, reason.Values)
		}
		for i, text := range texts {
			if got, err := json.Marshal(values[i]); err != nil || i >= len(want) || string(got) != want[i] {
				t.Errorf("%s: the values of %q are %s, %v", about, text, got, err)
			}
			for _, value := range values[i] {
				_, rest, found := strings.Cut(text, value.Text)
				if !found {
					t.Errorf("%s: %q is not in %q", about, value.Text, text)
				}
				text = rest
			}
		}
	}
}

// The tasks with a name include those that have long been replaced, so a failure without its time would seem current.
func TestFailureOfNamedTaskHasItsTime(t *testing.T) {
	w := newWorld(t, agentFact("S1"), frameworkFact("F", "shop"), failure("web.1", "web", 48*time.Hour),
		taskFact("F", "web.2", "web", mesos.TaskState_TASK_RUNNING, 0, ""))
	want := "it failed: exited with status 3 (at " + night.Add(-48*time.Hour).UTC().Format(time.RFC3339) + ")"
	if got := w.explain("task", "web")[0].Reasons; len(got) != 1 || got[0].Text != want {
		t.Errorf("got %+v, want %q", got, want)
	}
}
