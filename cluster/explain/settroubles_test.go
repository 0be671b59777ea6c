package explain

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/trouble"
)

func declaration(size uint32) *local.ReferencesChanged {
	return &local.ReferencesChanged{FrameworkId: "F", Group: &references.Group{
		Name: "/lab", Definitions: []*references.Definition{{Id: "db", Set: &references.Set{Size: size, MaxUnavailable: 1}}},
	}}
}

// memberFact returns the task of member N, on the agent SN.
func memberFact(number int, state mesos.TaskState) *local.TaskChanged {
	fact := taskFact("F", fmt.Sprint("t", number), "db", state, 0, "")
	fact.Task.AgentId.Value, fact.Task.Labels = new(fmt.Sprint("S", number)), sets.WithMember(nil, "db", number)
	return fact
}

// troublesAfter applies facts and pauses to a master that was just elected, and knows a set of three with the members 0 and 1.
func troublesAfter(t *testing.T, who rights.Set, steps ...any) []*trouble.Trouble {
	now := night
	w := &world{t: t, view: view.NewOfMaster(func() time.Time { return now })}
	w.troubles(&local.MasterChanged{Master: led.Master, Leader: led.Leader, Recovered: true, ElectedTime: inSeconds(now)})
	w.tell(frameworkFact("F", "db"), declaration(3), agentFact("S0"), agentFact("S1"),
		memberFact(0, mesos.TaskState_TASK_RUNNING), memberFact(1, mesos.TaskState_TASK_RUNNING))
	for _, step := range steps {
		if pause, is := step.(time.Duration); is {
			now = now.Add(pause)
		} else {
			w.tell(step)
		}
	}
	return (&Explainer{View: w.view}).snapshot(who).everyTrouble(now)
}

func TestIncompleteSets(t *testing.T) {
	run := func(number int) any { return memberFact(number, mesos.TaskState_TASK_RUNNING) }
	kill := func(number int) any { return memberFact(number, mesos.TaskState_TASK_KILLED) }
	complete := func(then ...any) []any { return append([]any{agentFact("S2"), run(2), time.Hour}, then...) }
	drained := agentFact("S2", func(a *local.AgentChanged) { a.Deactivated = true })
	lost := func(deactivated bool) any {
		return &local.AgentForgotten{AgentId: drained.Agent.Id, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "host-of-S2", Deactivated: deactivated}
	}
	waiting, silent, reporting := frameworkFact("F", "db"), frameworkFact("F", "db"), frameworkFact("F", "db")
	waiting.AwaitedVolumes = []*local.AwaitedVolume{{Name: "/lab/db-2"}}
	silent.Reports, reporting.Reports, reporting.Troubles = true, true, []*trouble.Trouble{{Kind: "own", Severity: trouble.Severity_WARNING}}
	const minute, warning, critical = time.Minute, "WARNING set_incomplete", "CRITICAL set_incomplete"
	for name, c := range map[string]struct {
		steps  []any
		alerts string
	}{
		"complete":                      {complete(), ""},
		"starting":                      {[]any{minute - 1}, ""},
		"never started":                 {[]any{minute}, warning},
		"declared again":                {[]any{minute, declaration(3)}, warning},
		"shrunk":                        {[]any{minute, declaration(2)}, ""},
		"withdrawn":                     {[]any{minute, &local.ReferencesChanged{FrameworkId: "F", Group: &references.Group{Name: "/lab"}}}, ""},
		"grown":                         {complete(declaration(4), minute-1), ""},
		"slow download":                 {[]any{memberFact(2, mesos.TaskState_TASK_STAGING), time.Hour}, ""},
		"rolling update":                {complete(kill(0), minute-1, kill(1), run(0), minute-1), ""},
		"all stopped":                   {complete(kill(0), kill(1), kill(2), minute), critical},
		"drain":                         {complete(drained, kill(2), minute), ""},
		"drain of another host":         {complete(drained, kill(1), minute), warning},
		"forgotten drain":               {complete(drained, kill(2), time.Hour), warning},
		"reboot":                        {complete(drained, kill(2), lost(true), minute), ""},
		"reboot of the leader":          {[]any{&local.AgentRecovering{Agent: drained.Agent, Deactivated: true}, minute}, ""},
		"lost host":                     {complete(lost(false), kill(2), minute), "WARNING agent_unreachable"},
		"lost leader":                   {[]any{&local.AgentRecovering{Agent: drained.Agent}, minute}, "WARNING agent_missing"},
		"lost host and another failure": {complete(lost(false), kill(2), kill(1), minute), critical + ", WARNING agent_unreachable"},
		"missing volume":                {[]any{waiting, minute}, "WARNING framework_waits"},
		"failing tasks":                 {[]any{failure("a", "db-2", 0), failure("b", "db-2", 0), minute}, "CRITICAL task_failing"},
		"own report":                    {[]any{reporting, minute}, "WARNING own"},
		"empty report":                  {[]any{silent, minute}, warning},
		"Marathon":                      {[]any{frameworkFact("F", "marathon"), minute}, ""},
		"disconnected":                  {[]any{gone("db"), kill(0), kill(1), minute}, "CRITICAL framework_gone"},
		"disconnected with size 0":      {[]any{declaration(0), gone("db"), kill(0), kill(1), minute}, ""},
	} {
		var alerts []string
		all := troublesAfter(t, nil, c.steps...)
		for _, one := range trouble.Fold(all) {
			if one.Severity >= trouble.Severity_WARNING {
				alerts = append(alerts, one.Severity.String()+" "+one.Kind)
			}
		}
		if strings.Join(alerts, ", ") != c.alerts {
			t.Errorf("%s: got alerts %q, want %q; all problems:\n%s", name, alerts, c.alerts, lines(all))
		}
		if slices.ContainsFunc(all, func(one *trouble.Trouble) bool {
			return one.Kind == kindSetIncomplete && one.Key != "db: set_incomplete"
		}) {
			t.Errorf("%s: the key has changed: %v", name, all)
		}
	}
}

