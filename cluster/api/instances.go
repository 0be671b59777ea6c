package api

import (
	"net/http"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/internal/limited"
	"github.com/troupe-project/troupe/cluster/api/stream"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// instances handles POST /instances, which Mesos doesn't have. Masters with a built-in quorum elect a leader among the
// instances of a framework, and store the data that the next leader needs. Other masters only record which instances are
// running. All masters report the versions in the cluster.
func (m *Master) instances(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) {
		return
	}
	call := &local.InstanceCall{}
	media, refusal := web.Negotiate(r)
	if refusal == nil {
		refusal = web.ReadCall(w, r, call, limited.BodyLimit(r, m.config.BodyLimit, limited.Call))
	}
	if refusal == nil && call.GetSyncVolumes() != nil {
		m.syncVolumes(w, r, media, call.GetSyncVolumes())
		return
	}
	if refusal == nil && call.GetPublishReferences() != nil {
		m.publishReferences(w, r, media, call.GetPublishReferences())
		return
	}
	onlyRecorded := call.GetStand().GetElectedElsewhere()
	if refusal == nil && m.config.Quorum == nil && !onlyRecorded && call.GetVersions() == nil && call.GetVolumes() == nil {
		refusal = refuseNoQuorum()
	}
	if refusal == nil && !access.Rights(r).MayAny(rights.RegisterFramework) {
		refusal = web.Refuse(http.StatusForbidden, "Not authorized: the ACLs ("+rights.RegisterFramework.ACL+") do not allow it for any role")
	}
	var question actors.Message
	if refusal == nil {
		question, refusal = instanceQuestion(call, m.config.Principal(r))
	}
	if refusal != nil {
		refusal.Send(w)
		return
	}
	if !m.leads(w, r) {
		return
	}
	if stand := call.GetStand(); stand != nil {
		// The former host of a master has the credential of all these hosts, so authentication doesn't exclude it.
		if host := stand.GetInstance().GetHostname(); !stand.Leaves && m.config.IsRevoked != nil && m.config.IsRevoked(host) {
			m.config.Services.Registered(&local.RegisterInstance{Framework: stand.Framework, Instance: stand.Instance, Leaves: true})
			web.Refuse(http.StatusForbidden, "Not authorized: the host "+host+" was revoked; stop its services, or let it join again").Send(w)
			return
		}
		m.config.Services.Registered(stand)
	}
	if list := call.GetVersions(); list != nil {
		web.Message(w, r, media, &local.InstanceResponse{Answer: &local.InstanceResponse_Versions{Versions: m.awaitVersions(w, r, list.Framework)}})
		return
	}
	if list := call.GetVolumes(); list != nil {
		web.Message(w, r, media, &local.InstanceResponse{Answer: &local.InstanceResponse_Volumes{Volumes: m.namedVolumes(access.Rights(r), list.Framework)}})
		return
	}
	if onlyRecorded {
		web.Message(w, r, media, &local.InstanceResponse{})
		return
	}
	reply, err := m.config.Quorum(r.Context(), question)
	if err != nil {
		web.Unavailable("the masters' quorum doesn't respond: " + err.Error()).Send(w)
		return
	}
	m.nameMasters(w)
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
	case *local.InstanceCall_Volumes:
		framework, question = call.Volumes.Framework, call.Volumes
	default:
		return nil, web.BadRequest("Expecting 'stand', 'read', 'change' or 'versions'")
	}
	if framework == "" {
		return nil, web.BadRequest("Expecting 'framework', its name")
	}
	return question, nil
}

// releaseFramework handles POST /release-framework, which Mesos doesn't have.
func (m *Master) releaseFramework(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	if m.config.Quorum == nil {
		refuseNoQuorum().Send(w)
		return
	}
	release := &local.ReleaseFramework{}
	refusal := web.ReadCall(w, r, release, m.config.BodyLimit)
	if refusal == nil && release.Framework == "" {
		refusal = web.BadRequest("Expecting 'framework', its name")
	}
	if refusal != nil {
		refusal.Send(w)
		return
	}
	reply, err := m.config.Quorum(r.Context(), release)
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

// forgetService handles POST /forget-service, which Mesos doesn't have.
func (m *Master) forgetService(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	service, host := web.Query(r).Get("service"), web.Query(r).Get("host")
	if service == "" || host == "" {
		web.BadRequest("Expecting the query parameters 'service' and 'host'").Send(w)
		return
	}
	var found bool
	var err error
	if m.config.ForgetService != nil {
		found, err = m.config.ForgetService(r.Context(), service, host)
	}
	switch {
	case err != nil:
		web.Unavailable("failed to store the change; try again: " + err.Error()).Send(w)
	case !found:
		web.Refuse(http.StatusNotFound, "No service '"+service+"' is missing on '"+host+"'; `troupe trouble` shows the command for each missing service").Send(w)
	default:
		web.Empty(w, http.StatusOK)
	}
}

func refuseNoQuorum() *web.Refusal {
	return web.Refuse(http.StatusNotFound, "These masters store no data of frameworks: they were not started with --masters")
}

// publishReferences passes the request of a subscribed framework to the master's actor.
func (m *Master) publishReferences(w http.ResponseWriter, r *http.Request, media web.MediaType, request *wire.PublishReferences) {
	if !m.ready(w, r) {
		return
	}
	const registryTimeout = 20 * time.Second
	response, err := handler.Ask[*wire.ReferencesPublished](r.Context(), m.config.Messenger, m.config.Actor, &local.HandlePublishReferences{
		Request: request, Principal: m.config.Principal(r), StreamId: r.Header.Get(stream.IDHeader),
	}, registryTimeout)
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
		return
	}
	web.Message(w, r, media, &local.InstanceResponse{Answer: &local.InstanceResponse_ReferencesPublished{ReferencesPublished: response}})
}
