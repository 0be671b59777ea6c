package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "--map") {
		main()
		return
	}
	os.Exit(processtest.Main(m))
}

// Two runs of the program share the node of a master, whose recording replays. cmd/e2e runs it as a separate process.
func TestInsideMaster(t *testing.T) {
	hosttest.Long(t)
	agent, recording, path := node.DefaultAgent(processtest.TempDir(t)), t.TempDir(), filepath.Join(t.TempDir(), "text")
	agent.Place.Hostname = "localhost"
	if err := os.WriteFile(path, []byte("b a B"), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes, err := node.StartCluster(t.Context(), node.MasterOptions{Recording: node.Recording{Dir: recording}}, []node.AgentOptions{agent})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Stop)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program := job{inputs: []string{"localhost:" + path}, executor: self + " --map", attempts: 1}.program()
	for _, name := range []string{"first", "second"} {
		finished, err := nodes.Master.SpawnProgram(name, node.FrameworkOptions{Info: info}, program)
		if err != nil {
			t.Fatal(err)
		}
		select {
		case outcome := <-finished:
			if outcome.GetMessage() != "3 words in total\n2 b\n1 a\n" {
				t.Errorf("%s: %v", name, outcome)
			}
		case <-time.After(hosttest.Patience):
			t.Fatalf("%s doesn't finish", name)
		}
	}
	nodes.Stop()
	replaytest.CheckProgram(t, recording, program)
}

func TestStateCanBeAnImage(t *testing.T) {
	program := simulated.program()
	for _, actor := range []actors.Actor{
		program.SchedulerSpec().New(&local.FrameworkConfig{}), program.ExecutorSpec().New(&local.CustomExecutorConfig{}), &reducer{},
	} {
		if err := image.Check(actor); err != nil {
			t.Error(err)
		}
	}
}
