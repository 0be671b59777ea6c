package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// training needs three of the simulated agents.
var training = job{name: "train", image: "train:3", command: "sleep 120", resources: "cpus:10;mem:64", secret: "lab/token", size: 3, attempts: 100}

// simulate runs a job as a deployer of /lab/vision would, and replays its recording.
func simulate(t *testing.T, j job, seed uint64, faults cluster.Faults) *local.FrameworkFinished {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "run.trace"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	recording, err := trace.NewWriter(file, trace.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 4, Network: true, Secrets: []string{"lab/token"},
		Storm: 5 * time.Minute, Calm: 30 * time.Minute, Faults: faults, Pause: 20 * time.Second,
		Recorders: []actors.Recorder{checks.New(), recording},
	})
	if err != nil {
		t.Fatal(err)
	}
	newScheduler := func() framework.Scheduler { return &gang{job: j} }
	info := framework.SetGroup(&mesos.FrameworkInfo{User: new("root"), Name: new("gang"), Checkpoint: new(true), FailoverTimeout: new(3600.0)}, "/lab/vision")
	guest := c.AddFramework(info, newScheduler)
	if err := c.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if err := recording.Close(); err != nil {
		t.Fatal(err)
	}
	replaytest.CheckKinds(t, file.Name(), map[actors.Kind]actors.Spec{"framework framework": framework.Spec(newScheduler)})
	return guest.Outcome()
}

func TestGangFinishesDespiteFaults(t *testing.T) {
	faults, err := cluster.ParseFaults("crash,partition,master,framework")
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(3) {
		if outcome := simulate(t, training, seed, faults); outcome.GetMessage() != "3 tasks finished" {
			t.Errorf("seed %d: %v", seed, outcome)
		}
	}
}

// The simulation refuses the same secrets as a real cluster.
func TestUnavailableSecrets(t *testing.T) {
	for secret, want := range map[string]string{"lab/missing": "doesn't exist", "shop/db": "only secrets of its groups"} {
		j := training
		j.secret, j.attempts = secret, 2
		if outcome := simulate(t, j, 1, 0); !outcome.GetFailed() || !strings.Contains(outcome.GetMessage(), want) {
			t.Errorf("%s: got %v, want %q", secret, outcome, want)
		}
	}
}
