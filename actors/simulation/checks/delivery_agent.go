package checks

import (
	"maps"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// agentDelivery tracks the logs of one agent during one life.
type agentDelivery struct {
	*Delivery
	baseListener
	agent  string
	writes map[uint64]write   // updates that are being written, by correlation
	tasks  map[uint64]taskKey // tasks that are being written
	runs   map[uint64]string  // containers of executors that are being written
	// launched contains the tasks of these executors, by container.
	launched map[string][]taskKey
	// unstored contains the tasks of updates that are not durable yet, by UUID.
	unstored map[string]taskKey
	// reassured contains the acknowledgments sent to executors in this turn.
	reassured []*executorv1.Event_Acknowledged
}

type write struct {
	stream          *stream
	uuid            string
	acknowledgement bool
}

func (t *agentDelivery) Received(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.CheckpointStored:
		t.answered(msg)
	case *wire.AcknowledgeStatusUpdate:
		t.acknowledged(msg)
	case *wire.ShutdownFramework:
		t.dismiss(msg.GetFrameworkId().GetValue())
	case *wire.ShutdownAgent: // From now on, the master reports the state of the agent's tasks.
		t.dismiss("")
	case *local.CheckpointLoaded:
		t.loaded(msg)
	case *wire.RunTask:
		t.relaunched(msg.GetFramework().GetId(), msg.GetTask().GetTaskId(), msg.GetLaunchedNanos())
	case *wire.RunTaskGroup:
		for _, task := range msg.GetTaskGroup().GetTasks() {
			t.relaunched(msg.GetFramework().GetId(), task.GetTaskId(), msg.GetLaunchedNanos())
		}
	case *wire.AgentReregistered:
		for _, asked := range msg.GetReconciliations() {
			for i, status := range asked.GetStatuses() {
				t.relaunched(asked.GetFrameworkId(), status.GetTaskId(), asked.Launched(i))
			}
		}
	}
}

// relaunched removes the stream of an earlier launch with the same ID, since the master would otherwise not report this
// one.
func (t *agentDelivery) relaunched(framework *mesos.FrameworkID, task *mesos.TaskID, at int64) {
	key := taskKey{framework.GetValue(), task.GetValue()}
	if s := t.stream(t.agent, key); s != nil && s.launched != at {
		t.retire(s)
	}
}

// retire removes a stream whose updates may still be in transit.
func (t *agentDelivery) retire(s *stream) {
	delete(t.streams[t.agent], s.key)
	for _, u := range s.log {
		t.retired.add(u.uuid)
	}
}

func (t *agentDelivery) answered(msg *local.CheckpointStored) {
	if w, ok := t.writes[msg.GetCorrelation()]; ok && msg.GetError() == "" {
		t.stored(w)
	} else if ok {
		w.stream.refused = true
	}
	if key, ok := t.tasks[msg.GetCorrelation()]; ok && msg.GetError() != "" {
		t.begin(t.agent, key).homeless = true
	}
	if run, ok := t.runs[msg.GetCorrelation()]; ok {
		if msg.GetError() != "" {
			// The agent discards the run, including the stored updates of tasks that were killed before it started.
			for _, key := range t.launched[run] {
				t.begin(t.agent, key).homeless = true
			}
		}
		delete(t.launched, run)
	}
	delete(t.writes, msg.GetCorrelation())
	delete(t.tasks, msg.GetCorrelation())
	delete(t.runs, msg.GetCorrelation())
}

func (t *agentDelivery) stored(w write) {
	i := w.stream.find([]byte(w.uuid))
	if i < 0 {
		delete(t.unstored, w.uuid)
		return
	}
	if u := &w.stream.log[i]; w.acknowledgement {
		u.settled = true
	} else {
		u.stored = true
		delete(t.unstored, w.uuid)
	}
}

// acknowledged records the framework's acknowledgment. For the last update, it ends the stream.
func (t *agentDelivery) acknowledged(msg *wire.AcknowledgeStatusUpdate) {
	key := taskKey{msg.GetFrameworkId().GetValue(), msg.GetTaskId().GetValue()}
	s := t.stream(t.agent, key)
	if s == nil {
		return
	}
	i := s.find(msg.GetUuid())
	if i < 0 {
		return
	}
	s.log[i].acknowledged = true
	delete(t.unstored, string(msg.GetUuid())) // The update can no longer be lost, even if it is not durable.
	if s.log[i].state.IsTerminal() {
		delete(t.streams[t.agent], key)
		t.retired.add(string(msg.GetUuid()))
	}
}

// dismiss records that a framework has ended and needs no further updates; empty means all frameworks. The agent may
// not have received this.
func (t *agentDelivery) dismiss(framework string) {
	for key, s := range t.streams[t.agent] {
		if framework == "" || key.framework == framework {
			s.dismissed = true
		}
	}
}

