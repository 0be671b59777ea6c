package transport

import (
	"cmp"
	"time"
)

// Limits limits the resources that peers can consume on a node. Zero values stand for the defaults.
type Limits struct {
	// Connections is the maximum number of simultaneous connections, including HTTP. Beyond it, the connection that
	// has been idle longest is closed. Nodes, event streams and other requests each have a reserved share of a
	// sixteenth. Default 20,000, or three quarters of the process's limit of open files if that is less: the rest is
	// reserved for the node's own work, which must continue however many clients connect.
	Connections int
	// Idle is the idle timeout of connections after a request; before the first request it is Greeting. It doesn't
	// apply to connections from hosts with an event stream. Default 2 minutes.
	Idle time.Duration
	// Message is the size in bytes of the largest message sent or received. Default 64 MB.
	Message int
	// Assembly is the maximum total size in bytes of all partially received messages. Default 256 MB.
	Assembly int
	// Queue is the maximum number of bytes queued for one peer. Beyond it, the peer is disconnected. A single larger
	// message is still sent if the queue is empty. Default 16 MB.
	Queue int
	// Watches is the maximum number of watches that one peer can hold on this node's actors. Default 10,000.
	Watches int
	// Silence is the time without a frame after which a peer is considered lost. Default 12 s; peers send a frame
	// every third of it.
	Silence time.Duration
	// Greeting is the timeout for each of these steps: the first data on a connection, the detection of its protocol,
	// the hello of a stream, and the first frame after the hello. Default 30 s: after a failover thousands of agents
	// connect at once, and rejected ones would only retry.
	Greeting time.Duration
}

func (l Limits) withDefaults() Limits {
	return l.or(Limits{
		Connections: connectionsWithin(openFiles(), 20_000), Message: 64 << 20, Assembly: 256 << 20, Queue: 16 << 20, Watches: 10_000,
		Silence: 12 * time.Second, Greeting: 30 * time.Second, Idle: 2 * time.Minute,
	})
}

// or replaces the zero values.
func (l Limits) or(defaults Limits) Limits {
	l.Connections = cmp.Or(l.Connections, defaults.Connections)
	l.Message = cmp.Or(l.Message, defaults.Message)
	l.Assembly = cmp.Or(l.Assembly, defaults.Assembly)
	l.Queue = cmp.Or(l.Queue, defaults.Queue)
	l.Watches = cmp.Or(l.Watches, defaults.Watches)
	l.Silence = cmp.Or(l.Silence, defaults.Silence)
	l.Greeting = cmp.Or(l.Greeting, defaults.Greeting)
	l.Idle = cmp.Or(l.Idle, defaults.Idle)
	return l
}

// AllowConnections raises the limit of open files to the number required for n connections, as far as permitted, and
// returns how many connections are then possible. Exceeding the hard limit requires CAP_SYS_RESOURCE, which root has.
func AllowConnections(n int) int {
	wanted := uint64(n) + uint64(n)/3 + 1 // connections can use three quarters of the files
	raiseOpenFiles(wanted)
	return connectionsWithin(openFiles(), n)
}

// connectionsWithin returns how many of n connections are possible with this limit of open files.
func connectionsWithin(files uint64, n int) int { return int(min(uint64(n), files-files/4)) }

const (
	// frameSize is the maximum number of bytes of items in a frame, so that a large message doesn't delay the
	// acknowledgments and keepalives behind it.
	frameSize = 32 << 10
	// maxFrame is the maximum size of a received frame: frameSize and ample room for the other fields.
	maxFrame = frameSize + 4<<10
	// acknowledgeEvery is the number of delivered items after which an acknowledgment is sent without waiting for the
	// heartbeat.
	acknowledgeEvery = 4096
)
