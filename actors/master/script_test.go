package master

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// Each file in testdata is a script for a master with the ID "m". Commands simulate the messages of others:
//
//	master [CONFIG]              start a new master; its registry is empty unless `recover` follows
//	recover REGISTRY             the registrar's response, instead of the empty registry
//	register agent1 [resources=cpus:4;mem:4096] [caps=…]      RegisterAgent, stored immediately
//	reregister agent1 [id=m-S0] [MESSAGE]                     ReregisterAgent with additional fields from the body
//	subscribe fw1 [id=…] [roles=a,b] [caps=…] [timeout=…] [checkpoint]     stored immediately, like an agent; see store
//	call fw1 CALL                a Call of the framework; its ID is added
//	operator [principal=…] CALL  an operator's Call
//	offer fw1 agent1 resources=cpus:1;mem:32 [role=dev]       the allocator's ResourcesAllocated; or resources in the body
//	launch fw1 offers=O0 task=t1 agent1 [resources=…]         an ACCEPT with one command task
//	update agent1 fw1 task=t1 TASK_RUNNING [latest=…] [uuid=…]
//	ack fw1 agent1 task=t1 [uuid=…]
//	send agent1 MESSAGE          any message from this sender; see actortest.ParseMessage
//	lose agent1                  NodeDisconnected
//	store | store-error          the registrar's response to all pending requests
//	advance 15s [alive=agent1,agent2]         advance the time; these agents respond to pings
//	clock -1h                    set the master's clock forward or back
//	state                        show the master's state
//
// The output contains the master's effects. Changes of the view are shown with the argument `facts`, counters with
// `counters`, and pings and heartbeats with `all`. fw1, fw2, … are actors. http1, http2, … are streams of HTTP clients.
// `quiet` omits the output. See setCommand for the commands about sets, and maintenanceCommand for those about hosts.
func TestScripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			datadriven.RunTest(t, path, (&script{}).run)
		})
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt")+"/through images", func(t *testing.T) {
			datadriven.RunTest(t, path, (&script{images: true}).run)
		})
	}
}

type script struct {
	images  bool // see actortest.Runtime.ThroughImages
	master  *Master
	rt      *actortest.Runtime
	pending []*local.ApplyRegistryOperation
	roles   map[string]string // of frameworks by name

	agentOfTask map[string]string // of the members of setCommand
	updates     int
}

var wellKnown = map[string]actors.PID{
	"master":    {Name: "master", Address: "10.0.0.1:5050", Incarnation: 1},
	"allocator": {Name: "allocator", Address: "10.0.0.1:5050", Incarnation: 1},
	"registrar": {Name: "registrar", Address: "10.0.0.1:5050", Incarnation: 1},
	"view":      {Name: "view", Address: "10.0.0.1:5050", Incarnation: 1},
	"gateway":   {Name: "gateway", Address: "10.0.0.1:5050", Incarnation: 1},
}

// pidOf returns the address for a name in a script: agent2 is at 10.0.0.12, and agent2b is a later life of it.
func pidOf(name string) actors.PID {
	if name == "" {
		return actors.PID{} // the runtime itself
	}
	if pid, ok := wellKnown[name]; ok {
		return pid
	}
	incarnation := uint64(1)
	if strings.HasSuffix(name, "b") {
		name, incarnation = strings.TrimSuffix(name, "b"), 2
	}
	number := name[len(name)-1:]
	switch {
	case strings.HasPrefix(name, "agent"):
		return actors.PID{Name: "agent(1)", Address: "10.0.0.1" + number + ":5051", Incarnation: incarnation}
	case strings.HasPrefix(name, "http"):
		return actors.PID{Name: "stream-" + number, Address: "10.0.0.1:5050", Incarnation: incarnation}
	}
	return actors.PID{Name: "framework", Address: "10.0.0.2" + number + ":6000", Incarnation: incarnation}
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	var effects actortest.Effects
	switch d.Cmd {
	case "master":
		effects = s.start(t, d)
	case "recover":
		registry := &local.Registry{}
		parse(t, d, registry)
		effects = s.receive("registrar", &local.RegistryRecovered{Registry: registry})
	case "register":
		effects = s.register(t, d)
	case "reregister":
		effects = s.reregister(t, d)
	case "subscribe":
		effects = s.subscribe(t, d)
	case "call":
		effects = s.call(t, d)
	case "operator":
		call := &masterv1.Call{}
		parse(t, d, call)
		effects = s.receive("gateway", &local.HandleOperatorCall{Call: call, Principal: arg(d, "principal", ""), Rights: rightsArg(d)})
	case "offer":
		effects = s.offer(t, d)
	case "launch":
		effects = s.launch(t, d)
	case "update":
		effects = s.update(t, d)
	case "ack":
		effects = s.acknowledge(t, d)
	case "send":
		for _, text := range strings.Split(d.Input, "\n\n") {
			msg, err := actortest.ParseMessage(text)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			effects = append(effects, s.receive(d.CmdArgs[0].Key, msg)...)
		}
	case "lose":
		effects = s.receive("", &local.NodeDisconnected{Pid: pidOf(d.CmdArgs[0].Key).Text()})
	case "store":
		effects = s.store("")
	case "store-error":
		effects = s.store("disk full")
	case "advance":
		by, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		effects = s.advance(by, d)
	case "clock":
		by, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		s.rt.SetClock(by)
	case "begin", "phase", "cancel":
		return s.maintenanceCommand(d)
	case "state":
		return s.master.describeState()
	default:
		effects = s.setCommand(t, d)
	}
	if d.HasArg("quiet") {
		return ""
	}
	return show(effects, d)
}

