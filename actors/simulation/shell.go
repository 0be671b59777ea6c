package simulation

import (
	"runtime/debug"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/panics"
	"github.com/troupe-project/troupe/actors/internal/watches"
	"github.com/troupe-project/troupe/messages/local"
)

// shell is an actor of a node and implements its Context. It remains the same when the actor restarts, while the core,
// its timers and its watches are replaced.
//
// The fields needed in every turn come first. In a large cluster, an actor's data is usually not in the CPU cache, so
// turns spend most of their time waiting for memory.
type shell struct {
	world    *World
	node     *Node
	mailbox  mailbox
	life     uint32 // incremented by each restart, since timers belong to one life
	queued   bool   // the actor has waiting messages and is in the ready list
	begun    bool
	stopping bool
	delayed  bool // the actor waits for its restart
	ended    bool
	core     actors.Actor
	tape     actors.Tape // of the current life
	sender   *shell      // of the current message
	pid      actors.PID
	watching watches.Targets

	kind     actors.Kind
	spec     actors.Spec
	config   actors.Message
	parent   *shell
	children []*shell // in spawn order
	watchers []*shell // on this node, in the order of their requests
	restarts uint32
	panics   panics.Recent
	crashed  bool
	crash    string
}

// letter is an element of a mailbox: a message, a due timer, or a message from the runtime, without a sender.
type letter struct {
	from  *shell
	timer actors.Timer
	msg   actors.Message
}

// mailbox is a ring buffer of letters.
type mailbox struct {
	ring  []letter // its size is a power of two
	first int
	count int
}

func (m *mailbox) push(l letter) {
	if m.count == len(m.ring) {
		grown := make([]letter, max(4, 2*len(m.ring)))
		for i := range m.count {
			grown[i] = m.ring[(m.first+i)&(len(m.ring)-1)]
		}
		m.ring, m.first = grown, 0
	}
	m.ring[(m.first+m.count)&(len(m.ring)-1)] = l
	m.count++
}

// keptLetters is the maximum buffer size that an empty mailbox keeps.
const keptLetters = 256

func (m *mailbox) pop() letter {
	l := m.ring[m.first]
	m.ring[m.first] = letter{}
	m.first = (m.first + 1) & (len(m.ring) - 1)
	if m.count--; m.count == 0 {
		if m.first = 0; len(m.ring) > keptLetters {
			*m = mailbox{}
		}
	}
	return l
}

// post adds a letter to the mailbox. If the actor has ended, it counts as a dead letter.
func (s *shell) post(l letter) {
	if s.ended {
		s.world.loseLetter(s.node, l)
		return
	}
	s.mailbox.push(l)
	s.wake()
}

func (s *shell) wake() {
	if !s.queued {
		s.queued = true
		s.world.ready.add(s)
	}
}

// act executes one turn.
func (s *shell) act() {
	if s.ended {
		return
	}
	if s.node.frozen {
		s.node.parked = append(s.node.parked, s)
		return
	}
	s.queued = false
	switch {
	case s.stopping:
		s.end()
		return
	case s.delayed:
		return
	case !s.begun:
		s.begin()
	case s.mailbox.count > 0:
		s.handle(s.mailbox.pop())
	}
	if !s.ended && (s.stopping || !s.begun || s.mailbox.count > 0) {
		s.wake()
	}
}

// handle starts a turn unless the letter is a canceled timer, or a notification that the actor doesn't wait for.
func (s *shell) handle(l letter) {
	switch {
	case l.timer != 0:
		if !s.takeTimer(l.timer) {
			return
		}
	case l.from == nil:
		if l.msg = s.watching.Accept(l.msg); l.msg == nil {
			return
		}
	}
	if _, poisoned := l.msg.(*local.PoisonPill); poisoned {
		s.stopping = true
		return
	}
	s.receive(l)
}

// takeTimer frees the slot of a due timer, and reports whether the timer is still valid.
func (s *shell) takeTimer(t actors.Timer) bool {
	slot, e := s.world.events.find(t)
	stands := e.who == s && e.life == s.life
	s.world.events.release(slot)
	return stands
}

// receive lets the core handle one message.
func (s *shell) receive(l letter) {
	s.sender = l.from
	defer s.supervise()
	s.tape.Received(l.from.address(), l.timer, s.Now(), l.msg)
	s.core.Receive(s, l.msg)
	s.step()
	s.tape.TurnEnded("")
}

// begin starts a life: the first one, or a new one after a panic.
func (s *shell) begin() {
	s.begun = true
	restarts := s.restarts
	s.restarts++
	if !s.construct() {
		return
	}
	if recorder := s.world.recorder; recorder != nil {
		tape := recorder.Record(actors.Life{Self: s.pid, Kind: s.kind, Config: s.config, Restarts: restarts, Actor: s.core})
		if tape != nil {
			s.tape = tape
		}
	}
	s.receive(letter{msg: &local.Started{Restarts: restarts}})
}

// construct returns false if the constructor panicked. This is handled like any other panic.
func (s *shell) construct() (done bool) {
	defer func() {
		if cause := recover(); cause != nil {
			s.fail(cause, debug.Stack())
		}
	}()
	s.core = s.spec.New(s.config)
	return true
}

// discard releases everything that belongs to the current life. The children are stopped in reverse spawn order.
func (s *shell) discard() {
	s.life++
	for _, target := range inOrder(s.watching) {
		s.node.unwatch(s, target)
	}
	clear(s.watching)
	s.tape.Ended()
	s.tape = actors.Silence{}
	for len(s.children) > 0 {
		s.children[len(s.children)-1].end()
	}
}

// end stops the actor and notifies its watchers.
func (s *shell) end() {
	s.discard()
	s.vanish()
	s.node.forget(s)
	s.tellWatchers()
}

// vanish ends the actor without notifications.
func (s *shell) vanish() {
	s.ended = true
	s.core, s.sender = nil, nil
	for s.mailbox.count > 0 {
		s.world.loseLetter(s.node, s.mailbox.pop())
	}
}

// address returns the address of a sender, which can be nil.
func (s *shell) address() actors.PID {
	if s == nil {
		return actors.PID{}
	}
	return s.pid
}

// loseLetter counts an undeliverable letter, and frees the slot of a timer.
func (w *World) loseLetter(n *Node, l letter) {
	if l.timer != 0 {
		if slot, e := w.events.find(l.timer); e != nil {
			w.events.release(slot)
		}
		return
	}
	if l.from != nil {
		n.deadLetters++
	}
}
