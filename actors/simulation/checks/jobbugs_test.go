package checks_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// jobBugs are errors in Chronos, for the checker in package jobs.
var jobBugs = []*bug{
	{
		name: "launches runs before they are stored", says: "ran twice", faults: "framework,slowdisk",
		plant: func() mistake {
			var early []actors.Message
			told := map[uint64]bool{}
			return mistake{
				received: func(msg actors.Message) []actors.Message {
					given := early
					early = nil
					if stored, ok := msg.(*local.EntriesStored); ok && told[stored.Correlation] {
						return given
					}
					return append(given, msg)
				},
				sent: func(msg actors.Message) []actors.Message {
					if stored, ok := msg.(*local.StoreEntries); ok && stored.Correlation != 0 {
						early, told[stored.Correlation] = append(early, &local.EntriesStored{Correlation: stored.Correlation}), true
					}
					return as(msg)
				},
			}
		},
	},
	{
		name: "loses its timer in a failover", says: "was completed", faults: "framework",
		plant: func() mistake {
			timers := 0
			return mistake{received: drop(func(*pb.JobsDue) bool {
				timers++
				return timers == 1
			})}
		},
	},
	{
		name: "considers a run finished when it is launched", says: "was completed", faults: "crash,executor",
		plant: func() mistake {
			return mistake{received: change(func(event *schedulerv1.Event) []actors.Message {
				if status := event.GetUpdate().GetStatus(); status.GetState() == mesos.TaskState_TASK_STARTING {
					status.State = mesos.TaskState_TASK_FINISHED.Enum()
				}
				return as(event)
			})}
		},
	},
	{
		name: "does not store an acknowledged job", says: "was completed", faults: "framework",
		plant: func() mistake {
			asked, seldom := false, everyNth(5)
			return mistake{
				received: func(msg actors.Message) []actors.Message {
					_, asked = msg.(*pb.PutJob)
					return as(msg)
				},
				sent: change(func(stored *local.StoreEntries) []actors.Message {
					if asked && seldom() {
						stored.Put = nil
					}
					return as(stored)
				}),
			}
		},
	},
}

// runJobs simulates Chronos with a seed, with or without a bug, and returns the violation found by its clients.
func runJobs(t *testing.T, seed uint64, sorts string, planted *bug) error {
	t.Helper()
	faults, err := cluster.ParseFaults(sorts)
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 1, Agents: 3, Storm: 10 * time.Minute, Calm: 15 * time.Minute, Faults: faults, Pause: 20 * time.Second,
		Scenarios: []scenarios.Spec{scenarios.Chronos},
	})
	if err != nil {
		t.Fatal(err)
	}
	if planted != nil {
		planted.kind = chronos.Kind
		plant(c, planted)
	}
	var found *checks.Violation
	if err := c.Run(t.Context(), nil); errors.As(err, &found) {
		return found
	}
	return nil
}

// Each bug in Chronos is found within a few seeds, and the same seed passes without it.
func TestInjectedChronosBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range jobBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				err := runJobs(t, seed, b.faults, b)
				if err == nil {
					continue
				}
				if text := err.Error(); !strings.HasPrefix(text, "jobs: ") || !strings.Contains(text, b.says) {
					t.Fatalf("seed %d: found %q, expected %q", seed, text, b.says)
				}
				t.Logf("seed %d: %v", seed, err)
				if err := runJobs(t, seed, b.faults, nil); err != nil {
					t.Fatalf("seed %d also fails without the bug: %v", seed, err)
				}
				return
			}
			t.Fatalf("not found in %d seeds", seeds)
		})
	}
}
