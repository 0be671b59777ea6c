package loadgen

import (
	"encoding/binary"
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// tasks contains the launched tasks of an agent whose terminal updates aren't acknowledged yet. They don't run
// anything: a task is reported as running immediately, and as finished when this update is acknowledged. As with real
// agents, an update is sent after it is stored, and the next one after the acknowledgment is stored.
type tasks struct {
	// checkpoint is the adapter of the disk; zero: updates aren't stored.
	checkpoint actors.PID
	lasting    bool // tasks don't finish
	live       map[string]*task
	writing    map[uint64]write
	writes     uint64
	updates    uint64
}

type task struct {
	framework *mesos.FrameworkID
	agent     *mesos.AgentID
	id        *mesos.TaskID
	master    actors.PID
	under     *wire.StatusUpdate // the update that is being stored or sent
}

// write is a pending write to the disk.
type write struct {
	task         *task
	acknowledged bool
}

func (t *tasks) run(ctx actors.Context, msg *wire.RunTask) {
	if t.live == nil {
		t.live, t.writing = map[string]*task{}, map[uint64]write{}
	}
	info := msg.GetTask()
	started := &task{framework: msg.GetFramework().GetId(), agent: info.GetAgentId(), id: info.GetTaskId(), master: ctx.Sender()}
	t.live[started.id.GetValue()] = started
	t.update(ctx, started, mesos.TaskState_TASK_RUNNING)
}

func (t *tasks) update(ctx actors.Context, of *task, state mesos.TaskState) {
	t.updates++
	uuid := make([]byte, 16) // must be unique only within a task
	binary.BigEndian.PutUint64(uuid, t.updates)
	now := float64(ctx.Now().UnixMicro()) / 1e6
	of.under = &wire.StatusUpdate{
		FrameworkId: of.framework, AgentId: of.agent, Timestamp: &now, Uuid: uuid, LatestState: state.Enum(),
		ExecutorId: &mesos.ExecutorID{Value: of.id.Value},
		Status: &mesos.TaskStatus{
			TaskId: of.id, State: state.Enum(), Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), AgentId: of.agent,
			ExecutorId: &mesos.ExecutorID{Value: of.id.Value}, Timestamp: &now, Uuid: uuid,
		},
	}
	record := &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_UPDATE.Enum(), Update: of.under}
	t.store(ctx, write{task: of}, record)
}

// log identifies the shared log of all agents: records are stored as if they belonged to one task. See Fleet.WorkDir.
var log = &local.StoreUpdate{
	AgentId: &mesos.AgentID{Value: new("pretended")}, FrameworkId: &mesos.FrameworkID{Value: new("pretended")},
	ExecutorId: &mesos.ExecutorID{Value: new("pretended")}, ContainerId: &mesos.ContainerID{Value: new("pretended")},
	TaskId: &mesos.TaskID{Value: new("pretended")},
}

// store stores a record, and continues when it is on disk.
func (t *tasks) store(ctx actors.Context, w write, record *wire.StatusUpdateRecord) {
	if t.checkpoint.IsZero() {
		t.proceed(ctx, w)
		return
	}
	t.writes++
	t.writing[t.writes] = w
	ctx.Send(t.checkpoint, &local.StoreUpdate{
		Correlation: t.writes, AgentId: log.AgentId, FrameworkId: log.FrameworkId, ExecutorId: log.ExecutorId,
		ContainerId: log.ContainerId, TaskId: log.TaskId, Record: record,
	})
}

func (t *tasks) stored(ctx actors.Context, msg *local.CheckpointStored) {
	if msg.GetError() != "" {
		panic(fmt.Sprintf("loadgen: store an update: %s", msg.GetError()))
	}
	w := t.writing[msg.GetCorrelation()]
	delete(t.writing, msg.GetCorrelation())
	t.proceed(ctx, w)
}

func (t *tasks) proceed(ctx actors.Context, w write) {
	switch {
	case !w.acknowledged:
		ctx.Send(w.task.master, &wire.ForwardStatusUpdate{Update: w.task.under})
	case w.task.under.GetStatus().GetState() == mesos.TaskState_TASK_RUNNING && t.lasting:
	case w.task.under.GetStatus().GetState() == mesos.TaskState_TASK_RUNNING:
		t.update(ctx, w.task, mesos.TaskState_TASK_FINISHED)
	default:
		delete(t.live, w.task.id.GetValue())
	}
}

func (t *tasks) acknowledged(ctx actors.Context, msg *wire.AcknowledgeStatusUpdate) {
	of := t.live[msg.GetTaskId().GetValue()]
	if of == nil || string(of.under.GetUuid()) != string(msg.GetUuid()) {
		return
	}
	record := &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_ACK.Enum(), Uuid: msg.GetUuid()}
	t.store(ctx, write{task: of, acknowledged: true}, record)
}
