package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// binary is the program under test, built once.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	switch {
	case os.Getenv(asFramework) != "":
		os.Exit(runFramework(os.Getenv(asFramework)))
	case testing.Short() || missing() != "":
		os.Exit(m.Run())
	default:
		os.Exit(world.Enter(func() int { return buildAndRun(m) }))
	}
}

func buildAndRun(m *testing.M) int {
	dir, err := os.MkdirTemp("", "troupe-chaos-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if binary, err = processtest.Build(context.Background(), dir, "cmd/troupe"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return processtest.Run(m)
}

// newTrials starts a cluster for the test, as startCluster does. If the test fails, logs and recordings are kept.
func newTrials(t *testing.T, chronos, quorum bool) *trials {
	t.Helper()
	hosttest.Need(t, missing())
	dir, err := os.MkdirTemp("", "troupe-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	// Other tests use the CPUs, too. Only the program checks the normal recovery time.
	c, err := startCluster(t.Context(), dir, binary, chronos, quorum, time.Minute)
	if err != nil {
		t.Fatalf("%v; logs are in %s", err, dir)
	}
	t.Cleanup(func() {
		c.stop()
		if err := c.network.Remove(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			c.keep()
			t.Logf("logs and recordings are kept in %s", dir)
		} else if err := c.remove(); err != nil {
			t.Error(err)
		}
	})
	trials, err := begin(t.Context(), c, 1, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	return trials
}

// The cluster recovers from each single fault.
func TestFaults(t *testing.T) {
	hosttest.Slow(t, "failures")
	trials := newTrials(t, false, false)
	for _, f := range slices.Concat(faults, zooKeeperFaults) {
		t.Run(f.name, func(t *testing.T) {
			trials.out = t.Output()
			took, err := trials.try(t.Context(), f)
			if err != nil {
				t.Errorf("%v", err)
				// The next fault must find a working cluster.
				trials.awaitAgreement(t.Context(), startTimeout)
				return
			}
			t.Logf("recovered after %v", took.Round(10*time.Millisecond))
		})
	}
	for _, c := range trials.checks(ledger.Now().Add(-trials.patience)) {
		t.Logf("%s: %d contradictions", c.rule, len(c.wrong))
	}
}

// Masters with a built-in quorum recover from random faults, too.
func TestQuorum(t *testing.T) {
	breakForShort(t, newTrials(t, false, true), slices.Concat(faults, quorumFaults))
}

// Chronos runs each job exactly once whenever it is due, in spite of random faults.
func TestChronos(t *testing.T) {
	hosttest.Slow(t, "failures")
	breakForShort(t, newTrials(t, true, false), slices.Concat(faults, zooKeeperFaults))
}

func breakForShort(t *testing.T, trials *trials, list []fault) {
	if err := trials.breakAtRandom(t.Context(), list, 15*time.Second); err != nil {
		t.Error(err)
	}
	trials.report()
}
