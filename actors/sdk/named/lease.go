package named

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/shards"
)

// This file contains the transactions of a host with the store.

const (
	// lapseTime is how long a host handles requests after the last second in which it sent a successful transaction. It ends well
	// before the lease.
	lapseTime = LeaseTime - 4*time.Second
	// A transaction is repeated after silenceTicks without a response, and after errorTicks if it has failed.
	silenceTicks = 3 * second
	errorTicks   = second / 2
	// maxBatch limits the bytes that wait for the next transaction. Each request counts at least requestOverhead.
	maxBatch        = 8 << 20
	requestOverhead = 128
)

// tenure is what a host knows about its lease and the store.
type tenure struct {
	store actors.PID
	// lease, table and full are from the last successful transaction. lease is nil if the host has none.
	lease *shards.Lease
	table *shards.Table
	full  string
	// storeError is the last error since then.
	storeError string

	// next collects the work for the next transaction. current is nil between two of them.
	next    batch
	current *transaction
	// scheduled means that SyncDue is in the mailbox. renewalDue means that the next transaction is needed even without work.
	scheduled, renewalDue bool
	// These are IDs of attempts: the last one that was sent, that has succeeded, and that is older than lapseTime.
	sent, confirmed, lapsed uint64
	// ready means that the host has had a lease.
	ready bool
}

type batch struct {
	writes, loads []*activation
	outputs       []output
	bytes         int
}

type transaction struct {
	batch
	// request is the first attempt.
	request *shards.Sync
	// heir is the next owner of the shard that the transaction releases; empty if there is none.
	heir     string
	repeatAt int
}

func (t *tenure) isLeased() bool { return t.lease != nil && t.confirmed > t.lapsed }

// addToBatch schedules the transaction behind the requests that are already in the mailbox, so that it combines them.
func (h *host) addToBatch(s *custom.Session, size int) {
	h.next.bytes += size + requestOverhead
	if !h.scheduled && h.current == nil {
		h.scheduled = true
		s.Send(s.Self(), &shards.SyncDue{})
	}
}

func (h *host) renew(s *custom.Session) {
	s.After(lapseTime, &shards.LapseDue{Sync: h.sent})
	h.renewalDue = true
	h.sync(s)
	if h.settings.ExternalStore && h.lapsed > 0 && h.confirmed <= h.lapsed {
		s.SendToScheduler(&shards.Failure{Reason: h.storeProblem()})
	}
}

func (t *tenure) storeProblem() string { return cmp.Or(t.storeError, "the store doesn't respond") }

func (h *host) storeAvailable(s *custom.Session) {
	if h.settings != nil && !h.settings.ExternalStore && h.store != s.Sender() {
		if h.store = s.Sender(); h.current != nil {
			h.current.repeatAt = h.ticks
		}
		h.sync(s)
	}
}

// sync begins the next transaction, if there is work and none is in progress.
func (h *host) sync(s *custom.Session) {
	if h.current != nil || h.store.IsZero() {
		return
	}
	wanted, heir := h.plan(s)
	lease := &shards.Lease{Host: s.Self().Text(), Shards: wanted, Leaving: h.leaving}
	lease.Owner, lease.Version = h.lease.GetOwner(), h.lease.GetVersion()
	switch {
	case h.lease == nil:
		lease.Owner, lease.Version = s.NewID(), 1
	case len(h.next.writes) > 0 || h.leaving != h.lease.Leaving || !slices.Equal(wanted, h.lease.Shards):
		lease.Version++
	case len(h.next.outputs)+len(h.next.loads) == 0 && !h.renewalDue:
		return
	}
	h.sent++
	request := &shards.Sync{Id: h.sent, Shards: h.settings.Shards, Lease: lease}
	for _, a := range h.next.writes {
		a.changed = false
		request.Writes = append(request.Writes, &shards.State{Kind: a.address.Kind, Name: a.address.Name, Data: a.data})
	}
	for _, a := range h.next.loads {
		request.Loads = append(request.Loads, &shards.State{Kind: a.address.Kind, Name: a.address.Name})
	}
	h.current = &transaction{batch: h.next, request: request, heir: heir, repeatAt: h.ticks + silenceTicks}
	h.next, h.renewalDue = batch{}, false
	s.Send(h.store, request)
}

// plan returns the shards for the next transaction. It adds the free ones that belong here, and stops serving one that belongs to
// another host, the heir. The transaction contains the last writes of that shard.
func (h *host) plan(s *custom.Session) (wanted []uint32, heir string) {
	if h.lease == nil {
		return nil, ""
	}
	taken, hosts := make([]bool, h.table.Shards), placement{}
	for _, lease := range h.table.Leases {
		for _, shard := range lease.Shards {
			taken[shard] = true
		}
		if isLeaving := lease.Leaving || h.leaving && lease.Host == h.lease.Host; !isLeaving {
			hosts = append(hosts, candidate{lease.Host, hash(lease.Host)})
		}
	}
	abandons := h.leaving && h.ticks >= h.abandonAt
	for shard := range h.table.Shards {
		best := hosts.best(shard)
		belongsElsewhere := best != h.lease.Host && best != ""
		switch {
		case h.owned[shard] == nil:
			if !taken[shard] && best == h.lease.Host {
				wanted = append(wanted, shard)
			}
		case abandons || belongsElsewhere && heir == "":
			heir = best
			h.closeShard(s, shard)
		default:
			wanted = append(wanted, shard)
		}
	}
	return wanted, heir
}

