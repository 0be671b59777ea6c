package appstate

import (
	"testing"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/termination"
)

// The state of an app is what is true now, however often it has failed before.
func TestStatesOfApps(t *testing.T) {
	now := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	failure := func(version, state string, age time.Duration) *pb.TaskFailure {
		return &pb.TaskFailure{Version: &version, State: &state, Timestamp: new(now.Add(-age).Format(time.RFC3339))}
	}
	unhealthy := failure("2", "TASK_KILLED", 0)
	unhealthy.Termination = &termination.Termination{Cause: termination.Unhealthy}
	deployment, crash := []string{"d"}, failure("2", "TASK_FAILED", time.Hour)
	rollout := func(phase pb.RolloutRecord_Phase, ready int32) *pb.Rollout {
		return &pb.Rollout{Phase: phase, Ready: ready}
	}
	for i, c := range []struct {
		instances int32
		status    *pb.AppStatus
		want      string
	}{
		{2, &pb.AppStatus{Running: 2, LastFailure: failure("2", "TASK_FAILED", time.Hour)}, "running"},
		{2, &pb.AppStatus{Running: 2, LastFailure: failure("2", "TASK_FAILED", 0)}, "failing"},
		{2, &pb.AppStatus{Running: 2, LastFailure: failure("2", "TASK_KILLED", 0)}, "running"}, // It was drained.
		{2, &pb.AppStatus{Running: 2, LastFailure: unhealthy}, "failing"},
		{2, &pb.AppStatus{Running: 2, Unhealthy: 1}, "unhealthy"},
		{2, &pb.AppStatus{Running: 1}, "waiting"},
		{2, &pb.AppStatus{Running: 1, Finished: 1}, "running"},
		{2, &pb.AppStatus{Running: 1, Finished: 1, LastFailure: failure("2", "TASK_FINISHED", 0)}, "running"},
		{2, &pb.AppStatus{Finished: 2}, "finished"},
		{1, &pb.AppStatus{Deployments: deployment, Finished: 1, LastFailure: failure("2", "TASK_FINISHED", 0)}, "deploying"},
		{2, &pb.AppStatus{}, "down"},
		{0, &pb.AppStatus{LastFailure: failure("2", "TASK_FAILED", 0)}, "suspended"},
		{2, &pb.AppStatus{Deployments: deployment}, "deploying"},
		{2, &pb.AppStatus{Deployments: deployment, LastFailure: failure("2", "TASK_FAILED", time.Hour)}, "down"},
		{2, &pb.AppStatus{Deployments: deployment, Running: 2, LastFailure: failure("2", "TASK_FAILED", time.Hour)}, "failing"},
		{2, &pb.AppStatus{Deployments: deployment, LastFailure: failure("1", "TASK_FAILED", time.Hour)}, "deploying"},
		{1, &pb.AppStatus{Deployments: deployment, Running: 1, LastFailure: crash, Rollout: rollout(pb.RolloutRecord_COMPLETE, 1)}, "deploying"},
		{1, &pb.AppStatus{Deployments: deployment, Running: 1, LastFailure: crash, Rollout: rollout(pb.RolloutRecord_COMPLETE, 0)}, "failing"},
		{1, &pb.AppStatus{Deployments: deployment, Running: 1, LastFailure: crash, Rollout: rollout(pb.RolloutRecord_PENDING, 1)}, "failing"},
		{2, &pb.AppStatus{Running: 1, Rollout: &pb.Rollout{Abandoned: 1}}, "failing"},
	} {
		c.status.App = &pb.App{Instances: &c.instances, Version: new("2")}
		if got := Of(c.status, c.status.LastFailure.GetTimestamp() == now.Format(time.RFC3339)); got != c.want {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}
