package checks_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// appBugs are errors in Marathon, for the checkers in package apps.
var appBugs = []*bug{
	{
		name: "reports only problems with a known cause", checker: "reported", says: "shows no problem", faults: "crash",
		plant: func() mistake {
			return mistake{sent: change(func(report *wire.ReportTroubles) []actors.Message {
				report.Troubles = slices.DeleteFunc(report.Troubles, func(one *trouble.Trouble) bool {
					return one.Kind == "app_unready" || strings.HasPrefix(one.Kind, "deployment_")
				})
				return as(report)
			})}
		},
	},
	{
		name: "takes the replacement of unhealthy instances for a start", checker: "reported", says: "shows no critical problem",
		plant: func() mistake {
			return mistake{sent: change(func(report *wire.ReportTroubles) []actors.Message {
				for _, one := range report.Troubles {
					if one.Kind == "app_unready" || one.Kind == "domain_unserved" {
						one.Severity = trouble.Severity_NOTICE
					}
				}
				return as(report)
			})}
		},
	},
	{
		name: "never withdraws a problem", checker: "quiet", says: "still shows a problem",
		plant: func() mistake {
			var stale *trouble.Trouble
			return mistake{sent: change(func(report *wire.ReportTroubles) []actors.Message {
				if at := slices.IndexFunc(report.Troubles, func(one *trouble.Trouble) bool { return one.Severity > trouble.Severity_NOTICE }); at >= 0 && stale == nil {
					stale = report.Troubles[at]
				}
				if stale != nil {
					report.Troubles = append(report.Troubles, stale)
				}
				return as(report)
			})}
		},
	},
	{
		name: "kills too many instances", checker: "capacity", says: "are guaranteed",
		plant: func() mistake {
			seldom, running := everyNth(7), (*mesos.TaskID)(nil)
			return mistake{sent: func(msg actors.Message) []actors.Message {
				call, ok := msg.(*schedulerv1.Call)
				switch {
				case !ok:
				case call.GetType() == schedulerv1.Call_ACKNOWLEDGE:
					running = call.GetAcknowledge().GetTaskId()
				case call.GetType() == schedulerv1.Call_KILL && running != nil && seldom():
					return as(msg, &schedulerv1.Call{
						FrameworkId: call.FrameworkId, Type: schedulerv1.Call_KILL.Enum(), Kill: &schedulerv1.Call_Kill{TaskId: running},
					})
				}
				return as(msg)
			}}
		},
	},
	{
		name: "considers an instance ended while it is still ending", checker: "single", says: "allows one instance", skip: 6,
		plant: func() mistake {
			return mistake{received: misread(".instance-", mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_KILLED)}
		},
	},
	{
		name: "takes a failed release for a success", checker: "release", says: "before its release has succeeded",
		plant: func() mistake {
			return mistake{received: misread(".run-", mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_FINISHED)}
		},
	},
	{
		name: "considers a release ended while it is still ending", checker: "releases", says: "two release tasks", skip: 2,
		plant: func() mistake {
			return mistake{received: misread(".run-", mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_KILLED)}
		},
	},
	{
		name: "stops a leaving instance at once", checker: "moves", says: "are guaranteed", breaksToo: "routes",
		plant: func() mistake {
			return mistake{sent: func(msg actors.Message) []actors.Message {
				if event, ok := msg.(*pb.Event); ok && event.GetEventType() == "instance_leaving_event" {
					return as(&schedulerv1.Call{Type: schedulerv1.Call_KILL.Enum(), Kill: &schedulerv1.Call_Kill{TaskId: &mesos.TaskID{Value: event.TaskId}}})
				}
				return as(msg)
			}}
		},
	},
	{
		// A client misses the app, or Marathon can't start again because its state is incomplete.
		name: "does not store an app", checker: "apps", breaksToo: "capacity",
		plant: func() mistake {
			seldom := everyNth(5)
			return mistake{sent: change(func(stored *local.StoreEntries) []actors.Message {
				isApp := func(entry *local.Entry) bool { return strings.HasPrefix(entry.Key, "marathon/2/app") }
				if slices.ContainsFunc(stored.Put, isApp) && seldom() {
					stored.Put = slices.DeleteFunc(stored.Put, isApp)
				}
				return as(stored)
			})}
		},
	},
	{
		name: "does not store that a volume was replaced", checker: "generations", says: "is launched on the replaced volume",
		faults: "framework", breaksToo: "complete",
		plant: func() mistake {
			return mistake{sent: change(func(stored *local.StoreEntries) []actors.Message {
				stored.Put = slices.DeleteFunc(stored.Put, func(entry *local.Entry) bool {
					volume := &pb.VolumeRecord{}
					return strings.HasPrefix(entry.Key, "marathon/volume/") && proto.Unmarshal(entry.Value, volume) == nil && volume.State == pb.VolumeRecord_REPLACED
				})
				return as(stored)
			})}
		},
	},
	{
		name: "stops receiving offers", checker: "deployments", says: "has not finished", breaksToo: "complete",
		plant: func() mistake {
			batches := 0
			return mistake{received: drop(func(*offers.Batch) bool {
				batches++
				return batches > 10
			})}
		},
	},
	{
		name: "reverses the order of priorities", checker: "priority", says: "which is not higher", skip: 7, faults: "master",
		plant: func() mistake { return mistake{received: reversePriorities, sent: reversePriorities} },
	},
	{
		name: "ignores who sends a request to kill tasks", checker: "permissions", says: "without permission",
		plant: func() mistake {
			return mistake{received: change(func(kill *pb.KillTasks) []actors.Message {
				kill.Caller = nil
				return as(kill)
			})}
		},
	},
	{
		name: "does not send the removal of an instance to the balancers", checker: "routes", says: "is killed while",
		plant: func() mistake {
			sent := 0
			return mistake{sent: change(func(fetched *pb.RoutesFetched) []actors.Message {
				if len(fetched.Routes) > 0 && len(fetched.Routes[0].Domains) > 0 {
					before := sent
					if sent = len(fetched.Routes[0].Domains[0].Backends); sent < before {
						fetched.Routes = nil
					}
				}
				return as(fetched)
			})}
		},
	},
	{
		name: "misses the readiness of a task", checker: "deployments", says: "has not finished", breaksToo: "complete",
		plant: func() mistake {
			return mistake{received: drop(func(probed *pb.Probed) bool { return probed.Readiness })}
		},
	},
	{
		name: "forgets removed instances", checker: "unwanted", says: "no app needs it", skip: 4, faults: "freeze", breaksToo: "capacity",
		plant: func() mistake {
			given := map[string]bool{}
			return mistake{received: drop(func(event *schedulerv1.Event) bool {
				status := event.GetUpdate().GetStatus()
				id := status.GetTaskId().GetValue()
				given[id] = given[id] || status.GetState() == mesos.TaskState_TASK_UNREACHABLE
				return given[id] && status.GetState() == mesos.TaskState_TASK_RUNNING
			})}
		},
	},
}

