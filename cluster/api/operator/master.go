package operator

import (
	"net/http"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/internal/limited"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// Master is the http.Handler of the master's endpoint.
type Master struct {
	View    *view.OfMaster
	Files   *files.Tree
	Build   state.Build
	Flags   map[string]string
	Metrics func() metrics.Snapshot
	// Ready returns false while this master accepts no calls. It then has sent the response (a redirect or status 503).
	Ready func(w http.ResponseWriter, r *http.Request) bool
	// Ask sends a message to the master's actor, and responds to the request with its result.
	Ask func(w http.ResponseWriter, r *http.Request, question actors.Message)
	// Access checks the permissions for calls; nil: all are allowed.
	Access *access.Guard
	// Principal returns the authenticated principal of a client, or "".
	Principal func(r *http.Request) string
	// BodyLimit is in bytes; 0 means web.DefaultBodyLimit.
	BodyLimit int64
	// Subscribers manages the streams of SUBSCRIBE.
	Subscribers *Subscribers

	latest [2]view.Answers // GET_STATE by view.Form
}

func (m *Master) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !m.Ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	q := &masterQuestion{w: w, r: r, call: &masterv1.Call{}, response: &masterv1.Response{}}
	if q.refusal = web.ReadCall(w, r, q.call, bodyLimit(r, m.BodyLimit)); q.refusal != nil {
		q.refusal.Send(w)
		return
	}
	kind := q.call.GetType()
	known := masterCalls()[kind]
	if known.read != nil { // The master's actor checks permissions for objects itself.
		q.refusal = invalid("master", calls.ValidateMaster(q.call))
	}
	if q.refusal == nil && !m.Access.Allows(r, access.MasterCalls, kind.String()) {
		q.refusal = web.Refuse(http.StatusForbidden, "")
	}
	if q.refusal == nil {
		q.media, q.refusal = web.Negotiate(r)
	}
	if q.refusal == nil {
		if known.read == nil {
			m.change(w, r, q.call)
			return
		}
		q.who = m.Access.Rights(r, access.MasterCalls, kind.String())
		known.read(m, q)
	}
	if q.isAnswered() {
		return
	}
	q.response.Type = masterv1.Response_Type(masterv1.Response_Type_value[kind.String()]).Enum()
	respond(w, r, q.media, kind.String(), q.response)
}

// state handles GET_STATE.
func (m *Master) state(q *masterQuestion) {
	q.response = nil
	web.Send(q.w, q.r, string(q.media), m.stateBody(q.who, q.media))
}

// bodyLimit returns the limit for the body of a request. All requests share the memory for bodies.
func bodyLimit(r *http.Request, configured int64) int64 {
	return limited.BodyLimit(r, configured, limited.Call)
}
