package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/hooks"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/named"
)

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

const patience = hosttest.Patience

// brittle replaces each actor and adapter with one that does the same, but panics on request.
var brittle = injection{
	spec: func(_ actors.Kind, spec actors.Spec) actors.Spec {
		made := spec.New
		spec.New = func(config actors.Message) actors.Actor { return brittleActor{made(config)} }
		return spec
	},
	adapter: func(_ string, impl actors.Adapter) actors.Adapter { return brittleAdapter{impl} },
}

type brittleActor struct{ actors.Actor }

func (b brittleActor) Receive(ctx actors.Context, msg actors.Message) {
	breakAt(msg)
	b.Actor.Receive(ctx, msg)
}

type brittleAdapter struct{ actors.Adapter }

func (b brittleAdapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	breakAt(msg)
	b.Adapter.Receive(messenger, from, msg)
}

func breakAt(msg actors.Message) {
	if order, ok := msg.(*wrapperspb.StringValue); ok {
		panic(order.Value)
	}
}

func breakIt(n *Node, name string) {
	n.runtime.Messenger().Send(n.runtime.PID(name), wrapperspb.String("broken by the test"))
}

func startBrittleMaster(t *testing.T, workDir, bind string) *Node {
	t.Helper()
	return startBrittle(t, MasterOptions{Place: Place{Bind: bind}, WorkDir: workDir})
}

