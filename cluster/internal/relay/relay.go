// Package relay limits the data that schedulers and executors exchange through masters and agents. It shares connections
// with the messages of other frameworks, and its delivery isn't guaranteed. A queue therefore counts it separately, and
// drops it instead of closing the connection.
package relay

import (
	"google.golang.org/protobuf/proto"

	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// Is reports whether a message carries data between a scheduler and an executor.
func Is(message proto.Message) bool {
	switch message := message.(type) {
	case *wire.FrameworkMessage, *wire.ExecutorMessage:
		return true
	case *schedulerv1.Call:
		return message.GetType() == schedulerv1.Call_MESSAGE
	case *schedulerv1.Event:
		return message.GetType() == schedulerv1.Event_MESSAGE
	case *executorv1.Event:
		return message.GetType() == executorv1.Event_MESSAGE
	}
	return false
}

// Backlog is an upper bound of the relayed bytes in a queue. Its methods take the current size of the whole queue.
type Backlog struct{ bytes int }

// Add counts a relayed message, or returns false if it must be dropped. A single message may exceed the limit.
func (b *Backlog) Add(queued, size, limit int) bool {
	b.bytes = min(b.bytes, queued)
	if b.bytes > 0 && b.bytes+size > limit {
		return false
	}
	b.bytes += size
	return true
}

// Others returns the bytes of the other messages, to which the queue's own limit applies.
func (b *Backlog) Others(queued int) int {
	b.bytes = min(b.bytes, queued)
	return queued - b.bytes
}
