package agent

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// drain is an operator's request to kill all tasks and accept no new ones.
type drain struct {
	config *mesos.DrainConfig
	// started is the start time in seconds since 1970.
	started float64
}

// drainAgent starts to kill all tasks. If there are none, nothing needs to be done or stored.
func (a *Agent) drainAgent(ctx actors.Context, msg *wire.DrainAgent) {
	if !a.fromMaster(ctx, msg) || a.operations.Len() == 0 && a.frameworks.Len() == 0 {
		return
	}
	ctx.Send(a.checkpoint, &local.StoreDrainConfig{
		AgentId: a.info.GetId(), DrainConfig: msg.GetConfig(),
		Correlation: a.whenStored(&drainWrite{msg.GetConfig()}),
	})
}

// drainWrite stores a drain before it starts.
type drainWrite struct{ config *mesos.DrainConfig }

// stored starts the drain, even if the write failed, because the operator waits for its end. If a restarted agent
// doesn't know of the drain, the master sends it again.
func (w *drainWrite) stored(ctx actors.Context, a *Agent, _ *local.CheckpointStored) {
	a.beginDrain(ctx, w.config)
}

func (a *Agent) beginDrain(ctx actors.Context, config *mesos.DrainConfig) {
	ctx.Log().Info().Msg("draining")
	if a.drain.config == nil {
		a.drain.started = *seconds(ctx)
	}
	a.drain.config = config
	a.selfChanged()
	for e := range a.executors() {
		for _, t := range e.tasks.All() {
			a.kill(ctx, t, drainPolicy(config, t.state.GetKillPolicy()))
		}
	}
	a.drained(ctx)
}

// drainPolicy limits the grace period of a task to that of the drain. nil: unchanged.
func drainPolicy(config *mesos.DrainConfig, own *mesos.KillPolicy) *mesos.KillPolicy {
	limit := config.GetMaxGracePeriod()
	if limit == nil || own.GetGracePeriod() != nil && own.GetGracePeriod().GetNanoseconds() <= limit.GetNanoseconds() {
		return nil
	}
	return &mesos.KillPolicy{GracePeriod: limit}
}

// drainStatus adds the reason to updates of tasks that are killed by a drain.
func (a *Agent) drainStatus(f *framework, status *mesos.TaskStatus) {
	state := status.GetState()
	if a.drain.config == nil || state != mesos.TaskState_TASK_KILLING && state != mesos.TaskState_TASK_KILLED {
		return
	}
	status.Reason = mesos.TaskStatus_REASON_AGENT_DRAINING.Enum()
	// Mesos also replaces TASK_KILLING by the terminal state. Here a running task never has a terminal state.
	if state == mesos.TaskState_TASK_KILLED && a.drain.config.GetMarkGone() &&
		f.info.Can(mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
		status.State = mesos.TaskState_TASK_GONE_BY_OPERATOR.Enum()
	}
}

// drained removes the drain after all executors have stopped, even if updates aren't acknowledged. The master decides what happens next.
func (a *Agent) drained(ctx actors.Context) {
	if a.drain.config == nil || a.operations.Len() > 0 {
		return
	}
	for e := range a.executors() {
		if e.phase != executorTerminated {
			return
		}
	}
	ctx.Log().Info().Msg("draining finished")
	a.drain = drain{}
	ctx.Send(a.checkpoint, &local.StoreDrainConfig{AgentId: a.info.GetId(), Correlation: a.whenStored(logOnly{})})
	a.selfChanged()
}