// startBrittle starts a master on the loopback interface, with test defaults for missing options.
func startBrittle(t *testing.T, options MasterOptions) *Node {
	t.Helper()
	options.Place.IP, options.Place.Hostname = "127.0.0.1", "127.0.0.1"
	options.Master, options.Registrar = &local.MasterConfig{}, &local.RegistrarConfig{}
	options.Allocator = &local.AllocatorConfig{AllocationIntervalNanos: int64(10 * time.Millisecond)}
	options.Log, options.inject = zerolog.Nop(), brittle
	master, err := StartMaster(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(master.Stop)
	return master
}

func startBrittleAgent(t *testing.T, master *Node, workDir string) *Node {
	t.Helper()
	return startBrittleAgentAt(t, master, workDir, "127.0.0.1:0")
}

func startBrittleAgentAt(t *testing.T, master *Node, workDir, bind string) *Node {
	t.Helper()
	return startBrittleAgentOf(t, master.Address(), workDir, bind)
}

// startBrittleAgentOf starts an agent for the master at an address.
func startBrittleAgentOf(t *testing.T, master, workDir, bind string, configure ...func(*AgentOptions)) *Node {
	t.Helper()
	agent, err := StartAgent(t.Context(), brittleAgent(t, master, workDir, bind, configure...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(agent.Stop)
	return agent
}

func brittleAgent(t *testing.T, master, workDir, bind string, configure ...func(*AgentOptions)) AgentOptions {
	t.Helper()
	source, err := election.ParseSource(master, election.SourceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	options := AgentOptions{
		Place: Place{Bind: bind, IP: "127.0.0.1", Hostname: "127.0.0.1"},
		API:   API{Build: state.Build{Version: "1.12.0"}},
		Agent: &local.AgentConfig{
			Info: &mesos.AgentInfo{}, WorkDir: workDir, Strict: true,
			RegistrationBackoffFactorNanos:   new(int64(10 * time.Millisecond)),
			ExecutorRegistrationTimeoutNanos: new(int64(patience)),
			ExecutorShutdownGracePeriodNanos: new(int64(time.Second)),
		},
		Master: source, Resources: "cpus:4;mem:1024;disk:1024;ports:[31000-31100]", DefaultRole: "*",
		Log: zerolog.Nop(), inject: brittle,
	}
	for _, change := range configure {
		change(&options)
	}
	return options
}

// workers is a scheduler that runs one task per command, and passes all events to the test.
type workers struct {
	commands []string
	updates  chan *mesos.TaskStatus
	offers   chan []*mesos.Offer
}

func newWorkers(commands ...string) *workers {
	return &workers{commands: commands, updates: make(chan *mesos.TaskStatus, 1000), offers: make(chan []*mesos.Offer, 10_000)}
}

func (w *workers) Offers(s *framework.Session, offers []*mesos.Offer) {
	w.offers <- offers
	for _, offer := range offers {
		var tasks []*mesos.TaskInfo
		for i, command := range w.commands {
			tasks = append(tasks, framework.Command(fmt.Sprint("task-", i), command, "cpus:0.1;mem:32"))
		}
		if w.commands = nil; len(tasks) > 0 {
			s.Launch(offer, tasks...)
		} else {
			s.DeclineFor(time.Millisecond, offer)
		}
	}
}

func (w *workers) Update(_ *framework.Session, status *mesos.TaskStatus) { w.updates <- status }

// Receive implements framework.Receiving.
func (w *workers) Receive(_ *framework.Session, msg actors.Message) { breakAt(msg) }

// await waits for a state of a task; tasks must not end before.
func (w *workers) await(t *testing.T, task string, state mesos.TaskState) *mesos.TaskStatus {
	t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case status := <-w.updates:
			switch {
			case status.GetTaskId().GetValue() == task && status.GetState() == state:
				return status
			case status.GetState().IsTerminal():
				t.Fatalf("%v while waiting for %s to be %v", status, task, state)
			}
		case <-deadline:
			t.Fatalf("%s did not become %v", task, state)
		}
	}
}

// awaitOffer waits for a new offer.
func (w *workers) awaitOffer(t *testing.T) {
	t.Helper()
	for len(w.offers) > 0 {
		<-w.offers
	}
	select {
	case <-w.offers:
	case <-time.After(patience):
		t.Fatal("no offer is made")
	}
}

// scene is a master, an agent and a framework, each in its own node, with tasks that run until the release file exists.
type scene struct {
	t             *testing.T
	dir, release  string
	master, agent *Node
	workers       *workers
	finished      <-chan *local.FrameworkFinished
}

func newScene(t *testing.T, tasks int, seeing ...named.Part[hooks.Hook]) *scene {
	t.Helper()
	s := &scene{t: t, dir: processtest.TempDir(t)}
	s.release = filepath.Join(s.dir, "release")
	s.master = startBrittle(t, MasterOptions{Place: Place{Bind: "127.0.0.1:0"}, WorkDir: filepath.Join(s.dir, "master"), Hooks: seeing})
	s.agent = startBrittleAgent(t, s.master, filepath.Join(s.dir, "agent"))
	command := "until [ -e " + s.release + " ]; do sleep 0.02; done"
	commands := make([]string, tasks)
	for i := range commands {
		commands[i] = command
	}
	s.workers = newWorkers(commands...)
	info := &mesos.FrameworkInfo{User: new("root"), Name: new("scene"), FailoverTimeout: new(3600.0), Checkpoint: new(true)}
	var err error
	if s.finished, err = s.master.SpawnFramework("workers", FrameworkOptions{Info: info}, s.workers); err != nil {
		t.Fatal(err)
	}
	return s
}

// end lets the tasks finish, and requires the same result as without a fault.
func (s *scene) end(tasks ...string) {
	s.t.Helper()
	if err := os.WriteFile(s.release, nil, 0o600); err != nil {
		s.t.Fatal(err)
	}
	waiting := map[string]bool{}
	for _, task := range tasks {
		waiting[task] = true
	}
	for len(waiting) > 0 {
		select {
		case status := <-s.workers.updates:
			if status.GetState().IsTerminal() && status.GetState() != mesos.TaskState_TASK_FINISHED {
				s.t.Fatalf("a task ended as %v", status)
			}
			if status.GetState() == mesos.TaskState_TASK_FINISHED {
				delete(waiting, status.GetTaskId().GetValue())
			}
		case <-time.After(patience):
			s.t.Fatalf("%v did not finish", waiting)
		}
	}
}

// known returns the number of frameworks that the master lists.
func (s *scene) known() (n int) {
	s.t.Helper()
	var list struct{ Frameworks []struct{} }
	response, err := http.Get("http://" + s.master.Address() + "/frameworks")
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil {
		s.t.Fatal(err)
	}
	return len(list.Frameworks)
}
