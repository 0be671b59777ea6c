package master

import (
	"fmt"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// The master holds a framework's request about volumes until the response may differ from the previous one, so that an idle cluster
// exchanges nothing. It needs no timer: frameworks pause between requests, and replace one that was held for long.

// volumeWatch counts the changes that frameworks wait for.
type volumeWatch struct {
	// changes counts those of agents, tasks and claims. choices counts the requests of frameworks that create volumes, which
	// only affect the responses to other frameworks.
	changes, choices uint64
	// held contains at most one request of each framework, by its ID.
	held ordered.Map[string, *volumeRequest]
}

type volumeRequest struct {
	msg     *wire.SyncVolumes
	from    caller
	replyTo actors.PID
}

// revision returns the revision of the response to a request. It is never 0.
func (w *volumeWatch) revision(request *wire.SyncVolumes) uint64 {
	if request.Managed != nil {
		return 1 + w.changes
	}
	return 1 + w.changes + w.choices
}

// syncVolumes handles the request of a framework.
func (m *Master) syncVolumes(ctx actors.Context, from caller, msg *wire.SyncVolumes) {
	if err := m.publishVolumes(from, msg); err != "" {
		refusal := &wire.VolumesSynced{Sequence: msg.GetSequence(), Error: err}
		if f := m.frameworks.Get(msg.GetFrameworkId()); authenticate(f, from) == accepted && err != replacedRequest {
			m.noteVolumeWait(ctx, f, msg, refusal)
		}
		ctx.Reply(refusal)
		return
	}
	m.deleteVolumes(ctx, m.frameworks.Get(msg.FrameworkId), msg.GetManaged().GetDeletions())
	if former := m.volumes.held.Get(msg.FrameworkId); former != nil { // This ends its HTTP request.
		m.volumes.held.Delete(msg.FrameworkId)
		ctx.Send(former.replyTo, &wire.VolumesSynced{Sequence: former.msg.Sequence, Error: replacedRequest})
	}
	if request := (&volumeRequest{msg, from, ctx.Sender()}); namedvolume.HoldTime(msg) > 0 && msg.KnownRevision == m.volumes.revision(msg) {
		m.volumes.held.Set(msg.FrameworkId, request)
	} else {
		m.respondAboutVolumes(ctx, request)
	}
}

const replacedRequest = "the framework has sent a later request"

// publishVolumes stores the framework's part of a request, or returns why the request is refused.
func (m *Master) publishVolumes(from caller, msg *wire.SyncVolumes) (refusal string) {
	f := m.frameworks.Get(msg.GetFrameworkId())
	switch a := authenticate(f, from); {
	case a != accepted:
		return a.message
	case f.group() != "" && (msg.Managed != nil || len(msg.Claims) > maxClaims):
		return fmt.Sprintf("a framework of a group can only ask for the hosts of volumes, and for at most %d", maxClaims)
	case f.isConfined() && slices.ContainsFunc(absoluteClaims(f, msg), func(claim *wire.VolumeClaim) bool { return path.Dir(claim.Name) != f.group() }):
		return fmt.Sprintf("a confined framework of %s can use only the volumes of that group", f.group())
	case f.group() != "": // Only its running tasks and its requests prevent a deletion.
		return ""
	case !m.isService(f) && len(msg.Claims) > 0:
		return fmt.Sprintf("the framework belongs to no group, and the principal '%s' is not in --service_principals of the masters", f.info.GetPrincipal())
	case !m.isService(f):
		return ""
	case f.volumes != nil && msg.KnownRevision != 0 && msg.Sequence <= f.volumes.sequence:
		return replacedRequest // A framework doesn't wait for the response to such a request, so the next one can overtake it.
	case f.volumes == nil || !slices.EqualFunc(f.volumes.claims, msg.Claims, func(a, b *wire.VolumeClaim) bool { return proto.Equal(a, b) }):
		m.volumes.changes++
	}
	if f.volumes = (&volumeUse{msg.Managed, msg.Claims, msg.Sequence}); msg.Managed != nil {
		m.volumes.choices++
	}
	return ""
}

const maxClaims = 1000

// absoluteClaims returns the claims of a request. Relative names are in the framework's group.
func absoluteClaims(f *framework, msg *wire.SyncVolumes) (claims []*wire.VolumeClaim) {
	for _, claim := range msg.Claims {
		claims = append(claims, &wire.VolumeClaim{Name: appid.Under(f.group(), claim.Name)})
	}
	return claims
}

// releaseVolumeRequests ends a turn. It responds to the requests for which something has changed.
func (m *Master) releaseVolumeRequests(ctx actors.Context) {
	if slices.ContainsFunc(m.facts, m.affectsVolumes) {
		m.volumes.changes++
	}
	for id, request := range m.volumes.held.All() {
		if request.msg.KnownRevision != m.volumes.revision(request.msg) {
			m.volumes.held.Delete(id)
			m.respondAboutVolumes(ctx, request)
		}
	}
}

// affectsVolumes reports whether a change of the view may also change a response about volumes.
func (m *Master) affectsVolumes(fact *local.MasterFact) bool {
	var on *mesos.AgentID
	switch fact := fact.Fact.(type) {
	case *local.MasterFact_OffersMade, *local.MasterFact_OffersEnded, *local.MasterFact_LotDivided:
		return false
	case *local.MasterFact_Task:
		on = fact.Task.Task.GetAgentId()
	case *local.MasterFact_TaskForgotten:
		on = fact.TaskForgotten.AgentId
	case *local.MasterFact_ExecutorAdded:
		on = fact.ExecutorAdded.AgentId
	case *local.MasterFact_ExecutorRemoved:
		on = fact.ExecutorRemoved.AgentId
	default:
		return true
	}
	a := m.agents.Get(on.GetValue())
	return a != nil && !a.checkpointed.IsEmpty()
}

func (m *Master) respondAboutVolumes(ctx actors.Context, request *volumeRequest) {
	f := m.frameworks.Get(request.msg.FrameworkId)
	if a := authenticate(f, request.from); a != accepted { // Its subscription has ended while the request was held.
		ctx.Send(request.replyTo, &wire.VolumesSynced{Sequence: request.msg.Sequence, Error: a.message})
		return
	}
	synced := &wire.VolumesSynced{Sequence: request.msg.Sequence, ClusterId: m.volumes.clusterID, Revision: m.volumes.revision(request.msg)}
	for _, r := range m.recovering.All() {
		synced.Returning = append(synced.Returning, r.info.GetHostname())
	}
	if request.msg.Managed != nil {
		if m.reportCopies(ctx, f, request.msg.Managed, synced); m.createsVolumes(f) {
			synced.Requests = m.volumeRequests()
		}
	} else if len(request.msg.Claims) > 0 {
		synced.Locations = m.locateVolumesFor(f, absoluteClaims(f, request.msg))
	}
	m.noteVolumeWait(ctx, f, request.msg, synced)
	ctx.Send(request.replyTo, synced)
}
