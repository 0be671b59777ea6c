package explain

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/sets"
)

var unhealthyMember = &sets.Obstacle{FrameworkId: "F", Set: "/shop/db", Group: "/shop", Member: 1, Hostname: "node2", Reason: sets.Obstacle_UNHEALTHY}

func waitingDrain(a *local.AgentChanged) {
	a.Deactivated, a.DrainInfo, a.HeldDrain = true, &mesos.DrainInfo{State: mesos.DrainState_DRAINING.Enum()}, &sets.HeldDrain{Obstacle: unhealthyMember}
}

func failedDrain(a *local.AgentChanged) {
	a.Deactivated, a.HeldDrain = true, &sets.HeldDrain{Failed: true, Obstacle: unhealthyMember}
}

func TestReasonsNameTheMember(t *testing.T) {
	f := frameworkFact("F", "shop")
	f.WaitingStops = []*sets.Decision{{TaskId: "t1", Obstacle: unhealthyMember}}
	w := newWorld(t, agentFact("S1", waitingDrain), agentFact("S2", failedDrain), f, taskFact("F", "t1", "db", mesos.TaskState_TASK_RUNNING, 0, ""))
	for _, c := range [][3]string{{"agent", "S1", DisruptionLimit}, {"agent", "S2", DrainFailed}, {"task", "t1", DisruptionLimit}, {"task", "db", DisruptionLimit}} {
		got := w.explain(c[0], c[1])[0].Reasons
		if len(got) != 1 || got[0].Cause != c[2] || !strings.HasSuffix(got[0].Text, " for member 1 of /shop/db on node2, whose health check doesn't pass") {
			t.Errorf("%s %s: got %+v", c[0], c[1], got)
		}
	}
	s := (&Explainer{View: w.view}).snapshot(nil)
	s.who = append(rights.Levels(map[string]rights.Level{"/blog": rights.Viewer}), &local.Rights{Action: rights.ViewFramework.ACL, Groups: []string{"/blog"}})
	if got := s.heldDrain(s.agents[0]).Text; got != "its drain waits for a member of a set" {
		t.Errorf("a viewer of another group gets %q", got)
	}
}

// A framework can keep an unhealthy member running, so no task fails.
func TestUnhealthyTasksAreReported(t *testing.T) {
	for healthy, want := range map[bool]bool{false: true, true: false} {
		task := taskFact("F", "t1", "db", mesos.TaskState_TASK_RUNNING, mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED, "")
		task.Task.Statuses[0].Healthy = &healthy
		got := newWorld(t, agentFact("S1"), frameworkFact("F", "shop"), task).troubles(led)
		if strings.Contains(got, "task db of shop fails its health check") != want {
			t.Errorf("healthy %t: got %q", healthy, got)
		}
	}
}
