package checks_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// volumeBugs are errors for the checks of the random operator.
var volumeBugs = []*bug{
	{
		name: "takes an older disk for the latest one", kind: marathon.Kind, checker: "rows", says: "lack some",
		plant: func() mistake {
			return mistake{received: change(func(report *wire.VolumesSynced) []actors.Message {
				report.Lost = nil
				for _, c := range report.Copies {
					if r := c.GetFound().GetRecord(); r != nil {
						r.Counter, r.Periods = 0, nil
					}
				}
				return as(report)
			})}
		},
	},
	{
		name: "takes a task that is being killed for ended", kind: marathon.Kind, checker: "writers", says: "both write",
		plant: func() mistake {
			hideTasks := change(func(report *wire.VolumesSynced) []actors.Message {
				for _, c := range report.Copies {
					c.Tasks = nil
				}
				return as(report)
			})
			endEarly := change(func(event *schedulerv1.Event) []actors.Message {
				if status := event.GetUpdate().GetStatus(); status.GetState() == mesos.TaskState_TASK_KILLING {
					status.State = mesos.TaskState_TASK_KILLED.Enum()
				}
				return as(event)
			})
			return mistake{received: func(msg actors.Message) []actors.Message { return endEarly(hideTasks(msg)[0]) }}
		},
	},
	{
		name: "destroys volumes that it should keep", kind: "agent", checker: "files", says: "without a request",
		plant: func() mistake {
			seldom := everyNth(5)
			return mistake{sent: change(func(store *local.StoreResources) []actors.Message {
				if seldom() {
					store.Resources = nil
				}
				return as(store)
			})}
		},
	},
	{
		name: "gives advice that doesn't help", kind: marathon.Kind, checker: "recovery", says: "doesn't run",
		plant: func() mistake {
			return mistake{received: change(func(call *pb.ChangeVolume) []actors.Message {
				if call.Kind == pb.ChangeVolume_USE || call.Kind == pb.ChangeVolume_COMMIT {
					call.Kind = pb.ChangeVolume_CREATE
				}
				return as(call)
			})}
		},
	},
}

func operateVolumes(t *testing.T, seed uint64, planted *bug) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 5, Volumes: true, Storm: 30 * time.Minute, Calm: 12 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	if planted != nil {
		plant(c, planted)
	}
	return c.Run(t.Context(), nil)
}

func TestRandomOperatorLosesNoData(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 3; seed++ {
		if err := operateVolumes(t, seed, nil); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// A bug can also violate other checks, so seeds in which those fail first are skipped.
func TestRandomOperatorFindsBugs(t *testing.T) {
	hosttest.Long(t)
	for _, b := range volumeBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= 4*seeds; seed++ {
				if err := operateVolumes(t, seed, b); err != nil && strings.HasPrefix(err.Error(), b.checker+": ") && strings.Contains(err.Error(), b.says) {
					t.Logf("seed %d: %v", seed, err)
					if err := operateVolumes(t, seed, &bug{kind: b.kind, plant: func() mistake { return mistake{} }}); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", 4*seeds)
		})
	}
}
