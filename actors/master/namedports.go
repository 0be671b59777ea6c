package master

import (
	"math"
	"slices"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// offeredAttributes returns the attributes in the offers of an agent. Its named ports are not resources, because other
// frameworks would take them for any task, and because an agent whose resources change loses its tasks.
func offeredAttributes(info *mesos.AgentInfo, hasNamedPorts bool) []*mesos.Attribute {
	if !hasNamedPorts {
		return info.Attributes
	}
	others := resources.NewRanges(resources.Range{Begin: 1, End: math.MaxUint16}).Subtract(resources.New(info.Resources...).Ports())
	return append(slices.Clip(info.Attributes), &mesos.Attribute{Name: new(routing.PortsAttribute), Type: mesos.Value_RANGES.Enum(), Ranges: others.Proto()})
}
