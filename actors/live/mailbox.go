package live

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sys/cpu"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/stack"
)

// throughput is the number of messages after which a busy actor yields to other goroutines.
const throughput = 300

// mailbox delivers messages to an actor one at a time, those of the runtime first. It needs no goroutine while it is
// empty. In contrast to protoactor's mailboxes, it also records watches, counts the remaining messages when the actor
// ends, releases memory after a burst, and measures how long messages waited.
//
// The order of the fields separates those used by senders from those used by the running goroutine. If they shared a
// cache line, each message would slow down both.
type mailbox struct {
	mu        sync.Mutex
	running   bool
	started   bool
	held      bool      // until the former actor with this name has ended
	diversion Diversion // never changed after the spawn
	waits     waits
	inbox     inbox
	user      queue // its first fields are used by senders

	shell      *shell
	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	urgent     atomic.Bool // whether system contains messages; read once per message, without the lock
	suspended  bool        // during supervision; used only by the running goroutine
	envelope   envelope    // used to pass messages from actors to protoactor; reusable because messages are delivered one at a time
	system     queue
}

// RegisterHandlers is called when the actor's name can already be found. Earlier messages wait for Started, which
// protoactor posts next.
func (m *mailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.invoker, m.dispatcher = invoker, dispatcher
}

// Start is called after protoactor has posted Started, which must precede an earlier Stop.
func (m *mailbox) Start() {
	m.mu.Lock()
	m.started = true
	early := m.system.incoming
	first := slices.IndexFunc(early, func(q queued) bool { _, is := q.message.(*actor.Started); return is })
	m.system.incoming = slices.Concat(early[first:first+1], early[:first], early[first+1:])
	m.schedule()
}

func (m *mailbox) PostUserMessage(message any) { m.post(nil, message) }

// post accepts a message from an actor or adapter of this node or, without a sender, from protoactor.
func (m *mailbox) post(from *reference, message any) {
	if m.diversion != nil && m.diverts(from, message) {
		return
	}
	m.mu.Lock()
	if len(m.user.incoming) == 0 {
		m.waits.arrived = time.Since(m.shell.node.start)
	}
	m.user.push(from, message)
	m.schedule()
}

func (m *mailbox) PostSystemMessage(message any) {
	m.mu.Lock()
	m.system.push(nil, message)
	m.urgent.Store(true)
	m.schedule()
}

// release lets the actor start.
func (m *mailbox) release() {
	m.mu.Lock()
	m.held = false
	m.schedule()
}

// schedule starts the goroutine if necessary and possible, and releases the lock.
func (m *mailbox) schedule() {
	start := !m.running && !m.held && m.started
	m.running = m.running || start
	m.mu.Unlock()
	if start {
		m.dispatcher.Schedule(m.run)
	}
}

func (m *mailbox) run() {
	stack.Grow()
	for m.handle() {
	}
}

// handle processes messages until the mailbox is empty. It returns true after a panic: the supervisor has been
// notified, a message in the mailbox will suspend it, and processing continues.
func (m *mailbox) handle() (again bool) {
	defer func() {
		if cause := recover(); cause != nil {
			again = true
			m.invoker.EscalateFailure(cause, nil)
		}
	}()
	for handled := 1; ; handled++ {
		if handled%throughput == 0 {
			runtime.Gosched()
		}
		if m.urgent.Load() {
			m.handleSystem()
		} else if !m.handleUser() && m.rest() {
			return false
		}
	}
}

func (m *mailbox) handleSystem() {
	_, message, ok := m.system.pop()
	if !ok {
		m.mu.Lock()
		m.system.take()
		m.urgent.Store(!m.system.empty())
		m.mu.Unlock()
		return
	}
	switch message := message.(type) {
	case *actor.SuspendMailbox:
		m.suspended = true
	case *actor.ResumeMailbox:
		m.suspended = false
	case *actor.Watch:
		m.noteWatch(message.Watcher)
	case *actor.Unwatch:
		m.shell.watchers.remove(message.Watcher)
	case func():
		message()
	case *actor.Restart:
		// An actor that was stopped before it panicked remains stopped. Otherwise protoactor would restart it after its
		// end.
		if !m.shell.stopping {
			m.invoker.InvokeSystemMessage(message)
		}
	default:
		m.invoker.InvokeSystemMessage(message)
	}
}

func (m *mailbox) noteWatch(watcher *actor.PID) {
	s := m.shell
	if s.ended.Load() {
		s.node.notify(watcher, s.notice(), s)
		return
	}
	s.watchers.add(watcher)
}

// handleUser processes the next message of the current batch. It returns false if there is none, or if the mailbox is
// suspended.
func (m *mailbox) handleUser() bool {
	ended := m.shell.ended.Load()
	if m.suspended && !ended {
		return false
	}
	from, message, ok := m.user.pop()
	if !ok {
		return false
	}
	if from != nil {
		m.envelope.from, m.envelope.msg = from, message.(actors.Message)
		message = &m.envelope
	}
	if ended {
		if _, msg, ok := open(message); ok {
			m.shell.node.countUndeliverable(m.shell.self.proto, msg)
		}
		return true
	}
	m.invoker.InvokeUserMessage(message)
	return true
}

// rest takes new messages. It returns true if there are none, so that the goroutine can end.
func (m *mailbox) rest() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	blocked := m.suspended && !m.shell.ended.Load()
	if !blocked && m.user.empty() {
		m.waits.next(time.Since(m.shell.node.start), len(m.user.incoming))
		m.inbox.clear()
		if m.user.take(); !m.user.empty() {
			return false
		}
	}
	if m.urgent.Load() {
		return false
	}
	m.running = false
	return true
}

// UserMessageCount returns the number of waiting messages.
func (m *mailbox) UserMessageCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.user.incoming) + m.user.outgoing()
}

// queue is filled by senders, which hold the mailbox's lock, and emptied in batches by the running goroutine, which
// needs the lock only once per batch.
type queue struct {
	incoming []queued
	_        cpu.CacheLinePad
	batch    []queued
	next     int          // index in batch
	left     atomic.Int64 // remaining messages in batch; atomic because it is read for measurements
}

type queued struct {
	from    *reference // nil for messages from protoactor
	message any
}

const (
	// keptCapacity is the maximum buffer size that a queue keeps if it uses less than a quarter of it.
	keptCapacity = 1024
	// countedEvery is the number of messages after which a long queue updates its counter. Updating it for every
	// message would be as expensive as the delivery.
	countedEvery = 16
)

func (q *queue) push(from *reference, message any) {
	q.incoming = append(q.incoming, queued{from, message})
}

// outgoing returns the number of remaining messages in the batch, for measurements.
func (q *queue) outgoing() int { return int(q.left.Load()) }

// empty must only be called by the running goroutine.
func (q *queue) empty() bool { return q.next == len(q.batch) }

// take makes all new messages the next batch. The current one must be empty.
func (q *queue) take() {
	if len(q.incoming) == 0 {
		return
	}
	q.batch, q.incoming, q.next = q.incoming, q.batch[:0], 0
	if cap(q.incoming) > max(keptCapacity, 4*len(q.batch)) {
		q.incoming = nil
	}
	q.left.Store(int64(len(q.batch)))
}

func (q *queue) pop() (from *reference, message any, ok bool) {
	if q.empty() {
		return nil, nil, false
	}
	at := &q.batch[q.next]
	from, message = at.from, at.message
	*at = queued{}
	q.next++
	if left := len(q.batch) - q.next; left < countedEvery || left%countedEvery == 0 {
		q.left.Store(int64(left))
	}
	return from, message, true
}
