package cluster_test

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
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
			if !options.Volumes { // It has its own checks.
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
	line, options.Revisions = strings.CutSuffix(line, " revisions")
	line, options.Rollouts = strings.CutSuffix(line, " rollouts")
	line, options.Members = strings.CutSuffix(line, " members")
	line, options.Sets = strings.CutSuffix(line, " sets")
	line, options.Operations = strings.CutSuffix(line, " operations")
	line, options.Snapshots = strings.CutSuffix(line, " snapshots")
	line, options.Volumes = strings.CutSuffix(line, " volumes")
	line, options.Network = strings.CutSuffix(line, " network")
	line, options.Marathon = strings.CutSuffix(line, " marathon")
	line, options.Quorum = strings.CutSuffix(line, " quorum")
	line, options.Chronos = strings.CutSuffix(line, " chronos")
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
