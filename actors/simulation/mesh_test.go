package simulation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/peers"
	"github.com/troupe-project/troupe/messages/wire"
)

// member is the only actor of a framework's node. It calls act for a BoolValue, and notes all other messages.
type member struct {
	*simulation.Node
	act      func(actors.Context)
	received []string
}

func (m *member) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
	case *wrapperspb.BoolValue:
		m.act(ctx)
	case *local.NodeDisconnected:
		m.received = append(m.received, msg.Reason[strings.LastIndex(msg.Reason, ": ")+2:])
	default:
		m.received = append(m.received, string(msg.ProtoReflect().Descriptor().Name()))
	}
}

func addMember(w *simulation.World, framework string, host *simulation.Node) *member {
	m := &member{}
	kinds := map[actors.Kind]actors.Spec{"member": {New: func(actors.Message) actors.Actor { return m }}}
	m.Node = w.AddNode(fmt.Sprintf("10.0.0.%d:7000", len(w.Nodes())), kinds)
	m.Join(simulation.Membership{Framework: func() string { return framework }, CanProve: func() bool { return true }, Host: host})
	m.Spawn("member", "member", nil)
	return m
}

// contact makes a member watch another one, and send it messages.
func (m *member) contact(other *member, messages ...actors.Message) {
	m.act = func(ctx actors.Context) {
		ctx.Watch(other.PID("member"))
		for _, msg := range messages {
			ctx.Send(other.PID("member"), msg)
		}
	}
	m.World().Send(m.PID("member"), wrapperspb.Bool(true))
}

// expect checks the messages of the next minute.
func (m *member) expect(t *testing.T, want string) {
	t.Helper()
	if err := m.World().RunFor(time.Minute); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(m.received, ", "); got != want {
		t.Errorf("%s received %q, expected %q", m.Address(), got, want)
	}
	m.received = nil
}

func TestNodesOfAFramework(t *testing.T) {
	w := simulation.New(simulation.Options{Seed: 1})
	host := w.AddNode("10.0.1.1:5051", nil)
	a, b, stranger := addMember(w, "shop", nil), addMember(w, "shop", host), addMember(w, "blog", nil)

	a.contact(b, wrapperspb.Int32(1), &wire.ReportTroubles{}, &local.ActorTerminated{}, wrapperspb.Int64(2))
	b.contact(a, wrapperspb.Int32(1))
	stranger.contact(b, wrapperspb.String("forbidden"))
	a.expect(t, "Int32Value")
	b.expect(t, "Int32Value, Int64Value")
	stranger.expect(t, "the nodes belong to different frameworks")

	large := wrapperspb.Bytes(make([]byte, peers.MaxQueue/3))
	a.contact(b, large, large, large)
	a.expect(t, "queue is full because the peer is too slow")

	a.contact(b)
	a.expect(t, "")
	host.PowerOff()
	a.expect(t, "no messages from the peer")
}
