package live

import (
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/panics"
	"github.com/troupe-project/troupe/actors/internal/watches"
	"github.com/troupe-project/troupe/messages/local"
)

// shell connects an actor with protoactor and implements the actor's Context. It remains the same when the actor
// restarts, while the core, its timers and its watches are replaced. Except for the mailbox and the atomic fields,
// everything belongs to the goroutine that currently runs the mailbox.
type shell struct {
	node     *Node
	self     *reference
	kind     actors.Kind
	spec     actors.Spec
	config   actors.Message
	log      zerolog.Logger
	mailbox  mailbox
	counters map[string]*atomic.Int64

	core       actors.Actor
	tape       actors.Tape // of the current life; nil if it is not recorded
	restarts   uint32
	observed   observed
	panics     panics.Recent
	timers     timers
	watching   watches.Targets
	watched    map[string]*shell // the targets that are actors of this node, by name
	watchers   watchers
	references references
	foreign    *reference // the last sender from another node, since the transport reuses the pointer

	// State of the current turn, valid while the core is in Receive.
	proto  actor.Context
	sender *reference
	now    time.Time // zero until it is needed

	stopping  bool
	crashed   bool
	crash     string
	ended     atomic.Bool
	dismissed atomic.Bool // it was told to stop
	unnamed   atomic.Bool // its name is free, or belongs to its successor
	successor *shell      // protected by the node's lock
	done      chan struct{}
	parent    *shell // nil for actors spawned by the node
}

func newShell(n *Node, name string, kind actors.Kind, spec actors.Spec, config actors.Message) (*shell, error) {
	if err := actors.ValidateName(name); err != nil {
		return nil, fmt.Errorf("spawn: %w", err)
	}
	s := &shell{
		node:   n,
		self:   n.refer(n.PID(name)),
		kind:   kind,
		spec:   spec,
		config: config,
		log:    n.config.Log.With().Str("actor", name).Logger(),
		done:   make(chan struct{}),
	}
	s.references.node = n
	s.mailbox.shell = s
	s.self.mailbox.Store(&s.mailbox)
	return s, nil
}

// start creates protoactor's actor for the shell. It has an internal name that is never used again, and that no other
// node can address. The actor's own name belongs to its process.
func (s *shell) start(parent actor.SpawnerContext) {
	props := actor.PropsFromProducer(func() actor.Actor { return s },
		actor.WithMailbox(func() actor.Mailbox { return &s.mailbox }),
		actor.WithSupervisor(supervision))
	if _, err := parent.SpawnNamed(props, "@"+s.node.system.ProcessRegistry.NextId()); err != nil {
		panic(err) // the name is unique
	}
}

// stop stops the actor after its current message.
func (s *shell) stop() {
	s.dismissed.Store(true)
	s.mailbox.PostSystemMessage(&actor.Stop{})
}

// process is the entry for an actor's name in protoactor's registry.
type process struct{ shell *shell }

// current returns the process that has taken over the name, or that for dead letters; nil if the name is still the
// actor's. PIDs cache their process, so they can refer to a former one.
func (p process) current() actor.Process {
	if !p.shell.unnamed.Load() {
		return nil
	}
	current, _ := p.shell.node.system.ProcessRegistry.GetLocal(p.shell.self.proto.Id)
	return current
}

func (p process) SendUserMessage(pid *actor.PID, message any) {
	if current := p.current(); current != nil {
		current.SendUserMessage(pid, message)
		return
	}
	p.shell.mailbox.PostUserMessage(message)
}

func (p process) SendSystemMessage(pid *actor.PID, message any) {
	if current := p.current(); current != nil {
		current.SendSystemMessage(pid, message)
		return
	}
	p.shell.mailbox.PostSystemMessage(message)
}

func (p process) Stop(pid *actor.PID) {
	if current := p.current(); current != nil {
		current.Stop(pid)
		return
	}
	p.shell.stop()
}

// Receive is called by protoactor. Frequent cases come first.
func (s *shell) Receive(ctx actor.Context) {
	s.proto = ctx
	switch message := ctx.Message().(type) {
	case *envelope:
		from, msg, about := message.from, message.msg, message.about
		*message = envelope{} // the mailbox reuses its envelope, which would otherwise keep the last message in memory
		if from != nil || !s.isOutdated(msg, about) {
			s.receive(from, msg)
		}
	case *timer:
		if s.timers.take(message) {
			if late := s.node.config.Late; late != nil {
				late(message.msg, time.Since(message.due))
			}
			s.handle(nil, message.id, message.msg)
		}
	case *actor.Started:
		s.begin()
	case *actor.Terminated:
		// This also reports the end of children that aren't watched. Watched children have already sent their own
		// notification.
		if message.Why == actor.TerminatedReason_NotFound {
			// Placed after messages that the terminated actor may have sent.
			s.mailbox.PostUserMessage(&envelope{msg: terminated(fromProto(message.Who).pid, watches.NoSuchActor)})
		}
	case *actor.Restarting:
		s.discard()
	case *actor.Stopping:
		s.stopping = true
		s.discard()
	case *actor.Stopped:
		s.end()
	case *actor.DeadLetterResponse:
		// protoactor returns undeliverable messages. According to the contract, senders are not notified.
	case actors.Message:
		// From another node: protoactor has removed the envelope.
		s.receiveForeign(ctx.Sender(), message)
	}
	s.proto = nil
}

