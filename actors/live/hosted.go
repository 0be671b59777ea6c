package live

import (
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
)

// Child is the messenger of an adapter that was spawned like an actor; see actors.Spec.Adapter.
type Child interface {
	actors.Messenger
	// Parent returns the actor that has spawned the adapter.
	Parent() actors.PID
	// Supervise applies the adapter's policy to the panic of a part that can restart by itself. It returns at once. Later,
	// it calls restart or stops the adapter.
	Supervise(cause any, restart func())
}

// Draining is a spawned adapter with its own queue. After *local.PoisonPill, the runtime calls Drain instead of stopping
// the adapter, which closes its messenger when that queue is empty.
type Draining interface {
	Drain()
}

// hosted is one life of a spawned adapter. It is the core of a shell, which provides the mailbox, the parent and the
// supervision. The adapter may block, since each mailbox runs on its own goroutine.
type hosted struct {
	endpoint
	shell *shell
	impl  actors.Adapter

	life sync.RWMutex // held for reading during a Send, so that no message follows the notification of the adapter's end
	over bool
}

var _ Child = (*hosted)(nil)

func newHosted(s *shell) *hosted {
	h := &hosted{shell: s, impl: s.spec.Adapter(s.config)}
	h.node, h.self, h.known.node = s.node, s.self, s.node
	return h
}

func (h *hosted) Receive(ctx actors.Context, msg actors.Message) {
	h.impl.Receive(h, ctx.Sender(), msg)
}

// Send drops the messages of goroutines that outlive the adapter, since they would seem to come from its next life.
func (h *hosted) Send(to actors.PID, msg actors.Message) {
	h.life.RLock()
	defer h.life.RUnlock()
	if !h.over {
		h.endpoint.Send(to, msg)
	}
}

func (h *hosted) Parent() actors.PID {
	if h.shell.parent == nil {
		return actors.PID{}
	}
	return h.shell.parent.self.pid
}

func (h *hosted) Close() { h.betweenTurns(h.shell.stop) }

func (h *hosted) Supervise(cause any, restart func()) {
	s := h.shell
	h.betweenTurns(func() {
		s.log.Error().Str("panic", fmt.Sprint(cause)).Msg("actor panicked")
		decided := s.decide(cause)
		if !decided.restart {
			s.stop()
			return
		}
		s.observed.restarts.Store(s.restarts)
		s.restarts++
		time.AfterFunc(decided.delay, func() { h.betweenTurns(restart) })
	})
}

// betweenTurns calls do on the goroutine of the mailbox, unless this life has ended by then.
func (h *hosted) betweenTurns(do func()) {
	h.shell.mailbox.PostSystemMessage(func() {
		if !h.over {
			do()
		}
	})
}

// accept is like watches.Targets.Accept.
func (h *hosted) accept(msg actors.Message) actors.Message {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.watching.Accept(msg)
}

// drain reports whether the adapter will stop by itself.
func (h *hosted) drain() bool {
	draining, ok := h.impl.(Draining)
	if ok {
		draining.Drain()
	}
	return ok
}

// end closes the adapter, which can still send messages meanwhile, and cancels its watches.
func (h *hosted) end() {
	if h.over {
		return
	}
	h.closeAdapter()
	h.life.Lock()
	h.over = true
	h.life.Unlock()

	h.mu.Lock()
	watched := h.watching
	h.closed, h.watching = true, nil
	h.mu.Unlock()
	for pid := range watched {
		h.node.unwatch(h.self, h.node.refer(pid))
	}
}

// closeAdapter only logs a panic, since protoactor would otherwise never complete the stop.
func (h *hosted) closeAdapter() {
	defer func() {
		if cause := recover(); cause != nil {
			h.shell.log.Error().Str("panic", fmt.Sprint(cause)).Bytes("stack", debug.Stack()).Msg("adapter panicked in Close")
		}
	}()
	if closer, ok := h.impl.(io.Closer); ok {
		if err := closer.Close(); err != nil {
			h.shell.log.Warn().Err(err).Msg("failed to close the adapter")
		}
	}
}
