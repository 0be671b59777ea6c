package agent

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// updateStream sends the updates of a task to its framework, in order and one at a time. An update is repeated until
// the framework acknowledges it. Only then is the next one sent.
type updateStream struct {
	key taskKey
	// executor is nil for tasks without an executor on this agent, whose updates are not checkpointed.
	executor *executor
	durable  bool

	// received contains the uuids of all received updates. The value is true if the update is on disk.
	received map[string]bool
	// unstored contains updates that are not on disk yet. Only the first one is being written, because a failed write
	// followed by a successful one would change their order.
	unstored []unstored
	// backlog contains records whose write failed, and the following ones; see store.go.
	backlog []backlogRecord
	// pending contains updates that are on disk or in the backlog and not acknowledged by the framework. The first one
	// has been sent.
	pending []*wire.StatusUpdate
	// acknowledging is set while the acknowledgment of the first one is being written.
	acknowledging bool

	retry    actors.Timer
	interval time.Duration
	closed   bool
}

// unstored is an update with the executor that waits for it, if any.
type unstored struct {
	update *wire.StatusUpdate
	from   *executor
}

// stream returns or creates the stream of a task.
func (a *Agent) stream(key taskKey, e *executor) *updateStream {
	s := a.streams.Get(key)
	if s == nil {
		s = &updateStream{key: key, executor: e, durable: e != nil && e.durable, received: map[string]bool{}}
		a.streams.Set(key, s)
	}
	return s
}

// duplicate reports whether the update was already received, and acknowledges it to the executor if it is on disk.
func (s *updateStream) duplicate(ctx actors.Context, status *mesos.TaskStatus, from *executor) bool {
	stored, known := s.received[string(status.GetUuid())]
	if stored && from != nil {
		acknowledge(ctx, from, status)
	}
	return known
}

// take adds an update to the stream. After it is on disk, it is acknowledged to `from` and forwarded.
func (s *updateStream) take(ctx actors.Context, a *Agent, update *wire.StatusUpdate, from *executor) {
	s.received[string(update.GetUuid())] = false
	s.unstored = append(s.unstored, unstored{update, from})
	if len(s.unstored) == 1 {
		s.store(ctx, a, storeRetryMin)
	}
}

// store writes the first update that is not on disk, and retries until it succeeds. Meanwhile, the executor keeps its
// update, and the framework doesn't receive it unless the disk accepts no writes at all.
func (s *updateStream) store(ctx actors.Context, a *Agent, backoff time.Duration) {
	switch {
	case s.closed || len(s.unstored) == 0:
	case !s.durable:
		s.commit(ctx, a)
	case len(s.backlog) > 0:
		s.forwardWithoutDisk(ctx, a)
	default:
		s.write(ctx, a, s.updateRecord(s.unstored[0].update), &updateWrite{s, backoff})
	}
}

// updateWrite is the write of the stream's first update that is not on disk.
type updateWrite struct {
	stream  *updateStream
	backoff time.Duration
}

func (w *updateWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	switch {
	case w.stream.closed:
	case answer.GetError() != "" && a.disk.refusal != "":
		w.stream.forwardWithoutDisk(ctx, a)
	case answer.GetError() != "":
		a.retryStore(ctx, w.backoff, w)
	default:
		w.stream.commit(ctx, a)
	}
}

func (w *updateWrite) again(ctx actors.Context, a *Agent) {
	w.stream.store(ctx, a, backoff.Next(w.backoff, storeRetryMin, storeRetryMax))
}

// write appends to the log of a durable stream.
func (s *updateStream) write(ctx actors.Context, a *Agent, record *wire.StatusUpdateRecord, w write) {
	ctx.Send(a.checkpoint, &local.StoreUpdate{
		AgentId: a.info.GetId(), FrameworkId: s.executor.framework.info.GetId(), ExecutorId: s.executor.info.GetExecutorId(),
		ContainerId: s.executor.container, TaskId: taskID(s.key.task), Record: record, Correlation: a.whenStored(w)})
}

// commit forwards the first unstored update after it was written, and writes the next one.
func (s *updateStream) commit(ctx actors.Context, a *Agent) {
	u := s.unstored[0]
	s.unstored = s.unstored[1:]
	s.received[string(u.update.GetUuid())] = true
	s.pending = append(s.pending, u.update)
	if u.from != nil {
		acknowledge(ctx, u.from, u.update.GetStatus())
	}
	// Each repetition carries the task's latest state. After a backoff, the master would learn of the end minutes late.
	if len(s.pending) == 1 || u.update.GetStatus().GetState().IsTerminal() && s.interval > updateRetryMin {
		s.forward(ctx, a, updateRetryMin)
	}
	s.store(ctx, a, storeRetryMin)
}

