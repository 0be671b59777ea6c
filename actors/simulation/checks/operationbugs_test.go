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
)

// operationBugs are errors in Marathon, for the checks of operations. Most of them need a failover between two steps.
var operationBugs = []*bug{
	{
		name: "does not store the predecessor of a renamed app", checker: "rename", says: "instead of exactly one",
		plant: misloadParts(func(_ *pb.StartOperation, part *pb.Part) {
			part.Targets = slices.DeleteFunc(part.Targets, func(t *pb.Target) bool { return t.Definition != nil })
		}),
	},
	{
		name: "takes the waiting steps of a stop for done", checker: "group", says: "instances instead of 0",
		plant: misloadParts(func(request *pb.StartOperation, part *pb.Part) {
			if request.Kind == pb.StartOperation_STOP && part.State == pb.Part_WAITING {
				part.State = pb.Part_SUCCEEDED
			}
		}),
	},
	{
		name: "does not store the order of a stop", checker: "order", says: "STOP kills",
		plant: misloadParts(func(request *pb.StartOperation, part *pb.Part) {
			if request.Kind == pb.StartOperation_STOP {
				part.After = nil
			}
		}),
	},
	{
		name: "does not store that a rollback was requested", checker: "rollback", says: "keeps the failing build",
		plant: misloadParts(func(request *pb.StartOperation, _ *pb.Part) { request.Rollback = false }),
	},
	{
		name: "takes a failover for a crash", checker: "rollback", says: "doesn't have the good build",
		plant: misloadParts(func(request *pb.StartOperation, part *pb.Part) {
			if request.Rollback && part.State == pb.Part_DEPLOYING && part.Undoes == nil {
				part.State, part.Failure = pb.Part_FAILING, &pb.Failure{AppId: part.Targets[0].Id}
			}
		}),
	},
	{
		name: "rolls back without looking at the instances", checker: "starting", says: "while it was starting",
		plant: misloadParts(func(request *pb.StartOperation, part *pb.Part) {
			if t := part.Targets[0]; request.Rollback && part.State == pb.Part_DEPLOYING && part.Undoes == nil && t.Id == "/blog/db" {
				part.State, part.Undoes = pb.Part_WAITING, new(int32(0))
				t.Change = &pb.AppChange{App: &pb.App{Id: &t.Id, Version: &t.Before.Version}, Fields: []string{"id", "version"}}
			}
		}),
	},
	{
		name: "does not continue operations", checker: "operations", says: "has not ended",
		plant: func() mistake {
			return mistake{received: drop(func(due *local.DeadlineDue) bool { return strings.Contains(due.Key, "/operation/") })}
		},
	},
}

// misloadParts returns a bug that modifies the stored operations when Marathon loads them.
func misloadParts(modify func(*pb.StartOperation, *pb.Part)) func() mistake {
	return func() mistake {
		return mistake{received: change(func(fetched *local.EntriesFetched) []actors.Message {
			for _, entry := range fetched.Entries {
				if op := (&pb.Operation{}); strings.Contains(entry.Key, "/operation/") && proto.Unmarshal(entry.Value, op) == nil && op.EndedAt == "" {
					for _, part := range op.Parts {
						modify(op.Request, part)
					}
					entry.Value, _ = proto.MarshalOptions{Deterministic: true}.Marshal(op)
				}
			}
			return as(fetched)
		})}
	}
}

func runOperations(t *testing.T, seed uint64, planted func() mistake) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 3, Storm: 5 * time.Minute, Calm: 8 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Operations},
	})
	if err != nil {
		t.Fatal(err)
	}
	plant(c, &bug{kind: marathon.Kind, plant: planted})
	return c.Run(t.Context(), nil)
}

func noMistake() mistake { return mistake{} }

func TestOperationsSurviveFaults(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 3; seed++ {
		if err := runOperations(t, seed, noMistake); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestInjectedOperationBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	findBugs(t, operationBugs, 10*seeds, runOperations)
}

// findBugs tries seeds until the check of each bug fails. A bug can also violate other checks, so seeds in which those fail first are skipped.
func findBugs(t *testing.T, bugs []*bug, limit uint64, run func(*testing.T, uint64, func() mistake) error) {
	for _, b := range bugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= limit; seed++ {
				if err := run(t, seed, b.plant); err != nil && strings.HasPrefix(err.Error(), b.checker+": ") && strings.Contains(err.Error(), b.says) {
					t.Logf("seed %d: %v", seed, err)
					if err := run(t, seed, noMistake); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", limit)
		})
	}
}
