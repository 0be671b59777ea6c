// Package executor handles the agent's endpoint POST /api/v1/executor, which executor processes use.
//
// It validates the format and syntax of calls, and forwards valid ones to the agent as local.HandleExecutorCall. Rules
// and texts are those of Mesos' src/slave/http.cpp, src/common/validation.cpp and docs/executor-http-api.md.
package executor

import (
	"net/http"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// Gateway is the http.Handler of the endpoint.
type Gateway struct {
	*stream.Gateway
	// Recovered reports whether the agent has finished its recovery.
	Recovered func() bool
	// Ended reports whether the container of an executor token no longer exists; nil: unknown for all.
	Ended func(container string) bool
	// Verify returns an error unless a request comes from the executor that it names; nil: all do.
	Verify func(r *http.Request, framework, executor string) error
	// Access checks the permissions for calls; nil: all are allowed.
	Access *access.Guard
	// Principal returns the authenticated principal of a client, or "".
	Principal func(r *http.Request) string
	// BodyLimit is in bytes; 0 means web.DefaultBodyLimit.
	BodyLimit int64
}

func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) {
		return
	}
	call := &executorv1.Call{}
	if refusal := web.ReadCall(w, r, call, g.BodyLimit); refusal != nil {
		refusal.Send(w)
		return
	}
	if err := calls.ValidateExecutor(call); err != nil {
		if call.GetType() == executorv1.Call_UPDATE {
			g.Count("slave/invalid_status_updates", 1)
		}
		web.BadRequest("Failed to validate Executor::Call: %v", err).Send(w)
		return
	}
	if refusal := g.CheckCaller(r, call.GetFrameworkId().GetValue(), call.GetExecutorId().GetValue()); refusal != nil {
		refusal.Send(w)
		return
	}
	if !g.Access.Allows(r, access.ExecutorCalls, call.GetType().String()) {
		web.Refuse(http.StatusForbidden, "").Send(w)
		return
	}
	switch call.GetType() {
	case executorv1.Call_SUBSCRIBE:
		g.subscribe(w, r, call)
	case executorv1.Call_HEARTBEAT:
		// The heartbeat only prevents proxies from closing an idle connection.
		web.Empty(w, http.StatusAccepted)
	case executorv1.Call_UNKNOWN:
		web.Refuse(http.StatusNotImplemented, "").Send(w)
	default:
		if !g.Recovered() {
			web.Recovering("Agent").Send(w)
			return
		}
		g.Call(w, r, &local.HandleExecutorCall{Call: call, Principal: g.Principal(r)})
	}
}

// CheckCaller refuses a request unless it comes from the executor that it names.
func (g *Gateway) CheckCaller(r *http.Request, framework, executor string) *web.Refusal {
	if who := access.Of(r); !who.IsExecutor(framework, executor) || g.Ended != nil && g.Ended(who.Container()) {
		return web.Refuse(http.StatusForbidden, "The token belongs to another executor, or to an earlier run of this one")
	}
	if g.Verify != nil {
		if err := g.Verify(r, framework, executor); err != nil {
			return web.Refuse(http.StatusForbidden, "Not authorized: "+err.Error())
		}
	}
	return nil
}

// subscribe also works during recovery, because recovery waits for executors to subscribe again.
func (g *Gateway) subscribe(w http.ResponseWriter, r *http.Request, call *executorv1.Call) {
	media, refusal := web.Negotiate(r)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	g.Subscribe(w, r, media, false, func(pid string) actors.Message {
		return &local.HandleExecutorCall{Call: call, Principal: g.Principal(r), StreamPid: pid}
	})
}
