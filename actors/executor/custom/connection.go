package custom

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/internal/report"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

const (
	// heartbeatInterval is the interval of Mesos executors. Proxies and firewalls may close a connection that is idle
	// for an hour.
	heartbeatInterval = 30 * time.Minute
	// firstAnswerTimeout is how long the agent that started this executor can take for its first answer.
	firstAnswerTimeout = time.Minute
	// defaultBackoff is the maximum delay if the agent doesn't specify one.
	defaultBackoff = 2 * time.Second
)

// connection is the executor's subscription with its agent.
type connection struct {
	subscribed bool
	welcome    *executorv1.Event_Subscribed // nil before the first subscription
	// listed is the number of updates in the current SUBSCRIBE call.
	listed                     int
	dice                       *actors.Dice
	retry, recovery, heartbeat actors.Timer
}

// call returns a call with the IDs by which the agent identifies the executor.
func (a *Actor) call(kind executorv1.Call_Type) *executorv1.Call {
	return &executorv1.Call{Type: kind.Enum(), FrameworkId: a.config.GetFrameworkId(), ExecutorId: a.config.GetExecutorId()}
}

func (a *Actor) start(ctx actors.Context) {
	a.dice = actors.NewDice(ctx.NewID())
	a.recovery = ctx.After(firstAnswerTimeout, &local.AgentRecoveryDue{})
	a.heartbeat = ctx.After(heartbeatInterval, &local.CustomExecutorHeartbeatDue{})
	a.subscribe(ctx)
}

// subscribe sends everything that the agent may have missed. The adapter always answers.
func (a *Actor) subscribe(ctx actors.Context) {
	var tasks []*mesos.TaskInfo
	for _, t := range a.tasks {
		if !t.acknowledged {
			tasks = append(tasks, t.info)
		}
	}
	call := a.call(executorv1.Call_SUBSCRIBE)
	call.Subscribe = report.Missed(tasks, a.updates)
	a.listed = len(a.updates)
	ctx.Send(a.agent, call)
}

func (a *Actor) subscribedEvent(ctx actors.Context, welcome *executorv1.Event_Subscribed) {
	ctx.Cancel(a.recovery)
	a.subscribed, a.welcome = true, welcome
	for _, status := range a.updates[min(a.listed, len(a.updates)):] { // These were created in the meantime.
		call := a.call(executorv1.Call_UPDATE)
		call.Update = &executorv1.Call_Update{Status: status}
		ctx.Send(a.agent, call)
	}
}

func (a *Actor) acknowledged(ctx actors.Context, msg *executorv1.Event_Acknowledged) {
	status, left := report.Acknowledge(a.updates, msg.GetUuid())
	if status == nil {
		return // The update and this acknowledgment were sent twice.
	}
	if t := a.task(status.GetTaskId().GetValue()); t != nil {
		t.acknowledged = true
	}
	a.updates = left
	a.endWhenIdle(ctx)
}

// disconnected tries to reconnect repeatedly if the agent is expected to return.
func (a *Actor) disconnected(ctx actors.Context, reason string) {
	patience := time.Duration(a.config.GetRecoveryTimeoutNanos())
	if a.subscribed {
		a.subscribed = false
		ctx.Log().Warn().Str("reason", reason).Dur("patience", patience).Msg("disconnected from the agent")
		if patience <= 0 && !a.ending {
			a.giveUp(ctx, "the agent is disconnected, and the framework doesn't use checkpointing: "+reason)
			return
		}
		a.recovery = ctx.After(patience, &local.AgentRecoveryDue{})
	}
	if a.failure != "" {
		return
	}
	longest := time.Duration(a.config.GetSubscriptionBackoffMaxNanos())
	if longest <= 0 {
		longest = defaultBackoff
	}
	ctx.Cancel(a.retry)
	a.retry = ctx.After(time.Duration(a.dice.Float64()*float64(longest)), &local.ExecutorSubscriptionDue{})
}

// callRefused subscribes again if this can help, since the subscription includes the updates.
func (a *Actor) callRefused(ctx actors.Context, msg *local.ExecutorCallRefused) {
	kind := msg.GetCall().GetType()
	ctx.Log().Warn().Stringer("call", kind).Uint32("status", msg.GetStatus()).Str("reason", msg.GetMessage()).Msg("the agent rejected a call")
	switch {
	case kind != executorv1.Call_SUBSCRIBE && kind != executorv1.Call_UPDATE:
		// Other calls aren't essential.
	case msg.GetStatus() >= statusInternalError, kind == executorv1.Call_UPDATE && msg.GetStatus() == statusForbidden:
		a.disconnected(ctx, msg.GetMessage())
	default:
		a.giveUp(ctx, "the agent doesn't know this executor: "+msg.GetMessage())
	}
}

// Status codes of the executor API that determine the next step. With 403, an agent says that an executor is not
// subscribed.
const (
	statusForbidden     = 403
	statusInternalError = 500
)

func (a *Actor) heartbeatDue(ctx actors.Context) {
	if a.subscribed {
		ctx.Send(a.agent, a.call(executorv1.Call_HEARTBEAT))
	}
	a.heartbeat = ctx.After(heartbeatInterval, &local.CustomExecutorHeartbeatDue{})
}
