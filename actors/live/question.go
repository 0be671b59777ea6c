package live

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/watches"
	"github.com/troupe-project/troupe/messages/local"
)

// question is the process that handles one Ask. It exists until the first answer, and watches the receiver.
type question struct {
	node  *Node
	self  *reference
	once  sync.Once
	heard chan actors.Message // with capacity one, so that the receiver never blocks
	// received means that the request has left the mailbox of a local actor.
	received atomic.Bool
}

// questionPrefix begins the names of questions.
const questionPrefix = "ask-"

// forTape returns the message to record for an exchange with a peer. It copies the messages of an Ask, because the recorder encodes them
// later, and the caller may modify them before that. For example, HTTP handlers filter and sort a response in place.
func forTape(peer actors.PID, msg actors.Message) actors.Message {
	if strings.HasPrefix(peer.Name, questionPrefix) {
		return proto.Clone(msg)
	}
	return msg
}

func (n *Node) ask(ctx context.Context, to *reference, msg actors.Message) (actors.Message, error) {
	q := &question{node: n, heard: make(chan actors.Message, 1)}
	name := questionPrefix + strconv.FormatUint(n.asked.Add(1), 10)
	q.self = n.refer(n.PID(name))
	q.self.question = q
	if _, absent := n.system.ProcessRegistry.Add(q, name); !absent {
		return nil, fmt.Errorf("ask %s: %w: %s", to.pid, actors.ErrNameTaken, name)
	}
	defer n.system.ProcessRegistry.Remove(q.self.proto)
	n.watch(q.self, to)
	n.deliver(q.self, to, msg)

	select {
	case answer := <-q.heard:
		switch answer := answer.(type) {
		case *local.ActorTerminated:
			return nil, fmt.Errorf("ask %s: %w%s", to.pid, actors.ErrNoSuchActor, reasonText(answer.Reason))
		case *local.NodeDisconnected:
			return nil, fmt.Errorf("ask %s: %w: its node is disconnected%s", to.pid, actors.ErrNoSuchActor,
				reasonText(answer.Reason))
		}
		n.unwatch(q.self, to)
		return answer, nil
	case <-ctx.Done():
		n.unwatch(q.self, to)
		return nil, fmt.Errorf("ask %s: %w", to.pid, ctx.Err())
	}
}

func reasonText(reason string) string {
	if reason == "" || reason == watches.NoSuchActor {
		return ""
	}
	return ": " + reason
}

// SendUserMessage is called by protoactor on the goroutine that answers.
func (q *question) SendUserMessage(pid *actor.PID, message any) {
	from, msg, ok := open(message)
	if !ok {
		return
	}
	late := from != nil // a late notification can be ignored
	q.once.Do(func() {
		q.heard <- msg
		late = false
	})
	if late {
		q.node.countUndeliverable(pid, msg)
	}
}

// SendSystemMessage is called if the receiver doesn't exist.
func (q *question) SendSystemMessage(_ *actor.PID, message any) {
	if message, ok := message.(*actor.Terminated); ok {
		q.SendUserMessage(q.self.proto, &envelope{msg: terminated(fromProto(message.Who).pid, watches.NoSuchActor)})
	}
}

// Stop does nothing: a question ends with its answer or its context.
func (q *question) Stop(*actor.PID) {}

// waitWindow is the minimum time for which the longest wait is remembered. The maximum is twice as long.
const waitWindow = 10 * time.Second

// MailboxStats shows whether an actor is overloaded.
type MailboxStats struct {
	// Queued is the number of waiting messages.
	Queued int
	// LongestWait is the maximum time for which a message waited in the last ten to twenty seconds, including messages
	// that are still waiting. It is never too low. If messages arrived in batches, it can be too high by the processing
	// time of a batch.
	LongestWait time.Duration
}

// Mailbox returns the statistics of the actor with that name; ok is false if there is none.
func (n *Node) Mailbox(name string) (stats MailboxStats, ok bool) {
	s := n.find(name)
	if s == nil {
		return MailboxStats{}, false
	}
	return s.mailbox.stats(), true
}

func (m *mailbox) stats() MailboxStats {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Since(m.shell.node.start)
	m.waits.turn(now)
	longest := max(m.waits.longest, m.waits.before)
	if len(m.user.incoming) > 0 {
		longest = max(longest, now-m.waits.arrived)
	}
	if m.user.outgoing() > 0 {
		longest = max(longest, now-m.waits.oldest)
	}
	return MailboxStats{Queued: len(m.user.incoming) + m.user.outgoing(), LongestWait: longest}
}

// waits measures waiting times by reading the clock only twice per batch: when its first message arrives, and when the
// batch is started, which is also the end of the previous one. Times are relative to the start of the node. It is
// protected by the mailbox's lock.
type waits struct {
	arrived         time.Duration // arrival of the first message that is not in a batch yet
	oldest          time.Duration // the same for the current batch
	size            int           // size of that batch
	longest, before time.Duration // in the current and in the previous window
	since           time.Duration // start of the current window
}

// next records the finished batch, and starts the next one of `size` messages.
func (w *waits) next(now time.Duration, size int) {
	w.turn(now)
	if w.size > 1 {
		w.longest = max(w.longest, now-w.oldest) // the last message of the batch waited until now
	}
	w.oldest, w.size = w.arrived, size
	if size > 0 {
		w.longest = max(w.longest, now-w.oldest)
	}
}

func (w *waits) turn(now time.Duration) {
	if now-w.since < waitWindow {
		return
	}
	w.before = w.longest
	if now-w.since >= 2*waitWindow {
		w.before = 0
	}
	w.longest, w.since = 0, now
}
