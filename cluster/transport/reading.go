package transport

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// reading is the state of the receiving side of a session.
type reading struct {
	partial []byte  // the beginning of an incomplete item
	pooled  *[]byte // the buffer that contains partial; nil if there is none
	counted int     // the part of Transport.assembly that is for partial
	senders senders
	targets map[string]*target
	current item // aliases the frame
	last    addressing
	events  codec.EventDecoder
}

// target is an actor of this node that the peer has sent messages to, with the types that the peer may send to it.
type target struct {
	pid   *actor.PID
	types map[string]protoreflect.MessageType
	// reserve is the result of Mesh.Inbox, or nil.
	reserve func(size int) bool
}

// maxNames limits the number of cached names per peer. When it is reached, the cache is cleared.
const maxNames = 1024

// read delivers messages until the stream breaks.
func (s *session) read() error {
	for {
		if err := s.stream.await(); err != nil {
			return fmt.Errorf("read: %w", err)
		}
		if err := s.t.readers.handle(s); err != nil {
			s.refuseIfTooOld(err)
			return err
		}
	}
}

// readFrames delivers messages until the stream breaks or no more data is buffered.
func (s *session) readFrames() error {
	for {
		in, err := s.stream.receive()
		if err != nil && !errors.Is(err, errMalformed) {
			return fmt.Errorf("read: %w", err)
		}
		// The peer doesn't count as silent while this node handles its frame. On an overloaded machine, handling a
		// large message can take longer than the session timeout.
		s.heard.Store(math.MaxInt64)
		if err == nil {
			err = s.accept(in.frame)
		}
		s.heard.Store(s.t.now())
		in.free()
		if errors.Is(err, errOutdated) { // Not a violation: a node can't know immediately that another one leads.
			return err
		}
		if err != nil {
			s.t.violated(s.peer.text(), err)
			return err
		}
		if s.stream.in.Buffered() == 0 {
			return nil
		}
	}
}

// accept handles one frame. An error is a violation.
func (s *session) accept(f frame) error {
	if f.hello != nil {
		return fmt.Errorf("%w: duplicate hello", errMalformed)
	}
	if f.authentication != "" {
		return fmt.Errorf("%w: unexpected authentication", errMalformed)
	}
	if err := s.noteAcknowledged(f.acknowledged); err != nil {
		return err
	}
	if err := s.checkEpoch(f); err != nil {
		return err
	}
	s.masters.Store(f.masters)
	if err := s.acceptItems(f.items); err != nil {
		return err
	}
	if f.urgent || s.delivered.Load()-s.confirmed.Load() >= acknowledgeEvery {
		s.tell()
	}
	return nil
}

func (s *session) noteAcknowledged(n uint64) error {
	if n > s.written.Load() {
		return fmt.Errorf("%w: %d unsent items were acknowledged", errMalformed, n-s.written.Load())
	}
	if n <= s.acknowledged.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acknowledged.Store(n)
	s.noteDrainedLocked()
	return nil
}

func (s *session) acceptItems(items []byte) error {
	count, err := s.reading.each(items, s.t.limits.Message+maxFrame, s.handle)
	s.delivered.Add(count)
	if err != nil {
		return err
	}
	return s.reading.count(s.t)
}

// each appends more to the sequence of items, and handles all complete ones.
func (r *reading) each(more []byte, limit int, handle func(*item) error) (count uint64, err error) {
	b := more
	if len(r.partial) > 0 {
		r.extend(more)
		b = r.partial
	}
	defer func() { r.current = item{} }()
	for len(b) > 0 {
		rest, ok, err := r.current.next(b, limit)
		if err != nil {
			return count, err
		}
		if !ok {
			break
		}
		if err := handle(&r.current); err != nil {
			return count, err
		}
		count++
		b = rest
	}
	r.keep(b)
	return count, nil
}

// count updates the total size of the partial items of all peers, and fails if it exceeds the limit.
func (r *reading) count(t *Transport) error {
	more := len(r.partial) - r.counted
	if more == 0 {
		return nil
	}
	r.counted = len(r.partial)
	if all := t.assembly.Add(int64(more)); more > 0 && all > int64(t.limits.Assembly) {
		return fmt.Errorf("large messages of all peers exceed the limit of %d bytes", t.limits.Assembly)
	}
	return nil
}

func (r *reading) release(t *Transport) {
	t.assembly.Add(-int64(r.counted))
	r.reserve(0)
	*r = reading{}
}