// show formats effects without frequent irrelevant ones.
func show(effects actortest.Effects, d *datadriven.TestData) string {
	all := d.HasArg("all")
	var b strings.Builder
	for _, e := range effects.ByReceiver() {
		if batch, ok := e.Msg.(*offers.Batch); ok {
			e.Msg = offers.Event(batch)
		}
		switch msg := e.Msg.(type) {
		case *local.MasterViewChanged:
			if d.HasArg("facts") {
				for _, fact := range msg.GetFacts() {
					fmt.Fprintln(&b, "fact", codec.Describe(fact))
				}
			}
			continue
		case *schedulerv1.Event:
			if msg.GetType() == schedulerv1.Event_HEARTBEAT && !all {
				continue
			}
		case *wire.PingAgent, *local.AgentPingsDue, *local.HeartbeatDue, *local.RegistryPruningDue, *local.OfferContentionDue, *local.SetsDue:
			if !all {
				continue
			}
		}
		isWatch := e.Kind == actortest.Watched || e.Kind == actortest.Unwatched
		if e.Kind == actortest.Counted && !d.HasArg("counters") || isWatch && !all {
			continue
		}
		fmt.Fprintln(&b, e)
	}
	if b.Len() == 0 {
		return "nothing\n"
	}
	return shorten.Replace(b.String())
}

// eventsOf returns the events for frameworks, including batches of offers.
func eventsOf(effects actortest.Effects) (events []*schedulerv1.Event) {
	for _, e := range effects {
		switch msg := e.Msg.(type) {
		case *schedulerv1.Event:
			events = append(events, msg)
		case *offers.Batch:
			events = append(events, offers.Event(msg))
		}
	}
	return events
}

// shorten removes default capabilities of agents, frameworks and the master, which would be on every line.
var shorten = strings.NewReplacer(
	" port_table:true needed_images:true", "",
	" capabilities:["+strings.ReplaceAll("{type:"+usualAgentAbilities+"}", ",", "} {type:")+"]", " capabilities:[all]",
	" capabilities:["+strings.ReplaceAll("{type:"+usualFrameworkAbilities+"}", ",", "} {type:")+"]", "",
)

func (s *script) advance(by time.Duration, d *datadriven.TestData) (effects actortest.Effects) {
	for end := s.rt.Now().Add(by); s.rt.Now().Before(end); {
		effects = append(effects, s.rt.Advance(min(15*time.Second, end.Sub(s.rt.Now())))...)
		for _, name := range strings.Split(arg(d, "alive", ""), ",") {
			if name != "" {
				effects = append(effects, s.receive(name, &wire.PongAgent{})...)
			}
		}
	}
	s.note(effects)
	return effects
}

// receive delivers a message and records requests to the registrar.
func (s *script) receive(from string, msg proto.Message) actortest.Effects {
	effects := s.rt.Receive(pidOf(from), msg)
	s.note(effects)
	return effects
}

func (s *script) note(effects actortest.Effects) {
	s.pending = append(s.pending, actortest.SentOf[*local.ApplyRegistryOperation](effects)...)
}

func (s *script) store(failure string) (effects actortest.Effects) {
	pending := s.pending
	s.pending = nil
	for _, op := range pending {
		effects = append(effects, s.receive("registrar", &local.RegistryOperationApplied{
			Correlation: op.GetCorrelation(), Changed: failure == "", Error: failure,
		})...)
	}
	return effects
}