// completed removes the streams of a framework that has ended on the agent.
func (t *agentDelivery) completed(framework string) {
	maps.DeleteFunc(t.streams[t.agent], func(key taskKey, s *stream) bool { return key.framework == framework && s.dismissed })
}

func (t *agentDelivery) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.StoreUpdate:
		t.stores(msg)
	case *local.StoreExecutor:
		t.runs[msg.GetCorrelation()] = msg.GetContainerId().GetValue()
		t.launched[msg.GetContainerId().GetValue()] = nil
	case *local.StoreTask:
		key := taskKey{msg.GetTask().GetFrameworkId().GetValue(), msg.GetTask().GetTaskId().GetValue()}
		t.tasks[msg.GetCorrelation()] = key
		run := msg.GetContainerId().GetValue()
		if before, begins := t.launched[run]; begins {
			t.launched[run] = append(before, key)
		}
	case *wire.ForwardStatusUpdate:
		t.forwards(msg.GetUpdate())
	case *executorv1.Event:
		if msg.GetType() == executorv1.Event_ACKNOWLEDGED {
			t.reassured = append(t.reassured, msg.GetAcknowledged())
		}
	case *local.StoreAgent:
		t.agent = msg.GetAgent().GetId().GetValue()
	case *local.AgentViewChanged:
		for _, fact := range msg.GetFacts() {
			if f, ok := fact.GetFact().(*local.AgentFact_Framework); ok && f.Framework.GetCompleted() {
				t.completed(f.Framework.GetFramework().GetId().GetValue())
			}
		}
	}
}

// stores records an update that is being written.
func (t *agentDelivery) stores(msg *local.StoreUpdate) {
	key := taskKey{msg.GetFrameworkId().GetValue(), msg.GetTaskId().GetValue()}
	record := msg.GetRecord()
	if record.GetType() == wire.StatusUpdateRecord_ACK {
		t.storesAcknowledgement(key, msg)
		return
	}
	if t.retired.has(string(record.GetUpdate().GetUuid())) {
		return // A failed write is repeated.
	}
	s := t.begin(t.agent, key)
	s.durable = true
	update := record.GetUpdate()
	if s.find(update.GetUuid()) < 0 {
		if n := len(s.log); n > 0 && s.log[n-1].state.IsTerminal() {
			t.fail(t.now, t.self, "update %x (%v) of task %s of framework %s follows the terminal state %v", update.GetUuid(),
				update.GetStatus().GetState(), key.task, key.framework, s.log[n-1].state)
			return
		}
		s.append(update, t.now)
	}
	t.writes[msg.GetCorrelation()] = write{s, string(update.GetUuid()), false}
	if i := s.find(update.GetUuid()); !s.log[i].acknowledged {
		t.unstored[string(update.GetUuid())] = key
	}
}

func (t *agentDelivery) storesAcknowledgement(key taskKey, msg *local.StoreUpdate) {
	s := t.stream(t.agent, key)
	if s == nil {
		return // For the last update: the stream ended with the acknowledgment.
	}
	uuid := msg.GetRecord().GetUuid()
	if t.retired.has(string(uuid)) {
		return
	}
	if i := s.find(uuid); i < 0 || !s.log[i].acknowledged {
		t.fail(t.now, t.self, "update %x of task %s of framework %s is dropped, but its framework has not acknowledged it", uuid,
			key.task, key.framework)
		return
	}
	t.writes[msg.GetCorrelation()] = write{s, string(uuid), true}
}

// forwards checks the order in which updates are sent. If writing one of the task's updates failed, earlier ones may be
// missing.
func (t *agentDelivery) forwards(update *wire.StatusUpdate) {
	key := taskKey{update.GetFrameworkId().GetValue(), update.GetStatus().GetTaskId().GetValue()}
	s := t.begin(t.agent, key)
	i := s.find(update.GetUuid())
	if i < 0 {
		if t.retired.has(string(update.GetUuid())) {
			return // The update belongs to an earlier launch, and its acknowledgment was not written to disk.
		}
		if s.durable && !s.refused {
			t.fail(t.now, t.self, "update %x (%v) of task %s of framework %s is forwarded, but was never sent to the disk", update.GetUuid(),
				update.GetStatus().GetState(), key.task, key.framework)
			return
		}
		i = len(s.log)
		s.append(update, t.now).stored = !s.refused
	}
	if !s.log[i].stored && !s.refused {
		t.fail(t.now, t.self, "update %s (%v) of task %s of framework %s is forwarded before it is stored", s.log[i].name(), s.log[i].state,
			key.task, key.framework)
		return
	}
	for _, former := range s.log[:i] {
		if !former.acknowledged || s.durable && !former.settled && !s.refused {
			t.fail(t.now, t.self, "update %s (%v) of task %s of framework %s is forwarded before %s (%v) is acknowledged", s.log[i].name(),
				s.log[i].state, key.task, key.framework, former.name(), former.state)
			return
		}
	}
}

