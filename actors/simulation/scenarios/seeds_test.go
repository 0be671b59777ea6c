package scenarios_test

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// TestFormerFailures runs all seeds in seeds.txt, each of which has failed before.
func TestFormerFailures(t *testing.T) {
	hosttest.Slow(t, "simulation")
	file, err := os.Open("../testdata/seeds.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		line, _, _ := strings.Cut(lines.Text(), "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			options := parseSeed(t, line)
			if !options.HasScenario(scenarios.Volumes.Name) { // It has its own checks.
				options.Recorders = []actors.Recorder{checks.New()}
			}
			c, err := cluster.New(options)
			if err == nil {
				err = c.Run(t.Context(), nil)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
}

// parseSeed parses a line of seeds.txt.
func parseSeed(t *testing.T, line string) cluster.Options {
	t.Helper()
	options := cluster.Options{Calm: cluster.DefaultCalm}
	words := strings.Fields(line)
	const settings = 14 // The names of flags follow.
	options.Quorum, options.Network = slices.Contains(words, "quorum"), slices.Contains(words, "network")
	flags := slices.DeleteFunc(words[settings:], func(word string) bool { return word == "quorum" || word == "network" })
	options.Scenarios = slices.DeleteFunc(scenarios.All(nil), func(s scenarios.Spec) bool { return !slices.Contains(flags, s.Name) })
	if len(options.Scenarios) != len(flags) {
		t.Fatalf("%q: unknown scenario", line)
	}
	var hours float64
	var faults, pause string
	_, err := fmt.Sscanf(line, "seed %d masters %d agents %d frameworks %d hours %g faults %s pause %s",
		&options.Seed, &options.Masters, &options.Agents, &options.Frameworks, &hours, &faults, &pause)
	if err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	if options.Faults, err = cluster.ParseFaults(faults); err != nil {
		t.Fatal(err)
	}
	if options.Pause, err = time.ParseDuration(pause); err != nil {
		t.Fatal(err)
	}
	options.Storm = time.Duration(hours * float64(time.Hour))
	return options
}
