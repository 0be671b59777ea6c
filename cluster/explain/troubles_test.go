package explain

import (
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

var (
	night = time.Unix(1_767_225_600, 0)
	// led is the state of a master that has been leading for a long time.
	led = &local.MasterChanged{Master: &mesos.MasterInfo{Id: proto.String("m")}, Leader: &mesos.MasterInfo{Id: proto.String("m")}, Recovered: true}
)

// lines formats troubles as users see them.
func lines(all []*trouble.Trouble) string {
	var text strings.Builder
	for _, one := range all {
		text.WriteString(one.Severity.String() + " " + one.Kind + ": " + one.Text + " [" + strings.Join(one.Affected, ", ") + "] " + one.Next + "\n")
	}
	return text.String()
}

func (s *snapshot) troubles(now time.Time) []*trouble.Trouble { return shortened(s.everyTrouble(now)) }

func (w *world) troubles(self *local.MasterChanged) string {
	w.view.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Master{Master: self}}}})
	h := &Explainer{View: w.view}
	return lines(h.snapshot(rights.Set{}).troubles(night))
}

// failure returns a task with this name that failed this long before the night.
func failure(id, name string, before time.Duration) *local.TaskChanged {
	fact := taskFact("F", id, name, mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_COMMAND_EXECUTOR_FAILED, "exited with status 3")
	fact.Task.Statuses[0].Timestamp = proto.Float64(float64(night.Add(-before).Unix()))
	return fact
}

// success is like failure for a task that has finished.
func success(id, name string, before time.Duration) *local.TaskChanged {
	fact := taskFact("F", id, name, mesos.TaskState_TASK_FINISHED, 0, "")
	fact.Task.Statuses[0].Timestamp = new(since(before))
	return fact
}

// Until a framework subscribes at a new leader, it is unknown whether it reports its failures itself.
func TestFailuresOfRecoveredFramework(t *testing.T) {
	recovered := gone("chronos")
	recovered.Recovered = true
	w := newWorld(t, agentFact("S1"), recovered, failure("t1", "export", time.Minute), failure("t2", "export", time.Second))
	if got := w.troubles(led); strings.Contains(got, "task_failing") {
		t.Errorf("got\n%s", got)
	}
}

