package placement

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// choosePorts selects free host ports; 0 for unpublished ports. The random selection prevents a recently released port
// from being reused immediately, while clients may still use it to reach the previous task.
func (p *Placer) choosePorts(wanted []definition.Port, free resources.Ranges, named []int32) ([]int32, bool) {
	chosen := make([]int32, len(wanted))
	take := func(i int, number uint64) bool {
		if !free.Contains(values.PortRange(int32(number))) {
			return false
		}
		// A busy agent can have hundreds of ranges. The last port doesn't need an updated list.
		if chosen[i] = int32(number); len(wanted) > 1 {
			free = free.Subtract(values.PortRange(int32(number)))
		}
		return true
	}
	for i, want := range wanted {
		if !want.Published || want.Fixed == 0 {
			continue
		}
		if slices.Contains(chosen[:i], want.Fixed) || slices.Contains(named, want.Fixed) {
			chosen[i] = want.Fixed // The port is used for both TCP and UDP, or is not a resource.
		} else if !take(i, uint64(want.Fixed)) {
			return nil, false
		}
	}
	for i, want := range wanted {
		if !want.Published || want.Fixed != 0 {
			continue
		}
		if free.Count() == 0 {
			return nil, false
		}
		nth := uint64(p.dice.Intn(int(min(free.Count(), 1<<16))))
		at := slices.IndexFunc(free, func(r resources.Range) bool {
			size := r.End - r.Begin + 1
			if nth < size {
				return true
			}
			nth -= size
			return false
		})
		take(i, free[at].Begin+nth)
	}
	return chosen, true
}

// RelaunchPorts returns the ports of a relaunched instance: its reserved ports, if its definition still requests the
// same. more contains the additional resources that it needs from the rest of the offer.
func (p *Placer) RelaunchPorts(def *pb.App, before []int32, reserved, room resources.Resources, named []int32) (ports []int32, more resources.Resources, enough bool) {
	wanted, own := definition.PortsOf(def), reserved.Ports()
	for n := range wanted {
		if !wanted[n].Published || len(before) == 0 {
			continue
		}
		if wanted[n].Fixed == 0 && own.Contains(values.PortRange(before[0])) {
			wanted[n].Fixed = before[0]
		}
		before = before[1:]
	}
	if ports, enough = p.choosePorts(wanted, own.Add(room.Ports()), named); !enough {
		return nil, more, false
	}
	others := slices.DeleteFunc(slices.Clone(ports), func(number int32) bool { return own.Contains(values.PortRange(number)) })
	more, _ = room.Find(resources.New(resourcePorts(others, named)))
	return ports, more, true
}

// splitAttributes separates the agent's own attributes in an offer from the one that lists the ports that tasks can name.
func splitAttributes(offer *mesos.Offer) (own []*mesos.Attribute, nameable *mesos.Value_Ranges) {
	all := offer.GetAttributes()
	if last := len(all) - 1; last >= 0 && all[last].GetName() == routing.PortsAttribute {
		return all[:last:last], all[last].GetRanges()
	}
	return all, nil
}

// NamedPorts returns the ports of a definition that are named ports on the agent of an offer.
func NamedPorts(definition *pb.App, offer *mesos.Offer) (named []int32) {
	for _, mapping := range definition.GetContainer().GetPortMappings() {
		number := mapping.GetHostPort()
		if number == 0 {
			continue
		}
		if _, nameable := splitAttributes(offer); slices.ContainsFunc(nameable.GetRange(), func(r *mesos.Value_Range) bool {
			return r.GetBegin() <= uint64(number) && uint64(number) <= r.GetEnd()
		}) {
			named = append(named, number)
		}
	}
	return named
}

// resourcePorts returns the resource for those of the chosen ports that are not named ports.
func resourcePorts(chosen, named []int32) *mesos.Resource {
	if len(named) > 0 {
		chosen = slices.DeleteFunc(slices.Clone(chosen), func(number int32) bool { return slices.Contains(named, number) })
	}
	return values.PortsResource(chosen)
}
