package framework

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// locateInterval is the time between the requests of a VolumeLocator.
const locateInterval = 2 * time.Second

// VolumeLocator finds the host of named volumes. A task that mounts one (Task.Volumes) can only start there. The framework must
// belong to the group of the volumes.
//
//	func (j *job) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) { j.data.Locate(s, "/lab/data") }
//	func (j *job) Receive(s *framework.Session, msg actors.Message)                 { j.data.Receive(s, msg) }
//
//	j.offers.Place(task, j.data.Suits)                                              // in Offers
//
// To get a new volume, publish a definition that asks for it. The locator finds it when Marathon has created it:
//
//	s.PublishReferences("/lab", &references.Definition{Kind: "job", Id: "train", Volumes: []*references.Volume{
//		{Name: "/lab/data", Writable: true, Create: &references.NewVolume{Size: 100}},
//	}})
//
// The zero value is ready to use. A scheduler can have several, if each has its own Name.
type VolumeLocator struct {
	Name string

	volumes []string
	// agent is empty while problem is set, and before the first response.
	agent, problem string
	sequence       uint64
	timers         Deadlines
}

// Locate starts to follow the volumes with these names, which replace earlier ones. A relative name is in the framework's group.
// Without names, it stops.
func (l *VolumeLocator) Locate(s *Session, volumes ...string) {
	l.volumes, l.agent, l.problem = volumes, "", ""
	l.ask(s)
}

// ask sends a request, and repeats it regularly: a restore can move a volume at any time.
func (l *VolumeLocator) ask(s *Session) {
	if l.timers.Name = "volumes " + l.Name; len(l.volumes) == 0 {
		l.timers.Drop(s, "")
		return
	}
	s.framework.volumeRequests++
	l.sequence = s.framework.volumeRequests
	request := &wire.SyncVolumes{Sequence: l.sequence}
	for _, name := range l.volumes {
		request.Claims = append(request.Claims, &wire.VolumeClaim{Name: name})
	}
	s.SyncVolumes(request)
	l.timers.Set(s, "", locateInterval)
}

// Receive reports whether a message is for the locator, and handles it. If the host or the problem has changed, it requests offers again.
func (l *VolumeLocator) Receive(s *Session, msg actors.Message) bool {
	if l.sequence == 0 {
		return false
	}
	if _, due := l.timers.Due(msg); due {
		l.ask(s)
		return true
	}
	synced, isResponse := msg.(*wire.VolumesSynced)
	if !isResponse || synced.Sequence != l.sequence {
		return false
	}
	agent, problem := commonAgent(synced)
	if agent != l.agent || problem != l.problem {
		s.Revive()
	}
	if problem != "" && problem != l.problem {
		s.Log().Warn().Str("reason", problem).Msg("waiting for a named volume")
	}
	l.agent, l.problem = agent, problem
	return true
}

func commonAgent(synced *wire.VolumesSynced) (agent, problem string) {
	for _, location := range synced.Locations {
		switch {
		case location.Problem != "":
			return "", location.Problem
		case agent != "" && location.AgentId != agent:
			return "", "the volumes are on different hosts"
		}
		agent = location.AgentId
	}
	return agent, synced.Error
}

// Suits reports whether the agent of an offer has all volumes.
func (l *VolumeLocator) Suits(offer *mesos.Offer) bool {
	return len(l.volumes) == 0 || offer.GetAgentId().GetValue() == l.agent
}

// Problem returns why no offer suits, such as a volume that doesn't exist; empty if none is known.
func (l *VolumeLocator) Problem() string { return l.problem }