// misread replaces a state in the updates of the tasks whose IDs contain kind.
func misread(kind string, state, mistaken mesos.TaskState) func(actors.Message) []actors.Message {
	return change(func(event *schedulerv1.Event) []actors.Message {
		if status := event.GetUpdate().GetStatus(); status.GetState() == state && strings.Contains(status.GetTaskId().GetValue(), kind) {
			status.State = &mistaken
		}
		return as(event)
	})
}

// reversePriorities negates the priorities in requests and in the store, so that only Marathon's decisions are affected.
func reversePriorities(msg actors.Message) []actors.Message {
	reverse := func(a *pb.App) {
		if a.Priority != nil {
			a.Priority = new(-a.GetPriority())
		}
		if a.GetPod().GetPriority() != 0 {
			a.Pod.Priority = new(-a.Pod.GetPriority())
		}
	}
	var entries []*local.Entry
	switch original := msg.(type) {
	case *pb.ChangeApps:
		request := proto.CloneOf(original)
		for _, change := range request.Changes {
			reverse(change.App)
		}
		msg = request
	case *local.StoreEntries:
		stored := proto.CloneOf(original)
		msg, entries = stored, stored.Put
	case *local.EntriesFetched:
		fetched := proto.CloneOf(original)
		msg, entries = fetched, fetched.Entries
	}
	for _, entry := range entries {
		if record := (&pb.AppRecord{}); strings.HasPrefix(entry.Key, "marathon/2/app") && proto.Unmarshal(entry.Value, record) == nil {
			for _, version := range record.Versions {
				reverse(version)
			}
			entry.Value, _ = proto.MarshalOptions{Deterministic: true}.Marshal(record)
		}
	}
	return as(msg)
}

// runApps simulates Marathon with a seed, with or without a bug, and returns the violation found by its clients.
func runApps(t *testing.T, seed uint64, sorts string, planted *bug) error {
	t.Helper()
	faults, storm := cluster.AllFaults, 10*time.Minute
	if sorts != "" {
		storm = time.Hour
		var err error
		if faults, err = cluster.ParseFaults(sorts); err != nil {
			t.Fatal(err)
		}
	}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 1, Agents: 5, Storm: storm, Calm: 20 * time.Minute, Faults: faults,
		Scenarios: []scenarios.Spec{scenarios.Marathon},
	})
	if err != nil {
		t.Fatal(err)
	}
	if planted != nil {
		planted.kind = marathon.Kind
		plant(c, planted)
	}
	var found *checks.Violation
	if err := c.Run(t.Context(), nil); errors.As(err, &found) {
		return found
	}
	return nil
}

// Each bug in Marathon is found within a few seeds, by the checker for the violated guarantee, and the same seed passes
// without it.
func TestInjectedMarathonBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	type run struct {
		seed   uint64
		faults string
	}
	passed := map[run]bool{} // without a bug
	for _, b := range appBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for n := range uint64(seeds) {
				seed := 1 + (b.skip+n)%seeds
				err := runApps(t, seed, b.faults, b)
				if err == nil || b.breaksToo != "" && strings.HasPrefix(err.Error(), b.breaksToo+": ") {
					continue
				}
				if text := err.Error(); !strings.HasPrefix(text, b.checker+": ") || !strings.Contains(text, b.says) {
					t.Fatalf("seed %d: found %q, expected %s to report %q", seed, text, b.checker, b.says)
				}
				t.Logf("seed %d: %v", seed, err)
				if passed[run{seed, b.faults}] {
					return
				}
				if err := runApps(t, seed, b.faults, nil); err != nil {
					t.Fatalf("seed %d also fails without the bug: %v", seed, err)
				}
				passed[run{seed, b.faults}] = true
				return
			}
			t.Fatalf("not found in %d seeds", seeds)
		})
	}
}

// Seeds that once found errors in Marathon must pass.
func TestFormerMarathonFailures(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, seed := range []uint64{
		700053, // An app whose deployment was replaced before it started lost an instance because of the old target.
	} {
		c, err := cluster.New(cluster.Options{
			Seed: seed, Masters: 1, Agents: 3, Storm: 30 * time.Minute, Calm: cluster.DefaultCalm, Faults: cluster.AllFaults,
			Scenarios: []scenarios.Spec{scenarios.Marathon},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Run(t.Context(), nil); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
