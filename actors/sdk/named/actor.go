package named

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// Limits in bytes.
const (
	maxName    = 1024
	maxState   = 1 << 20
	maxMessage = 4 << 20
)

// Address identifies a named actor. Kind is a key of App.Kinds, and Name is any text of up to 1,024 bytes.
type Address struct{ Kind, Name string }

func (a Address) String() string { return a.Kind + "/" + a.Name }

// validate refuses what a store might refuse, since that would fail the writes of all actors of a worker.
func (a Address) validate() error {
	if len(a.Name) > maxName || !utf8.ValidString(a.Kind) || !utf8.ValidString(a.Name) || strings.Contains(a.Name, "\x00") {
		return fmt.Errorf("invalid name %.50q: expected at most %d bytes of UTF-8 without NUL", a, maxName)
	}
	return nil
}

// shard hashes the address with FNV-1a. The function must never change, because workers of two builds serve together during an update.
func (a Address) shard(count int) uint32 {
	return uint32(mix(hash(a.Kind)+mix(hash(a.Name))) % uint64(count))
}

func hash(text string) uint64 {
	sum := uint64(14695981039346656037)
	for i := range len(text) {
		sum = (sum ^ uint64(text[i])) * 1099511628211
	}
	return sum
}

// mix is the finalizer of splitmix64.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// NewRequest encodes a message for a Router. It fails if the name or the message is invalid or too large.
func NewRequest(to Address, msg actors.Message, now time.Time) (*shards.Request, error) {
	body, err := pack(msg)
	return &shards.Request{Kind: to.Kind, Name: to.Name, Body: body, Time: now.UnixNano()}, cmp.Or(to.validate(), err)
}

func pack(msg actors.Message) ([]byte, error) {
	body, err := typed.Pack(msg)
	if len(body) > maxMessage {
		return nil, fmt.Errorf("message has %d bytes, over the limit of %d", len(body), maxMessage)
	}
	return body, err
}

// Kind is the behavior of the actors of one type. Its function changes the state in place, and must be deterministic and not block.
type Kind struct {
	durable  bool
	newState func() actors.Message
	receive  func(c *Context, state, msg actors.Message)
}

// Durable returns a kind whose states are in the store. A new actor has the empty state, and an actor that resets its state is deleted.
// A turn that panics has no effect.
func Durable[S actors.Message](receive func(c *Context, state S, msg actors.Message)) Kind {
	kind := InMemory(receive)
	kind.durable = true
	return kind
}

// InMemory returns a kind that never waits for the store. Its state is empty again after a panic, an idle stop, or a move to another
// worker. During a partition, two activations of a name can respond.
func InMemory[S actors.Message](receive func(c *Context, state S, msg actors.Message)) Kind {
	var none S // Its type isn't registered yet while the variables of its package are initialized.
	return Kind{
		newState: func() actors.Message { return none.ProtoReflect().Type().New().Interface() },
		receive:  func(c *Context, state, msg actors.Message) { receive(c, state.(S), msg) },
	}
}

// IsDurable reports whether the kind is the result of Durable.
func (k Kind) IsDurable() bool { return k.durable }

// Apply returns the encoded state and reply after a request. It is the model with which package namedtest compares a cluster.
func (k Kind) Apply(state []byte, request *shards.Request) (after, reply []byte, err error) {
	c := &Context{request: request, log: new(zerolog.Nop())}
	after, err = k.turn(c, &activation{data: state})
	return after, c.reply, err
}

// activation is an actor in the memory of a worker.
type activation struct {
	address Address
	// state is nil until it is needed, and after a failed turn. data is its encoding after the last successful turn of a durable actor.
	state actors.Message
	data  []byte
	// waiting contains the requests that have arrived while the state is being loaded.
	waiting []incoming
	// used is the tick of the last request.
	used int
	// changed means that the activation is in the writes of the next transaction.
	changed bool
}

// turn handles the request of a context, and returns the encoded state of a durable actor. After an error, a.state is invalid.
func (k Kind) turn(c *Context, a *activation) (data []byte, err error) {
	msg, err := typed.Unpack[actors.Message](c.request.Body)
	if err != nil {
		return nil, err
	}
	if a.state == nil {
		if a.state = k.newState(); proto.Unmarshal(a.data, a.state) != nil {
			return nil, fmt.Errorf("the stored state is not a valid %s", proto.MessageName(a.state))
		}
	}
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("actor panicked: %q", fmt.Sprint(cause))
			c.Log().Error().Err(err).Bytes("stack", debug.Stack()).Msg("restarting a named actor")
		}
	}()
	if k.receive(c, a.state, msg); c.err != nil || !k.durable {
		return nil, c.err
	}
	if data, err = (proto.MarshalOptions{Deterministic: true}).Marshal(a.state); err != nil {
		return nil, errors.New("the state has a string that is not valid UTF-8, or lacks a required field")
	}
	if len(data) > maxState {
		return nil, fmt.Errorf("the state would have %d bytes, over the limit of %d", len(data), maxState)
	}
	return data, nil
}

// Context provides the inputs and effects of one turn. Messages are encoded at once, and leave when the turn is durable. A message
// that can't be encoded in 4 MB fails the turn.
type Context struct {
	request *shards.Request
	log     *zerolog.Logger
	ids     int
	reply   []byte
	sends   []outgoing
	err     error
}

// outgoing is a message from one named actor to another.
type outgoing struct {
	request    *shards.Request
	wantsReply bool
}

// Self returns the address of the actor.
func (c *Context) Self() Address { return receiverOf(c.request) }

func receiverOf(request *shards.Request) Address { return Address{request.Kind, request.Name} }

// Sender returns the named actor that has sent the message, or the zero Address for a client.
func (c *Context) Sender() Address { return Address{c.request.SenderKind, c.request.SenderName} }

// Now returns the time at which the message was sent, by the clock of its sender.
func (c *Context) Now() time.Time { return time.Unix(0, c.request.Time).UTC() }

// NewID returns a unique UUID. It is derived from the request, so don't use it as a secret.
func (c *Context) NewID() string {
	c.ids++
	return uuid.NewSHA1(uuid.Nil, fmt.Append(nil, c.request.Id, c.request.Time, c.ids)).String()
}

// Log returns the logger of the worker, with the actor's address.
func (c *Context) Log() *zerolog.Logger {
	return new(c.log.With().Stringer("named", c.Self()).Logger())
}

// Reply sets the response to the current message.
func (c *Context) Reply(msg actors.Message) {
	reply, err := pack(msg)
	c.reply, c.err = reply, cmp.Or(c.err, err)
}

// Send sends a message to a named actor at most once. Messages that are in transit together can arrive in any order.
func (c *Context) Send(to Address, msg actors.Message) { c.send(to, msg, false) }

// Ask is like Send, but the actor later receives the reply, an *emptypb.Empty if there is none, or a *shards.Failure. It receives
// nothing if its own worker is lost.
func (c *Context) Ask(to Address, msg actors.Message) { c.send(to, msg, true) }

func (c *Context) send(to Address, msg actors.Message, wantsReply bool) {
	request, err := NewRequest(to, msg, time.Time{}) // The worker sets the time.
	if c.err = cmp.Or(c.err, err); err == nil {
		request.SenderKind, request.SenderName = c.request.Kind, c.request.Name
		c.sends = append(c.sends, outgoing{request, wantsReply})
	}
}
