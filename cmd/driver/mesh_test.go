package driver_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/executors"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// asShard makes the test binary run as the executor of shardProgram. asClient makes it ask the actor with that PID.
const asShard, asClient = "DRIVER_TEST_SHARD", "DRIVER_TEST_CLIENT"

func init() {
	var err error
	switch {
	case os.Getenv(asShard) != "":
		err = driver.RunProgramExecutor(context.Background(), driver.ExecutorOptions{}, shardProgram(nil))
	case os.Getenv(asClient) != "":
		err = askAsClient(actors.MustParsePID("client", os.Getenv(asClient)))
	default:
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func askAsClient(shard actors.PID) error {
	messenger, disconnect, err := driver.Connect(zerolog.Logger{})
	if err != nil {
		return err
	}
	defer disconnect()
	_, err = messenger.Ask(context.Background(), shard, wrapperspb.Int32(-1))
	if err != nil && strings.Contains(err.Error(), "only the tasks of a framework's group") {
		os.Exit(3)
	}
	return err
}

const writes = 100

// shard confirms writes. After receiving the address of another shard, it watches that one, and sends it writes.
type shard struct {
	scheduler actors.PID
	confirmed int32
}

func (*shard) Launch(s *custom.Session, task *mesos.TaskInfo) {
	s.Update(task.TaskId.GetValue(), mesos.TaskState_TASK_RUNNING, "")
}

func (*shard) Kill(s *custom.Session, id string, _ time.Duration) {
	s.Update(id, mesos.TaskState_TASK_KILLED, "")
}

func (h *shard) Receive(s *custom.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *wrapperspb.StringValue:
		other := actors.MustParsePID("shard", msg.Value)
		h.scheduler = s.Sender()
		s.Watch(other)
		for i := range int32(writes) {
			s.Send(actors.PID{Name: other.Name, Address: other.Address}, wrapperspb.Int32(i))
		}
	case *wrapperspb.Int32Value:
		s.Reply(wrapperspb.Int64(int64(msg.Value)))
	case *wrapperspb.Int64Value:
		if s.Sender() != s.Self() && msg.Value == int64(h.confirmed) {
			h.confirmed++
		}
		if h.confirmed == writes {
			s.Send(h.scheduler, wrapperspb.String("confirmed"))
		}
	case *local.ActorTerminated:
		s.Send(h.scheduler, wrapperspb.String("terminated"))
		s.Watch(actors.PID{Name: "unreachable", Address: "127.0.0.1:0", Incarnation: 1})
	case *local.NodeDisconnected:
		s.Send(h.scheduler, wrapperspb.String("disconnected"))
	}
}

// planner runs the shards a and b on two agents. When a has written to b, it calls connected, and kills b.
type planner struct {
	command   string
	connected func(b actors.PID)

	agents []string
	pids   [2]actors.PID
	events []string
}

func shardProgram(p *planner) sdk.Program {
	return sdk.Program{Scheduler: func() framework.Scheduler { return p }, Executor: func() custom.Executor { return &shard{} }}
}

func (p *planner) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		if len(p.agents) == 2 || slices.Contains(p.agents, offer.AgentId.GetValue()) {
			s.Decline(offer)
			continue
		}
		task := framework.Command("ab"[len(p.agents):][:1], "", "cpus:0.1;mem:32")
		task.Command, task.Executor = nil, &mesos.ExecutorInfo{
			Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: new("shard")},
			Command: &mesos.CommandInfo{Value: &p.command}, Resources: framework.MustParse("cpus:0.1;mem:128").Protos(),
		}
		p.agents = append(p.agents, offer.AgentId.GetValue())
		s.Launch(offer, task)
	}
}

func (p *planner) Update(s *framework.Session, status *mesos.TaskStatus) {
	switch {
	case status.GetState() == mesos.TaskState_TASK_KILLED, status.GetState() == mesos.TaskState_TASK_STAGING:
	case status.GetState() != mesos.TaskState_TASK_RUNNING:
		s.Finish("", fmt.Errorf("unexpected update %v", status))
	case status.GetReason() != mesos.TaskStatus_REASON_RECONCILIATION: // A restarted scheduler has only the master's report.
		s.Reconcile()
	case p.pids[0].IsZero() || p.pids[1].IsZero():
		p.pids[status.TaskId.GetValue()[0]-'a'] = framework.ExecutorPID(status)
		if !p.pids[0].IsZero() && !p.pids[1].IsZero() {
			s.Send(p.pids[0], wrapperspb.String(p.pids[1].Text()))
		}
	}
}

