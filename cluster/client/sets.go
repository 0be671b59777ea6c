package client

import (
	"net/http"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// stopMembers sends a request in the background, like publishReferences.
func (s *Scheduler) stopMembers(messenger actors.Messenger, from actors.PID, request *wire.StopMembers) {
	stream, master := s.subscription()
	go func() {
		call := &local.InstanceCall{Call: &local.InstanceCall_StopMembers{StopMembers: request}}
		answer, _, err := s.askInstances(call, "", stream, publicationTimeout)
		response := &wire.StopsDecided{Sequence: request.Sequence, Error: "unexpected response"}
		switch {
		case err == nil && answer.GetStopsDecided() != nil:
			response = answer.GetStopsDecided()
		case err == nil:
		case statusOf(err) < http.StatusInternalServerError && s.isBelow(master, version.Sets.Level):
			response.Error = version.Sets.Name + " can't be used until the cluster is upgraded; upgrade the master at " + master
		default:
			response.Error = err.Error()
		}
		messenger.Send(from, response)
	}()
}
