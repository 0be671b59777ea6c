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

// This file contains the transactions of a worker with the store.

const (
	// lapseTime is how long a worker handles requests after the last second in which it sent a successful transaction. It ends well
	// before the lease.
	lapseTime = LeaseTime - 4*time.Second
	// A transaction is repeated after silenceTicks without a response, and after errorTicks if it has failed.
	silenceTicks = 3 * second
	errorTicks   = second / 2
	// maxBatch limits the bytes that wait for the next transaction. Each request counts at least requestOverhead.
	maxBatch        = 8 << 20
	requestOverhead = 128
	// After a transaction with at least minGathered requests, the next one waits for more, but no longer than maxGathering.
	minGathered, maxGathering = 4, 2 * time.Millisecond
)

// tenure is what a worker knows about its lease and the store.
type tenure struct {
	store actors.PID
	// lease, table and full are from the last successful transaction. lease is nil if the worker has none.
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
	// awaited is the number of further requests for which the next transaction waits, until the timer gathering ends.
	awaited   int
	gathering actors.Timer
	// These are IDs of attempts: the last one that was sent, that has succeeded, and that is older than lapseTime.
	sent, confirmed, lapsed uint64
	// ready means that the worker has had a lease.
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
	begun    time.Time
}

func (t *tenure) isLeased() bool { return t.lease != nil && t.confirmed > t.lapsed }

// addToBatch schedules the transaction behind the requests that are already in the mailbox, so that it combines them.
func (w *worker) addToBatch(s *custom.Session, size int) {
	w.next.bytes += size + requestOverhead
	w.awaited = max(0, w.awaited-1)
	if !w.scheduled && w.current == nil && w.awaited == 0 {
		w.scheduled = true
		s.Send(s.Self(), &shards.SyncDue{})
	}
}

// gather delays the transaction after a busy one until as many requests have arrived as that one has answered, for at most half of its
// duration. Otherwise, the clients form two groups that take turns, and each change costs twice as many transactions and system calls.
func (w *worker) gather(s *custom.Session, last *transaction) {
	w.awaited = len(last.outputs)
	w.gathering = s.After(max(0, min(s.Now().Sub(last.begun)/2, maxGathering)), &shards.SyncDue{})
}

func (w *worker) renew(s *custom.Session) {
	s.After(lapseTime, &shards.LapseDue{Sync: w.sent})
	w.renewalDue = true
	w.sync(s)
	if w.settings.ExternalStore && w.lapsed > 0 && w.confirmed <= w.lapsed {
		s.SendToScheduler(&shards.Failure{Reason: w.storeProblem()})
	}
}

func (t *tenure) storeProblem() string { return cmp.Or(t.storeError, "the store doesn't respond") }

func (w *worker) storeAvailable(s *custom.Session) {
	if w.settings != nil && !w.settings.ExternalStore && w.store != s.Sender() {
		if w.store = s.Sender(); w.current != nil {
			w.current.repeatAt = w.ticks
		}
		w.sync(s)
	}
}

// sync begins the next transaction, if there is work and none is in progress.
func (w *worker) sync(s *custom.Session) {
	if w.current != nil || w.store.IsZero() {
		return
	}
	if w.gathering != 0 {
		s.Cancel(w.gathering)
		w.gathering, w.awaited = 0, 0
	}
	wanted, heir := w.plan(s)
	lease := &shards.Lease{Worker: s.Self().Text(), Shards: wanted, Leaving: w.leaving}
	lease.Owner, lease.Version = w.lease.GetOwner(), w.lease.GetVersion()
	switch {
	case w.lease == nil:
		lease.Owner, lease.Version = s.NewID(), 1
	case len(w.next.writes) > 0 || w.leaving != w.lease.Leaving || !slices.Equal(wanted, w.lease.Shards):
		lease.Version++
	case len(w.next.outputs)+len(w.next.loads) == 0 && !w.renewalDue:
		return
	}
	w.sent++
	request := &shards.Sync{Id: w.sent, Shards: w.settings.Shards, Lease: lease}
	for _, a := range w.next.writes {
		a.changed = false
		request.Writes = append(request.Writes, &shards.State{Kind: a.address.Kind, Name: a.address.Name, Data: a.data})
	}
	for _, a := range w.next.loads {
		request.Loads = append(request.Loads, &shards.State{Kind: a.address.Kind, Name: a.address.Name})
	}
	w.current = &transaction{batch: w.next, request: request, heir: heir, repeatAt: w.ticks + silenceTicks, begun: s.Now()}
	w.next, w.renewalDue = batch{}, false
	s.Send(w.store, request)
}

