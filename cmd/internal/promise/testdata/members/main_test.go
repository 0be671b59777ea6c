package main

import (
	"fmt"
	"go/build"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/sets"
)

// Simulated hosts know only a few commands, such as sleep and true.
var simulated = settings{group: "/lab", name: "db", image: "db:3", command: "sleep infinity", check: "true", resources: "cpus:1;mem:64", volumeMB: 100}

// history follows the members as their scheduler sees them.
type history struct {
	launches [size][]*mesos.TaskInfo
	healthy  map[string]bool // by task
	// wasComplete means that all members have been healthy at once. fewest is the lowest number of healthy ones since.
	wasComplete bool
	fewest      int
}

func (h *history) checker() *checks.Tasks {
	h.healthy, h.fewest = map[string]bool{}, size
	return &checks.Tasks{
		Name: "members",
		Launched: func(_ checks.Moment, task *mesos.TaskInfo) error {
			_, number, _ := sets.MemberOf(task.Labels)
			h.launches[number] = append(h.launches[number], task)
			return nil
		},
		Updated: func(_ checks.Moment, status *mesos.TaskStatus) error {
			if id := status.GetTaskId().GetValue(); status.GetState().IsTerminal() {
				delete(h.healthy, id)
			} else if status.GetHealthy() {
				h.healthy[id] = true
			}
			if h.wasComplete = h.wasComplete || len(h.healthy) == size; h.wasComplete {
				h.fewest = min(h.fewest, len(h.healthy))
			}
			return nil
		},
		Finished: func(time.Time) error {
			agents := map[string]bool{}
			for number, tasks := range h.launches {
				if len(tasks) == 0 || !h.healthy[h.last(number).GetTaskId().GetValue()] {
					return fmt.Errorf("member %d is not healthy after %d launches", number, len(tasks))
				}
				agents[h.last(number).GetAgentId().GetValue()] = true
			}
			if len(agents) < size {
				return fmt.Errorf("the members run on %d agents", len(agents))
			}
			return nil
		},
	}
}

func (h *history) last(number int) *mesos.TaskInfo {
	return h.launches[number][len(h.launches[number])-1]
}

func newCluster(t *testing.T, options cluster.Options, recorders ...actors.Recorder) (*cluster.Cluster, *history) {
	t.Helper()
	h := &history{}
	options.Network, options.Recorders = true, append(recorders, checks.New(), h.checker())
	c, err := cluster.New(options)
	if err != nil {
		t.Fatal(err)
	}
	return c, h
}

// After the faults, each member is healthy on its own host. The replay makes the same decisions.
func TestMembersRecoverFromFaults(t *testing.T) {
	faults, err := cluster.ParseFaults("crash,partition,master,framework,operators")
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(2) {
		file, err := os.Create(filepath.Join(t.TempDir(), "run.trace"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		recording, err := trace.NewWriter(file, trace.Options{})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := newCluster(t, cluster.Options{
			Seed: seed, Masters: 3, Agents: 4, Storm: 5 * time.Minute, Calm: 20 * time.Minute, Faults: faults, Pause: 20 * time.Second,
		}, recording)
		newScheduler := func() framework.Scheduler { return newDatabase(simulated) }
		c.AddFramework(info(simulated), newScheduler)
		if err := c.Run(t.Context(), nil); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if err := recording.Close(); err != nil {
			t.Fatal(err)
		}
		replaytest.CheckKinds(t, file.Name(), map[actors.Kind]actors.Spec{"framework framework": framework.Spec(newScheduler)})
	}
}

// An operator drains all hosts within seconds, and the scheduler is then started with another image. Both stop one member at a time.
func TestDrainsAndUpdateKeepTheMajority(t *testing.T) {
	c, h := newCluster(t, cluster.Options{Seed: 1, Masters: 1, Agents: 3, Storm: 12 * time.Minute, Calm: time.Minute})
	config := simulated
	scheduler := c.AddFramework(info(config), func() framework.Scheduler { return newDatabase(config) })
	for number := range size {
		c.World.After(time.Minute+time.Duration(number)*time.Second, func() {
			c.Drain(fmt.Sprint("agent-", number), time.Duration(1+2*number)*time.Minute)
		})
	}
	c.World.After(10*time.Minute, func() {
		config.image = "db:4"
		scheduler.Crash()
		scheduler.Restart()
	})
	if err := c.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if h.fewest != size-1 {
		t.Errorf("the lowest number of healthy members is %d, want %d", h.fewest, size-1)
	}
	for number, tasks := range h.launches {
		var got []string
		for _, task := range tasks {
			got = append(got, task.Container.Docker.GetImage()+" "+task.Command.Environment.Variables[2].GetValue())
		}
		if got, want := strings.Join(got, ", "), "db:3 new, db:3 join, db:4 join"; got != want {
			t.Errorf("member %d was launched as %q, want %q", number, got, want)
		}
	}
}

// A recording can begin at any time only if the state is data.
func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(framework.New(&local.FrameworkConfig{}, newDatabase(simulated))); err != nil {
		t.Error(err)
	}
}

// The example and this test can be copied to another module.
func TestImportsOnlyPublicPackages(t *testing.T) {
	page, err := os.ReadFile("../../../docs/frameworks/packages.md")
	if err != nil {
		t.Skip("this is not Troupe's repository")
	}
	own, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, imported := range append(own.Imports, own.TestImports...) {
		if name, isOurs := strings.CutPrefix(imported, "github.com/troupe-project/troupe/"); isOurs && !strings.Contains(string(page), "\n| `"+name+"` |") {
			t.Errorf("docs/frameworks/packages.md doesn't list %s", name)
		}
	}
}
