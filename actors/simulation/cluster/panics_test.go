package cluster_test

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// oneLaunch launches a task or a group, kills the task "killed" when it runs, and notes the results.
type oneLaunch struct {
	tasks   []*mesos.TaskInfo
	results map[string]string
}

func (o *oneLaunch) Offers(s *framework.Session, offers []*mesos.Offer) {
	switch len(o.tasks) {
	case 0:
		s.DeclineFor(time.Hour, offers...)
	case 1:
		s.Launch(offers[0], o.tasks...)
	default:
		s.LaunchGroup(offers[0], &mesos.ExecutorInfo{
			Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: new("pod")}, FrameworkId: s.FrameworkID(),
			Resources: framework.MustParse("cpus:0.1;mem:32;disk:32").Protos(),
		}, o.tasks...)
	}
	o.tasks = nil
}

func (o *oneLaunch) Update(s *framework.Session, status *mesos.TaskStatus) {
	if id := status.TaskId.GetValue(); status.GetState().IsTerminal() {
		o.results[id] = status.GetState().String()
		if status.GetState() != mesos.TaskState_TASK_KILLED && id != "missing" { // Their messages depend on timing and IDs.
			o.results[id] += ": " + status.GetMessage()
		}
	} else if id == "killed" && status.GetState() == mesos.TaskState_TASK_RUNNING {
		s.Kill(id)
	}
}

// runWithPanics runs the named tasks while their executor panics after each number of steps. It reports whether the first
// panic has occurred.
func runWithPanics(t *testing.T, names []string, steps ...int) (results map[string]string, occurred bool) {
	t.Helper()
	scheduler, kind := &oneLaunch{results: map[string]string{}}, executor.Command
	if len(names) > 1 {
		kind = executor.Default
	}
	commands := map[string]string{"quick": "true", "finishes": "sleep 2", "fails": "sleep 3; exit 3", "killed": "trap '' TERM; sleep infinity"}
	for _, name := range names {
		task := framework.Command(name, cmp.Or(commands[name], "sleep infinity"), "cpus:1;mem:32")
		switch name {
		case "missing":
			task.Command.Uris = []*mesos.CommandInfo_URI{{Value: new("missing:")}}
		case "overdue":
			task.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: new(int64(2 * time.Second))}
		}
		scheduler.tasks = append(scheduler.tasks, task)
	}
	// The storm never begins. The fault only enables its checks.
	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: time.Second, Faults: 1 << cluster.Panic, Recorders: []actors.Recorder{checks.New()}})
	if err != nil {
		t.Fatal(err)
	}
	c.AddFramework(&mesos.FrameworkInfo{Name: new("one")}, func() framework.Scheduler { return scheduler })
	var withdrawals []func() bool
	for _, step := range steps {
		withdrawals = append(withdrawals, nodesWith(c, kind)[0].InjectPanic(kind, step))
	}
	if err := cmp.Or(c.World.RunFor(30*time.Second), c.World.Finish()); err != nil {
		t.Fatalf("panics after %v steps: %v", steps, err)
	}
	if ended := nodesWith(c, kind)[0].Counters()["slave/executors_terminated"]; ended != 1 {
		t.Fatalf("panics after %v steps: %d executors have ended, with the results %v", steps, ended, scheduler.results)
	}
	return scheduler.results, len(steps) > 0 && withdrawals[0]()
}

