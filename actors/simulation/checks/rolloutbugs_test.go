package checks_test

import (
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
)

// rolloutBugs are errors in Marathon, for the checks of rollouts.
var rolloutBugs = []*bug{
	{
		name: "infers the slots from the tasks after each failover", checker: "failover", says: "have become",
		plant: misload("marathon/2/app/", func(app *pb.AppRecord) { app.Rollout = nil }),
	},
	{
		name: "does not store the stable version", checker: "frozen", says: "has got a slot",
		plant: misload("marathon/2/app/", func(app *pb.AppRecord) {
			if app.Rollout.GetPhase() == pb.RolloutRecord_FAILED {
				app.Rollout.Stable = nil
			}
		}),
	},
	{
		name: "does not store which version has used a volume", checker: "files", says: "has had",
		plant: misload("marathon/instance/", func(instance *pb.InstanceRecord) {
			if instance.GetSuspended() {
				instance.Configuration = nil
			}
		}),
	},
	{
		name: "never ends the waits of held slots", checker: "stable", says: "run the stable version",
		plant: func() mistake {
			return mistake{received: drop(func(due *pb.LaunchDue) bool { return due.Configuration != "" })}
		},
	},
	{
		name: "takes a failover for a failure", checker: "progress", says: "the good build",
		plant: misload("marathon/2/app/", func(app *pb.AppRecord) {
			if app.Rollout.GetPhase() == pb.RolloutRecord_PROGRESSING {
				app.Rollout.Phase, app.Rollout.Ready = pb.RolloutRecord_FAILED, 3
			}
		}),
	},
	{
		name: "does not store that scaling has stopped an update", checker: "scaling", says: "stops the ready",
		plant: misload("marathon/2/app/", func(app *pb.AppRecord) {
			if app.Rollout.GetReason() == pb.RolloutRecord_SCALED_DOWN {
				app.Rollout.Phase, app.Rollout.Reason = pb.RolloutRecord_PROGRESSING, pb.RolloutRecord_NONE
			}
		}),
	},
	{
		name: "takes a failover for a success", checker: "success", says: "has succeeded",
		plant: misloadParts(func(_ *pb.StartOperation, part *pb.Part) {
			if part.State == pb.Part_DEPLOYING {
				part.State = pb.Part_SUCCEEDED
			}
		}),
	},
	{
		name: "drops the rollback in a failover", checker: "failure", says: "doesn't say why",
		plant: misloadParts(func(_ *pb.StartOperation, part *pb.Part) {
			if part.State == pb.Part_DEPLOYING && part.Undoes == nil {
				part.State, part.Failure = pb.Part_FAILED, &pb.Failure{AppId: part.Targets[0].Id}
			}
		}),
	},
}

// misload returns a bug that modifies the entries with a prefix when Marathon loads them.
func misload[M proto.Message](prefix string, modify func(M)) func() mistake {
	return func() mistake {
		return mistake{received: change(func(fetched *local.EntriesFetched) []actors.Message {
			for _, entry := range fetched.Entries {
				var none M
				if record := none.ProtoReflect().New().Interface().(M); strings.HasPrefix(entry.Key, prefix) && proto.Unmarshal(entry.Value, record) == nil {
					modify(record)
					entry.Value, _ = proto.MarshalOptions{Deterministic: true}.Marshal(record)
				}
			}
			return as(fetched)
		})}
	}
}

func runRollouts(t *testing.T, seed uint64, planted func() mistake) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 2, Agents: 3, Storm: 3 * time.Minute, Calm: 20 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Rollouts},
	})
	if err != nil {
		t.Fatal(err)
	}
	plant(c, &bug{kind: marathon.Kind, plant: planted})
	return c.Run(t.Context(), nil)
}

func TestRolloutsSurviveFaults(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 20; seed++ {
		if err := runRollouts(t, seed, noMistake); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestInjectedRolloutBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	findBugs(t, rolloutBugs, 30*seeds, runRollouts)
}
