package placement

import "github.com/troupe-project/troupe/messages/resources"

// Reason is the reason why an offer is not suitable for an app. The constants are in the order of the checks.
type Reason int

const (
	Suits Reason = iota
	UnfulfilledRole
	UnfulfilledConstraint
	OutdatedAgent // not in Marathon
	NoRouter      // not in Marathon
	NoReservation
	AgentMaintenance
	ClaimedAgent // not in Marathon
	InsufficientCpus
	InsufficientMemory
	InsufficientDisk
	InsufficientGpus
	InsufficientPorts
	DeclinedScarceResources
	reasons
)

// descriptions contains the name of each reason in Marathon's API, its description, and the missing resource.
var descriptions = [reasons]struct{ name, text, lacks string }{
	UnfulfilledRole:         {"UnfulfilledRole", "no resources are offered for its roles", ""},
	UnfulfilledConstraint:   {"UnfulfilledConstraint", "no offered agent meets its constraints", ""},
	OutdatedAgent:           {"OutdatedAgent", "the offered agents must be upgraded for it", ""},
	NoRouter:                {"NoRouter", "no offered agent has a router and a free address on the network troupe", ""},
	NoReservation:           {"NoCorrespondingReservationFound", "the agent with its volumes is not offered", ""},
	AgentMaintenance:        {"AgentMaintenance", "the offered agents are scheduled for maintenance", ""},
	ClaimedAgent:            {"ReservedForHigherPriority", "the offered agents are kept free for apps that have preempted others", ""},
	InsufficientCpus:        {"InsufficientCpus", "no agent has enough free CPUs", "cpus"},
	InsufficientMemory:      {"InsufficientMemory", "no agent has enough free memory", "mem"},
	InsufficientDisk:        {"InsufficientDisk", "no agent has enough free disk space", "disk"},
	InsufficientGpus:        {"InsufficientGpus", "no agent has enough free GPUs", "gpus"},
	InsufficientPorts:       {"InsufficientPorts", "no agent offers the requested ports", "ports"},
	DeclinedScarceResources: {"DeclinedScarceResources", "only agents with GPUs are offered, which are reserved for apps that need GPUs", ""},
}

// Text explains why tasks wait; empty for Suits.
func (r Reason) Text() string { return descriptions[r].text }

// Lacks returns the name of the missing resource; empty for other reasons.
func (r Reason) Lacks() string { return descriptions[r].lacks }

// Lacking returns the first of the wanted amounts that room doesn't contain.
func Lacking(wanted, room resources.Resources) Reason {
	switch {
	case wanted.CPUs() > room.CPUs():
		return InsufficientCpus
	case wanted.Mem() > room.Mem():
		return InsufficientMemory
	case wanted.Disk() > room.Disk():
		return InsufficientDisk
	case wanted.GPUs() > room.GPUs():
		return InsufficientGpus
	}
	return Suits
}