func nodesWith(c *cluster.Cluster, kind actors.Kind) (nodes []*simulation.Node) {
	for _, n := range c.World.Nodes() {
		if n.Has(kind) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Tasks have the same results wherever their executor panics, also if it panics again during its recovery.
func TestExecutorPanicsAtEveryStep(t *testing.T) {
	hosttest.Long(t)
	for _, tasks := range []string{"quick", "fails", "killed", "missing", "overdue", "quick finishes", "fails endless", "endless killed", "missing endless"} {
		t.Run(tasks, func(t *testing.T) {
			names := strings.Fields(tasks)
			want, _ := runWithPanics(t, names)
			if len(want) != len(names) {
				t.Fatalf("results without a panic: %v", want)
			}
			for step, occurred := 0, true; occurred; step++ {
				for _, steps := range [][]int{{step}, {step, step + 1}, {step, step + 3}, {step, step + 6}} {
					var got map[string]string
					if got, occurred = runWithPanics(t, names, steps...); !maps.Equal(got, want) || step == 0 && !occurred {
						t.Fatalf("panics after %v steps (occurred: %t): got %v, want %v", steps, occurred, got, want)
					}
				}
			}
		})
	}
}

func withPanics(seed uint64) cluster.Options {
	return cluster.Options{
		Seed: seed, Masters: 2, Agents: 2, Frameworks: 3, Storm: 3 * time.Minute, Calm: cluster.DefaultCalm, Pause: 2 * time.Second, Faults: 1 << cluster.Panic,
	}
}

func TestRunWithPanicsIsReplayed(t *testing.T) {
	hosttest.Long(t)
	recording, err := simulate(t, withPanics(1))
	path := filepath.Join(t.TempDir(), "run.trace")
	if err := cmp.Or(err, os.WriteFile(path, recording, 0o600)); err != nil {
		t.Fatal(err)
	}
	kinds := supervision.Master()
	maps.Copy(kinds, supervision.Agent())
	replaytest.CheckKinds(t, path, kinds)
}

// relaunching is an agent that passes on each launch of its executors.
type relaunching struct{ actors.Actor }

func (r relaunching) Receive(ctx actors.Context, msg actors.Message) {
	if _, isLaunch := msg.(*local.LaunchContainer); isLaunch {
		ctx.Send(actors.PID{Name: "containers", Address: ctx.Self().Address}, msg)
	}
	r.Actor.Receive(ctx, msg)
}

// neverRestarted is an actor that takes each of its lives for the first one.
type neverRestarted struct{ actors.Actor }

func (n neverRestarted) Receive(ctx actors.Context, msg actors.Message) {
	if _, isStart := msg.(*local.Started); isStart {
		msg = &local.Started{}
	}
	n.Actor.Receive(ctx, msg)
}

func TestPanicsRevealBugsOfSupervision(t *testing.T) {
	hosttest.Long(t)
	snapshots := cluster.Options{
		Masters: 1, Agents: 2, Storm: time.Hour, Calm: 30 * time.Minute, Pause: 10 * time.Second, Faults: 1 << cluster.Panic,
		Scenarios: []scenarios.Spec{scenarios.Snapshotter},
	}
	for want, bug := range map[string]struct {
		options cluster.Options
		kind    actors.Kind
		policy  actors.Policy
		wrap    func(actors.Actor) actors.Actor
	}{
		"has lost task":      {withPanics(0), executor.Command, actors.StopActor, func(a actors.Actor) actors.Actor { return a }},
		"repeats the launch": {withPanics(0), "agent", actors.EndProcess, func(a actors.Actor) actors.Actor { return relaunching{a} }},
		"alone: ":            {snapshots, "snapshotter", actors.RestartWithBackoff, func(a actors.Actor) actors.Actor { return neverRestarted{a} }},
	} {
		run := func(hasBug bool) error {
			c, err := cluster.New(bug.options)
			if err != nil {
				return err
			}
			for _, n := range nodesWith(c, bug.kind) {
				if hasBug {
					n.Substitute(bug.kind, func(spec actors.Spec) actors.Spec {
						return actors.Spec{OnPanic: bug.policy, New: func(config actors.Message) actors.Actor { return bug.wrap(spec.New(config)) }}
					})
				}
				n.Restart()
			}
			return c.Run(t.Context(), nil)
		}
		for err := run(true); err == nil || !strings.Contains(err.Error(), want); err = run(true) {
			if bug.options.Seed++; bug.options.Seed == 30 {
				t.Fatalf("no seed fails with %q; the last result is %v", want, err)
			}
		}
		if err := run(false); err != nil {
			t.Errorf("seed %d also fails without the bug %q: %v", bug.options.Seed, want, err)
		}
	}
}
