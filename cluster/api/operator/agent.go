package operator

import (
	"context"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/rights"
)

// Agent is the http.Handler of the agent's endpoint.
type Agent struct {
	View       *view.OfAgent
	Files      *files.Tree
	Build      state.Build
	Flags      map[string]string
	Metrics    func() metrics.Snapshot
	Containers Containers
	// Access checks the permissions for calls; nil: all are allowed.
	Access *access.Guard
	// Heartbeat is the interval of heartbeats in output streams; 0: 30 seconds.
	Heartbeat time.Duration
	// BodyLimit is in bytes; 0 means web.DefaultBodyLimit.
	BodyLimit int64
}

func (a *Agent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !a.View.Self().Recovered {
		web.Recovering("Agent").Send(w)
		return
	}
	if !web.Allow(w, r, http.MethodPost) {
		return
	}
	if next, isStream, refusal := a.inputs(r); refusal != nil {
		refusal.Send(w)
		return
	} else if isStream {
		a.attachInput(w, r, next)
		return
	}
	q := &agentQuestion{w: w, r: r, call: &agentv1.Call{}, response: &agentv1.Response{}}
	if q.refusal = web.ReadCall(w, r, q.call, bodyLimit(r, a.BodyLimit)); q.refusal == nil {
		q.refusal = invalid("agent", calls.ValidateAgent(q.call))
	}
	kind := q.call.GetType()
	known := agentCalls()[kind]
	if q.refusal == nil {
		q.refusal = a.authorize(r, q.call)
	}
	if q.refusal == nil && !known.streams {
		q.media, q.refusal = web.Negotiate(r)
	}
	if q.refusal == nil && known.answer == nil {
		q.refusal = web.Refuse(http.StatusNotImplemented, "")
	}
	if q.refusal == nil {
		q.call, q.who = current(q.call), a.Access.Rights(r, access.AgentCalls, kind.String())
		known.answer(a, q)
	}
	if q.isAnswered() {
		return
	}
	q.response.Type = agentv1.Response_Type(agentv1.Response_Type_value[kind.String()]).Enum()
	respond(w, r, q.media, kind.String(), q.response)
}

func (a *Agent) agent(who rights.Set) *agentv1.Response_GetAgent {
	self := a.View.Self()
	return &agentv1.Response_GetAgent{
		AgentInfo:               view.InfoTo(who, self.Agent),
		DrainConfig:             self.DrainConfig,
		EstimatedDrainStartTime: timeInfo(self.EstimatedDrainStartTime),
	}
}

func (a *Agent) frameworks(who rights.Set) *agentv1.Response_GetFrameworks {
	active, completed := a.View.Frameworks(who)
	describe := func(info *mesos.FrameworkInfo) *agentv1.Response_GetFrameworks_Framework {
		return &agentv1.Response_GetFrameworks_Framework{FrameworkInfo: info}
	}
	return &agentv1.Response_GetFrameworks{Frameworks: web.Convert(active, describe), CompletedFrameworks: web.Convert(completed, describe)}
}

func (a *Agent) executors(who rights.Set) *agentv1.Response_GetExecutors {
	active, completed := a.View.Executors(who)
	describe := func(executor *local.LocalExecutorChanged) *agentv1.Response_GetExecutors_Executor {
		return &agentv1.Response_GetExecutors_Executor{ExecutorInfo: executor.Executor}
	}
	return &agentv1.Response_GetExecutors{Executors: web.Convert(active, describe), CompletedExecutors: web.Convert(completed, describe)}
}

func (a *Agent) tasks(who rights.Set) *agentv1.Response_GetTasks {
	shelves := a.View.Tasks(who)
	return &agentv1.Response_GetTasks{
		PendingTasks:    shelves[local.LocalTaskChanged_PENDING],
		QueuedTasks:     shelves[local.LocalTaskChanged_QUEUED],
		LaunchedTasks:   shelves[local.LocalTaskChanged_LAUNCHED],
		TerminatedTasks: shelves[local.LocalTaskChanged_TERMINATED],
		CompletedTasks:  shelves[local.LocalTaskChanged_COMPLETED],
	}
}

func (a *Agent) containers(ctx context.Context, who rights.Set, asked *agentv1.Call_GetContainers) *agentv1.Response_GetContainers {
	running := a.Running(ctx, who, func(*local.LocalExecutorChanged) bool { return true })
	return &agentv1.Response_GetContainers{Containers: append(web.Convert(running, Container.message), a.others(ctx, who, asked)...)}
}
