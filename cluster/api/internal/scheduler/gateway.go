// Package scheduler handles POST /api/v1/scheduler, the API of frameworks.
//
// It validates the format, syntax and required fields of calls, and redirects clients if this master doesn't lead.
// Valid calls are sent to the master as local.HandleSchedulerCall, and the master determines the response. The master
// identifies an HTTP framework by the PID of its stream and the ID in the Mesos-Stream-Id header.
//
// Rules and texts are those of Mesos' src/master/http.cpp and docs/scheduler-http-api.md.
package scheduler

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/google/uuid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/limited"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/wire"
)

// Gateway is the http.Handler of the endpoint.
type Gateway struct {
	*stream.Gateway
	// Ready returns false while this master accepts no calls. It then has sent the response (a redirect or status 503).
	Ready func(w http.ResponseWriter, r *http.Request) bool
	// Access checks the permissions for calls; nil: all are allowed.
	Access *access.Guard
	// Principal returns the authenticated principal of a client, or "".
	Principal func(r *http.Request) string
	// Hooks is called for each call before the master receives it; optional.
	Hooks func(ctx context.Context, call *schedulerv1.Call)
	// BodyLimit is in bytes; 0 means web.DefaultBodyLimit.
	BodyLimit int64
	// Cluster is the name of the cluster; optional.
	Cluster string
}

func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !g.Ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	if web.HasRecords(r) {
		g.batch(w, r)
		return
	}
	call := &schedulerv1.Call{}
	if refusal := web.ReadCall(w, r, call, g.bodyLimit(r)); refusal != nil {
		refusal.Send(w)
		return
	}
	if refusal := g.admit(r, call); refusal != nil {
		refusal.Send(w)
		return
	}
	switch call.GetType() {
	case schedulerv1.Call_SUBSCRIBE:
		g.subscribe(w, r, call)
		return
	case schedulerv1.Call_UNKNOWN:
		web.Refuse(http.StatusNotImplemented, "").Send(w)
		return
	case schedulerv1.Call_RECONCILE_OPERATIONS:
		// The response had a body in earlier versions of Mesos. Clients that don't accept its format are still rejected.
		if _, refusal := web.Negotiate(r); refusal != nil {
			refusal.Send(w)
			return
		}
	}
	g.Call(w, r, g.handle(r, call))
}

func (g *Gateway) bodyLimit(r *http.Request) int64 {
	return limited.BodyLimit(r, g.BodyLimit, limited.SchedulerCall)
}

// admit checks whether a call may be sent to the master, and waits for its rate limit.
func (g *Gateway) admit(r *http.Request, call *schedulerv1.Call) *web.Refusal {
	if err := calls.ValidateScheduler(call, g.Principal(r)); err != nil {
		g.countInvalid(call)
		return web.BadRequest("Failed to validate scheduler::Call: %v", err)
	}
	if !g.Access.Allows(r, access.SchedulerCalls, call.GetType().String()) {
		return web.Refuse(http.StatusForbidden, "")
	}
	if err := g.Access.AwaitTurn(r); err != nil {
		return web.Refuse(http.StatusTooManyRequests, err.Error())
	}
	return nil
}

// handle returns the message to the master for a call that doesn't open a stream.
func (g *Gateway) handle(r *http.Request, call *schedulerv1.Call) *local.HandleSchedulerCall {
	if g.Hooks != nil {
		g.Hooks(r.Context(), call)
	}
	handle := &local.HandleSchedulerCall{
		Principal: g.Principal(r), StreamId: r.Header.Get(stream.IDHeader), Rights: g.Access.Rights(r, access.SchedulerCalls, call.GetType().String()),
	}
	if decline, ok := offers.Decline(call); ok {
		handle.Decline = decline
	} else {
		handle.Call = call
	}
	return handle
}

