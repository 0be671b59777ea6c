package protoactor

import (
	"errors"
	"fmt"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/local"
)

// Link connects one spawned actor, and those that it passes PIDs to, with Troupe's actors. It ends with that actor.
type Link struct {
	system  *actor.ActorSystem
	address string

	// These fields are set before the actor starts.
	messenger   live.Child
	guard, root *actor.PID

	mu       sync.Mutex
	closed   bool
	proxies  map[plainKey]*proxy
	watchers map[actors.PID]*actor.PIDSet // by the watched actor
}

// PID returns the PID under which plain actors of this process reach one of Troupe's actors, on any host.
func (l *Link) PID(pid actors.PID) *actor.PID { return actor.NewPID(l.address, pid.Text()) }

// deliver passes a message from one of Troupe's actors to a plain one.
func (l *Link) deliver(to *actor.PID, from actors.PID, msg actors.Message) {
	l.system.Root.RequestWithCustomSender(to, clone(msg), l.PID(from))
}

func clone(msg actors.Message) actors.Message {
	if msg == nil {
		return nil
	}
	return proto.Clone(msg)
}

var errNoProtobuf = errors.New("only protobuf messages can be sent to Troupe's actors")

// send passes a message from a plain actor to one of Troupe's. Without a sender, it comes from the adapter.
func (l *Link) send(to actors.PID, sender *actor.PID, message any) error {
	msg, ok := message.(actors.Message)
	if !ok {
		return errNoProtobuf
	}
	var from actors.Messenger = l.messenger
	if sender != nil && l.keyOf(sender) != l.keyOf(l.root) {
		proxy, err := l.proxyOf(sender)
		if err != nil {
			return err
		}
		from = proxy.messenger
	}
	from.Send(to, clone(msg))
	return nil
}

func (l *Link) watch(watcher *actor.PID, target actors.PID) {
	l.mu.Lock()
	closed := l.closed
	if !closed {
		if l.watchers[target] == nil {
			l.watchers[target] = actor.NewPIDSet()
		}
		l.watchers[target].Add(watcher)
	}
	l.mu.Unlock()
	if closed {
		l.sendSystem(watcher, &actor.Terminated{Who: l.PID(target), Why: actor.TerminatedReason_AddressTerminated})
		return
	}
	l.messenger.Watch(target)
}

func (l *Link) unwatch(watcher *actor.PID, target actors.PID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if watchers := l.watchers[target]; watchers != nil {
		watchers.Remove(watcher)
	}
}

// notifyWatchers ends all watches of plain actors on one of Troupe's.
func (l *Link) notifyWatchers(pid string, why actor.TerminatedReason) {
	target, _ := actors.ParsePID(pid) // The runtime has formatted it.
	l.mu.Lock()
	watchers := l.watchers[target]
	delete(l.watchers, target)
	l.mu.Unlock()
	if watchers == nil {
		return
	}
	for _, watcher := range watchers.Values() {
		l.sendSystem(watcher, &actor.Terminated{Who: l.PID(target), Why: why})
	}
}

func (l *Link) sendSystem(to *actor.PID, message any) {
	process, _ := l.system.ProcessRegistry.Get(to) // the process for dead letters if there is none
	process.SendSystemMessage(to, message)
}

// close ends the proxies, and the watches of actors that outlive the adapter.
func (l *Link) close() {
	l.mu.Lock()
	l.closed = true
	proxies := l.proxies
	l.proxies = nil
	var watched []string
	for target := range l.watchers {
		watched = append(watched, target.Text())
	}
	l.mu.Unlock()
	for _, proxy := range proxies {
		l.release(proxy)
	}
	for _, target := range watched {
		l.notifyWatchers(target, actor.TerminatedReason_AddressTerminated)
	}
}

// troupeActor is the process behind the result of Link.PID.
type troupeActor struct {
	link *Link
	pid  actors.PID
}

// SendUserMessage implements actor.Process. The future of an undeliverable request fails with ErrDeadLetter.
func (t troupeActor) SendUserMessage(pid *actor.PID, envelope any) {
	_, message, sender := actor.UnwrapEnvelope(envelope)
	switch message.(type) {
	case *actor.DeadLetterResponse: // Troupe's actors aren't notified of lost messages.
		return
	case *actor.PoisonPill:
		t.Stop(pid)
		return
	}
	if err := t.link.send(t.pid, sender, message); err != nil {
		t.link.system.Logger().Error("dropping a message", "to", t.pid.String(), "type", fmt.Sprintf("%T", message), "error", err)
		t.link.system.DeadLetter.SendUserMessage(pid, envelope)
	}
}

// SendSystemMessage implements actor.Process.
func (t troupeActor) SendSystemMessage(_ *actor.PID, message any) {
	switch message := message.(type) {
	case *actor.Watch:
		t.link.watch(message.Watcher, t.pid)
	case *actor.Unwatch:
		t.link.unwatch(message.Watcher, t.pid)
	}
}

// Stop implements actor.Process. It affects only actors of this process, which first handle their waiting messages.
func (t troupeActor) Stop(*actor.PID) { t.link.messenger.Send(t.pid, &local.PoisonPill{}) }
