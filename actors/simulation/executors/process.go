package executors

import (
	"cmp"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// gateway simulates the connection between an executor and its agent, which consists of the agent's HTTP API and a
// client in production.
type gateway struct {
	host     *host
	executor actors.PID
	agent    actors.PID         // the agent with an open stream; zero if there is none
	calls    []*executorv1.Call // unanswered calls, oldest first
}

const unavailable = 503

// Receive implements actors.Actor.
func (g *gateway) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *executorv1.Call:
		g.executor = ctx.Sender()
		g.call(ctx, msg)
	case *local.CallAnswered:
		if len(g.calls) == 0 {
			return
		}
		answered := g.calls[0]
		g.calls = g.calls[1:]
		if msg.GetStatus() >= 300 {
			ctx.Send(g.executor, &local.ExecutorCallRefused{Call: answered, Status: msg.GetStatus(), Message: msg.GetMessage()})
		}
	case *executorv1.Event:
		ctx.Send(g.executor, msg)
	case *local.CloseStream, *local.NodeDisconnected, *local.ActorTerminated:
		g.disconnected(ctx)
	}
}

func (g *gateway) call(ctx actors.Context, call *executorv1.Call) {
	handle := &local.HandleExecutorCall{Call: call}
	if call.GetType() == executorv1.Call_SUBSCRIBE {
		if !g.agent.IsZero() {
			ctx.Unwatch(g.agent)
		}
		g.agent, g.calls = actors.PID{Name: "agent(1)", Address: g.host.Address()}, nil // any life of the agent can answer
		ctx.Watch(g.agent)
		handle.StreamPid = ctx.Self().Text()
	}
	if g.agent.IsZero() {
		ctx.Send(g.executor, &local.ExecutorCallRefused{Call: call, Status: unavailable, Message: "connection refused"})
		return
	}
	g.calls = append(g.calls, call)
	ctx.Send(g.agent, handle)
}

func (g *gateway) disconnected(ctx actors.Context) {
	if g.agent.IsZero() {
		return
	}
	ctx.Unwatch(g.agent)
	g.agent, g.calls = actors.PID{}, nil
	ctx.Send(g.executor, &local.NodeDisconnected{Pid: ctx.Self().Text(), Reason: "the stream of events has ended"})
}

// work simulates the work of tasks, which only takes time.
type work struct {
	run      Work
	timers   map[string]actors.Timer
	executor actors.PID
}

// Receive implements actors.Actor.
func (w *work) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.BeginWork:
		ended := &local.WorkEnded{TaskId: msg.GetTask().GetTaskId().GetValue()}
		took, err := w.run(msg.GetTask(), ctx.Reply)
		if err != nil {
			ended.Failure = cmp.Or(err.Error(), "failed without a reason")
		}
		w.timers[ended.TaskId] = ctx.After(took, ended)
		w.executor = ctx.Sender()
	case *local.CancelWork:
		ctx.Cancel(w.timers[msg.GetTaskId()])
		w.timers[msg.GetTaskId()] = ctx.After(time.Millisecond, &local.WorkEnded{TaskId: msg.GetTaskId(), Failure: "the task was killed"})
	case *local.WorkEnded:
		ctx.Send(w.executor, msg)
	}
}

// report is notified when the executor has ended.
type report struct{ ended func() }

// Receive implements actors.Actor.
func (r report) Receive(_ actors.Context, msg actors.Message) {
	if _, ok := msg.(*local.CustomExecutorFinished); ok {
		r.ended()
	}
}