func TestTroubles(t *testing.T) {
	confined := gone("shop")
	confined.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("troupe.confined"), Value: new("true")}}}
	running := taskFact("F", "t1", "web", mesos.TaskState_TASK_RUNNING, 0, "")
	lost := taskFact("F", "t1", "web", mesos.TaskState_TASK_UNREACHABLE, 0, "")
	lost.Shelf = local.TaskChanged_UNREACHABLE
	again := taskFact("F", "t3", "web", mesos.TaskState_TASK_RUNNING, 0, "")
	again.Task.Statuses[0].Timestamp = proto.Float64(since(100 * time.Second))
	command := gone("echo hello")
	command.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: proto.String("troupe.command")}}}
	lostAgent := func(id, host string) *local.AgentForgotten {
		return &local.AgentForgotten{AgentId: &mesos.AgentID{Value: &id}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: host, UnreachableTime: since(time.Minute)}
	}
	for name, is := range map[string]struct {
		self  *local.MasterChanged
		facts []any
		want  string
	}{
		"all is well": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), running}},
		"no master leads": {self: &local.MasterChanged{Leaderless: "one of three ZooKeeper servers is there"},
			want: "CRITICAL no_leader: no master leads: one of three ZooKeeper servers is there; running tasks continue, but no new ones start [] troupe masters\n"},
		"two of three masters are off": {self: &local.MasterChanged{Leaderless: "2 of 3 masters are required, but a:5050, b:5050 can't be reached; see `ssh a systemctl status troupe-master`"},
			want: "CRITICAL no_leader: no master leads: 2 of 3 masters are required, but a:5050, b:5050 can't be reached; running tasks continue, but no new ones start " +
				"[] ssh a systemctl status troupe-master\n"},
		"the master that was asked is cut off": {self: &local.MasterChanged{Leaderless: "its disk is full", Elsewhere: "b:5050,c:5050"},
			want: "CRITICAL no_leader: this master doesn't know whether another one leads: its disk is full [] troupe trouble --master=b:5050,c:5050\n"},
		"a host is off": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), lost, &local.AgentForgotten{
			AgentId: &mesos.AgentID{Value: proto.String("S1")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "db 1"}},
			want: "CRITICAL agent_unreachable: agent db 1 is unreachable; its tasks may still be running [web of shop] ssh 'db 1' journalctl --unit=troupe-agent --output=cat --lines=5\n"},
		"an idle host is off": {facts: []any{&local.AgentForgotten{AgentId: &mesos.AgentID{Value: proto.String("S1")}, Reason: local.AgentForgotten_UNREACHABLE}},
			want: "WARNING agent_unreachable: agent S1 is unreachable; its tasks may still be running [] troupe why S1\n"},
		"a host has a new ID": {facts: []any{lostAgent("S1", "host-of-S2"), agentFact("S2", func(a *local.AgentChanged) { a.RegisteredTime = since(time.Second) })},
			want: "WARNING agent_unreachable: agent host-of-S2 is unreachable; its tasks may still be running; its host has registered with another ID [] troupe why S1\n"},
		"one of a host's agents is lost": {facts: []any{lostAgent("S1", "host-of-S2"), agentFact("S2", func(a *local.AgentChanged) { a.RegisteredTime = since(time.Hour) })},
			want: "WARNING agent_unreachable: agent host-of-S2 is unreachable; its tasks may still be running [] ssh host-of-S2 journalctl --unit=troupe-agent --output=cat --lines=5\n"},
		"an agent does not answer": {facts: []any{agentFact("S1", func(a *local.AgentChanged) { a.Connected = false }), frameworkFact("F", "shop"), running},
			want: "CRITICAL agent_disconnected: agent host-of-S1 doesn't respond [web of shop] ssh host-of-S1 journalctl --unit=troupe-agent --output=cat --lines=5\n"},
		"a disk is full": {facts: []any{agentFact("S1", func(a *local.AgentChanged) { a.Impediment = "its disk is full" })},
			want: "CRITICAL agent_impeded: agent host-of-S1 can't launch tasks: its disk is full [] troupe why host-of-S1\n"},
		"a disk has no inodes": {facts: []any{agentFact("S1", func(a *local.AgentChanged) {
			a.Impediment = trouble.DiskProblem(&fs.PathError{Op: "write below", Path: "/var/lib/mesos", Err: trouble.ErrNoInodes}, "/var/lib/mesos")
		})}, want: "CRITICAL agent_impeded: agent host-of-S1 can't launch tasks: write below /var/lib/mesos: no inodes left [] ssh host-of-S1 df -i /var/lib/mesos\n"},
		"an agent has not come back": {facts: []any{&local.AgentRecovering{Agent: agentFact("S1").Agent}},
			want: "WARNING agent_missing: agent host-of-S1 hasn't re-registered since the master failover [] ssh host-of-S1 journalctl --unit=troupe-agent --output=cat --lines=5\n"},
		"an agent is drained": {facts: []any{agentFact("S1", func(a *local.AgentChanged) { a.DrainInfo = &mesos.DrainInfo{State: mesos.DrainState_DRAINED.Enum()} })},
			want: "NOTICE agent_draining: agent host-of-S1 is drained and gets no tasks [] troupe reactivate host-of-S1\n"},
		"an agent is deactivated": {facts: []any{agentFact("S1", func(a *local.AgentChanged) { a.Deactivated = true })},
			want: "NOTICE agent_deactivated: agent host-of-S1 is deactivated and gets no new tasks [] troupe reactivate host-of-S1\n"},
		"a drain waits": {facts: []any{agentFact("S1", waitingDrain), frameworkFact("F", "shop")},
			want: "NOTICE agent_draining: agent host-of-S1: its drain waits for member 1 of /shop/db on node2, whose health check doesn't pass [] troupe why host-of-S1\n"},
		"a drain has failed": {facts: []any{agentFact("S1", failedDrain), frameworkFact("F", "shop")},
			want: "WARNING drain_failed: agent host-of-S1 gets no new tasks: its drain has failed after ten minutes without progress; " +
				"it waited for member 1 of /shop/db on node2, whose health check doesn't pass [] troupe why host-of-S1\n"},
		"one of two agents of a host is drained": {facts: []any{
			agentFact("S1", func(a *local.AgentChanged) { a.DrainInfo = &mesos.DrainInfo{State: mesos.DrainState_DRAINED.Enum()} }),
			agentFact("S2", func(a *local.AgentChanged) { a.Agent.Hostname = new("host-of-S1") })},
			want: "NOTICE agent_draining: agent host-of-S1 is drained and gets no tasks [] troupe reactivate S1\n"},
		"an agent reports": {facts: []any{agentFact("S1", func(a *local.AgentChanged) {
			a.Troubles = []*trouble.Trouble{{Kind: "docker_away", Severity: trouble.Severity_CRITICAL, Text: "tasks in Docker fail there", Next: "ask it"}}
		})}, want: "CRITICAL docker_away: agent host-of-S1: tasks in Docker fail there [] ask it\n"},
		"a framework is gone": {facts: []any{agentFact("S1"), gone("shop"), running},
			want: "CRITICAL framework_gone: framework shop is disconnected; its tasks continue, but failed ones aren't replaced [web of shop] troupe why shop\n"},
		"a deployer's framework is gone": {facts: []any{agentFact("S1"), confined, running},
			want: "WARNING framework_gone: framework shop is disconnected; its tasks continue, but failed ones aren't replaced [web of shop] troupe why shop\n"},
		"a disconnected framework's only task has finished": {facts: []any{agentFact("S1"), gone("shop"), taskFact("F", "t1", "web", mesos.TaskState_TASK_FINISHED, 0, "")}},
		"Chronos is gone during a run": {facts: []any{agentFact("S1"), gone("chronos"), running},
			want: "CRITICAL framework_gone: framework chronos is disconnected; its runs continue, but no jobs start [web of chronos] troupe why chronos\n"},
		"a command of the web UI": {facts: []any{agentFact("S1"), command, running}},
		"Marathon doesn't start": {facts: []any{agentFact("S1"), stoppedMarathon(), running},
			want: "CRITICAL framework_gone: framework marathon is disconnected; its tasks continue, but failed ones aren't replaced [web of marathon] " +
				"ssh s1 journalctl --unit=troupe-marathon --output=cat --lines=5\n"},
		"a framework can't keep its state": {facts: []any{agentFact("S1"), ended("shop"), running},
			want: "CRITICAL framework_gone: framework shop is disconnected (its disk is full); its tasks continue, but failed ones aren't replaced [web of shop] troupe why shop\n"},
		"a framework without tasks can't keep its state": {facts: []any{ended("cron")},
			want: "CRITICAL framework_gone: framework cron is disconnected (its disk is full) [] troupe why cron\n"},
		"a task fails again": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), failure("t1", "web", time.Minute), failure("t2", "web", time.Second),
			failure("t3", "once", time.Second), failure("t4", "long ago", time.Hour), failure("t5", "long ago", time.Hour)},
			want: "CRITICAL task_failing: task web of shop has failed 2 times: it failed: exited with status 3 [web of shop] troupe cat t2 stderr\n"},
		"a task fails again with the same ID": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), failure("t1", "web", time.Minute), failure("t1", "web", time.Second)},
			want: "CRITICAL task_failing: task web of shop has failed 2 times: it failed: exited with status 3 [web of shop] troupe cat t1 stderr\n"},
		"each task of a framework fails": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), failure("t1", "job-1", time.Minute),
			failure("t2", "job-2", 10*time.Second), failure("t3", "job-3", time.Second)},
			want: "CRITICAL tasks_failing: all tasks of shop fail, 3 so far; the last one: it failed: exited with status 3 " +
				"[job-3 of shop, job-2 of shop, job-1 of shop] troupe cat t3 stderr\n"},
		"some tasks of a framework fail, and one runs": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), failure("t1", "job-1", 3*time.Minute),
			failure("t2", "job-2", 2*time.Minute), failure("t4", "job-3", 2*time.Minute), again}},
		"a task that has failed finishes": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), failure("t1", "web", time.Minute), failure("t2", "web", time.Minute),
			success("t3", "web", time.Second)}},
		"after a failover, the agent with the success registers first": {facts: []any{agentFact("S1"), frameworkFact("F", "shop"),
			success("t3", "web", time.Second), failure("t1", "web", time.Minute), failure("t2", "web", time.Minute)}},
		"a task that has failed runs again":                               {facts: []any{agentFact("S1"), frameworkFact("F", "shop"), failure("t1", "web", 2*time.Minute), failure("t2", "web", 110*time.Second), again}},
		"Chronos has ended without tasks, and continues under another ID": {facts: []any{agentFact("S1"), ended("chronos"), frameworkFact("G", "chronos")}},

		"a framework reports": {facts: []any{agentFact("S1"), reporting("shop"), failure("t1", "web", time.Minute), failure("t2", "web", time.Second)},
			want: "NOTICE late: shop: the cake is late [] troupe why cake\n"},
	} {
		t.Run(name, func(t *testing.T) {
			self := is.self
			if self == nil {
				self = led
			}
			if got := newWorld(t, is.facts...).troubles(self); got != is.want {
				t.Errorf("got\n%s\nwant\n%s", got, is.want)
			}
		})
	}
}

