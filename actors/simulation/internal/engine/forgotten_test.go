package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
)

// An agent returns after a month, while Marathon or Chronos is stopped. Its tasks were replaced long ago, and the
// scheduler has forgotten them. After its start, it kills them.
func TestKillForgottenTasks(t *testing.T) {
	hosttest.Long(t)
	const fortnight = 14 * 24 * time.Hour
	running := func(a *AgentHost) int { return len(slices.Collect(a.Machine.Tasks)) }
	for _, test := range []struct {
		scheduler framework.Configured
		spec      actors.Spec
		request   actors.Message
	}{
		{marathon.New(marathon.Config{}), marathon.Spec(), &marathonpb.ChangeApps{Changes: []*marathonpb.AppChange{{
			App: &marathonpb.App{Id: new("/app"), Cmd: new("sleep infinity"), Cpus: new(1.0)}, Fields: []string{"cmd", "cpus"},
		}}}},
		{chronos.New(chronos.Config{}), chronos.Spec(), &chronospb.PutJob{Job: &chronospb.Job{Name: "job", Command: "sleep infinity", Cpus: 1}}},
	} {
		t.Run(string(test.scheduler.Kind()), func(t *testing.T) {
			t.Parallel()
			c, err := New(Options{Seed: 1, Masters: 1, Agents: 3, Storm: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			kinds := map[actors.Kind]actors.Spec{test.scheduler.Kind(): test.spec}
			c.AddService(&FrameworkHost{}, kinds, "*", test.scheduler, func(*simulation.Node) {})
			scheduler := c.frameworks[0]
			c.let(t, time.Minute)
			c.World.Send(scheduler.PID(frameworkName), test.request)
			c.let(t, time.Hour)
			var lost *AgentHost
			// Chronos forgets a lost task when it loses another one more than two weeks later.
			for range 2 {
				for _, a := range c.Agents {
					if a.Running() && running(a) > 0 {
						if lost == nil {
							lost = a
						}
						a.Crash()
					}
				}
				c.let(t, fortnight+time.Hour)
			}
			scheduler.Crash()
			c.let(t, time.Minute)
			lost.Restart()
			c.let(t, time.Minute)
			if running(lost) != 1 {
				t.Fatalf("%d tasks are running on the returned agent, want 1", running(lost))
			}
			scheduler.Restart()
			c.let(t, time.Minute)
			if running(lost) > 0 {
				t.Error("the forgotten task is still running")
			}
		})
	}
}
