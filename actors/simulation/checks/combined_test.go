package checks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func runCombined(t *testing.T, seed uint64, planted func() mistake) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 8, Storm: 15 * time.Minute, Calm: 20 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Volumes, scenarios.Members, scenarios.Rollouts},
	})
	if err != nil {
		t.Fatal(err)
	}
	plant(c, &bug{kind: marathon.Kind, plant: planted})
	return c.Run(t.Context(), nil)
}

// The checks of each scenario still see its apps and volumes when the scenarios share Marathon.
func TestCombinedScenariosDetectBugs(t *testing.T) {
	hosttest.Slow(t, "simulation")
	bugs := slices.DeleteFunc(slices.Concat(volumeBugs, memberBugs, rolloutBugs), func(b *bug) bool {
		return !slices.Contains([]string{"rows", "stops", "data", "failover"}, b.checker)
	})
	findBugs(t, bugs, 4*seeds, runCombined)
}
