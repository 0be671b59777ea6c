package transport

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/internal/relay"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/stack"
	"github.com/troupe-project/troupe/messages/wire"
)

var (
	errSilent    = errors.New("no messages from the peer")
	errOverflow  = errors.New("queue is full because the peer is too slow")
	errClosed    = errors.New("node is shutting down")
	errReplaced  = errors.New("peer opened another stream")
	errUndecided = errors.New("no answer to the authentication")
	errImpostor  = errors.New("another principal already has a stream from this node")
)

// session is an open stream. Its life cycle is newSession, enter, serve, and end, which notifies all watchers.
type session struct {
	t      *Transport
	peer   Peer
	rules  rules
	stream *stream
	shut   func() // closes the connection
	// dialed reports whether this node opened the stream.
	dialed bool

	mu         sync.Mutex
	broken     error // why the session ended; nil while it is open
	queue      []chunk
	queued     int // bytes in queue
	relayed    relay.Backlog
	lastHeader header             // of the last letter that was queued
	enqueued   uint64             // total number of items ever queued
	writing    bool               // whether a goroutine is writing
	due        bool               // whether to send a frame even if the queue is empty
	drained    chan struct{}      // closed when everything is acknowledged; nil unless drain was called
	watches    map[watch][]string // by local actors on the peer's, with the addresses they used
	held       map[watch]struct{} // by the peer's actors on local ones

	written      atomic.Uint64 // items written to the stream
	acknowledged atomic.Uint64 // written items that the peer acknowledged
	delivered    atomic.Uint64 // items received from the peer
	confirmed    atomic.Uint64 // received items that this node acknowledged
	heard        atomic.Int64  // when the last frame was read, by t.now; far in the future while one is being handled
	wrote        atomic.Int64  // when the last frame was written, by t.clock
	masters      atomic.Uint64 // of the last frame that was read

	reading reading    // used only by the goroutine that handles a frame
	handled chan error // receives the result of readers.handle
}

// watch is a watch of an actor on one side of the stream by an actor on the other.
type watch struct{ watcher, target string }

func newSession(t *Transport, peer Peer, dialed bool, stream *stream, shut func()) *session {
	s := &session{t: t, peer: peer, dialed: dialed, stream: stream, shut: shut, handled: make(chan error, 1)}
	s.rules = rulesFor(t.config.Allow, peer.Kind, dialed)
	// The first frame may take as long as the greeting: after a failover, each node waits for thousands of others.
	s.heard.Store(t.now() + int64(max(0, t.limits.Greeting-t.limits.Silence)))
	s.wrote.Store(t.clock())
	return s
}

// Peer implements route.
func (s *session) Peer() Peer { return s.peer }

// dispatch sends a message from protoactor to pid. It never blocks.
func (s *session) dispatch(pid *actor.PID, message any) {
	switch message := message.(type) {
	case *actor.MessageEnvelope:
		s.dispatchEnvelope(pid, message)
	case *actor.Watch:
		s.watch(message.Watcher, pid)
	case *actor.Unwatch:
		s.unwatch(message.Watcher, pid)
	case *actor.Terminated:
		s.tellEnded(pid.Id, &local.ActorTerminated{Pid: message.Who.Id, Reason: "no such actor"})
	}
}

func (s *session) dispatchEnvelope(pid *actor.PID, envelope *actor.MessageEnvelope) {
	switch message := envelope.Message.(type) {
	case *local.ActorTerminated:
		s.tellEnded(pid.Id, message)
	case proto.Message:
		s.sendLetter(pid, envelope.Sender, message)
	}
}

func (s *session) sendLetter(to, from *actor.PID, message proto.Message) {
	scratch := scratches.Get().(*[]byte)
	defer scratches.Put(scratch)
	encoded, err := codec.AppendSent((*scratch)[:0], message)
	if *scratch = encoded; err == nil {
		name := codec.SentAs(message).ProtoReflect().Descriptor().FullName()
		err = s.putLetter(queuedMessage{header{to.Id, from.GetId(), string(name)}, encoded}, relay.Is(message))
	}
	switch {
	case err == nil:
		s.t.sent.Add(1)
	case errors.Is(err, errNotStanding), errors.Is(err, errOverflow):
		s.t.deadLetter(to, message)
	default:
		s.t.unsendable(to, message, err)
	}
}

