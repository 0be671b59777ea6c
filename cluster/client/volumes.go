package client

import (
	"errors"
	"net/http"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// syncVolumes sends a request about named volumes. name is that of the framework.
func (s *Scheduler) syncVolumes(request *wire.SyncVolumes, name string) *wire.VolumesSynced {
	hold := namedvolume.HoldTime(request)
	answer, _, err := s.askInstances(&local.InstanceCall{Call: &local.InstanceCall_SyncVolumes{SyncVolumes: request}}, "", s.streamID(), hold)
	synced := answer.GetVolumesSynced()
	if status := statusOf(err); status == http.StatusBadRequest || status == http.StatusNotFound {
		synced, err = s.listVolumes(request, name)
	}
	if err == nil && synced == nil {
		err = errors.New("unexpected response")
	}
	if err != nil {
		return &wire.VolumesSynced{Sequence: request.Sequence, Error: err.Error()}
	}
	return synced
}

// listVolumes responds in place of a master that doesn't know the records of volumes. Masters before version 0.1.0 and those
// of Mesos don't report volumes at all.
func (s *Scheduler) listVolumes(request *wire.SyncVolumes, name string) (*wire.VolumesSynced, error) {
	synced := &wire.VolumesSynced{Sequence: request.Sequence}
	for _, claim := range request.Claims {
		synced.Locations = append(synced.Locations, &wire.VolumeLocation{
			Name: claim.Name, Problem: "the leading master must be upgraded to report the host of volume " + claim.Name,
		})
	}
	if request.Managed == nil {
		return synced, nil
	}
	answer, _, err := s.askInstances(&local.InstanceCall{Call: &local.InstanceCall_Volumes{Volumes: &local.ListVolumes{Framework: name}}}, "", "", 0)
	if status := statusOf(err); status == http.StatusBadRequest || status == http.StatusNotFound {
		return synced, nil
	}
	if answer.GetVolumes().GetIncomplete() {
		synced.Returning = []string{"those that `troupe agents` shows as recovering"}
	}
	for _, agent := range answer.GetVolumes().GetAgents() {
		for _, r := range agent.Volumes {
			synced.Copies = append(synced.Copies, &wire.VolumeCopy{AgentId: agent.AgentId, Host: agent.Host, Resource: r, Unrecorded: true})
		}
	}
	return synced, err
}
