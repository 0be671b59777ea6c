package instances

import (
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// These timeouts apply to the master's actor. It writes to the registry before it responds to references and stops. It can hold a
// request for volumes, so that time is added to volumesTimeout.
const (
	volumesTimeout  = 5 * time.Second
	registryTimeout = 20 * time.Second
	// revisionsTimeout is longer than the time after which a framework replaces its request.
	revisionsTimeout = time.Minute
)

// passToMaster passes the call of a subscribed framework to the master's actor.
func (s *Server) passToMaster(w http.ResponseWriter, r *http.Request, media web.MediaType, call *local.InstanceCall) {
	if !s.Ready(w, r) {
		return
	}
	principal, streamID := s.Principal(r), r.Header.Get(stream.IDHeader)
	var response local.InstanceResponse
	var err error
	if request := call.GetSyncVolumes(); request != nil {
		answer := &local.InstanceResponse_VolumesSynced{}
		answer.VolumesSynced, err = handler.Ask[*wire.VolumesSynced](r.Context(), s.Messenger, s.Actor,
			&local.HandleSyncVolumes{Request: request, Principal: principal, StreamId: streamID}, volumesTimeout+namedvolume.HoldTime(request))
		response.Answer = answer
	} else if request := call.GetStopMembers(); request != nil {
		answer := &local.InstanceResponse_StopsDecided{}
		answer.StopsDecided, err = handler.Ask[*wire.StopsDecided](r.Context(), s.Messenger, s.Actor,
			&local.HandleStopMembers{Request: request, Principal: principal, StreamId: streamID}, registryTimeout)
		response.Answer = answer
	} else if request := call.GetWatchRevisions(); request != nil {
		answer := &local.InstanceResponse_RevisionsChanged{}
		answer.RevisionsChanged, err = handler.Ask[*wire.RevisionsChanged](r.Context(), s.Messenger, s.Actor,
			&local.HandleWatchRevisions{Request: request, Principal: principal, StreamId: streamID}, revisionsTimeout)
		response.Answer = answer
	} else {
		answer := &local.InstanceResponse_ReferencesPublished{}
		answer.ReferencesPublished, err = handler.Ask[*wire.ReferencesPublished](r.Context(), s.Messenger, s.Actor,
			&local.HandlePublishReferences{Request: call.GetPublishReferences(), Principal: principal, StreamId: streamID}, registryTimeout)
		if response.Answer = answer; s.Published != nil {
			s.Published(r.Context(), call.GetPublishReferences())
		}
	}
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
		return
	}
	web.Message(w, r, media, &response)
}
