package actors

import (
	"context"
	"errors"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"
)

// Message is any protobuf message. Within a node, messages are passed by pointer. Neither the sender nor a receiver may
// modify a message after it was sent.
type Message = proto.Message

// Actor is the state of an actor and its reaction to messages. Receive is called for one message at a time and must not
// block. The first message is *local.Started.
type Actor interface {
	Receive(ctx Context, msg Message)
}

// Context provides all effects and inputs of an actor. It is valid only during the call of Receive that it was passed
// to.
type Context interface {
	// Self returns the actor's own address.
	Self() PID
	// Sender returns the sender of the message; the zero PID for timers, Started and other messages of the runtime.
	Sender() PID
	// Now returns the time at which the message is handled. It doesn't change during a call of Receive. Between two
	// calls, the host's clock may be set forward or back by hours. Use After to schedule something, which doesn't
	// depend on the clock.
	Now() time.Time

	// Send delivers msg to the actor `to` at most once, and in order for each pair of sender and receiver. The sender
	// is not notified if delivery fails. Watch the receiver, or expect a response and set a timer.
	Send(to PID, msg Message)
	// Reply sends msg to Sender. It has no effect if there is none.
	Reply(msg Message)
	// After delivers msg to this actor after the duration d, unless the timer is canceled or the actor stops before.
	// Timers that are due at almost the same time can fire in any order.
	After(d time.Duration, msg Message) Timer
	// Cancel stops a timer. Its message is not delivered, even if it is already due. Cancelling the zero Timer or one
	// that has fired has no effect.
	Cancel(t Timer)

	// Spawn starts a child actor of a registered kind. The name is any text that is unique within the node, such as
	// "executor-7". A child stops before its parent, and siblings stop in any order.
	//
	// After Stop of a child, its name can be used again at once. Later messages and watches then refer to the new
	// child, which starts when the former one has ended.
	Spawn(name string, kind Kind, config Message) PID
	// Watch requests *local.ActorTerminated when `pid` stops or doesn't exist, and *local.NodeDisconnected when the
	// connection to its node is lost. One of them is sent once and ends the watch. A watch replaces an earlier one of
	// the same PID.
	Watch(pid PID)
	// Unwatch cancels a watch. A notification that was already sent may still arrive.
	Unwatch(pid PID)
	// Stop stops the actor `pid` of this node, which may be Self, after its current message. To let it handle its
	// waiting messages first, send it *local.PoisonPill instead.
	Stop(pid PID)

	// NewID returns a random UUID as text. It is the only source of randomness; see Dice.
	NewID() string

	// Count adds n to the counter with this name in the node's metrics, such as "master/tasks_finished".
	Count(name string, n int64)
	// Log returns the actor's logger. It is never nil, and discards messages outside of the live runtime.
	Log() *zerolog.Logger
}

// Timer identifies a pending After of an actor.
type Timer uint64

// Kind is the name of a type of actor that a runtime can construct. It allows a Spawn to be recorded and replayed.
type Kind string

// Spec determines how actors of a kind are constructed and supervised.
type Spec struct {
	// New constructs the actor from the message that was passed to Spawn. It must not fail or do I/O. The actor becomes
	// active when it receives *local.Started.
	New func(config Message) Actor
	// Adapter, if set, makes this a kind of adapter: the live runtime runs its result, and New constructs the stand-in
	// for simulations. The adapter receives *local.Started first. If it is an io.Closer, it is closed when its life ends.
	Adapter func(config Message) Adapter
	// OnPanic is the supervision policy. The zero value restarts the actor.
	OnPanic Policy
	// Children contains kinds that only this actor and its descendants can spawn. They take precedence over the kinds
	// of the node. Optional.
	Children map[Kind]Spec
	// Measure selects messages whose processing time is measured. It returns the function to call with the duration, or
	// nil. Only the live runtime uses it, because processing times can't be replayed. Optional.
	Measure func(msg Message) func(took time.Duration)
}

// SpecOf returns the Spec of actors with this constructor, whose parameter is the message that is passed to Spawn.
func SpecOf[C Message, A Actor](onPanic Policy, create func(config C) A) Spec {
	return Spec{OnPanic: onPanic, New: func(config Message) Actor { return create(config.(C)) }}
}

// Policy determines what happens to an actor that panicked. The message that it was handling is lost in any case.
type Policy int

const (
	// Restart replaces the actor by a new one from Spec.New with the same PID, and increments Started.restarts. Timers
	// and children of the old actor are removed. An actor that panics more than ten times within ten seconds is
	// stopped, as with StopActor.
	Restart Policy = iota
	// StopActor stops the actor. Its watchers receive ActorTerminated.
	StopActor
	// EndProcess stops the whole node, because a failover is safer than a guessed state.
	EndProcess
	// RestartWithBackoff is like Restart, but waits first, and never stops the actor. The delay is one second, and doubles
	// with each other panic in the last five minutes, up to 32 seconds. Meanwhile, messages wait in the mailbox.
	RestartWithBackoff
)

// Adapter does blocking work for actors. Receive is called for one message at a time, in order, in the adapter's own
// goroutine. It may block, and may start goroutines that respond later through the Messenger. Meanwhile other messages
// are queued.
type Adapter interface {
	Receive(messenger Messenger, from PID, msg Message)
}

// Messenger connects code that is not an actor to the actors, such as HTTP handlers, command line tools and tests. Its
// methods can be called concurrently.
type Messenger interface {
	// Self returns the address of the messenger's adapter, which receives responses to sent messages.
	Self() PID
	// Send sends msg from Self.
	Send(to PID, msg Message)
	// Ask sends msg and waits for the first response, or until ctx ends. It returns ErrNoSuchActor if the receiver
	// doesn't exist, or stops before it responds. A restart counts as a stop only for an actor of this node.
	Ask(ctx context.Context, to PID, msg Message) (Message, error)
	// Watch makes this adapter receive *local.ActorTerminated or *local.NodeDisconnected, like Context.Watch.
	Watch(pid PID)
	// Open starts another adapter in this node with its own name, for example one for each HTTP stream.
	Open(name string, adapter Adapter) (Messenger, error)
	// Close stops the adapter. Its watchers receive ActorTerminated, and queued messages are discarded.
	Close()
}

var (
	// ErrNoSuchActor means that the receiver of a request doesn't exist, or stopped before it responded.
	ErrNoSuchActor = errors.New("no such actor")
	// ErrNameTaken means that an actor or adapter with this name already runs in the node.
	ErrNameTaken = errors.New("actor name is taken")
	// ErrInvalidPID means that a text doesn't have the form name@host:port[#incarnation].
	ErrInvalidPID = errors.New("invalid PID")
)

// shortestPause is the time in which the fastest services start.
const shortestPause = 50 * time.Millisecond

// StartPause returns the delay before the next check of a service that began to start at `since`. It grows with the
// elapsed time, so the total wait is at most twice the service's startup time.
func StartPause(since, interval time.Duration) time.Duration {
	return min(interval, max(since, shortestPause))
}