func (s *script) start(t *testing.T, d *datadriven.TestData) actortest.Effects {
	config := &local.MasterConfig{}
	parse(t, d, config)
	if config.Info == nil {
		config.Info = &mesos.MasterInfo{Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
	}
	config.Info.Id = proto.String("m")
	config.AllocatorPid = pidOf("allocator").Text()
	config.RegistrarPid = pidOf("registrar").Text()
	config.ViewPid = pidOf("view").Text()
	s.master = New(config)
	s.rt = actortest.New(pidOf("master"), s.master)
	if s.images {
		s.rt.ThroughImages(func() actors.Actor { return New(config) })
	}
	s.pending, s.roles = nil, map[string]string{}
	effects := s.rt.Start()
	if !d.HasArg("unrecovered") {
		effects = append(effects, s.receive("registrar", &local.RegistryRecovered{Registry: &local.Registry{}})...)
	}
	return effects
}

func parse(t *testing.T, d *datadriven.TestData, msg proto.Message) {
	t.Helper()
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(d.Input), msg); err != nil {
		d.Fatalf(t, "%v", err)
	}
}

// describeState formats the master's state.
func (m *Master) describeState() string {
	var b strings.Builder
	for a := range m.agents.All() {
		fmt.Fprintf(&b, "agent %s at %v connected:%t active:%t total:%v", a.id, a.pid, a.connected, a.active(), a.total)
		for key := range a.executors.All() {
			fmt.Fprintf(&b, " executor:%s/%s", key.framework, key.executor)
		}
		b.WriteByte('\n')
	}
	for id := range m.recovering.All() {
		fmt.Fprintf(&b, "recovering agent %s\n", id)
	}
	for id := range m.unreachable.All() {
		fmt.Fprintf(&b, "unreachable agent %s\n", id)
	}
	for id := range m.gone.All() {
		fmt.Fprintf(&b, "gone agent %s\n", id)
	}
	for _, f := range m.frameworks.All() {
		fmt.Fprintf(&b, "framework %s roles:%v connected:%t recovered:%t suppressed:%v\n", f.id, f.roles, f.connected(), f.recovered, f.suppressed)
		for t := range f.tasks.All() {
			fmt.Fprintf(&b, "  task %s on %s %v told:%v statuses:%d\n", t.id(), t.agent.id, t.proto.GetState(), t.forwardedState(), len(t.proto.Statuses))
		}
		for t := range f.unreachable.All() {
			fmt.Fprintf(&b, "  unreachable task %s %v\n", t.id(), t.proto.GetState())
		}
		for t := range f.completed.all() {
			fmt.Fprintf(&b, "  completed task %s %v\n", t.GetTaskId().GetValue(), t.GetState())
		}
	}
	for f := range m.completed.all() {
		fmt.Fprintf(&b, "completed framework %s tasks:%d\n", f.id, len(f.completed.values))
	}
	for _, l := range m.offers.batches {
		for _, o := range l.outstanding() {
			fmt.Fprintf(&b, "offer %s of %s to %s role:%s %v\n", o.id(), o.agent().id, l.framework.id, o.role(), resources.New(o.given()...))
		}
	}
	if b.Len() == 0 {
		return "empty\n"
	}
	return b.String()
}

// Recordings of real runs, each with a description at its beginning. After an intended change of the actor's behavior,
// -rewrite updates them.
func TestRecordings(t *testing.T) {
	replaytest.Check(t, "testdata/agent_lost.trace", actors.Spec{New: func(config actors.Message) actors.Actor {
		return New(config.(*local.MasterConfig))
	}})
}

// A call can set the weights of any number of roles. With pairwise comparisons, 100,000 of them would take minutes.
func TestManyRolesInOneCall(t *testing.T) {
	const n = 100_000
	weights := func(weight float64) []*mesos.WeightInfo {
		list := make([]*mesos.WeightInfo, n)
		for i := range list {
			list[i] = &mesos.WeightInfo{Role: new(fmt.Sprintf("role-%06d", i)), Weight: &weight}
		}
		return list
	}
	began := time.Now()
	replaced := replaceByRole(weights(1), weights(2), func(w *mesos.WeightInfo) bool { return w.GetRole() != "role-000000" })
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("it took %v", took)
	}
	if len(replaced) != n-1 || replaced[0].GetRole() != "role-000001" || replaced[0].GetWeight() != 2 {
		t.Errorf("%d roles are left, and the first is %v", len(replaced), replaced[0])
	}
}