func (s *shell) receiveForeign(sender *actor.PID, msg actors.Message) {
	if sender == nil {
		s.receive(nil, msg)
		return
	}
	if s.foreign == nil || s.foreign.proto != sender {
		s.foreign = fromProto(sender)
	}
	s.receive(s.foreign, msg)
}

// receive starts a turn unless the actor is stopping, or the message is a notification that it doesn't wait for.
func (s *shell) receive(from *reference, msg actors.Message) {
	if s.stopping {
		s.node.countUndeliverable(s.self.proto, msg)
		return
	}
	guest, isAdapter := s.core.(*hosted)
	switch {
	case from == nil && isAdapter:
		msg = guest.accept(msg)
	case from == nil:
		msg = s.watching.Accept(msg)
	case from.question != nil:
		from.question.received.Store(true)
	}
	if msg != nil {
		s.handle(from, 0, msg)
	}
}

// handle starts a turn, unless the message is a poison pill.
func (s *shell) handle(from *reference, timer actors.Timer, msg actors.Message) {
	if _, poisoned := msg.(*local.PoisonPill); !poisoned {
		s.turn(from, timer, msg)
	} else if guest, isAdapter := s.core.(*hosted); !isAdapter || !guest.drain() {
		s.stop()
	}
}

// isOutdated reports whether msg is the notification about an earlier actor with the name of a watched one.
func (s *shell) isOutdated(msg actors.Message, about *shell) bool {
	notice, ok := msg.(*local.ActorTerminated)
	if !ok {
		return false
	}
	pid, _ := actors.ParsePID(notice.Pid)
	target := s.watched[pid.Name]
	if target == nil || target.self.pid != pid {
		return false
	}
	if target == about {
		delete(s.watched, pid.Name)
	}
	return target != about
}

// turn lets the core handle one message. A panic is logged, evaluated and passed to protoactor.
func (s *shell) turn(from *reference, timer actors.Timer, msg actors.Message) {
	s.sender = from
	s.now = time.Time{}
	defer func() {
		if cause := recover(); cause != nil {
			s.log.Error().Str("panic", fmt.Sprint(cause)).Type("handling", msg).Bytes("stack", debug.Stack()).Msg("actor panicked")
			if s.tape != nil {
				s.tape.TurnEnded(fmt.Sprint(cause))
			}
			panic(s.decide(cause))
		}
	}()
	s.observe(msg)
	if s.spec.Measure != nil {
		if report := s.spec.Measure(msg); report != nil {
			defer func(begin time.Time) { report(time.Since(begin)) }(time.Now())
		}
	}
	if s.tape == nil {
		s.core.Receive(s, msg)
		return
	}
	s.tape.Received(from.address(), timer, s.Now(), forTape(from.address(), msg))
	s.core.Receive(s, msg)
	s.tape.TurnEnded("")
}

// begin starts a life: the first one, or a new one after a panic.
func (s *shell) begin() {
	restarts := s.restarts
	s.restarts++
	s.observed.restarts.Store(restarts)
	defer func() {
		if cause := recover(); cause != nil {
			if decided, ok := cause.(*failure); ok {
				panic(decided)
			}
			s.log.Error().Str("panic", fmt.Sprint(cause)).Bytes("stack", debug.Stack()).Msg("can't create the actor")
			panic(s.decide(cause))
		}
	}()
	if s.spec.Adapter != nil {
		s.core = newHosted(s)
	} else {
		s.core = s.spec.New(s.config)
	}
	if recorder := s.node.config.Recorder; recorder != nil && s.spec.Adapter == nil {
		s.tape = recorder.Record(actors.Life{
			Self: s.self.pid, Kind: s.kind, Config: s.config, Restarts: restarts, Actor: s.core,
		})
	}
	s.turn(nil, 0, &local.Started{Restarts: restarts})
}

// discard releases everything that belongs to the current life.
func (s *shell) discard() {
	s.timers.clear()
	for pid := range s.watching {
		s.node.unwatch(s.self, s.references.find(pid))
	}
	clear(s.watching)
	clear(s.watched)
	if guest, ok := s.core.(*hosted); ok {
		guest.end()
	}
	if s.tape != nil {
		s.tape.Ended()
		s.tape = nil
	}
	s.observed.tap, s.observed.permanent = nil, nil
}

// end releases the resources of a terminated actor. The shell itself stays in memory while others have its address in their caches.
func (s *shell) end() {
	s.ended.Store(true)
	s.core, s.config, s.sender, s.references = nil, nil, nil, references{node: s.node}
	s.node.leave(s)
	s.watchers.tell(s.node, s.notice(), s)
	close(s.done)
}

func (s *shell) notice() *local.ActorTerminated {
	return &local.ActorTerminated{Pid: s.self.pid.Text(), Crashed: s.crashed, Reason: s.crash}
}
