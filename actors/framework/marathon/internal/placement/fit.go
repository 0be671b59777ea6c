package placement

import (
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Demand is a number of waiting tasks with one definition. Its methods are called only when their result is needed, because they can
// take much longer than a comparison of resources.
type Demand interface {
	Definition() *pb.App
	// Allows reports whether the constraints allow one more task in a location, given the existing ones.
	Allows(Location) bool
	// Has reports whether an obstacle keeps the next task off the agent of an offer.
	Has(Obstacle, *mesos.Offer) bool
	// ColdCost is higher for an agent that hasn't pulled the images, or has failed to pull them.
	ColdCost(agentID string) int
}

// Obstacle is a fact about a demand and an agent that neither the definition nor the offer shows.
type Obstacle int

// The obstacles, in the order of their checks.
const (
	MissingVolumes      Obstacle = iota // The named volumes are on another agent, or can't be used now.
	MissingFeature                      // The agent must be upgraded.
	MissingNetwork                      // The agent can't provide the network "troupe".
	AwaitedReservations                 // All waiting tasks belong to instances that have their own volumes.
	OtherClaim                          // The agent is kept free for another app.
	FullDisk                            // The agent had no space for the images.
	TakenPorts                          // A named port is in use on the host, or the agent has refused a port.
)

// Share contains the resources of an offer that an instance uses.
type Share struct {
	Taken resources.Resources
	Ports []int32
	Disks []*mesos.Resource // for persistent volumes
}

// Fit returns the resources for one more task, or the reason why the offer is not suitable. It doesn't change the offer.
func (p *Placer) Fit(now time.Time, d Demand, on *Offer) (Share, Reason) {
	def, offer, all := d.Definition(), on.Offer, on.All
	room := p.Usable(def, on.Room)
	wanted := p.NeedsOf(def)
	switch {
	case d.Has(MissingVolumes, offer):
		return Share{}, NoReservation
	case room.IsEmpty():
		return Share{}, UnfulfilledRole
	case !p.CanRunInRegion(def, LocationOf(offer)), !d.Allows(LocationOf(offer)):
		return Share{}, UnfulfilledConstraint
	case d.Has(MissingFeature, offer):
		return Share{}, OutdatedAgent
	case d.Has(MissingNetwork, offer):
		return Share{}, NoRouter
	case d.Has(AwaitedReservations, offer):
		return Share{}, NoReservation
	case p.InMaintenance(offer, now):
		return Share{}, AgentMaintenance
	case d.Has(OtherClaim, offer):
		return Share{}, ClaimedAgent
	case wanted.CPUs() > room.CPUs():
		return Share{}, InsufficientCpus
	case wanted.Mem() > room.Mem():
		return Share{}, InsufficientMemory
	case wanted.Disk() > room.Disk(), d.Has(FullDisk, offer):
		return Share{}, InsufficientDisk
	case wanted.GPUs() > room.GPUs():
		return Share{}, InsufficientGpus
	}
	if d.Has(TakenPorts, offer) {
		return Share{}, InsufficientPorts
	}
	named := NamedPorts(def, offer)
	ports, enough := p.choosePorts(definition.PortsOf(def), room.Ports(), named)
	if !enough {
		return Share{}, InsufficientPorts
	}
	found := Share{Ports: ports}
	found.Taken, enough = room.Find(wanted.Add(resources.New(resourcePorts(ports, named))))
	if !enough { // The total includes resources that only suit special requests, such as separate disks.
		return Share{}, InsufficientDisk
	}
	if len(definition.PersistentVolumes(def)) > 0 {
		if found.Disks, enough = DisksFor(def, all.Subtract(found.Taken)); !enough {
			return Share{}, InsufficientDisk
		}
	}
	if all.GPUs() > 0 && !p.CanUseGPUAgents(def) {
		return Share{}, DeclinedScarceResources
	}
	return found, Suits
}
