package named

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/shards"
)

// TickInterval is the time between two calls of Router.Tick.
const TickInterval = 100 * time.Millisecond

// Durations in ticks.
const (
	second = int(time.Second / TickInterval)
	// refreshTicks is the longest time between two queries for the table.
	refreshTicks = second / 2
	// requestTicks is the timeout of a request. It is longer than the replacement of a lost worker.
	requestTicks = 30 * second
)

// Link is the part of an actors.Context or actors.Messenger that a Router uses.
type Link interface {
	Send(to actors.PID, msg actors.Message)
	Watch(pid actors.PID)
}

// Router sends requests directly to the workers of their shards, and follows the shards when they move. It is plain data, so any actor can
// have one. Other code uses a Client.
type Router struct {
	// Contact is any worker, or the scheduler.
	Contact actors.PID
	// LastID is the ID of the last request. Begin with a random number.
	LastID uint64

	peers  []*peer
	owners []*peer // by shard; nil for a free one
	calls  ordered.Map[uint64, *call]
	// ticks and queries count the calls of Tick, and the queries for the table.
	ticks, queries int
	// stale means that a request waits for a newer table.
	stale bool
}

// peer is a watched worker.
type peer struct {
	pid actors.PID
	// connected means that it has responded during the watch. Only then does it get requests, so that few results are uncertain.
	connected bool
}

type call struct {
	request *shards.Request
	// worker has the request; nil while it certainly has had no effect. reason is why a worker has last refused it.
	worker *peer
	reason string
	begun  int
}

// Result is the end of a request. The outcome of the response is never RETRY.
type Result struct {
	Request  *shards.Request
	Response *shards.Response
}

// Ask sets the ID of a request from NewRequest, and sends it. Its result comes from Receive, Tick or Cancel.
func (r *Router) Ask(link Link, request *shards.Request) {
	r.LastID++
	request.Id = r.LastID
	c := &call{request: request, begun: r.ticks}
	r.calls.Set(request.Id, c)
	r.dispatch(link, c)
}

func (r *Router) dispatch(link Link, c *call) {
	if len(r.owners) > 0 {
		if owner := r.owners[receiverOf(c.request).shard(len(r.owners))]; owner != nil && owner.connected {
			c.worker = owner
			link.Send(owner.pid, c.request)
			return
		}
	}
	r.stale = true
}

// Receive handles a message for the router's actor, and returns the requests that it has ended. It ignores other messages.
func (r *Router) Receive(link Link, from actors.PID, msg actors.Message) []Result {
	switch msg := msg.(type) {
	case *shards.Response:
		switch c := r.calls.Get(msg.Id); {
		case c == nil || c.worker == nil || c.worker.pid != from:
		case msg.Outcome == shards.Response_RETRY:
			c.worker, c.reason, r.stale = nil, msg.Reason, true
		default:
			r.calls.Delete(msg.Id)
			return []Result{{c.request, msg}}
		}
	case *shards.Table:
		r.adopt(link, from, msg)
	case *local.NodeDisconnected:
		return r.disconnect(msg.Pid)
	case *local.ActorTerminated:
		return r.disconnect(msg.Pid)
	}
	return nil
}

// adopt uses a table, which may be older than the last one. That only delays requests, since a worker refuses those for other shards.
func (r *Router) adopt(link Link, from actors.PID, table *shards.Table) {
	if sender := r.peer(from); sender != nil {
		sender.connected = true
	}
	if table.Shards > 0 {
		r.owners = make([]*peer, table.Shards)
	}
	for _, lease := range table.Leases {
		if lease.Leaving && len(lease.Shards) == 0 {
			continue // Its worker is about to exit.
		}
		pid, _ := actors.ParsePID(lease.Worker)
		owner := r.peer(pid)
		if owner == nil {
			owner = &peer{pid: pid}
			r.peers = append(r.peers, owner)
			link.Watch(pid)
			link.Send(pid, &shards.GetTable{})
		}
		for _, shard := range lease.Shards {
			r.owners[shard] = owner
		}
	}
	for c := range r.calls.Values() {
		if c.worker == nil {
			r.dispatch(link, c)
		}
	}
}

func (r *Router) peer(pid actors.PID) *peer {
	return ordered.First(r.peers, func(p *peer) bool { return p.pid == pid })
}

func (r *Router) disconnect(text string) (results []Result) {
	pid, _ := actors.ParsePID(text)
	lost := r.peer(pid)
	if lost == nil {
		return nil
	}
	lost.connected = false
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool { return p == lost })
	for id, c := range r.calls.All() {
		if c.worker == lost {
			results = append(results, r.Cancel(id, "connection lost")...)
		}
	}
	return results
}

// Tick ends the requests that have timed out, and queries the workers for the table in turn.
func (r *Router) Tick(link Link) (results []Result) {
	for id, c := range r.calls.All() {
		if r.ticks-c.begun < requestTicks {
			break
		}
		results = append(results, r.Cancel(id, "timeout")...)
	}
	if r.stale || r.ticks%refreshTicks == 0 {
		source := r.Contact
		if turn := r.queries % (len(r.peers) + 1); turn < len(r.peers) {
			source = r.peers[turn].pid
		}
		link.Send(source, &shards.GetTable{})
		r.queries++
		r.stale = false
	}
	r.ticks++
	return results
}

// Cancel ends a request, unless it has already ended.
func (r *Router) Cancel(id uint64, reason string) []Result {
	c := r.calls.Get(id)
	if c == nil {
		return nil
	}
	r.calls.Delete(id)
	response := &shards.Response{Id: id, Outcome: shards.Response_NOT_HANDLED}
	if c.worker == nil {
		response.Reason = reason + ": " + cmp.Or(c.reason, "no reachable worker has the shard")
	} else {
		response.Outcome, response.Reason = shards.Response_UNCERTAIN, reason+": no response from "+c.worker.pid.Address
	}
	return []Result{{c.request, response}}
}
