package loadgen

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

const executorKind actors.Kind = "pretended-executor"

func executorName(container *mesos.ContainerID) string {
	return string(executorKind) + "-" + container.GetValue()
}

// executor replaces the program of a custom executor on a complete agent.
type executor struct {
	order       *local.LaunchContainer
	agent, host actors.PID
	duration    *time.Duration          // of each task; nil: until it is killed
	ends        map[string]actors.Timer // by the IDs of the running tasks
}

// Receive implements actors.Actor.
func (e *executor) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		e.call(ctx, &executorv1.Call{Type: executorv1.Call_SUBSCRIBE.Enum(), Subscribe: &executorv1.Call_Subscribe{}})
	case *mesos.TaskID:
		e.end(ctx, msg, mesos.TaskState_TASK_FINISHED)
	case *executorv1.Event:
		switch msg.GetType() {
		case executorv1.Event_LAUNCH:
			e.launch(ctx, msg.GetLaunch().GetTask())
		case executorv1.Event_LAUNCH_GROUP:
			e.launch(ctx, msg.GetLaunchGroup().GetTaskGroup().GetTasks()...)
		case executorv1.Event_KILL:
			e.end(ctx, msg.GetKill().GetTaskId(), mesos.TaskState_TASK_KILLED)
		case executorv1.Event_SHUTDOWN:
			ctx.Send(e.host, &local.DestroyContainer{ContainerId: e.order.ContainerId})
		}
	}
}

func (e *executor) launch(ctx actors.Context, tasks ...*mesos.TaskInfo) {
	for _, task := range tasks {
		e.update(ctx, task.TaskId, mesos.TaskState_TASK_RUNNING)
		var end actors.Timer
		if e.duration != nil {
			end = ctx.After(*e.duration, task.TaskId)
		}
		e.ends[task.TaskId.GetValue()] = end
	}
}

func (e *executor) end(ctx actors.Context, task *mesos.TaskID, state mesos.TaskState) {
	if timer, isRunning := e.ends[task.GetValue()]; isRunning {
		ctx.Cancel(timer)
		delete(e.ends, task.GetValue())
		e.update(ctx, task, state)
	}
}

func (e *executor) update(ctx actors.Context, task *mesos.TaskID, state mesos.TaskState) {
	e.call(ctx, &executorv1.Call{Type: executorv1.Call_UPDATE.Enum(), Update: &executorv1.Call_Update{Status: &mesos.TaskStatus{
		TaskId: task, State: &state, Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), ExecutorId: e.order.ExecutorId, Uuid: actors.NewUUID(ctx),
	}}})
}

// call sends a call as the agent's HTTP API does.
func (e *executor) call(ctx actors.Context, call *executorv1.Call) {
	call.FrameworkId, call.ExecutorId = e.order.FrameworkId, e.order.ExecutorId
	ctx.Send(e.agent, &local.HandleExecutorCall{Call: call, StreamPid: ctx.Self().Text()})
}
