package live

import (
	"sync/atomic"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/peers"
)

// inbox counts the bytes that other nodes have added to a mailbox since its owner took the current batch.
type inbox struct{ bytes atomic.Int64 }

func (i *inbox) reserve(size int) bool {
	if i.bytes.Load() >= peers.MaxInbox {
		return false
	}
	i.bytes.Add(int64(size) + peers.Overhead)
	return true
}

func (i *inbox) clear() {
	if i.bytes.Load() != 0 { // A store would slow down each batch of actors that only get local messages.
		i.bytes.Store(0)
	}
}

// Inbox returns a function for the transport, which calls it before it delivers a message of that size to an actor or adapter. If it
// returns false, the receiver is too slow, and the message must be dropped. The name is escaped, as between nodes.
func (n *Node) Inbox(name string) (reserve func(size int) bool) {
	to := n.refer(n.PID(actors.UnescapeName(name)))
	return func(size int) bool {
		if box := n.mailboxOf(to); box != nil {
			return box.inbox.reserve(size)
		}
		process, _ := n.system.ProcessRegistry.GetLocal(name)
		a, isAdapter := process.(*adapter)
		return !isAdapter || a.inbox.reserve(size)
	}
}