// keep stores the beginning of an incomplete item. If rest is empty, it releases the memory.
func (r *reading) keep(rest []byte) {
	switch {
	case len(rest) == 0:
		r.reserve(0)
	case len(rest) < len(r.partial) || len(r.partial) == 0:
		r.reserve(len(rest))
		r.partial = append(r.partial[:0], rest...)
	}
}

// extend appends to the stored beginning of an item.
func (r *reading) extend(more []byte) {
	r.reserve(len(r.partial) + len(more))
	r.partial = append(r.partial, more...)
}

// reserve ensures capacity for size bytes. It allocates at most about twice as much, because the announced rest of an
// item may never arrive. Zero returns the buffer to the pool, since the next large item of any peer probably has a
// similar size.
func (r *reading) reserve(size int) {
	if size > 0 && size <= cap(r.partial) {
		return
	}
	former, held := r.pooled, r.partial
	r.pooled, r.partial = nil, nil
	if size > 0 {
		r.pooled = buffers.get(size)
		r.partial = append((*r.pooled)[:0], held...)
	}
	if former != nil {
		buffers.put(former)
	}
}

func (s *session) handle(one *item) error {
	switch one.kind {
	case itemLetter, itemContinuation:
		err := s.deliver(one)
		if err == nil || s.t.config.Mesh == nil {
			return err
		}
		s.dropReceived(one, err) // During an update of a program, its nodes know different messages.
	case itemWatch:
		return s.holdWatch(watch{watcher: string(one.b), target: string(one.a)})
	case itemUnwatch:
		s.releaseWatch(watch{watcher: string(one.b), target: string(one.a)})
	case itemEnded:
		s.passEnded(one)
	}
	return nil
}

// deliver sends a letter to its receiver if the rules allow it.
func (s *session) deliver(one *item) error {
	last := &s.reading.last
	if one.kind == itemLetter {
		*last = s.address(one)
	}
	if last.to == nil {
		return cmp.Or(last.err, errNoLetter)
	}
	if last.to.reserve != nil && !last.to.reserve(len(one.message)) {
		return errInboxFull
	}
	message, err := s.decode(one.message, last.kind)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", errMalformed, last.kind.Descriptor().FullName(), err)
	}
	if err := s.t.checkRegistration(s.peer, message); err != nil {
		return err
	}
	return s.t.hand(s.peer, last.to.pid, last.from, message)
}

var errNoLetter = fmt.Errorf("%w: a continuation without a letter", errMalformed)

// addressing contains the resolved names of a letter, which also apply to its continuations.
type addressing struct {
	to   *target
	from *actor.PID // nil if there is no sender
	kind protoreflect.MessageType
	err  error // why to is nil
}

func (s *session) address(one *item) (a addressing) {
	if a.to, a.kind, a.err = s.resolve(one.a, one.name); a.err == nil && len(one.b) > 0 {
		a.from, a.err = s.reading.senders.pid(s.peer, one.b)
	}
	if a.err != nil {
		return addressing{err: a.err}
	}
	return a
}

// hand sends a peer's message to an actor of this node. If Config.Pace is set, the message waits for the peer's turn.
func (t *Transport) hand(peer Peer, to, from *actor.PID, message proto.Message) (err error) {
	if t.config.Admit != nil {
		if message, err = t.config.Admit(peer, message); err != nil {
			return err
		}
	}
	t.received.Add(1)
	letter := &actor.MessageEnvelope{Message: message, Sender: from}
	if t.config.Pace != nil {
		return t.config.Pace(peer, func() { t.system.Root.Send(to, letter) })
	}
	t.system.Root.Send(to, letter)
	return nil
}

// resolve returns the receiver and the message type of a letter. It caches what the rules have allowed.
func (s *session) resolve(name, kind []byte) (*target, protoreflect.MessageType, error) {
	r := &s.reading
	to, known := r.targets[string(name)]
	if known {
		if found, ok := to.types[string(kind)]; ok {
			return to, found, nil
		}
	}
	if s.t.isReserved(protoreflect.FullName(kind)) || !s.rules.allowLetter(string(name), string(kind)) {
		return nil, nil, fmt.Errorf("peer of kind %q is not allowed to send %.200q to %.200q", s.peer.Kind, kind, name)
	}
	found, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(kind))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: unknown message %.200q", errMalformed, kind)
	}
	if !known {
		if !validName(string(name)) {
			return nil, nil, fmt.Errorf("%w: invalid receiver %.200q", errMalformed, name)
		}
		if r.targets == nil || len(r.targets) >= maxNames {
			r.targets = map[string]*target{}
		}
		to = &target{pid: actor.NewPID(s.t.text, string(name)), types: map[string]protoreflect.MessageType{}}
		if mesh := s.t.config.Mesh; mesh != nil && mesh.Inbox != nil {
			to.reserve = mesh.Inbox(string(name))
		}
		r.targets[string(name)] = to
	}
	to.types[string(kind)] = found
	return to, found, nil
}

