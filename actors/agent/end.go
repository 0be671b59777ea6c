package agent

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// Shutdown of an agent. Its last message is local.AgentEnded, after which its node exits the process.
//
//	ShutdownAgent and HostRemoved (from the master), LeaveCluster (SIGUSR1), --recover=cleanup: executors and their containers are stopped first,
//	and the agent's ID becomes invalid, so that the next agent in this work directory gets a new one; with --stay_gone,
//	the successors of a retired agent only remove its remaining containers, and end
//	StopNode (SIGTERM): immediately; executors with checkpoints continue and are recovered, others are stopped within their grace period
//	a permanent error: immediately, with a failure status

// shutdownAgent handles the master's request to shut down, because the agent was marked as gone or its machine is taken
// down.
func (a *Agent) shutdownAgent(ctx actors.Context, msg *wire.ShutdownAgent) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	ctx.Log().Info().Str("why", msg.GetMessage()).Msg("asked by the master to shut down")
	a.shutDown(ctx, msg.GetRetired())
}

// hostRemoved stops the tasks, which have been replaced on other hosts. Their files stay. The master can't send ShutdownAgent, because
// the removal has revoked this host's credentials.
func (a *Agent) hostRemoved(ctx actors.Context, msg *local.HostRemoved) {
	if master := a.registration.master; a.phase != disconnected || master.IsZero() || msg.GetMaster() != master.Address {
		return
	}
	ctx.Log().Warn().Msg("this host was removed from the cluster; stopping all tasks")
	a.shutDown(ctx, true)
}

func (a *Agent) shutDown(ctx actors.Context, retired bool) {
	if retired && a.config.GetStayGone() {
		a.retired = true
		if a.frameworks.Len() > 0 { // The host can restart before the executors have exited.
			ctx.Send(a.checkpoint, &local.StoreDeparture{Retired: true, Correlation: a.whenStored(logOnly{})})
		}
	}
	a.terminate(ctx)
}

// leaveCluster handles the operator's request to leave. The master is notified, so that it doesn't wait for the agent
// to return.
func (a *Agent) leaveCluster(ctx actors.Context, msg *local.LeaveCluster) {
	ctx.Log().Info().Str("why", msg.GetReason()).Msg("unregistering and shutting down")
	if a.id() != "" && !a.registration.master.IsZero() {
		ctx.Send(a.registration.master, &wire.UnregisterAgent{AgentId: a.info.GetId()})
	}
	a.terminate(ctx)
}

func (a *Agent) stopNode(ctx actors.Context, msg *local.StopNode) {
	a.sendEnded(ctx, &local.AgentEnded{Reason: msg.GetReason()})
}

func (a *Agent) terminate(ctx actors.Context) {
	if a.phase == terminating {
		return
	}
	ctx.Cancel(a.registration.retry)
	ctx.Cancel(a.registration.ping)
	a.setPhase(terminating)
	a.pauseUpdates(ctx)
	for _, f := range a.frameworks.All() {
		a.terminateFramework(ctx, f)
	}
	a.endWhenIdle(ctx)
}

// endWhenIdle stops a terminating agent after its last executor. Its ID must not be used again, because the master may
// have marked it as gone and would always reject it.
func (a *Agent) endWhenIdle(ctx actors.Context) {
	if a.phase == terminating && a.frameworks.Len() == 0 {
		a.storeDeparture(ctx, storeRetryMin)
	}
}

func (a *Agent) storeDeparture(ctx actors.Context, backoff time.Duration) {
	ctx.Send(a.checkpoint, &local.StoreDeparture{Retired: a.retired, Correlation: a.whenStored(departure{backoff})})
}

// departure is the last write of an agent that leaves permanently.
type departure struct{ backoff time.Duration }

func (w departure) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	if answer.GetError() != "" {
		a.retryStore(ctx, w.backoff, w)
		return
	}
	a.sendEnded(ctx, &local.AgentEnded{Reason: "all executors have exited", Retired: a.retired})
}

func (w departure) again(ctx actors.Context, a *Agent) {
	a.storeDeparture(ctx, backoff.Next(w.backoff, storeRetryMin, storeRetryMax))
}

// end stops the agent after an error that prevents it from continuing.
func (a *Agent) end(ctx actors.Context, err error) {
	ctx.Log().Error().Err(err).Msg("agent stops")
	a.sendEnded(ctx, &local.AgentEnded{Failed: true, Reason: err.Error()})
}

func (a *Agent) sendEnded(ctx actors.Context, ended *local.AgentEnded) {
	if a.ended {
		return
	}
	a.ended = true
	ctx.Send(a.node, ended)
	ctx.Stop(ctx.Self())
}
