package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/executors"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

var (
	seeds     = flag.Uint64("seeds", 5, "number of seeds for TestFaults")
	firstSeed = flag.Uint64("first_seed", 1, "first seed for TestFaults")
)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "--worker") {
		main()
		return
	}
	os.Exit(processtest.Main(m))
}

// exact computes the result in one process.
func exact(j job) string {
	model := initialModel()
	for range j.rounds {
		var gradients []*Gradient
		for shard := range uint32(shards) {
			gradients = append(gradients, gradient(model, shard))
		}
		model = next(model, gradients)
	}
	return summary(model)
}

// observed is a server that stays in its fourth round until three workers have responded, and then calls lose. Its arguments are the
// first status of each worker, and the host of the first worker.
type observed struct {
	*server
	lose     func(workers []*mesos.TaskStatus, host string) `image:"-"`
	statuses []*mesos.TaskStatus
	senders  []actors.PID
	hosts    map[string]string // by agent
}

func observe(j job, lose func([]*mesos.TaskStatus, string)) sdk.Program {
	program := j.program()
	program.Scheduler = func() framework.Scheduler {
		return &observed{server: j.program().Scheduler().(*server), lose: lose, hosts: map[string]string{}}
	}
	return program
}

func (o *observed) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		o.hosts[offer.AgentId.GetValue()] = offer.GetHostname()
	}
	o.server.Offers(s, offers)
}

func (o *observed) Update(s *framework.Session, status *mesos.TaskStatus) {
	o.statuses = append(o.statuses, status)
	o.server.Update(s, status)
}

func (o *observed) Receive(s *framework.Session, msg actors.Message) {
	if _, ok := msg.(*Gradient); !ok || o.model.Round < 3 || len(o.senders) == 3 {
		o.server.Receive(s, msg)
	} else if !slices.Contains(o.senders, s.Sender()) {
		if o.senders = append(o.senders, s.Sender()); len(o.senders) == 3 && o.lose != nil {
			o.lose(o.statuses, o.hosts[o.statuses[0].AgentId.GetValue()])
		}
	}
}

func simulate(t *testing.T, options cluster.Options, program sdk.Program) (*cluster.Cluster, *cluster.Guest) {
	t.Helper()
	options.Agents, options.Recorders = 3, append(options.Recorders, checks.New())
	c, err := cluster.New(options)
	if err != nil {
		t.Fatal(err)
	}
	executors.AddProgram(c.World, "work", program, nil)
	return c, c.AddProgram(info, program)
}

func TestSimulatedHostIsLost(t *testing.T) {
	var recording bytes.Buffer
	writer, err := trace.NewWriter(&recording, trace.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var c *cluster.Cluster
	j, lost := job{rounds: 30, workers: 3, command: "work", delay: 300 * time.Millisecond}, false
	options := cluster.Options{Seed: 1, Masters: 1, Storm: 10 * time.Minute, Calm: 20 * time.Minute, Recorders: []actors.Recorder{writer}}
	c, guest := simulate(t, options, observe(j, func(_ []*mesos.TaskStatus, host string) {
		c.World.After(0, func() { c.PowerOff(host, 5*time.Minute) })
		lost = true
	}))
	c.World.After(2*time.Minute, func() {
		if result := guest.Outcome().GetMessage(); !lost || result != exact(j) {
			t.Errorf("before the host returns: lost=%t, %q; expected %q", lost, result, exact(j))
		}
	})
	path := filepath.Join(t.TempDir(), "run.trace")
	if err := errors.Join(c.Run(t.Context(), nil), writer.Close(), os.WriteFile(path, recording.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	replaytest.CheckProgram(t, path, observe(j, nil))
}

func TestFaults(t *testing.T) {
	hosttest.Long(t)
	faults, err := cluster.ParseFaults("master,crash,framework,freeze,partition,oneway,loss,delay,slowdisk,torndisk")
	if err != nil {
		t.Fatal(err)
	}
	j := job{rounds: 300, workers: 3, command: "work", delay: 500 * time.Millisecond}
	want := exact(j)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		c, guest := simulate(t, cluster.Options{
			Seed: seed, Masters: 3, Faults: faults, Pause: 20 * time.Second, Storm: 5 * time.Minute, Calm: 45 * time.Minute,
		}, j.program())
		if err := c.Run(t.Context(), nil); err != nil || guest.Outcome().GetMessage() != want {
			t.Fatalf("-seeds=1 -first_seed=%d: outcome %v, error %v", seed, guest.Outcome(), err)
		}
	}
}

// A host falls silent: its agent stops, and its worker is suspended with open connections.
func TestRealHostIsLost(t *testing.T) {
	hosttest.Long(t)
	var agents []node.AgentOptions
	for i := range 3 {
		agent := node.DefaultAgent(processtest.TempDir(t))
		agent.Place.Hostname, agent.VerifyExecutors = fmt.Sprint("host-", i), true
		agents = append(agents, agent)
	}
	nodes, err := node.StartCluster(t.Context(), node.MasterOptions{}, agents)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Stop)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	recordings := processtest.TempDir(t)
	j := job{rounds: 10, workers: 3, delay: 20 * time.Millisecond}
	j.command = fmt.Sprintf("exec %q --worker --delay=%v --trace=%q", self, j.delay, recordings)
	var processes []int
	var lostWorker string
	program := observe(j, func(workers []*mesos.TaskStatus, host string) {
		for _, worker := range workers {
			processes = append(processes, int(worker.ContainerStatus.GetExecutorPid()))
		}
		lostWorker = workers[0].ExecutorId.GetValue()
		if slices.Contains(processes, 0) || syscall.Kill(processes[0], syscall.SIGSTOP) != nil {
			panic(fmt.Sprint("can't suspend the first worker of ", workers))
		}
		nodes.Agents[slices.IndexFunc(agents, func(agent node.AgentOptions) bool { return agent.Place.Hostname == host })].Stop()
	})
	options := driver.Options{Info: info, Master: nodes.Master.Address()}
	options.Recording.Dir = filepath.Join(recordings, "server")
	if result, err := driver.RunProgram(t.Context(), options, program); result != exact(j) || len(processes) != 3 {
		t.Fatalf("%q, %v, with the workers %v; expected %q", result, err, processes, exact(j))
	}
	for _, pid := range processes[1:] { // A recording is complete when its process has exited.
		hosttest.Eventually(t, "the worker exits", func() error {
			if syscall.Kill(pid, 0) == nil {
				return errors.New("it still runs")
			}
			return nil
		})
	}
	syscall.Kill(processes[0], syscall.SIGKILL)
	if err := os.RemoveAll(filepath.Join(recordings, lostWorker)); err != nil { // It may have written nothing yet.
		t.Fatal(err)
	}
	replaytest.CheckProgram(t, recordings, observe(j, nil))
}