func TestOnlyItsGroupSeesAnIncompleteSet(t *testing.T) {
	f := frameworkFact("F", "db")
	f.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}, {Key: new(secrets.GroupLabel), Value: new("/lab")}}}
	seenIn := func(group string) string {
		who := append(rights.Levels(map[string]rights.Level{group: rights.Viewer}), &local.Rights{Action: rights.ViewFramework.ACL, Groups: []string{group}})
		return lines(troublesAfter(t, who, f, memberFact(1, mesos.TaskState_TASK_KILLED), time.Minute))
	}
	if got := seenIn("/lab"); got != "WARNING set_incomplete: framework db has no task for 2 of 3 members of the set \"db\" [] troupe why F\n" {
		t.Errorf("its group gets %q", got)
	}
	f.AwaitedVolumes = []*local.AwaitedVolume{{Name: "/lab/db-2"}}
	if got := seenIn("/lab"); !strings.HasPrefix(got, "WARNING framework_waits") || !strings.Contains(got, "NOTICE set_incomplete") {
		t.Errorf("without a volume, its group gets %q", got)
	}
	if got := seenIn("/blog"); got != "" {
		t.Errorf("another group gets %q", got)
	}
}

// The problem keeps its key, so it causes no second alert.
func TestDisconnectedFrameworkStaysAProblemAfterFailures(t *testing.T) {
	before := troublesAfter(t, nil, gone("db"))
	for _, c := range []struct {
		state          mesos.TaskState
		healthy, stays bool
	}{
		{mesos.TaskState_TASK_FAILED, true, true}, {mesos.TaskState_TASK_GONE, true, true}, {mesos.TaskState_TASK_KILLED, false, true},
		{mesos.TaskState_TASK_KILLED, true, false}, {mesos.TaskState_TASK_FINISHED, true, false},
	} {
		unacknowledged := memberFact(1, c.state)
		unacknowledged.Shelf, unacknowledged.Task.Statuses[0].Healthy = local.TaskChanged_ACTIVE, &c.healthy
		got := troublesAfter(t, nil, declaration(0), memberFact(0, mesos.TaskState_TASK_FAILED), gone("db"), unacknowledged)
		if len(got) > 0 != c.stays || c.stays && (got[0].Key != before[0].Key || !strings.Contains(got[0].Text, "none of its tasks is known to run")) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