// placement is rendezvous hashing: a new or lost host moves only its own share of the shards.
type placement []candidate

type candidate struct {
	host string
	seed uint64
}

// best returns the host to which a shard belongs; empty if there is none.
func (p placement) best(shard uint32) (host string) {
	var highest uint64
	for _, c := range p {
		if score := mix(c.seed + uint64(shard)*0x9e3779b97f4a7c15); score >= highest {
			host, highest = c.host, score
		}
	}
	return host
}

func (h *host) closeShard(s *custom.Session, shard uint32) {
	h.next.loads = slices.DeleteFunc(h.next.loads, func(a *activation) bool {
		isInShard := h.owned[shard][a.address] == a
		if isInShard {
			a.refuseWaiting(s, movingReason)
		}
		return isInShard
	})
	delete(h.owned, shard)
}

func (a *activation) refuseWaiting(s *custom.Session, reason string) {
	for _, in := range a.waiting {
		in.refuse(s, shards.Response_RETRY, reason)
	}
}

func (h *host) repeatIfDue(s *custom.Session) {
	switch t := h.current; {
	case t == nil || h.ticks < t.repeatAt:
	case h.lease == nil:
		// The creation of a lease is never repeated, since a late copy could restore a lease that the store has removed.
		h.current = nil
		h.sync(s)
	default:
		h.sent++
		t.repeatAt = h.ticks + silenceTicks
		s.Send(h.store, &shards.Sync{
			Id: h.sent, Shards: t.request.Shards, Lease: t.request.Lease, Writes: t.request.Writes, Loads: t.request.Loads,
		})
	}
}

// synced handles the result of any attempt of the current transaction.
func (h *host) synced(s *custom.Session, result *shards.Synced) {
	t := h.current
	if t == nil || result.Id < t.request.Id || s.Sender() != h.store {
		return
	}
	if result.Error != "" {
		if result.Error != h.storeError {
			s.Log().Warn().Str("reason", result.Error).Msg("failed to reach the store, retrying")
		}
		h.storeError, t.repeatAt = result.Error, min(t.repeatAt, h.ticks+errorTicks)
		return
	}
	h.current, h.storeError = nil, ""
	if result.Lost {
		h.loseLease(s, t)
	} else {
		h.confirm(s, t, result)
	}
	h.sync(s)
}

func (h *host) confirm(s *custom.Session, t *transaction, result *shards.Synced) {
	h.lease, h.table, h.full, h.confirmed = leaseOf(result.Table, t.request.Lease.Owner), result.Table, result.Full, result.Id
	if h.owned == nil {
		h.owned = map[uint32]map[Address]*activation{}
	}
	for _, shard := range h.lease.Shards {
		if h.owned[shard] == nil {
			h.owned[shard] = map[Address]*activation{}
		}
	}
	for _, out := range t.outputs {
		h.release(s, out)
	}
	for i, a := range t.loads {
		waiting := a.waiting
		a.data, a.waiting = result.Loaded[i], nil
		for _, in := range waiting {
			h.request(s, in)
		}
	}
	if heir, _ := actors.ParsePID(t.heir); !heir.IsZero() {
		s.Send(heir, &shards.ShardReleased{})
	}
	if !h.ready {
		h.ready = true
		s.Update(h.task, mesos.TaskState_TASK_RUNNING, "")
	}
}

// leaseOf returns nil if the owner has no lease.
func leaseOf(table *shards.Table, owner string) *shards.Lease {
	for _, lease := range table.GetLeases() {
		if lease.Owner == owner {
			return lease
		}
	}
	return nil
}

// loseLease drops all activations. An earlier attempt may have stored the writes of the transaction, but no later turn has had an effect.
func (h *host) loseLease(s *custom.Session, t *transaction) {
	const reason = "the host has lost its lease"
	s.Log().Warn().Int("shards", len(h.owned)).Msg(reason)
	refuse := func(outputs []output, outcome shards.Response_Outcome) {
		for _, out := range outputs {
			s.Send(out.to, &shards.Response{Id: out.response.Id, Outcome: outcome, Reason: reason})
		}
	}
	if len(t.writes) > 0 {
		refuse(t.outputs, shards.Response_UNCERTAIN)
	} else {
		refuse(t.outputs, shards.Response_RETRY)
	}
	refuse(h.next.outputs, shards.Response_RETRY)
	for _, a := range slices.Concat(t.loads, h.next.loads) {
		a.refuseWaiting(s, reason)
	}
	h.lease, h.owned, h.next = nil, nil, batch{}
}
