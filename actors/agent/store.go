package agent

import (
	"bytes"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// stores contains writes in progress, and failed ones that wait for a retry.
type stores struct {
	last    uint64
	writes  map[uint64]write
	retries map[uint64]retriable
}

// write is a write to the disk with the data to continue afterwards.
type write interface {
	// stored continues after the write. If answer.Error is set, the write failed.
	stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored)
}

// retriable is a write that must be retried until it succeeds.
type retriable interface {
	write
	again(ctx actors.Context, a *Agent)
}

var _ = image.Types(logOnly{}, &drainWrite{}, &frameworkWrite{}, &executorWrite{}, &taskWrite{}, &identityWrite{}, &operationWrite{},
	&jointWrite{}, &updateWrite{}, &acknowledgementWrite{}, &backlogWrite{}, &abandonment{}, departure{})

const (
	storeRetryMin = time.Second
	storeRetryMax = time.Minute
)

// whenStored returns the correlation ID for a write, whose response is passed to w. Call it in the literal of the
// message, so that the written data and its purpose are in one place.
func (a *Agent) whenStored(w write) uint64 {
	if a.stores.writes == nil {
		a.stores.writes = map[uint64]write{}
	}
	a.stores.last++
	a.stores.writes[a.stores.last] = w
	return a.stores.last
}

func (a *Agent) checkpointStored(ctx actors.Context, msg *local.CheckpointStored) {
	w, ok := a.stores.writes[msg.GetCorrelation()]
	if !ok {
		ctx.Log().Warn().Uint64("correlation", msg.GetCorrelation()).Msg("ignoring an unexpected response of the disk")
		return
	}
	delete(a.stores.writes, msg.GetCorrelation())
	if msg.GetError() != "" {
		ctx.Log().Error().Str("error", msg.GetError()).Msg("failed to write checkpoint")
		a.testDisk(ctx)
	}
	w.stored(ctx, a, msg)
	a.resumeLaunches(ctx)
}

// retryStore retries a write after the backoff.
func (a *Agent) retryStore(ctx actors.Context, backoff time.Duration, w retriable) {
	if a.stores.retries == nil {
		a.stores.retries = map[uint64]retriable{}
	}
	a.stores.last++
	a.stores.retries[a.stores.last] = w
	ctx.After(backoff, &local.StoreRetryDue{Retry: a.stores.last})
}

func (a *Agent) storeRetryDue(ctx actors.Context, msg *local.StoreRetryDue) {
	if w := a.stores.retries[msg.GetRetry()]; w != nil {
		delete(a.stores.retries, msg.GetRetry())
		w.again(ctx, a)
	}
}

// logOnly is used for writes whose failure only causes repeated work after a restart. checkpointStored logs errors.
type logOnly struct{}

func (logOnly) stored(actors.Context, *Agent, *local.CheckpointStored) {}

// If the disk accepts no writes, updates are sent to the framework without a checkpoint, both for running and
// terminated tasks. The executor receives the acknowledgment when either the framework or the disk has the update, so
// that no update is lost with the agent. Missing updates are written when the disk accepts writes again.
//
// If the agent fails before that, the next one finds the tasks in their last stored state, and determines their result
// from their containers. It then reports the result again, and the master knows whether the framework already received
// it.

// backlogRecord is a record to be written to the log of a stream, with the executor that waits for it, if any.
type backlogRecord struct {
	record *wire.StatusUpdateRecord
	from   *executor
}

// forwardWithoutDisk sends all updates that are not on disk to the framework, in order.
func (s *updateStream) forwardWithoutDisk(ctx actors.Context, a *Agent) {
	rests := len(s.pending) == 0
	for _, u := range s.unstored {
		s.addToBacklog(ctx, a, backlogRecord{s.updateRecord(u.update), u.from})
		s.pending = append(s.pending, u.update)
	}
	s.unstored = nil
	if rests {
		s.forward(ctx, a, updateRetryMin)
	}
}

// addToBacklog appends a record to the backlog. The first record starts the attempts to write it.
func (s *updateStream) addToBacklog(ctx actors.Context, a *Agent, d backlogRecord) {
	s.backlog = append(s.backlog, d)
	if len(s.backlog) == 1 {
		a.retryStore(ctx, storeRetryMin, &backlogWrite{s, storeRetryMin})
	}
}

// acknowledgeToExecutor acknowledges an update to the executor, because the framework has it.
func (s *updateStream) acknowledgeToExecutor(ctx actors.Context, uuid []byte) {
	for i := range s.backlog {
		d := &s.backlog[i]
		if u := d.record.GetUpdate(); u != nil && bytes.Equal(u.GetUuid(), uuid) {
			s.settleRecord(ctx, d)
		}
	}
}

// settleRecord handles an update that can no longer be lost.
func (s *updateStream) settleRecord(ctx actors.Context, d *backlogRecord) {
	u := d.record.GetUpdate()
	if u == nil {
		return
	}
	s.received[string(u.GetUuid())] = true
	if d.from != nil {
		acknowledge(ctx, d.from, u.GetStatus())
		d.from = nil
	}
}

// backlogWrite writes the first record of a stream's backlog. The stream may already be closed.
type backlogWrite struct {
	stream  *updateStream
	backoff time.Duration
}

func (w *backlogWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	s := w.stream
	switch {
	case len(s.backlog) == 0: // Its framework was removed.
	case answer.GetError() != "":
		a.retryStore(ctx, w.backoff, w)
	default:
		s.settleRecord(ctx, &s.backlog[0])
		s.backlog = s.backlog[1:]
		s.writeBacklog(ctx, a, storeRetryMin)
	}
}

func (w *backlogWrite) again(ctx actors.Context, a *Agent) {
	w.stream.writeBacklog(ctx, a, backoff.Next(w.backoff, storeRetryMin, storeRetryMax))
}

func (s *updateStream) writeBacklog(ctx actors.Context, a *Agent, backoff time.Duration) {
	if len(s.backlog) > 0 && a.isCollected(s.executor) {
		s.backlog = nil
	}
	if len(s.backlog) > 0 {
		s.write(ctx, a, s.backlog[0].record, &backlogWrite{s, backoff})
	}
}