// plan returns the shards for the next transaction. It adds the free ones that belong here, and stops serving one that belongs to
// another worker, the heir. The transaction contains the last writes of that shard.
func (w *worker) plan(s *custom.Session) (wanted []uint32, heir string) {
	if w.lease == nil {
		return nil, ""
	}
	taken, workers := make([]bool, w.table.Shards), placement{}
	for _, lease := range w.table.Leases {
		for _, shard := range lease.Shards {
			taken[shard] = true
		}
		if isLeaving := lease.Leaving || w.leaving && lease.Worker == w.lease.Worker; !isLeaving {
			workers = append(workers, candidate{lease.Worker, hash(lease.Worker)})
		}
	}
	abandons := w.leaving && w.ticks >= w.abandonAt
	for shard := range w.table.Shards {
		best := workers.best(shard)
		belongsElsewhere := best != w.lease.Worker && best != ""
		switch {
		case w.owned[shard] == nil:
			if !taken[shard] && best == w.lease.Worker {
				wanted = append(wanted, shard)
			}
		case abandons || belongsElsewhere && heir == "":
			heir = best
			w.closeShard(s, shard)
		default:
			wanted = append(wanted, shard)
		}
	}
	return wanted, heir
}

// placement is rendezvous hashing: a new or lost worker moves only its own share of the shards.
type placement []candidate

type candidate struct {
	worker string
	seed   uint64
}

// best returns the worker to which a shard belongs; empty if there is none.
func (p placement) best(shard uint32) (worker string) {
	var highest uint64
	for _, c := range p {
		if score := mix(c.seed + uint64(shard)*0x9e3779b97f4a7c15); score >= highest {
			worker, highest = c.worker, score
		}
	}
	return worker
}

func (w *worker) closeShard(s *custom.Session, shard uint32) {
	w.next.loads = slices.DeleteFunc(w.next.loads, func(a *activation) bool {
		isInShard := w.owned[shard][a.address] == a
		if isInShard {
			a.refuseWaiting(s, movingReason)
		}
		return isInShard
	})
	delete(w.owned, shard)
}

func (a *activation) refuseWaiting(s *custom.Session, reason string) {
	for _, in := range a.waiting {
		in.refuse(s, shards.Response_RETRY, reason)
	}
}

func (w *worker) repeatIfDue(s *custom.Session) {
	switch t := w.current; {
	case t == nil || w.ticks < t.repeatAt:
	case w.lease == nil:
		// The creation of a lease is never repeated, since a late copy could restore a lease that the store has removed.
		w.current = nil
		w.sync(s)
	default:
		w.sent++
		t.repeatAt = w.ticks + silenceTicks
		s.Send(w.store, &shards.Sync{
			Id: w.sent, Shards: t.request.Shards, Lease: t.request.Lease, Writes: t.request.Writes, Loads: t.request.Loads,
		})
	}
}

// synced handles the result of any attempt of the current transaction.
func (w *worker) synced(s *custom.Session, result *shards.Synced) {
	t := w.current
	if t == nil || result.Id < t.request.Id || s.Sender() != w.store {
		return
	}
	if result.Error != "" {
		if result.Error != w.storeError {
			s.Log().Warn().Str("reason", result.Error).Msg("failed to reach the store, retrying")
		}
		w.storeError, t.repeatAt = result.Error, min(t.repeatAt, w.ticks+errorTicks)
		return
	}
	w.current, w.storeError = nil, ""
	if result.Lost {
		w.loseLease(s, t)
	} else {
		w.confirm(s, t, result)
	}
	if len(t.outputs) >= minGathered && !result.Lost {
		w.gather(s, t)
	} else {
		w.sync(s)
	}
}

func (w *worker) confirm(s *custom.Session, t *transaction, result *shards.Synced) {
	w.lease, w.table, w.full, w.confirmed = leaseOf(result.Table, t.request.Lease.Owner), result.Table, result.Full, result.Id
	if w.owned == nil {
		w.owned = map[uint32]map[Address]*activation{}
	}
	for _, shard := range w.lease.Shards {
		if w.owned[shard] == nil {
			w.owned[shard] = map[Address]*activation{}
		}
	}
	for _, out := range t.outputs {
		w.release(s, out)
	}
	for i, a := range t.loads {
		waiting := a.waiting
		a.data, a.waiting = result.Loaded[i], nil
		for _, in := range waiting {
			w.request(s, in)
		}
	}
	if heir, _ := actors.ParsePID(t.heir); !heir.IsZero() {
		s.Send(heir, &shards.ShardReleased{})
	}
	if !w.ready {
		w.ready = true
		s.Update(w.task, mesos.TaskState_TASK_RUNNING, "")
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
func (w *worker) loseLease(s *custom.Session, t *transaction) {
	const reason = "the worker has lost its lease"
	s.Log().Warn().Int("shards", len(w.owned)).Msg(reason)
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
	refuse(w.next.outputs, shards.Response_RETRY)
	for _, a := range slices.Concat(t.loads, w.next.loads) {
		a.refuseWaiting(s, reason)
	}
	w.lease, w.owned, w.next = nil, nil, batch{}
}