func gone(name string) *local.FrameworkChanged {
	fact := frameworkFact("F", name)
	fact.Connected, fact.Active = false, false
	return fact
}

func stoppedMarathon() *local.FrameworkChanged {
	fact := gone("marathon")
	fact.Framework.Hostname = proto.String("s1")
	return fact
}

func ended(name string) *local.FrameworkChanged {
	fact := gone(name)
	fact.Troubles = []*trouble.Trouble{{Kind: trouble.FrameworkEnded, Text: "its disk is full"}}
	return fact
}

func reporting(name string) *local.FrameworkChanged {
	fact := frameworkFact("F", name)
	fact.Reports = true
	fact.Troubles = []*trouble.Trouble{{Kind: "late", Severity: trouble.Severity_NOTICE, Text: "the cake is late", Next: "troupe why cake"}}
	return fact
}

// After the loss of a rack, operators get a few lines, most severe first.
func TestManyProblemsOfSameKind(t *testing.T) {
	var facts []any
	for i := range 500 {
		id := string(rune('a'+i%26)) + string(rune('a'+i/26))
		facts = append(facts, &local.AgentForgotten{AgentId: &mesos.AgentID{Value: &id}, Reason: local.AgentForgotten_UNREACHABLE})
	}
	facts = append(facts, agentFact("S1", func(a *local.AgentChanged) { a.Impediment = "its disk is full" }))
	got := strings.Split(strings.TrimSpace(newWorld(t, facts...).troubles(led)), "\n")
	if len(got) != 1+mostOfKind || !strings.Contains(got[0], "disk is full") || !strings.Contains(got[len(got)-1], "491 more problems of this kind") {
		t.Errorf("got %d lines:\n%s", len(got), strings.Join(got, "\n"))
	}

	// The summary of the others affects more tasks than each listed trouble, but still follows them.
	cron := reporting("cron")
	for range 30 {
		cron.Troubles = append(cron.Troubles, &trouble.Trouble{Kind: "job_waits", Severity: trouble.Severity_CRITICAL, Text: "a job waits", AffectedCount: 1})
	}
	got = strings.Split(strings.TrimSpace(newWorld(t, cron).troubles(led)), "\n")
	if len(got) != mostOfKind+1 || !strings.Contains(got[0], "a job waits") || !strings.Contains(got[mostOfKind-1], "21 more problems of this kind") {
		t.Errorf("got %d lines:\n%s", len(got), strings.Join(got, "\n"))
	}
}

