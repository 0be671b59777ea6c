package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/executors"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

var (
	seeds     = flag.Uint64("seeds", 10, "number of seeds for TestFaults")
	firstSeed = flag.Uint64("first_seed", 1, "first seed for TestFaults")
)

var (
	texts = map[string]string{
		"/a": "To be or not to be", "/b": "to see or not", "/c": "be", "/d": "", "/e": "to be \xff",
	}
	simulated = job{inputs: []string{"agent-0:/a", "agent-0:/b", "agent-1:/c", "agent-1:/d", "agent-2:/e"}, executor: "map", attempts: 10_000}
	calm      = cluster.Options{Seed: 1, Masters: 1, Agents: 3, Storm: time.Minute, Calm: 20 * time.Minute}
)

const total = "14 words in total\n4 be\n4 to\n2 not\n2 or\n1 see\n1 \ufffd\n"

// readText takes ten seconds for each byte, and a minute to begin.
func readText(task *mesos.TaskInfo, tell func(actors.Message)) (time.Duration, error) {
	text, exists := texts[string(task.GetData())]
	if !exists {
		return 0, os.ErrNotExist
	}
	return time.Minute + time.Duration(len(text))*10*time.Second, count(strings.NewReader(text), 3, task, tell)
}

func simulate(t *testing.T, options cluster.Options, program sdk.Program) (*cluster.Cluster, *cluster.Guest) {
	t.Helper()
	options.Recorders = append(options.Recorders, checks.New())
	c, err := cluster.New(options)
	if err != nil {
		t.Fatal(err)
	}
	executors.AddProgram(c.World, "map", program, readText)
	guest := c.AddProgram(info, program)
	return c, guest
}

// fragile panics at one in `odds` parts.
type fragile struct {
	*reducer
	odds   int
	panics *int
}

func (f fragile) Receive(ctx actors.Context, msg actors.Message) {
	if _, ok := msg.(*AddPart); ok && actors.NewDice(ctx.NewID()).Intn(f.odds) == 0 {
		*f.panics++
		panic("planted bug")
	}
	f.reducer.Receive(ctx, msg)
}

// plant makes a kind fragile, and returns the counter of its panics.
func plant(program sdk.Program, kind actors.Kind, odds int) *int {
	panics := new(0)
	program.Actors[kind] = actors.SpecOf(program.Actors[kind].OnPanic, func(config *ReducerConfig) fragile { return fragile{newReducer(config), odds, panics} })
	return panics
}

// The total is right although nodes fail and children panic.
func TestFaults(t *testing.T) {
	hosttest.Long(t)
	faults, err := cluster.ParseFaults("master,crash,framework,freeze,partition,loss,slowdisk,torndisk")
	if err != nil {
		t.Fatal(err)
	}
	program := simulated.program()
	reducerPanics, combinerPanics := plant(program, reducerKind, 15), plant(program, combinerKind, 15)
	var injected uint64
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		c, guest := simulate(t, cluster.Options{
			Seed: seed, Masters: 3, Agents: 3, Faults: faults, Pause: 20 * time.Second, Storm: 5 * time.Minute, Calm: 45 * time.Minute,
		}, program)
		if err := c.Run(t.Context(), nil); err != nil || guest.Outcome().GetMessage() != total {
			t.Fatalf("-seeds=1 -first_seed=%d: outcome %v, error %v", seed, guest.Outcome(), err)
		}
		injected += c.Progress().Faults
	}
	t.Logf("%d faults, %d panics of reducers, %d of combiners", injected, *reducerPanics, *combinerPanics)
}

// The scheduler dies before the final update, and returns while the agent is away. The task runs again only if the master
// gives up the agent.
func TestSchedulerMissesResult(t *testing.T) {
	for away, want := range map[time.Duration]int{5 * time.Second: 1, 5 * time.Minute: 2} {
		options, ran := calm, map[string]bool{}
		options.Recorders = []actors.Recorder{&checks.Tasks{Updated: func(_ checks.Moment, status *mesos.TaskStatus) error {
			if status.GetState() == mesos.TaskState_TASK_RUNNING {
				ran[status.GetTaskId().GetValue()] = true
			}
			return nil
		}}}
		c, guest := simulate(t, options, job{inputs: []string{"agent-0:/c"}, executor: "map", attempts: 1}.program())
		agent := c.World.Node("10.10.0.1:5051")
		c.World.After(78*time.Second, guest.Freeze)
		c.World.After(86*time.Second, func() { agent.Freeze(); guest.Restart() })
		c.World.After(86*time.Second+away, agent.Thaw)
		if err := c.Run(t.Context(), nil); err != nil || guest.Outcome().GetMessage() != "1 words in total\n1 be\n" || len(ran) != want {
			t.Errorf("away for %v: %d tasks ran, outcome %v, error %v", away, len(ran), guest.Outcome(), err)
		}
	}
}

