package client

import (
	"errors"
	"net/http"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// syncVolumes sends a request about named volumes.
func (s *Scheduler) syncVolumes(request *wire.SyncVolumes) *wire.VolumesSynced {
	hold := namedvolume.HoldTime(request)
	answer, _, err := s.askInstances(&local.InstanceCall{Call: &local.InstanceCall_SyncVolumes{SyncVolumes: request}}, "", s.streamID(), hold)
	synced := answer.GetVolumesSynced()
	if statusOf(err) == http.StatusNotFound {
		return withoutVolumes(request)
	}
	if err == nil && synced == nil {
		err = errors.New("unexpected response")
	}
	if err != nil {
		return &wire.VolumesSynced{Sequence: request.Sequence, Error: err.Error()}
	}
	return synced
}

// withoutVolumes responds in place of a master of Apache Mesos, which doesn't report volumes.
func withoutVolumes(request *wire.SyncVolumes) *wire.VolumesSynced {
	synced := &wire.VolumesSynced{Sequence: request.Sequence}
	for _, claim := range request.Claims {
		synced.Locations = append(synced.Locations, &wire.VolumeLocation{
			Name: claim.Name, Problem: "the leading master must be upgraded to report the host of volume " + claim.Name,
		})
	}
	return synced
}
