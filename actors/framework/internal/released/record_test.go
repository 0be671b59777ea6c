package released

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
)

// This file and cluster_test.go must compile with every release.

var recordTo = flag.String("record", "", "file for the recording of this build; see record.sh")

func TestMain(m *testing.M) {
	flag.Parse()
	if *recordTo == "" {
		m.Run()
		return
	}
	out, err := os.Create(*recordTo)
	if err == nil {
		err = record(out)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// schedulers contains the schedulers that this build can compile, by the release whose features they use.
var schedulers = map[actors.Kind]func() framework.Scheduler{}

func frameworkKinds() map[actors.Kind]actors.Spec {
	kinds := map[actors.Kind]actors.Spec{}
	for kind, scheduler := range schedulers {
		spec := framework.Spec(scheduler)
		spec.OnPanic = actors.EndProcess
		kinds[kind] = spec
	}
	return kinds
}

// record runs all schedulers in turn for some simulated hours, with failing masters, agents, stores and connections.
// It closes out.
func record(out io.WriteCloser) error {
	writer, err := trace.NewWriter(out, trace.Options{Build: "simulation", Node: "simulation", Recording: "released", Started: simulation.DefaultStart})
	if err != nil {
		return err
	}
	discard, err := trace.NewWriter(io.Discard, trace.Options{})
	if err != nil {
		return err
	}
	defer discard.Close()
	world := simulation.New(simulation.Options{Seed: 1, Recorders: []actors.Recorder{onlyFrameworks{writer, discard}}})
	c := &cluster{world: world, dice: world.Dice("cluster"), entries: map[string][]byte{}}
	c.start()
	if err := world.RunFor(3 * time.Hour); err != nil {
		return err
	}
	if err := writer.Close(); err != nil {
		return err
	}
	return out.Close()
}

type onlyFrameworks struct{ frameworks, others actors.Recorder }

func (o onlyFrameworks) Record(life actors.Life) actors.Tape {
	if schedulers[life.Kind] == nil {
		return o.others.Record(life)
	}
	return o.frameworks.Record(life)
}

// start adds the nodes. The framework's node has a master, too, since that one sends offers in batches.
func (c *cluster) start() {
	kinds := frameworkKinds()
	names := slices.Sorted(maps.Keys(kinds))
	kinds["master"] = actors.Spec{New: func(actors.Message) actors.Actor { return &master{cluster: c} }}
	kinds["store"] = actors.Spec{New: func(actors.Message) actors.Actor { return &store{cluster: c} }}
	kinds["observer"] = actors.Spec{New: func(actors.Message) actors.Actor { return observer{c} }}
	for i := range 3 {
		c.nodes = append(c.nodes, c.world.AddNode(fmt.Sprintf("10.0.0.%d:5050", i+1), kinds))
	}
	for _, node := range c.nodes[1:] {
		node.Boot(func(n *simulation.Node) { n.Spawn("master", "master", nil) })
	}
	c.nodes[0].Boot(func(n *simulation.Node) {
		n.Spawn("master", "master", nil)
		store, observer := n.Spawn("store", "store", nil), n.Spawn("observer", "observer", nil)
		config := fmt.Sprintf(`info {user: "root" name: "released" roles: "a" capabilities {type: MULTI_ROLE}} report_pid: %q waits_pid: %[1]q %s %s`,
			observer.Text(), pick(c.dice, "", "explicit_acknowledgements: true", `suppressed_roles: "a"`),
			pick(c.dice, `master_pid: "master@10.0.0.2:5050"`, fmt.Sprintf("store_pid: %q", store.Text()), fmt.Sprintf("store_pid: %q", store.Text())))
		n.Spawn("framework", names[n.Lives()%len(names)], parse("troupe.local.FrameworkConfig", config))
		c.world.After(pick(c.dice, 0, time.Second, 20*time.Second), c.elect)
	})
	c.nodes[0].OnEnd(func(string) { c.world.After(time.Second, c.restart) })
	c.fail()
}

func (c *cluster) restart() {
	for _, node := range c.nodes {
		if !node.Running() {
			node.Restart()
		}
	}
}

func (c *cluster) elect() {
	leader := actors.PID{Name: "master", Address: pick(c.dice, c.nodes...).Address()}
	c.notify(&local.MasterDetected{Pid: pick(c.dice, leader.Text(), leader.Text(), leader.Text(), "", "invalid"), Same: c.dice.Intn(4) == 0})
}

// fail causes a fault about twice a minute.
func (c *cluster) fail() {
	pause := time.Duration(5+c.dice.Intn(50)) * time.Second
	if isCalm(c.world.Now()) {
		c.world.After(pause, c.fail)
		return
	}
	node := pick(c.dice, c.nodes...)
	switch c.dice.Intn(4) {
	case 0:
		if node.Running() && !node.Frozen() {
			node.Crash()
			c.world.After(pause/2, c.restart)
		}
	case 1:
		if node != c.nodes[0] && node.Running() {
			node.Freeze()
			c.world.After(pause-time.Second, node.Thaw)
		}
	default:
		c.elect()
	}
	c.world.After(pause, c.fail)
}

func (c *cluster) notify(msg actors.Message) {
	if c.nodes[0].Running() {
		c.world.Send(c.nodes[0].PID("framework"), msg)
	}
}

// parse creates a message from its text format, without the fields that this build lacks. It returns nil if this build
// has no message of that name.
func parse(name protoreflect.FullName, text string) actors.Message {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(name)
	if err != nil {
		return nil
	}
	msg := kind.New().Interface()
	if err := (prototext.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(text), msg); err != nil {
		panic(fmt.Sprintf("%s{%s}: %v", name, text, err))
	}
	return msg
}

func pick[T any](dice *actors.Dice, choices ...T) T { return choices[dice.Intn(len(choices))] }
