package checks_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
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
		plant: ignoreCounters,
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
		name: "switches to the files of the first pass", kind: marathon.Kind, checker: "move", says: "lacks the last rows",
		plant: skipLastPass,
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

// snapshotBugs are only found by an operator that restores snapshots.
var snapshotBugs = []*bug{
	{
		name: "forgets that a restore brings files", kind: marathon.Kind, checker: "restore", says: "instead of waiting",
		plant: func() mistake {
			return mistake{received: change(func(call *pb.ChangeVolume) []actors.Message {
				call.Empty = call.Kind == pb.ChangeVolume_RESTORE
				return as(call)
			})}
		},
	},
}

// ignoreCounters hides the use of volumes from Marathon, so that all states of a disk look the same. The bug must have no other
// effect: rows are only acknowledged while a volume is available, and only a running app can start on an older disk.
func ignoreCounters() mistake {
	type place struct{ agent, volume string }
	onDisk := map[place]*wire.DiskRecord{}
	return mistake{
		received: change(func(report *wire.VolumesSynced) []actors.Message {
			report.Lost = nil
			for _, c := range report.Copies {
				if r := c.GetFound().GetRecord(); r != nil {
					onDisk[place{c.AgentId, r.Id}] = proto.CloneOf(r)
					r.Counter, r.Periods = 0, nil
					c.Tasks = nil // A volume in use is not available if its counter stands still.
				}
			}
			return as(report)
		}),
		// Agents refuse to change a record that differs from the expected one.
		sent: change(func(request *wire.SyncVolumes) []actors.Message {
			for _, c := range request.GetManaged().GetChanges() {
				if r := onDisk[place{c.AgentId, c.GetExpected().GetId()}]; r != nil {
					c.Expected, c.Record.Counter, c.Record.Periods = r, r.Counter, r.Periods
				}
			}
			return as(request)
		}),
	}
}

// skipLastPass makes the first pass of a move count as the last one, too.
func skipLastPass() mistake {
	first, last := map[string]string{}, map[string]string{} // by target
	return mistake{
		sent: change(func(request *wire.SyncVolumes) []actors.Message {
			for _, pass := range request.GetManaged().GetTransfers() {
				if !pass.Last {
					first[pass.Target] = pass.Id
				}
				last[pass.Target], pass.Id, pass.Last = pass.Id, first[pass.Target], true
			}
			return as(request)
		}),
		received: change(func(report *wire.VolumesSynced) []actors.Message {
			for _, c := range report.Copies {
				if status := c.GetFound().GetTransfer(); status != nil && last[status.Volume] != "" {
					status.Id = last[status.Volume]
				}
			}
			return as(report)
		}),
	}
}

func operateVolumes(t *testing.T, seed uint64, snapshots bool, planted *bug) error {
	t.Helper()
	specs := []scenarios.Spec{scenarios.Volumes}
	if snapshots {
		specs = append(specs, scenarios.Snapshots)
	}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 5, Storm: 30 * time.Minute, Calm: 12 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: specs,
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
		for _, snapshots := range []bool{false, true} {
			if err := operateVolumes(t, seed, snapshots, nil); err != nil {
				t.Errorf("seed %d, snapshots %t: %v", seed, snapshots, err)
			}
		}
	}
}

// A bug can also violate other checks, so seeds in which those fail first are skipped.
func TestRandomOperatorFindsBugs(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range slices.Concat(volumeBugs, snapshotBugs) {
		snapshots := slices.Contains(snapshotBugs, b)
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= 4*seeds; seed++ {
				if err := operateVolumes(t, seed, snapshots, b); err != nil && strings.HasPrefix(err.Error(), b.checker+": ") && strings.Contains(err.Error(), b.says) {
					t.Logf("seed %d: %v", seed, err)
					if err := operateVolumes(t, seed, snapshots, &bug{kind: b.kind, plant: func() mistake { return mistake{} }}); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", 4*seeds)
		})
	}
}