// forward sends the first pending update to the master, and repeats it after the interval. While the agent is not
// registered, it does nothing.
func (s *updateStream) forward(ctx actors.Context, a *Agent, interval time.Duration) {
	if a.phase != registered || len(s.pending) == 0 || s.acknowledging {
		return
	}
	update := proto.CloneOf(s.pending[0])
	if t := s.task(); t != nil {
		update.LatestState = t.state.GetState().Enum()
		t.state = proto.CloneOf(t.state)
		t.state.StatusUpdateState = update.GetStatus().GetState().Enum()
		t.state.StatusUpdateUuid = update.GetUuid()
		a.taskChanged(t)
	}
	self := ctx.Self().Text()
	ctx.Send(a.registration.master, &wire.ForwardStatusUpdate{Update: update, Pid: &self})
	ctx.Cancel(s.retry)
	s.interval = interval
	s.retry = ctx.After(interval, &local.StatusUpdateRetryDue{FrameworkId: s.key.framework, TaskId: s.key.task})
}

func (a *Agent) statusUpdateRetryDue(ctx actors.Context, msg *local.StatusUpdateRetryDue) {
	if s := a.streams.Get(taskKey{msg.GetFrameworkId(), msg.GetTaskId()}); s != nil {
		s.forward(ctx, a, backoff.Next(s.interval, updateRetryMin, updateRetryMax))
	}
}

// acknowledgeStatusUpdate handles the framework's acknowledgment of the last sent update. Others are outdated.
func (a *Agent) acknowledgeStatusUpdate(ctx actors.Context, msg *wire.AcknowledgeStatusUpdate) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	s := a.streams.Get(taskKey{msg.GetFrameworkId().GetValue(), msg.GetTaskId().GetValue()})
	if a.phase != registered || s == nil || len(s.pending) == 0 || s.acknowledging ||
		!bytes.Equal(s.pending[0].GetUuid(), msg.GetUuid()) {
		ctx.Log().Warn().Str("task", msg.GetTaskId().GetValue()).Hex("uuid", msg.GetUuid()).
			Msg("dropping an unexpected acknowledgement")
		return
	}
	ctx.Cancel(s.retry)
	s.acknowledgeToExecutor(ctx, s.pending[0].GetUuid())
	if s.pending[0].GetStatus().GetState().IsTerminal() {
		s.end(ctx, a)
	} else {
		s.acknowledging = true
		s.storeAcknowledgement(ctx, a, storeRetryMin)
	}
}

// storeAcknowledgement sends the next update after the acknowledgment of this one is on disk. Otherwise a restarted
// agent could send this one again after the next one, and the task's state would go backward.
func (s *updateStream) storeAcknowledgement(ctx actors.Context, a *Agent, backoff time.Duration) {
	switch {
	case s.closed:
	case !s.durable:
		s.advance(ctx, a)
	case len(s.backlog) > 0:
		s.addToBacklog(ctx, a, backlogRecord{record: acknowledgementRecord(s.pending[0])})
		s.advance(ctx, a)
	default:
		s.write(ctx, a, acknowledgementRecord(s.pending[0]), &acknowledgementWrite{s, backoff})
	}
}

// advance continues with the update after the acknowledged one.
func (s *updateStream) advance(ctx actors.Context, a *Agent) {
	s.acknowledging = false
	s.pending = s.pending[1:]
	s.forward(ctx, a, updateRetryMin)
}

// note writes an acknowledgment without waiting for it.
func (s *updateStream) note(ctx actors.Context, a *Agent, acknowledged *wire.StatusUpdate) {
	switch record := acknowledgementRecord(acknowledged); {
	case !s.durable:
	case len(s.backlog) > 0:
		s.addToBacklog(ctx, a, backlogRecord{record: record})
	default:
		s.write(ctx, a, record, logOnly{})
	}
}

// updateRecord returns the record of an update. If the task is being killed, it contains the kill policy for an executor
// that continues the kill after a restart.
func (s *updateStream) updateRecord(update *wire.StatusUpdate) *wire.StatusUpdateRecord {
	record := &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_UPDATE.Enum(), Update: update}
	if t := s.task(); t != nil && update.GetStatus().GetState() == mesos.TaskState_TASK_KILLING {
		record.KillPolicy = t.killPolicy
	}
	return record
}

