package checks_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// memberBugs are bugs for the checks of apps with members.
var memberBugs = []*bug{
	{name: "does not wait for the health check", kind: "master", checker: "disruptions", plant: func() mistake {
		return mistake{received: change(func(forwarded *wire.ForwardStatusUpdate) []actors.Message {
			forwarded.Update.Status.Healthy = new(true)
			return as(forwarded)
		})}
	}},
	{name: "takes each response for a grant", kind: marathon.Kind, checker: "stops", plant: func() mistake {
		return mistake{received: change(func(decided *wire.StopsDecided) []actors.Message {
			for _, decision := range decided.Decisions {
				decision.Granted = true
			}
			return as(decided)
		})}
	}},
	{name: "declares no single writer", kind: marathon.Kind, checker: "writer", plant: func() mistake {
		inTasks := changeLaunches(func(task *mesos.TaskInfo) {
			volumes := task.Container.Volumes
			mount, _ := namedvolume.MountOf(volumes[0])
			mount.SingleWriter = false
			volumes[0] = mount.At(volumes[0].GetContainerPath(), false)
		})
		forJobs := change(func(request *wire.SyncVolumes) []actors.Message {
			for _, wanted := range request.GetManaged().GetWanted() {
				wanted.SingleWriter = false
			}
			return as(request)
		})
		return mistake{sent: func(msg actors.Message) []actors.Message { return forJobs(inTasks(msg)[0]) }}
	}},
	{name: "loses the number of a member", kind: marathon.Kind, checker: "data", plant: func() mistake {
		seldom := everyNth(5)
		return mistake{sent: changeLaunches(func(task *mesos.TaskInfo) {
			if seldom() {
				setVariable(task, "TROUPE_MEMBER", "0")
			}
		})}
	}},
	{name: "forgets that the set was healthy", kind: marathon.Kind, checker: "founding", plant: func() mistake {
		return mistake{sent: changeLaunches(func(task *mesos.TaskInfo) { setVariable(task, "TROUPE_MEMBER_STATE", "new") })}
	}},
	{name: "restores every member", kind: marathon.Kind, checker: "restore", plant: func() mistake {
		return mistake{sent: changeLaunches(func(task *mesos.TaskInfo) { setVariable(task, "TROUPE_MEMBER_STATE", "restored") })}
	}},
}

func changeLaunches(modify func(*mesos.TaskInfo)) func(actors.Message) []actors.Message {
	return change(func(call *schedulerv1.Call) []actors.Message {
		for _, operation := range call.GetAccept().GetOperations() {
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				modify(task)
			}
		}
		return as(call)
	})
}

func setVariable(task *mesos.TaskInfo, name, value string) {
	variables := task.Command.Environment.Variables
	variables[slices.IndexFunc(variables, func(v *mesos.Environment_Variable) bool { return v.GetName() == name })].Value = &value
}

func runMembers(t *testing.T, seed uint64, planted *bug) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 5, Storm: 15 * time.Minute, Calm: 20 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Members},
		Recorders: []actors.Recorder{checks.New()},
	})
	if err != nil {
		t.Fatal(err)
	}
	plant(c, planted)
	return c.Run(t.Context(), nil)
}

func TestMembersSurviveFaults(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 3; seed++ {
		if err := runMembers(t, seed, &bug{}); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// A bug can also violate other checks, so seeds in which those fail first are skipped.
func TestInjectedMemberBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range memberBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= 4*seeds; seed++ {
				if err := runMembers(t, seed, b); err != nil && strings.HasPrefix(err.Error(), b.checker+": ") {
					t.Logf("seed %d: %v", seed, err)
					if err := runMembers(t, seed, &bug{kind: b.kind, plant: noMistake}); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", 4*seeds)
		})
	}
}