// putLetter appends a message to the queue. If that is full, a relayed message is dropped, and any other one ends the session.
func (s *session) putLetter(l queuedMessage, isRelayed bool) error {
	if len(l.message) > s.t.limits.Message {
		return fmt.Errorf("%s of %d bytes can't be sent between nodes", l.name, len(l.message))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.t.config.Mesh != nil && l.header == s.lastHeader && !isRelayed {
		return s.putLocked(len(l.message)+itemOverhead, l.appendContinuation)
	}
	size := l.bodySize() + itemOverhead
	switch {
	case s.t.isReserved(protoreflect.FullName(l.name)) || !validName(l.to):
		return fmt.Errorf("%s can't be sent between nodes", l.name)
	case len(l.from) > maxName: // The peer would reject it.
		return fmt.Errorf("the name of the sender has more than %d bytes", maxName)
	case !isRelayed:
		s.lastHeader = l.header
		return s.putLocked(size, l.appendTo)
	case !s.relayed.Add(s.queued, size, s.room()):
		s.t.count("transport/messages_dropped", 1)
		s.t.dropped.Warn().Str("peer", s.peer.text()).Err(errOverflow).Msg("dropped a message between a scheduler and an executor")
		return errOverflow
	}
	s.lastHeader = l.header
	return s.appendLocked(size, l.appendTo)
}

// scratches is a pool of buffers for one encoded message each, which is copied to the queue once its size is known.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

// itemOverhead is an upper limit for what an item adds to its content: two lengths and a tag.
const itemOverhead = 2*10 + 1

// errNotStanding means that the session has ended.
var errNotStanding = errors.New("stream is closed")

// put appends one item of at most size bytes to the queue. Its only error is errNotStanding.
func (s *session) put(size int, appendTo func([]byte) []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.putLocked(size, appendTo)
}

func (s *session) putLocked(size int, appendTo func([]byte) []byte) error {
	if queued := s.relayed.Others(s.queued); s.broken == nil && queued > 0 && queued+size > s.room() {
		s.t.count("transport/overflows", 1)
		s.failLocked(errOverflow)
	}
	return s.appendLocked(size, appendTo)
}

func (s *session) appendLocked(size int, appendTo func([]byte) []byte) error {
	if s.broken != nil {
		return errNotStanding
	}
	c := s.chunkFor(size)
	before := len(c.data)
	c.data = appendTo(c.data)
	s.queued += len(c.data) - before
	c.items++
	s.enqueued++
	s.wakeLocked()
	return nil
}

// room returns the maximum size of the queue. Equals get a larger one. There are few of them, and one may receive the
// complete state of the others in a single message while they continue to send.
func (s *session) room() int {
	if s.isEqual() {
		return s.t.limits.Queue + s.t.limits.Message
	}
	return s.t.limits.Queue
}

func (s *session) isEqual() bool { return s.t.config.Equals != "" && s.peer.Kind == s.t.config.Equals }

// wakeLocked ensures that a goroutine writes. The caller must hold the lock.
func (s *session) wakeLocked() {
	if !s.writing && s.broken == nil {
		s.writing = true
		go s.write()
	}
}

// write sends frames until none is due.
func (s *session) write() {
	stack.Grow()
	for {
		out, ok := s.nextFrame()
		if !ok {
			return
		}
		if err := s.stream.send(out.head, out.items); err != nil {
			s.fail(fmt.Errorf("write: %w", err))
		}
		if out.done != nil {
			buffers.put(out.done)
		}
	}
}

// outgoing is a frame to send: its head, and the items that follow it.
type outgoing struct {
	head, items []byte
	done        *[]byte // buffer to release after the frame is sent; nil if there is none
}

// nextFrame takes a frame off the queue. If none is due, it returns false, and the calling goroutine must end.
func (s *session) nextFrame() (out outgoing, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil || len(s.queue) == 0 && !s.due {
		s.writing = false
		return outgoing{}, false
	}
	f := frame{acknowledged: s.delivered.Load(), leadership: s.t.leads.get(), masters: s.t.masters.Load()}
	if len(s.queue) > 0 {
		out.items, out.done = s.takeItems()
		f.items = out.items
	}
	s.due = false
	if len(s.queue) == 0 { // earlier frames can't request the acknowledgment of items in this one
		f.urgent = s.drained != nil
	}
	s.confirmed.Store(f.acknowledged)
	s.wrote.Store(s.t.clock())
	out.head = appendFrameHead(make([]byte, 0, 48), f)
	return out, true
}

// beat is called periodically. If nothing was written during the interval, it sends a keepalive with an
// acknowledgment. It ends the session if the peer has been silent for too long.
func (s *session) beat(now int64, interval time.Duration) {
	if time.Duration(now-s.heard.Load()) > s.t.limits.Silence {
		s.fail(errSilent)
		return
	}
	if time.Duration(s.t.clock()-s.wrote.Load()) >= interval {
		s.tell()
	}
}

// tell sends a frame, even if the queue is empty.
func (s *session) tell() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = true
	s.wakeLocked()
}

