package live

import (
	"maps"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
)

// reference contains an address in both formats. It is created once and passed by pointer, since protoactor's PID
// caches its process, which avoids a lookup for each message.
type reference struct {
	pid   actors.PID
	proto *actor.PID
	// foreign is true if the address refers to another node, or to an earlier run of this one.
	foreign bool
	// mailbox is the mailbox of the local actor with this name, if known.
	mailbox atomic.Pointer[mailbox]
	misses  atomic.Uint32 // number of messages for which no mailbox was found
	// question is set if this is the sender of an Ask.
	question *question
}

// envelope contains a message between two actors of this node.
type envelope struct {
	from *reference // nil for messages from the runtime
	msg  actors.Message
	// about is the subject of a notification, if that is an actor of this node.
	about *shell
}

// IgnoreDeadLetterLogging prevents protoactor from logging the complete message. countDeadLetter still receives it.
func (*envelope) IgnoreDeadLetterLogging() {}

// addressText returns the address of pid's node in the format of protoactor's PIDs.
func addressText(pid actors.PID) string {
	if pid.Incarnation == 0 {
		return pid.Address
	}
	return pid.Address + "#" + strconv.FormatUint(pid.Incarnation, 16)
}

// fromProto converts the sender of a message from another node. An invalid incarnation can't come from a working
// transport, and is replaced by zero.
func fromProto(pid *actor.PID) *reference {
	address, incarnation, _ := strings.Cut(pid.Address, "#")
	n, _ := strconv.ParseUint(incarnation, 16, 64)
	return &reference{pid: actors.PID{Name: actors.UnescapeName(pid.Id), Address: address, Incarnation: n}, proto: pid, foreign: true}
}

// refer creates a reference. A local address without an incarnation, or with the current one, is converted to the
// complete local address.
func (n *Node) refer(pid actors.PID) *reference {
	if pid.Address == n.self.Address && (pid.Incarnation == 0 || pid.Incarnation == n.self.Incarnation) {
		pid.Incarnation = n.self.Incarnation
		return &reference{pid: pid, proto: actor.NewPID(n.text, actors.EscapeName(pid.Name))}
	}
	return &reference{pid: pid, proto: actor.NewPID(addressText(pid), actors.EscapeName(pid.Name)), foreign: true}
}

// A cache is pruned when it has doubled, but not below minReferences. maxReferences limits that of an actor that communicates
// with very many others.
const minReferences, maxReferences = 64, 1024

// references caches the addresses used by one actor or adapter. It is not safe for concurrent use.
type references struct {
	node  *Node
	last  *reference // the last result, since actors often send several messages to the same receiver
	known map[actors.PID]*reference
	limit int // the size at which known is pruned
}

func (r *references) find(pid actors.PID) *reference {
	if r.last != nil && r.last.pid == pid {
		return r.last
	}
	found, ok := r.known[pid]
	if !ok {
		if len(r.known) >= r.limit {
			r.prune()
		}
		found = r.node.refer(pid)
		r.known[pid] = found
	}
	r.last = found
	return found
}

// prune keeps only the addresses of other nodes and those with the mailbox of a running actor, so that no ended actor or
// answered question stays in memory. Other addresses that are still in use, such as those of adapters, are created again.
func (r *references) prune() {
	if r.known == nil || len(r.known) >= maxReferences {
		r.known = map[actors.PID]*reference{}
	}
	maps.DeleteFunc(r.known, func(_ actors.PID, known *reference) bool {
		box := known.mailbox.Load()
		return !known.foreign && (box == nil || box.shell.ended.Load())
	})
	r.limit = min(max(2*len(r.known), minReferences), maxReferences)
}

// deliver sends a message.
func (n *Node) deliver(from, to *reference, msg actors.Message) {
	if to.foreign {
		n.system.Root.Send(to.proto, &actor.MessageEnvelope{Message: msg, Sender: from.proto})
		return
	}
	if box := n.mailboxOf(to); box != nil {
		box.post(from, msg)
		return
	}
	n.system.Root.Send(to.proto, &envelope{from: from, msg: msg})
}

// mailboxOf returns an actor's mailbox for direct delivery, which avoids protoactor's overhead and an allocation per
// message. It returns nil for adapters, for terminated actors and for actors that are being spawned; protoactor's
// registry handles these. Since the name may be used by a new actor, it is looked up again after 1, 2, 4, 8… misses.
func (n *Node) mailboxOf(to *reference) *mailbox {
	if box := to.mailbox.Load(); box != nil && !box.shell.unnamed.Load() {
		return box
	}
	if misses := to.misses.Add(1); misses&(misses-1) != 0 {
		return nil
	}
	s := n.find(to.pid.Name)
	if s == nil {
		return nil
	}
	to.mailbox.Store(&s.mailbox)
	return &s.mailbox
}

// open extracts the sender and the message from data received by an actor, an adapter or a question. ok is false for
// other data.
func open(message any) (from *reference, msg actors.Message, ok bool) {
	switch message := message.(type) {
	case *envelope:
		return message.from, message.msg, true
	case *actor.MessageEnvelope:
		msg, ok := message.Message.(actors.Message)
		if message.Sender != nil {
			from = fromProto(message.Sender)
		}
		return from, msg, ok
	}
	return nil, nil, false
}

func (r *reference) address() actors.PID {
	if r == nil {
		return actors.PID{}
	}
	return r.pid
}
