// Package instances serves the calls of a framework that Mesos doesn't have. Its instances elect a leader, store data, learn the versions in the
// cluster, and publish their volumes and references.
package instances

import (
	"context"
	"net/http"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/internal/limited"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// Server handles these calls.
type Server struct {
	// Published is called after a framework has published references. It can be nil.
	Published func(context.Context, *wire.PublishReferences)
	View      *view.OfMaster
	// Messenger reaches Actor, the master's actor.
	Messenger actors.Messenger
	Actor     actors.PID
	// Quorum sends a request to the built-in quorum; nil: the masters have none.
	Quorum func(context.Context, actors.Message) (actors.Message, error)
	// Known records the running instances.
	Known *operator.Services
	// IsRevoked reports whether a host was revoked; nil: none was.
	IsRevoked func(hostname string) bool
	// Versions is api.MasterConfig.Versions.
	Versions func(ctx context.Context, framework string) *local.ClusterVersions
	// KindByName returns the kind of a service. Only Marathon receives the result of Firewalls with the versions.
	KindByName func(framework string) string
	Firewalls  func() []*local.HostFirewall
	// Leads requires that this master leads. Ready requires that it has also recovered.
	Leads, Ready handler.Precondition
	// NameMasters adds the addresses of all masters to a response.
	NameMasters func(http.ResponseWriter)
	Principal   func(*http.Request) string
	BodyLimit   int64
}

// ServeCall handles POST /instances. Masters with a built-in quorum elect a leader among the instances of a framework, and store the
// data that the next leader needs. Other masters only record which instances are running.
// All masters report the versions in the cluster.
func (s *Server) ServeCall(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) {
		return
	}
	call := &local.InstanceCall{}
	media, refusal := web.Negotiate(r)
	if refusal == nil {
		refusal = web.ReadCall(w, r, call, limited.BodyLimit(r, s.BodyLimit, limited.Call))
	}
	if refusal == nil && (call.GetSyncVolumes() != nil || call.GetPublishReferences() != nil || call.GetStopMembers() != nil || call.GetWatchRevisions() != nil) {
		s.passToMaster(w, r, media, call)
		return
	}
	onlyRecorded := call.GetStand().GetElectedElsewhere()
	if refusal == nil && s.Quorum == nil && !onlyRecorded && call.GetVersions() == nil {
		refusal = refuseNoQuorum()
	}
	if refusal == nil && !access.Rights(r).MayAny(rights.RegisterFramework) {
		refusal = web.Refuse(http.StatusForbidden, "Not authorized: the ACLs ("+rights.RegisterFramework.ACL+") do not allow it for any role")
	}
	var question actors.Message
	if refusal == nil {
		question, refusal = instanceQuestion(call, s.Principal(r))
	}
	if refusal != nil {
		refusal.Send(w)
		return
	}
	if !s.Leads(w, r) {
		return
	}
	if stand := call.GetStand(); stand != nil {
		// The former host of a master has the credential of all these hosts, so authentication doesn't exclude it.
		if host := stand.GetInstance().GetHostname(); !stand.Leaves && s.IsRevoked != nil && s.IsRevoked(host) {
			s.Known.Registered(&local.RegisterInstance{Framework: stand.Framework, Instance: stand.Instance, Leaves: true})
			web.Refuse(http.StatusForbidden, "Not authorized: the host "+host+" was revoked; stop its services, or let it join again").Send(w)
			return
		}
		s.Known.Registered(stand) // also if it is refused, so that `troupe trouble` names it
		if err := version.CheckFloor("this instance of "+stand.Framework, stand.Version); err != nil && !stand.Leaves {
			web.Refuse(http.StatusForbidden, err.Error()).Send(w)
			return
		}
	}
	if list := call.GetVersions(); list != nil {
		web.Message(w, r, media, &local.InstanceResponse{Answer: &local.InstanceResponse_Versions{Versions: s.awaitVersions(w, r, list.Framework)}})
		return
	}
	if onlyRecorded {
		web.Message(w, r, media, &local.InstanceResponse{})
		return
	}
	reply, err := s.Quorum(r.Context(), question)
	if err != nil {
		web.Unavailable("the masters' quorum doesn't respond: " + err.Error()).Send(w)
		return
	}
	s.NameMasters(w)
	answer := &local.InstanceResponse{}
	switch reply := reply.(type) {
	case *local.InstanceRegistered:
		answer.Answer = &local.InstanceResponse_Standing{Standing: reply}
	case *local.EntriesFetched:
		answer.Answer = &local.InstanceResponse_Fetched{Fetched: reply}
	case *local.EntriesStored:
		answer.Answer = &local.InstanceResponse_Stored{Stored: reply}
	}
	web.Message(w, r, media, answer)
}

// instanceQuestion converts a call to a message for the quorum. The entries of the masters themselves are not
// accessible.
func instanceQuestion(call *local.InstanceCall, principal string) (actors.Message, *web.Refusal) {
	framework, question := "", actors.Message(nil)
	switch call := call.Call.(type) {
	case *local.InstanceCall_Stand:
		call.Stand.Principal = principal
		if call.Stand.GetInstance().GetId() == "" {
			return nil, web.BadRequest("Expecting 'stand.instance' with an id")
		}
		framework, question = call.Stand.Framework, call.Stand
	case *local.InstanceCall_Read:
		call.Read.Principal = principal
		framework, question = call.Read.Framework, call.Read
	case *local.InstanceCall_Change:
		call.Change.Principal = principal
		framework, question = call.Change.Framework, call.Change
	case *local.InstanceCall_Versions:
		framework, question = call.Versions.Framework, call.Versions
	default:
		return nil, web.BadRequest("Expecting 'stand', 'read', 'change' or 'versions'")
	}
	if framework == "" {
		return nil, web.BadRequest("Expecting 'framework', its name")
	}
	return question, nil
}

// ServeRelease handles POST /release-framework.
func (s *Server) ServeRelease(w http.ResponseWriter, r *http.Request) {
	if !s.Leads(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	if s.Quorum == nil {
		refuseNoQuorum().Send(w)
		return
	}
	release := &local.ReleaseFramework{}
	refusal := web.ReadCall(w, r, release, s.BodyLimit)
	if refusal == nil && release.Framework == "" {
		refusal = web.BadRequest("Expecting 'framework', its name")
	}
	if refusal != nil {
		refusal.Send(w)
		return
	}
	reply, err := s.Quorum(r.Context(), release)
	released, _ := reply.(*local.EntriesStored)
	switch {
	case err != nil:
		web.Unavailable("the masters' quorum doesn't respond: " + err.Error()).Send(w)
	case released.GetError() != "":
		web.Refuse(http.StatusConflict, released.Error).Send(w)
	default:
		web.Empty(w, http.StatusOK)
	}
}

func refuseNoQuorum() *web.Refusal {
	return web.Refuse(http.StatusNotFound, "These masters store no data of frameworks: they were not started with --masters")
}
