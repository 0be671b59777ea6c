// Package apitest simulates a node for tests of the HTTP endpoints. Its messenger runs adapters, and sends requests to
// a scripted actor.
package apitest

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// Address is the address of the node.
const Address = "127.0.0.1:5050"

// Node runs adapters, and forwards all requests to Actor.
type Node struct {
	// Actor returns the response to a request. Ask returns its error.
	Actor func(node *Node, question actors.Message) (actors.Message, error)

	mu       sync.Mutex
	adapters map[string]*messenger
	closed   []string
	changed  chan struct{} // closed and replaced whenever an adapter closes
}

// NewNode returns a node with this actor.
func NewNode(actor func(node *Node, question actors.Message) (actors.Message, error)) *Node {
	return &Node{Actor: actor, adapters: map[string]*messenger{}, changed: make(chan struct{})}
}

// Messenger returns a messenger that doesn't belong to an adapter.
func (n *Node) Messenger() actors.Messenger { return &messenger{node: n, name: "gateway"} }

// Send sends messages to an adapter in order. If it is closed, they are dropped.
func (n *Node) Send(pid string, messages ...actors.Message) error {
	to, err := actors.ParsePID(pid)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if m := n.adapters[to.Name]; m != nil {
		m.inbox = append(m.inbox, messages...)
		m.ready.Signal()
	}
	return nil
}

// AwaitClosed waits until the adapter with this name is closed.
func (n *Node) AwaitClosed(ctx context.Context, name string) error {
	for {
		n.mu.Lock()
		closed, changed := slices.Contains(n.closed, name), n.changed
		n.mu.Unlock()
		if closed {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("adapter %s is still open: %w", name, ctx.Err())
		}
	}
}

// Open returns the number of open adapters.
func (n *Node) Open() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.adapters)
}

type messenger struct {
	node    *Node
	name    string
	adapter actors.Adapter
	ready   *sync.Cond
	inbox   []actors.Message
	closed  bool
}

func (m *messenger) Self() actors.PID { return actors.PID{Name: m.name, Address: Address} }

// Send sends a message to an adapter. Other receivers are the scripted actor, whose response is sent back to this
// adapter.
func (m *messenger) Send(to actors.PID, msg actors.Message) {
	m.node.mu.Lock()
	adapter := m.node.adapters[to.Name] != nil
	m.node.mu.Unlock()
	if adapter {
		_ = m.node.Send(to.Text(), msg)
		return
	}
	answer, err := m.node.Actor(m.node, msg)
	if err != nil {
		answer = &local.ActorTerminated{Pid: to.Text(), Reason: err.Error()}
	}
	_ = m.node.Send(m.Self().Text(), answer)
}

func (m *messenger) Ask(ctx context.Context, _ actors.PID, msg actors.Message) (actors.Message, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return m.node.Actor(m.node, msg)
}

func (m *messenger) Watch(actors.PID) {}

func (m *messenger) Open(name string, adapter actors.Adapter) (actors.Messenger, error) {
	m.node.mu.Lock()
	defer m.node.mu.Unlock()
	if m.node.adapters[name] != nil {
		return nil, actors.ErrNameTaken
	}
	opened := &messenger{node: m.node, name: name, adapter: adapter, ready: sync.NewCond(&m.node.mu)}
	m.node.adapters[name] = opened
	go opened.run()
	return opened, nil
}

func (m *messenger) run() {
	for {
		m.node.mu.Lock()
		for len(m.inbox) == 0 && !m.closed {
			m.ready.Wait()
		}
		batch, closed := m.inbox, m.closed
		m.inbox = nil
		m.node.mu.Unlock()
		if closed {
			return
		}
		for _, msg := range batch {
			m.adapter.Receive(m, actors.PID{}, msg)
		}
	}
}

func (m *messenger) Close() {
	m.node.mu.Lock()
	defer m.node.mu.Unlock()
	if m.adapter == nil || m.closed {
		return
	}
	m.closed = true
	m.ready.Signal()
	delete(m.node.adapters, m.name)
	m.node.closed = append(m.node.closed, m.name)
	close(m.node.changed)
	m.node.changed = make(chan struct{})
}

// Answer returns an Actor with a fixed response.
func Answer(status uint32, message string) func(*Node, actors.Message) (actors.Message, error) {
	return func(*Node, actors.Message) (actors.Message, error) {
		return &local.CallAnswered{Status: status, Message: message}, nil
	}
}
