package live

import (
	"fmt"
	"runtime/debug"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/watches"
	"github.com/troupe-project/troupe/messages/local"
)

// adapter runs an actors.Adapter with a queue, and a goroutine while the queue isn't empty. It implements Messenger,
// and protoactor's Process so that actors can send messages to it.
type adapter struct {
	endpoint
	impl  actors.Adapter
	done  chan struct{} // closed after the adapter is closed and Receive has returned
	inbox inbox

	// These fields are protected by the endpoint's lock.
	incoming []any
	running  bool
	ending   *local.ActorTerminated // set together with closed
	watchers watchers
}

var (
	_ actors.Messenger = (*adapter)(nil)
	_ actor.Process    = (*adapter)(nil)
)

// Open starts an adapter. It fails with ErrNameTaken, or with ErrInvalidPID if the name is empty.
func (n *Node) Open(name string, impl actors.Adapter) (actors.Messenger, error) {
	if err := actors.ValidateName(name); err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	a := &adapter{impl: impl, done: make(chan struct{})}
	a.node, a.self, a.known.node = n, n.refer(n.PID(name)), n
	n.mu.Lock() // before others can find it: it may end after its first message, and must be registered by then
	defer n.mu.Unlock()
	if _, absent := n.system.ProcessRegistry.Add(a, a.self.proto.Id); !absent {
		return nil, fmt.Errorf("open %s: %w", name, actors.ErrNameTaken)
	}
	n.adapters[a] = struct{}{}
	return a, nil
}

func (a *adapter) Close() { a.close(&local.ActorTerminated{Pid: a.self.pid.Text()}) }

func (a *adapter) close(ending *local.ActorTerminated) {
	a.mu.Lock()
	if a.closed {
		a.mu.Unlock()
		return
	}
	a.closed, a.ending = true, ending
	dropped := a.incoming
	a.incoming = nil
	watchers, watched := a.watchers, a.watching
	a.watchers, a.watching = nil, nil
	idle := !a.running
	a.mu.Unlock()

	a.node.system.ProcessRegistry.Remove(a.self.proto)
	for pid := range watched {
		a.node.unwatch(a.self, a.node.refer(pid))
	}
	watchers.tell(a.node, ending, nil)
	for _, message := range dropped {
		a.lose(message)
	}
	if idle {
		a.finish()
	}
}

func (a *adapter) finish() {
	a.node.mu.Lock()
	delete(a.node.adapters, a)
	a.node.mu.Unlock()
	close(a.done)
}

func (a *adapter) lose(message any) {
	if _, msg, ok := open(message); ok {
		a.node.countUndeliverable(a.self.proto, msg)
	}
}

// SendUserMessage is called by protoactor. PIDs cache the adapter, so after Close the name must be looked up again:
// another adapter may use it by then.
func (a *adapter) SendUserMessage(pid *actor.PID, message any) {
	a.mu.Lock()
	if a.closed {
		a.mu.Unlock()
		// The closed adapter remains registered until close has finished.
		if successor, ok := a.node.system.ProcessRegistry.GetLocal(a.self.proto.Id); ok && successor != actor.Process(a) {
			successor.SendUserMessage(pid, message)
			return
		}
		a.lose(message)
		return
	}
	a.incoming = append(a.incoming, message)
	start := !a.running
	a.running = true
	a.mu.Unlock()
	if start {
		go a.run()
	}
}

// SendSystemMessage is called by protoactor and by watchers.
func (a *adapter) SendSystemMessage(_ *actor.PID, message any) {
	switch message := message.(type) {
	case *actor.Watch:
		if ending := a.addWatcher(message.Watcher); ending != nil {
			a.node.notify(message.Watcher, ending, nil)
		}
	case *actor.Unwatch:
		a.mu.Lock()
		defer a.mu.Unlock()
		a.watchers.remove(message.Watcher)
	case *actor.Terminated:
		if message.Why == actor.TerminatedReason_NotFound {
			a.SendUserMessage(a.self.proto, &envelope{msg: terminated(fromProto(message.Who).pid, watches.NoSuchActor)})
		}
	case *actor.Stop:
		a.Close()
	}
}

// addWatcher returns the notification if the adapter has already ended.
func (a *adapter) addWatcher(watcher *actor.PID) *local.ActorTerminated {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.watchers.add(watcher)
	}
	return a.ending
}

// Stop is called by protoactor when an actor stops the adapter.
func (a *adapter) Stop(*actor.PID) { a.Close() }

func (a *adapter) run() {
	for {
		a.mu.Lock()
		batch := a.incoming
		a.incoming = nil
		a.inbox.clear()
		closed := a.closed
		if len(batch) == 0 || closed {
			a.running = false
			a.mu.Unlock()
			if closed {
				a.finish()
			}
			return
		}
		a.mu.Unlock()
		for _, message := range batch {
			a.receive(message)
		}
	}
}

// receive delivers one message. A panic ends the adapter. It can't be restarted safely, since its goroutines aren't
// supervised.
func (a *adapter) receive(message any) {
	from, msg, ok := open(message)
	if !ok {
		return
	}
	a.mu.Lock()
	closed := a.closed
	if from == nil && !closed {
		msg = a.watching.Accept(msg)
	}
	a.mu.Unlock()
	if closed {
		a.lose(message)
		return
	}
	switch msg.(type) {
	case nil:
		return
	case *local.PoisonPill:
		a.Close()
		return
	}
	defer func() {
		if cause := recover(); cause != nil {
			a.node.config.Log.Error().Str("actor", a.self.pid.Name).Str("panic", fmt.Sprint(cause)).Type("handling", msg).
				Bytes("stack", debug.Stack()).Msg("adapter panicked")
			a.close(&local.ActorTerminated{Pid: a.self.pid.Text(), Crashed: true, Reason: fmt.Sprint(cause)})
		}
	}()
	a.impl.Receive(a, from.address(), msg)
}