func TestGaugesCountUnlistedProblems(t *testing.T) {
	cron := reporting("cron")
	for range 30 {
		cron.Troubles = append(cron.Troubles, &trouble.Trouble{Kind: "job_waits", Severity: trouble.Severity_WARNING, Text: "a job waits"})
	}
	w := newWorld(t, cron)
	w.troubles(led)
	gauges := map[string]float64{}
	(&Troubles{Explainer: &Explainer{View: w.view}}).Gauges(func(name string, value float64) { gauges[name] = value })
	if gauges["troubles/warning"] != 30 {
		t.Errorf("got %v, want 30 warnings", gauges)
	}
}

// Resources that a framework lacks may be free but reserved for others. Resources that it doesn't lack aren't the
// reason.
func TestQuotasAndReservationsOfOthers(t *testing.T) {
	waits := frameworkFact("F", "shop")
	waits.Framework.Roles, waits.Framework.Role = nil, proto.String("shop/web")
	waits.Reports, waits.Troubles = true, []*trouble.Trouble{{Kind: "job_waits", Text: "job /web waits", Lacks: "cpus"}}
	for _, is := range []struct {
		total, guaranteed string // 3 CPUs are guaranteed to this role
		want              string
	}{
		{"cpus(db):1.5;mem(db):100;cpus:1", "shop", ": agent host-of-S1 has cpus:1.5 free, which is reserved for role db [] troupe why host-of-S1\n"},
		{"mem(db):100;cpus:1", "shop", " [] \n"},
		{"cpus(shop):1.5", "shop", " [] \n"},
		{"cpus:2", "db", ": the free resources are kept for role db, whose quota guarantees it cpus:3, of which it uses 0 [] troupe quota\n"},
		{"cpus:2", "shop", " [] \n"},
	} {
		total, err := resources.Parse(is.total, "*")
		if err != nil {
			t.Fatal(err)
		}
		w := newWorld(t, agentFact("S1", func(a *local.AgentChanged) { a.Total = total.Protos() }), waits)
		w.view.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Roles{Roles: &local.RolesChanged{
			Quotas: []*quotav1.QuotaConfig{{Role: &is.guaranteed, Guarantees: map[string]*mesos.Value_Scalar{"cpus": {Value: new(3.0)}}}}}}}}})
		w.troubles(led)
		h := &Troubles{Explainer: &Explainer{View: w.view}}
		s := h.visibleSnapshot(rights.Set{})
		all := s.troubles(night)
		h.explainWaiting(t.Context(), s, all)
		if got := lines(all); !strings.HasSuffix(got, "shop: job /web waits"+is.want) {
			t.Errorf("with %s: got %q, want %q", is.total, got, is.want)
		}
	}
}

