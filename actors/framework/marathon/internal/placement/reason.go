package placement

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
)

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

// remedies contains what the declined offers had or were, and what the user can do. A step is its text and its action.
var remedies = [reasons]struct{ offers, advice, step, action string }{
	UnfulfilledRole:       {"had no resources of an accepted role", "Check its acceptedResourceRoles.", "", ""},
	UnfulfilledConstraint: {"were from agents that its constraints exclude", "", "Compare its constraints with the agents' attributes", reason.ListAgents},
	OutdatedAgent:         {"were from agents whose version doesn't support the app's definition", "Upgrade Troupe on the agents' hosts.", "", ""},
	NoRouter:              {"were from agents without a router or a free address on the network troupe", "", "Show the reason", reason.ListProblems},
	NoReservation:         {"were not from the agent with its volumes", "It can only run on that agent.", "", ""},
	AgentMaintenance:      {"were from agents with upcoming maintenance", "", "Show the schedule", reason.ListWindows},
	ClaimedAgent: {"were from agents that are kept free for an app that has preempted others",
		"This ends 30 seconds after the preempted instances have stopped.", "", ""},
	InsufficientCpus:   {"had too few CPUs", reason.AddRoom, "", ""},
	InsufficientMemory: {"had too little memory", reason.AddRoom, "", ""},
	InsufficientDisk:   {"had too little disk", reason.AddRoom, "", ""},
	InsufficientGpus:   {"had too few GPUs", "Tasks don't share GPUs. " + reason.EnableGPUs + ".", "", ""},
	InsufficientPorts: {"did not have the requested port",
		"Request a fixed port (requirePorts, hostPort) only if necessary. Apps with a domain share the ports 80 and 443.", "", ""},
	DeclinedScarceResources: {"had GPUs, which are reserved for apps that need them",
		"To use these agents, start Marathon with --gpu_scheduling_behavior=unrestricted.", "", ""},
}

// Reasons describes the declined offers of an app, in the order of the checks.
func (t *Tally) Reasons(subject string) (list []*reason.Reason) {
	processed := t.Processed
	for why, declined := range t.declined {
		if declined == 0 {
			continue
		}
		remedy := remedies[why]
		one := reason.Blocker(descriptions[why].name, subject, fmt.Sprintf("%d of %d offers %s", declined, processed, remedy.offers))
		one.Lacks = descriptions[why].lacks
		if one.Advise(remedy.advice); remedy.action != "" {
			one.Then(remedy.step, remedy.action)
		}
		list, processed = append(list, one), processed-declined
	}
	return list
}

// Contested names what an instance with the next definition needs of an old instance with these ports, on an agent whose free resources
// are room. It is empty if the new instance fits beside the old one, or not even in its place.
func (p *Placer) Contested(next, old *pb.App, ports []int32, room resources.Resources) string {
	need, room := p.NeedsOf(next), p.Usable(next, room)
	switch port := SharedPort(next, ports); {
	case Lacking(need, room.Add(p.NeedsOf(old))) != Suits:
	case port != 0:
		return fmt.Sprint("the port ", port)
	case Lacking(need, room) != Suits:
		return "the room"
	}
	return ""
}

// SharedPort returns the first of these host ports that a definition requires; 0 if there is none.
func SharedPort(def *pb.App, ports []int32) int32 {
	for _, port := range definition.PortsOf(def) {
		if port.Published && port.Fixed != 0 && slices.Contains(ports, port.Fixed) {
			return port.Fixed
		}
	}
	return 0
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
