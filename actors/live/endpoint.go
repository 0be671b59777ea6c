package live

import (
	"context"
	"sync"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/watches"
)

// endpoint implements actors.Messenger, except for Close, for adapters with and without a parent.
type endpoint struct {
	node *Node
	self *reference

	mu       sync.Mutex
	closed   bool
	watching watches.Targets
	known    references
}

func (e *endpoint) owner() *Node { return e.node }

func (e *endpoint) Self() actors.PID { return e.self.pid }

func (e *endpoint) Open(name string, impl actors.Adapter) (actors.Messenger, error) {
	return e.node.Open(name, impl)
}

func (e *endpoint) Send(to actors.PID, msg actors.Message) {
	e.node.deliver(e.self, e.find(to), msg)
}

func (e *endpoint) find(pid actors.PID) *reference {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.known.find(pid)
}

func (e *endpoint) Ask(ctx context.Context, to actors.PID, msg actors.Message) (actors.Message, error) {
	return e.node.ask(ctx, e.find(to), msg)
}

func (e *endpoint) Watch(pid actors.PID) {
	e.mu.Lock()
	if e.closed {
		e.mu.Unlock()
		return
	}
	target := e.known.find(pid)
	e.watching.Add(target.pid, pid)
	e.mu.Unlock()
	e.node.watch(e.self, target)
}