// A framework that waits for offers can't know why it gets none, but the allocator can.
func TestWaitingTasksAreExplained(t *testing.T) {
	waits := frameworkFact("F", "shop")
	waits.Reports, waits.Troubles = true, []*trouble.Trouble{{Kind: kindNoOffers, Severity: trouble.Severity_CRITICAL, Text: "app /web waits"}}
	w := newWorld(t, agentFact("S1"), waits)
	w.troubles(led)
	node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) {
		return &local.RefusalsExplained{Refusals: []*local.Refusal{refusal("quota", "the role's limit is cpus:1", 1)}}, nil
	})
	h := &Troubles{Explainer: &Explainer{View: w.view, Messenger: node.Messenger(), Allocator: actors.PID{Name: "allocator", Address: apitest.Address}}}
	found := h.List(t.Context(), nil, Listing{})
	if got := lines(found); !strings.Contains(got, "app /web waits: role dev: agent S1 (host-of-S1): the role's limit is cpus:1") || !strings.HasSuffix(got, "troupe why shop\n") {
		t.Errorf("got\n%s", got)
	}
	if !slices.Equal(waits.Troubles[0].Affected, nil) || strings.Contains(waits.Troubles[0].Text, "limit") {
		t.Errorf("what the framework reported has changed: %v", waits.Troubles)
	}
}

// The agent of a revoked host won't return, so its log doesn't help.
func TestRevokedHost(t *testing.T) {
	w := newWorld(t, agentFact("S1", func(a *local.AgentChanged) { a.Connected = false }), &local.AgentRecovering{Agent: agentFact("S2").Agent},
		&local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S3")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "host-of-S3"},
		agentFact("S4", func(a *local.AgentChanged) { a.Connected = false }))
	w.troubles(led)
	h := &Troubles{Explainer: &Explainer{View: w.view}, IsRevoked: func(host string) bool { return host != "host-of-S4" }}
	got := lines(h.visibleSnapshot(rights.Set{}).troubles(night))
	for _, want := range []string{"--mark_gone S1\n", "--mark_gone S2\n", "--mark_gone S3\n", "ssh host-of-S4 journalctl"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
}

func TestCrashingMarathon(t *testing.T) {
	connected := stoppedMarathon()
	connected.Connected = true
	for crashes, isReported := range map[int]bool{manyCrashes - 1: false, manyCrashes: true, 30: true} {
		facts := []any{connected}
		for range crashes {
			facts = append(facts, stoppedMarathon(), connected)
		}
		w := newWorld(t, facts...)
		w.troubles(led)
		s := (&Explainer{View: w.view}).snapshot(rights.Set{})
		if got := lines(s.troubles(time.Now())); strings.HasSuffix(got, "it may be crashing [] ssh s1 journalctl --unit=troupe-marathon --lines=50\n") != isReported {
			t.Errorf("after %d crashes: %q", crashes, got)
		}
		if got := lines(s.troubles(time.Now().Add(5 * time.Minute))); got != "" {
			t.Errorf("five minutes after %d crashes: %q", crashes, got)
		}
	}
}

func TestGroupsSeeFailingTasksOfTheirFrameworks(t *testing.T) {
	store := frameworkFact("F", "store")
	store.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(secrets.GroupLabel), Value: new("/lab/store")}}}
	for kind, names := range map[string][]string{"task_failing": {"web", "web"}, "tasks_failing": {"job-1", "job-2", "job-3"}} {
		facts := []any{agentFact("S1"), store}
		for i, name := range names {
			task := failure("t"+strconv.Itoa(i), name, time.Second)
			task.Task.Labels = store.Framework.Labels
			facts = append(facts, task)
		}
		w := newWorld(t, facts...)
		all := w.troubles(led)
		if !strings.Contains(all, " "+kind+": ") {
			t.Fatalf("got %q, want %s", all, kind)
		}
		for group, want := range map[string]string{"/lab": all, "/lab/store": all, "/lab/other": "", "/shop": ""} {
			var viewer rights.Set
			for _, action := range []rights.Action{rights.ViewFramework, rights.ViewTask} {
				viewer = append(viewer, &local.Rights{Action: action.ACL, Groups: []string{group}})
			}
			if got := lines((&Explainer{View: w.view}).snapshot(viewer).troubles(night)); got != want {
				t.Errorf("a viewer of %s got %q, want %q", group, got, want)
			}
		}
	}
}

