package transport

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// destination is the protoactor process for the PIDs of one address on another node. Protoactor caches it in the PID,
// so the route that it has found remains cached as long as the PID.
type destination struct {
	t           *Transport
	address     string
	incarnation uint64
	found       atomic.Pointer[route]
}

var _ actor.Process = (*destination)(nil)

// resolve is called by protoactor for addresses of other nodes.
func (t *Transport) resolve(pid *actor.PID) (actor.Process, bool) {
	address, incarnation, ok := splitAddress(pid.Address)
	if !ok || t.config.OnlyLeaders && t.dialerFor(address, false) == nil {
		return nil, false
	}
	return &destination{t: t, address: address, incarnation: incarnation}, true
}

// SendUserMessage is called by protoactor.
func (d *destination) SendUserMessage(pid *actor.PID, message any) { d.send(pid, message) }

// SendSystemMessage is called by protoactor and by actors that watch.
func (d *destination) SendSystemMessage(pid *actor.PID, message any) { d.send(pid, message) }

// Stop only logs a warning: actors of other nodes can't be stopped.
func (d *destination) Stop(pid *actor.PID) {
	d.t.log.Warn().Str("actor", pid.Id).Str("address", pid.Address).Msg("can't stop an actor of another node")
}

func (d *destination) send(pid *actor.PID, message any) {
	m := mail{pid: pid, incarnation: d.incarnation, message: message}
	if r := d.found.Load(); r != nil && (*r).standing() {
		(*r).dispatch(pid, message)
		return
	}
	isShared := d.t.config.Mesh != nil && !listens(d.address) // Clients have the same address.
	if d.address == d.t.self.Address && d.incarnation != d.t.self.Incarnation && !isShared {
		d.t.undeliverable(m, true, "the node has been restarted")
		return
	}
	if r := d.route(m); r != nil {
		d.found.Store(&r)
		r.dispatch(pid, message)
	}
}

// route returns the route for this and later messages. If there is none, it passes the message to a dialer, or drops it.
func (d *destination) route(m mail) route {
	isMesh := d.t.config.Mesh != nil
	if !isMesh || !listens(d.address) { // In a mesh, earlier messages can wait in the dialer although a stream exists.
		if r := d.t.routeTo(m.pid.Address); r != nil {
			return r
		}
	}
	for {
		dialer := d.t.dialerFor(d.address, isMesh || d.incarnation == 0)
		if dialer == nil {
			d.t.undeliverable(m, false, "not connected")
			return nil
		}
		if r, err := dialer.send(m); err == nil {
			return r
		}
	}
}

// undeliverable handles a message that can't be sent: it publishes a dead letter, or responds to a watch. gone means
// that the actor is known to have terminated, and isn't just unreachable.
func (t *Transport) undeliverable(m mail, gone bool, reason string) {
	switch message := m.message.(type) {
	case *actor.MessageEnvelope:
		if t.config.Mesh != nil && message.Sender != nil {
			t.dropped.Warn().Str("to", m.pid.Id+"@"+m.pid.Address).Str("reason", reason).Msg("dropped a message for another node")
		}
		t.deadLetter(m.pid, message.Message)
	case *actor.Watch:
		pid := m.pid.Id + "@" + m.pid.Address
		if gone {
			t.notify(message.Watcher.Id, &local.ActorTerminated{Pid: pid, Reason: reason})
			return
		}
		t.notify(message.Watcher.Id, &local.NodeDisconnected{Pid: pid, Reason: reason})
	}
}

// deadLetter publishes a message as a dead letter, so that the node counts it. It omits the sender, because
// protoactor would send a response.
func (t *Transport) deadLetter(pid *actor.PID, message any) {
	switch message.(type) {
	case *local.ActorTerminated, *local.NodeDisconnected, *actor.DeadLetterResponse:
		return // losing a notification for a disconnected node is harmless
	}
	t.system.EventStream.Publish(&actor.DeadLetterEvent{PID: pid, Message: message})
}

// unsendable drops a message that can't be sent between nodes. This is a bug in the sender.
func (t *Transport) unsendable(to *actor.PID, message proto.Message, cause error) {
	if _, answer := message.(*actor.DeadLetterResponse); answer {
		return // protoactor responds to senders of dead letters, but not between nodes
	}
	t.count("transport/messages_unsendable", 1)
	t.log.Error().Str("to", to.Id).Str("address", to.Address).Err(cause).Msg("can't send a message to another node")
	t.deadLetter(to, message)
}

// notify sends a notification to an actor of this node on behalf of the runtime.
func (t *Transport) notify(name string, notice proto.Message) {
	if process, ok := t.system.ProcessRegistry.GetLocal(name); ok {
		process.SendUserMessage(nil, &actor.MessageEnvelope{Message: notice})
	}
}

// sendSystem sends a system message to an actor of this node. If there is no such actor, protoactor responds.
func (t *Transport) sendSystem(name string, message any) {
	pid := actor.NewPID(t.text, name)
	process, _ := t.system.ProcessRegistry.Get(pid)
	process.SendSystemMessage(pid, message)
}
