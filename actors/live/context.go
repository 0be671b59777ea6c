package live

import (
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

var _ actors.Context = (*shell)(nil)

func (s *shell) Self() actors.PID { return s.self.pid }

func (s *shell) Sender() actors.PID { return s.sender.address() }

// Now reads the clock at most once per turn, on demand. UTC also removes the monotonic part: recordings contain neither
// that nor the time zone, and the actor must get the same value in a replay.
func (s *shell) Now() time.Time {
	if s.now.IsZero() {
		s.now = time.Now().UTC()
	}
	return s.now
}

func (s *shell) Send(to actors.PID, msg actors.Message) {
	if s.sender != nil && s.sender.pid == to {
		s.send(s.sender, msg)
		return
	}
	s.send(s.references.find(to), msg)
}

func (s *shell) Reply(msg actors.Message) {
	if s.sender != nil {
		s.send(s.sender, msg)
	}
}

func (s *shell) send(to *reference, msg actors.Message) {
	if s.tape != nil {
		s.tape.Sent(to.pid, forTape(to.pid, msg))
	}
	s.node.deliver(s.self, to, msg)
}

func (s *shell) After(d time.Duration, msg actors.Message) actors.Timer {
	id := s.timers.set(&s.mailbox, d, msg)
	if s.tape != nil {
		s.tape.TimerSet(id, d, msg)
	}
	return id
}

func (s *shell) Cancel(t actors.Timer) {
	if s.tape != nil {
		s.tape.TimerCancelled(t)
	}
	s.timers.cancel(t)
}

// Spawn panics if the kind is unknown or the name is in use, since both are errors in the calling actor.
func (s *shell) Spawn(name string, kind actors.Kind, config actors.Message) actors.PID {
	child, err := s.newChild(name, kind, config)
	if err != nil {
		panic(err)
	}
	if s.tape != nil {
		s.tape.ChildSpawned(child.self.pid, kind, config)
	}
	child.parent = s
	if err := s.node.enter(child); err != nil {
		panic(err)
	}
	child.start(s.proto)
	return child.self.pid
}

func (s *shell) newChild(name string, kind actors.Kind, config actors.Message) (*shell, error) {
	for ancestor := s; ancestor != nil; ancestor = ancestor.parent {
		if spec, ok := ancestor.spec.Children[kind]; ok {
			return newShell(s.node, name, kind, spec, config)
		}
	}
	return s.node.newShell(name, kind, config)
}

func (s *shell) Watch(pid actors.PID) {
	if s.tape != nil {
		s.tape.Watched(pid)
	}
	target := s.references.find(pid)
	s.watching.Add(target.pid, pid)
	if !target.foreign {
		if neighbor := s.node.find(pid.Name); neighbor != nil {
			s.watchNeighbor(neighbor)
			return
		}
		delete(s.watched, pid.Name)
	}
	s.node.watch(s.self, target)
}

// watchNeighbor watches an actor of this node, and notes which one it is: its name may pass to a successor.
func (s *shell) watchNeighbor(target *shell) {
	if s.watched == nil {
		s.watched = map[string]*shell{}
	}
	s.watched[target.self.pid.Name] = target
	target.mailbox.PostSystemMessage(&actor.Watch{Watcher: s.self.proto})
}

func (s *shell) Unwatch(pid actors.PID) {
	if s.tape != nil {
		s.tape.Unwatched(pid)
	}
	target := s.references.find(pid)
	delete(s.watching, target.pid)
	if !target.foreign {
		delete(s.watched, pid.Name)
	}
	s.node.unwatch(s.self, target)
}

func (s *shell) Stop(pid actors.PID) {
	if s.tape != nil {
		s.tape.Stopped(pid)
	}
	target := s.references.find(pid)
	if target.foreign {
		s.log.Warn().Stringer("target", pid).Msg("an actor can only stop actors on its own node")
		return
	}
	if target.pid == s.self.pid { // The name may already belong to a successor.
		s.stop()
		return
	}
	s.proto.Stop(target.proto)
}

func (s *shell) NewID() string {
	id := uuid.NewString()
	if s.tape != nil {
		s.tape.IDDrawn(id)
	}
	return id
}

func (s *shell) Count(name string, n int64) {
	counter, ok := s.counters[name]
	if !ok {
		if s.counters == nil {
			s.counters = map[string]*atomic.Int64{}
		}
		counter = s.node.counter(name)
		s.counters[name] = counter
	}
	counter.Add(n)
	if s.tape != nil {
		s.tape.Counted(name, n)
	}
}

func (s *shell) Log() *zerolog.Logger { return &s.log }

// timer is a pending After. When it is due, it is also the message in the mailbox.
type timer struct {
	id    actors.Timer
	msg   actors.Message
	clock *time.Timer
	due   time.Time
}

// timers contains the timers of one life of an actor.
type timers struct {
	last    actors.Timer
	pending map[actors.Timer]*timer
}

func (ts *timers) set(box *mailbox, d time.Duration, msg actors.Message) actors.Timer {
	if ts.pending == nil {
		ts.pending = map[actors.Timer]*timer{}
	}
	ts.last++
	t := &timer{id: ts.last, msg: msg, due: time.Now().Add(d)}
	ts.pending[t.id] = t
	t.clock = time.AfterFunc(d, func() { box.PostUserMessage(t) })
	return t.id
}

func (ts *timers) cancel(id actors.Timer) {
	if t, ok := ts.pending[id]; ok {
		t.clock.Stop()
		delete(ts.pending, id)
	}
}

// take reports whether a due timer is still valid. It may have been canceled, or belong to an earlier life, while its
// message was in the mailbox.
func (ts *timers) take(t *timer) bool {
	if ts.pending[t.id] != t {
		return false
	}
	delete(ts.pending, t.id)
	return true
}

// clear cancels all timers. IDs start again, as for a new actor in a replay.
func (ts *timers) clear() {
	for _, t := range ts.pending {
		t.clock.Stop()
	}
	*ts = timers{}
}

// protoactor's notifications don't contain the reason of an actor's end, and can overtake earlier messages from the
// actor. Watches are therefore requested with protoactor's system messages Watch and Unwatch, which the transport
// supports too, but are stored and answered here. The notification is a normal message after all others from the actor.

// watchers contains the receivers of the notification when an actor or adapter ends.
type watchers map[watcherKey]*actor.PID

type watcherKey struct{ address, name string }

func (w *watchers) add(pid *actor.PID) {
	if *w == nil {
		*w = watchers{}
	}
	(*w)[watcherKey{pid.Address, pid.Id}] = pid
}

func (w watchers) remove(pid *actor.PID) { delete(w, watcherKey{pid.Address, pid.Id}) }

// tell notifies all watchers and removes them. about is nil for an adapter without a shell.
func (w watchers) tell(n *Node, notice *local.ActorTerminated, about *shell) {
	for _, watcher := range w {
		n.notify(watcher, notice, about)
	}
	clear(w)
}

// notify sends a notification from the runtime, without a sender. For watchers on another node, the transport uses a
// separate type of frame.
func (n *Node) notify(watcher *actor.PID, notice *local.ActorTerminated, about *shell) {
	if watcher.Address != n.text {
		n.system.Root.Send(watcher, &actor.MessageEnvelope{Message: notice})
		return
	}
	n.system.Root.Send(watcher, &envelope{msg: notice, about: about})
}

func terminated(pid actors.PID, reason string) *local.ActorTerminated {
	return &local.ActorTerminated{Pid: pid.Text(), Reason: reason}
}

func (n *Node) watch(watcher, target *reference) {
	n.sendSystem(target, &actor.Watch{Watcher: watcher.proto})
}

func (n *Node) unwatch(watcher, target *reference) {
	n.sendSystem(target, &actor.Unwatch{Watcher: watcher.proto})
}

// sendSystem looks up the process itself, since protoactor has no public API for sending system messages.
func (n *Node) sendSystem(to *reference, message any) {
	process, _ := n.system.ProcessRegistry.Get(to.proto) // the dead-letter process if there is none
	process.SendSystemMessage(to.proto, message)
}