// TurnEnded checks the acknowledgments to executors after all other changes of the turn are known.
func (t *agentDelivery) TurnEnded() {
	for _, acknowledgement := range t.reassured {
		if key, ok := t.unstored[string(acknowledgement.GetUuid())]; ok {
			t.fail(t.now, t.self, "update %x of task %s of framework %s is acknowledged to its executor before it is stored",
				acknowledgement.GetUuid(), key.task, key.framework)
		}
	}
	t.reassured = t.reassured[:0]
}

func fromExecutor(record *wire.StatusUpdateRecord) bool {
	return record.GetUpdate().GetStatus().GetSource() == mesos.TaskStatus_SOURCE_EXECUTOR
}

// loaded compares the data found after a restart with the confirmed writes.
func (t *agentDelivery) loaded(msg *local.CheckpointLoaded) {
	former := msg.GetAgent().GetId().GetValue()
	t.agent = former
	seen, found := map[taskKey]bool{}, map[taskKey]bool{}
	for _, f := range msg.GetFrameworks() {
		for _, e := range f.GetExecutors() {
			for _, task := range e.GetTasks() {
				key := taskKey{f.GetInfo().GetId().GetValue(), task.GetTask().GetTaskId().GetValue()}
				if seen[key] { // The latest run comes first.
					continue
				}
				if e.GetCompleted() {
					seen[key] = slices.ContainsFunc(task.GetUpdates(), fromExecutor)
					continue
				}
				if seen[key] = true; len(task.GetUpdates()) > 0 {
					found[key] = true
					t.compare(t.begin(former, key), task.GetUpdates(), len(msg.GetErrors()) > 0)
				}
			}
		}
	}
	known := t.streams[former] // The order of the streams only determines which of several losses is reported.
	for key, s := range known {
		switch {
		case found[key]:
		case s.durable && s.owed() && !s.dismissed && !s.homeless && len(msg.GetErrors()) == 0:
			t.fail(t.now, t.self, "task %s of framework %s is missing on disk, although its update %s (%v) was stored", key.task, key.framework,
				s.log[len(s.log)-1].name(), s.log[len(s.log)-1].state)
		default:
			delete(known, key)
		}
	}
}

// owed reports whether the disk contains an unacknowledged update.
func (s *stream) owed() bool {
	i := s.current()
	return i >= 0 && s.log[i].stored
}

// compare updates a stream according to the disk. Interrupted writes may or may not be present.
func (t *agentDelivery) compare(s *stream, records []*wire.StatusUpdateRecord, damaged bool) {
	onDisk := &stream{}
	for _, r := range records {
		uuid := r.GetUuid()
		if r.GetType() == wire.StatusUpdateRecord_UPDATE {
			uuid = r.GetUpdate().GetUuid()
		}
		i := onDisk.find(uuid)
		switch {
		case r.GetType() != wire.StatusUpdateRecord_UPDATE && i >= 0:
			onDisk.log[i].acknowledged, onDisk.log[i].settled = true, true
		case r.GetType() == wire.StatusUpdateRecord_UPDATE && i < 0:
			u := onDisk.append(r.GetUpdate(), t.now)
			u.stored = true
			if before := s.find(uuid); before >= 0 {
				u.since = s.log[before].since
			}
		}
	}
	last := -1
	for _, u := range s.log {
		i := onDisk.find([]byte(u.uuid))
		if u.stored && (i <= last || u.settled && !onDisk.log[i].settled) && !damaged {
			t.fail(t.now, t.self, "on disk, update %s (%v) of task %s of framework %s, its position or its acknowledgement is missing",
				u.name(), u.state, s.key.task, s.key.framework)
			return
		}
		last = max(last, i)
	}
	s.log, s.launched, s.durable = onDisk.log, onDisk.launched, true
	s.delivered = min(s.delivered, len(s.log)-1)
	for i := range s.log {
		if s.log[i].acknowledged {
			s.delivered = max(s.delivered, i)
		}
	}
	if n := len(s.log); n > 0 && s.log[n-1].state.IsTerminal() && s.current() < 0 {
		delete(t.streams[t.agent], s.key) // All updates are acknowledged.
	}
}

// Ended removes everything that was only in the agent's memory.
func (t *agentDelivery) Ended() {
	for _, key := range slices.SortedFunc(maps.Keys(t.streams[t.agent]), compareTasks) {
		if s := t.stream(t.agent, key); !s.durable {
			t.retire(s)
		}
	}
}