// senders contains the PIDs of a peer's actors. The same pointer is used for all messages of an actor, so that
// protoactor's cache in the PID remains usable.
type senders map[string]*actor.PID

func (s *senders) pid(peer Peer, name []byte) (*actor.PID, error) {
	if pid, ok := (*s)[string(name)]; ok {
		return pid, nil
	}
	if !validName(string(name)) {
		return nil, fmt.Errorf("%w: invalid sender %.200q", errMalformed, name)
	}
	if *s == nil || len(*s) >= maxNames {
		*s = senders{}
	}
	pid := actor.NewPID(peer.text(), string(name))
	(*s)[pid.Id] = pid
	return pid, nil
}

// holdWatch adds a watch by one of the peer's actors on an actor of this node.
func (s *session) holdWatch(w watch) error {
	if !s.rules.allowWatch(w.target) {
		return fmt.Errorf("peer of kind %q is not allowed to watch %.200q", s.peer.Kind, w.target)
	}
	watcher, err := s.reading.senders.pid(s.peer, []byte(w.watcher))
	if err != nil {
		return err
	}
	s.mu.Lock()
	if s.held == nil {
		s.held = map[watch]struct{}{}
	}
	s.held[w] = struct{}{}
	count := len(s.held)
	s.mu.Unlock()
	if count > s.t.limits.Watches {
		return fmt.Errorf("more than %d watches", s.t.limits.Watches)
	}
	s.t.sendSystem(w.target, &actor.Watch{Watcher: watcher})
	return nil
}

func (s *session) releaseWatch(w watch) {
	s.mu.Lock()
	_, ok := s.held[w]
	delete(s.held, w)
	s.mu.Unlock()
	if ok {
		s.dropWatch(w)
	}
}

func (s *session) dropWatch(w watch) {
	s.t.sendSystem(w.target, &actor.Unwatch{Watcher: actor.NewPID(s.peer.text(), w.watcher)})
}

// passEnded converts the peer's response to a watch into the notification for the local watcher. It drops responses
// without a watch, which may have been canceled in the meantime.
func (s *session) passEnded(one *item) {
	w := watch{watcher: string(one.b), target: string(one.a)}
	s.mu.Lock()
	addresses := s.watches[w]
	delete(s.watches, w)
	s.mu.Unlock()
	for _, address := range addresses {
		s.t.notify(w.watcher, &local.ActorTerminated{
			Pid: w.target + "@" + address, Crashed: one.crashed, Reason: strings.ToValidUTF8(string(one.reason), "?"),
		})
	}
}

// decode returns a message of that kind, or an equivalent one of another type. Peers that connected to this
// node may be untrusted, so their messages are decoded only when there is enough memory. Peers that this node dialled
// are trusted, because the operator configured their addresses.
func (s *session) decode(data []byte, kind protoreflect.MessageType) (decoded proto.Message, err error) {
	if s.t.config.Mesh != nil {
		return decodeOfProgram(data, kind)
	}
	message := kind.New().Interface()
	if s.dialed {
		return s.reading.decode(data, message)
	}
	err = codec.WireInRoom(data, message, func() (err error) {
		decoded, err = s.reading.decode(data, message)
		return err
	})
	return decoded, err
}

// decodeOfProgram decodes a framework's own message. Mesos' rules for unknown enum values don't apply to it, and took a seventh of the
// receiver's time for small messages.
func decodeOfProgram(data []byte, kind protoreflect.MessageType) (proto.Message, error) {
	message, intoEmpty := kind.New().Interface(), proto.UnmarshalOptions{Merge: true}
	if len(data) <= frameSize {
		return message, intoEmpty.Unmarshal(data, message)
	}
	return message, codec.WireInRoom(data, kind.Zero().Interface(), func() error { return intoEmpty.Unmarshal(data, message) })
}

func (r *reading) decode(data []byte, message proto.Message) (proto.Message, error) {
	switch message := message.(type) {
	case *schedulerv1.Call:
		return codec.UnmarshalCall(data)
	case *schedulerv1.Event:
		return message, r.events.Unmarshal(data, message)
	case *wire.ReregisterAgent:
		return message, codec.UnmarshalReregistration(data, message)
	case *wire.RunTask, *wire.ForwardStatusUpdate, *wire.AcknowledgeStatusUpdate:
		return message, codec.UnmarshalTaskMessage(data, message)
	default:
		return message, codec.UnmarshalWire(data, message)
	}
}
