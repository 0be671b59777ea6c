package explain

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/termination"
)

func causesAndTexts(e *Explanation) (text string) {
	for _, reason := range e.Reasons {
		text += reason.Cause + ": " + reason.Text + "\n"
	}
	return text
}

// The volume replaces the declined offers as the reason.
func TestFrameworkWithoutItsVolume(t *testing.T) {
	f := frameworkFact("F", "train")
	f.AwaitedVolumes = []*local.AwaitedVolume{{Name: "/lab/data", Problem: "volume /lab/data doesn't exist", Since: inSeconds(night) - 60}}
	w := newWorld(t, f, agentFact("S1"))
	w.refusals.Refusals = []*local.Refusal{refusal("filter", "refused", 1)}
	if got := causesAndTexts(w.explain("framework", "F")[0]); got != "volume: it waits for its volumes: volume /lab/data doesn't exist\n" {
		t.Error(got)
	}
	if got := w.troubles(led); !strings.Contains(got, "WARNING framework_waits: framework train is waiting: volume /lab/data doesn't exist") {
		t.Error(got)
	}
}

func TestFrameworkWithoutItsToken(t *testing.T) {
	f := frameworkFact("F", "train")
	f.Connected, f.RegisteredTime, f.Framework.Principal = false, 100, new("token:ci")
	f.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}, {Key: new(secrets.GroupLabel), Value: new("/lab")}}}
	w := newWorld(t, f, agentFact("S1"), taskFact("F", "t", "t", mesos.TaskState_TASK_RUNNING, 0, ""))
	token := func(level string, token *local.AccessToken) []*local.Grantee {
		return []*local.Grantee{{Principal: "token:ci", Grants: []*local.Grant{{Group: "/lab", Level: level}}, Token: token}}
	}
	for want, grantees := range map[string][]*local.Grantee{
		"":                         token("deployer", &local.AccessToken{Created: 50}),
		"its token ci was revoked": nil,
		"its token ci expired at 1970-01-01T00:03:20Z":          token("deployer", &local.AccessToken{Expires: 200}),
		"its token ci is no longer a deployer of /lab":          token("viewer", &local.AccessToken{}),
		"its token ci was replaced after its last subscription": token("deployer", &local.AccessToken{Created: 150}),
	} {
		s := (&Explainer{View: w.view, Grantees: func() ([]*local.Grantee, bool) { return grantees, true }}).snapshot(nil)
		if got := s.tokenProblem(s.registered[0], night); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := lines(missingFrameworks(s, night)); !strings.Contains(got, want) {
			t.Errorf("the problem lacks %q: %s", want, got)
		}
	}
}

// The token of a scheduler that runs as an app is never stored, so its absence isn't a revocation.
func TestDisconnectedSchedulerApp(t *testing.T) {
	f := frameworkFact("F", "train")
	f.Connected, f.Framework.Principal = false, new("token:/lab")
	s := (&Explainer{View: newWorld(t, f).view, Grantees: func() ([]*local.Grantee, bool) { return nil, true }}).snapshot(nil)
	if got := s.tokenProblem(s.registered[0], night); got != "" {
		t.Error(got)
	}
}

// A larger host doesn't help a task that is limited to a small one.
func TestDemandOnSmallHost(t *testing.T) {
	large := agentFact("S2", func(a *local.AgentChanged) { a.Total[0].Scalar.Value = new(16.0) })
	body := newWorld(t, agentFact("S1"), large).answerJSON(Question{Resources: quantities(t, "cpus:8"), Hosts: []string{"host-of-S1"}})
	if !strings.Contains(body, `"cause":"too_small"`) || !strings.Contains(body, "has only 4 in total") || strings.Contains(body, "S2") {
		t.Error(body)
	}
}

func TestFailingTasksAreQuoted(t *testing.T) {
	for kind, names := range map[string][]string{"task_failing": {"a", "a"}, "tasks_failing": {"a", "b", "c"}} {
		w := newWorld(t, frameworkFact("F", "train"), agentFact("S1"))
		for n, name := range names {
			task := taskFact("F", fmt.Sprint(n), name, mesos.TaskState_TASK_FAILED, 0, "password: failed to pull image")
			status := task.Task.Statuses[0]
			status.Timestamp, status.Labels = new(inSeconds(night)), (&termination.Termination{Cause: termination.MemoryLimit}).Labels()
			w.tell(task)
		}
		found := failingTasks((&Explainer{View: w.view}).snapshot(nil), night)
		want := map[string]string{"task_failing": "task a of train has failed 2 times", "tasks_failing": "all tasks of train fail, 3 so far"}[kind]
		if len(found) != 1 || found[0].Summary != want+", because it exceeded its memory limit" || found[0].Reason != termination.MemoryLimit ||
			!strings.Contains(found[0].Output, "password") {
			t.Errorf("%s: got %v", kind, found)
		}
	}
}

// While a framework holds an agent's offer, only the reservations of others are free there. They aren't the reason for its wait.
func TestHeldOfferIsNotBlamedOnReservations(t *testing.T) {
	w, reserved := newWorld(t, frameworkFact("F", "db"), agentFact("S1")), refusal("reserved", "reserved for others", 1)
	node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) {
		return &local.RefusalsExplained{Refusals: []*local.Refusal{reserved}}, nil
	})
	h := &Explainer{View: w.view, Messenger: node.Messenger(), Allocator: actors.PID{Name: "allocator", Address: apitest.Address}}
	for agent, want := range map[string]bool{reserved.AgentId.GetValue(): false, "other": true} {
		s := h.snapshot(nil)
		s.registered[0].Offers = []*mesos.Offer{{AgentId: &mesos.AgentID{Value: &agent}}}
		e, err := h.framework(t.Context(), s, s.registered[0])
		if err != nil {
			t.Fatal(err)
		}
		if got := causesAndTexts(e); strings.Contains(got, "reserved for others") != want || !strings.Contains(e.Reasons[0].Advice, "doesn't fit") {
			t.Errorf("with an offer of %s: %s%s", agent, got, e.Reasons[0].Advice)
		}
	}
}