func (g *Gateway) subscribe(w http.ResponseWriter, r *http.Request, call *schedulerv1.Call) {
	media, refusal := web.Negotiate(r)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	if _, sent := r.Header[stream.IDHeader]; sent {
		web.BadRequest("Subscribe calls should not include the 'Mesos-Stream-Id' header").Send(w)
		return
	}
	principal := g.Principal(r)
	if info := call.Subscribe.FrameworkInfo; principal != "" && info.Principal == nil {
		info.Principal = &principal
	}
	id := uuid.NewString()
	w.Header().Set(stream.IDHeader, id)
	if g.Cluster != "" {
		w.Header().Set(calls.ClusterHeader, url.PathEscape(g.Cluster))
	}
	// With rate limits, batches are disabled, because a waiting call would delay the following ones and cause timeouts.
	// A batch could also exceed the size that a deployer may send.
	batches := !g.Access.LimitsRates() && !limited.Applies(r) && stream.PrefersBatches(w, r)
	g.Subscribe(w, r, media, batches, func(pid string) actors.Message {
		return &local.HandleSchedulerCall{
			Call: call, Principal: principal, StreamId: id, StreamPid: pid,
			Rights: g.Access.Rights(r, access.SchedulerCalls, call.GetType().String()),
		}
	})
}

// countInvalid increments the counters that Mesos has for invalid calls.
func (g *Gateway) countInvalid(call *schedulerv1.Call) {
	switch call.GetType() {
	case schedulerv1.Call_ACKNOWLEDGE:
		g.Count("master/invalid_status_update_acknowledgements", 1)
	case schedulerv1.Call_ACKNOWLEDGE_OPERATION_STATUS:
		g.Count("master/invalid_operation_status_update_acknowledgements", 1)
	case schedulerv1.Call_MESSAGE:
		g.Count("master/invalid_framework_to_executor_messages", 1)
	}
}

// Troubles handles a framework's report of its problems.
func (g *Gateway) Troubles(w http.ResponseWriter, r *http.Request) {
	if !g.Ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	report := &wire.ReportTroubles{}
	if refusal := web.ReadCall(w, r, report, g.bodyLimit(r)); refusal != nil {
		refusal.Send(w)
		return
	}
	g.Call(w, r, &local.HandleSchedulerCall{Report: report, Principal: g.Principal(r), StreamId: r.Header.Get(stream.IDHeader)})
}

// mostCalls is the maximum number of calls in a request.
const mostCalls = 1000

// Refused is a rejected call of a batch, with the response that it would have received in a separate request.
type Refused struct {
	Call    int    `json:"call"` // index from 0
	Status  int    `json:"status"`
	Message string `json:"message"`
}

// batch handles a request with several calls, in order. The response is 202 if all are accepted, and otherwise a list
// of the rejected ones.
func (g *Gateway) batch(w http.ResponseWriter, r *http.Request) {
	passed, refusal := g.OpenPipeline(mostCalls)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	defer passed.Close()
	var (
		n       int   // number of calls
		sent    []int // indexes of the calls that were sent to the master
		refused []Refused
	)
	refuse := func(call int, why *web.Refusal) { refused = append(refused, Refused{call, why.Status, why.Text}) }
	malformed := web.ReadCalls(w, r, g.bodyLimit(r), func() *schedulerv1.Call { return &schedulerv1.Call{} }, func(call *schedulerv1.Call) {
		switch refusal := g.admit(r, call); {
		case refusal != nil:
			refuse(n, refusal)
		case calls.StandsAlone(call.GetType()):
			refuse(n, web.BadRequest("%s must be a request of its own", call.GetType()))
		case len(sent) == mostCalls:
			refuse(n, web.Refuse(http.StatusRequestEntityTooLarge, "There are too many calls in one request"))
		default:
			passed.Send(g.handle(r, call))
			sent = append(sent, n)
		}
		n++
	})
	answers, refusal := passed.Answers(r.Context())
	if malformed != nil {
		refusal = malformed
	}
	if refusal != nil {
		refusal.Send(w)
		return
	}
	for i, answered := range answers {
		if answered.Status >= http.StatusBadRequest {
			refuse(sent[i], web.Refuse(int(answered.Status), answered.Message))
		}
	}
	if len(refused) == 0 {
		web.Empty(w, http.StatusAccepted)
		return
	}
	list, _ := json.Marshal(refused) // can't fail for strings and numbers
	web.Send(w, r, string(web.ApplicationJSON), web.NewBody(list))
}
