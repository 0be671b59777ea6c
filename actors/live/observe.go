package live

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// NodeOf returns the node of a messenger. It panics if the messenger belongs to another runtime.
func NodeOf(messenger actors.Messenger) *Node { return messenger.(interface{ owner() *Node }).owner() }

// Status describes a running actor.
type Status struct {
	PID      actors.PID
	Parent   actors.PID // zero for actors that the node has spawned
	Kind     actors.Kind
	Policy   actors.Policy
	Restarts uint32
	Mailbox  MailboxStats
	// Handled counts the messages of all lives, including the one that the actor is handling.
	Handled uint64
}

// Actors returns the node's actors in any order. It sends no messages, so it also returns while an actor is stuck.
func (n *Node) Actors() []Status {
	n.mu.Lock()
	shells := slices.Collect(maps.Values(n.shells))
	n.mu.Unlock()
	all := make([]Status, len(shells))
	for i, s := range shells {
		all[i] = Status{
			PID: s.self.pid, Kind: s.kind, Policy: s.spec.OnPanic,
			Restarts: s.observed.restarts.Load(), Mailbox: s.mailbox.stats(), Handled: s.observed.handled.Load(),
		}
		if s.parent != nil {
			all[i].Parent = s.parent.self.pid
		}
	}
	return all
}

// Tap temporarily records the actors of a running node. It is called between two turns of an actor, and returns the tape
// for the following ones. That tape must pass all calls on to permanent, the tape of Config.Recorder, unless it is nil.
// begun reports whether the life has already received a message.
type Tap func(life actors.Life, begun bool, permanent actors.Tape) actors.Tape

// SetTap replaces the node's tap; nil removes it. Each actor switches before its next turn.
func (n *Node) SetTap(tap Tap) {
	if tap == nil {
		n.tap.Store(nil)
		return
	}
	n.tap.Store(&tap)
}

// Diversion selects messages that don't enter the mailbox of their receiver. It returns nil for all others. Both functions run on the
// goroutine of the sender, so they must be fast. reply can be called at any time, and sends from the PID of the receiver.
type Diversion func(msg actors.Message) (handle func(reply func(actors.Message)))

// Divert sets the diversion for the actors that the node spawns afterwards, without their children.
func (n *Node) Divert(diversion Diversion) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.diversion = diversion
}

// diverts applies the diversion to the arguments of post.
func (m *mailbox) diverts(from *reference, message any) bool {
	msg, ok := actor.UnwrapEnvelopeMessage(message).(actors.Message) // Unlike open, it allocates nothing.
	if mail, isLocal := message.(*envelope); isLocal {
		msg, ok = mail.msg, true
	}
	if !ok {
		return false
	}
	handle := m.diversion(msg)
	if handle == nil {
		return false
	}
	if from == nil {
		from, _, _ = open(message)
	}
	if from != nil {
		handle(func(reply actors.Message) { m.shell.node.deliver(m.shell.self, from, reply) })
	}
	return true
}

// observed is the part of a shell that Actors and taps need.
type observed struct {
	handled  atomic.Uint64
	restarts atomic.Uint32

	tap       *Tap        // the origin of the shell's tape; nil: Config.Recorder
	permanent actors.Tape // valid while there is a tap
}

// observe precedes each turn. It is all that observation costs without an observer.
func (s *shell) observe(msg actors.Message) {
	s.observed.handled.Add(1)
	if s.node.tap.Load() != s.observed.tap && s.spec.Adapter == nil {
		s.switchTap(msg)
	}
}

func (s *shell) switchTap(next actors.Message) {
	o := &s.observed
	if o.tap == nil {
		o.permanent = s.tape
	}
	s.tape = o.permanent
	if o.tap = s.node.tap.Load(); o.tap != nil {
		_, starts := next.(*local.Started)
		life := actors.Life{Self: s.self.pid, Kind: s.kind, Config: s.config, Restarts: o.restarts.Load(), Actor: s.core}
		s.tape = (*o.tap)(life, !starts, o.permanent)
	}
}
