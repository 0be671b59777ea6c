// Package explainapi serves the findings of package explain: the reasons why something doesn't run, the cluster's problems, and the
// names of hosts. Mesos has none of these endpoints.
package explainapi

import (
	"encoding/json"
	"errors"
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Server has a method for each endpoint.
type Server struct {
	Troubles *explain.Troubles
	// Ready reports whether this master serves calls. If not, it sends the response itself (redirect, 503).
	Ready func(w http.ResponseWriter, r *http.Request) bool
	// HostRecords returns the joined hosts that have access. Nil: there are none.
	HostRecords func() ([]*local.JoinedHost, error)
}

// ServeExplanations handles GET /explain.
func (s Server) ServeExplanations(w http.ResponseWriter, r *http.Request) {
	if !s.Ready(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	query := web.Query(r)
	need, err := resources.ParseQuantities(query.Get("resources"))
	if err != nil {
		web.BadRequest("Invalid query parameter 'resources': %v", err).Send(w)
		return
	}
	question := explain.Question{
		Framework: query.Get("framework"), Task: query.Get("task"), Agent: query.Get("agent"),
		Resources: need, Role: query.Get("role"), Hosts: query["host"],
	}
	if question.IsEmpty() {
		web.BadRequest("Expecting an id or name as query parameter 'framework', 'task' or 'agent'").Send(w)
		return
	}
	answer, err := s.Troubles.Explain(r.Context(), access.Rights(r), question)
	if _, isUnknown := errors.AsType[explain.UnknownError](err); isUnknown {
		web.Refuse(http.StatusNotFound, err.Error()).Send(w)
		return
	}
	if err != nil {
		web.Unavailable(err.Error()).Send(w)
		return
	}
	body, err := json.Marshal(answer)
	if err != nil {
		web.Refuse(http.StatusInternalServerError, err.Error()).Send(w)
		return
	}
	web.JSON(w, r, web.NewBody(body))
}

// ServeTroubles handles GET /trouble. Without a leading master, each master responds with what it knows. With group=cause, the
// problems with one cause share an entry. With all=true, the number of entries is not limited.
func (s Server) ServeTroubles(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	if s.Troubles.View.Self().Leader != nil && !s.Ready(w, r) {
		return
	}
	query := web.Query(r)
	listing := explain.Listing{ByCause: query.Get("group") == "cause", Unlimited: query.Get("all") == "true"}
	found := s.Troubles.List(r.Context(), access.Rights(r), listing)
	web.JSON(w, r, web.NewBody(codec.AppendJSON(nil, &trouble.Troubles{Troubles: found})))
}

// longestReport is the maximum size of a request to ServeFailedAgent, in bytes.
const longestReport = 4096

// ServeFailedAgent handles POST /failed-agent.
func (s Server) ServeFailedAgent(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) || !s.Ready(w, r) {
		return
	}
	refusal := web.ReadBody(w, r, longestReport, func(body []byte) *web.Refusal {
		form := web.Form(body)
		host, problem := form.Get("hostname"), text.FirstLine(form.Get("problem"))
		if host == "" || problem == "" {
			return web.BadRequest("Expecting 'hostname' and 'problem'")
		}
		s.Troubles.AgentFailed(host, problem)
		return nil
	})
	if refusal != nil {
		refusal.Send(w)
		return
	}
	web.Empty(w, http.StatusOK)
}

// ServeHostNames handles GET /host-names. Commands use the response to accept any name of a host.
func (s Server) ServeHostNames(w http.ResponseWriter, r *http.Request) {
	if s.Ready(w, r) && web.Allow(w, r, http.MethodGet) {
		web.Value(w, http.StatusOK, s.Troubles.ListedNames(access.Rights(r)))
	}
}

// ServeHostRecords handles GET local.HostRecordsPath.
func (s Server) ServeHostRecords(w http.ResponseWriter, r *http.Request) {
	if !s.Ready(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	var records []*local.JoinedHost
	var err error
	if s.HostRecords != nil {
		records, err = s.HostRecords()
	}
	if err != nil {
		web.Refuse(http.StatusServiceUnavailable, err.Error()).Send(w)
		return
	}
	shown := &local.SetJoinedHosts{}
	for _, record := range records {
		record = proto.CloneOf(record)
		record.Authority, record.Tokens = "", nil
		shown.Hosts = append(shown.Hosts, record)
	}
	web.JSON(w, r, web.NewBody(codec.AppendJSON(nil, shown)))
}
