package transport_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

var shopKey = nodekey.Key("the key of the framework shop")

// meshNode is a node of a framework with the adapter "shard", whose messages the test receives.
type meshNode struct {
	*live.Node
	actors.Messenger
	wire     *transport.Transport
	received meshInbox
}

type meshLetter struct {
	from actors.PID
	msg  actors.Message
}

type meshInbox chan meshLetter

func (i meshInbox) Receive(_ actors.Messenger, from actors.PID, msg actors.Message) {
	i <- meshLetter{from, msg}
}

func startMeshNode(t *testing.T, bind string, mesh *transport.Mesh) *meshNode {
	t.Helper()
	config := transport.Config{Bind: bind, Mesh: mesh, Log: zerolog.Nop()}
	if bind == "" {
		config.Advertise = "127.0.0.1:0"
	}
	wire, err := transport.Listen(config)
	if err != nil {
		t.Fatal(err)
	}
	runtime := live.NewNode(live.Config{Address: wire.Address(), Log: zerolog.Nop()})
	n := &meshNode{Node: runtime, wire: wire, received: make(meshInbox, 10_000)}
	if err := wire.Serve(n.System(), nil, n.Count); err != nil {
		t.Fatal(err)
	}
	if n.Messenger, err = n.Node.Open("shard", n.received); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.kill)
	return n
}

func startShopNode(t *testing.T) *meshNode {
	t.Helper()
	return startMeshNode(t, "127.0.0.1:0", transport.MeshWithKey("shop", shopKey))
}

// kill closes the connections before the actors end.
func (n *meshNode) kill() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	n.wire.Stop(ended)
	n.Node.Stop(context.Background())
}

// nextOf waits for the next message, which must have this type.
func nextOf[M actors.Message](t *testing.T, n *meshNode) (M, actors.PID) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hosttest.Patience)
	defer cancel()
	select {
	case letter := <-n.received:
		msg, ok := letter.msg.(M)
		if !ok {
			t.Fatalf("received %T %v, expected %T", letter.msg, letter.msg, msg)
		}
		return msg, letter.from
	case <-ctx.Done():
		t.Fatal("no message")
		panic("unreachable")
	}
}

// All nodes dial each other at once. Each pair must end up with one stream, on which the end of an actor follows its messages.
func TestMeshKeepsOrderWhenBothSidesDial(t *testing.T) {
	const size, count = 5, 300
	var nodes []*meshNode
	for range size {
		nodes = append(nodes, startShopNode(t))
	}
	var senders sync.WaitGroup
	for _, from := range nodes {
		senders.Go(func() {
			for i := range int32(count) {
				for _, to := range nodes {
					from.Send(to.Self(), wrapperspb.Int32(i))
				}
			}
		})
	}
	senders.Wait()
	for _, n := range nodes {
		expected := map[actors.PID]int32{}
		for range size * count {
			number, from := nextOf[*wrapperspb.Int32Value](t, n)
			if number.Value != expected[from] {
				t.Fatalf("%s received %d from %s, expected %d", n.Self(), number.Value, from, expected[from])
			}
			expected[from]++
		}
		if peers := n.wire.Peers(); len(peers) != size-1 {
			t.Errorf("%s has the streams %v", n.Self(), peers)
		}
	}
	nodes[0].Watch(nodes[1].Self())
	nodes[1].Send(nodes[0].Self(), wrapperspb.String("last"))
	nodes[1].Close()
	nextOf[*wrapperspb.StringValue](t, nodes[0])
	nextOf[*local.ActorTerminated](t, nodes[0])
}

func TestMeshDistinguishesEndedFromUnreachable(t *testing.T) {
	a, b := startShopNode(t), startShopNode(t)
	former := b.Self()
	a.Watch(former)
	a.Send(actors.PID{Name: former.Name, Address: former.Address}, wrapperspb.String("to any incarnation"))
	if _, from := nextOf[*wrapperspb.StringValue](t, b); from != a.Self() {
		t.Errorf("the sender is %s, expected %s", from.Text(), a.Self().Text())
	}
	b.kill()
	nextOf[*local.NodeDisconnected](t, a)

	a.Send(former, wrapperspb.String("lost"))
	a.Watch(former)
	nextOf[*local.NodeDisconnected](t, a)
	if lost := a.Counters()["dead_letters"]; lost != 1 {
		t.Errorf("%d dead letters, expected 1", lost)
	}

	successor := startMeshNode(t, former.Address, transport.MeshWithKey("shop", shopKey))
	a.Send(former, wrapperspb.Bool(false))
	a.Watch(former)
	nextOf[*local.ActorTerminated](t, a)
	a.Send(successor.Self(), wrapperspb.String("for the successor"))
	nextOf[*wrapperspb.StringValue](t, successor)
}