func (p *planner) Receive(s *framework.Session, msg actors.Message) {
	if p.events = append(p.events, msg.(*wrapperspb.StringValue).Value); len(p.events) == 1 {
		p.connected(p.pids[1])
		s.Kill("b")
	} else if len(p.events) == 3 {
		s.Finish(strings.Join(p.events, ", "), nil)
	}
}

const shardOutcome = "confirmed, terminated, disconnected"

// Executors reach each other and their scheduler directly. A task can connect to them only if it belongs to their group.
func TestExecutorsAreNodes(t *testing.T) {
	hosttest.Long(t)
	master, self := startMaster(t), os.Args[0]
	for range 2 {
		options := node.DefaultAgent(filepath.Join(processtest.TempDir(t), "agent"))
		options.Bind, options.VerifyExecutors = "127.0.0.1:0", true
		options.Master, _ = election.ParseSource(master, election.SourceOptions{})
		agent, err := node.StartAgent(t.Context(), options)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { agent.Stop() })
	}
	self, _ = filepath.Abs(self)
	ctx, cancel := context.WithTimeout(t.Context(), 4*hosttest.Patience)
	defer cancel()
	info := func(name string) *mesos.FrameworkInfo {
		return &mesos.FrameworkInfo{Name: &name, User: new(hosttest.User())}
	}
	runClients := func(b actors.PID) {
		for group, want := range map[string]string{"/shop": "TASK_FINISHED Command exited with status 0", "/blog": "TASK_FAILED Command exited with status 3"} {
			task := &oneTask{command: fmt.Sprintf("%s='%s' %s", asClient, b.Text(), self)}
			if got, err := driver.Run(ctx, driver.Options{Wire: master, Info: info("client"), Group: group}, task); got != want {
				t.Errorf("a client of %s: %q, %v; expected %q", group, got, err, want)
			}
		}
	}
	for name, options := range map[string]driver.Options{"wire": {Wire: master}, "http": {HTTP: &client.Config{Masters: []string{master}}}} {
		options.Info, options.Group = info(name), "/shop"
		got, err := driver.RunProgram(ctx, options, shardProgram(&planner{command: asShard + "=1 exec " + self, connected: runClients}))
		if got != shardOutcome {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	withoutPort := &planner{command: asShard + "=1 exec " + self, connected: func(actors.PID) {}}
	if got, err := driver.Run(ctx, driver.Options{Wire: master, Info: info("dials")}, withoutPort); got != shardOutcome {
		t.Errorf("without a port: %q, %v", got, err)
	}
}

// oneTask finishes with the final state of a command.
type oneTask struct{ command string }

func (o *oneTask) Offers(s *framework.Session, offers []*mesos.Offer) {
	if o.command != "" {
		s.Launch(offers[0], framework.Command("client", o.command, "cpus:0.1;mem:128"))
		o.command, offers = "", offers[1:]
	}
	s.Decline(offers...)
}

func (*oneTask) Update(s *framework.Session, status *mesos.TaskStatus) {
	if status.GetState().IsTerminal() {
		s.Finish(status.GetState().String()+" "+status.GetMessage(), nil)
	}
}

func TestSimulatedExecutorsAreNodes(t *testing.T) {
	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 1, Agents: 2, Storm: time.Minute, Calm: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	program := shardProgram(&planner{command: "shard", connected: func(actors.PID) {}})
	executors.AddProgram(c.World, "shard", program, nil)
	guest := c.AddProgram(&mesos.FrameworkInfo{Name: new("shards")}, program)
	if err := c.Run(t.Context(), nil); err != nil || guest.Outcome().GetMessage() != shardOutcome {
		t.Errorf("outcome %v, error %v", guest.Outcome(), err)
	}
}