// drain asks the peer to acknowledge all items at once, including later ones. The channel is closed when it has, or when the session ends.
func (s *session) drain() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	drained := make(chan struct{})
	s.drained = drained
	s.due = true
	s.wakeLocked()
	s.noteDrainedLocked()
	return drained
}

// noteDrainedLocked closes the channel returned by drain if everything is acknowledged or the session has ended. The
// caller must hold the lock.
func (s *session) noteDrainedLocked() {
	if s.drained != nil && (s.broken != nil || s.acknowledged.Load() == s.enqueued) {
		close(s.drained)
		s.drained = nil
	}
}

// fail ends the session without blocking. Closing the connection makes serve return, and its goroutine does the rest.
func (s *session) fail(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failLocked(cause)
}

func (s *session) failLocked(cause error) {
	if s.broken == nil {
		s.broken = cause
		s.noteDrainedLocked()
		go s.shut()
	}
}

func (s *session) standing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken == nil
}

// run calls serve and end.
func (s *session) run() error {
	cause := s.serve()
	s.end(cause)
	return cause
}

// serve delivers the peer's messages until the stream breaks, and returns the cause.
func (s *session) serve() error {
	s.fail(s.read())
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken
}

// end removes the session and notifies all affected actors.
func (s *session) end(cause error) {
	s.mu.Lock()
	lost := s.enqueued - s.acknowledged.Load()
	watches, held := s.watches, s.held
	s.queue, s.queued, s.watches, s.held = nil, 0, nil, nil
	s.mu.Unlock()

	s.t.removeSession(s)
	for w := range held {
		s.dropWatch(w)
	}
	s.reading.release(s.t)
	s.t.broken(s, cause, lost)
	s.t.tellLost(s.peer, cause, watches)
}

// tellLost notifies all actors that watch an actor of the peer that the connection is lost.
func (t *Transport) tellLost(peer Peer, cause error, watches map[watch][]string) {
	reason := fmt.Sprintf("lost connection to %s: %v", peer.Address, cause)
	for w, addresses := range watches {
		for _, address := range addresses {
			t.notify(w.watcher, &local.NodeDisconnected{Pid: w.target + "@" + address, Reason: reason})
		}
	}
}

// watch records the watch and sends it to the peer.
func (s *session) watch(watcher, target *actor.PID) {
	w := watch{watcher.Id, target.Id}
	s.mu.Lock()
	if s.broken == nil {
		if s.watches == nil {
			s.watches = map[watch][]string{}
		}
		if !slices.Contains(s.watches[w], target.Address) {
			s.watches[w] = append(s.watches[w], target.Address)
		}
	}
	s.mu.Unlock()
	if s.putWatch(itemWatch, w) != nil {
		// The session may have ended before the watch was recorded. If end also notifies the watcher, it ignores the
		// second notification.
		s.t.notify(w.watcher, &local.NodeDisconnected{Pid: target.Id + "@" + target.Address, Reason: "not connected"})
	}
}

func (s *session) unwatch(watcher, target *actor.PID) {
	w := watch{watcher.Id, target.Id}
	s.mu.Lock()
	delete(s.watches, w)
	s.mu.Unlock()
	_ = s.putWatch(itemUnwatch, w) // a broken stream also ends the watch
}

func (s *session) putWatch(kind protowire.Number, w watch) error {
	return s.put(len(w.target)+len(w.watcher)+2*itemOverhead, func(b []byte) []byte {
		return appendWatch(b, kind, w.target, w.watcher)
	})
}

// tellEnded responds to a watch by one of the peer's actors.
func (s *session) tellEnded(watcher string, notice *local.ActorTerminated) {
	target := actors.EscapeName(actors.NameOf(notice.Pid))
	s.mu.Lock()
	delete(s.held, watch{watcher, target})
	s.mu.Unlock()
	ended := &wire.Ended{Target: &target, Watcher: &watcher, Crashed: &notice.Crashed, Reason: &notice.Reason}
	_ = s.put(proto.Size(ended)+itemOverhead, func(b []byte) []byte { return appendEnded(b, ended) })
}