func TestAppsOutsideQuota(t *testing.T) {
	app := func(id, role string, isConfined bool) *local.TaskChanged {
		fact := taskFact("F", id+".instance-1", id, mesos.TaskState_TASK_RUNNING, 0, "")
		cpus, _ := resources.Parse("cpus:1", "*")
		fact.Task.Resources = []*mesos.Resource{proto.CloneOf(cpus.Protos()[0])}
		fact.Task.Resources[0].AllocationInfo = &mesos.Resource_AllocationInfo{Role: &role}
		if isConfined {
			fact.Task.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
		}
		return fact
	}
	w := newWorld(t, agentFact("S1"), frameworkFact("F", "marathon"),
		app("shop_api_web", "*", true), app("shop_db", "shop", true), app("shop_monitor", "*", false), app("blog_web", "*", true))
	w.view.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Roles{Roles: &local.RolesChanged{
		Quotas: []*quotav1.QuotaConfig{{Role: new("shop"), Limits: map[string]*mesos.Value_Scalar{"cpus": {Value: new(3.0)}}}}}}}}})
	if got := w.troubles(led); !strings.HasPrefix(got, "WARNING quota_bypassed: the quota of role shop") || !strings.Contains(got, " [shop_api_web of marathon] ") || strings.Count(got, "\n") != 1 {
		t.Errorf("got %q", got)
	}
}

// Chronos has no tasks most of the time. It is missed unless it has only just left, or another one has replaced it.
func TestMissingChronos(t *testing.T) {
	w := newWorld(t, frameworkFact("F", "chronos"))
	w.troubles(led)
	w.tell(gone("chronos"))
	after := func(d time.Duration) string {
		return lines((&Explainer{View: w.view}).snapshot(nil).troubles(time.Now().Add(d)))
	}
	const want = "WARNING framework_gone: framework chronos is disconnected, so no jobs run (if it will never run again, use `troupe teardown F`) [] troupe why chronos\n"
	if early, late := after(0), after(returnTime); early != "" || late != want {
		t.Errorf("got %q at once, and %q later", early, late)
	}
	if w.tell(frameworkFact("G", "chronos")); after(returnTime) != "" {
		t.Errorf("got %q next to another Chronos", after(returnTime))
	}
}

// A replaced Marathon may have reported an error as it exited, but starting it again doesn't help. The next step doesn't kill its tasks.
func TestReplacedMarathon(t *testing.T) {
	for _, former := range []*local.FrameworkChanged{gone("marathon"), ended("marathon")} {
		w := newWorld(t, agentFact("S1"), former, frameworkFact("G", "marathon"), taskFact("F", "web.1", "web", mesos.TaskState_TASK_RUNNING, 0, ""))
		got := w.troubles(led)
		if !strings.Contains(got, "loss of its state") || !strings.Contains(got, "kill its tasks with `troupe teardown F`") || !strings.Contains(got, "] troupe restore --help\n") {
			t.Errorf("got %q", got)
		}
	}
}
