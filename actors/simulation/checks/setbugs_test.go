package checks_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// setBugs are bugs of the master that exceed the limit of a set.
var setBugs = []*bug{
	{name: "does not store grants", plant: func() mistake {
		return mistake{sent: change(func(operation *local.ApplyRegistryOperation) []actors.Message {
			if grants := operation.GetChangeStopGrants(); grants != nil {
				grants.Put = nil
			}
			return as(operation)
		})}
	}},
	{name: "forgets that a drain waits", plant: func() mistake {
		return mistake{received: change(func(recovered *local.RegistryRecovered) []actors.Message {
			for _, agent := range recovered.GetRegistry().GetAgents() {
				agent.HeldDrain = nil
			}
			return as(recovered)
		})}
	}},
	{name: "does not wait for the health check", plant: func() mistake {
		return mistake{received: change(func(forwarded *wire.ForwardStatusUpdate) []actors.Message {
			forwarded.Update.Status.Healthy = new(true)
			return as(forwarded)
		})}
	}},
}

func runSets(t *testing.T, seed uint64, planted func() mistake) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 4, Storm: 20 * time.Minute, Calm: 25 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Sets},
		Recorders: []actors.Recorder{checks.New()},
	})
	if err != nil {
		t.Fatal(err)
	}
	plant(c, &bug{kind: "master", plant: planted})
	return c.Run(t.Context(), nil)
}

func TestSetsSurviveFaults(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 3; seed++ {
		if err := runSets(t, seed, noMistake); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// A bug can also violate other checks, so seeds in which those fail first are skipped.
func TestInjectedSetBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range setBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= 10*seeds; seed++ {
				if err := runSets(t, seed, b.plant); err != nil && strings.HasPrefix(err.Error(), "disruptions: ") {
					t.Logf("seed %d: %v", seed, err)
					if err := runSets(t, seed, noMistake); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", 10*seeds)
		})
	}
}