func TestMeshRefusesStrangers(t *testing.T) {
	asClient := func(key nodekey.Key) nodekey.Issuer {
		return func(_ context.Context, r nodekey.Request) (nodekey.Proof, error) {
			r.Role = nodekey.Client
			return key.Prove(r), nil
		}
	}
	shop := func() string { return "shop" }
	for name, test := range map[string]struct {
		bind   string
		mesh   *transport.Mesh
		reason string
	}{
		"another framework":      {"127.0.0.1:0", transport.MeshWithKey("blog", shopKey), "different frameworks"},
		"another key":            {"127.0.0.1:0", transport.MeshWithKey("shop", nodekey.Key("guessed")), "proof of the connection is invalid"},
		"a client as a member":   {"127.0.0.1:0", &transport.Mesh{Framework: shop, Prove: asClient(shopKey)}, "proof of the connection is invalid"},
		"a client with a port":   {"127.0.0.1:0", &transport.Mesh{Prove: asClient(shopKey)}, "different frameworks"},
		"another group's client": {"", &transport.Mesh{Prove: asClient(nodekey.Key("guessed"))}, "proof of the connection is invalid"},
		"an ended task": {"", &transport.Mesh{Prove: func(context.Context, nodekey.Request) (nodekey.Proof, error) {
			return nodekey.Proof{}, errors.New("the task has ended")
		}}, "the task has ended"},
	} {
		t.Run(name, func(t *testing.T) {
			member, stranger := startShopNode(t), startMeshNode(t, test.bind, test.mesh)
			stranger.Send(member.Self(), wrapperspb.String("forbidden"))
			stranger.Watch(member.Self())
			if lost, _ := nextOf[*local.NodeDisconnected](t, stranger); !strings.Contains(lost.Reason, test.reason) {
				t.Errorf("the reason is %q, expected %q", lost.Reason, test.reason)
			}
			client := startMeshNode(t, "", &transport.Mesh{Prove: asClient(shopKey)})
			client.Send(member.Self(), wrapperspb.Bool(true))
			_, from := nextOf[*wrapperspb.BoolValue](t, member)
			member.Send(from, wrapperspb.String("reply"))
			nextOf[*wrapperspb.StringValue](t, client)
		})
	}
}

func TestMeshDialerChecksTheListener(t *testing.T) {
	impostor := transport.MeshWithKey("shop", shopKey)
	impostor.Prove = func(_ context.Context, r nodekey.Request) (nodekey.Proof, error) {
		proof := shopKey.Prove(r)
		proof.Own = proof.PeerDigest
		return proof, nil
	}
	member, other := startShopNode(t), startMeshNode(t, "127.0.0.1:0", impostor)
	member.Watch(other.Self())
	if lost, _ := nextOf[*local.NodeDisconnected](t, member); !strings.Contains(lost.Reason, "invalid") {
		t.Errorf("the reason is %q", lost.Reason)
	}
}

// A full mailbox and a message of the SDK cost only these messages, and not the stream.
func TestMeshDropsSingleMessages(t *testing.T) {
	mesh := transport.MeshWithKey("shop", shopKey)
	mesh.Inbox = func(name string) func(int) bool { return func(int) bool { return name != "slow" } }
	a, b := startShopNode(t), startMeshNode(t, "127.0.0.1:0", mesh)
	if _, err := b.Node.Open("slow", b.received); err != nil {
		t.Fatal(err)
	}
	for range 2 { // The second message would continue the first.
		a.Send(b.PID("slow"), wrapperspb.Bool(false))
	}
	for range 2 {
		a.Send(b.Self(), &schedulerv1.Call{Type: schedulerv1.Call_TEARDOWN.Enum()})
	}
	a.Send(b.Self(), wrapperspb.String("delivered"))
	nextOf[*wrapperspb.StringValue](t, b)
	counted := fmt.Sprint(b.Counters()["transport/messages_dropped"], a.Counters()["transport/messages_unsendable"], a.Counters()["transport/streams_opened"])
	if counted != "2 2 1" {
		t.Errorf("dropped messages, unsendable ones and streams: %s", counted)
	}
}