// The scheduler has stored a task, but its launch was lost with the master. Only Adopt makes the next scheduler ask for it.
func TestLaunchIsLostWithScheduler(t *testing.T) {
	options, tasks := calm, &checks.Tasks{}
	options.Recorders = []actors.Recorder{tasks}
	c, guest := simulate(t, options, simulated.program())
	crash := sync.OnceFunc(func() { c.Leader().Restart(); guest.Restart() })
	tasks.Launched = func(checks.Moment, *mesos.TaskInfo) error { crash(); return nil }
	if err := c.Run(t.Context(), nil); err != nil || guest.Outcome().GetMessage() != total {
		t.Errorf("outcome %v, error %v", guest.Outcome(), err)
	}
}

func TestFailuresAreReported(t *testing.T) {
	for _, test := range []struct {
		input  string
		broken actors.Kind
		want   string
	}{
		{"agent-0:/missing", reducerKind, "count the words of agent-0:/missing: file does not exist"},
		{"agent-0:/a", reducerKind, "the reducer keeps panicking: planted bug"},
		{"agent-0:/a", combinerKind, "count the words of agent-0:/a: the combiner panicked: planted bug"},
	} {
		program := job{inputs: []string{test.input}, executor: "map", attempts: 1}.program()
		plant(program, test.broken, 1)
		c, guest := simulate(t, calm, program)
		if err := c.Run(t.Context(), nil); err != nil || !guest.Outcome().GetFailed() || guest.Outcome().GetMessage() != test.want {
			t.Errorf("outcome %v, error %v, want %s", guest.Outcome(), err, test.want)
		}
	}
}

// doubler is a mapper with a bug.
type doubler struct{ *mapper }

func (d doubler) Receive(s *custom.Session, msg actors.Message) {
	if counts, ok := msg.(*Counts); ok && counts.Words["be"] == 1 {
		msg = &Counts{Words: map[string]uint64{"be": 2}}
	}
	d.mapper.Receive(s, msg)
}

// failure collects the message of a test that is expected to fail.
type failure struct {
	testing.TB
	text string
}

func (f *failure) Fatalf(format string, args ...any) { f.text = fmt.Sprintf(format, args...) }

// A recording replays with the same program. After a change, the difference names the field of the program's own message.
func TestReplay(t *testing.T) {
	var recording bytes.Buffer
	writer, err := trace.NewWriter(&recording, trace.Options{})
	if err != nil {
		t.Fatal(err)
	}
	options, program, path := calm, simulated.program(), filepath.Join(t.TempDir(), "run.trace")
	options.Recorders = []actors.Recorder{writer}
	c, _ := simulate(t, options, program)
	if err := errors.Join(c.Run(t.Context(), nil), writer.Close(), os.WriteFile(path, recording.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	replaytest.CheckProgram(t, path, program)

	for want, change := range map[string]func(*sdk.Program){
		"update.status.data.(mapreduce.Counts).words[be]: 1 recorded, 2 now": func(p *sdk.Program) {
			p.Executor = func() custom.Executor { return doubler{program.Executor().(*mapper)} }
		},
		"value:mapreduce.Split{host:agent-":  func(p *sdk.Program) { p.Scheduler = job{inputs: simulated.inputs}.program().Scheduler },
		"the behavior of framework.reducer@": func(p *sdk.Program) { plant(*p, reducerKind, 1) },
	} {
		changed, failed := simulated.program(), &failure{TB: t}
		change(&changed)
		if replaytest.CheckProgram(failed, path, changed); !strings.Contains(failed.text, want) {
			t.Errorf("the difference doesn't contain %q:\n%s", want, failed.text)
		}
	}
}

// observer is a scheduler that keeps the last message from an executor.
type observer struct {
	*scheduler
	last *actors.Message
}

func (o observer) FromExecutor(_ *framework.Session, _ *mesos.AgentID, _ *mesos.ExecutorID, msg actors.Message) {
	*o.last = msg
}

func TestProgress(t *testing.T) {
	var last actors.Message
	program := simulated.program()
	program.Scheduler = func() framework.Scheduler { return observer{newScheduler(simulated), &last} }
	c, _ := simulate(t, calm, program)
	err := c.Run(t.Context(), nil)
	if progress, _ := last.(*Progress); err != nil || progress.GetParts() != 2 {
		t.Errorf("last message %v, error %v", last, err)
	}
}
