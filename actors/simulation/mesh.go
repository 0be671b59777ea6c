package simulation

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/peers"
)

// This file contains the differences of the connections between the nodes of frameworks, as in cluster/transport/mesh.go.

// Membership describes the node of a scheduler or an executor.
type Membership struct {
	// Framework returns the ID of the node's framework; empty before the first subscription of its current life.
	Framework func() string
	// CanProve reports whether the node reaches its agent or master, which a new connection requires.
	CanProve func() bool
	// DialsOnly means that the node accepts no connections.
	DialsOnly bool
	// Host is the node of the agent on whose machine the process runs; optional.
	Host *Node
}

// Join makes a new node one of a framework. It can then connect to the other nodes of that framework by their exact addresses.
func (n *Node) Join(membership Membership) {
	n.membership = &membership
	if host := membership.Host; host != nil {
		host.processes = append(slices.DeleteFunc(host.processes, func(p *Node) bool { return !p.running }), n)
	}
}

func (l *link) isMesh() bool { return l.nodes[0].membership != nil && l.nodes[1].membership != nil }

// refusal returns why one side can't open a connection now; empty if it can.
func (l *link) refusal(side int) string {
	if !l.isMesh() {
		return ""
	}
	a, b := l.nodes[side].membership, l.nodes[1-side].membership
	switch {
	case b.DialsOnly:
		return "the node has no port"
	case a.Framework() == "" || b.Framework() == "":
		return "the scheduler has not subscribed yet"
	case a.Framework() != b.Framework():
		return "the nodes belong to different frameworks"
	case !a.CanProve() || !b.CanProve():
		return "no agent or master provides a proof"
	}
	return ""
}

// prepare copies and measures a message for another node of a framework, and reports whether it can be sent.
func (it *item) prepare() bool {
	data, err := proto.Marshal(it.msg)
	if err != nil || len(data) > peers.MaxMessage || peers.IsReserved(proto.MessageName(it.msg)) {
		return false
	}
	it.msg, it.size = it.msg.ProtoReflect().New().Interface(), len(data)
	return proto.Unmarshal(data, it.msg) == nil
}

// backlog contains the messages that have been sent on a connection, and may not have arrived.
type backlog struct {
	messages []sentMessage // oldest first
	bytes    int
}

type sentMessage struct {
	arrival int64
	size    int
}

// overflows reports whether the other side has yet to receive too much for another message of this size.
func (e *end) overflows(size int) bool {
	b := &e.backlog
	for len(b.messages) > 0 && b.messages[0].arrival <= e.link.world.now && len(e.peer.stalled) == 0 {
		b.bytes, b.messages = b.bytes-b.messages[0].size, b.messages[1:]
	}
	return b.bytes+size > peers.MaxQueue
}

// noteSent adds the message that was scheduled last.
func (e *end) noteSent(size int) {
	e.backlog.bytes += size
	e.backlog.messages = append(e.backlog.messages, sentMessage{e.peer.last, size})
}