func acknowledgementRecord(update *wire.StatusUpdate) *wire.StatusUpdateRecord {
	return &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_ACK.Enum(), Uuid: update.GetUuid()}
}

// acknowledgementWrite is the write of an acknowledgment.
type acknowledgementWrite struct {
	stream  *updateStream
	backoff time.Duration
}

func (w *acknowledgementWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	switch {
	case w.stream.closed:
	case answer.GetError() != "" && a.disk.refusal != "":
		w.stream.addToBacklog(ctx, a, backlogRecord{record: acknowledgementRecord(w.stream.pending[0])})
		w.stream.advance(ctx, a)
	case answer.GetError() != "":
		a.retryStore(ctx, w.backoff, w)
	default:
		w.stream.advance(ctx, a)
	}
}

func (w *acknowledgementWrite) again(ctx actors.Context, a *Agent) {
	w.stream.storeAcknowledgement(ctx, a, backoff.Next(w.backoff, storeRetryMin, storeRetryMax))
}

// end closes the stream after the acknowledgment of a terminal update. It doesn't wait for the disk. Without the
// record, a restarted agent only sends this update again, while the framework can reuse the task's ID immediately.
func (s *updateStream) end(ctx actors.Context, a *Agent) {
	s.note(ctx, a, s.pending[0])
	t := s.task()
	a.closeStream(ctx, s)
	if t != nil && t.terminal() {
		a.completeTask(ctx, t)
	}
}

// settle closes the stream without waiting for acknowledgments, and writes them to disk.
func (s *updateStream) settle(ctx actors.Context, a *Agent) {
	for _, u := range s.pending {
		s.note(ctx, a, u)
	}
	a.closeStream(ctx, s)
}

// launched returns the launch time of the last update.
func (s *updateStream) launched() int64 {
	if n := len(s.unstored); n > 0 {
		return s.unstored[n-1].update.GetLaunchedNanos()
	}
	if n := len(s.pending); n > 0 {
		return s.pending[n-1].GetLaunchedNanos()
	}
	return 0
}

func (s *updateStream) task() *task {
	if s.executor == nil {
		return nil
	}
	return s.executor.tasks.Get(s.key.task)
}

func (a *Agent) closeStream(ctx actors.Context, s *updateStream) {
	ctx.Cancel(s.retry)
	s.closed = true
	if a.streams.Get(s.key) == s {
		a.streams.Delete(s.key)
	}
}

// closeStreams discards the updates of a removed framework.
func (a *Agent) closeStreams(ctx actors.Context, framework string) {
	for key, s := range a.streams.All() {
		if key.framework == framework {
			a.closeStream(ctx, s)
			s.backlog = nil
		}
	}
}

// pauseUpdates pauses all streams, because there is no master.
func (a *Agent) pauseUpdates(ctx actors.Context) {
	for _, s := range a.streams.All() {
		ctx.Cancel(s.retry)
	}
}

// resumeUpdates repeats the pending updates of tasks and operations, because the previous master may not have forwarded
// them.
func (a *Agent) resumeUpdates(ctx actors.Context) {
	for _, s := range a.streams.All() {
		s.forward(ctx, a, updateRetryMin)
	}
	for _, o := range a.operations.All() {
		if o.finished() {
			a.reportOperation(ctx, o, updateRetryMin)
		}
	}
}

// resendUpdates repeats pending updates to a framework that has reconnected. It may have missed them, and their next
// retry may be minutes away. Mesos does the same (src/slave/slave.cpp, updateFramework).
func (a *Agent) resendUpdates(ctx actors.Context, f *framework) {
	for _, s := range a.streams.All() {
		if s.key.framework == f.id() {
			s.forward(ctx, a, updateRetryMin)
		}
	}
}

// replay restores the stream from its log.
func (s *updateStream) replay(records []*wire.StatusUpdateRecord) {
	for _, r := range records {
		if r.GetType() == wire.StatusUpdateRecord_UPDATE {
			s.received[string(r.GetUpdate().GetUuid())] = true
			s.pending = append(s.pending, r.GetUpdate())
			continue
		}
		s.pending = slices.DeleteFunc(s.pending, func(u *wire.StatusUpdate) bool { return bytes.Equal(u.GetUuid(), r.GetUuid()) })
	}
}
