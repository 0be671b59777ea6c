package agent

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// compatible reports whether an agent with a changed configuration can keep its ID, according to
// --reconfiguration_policy. IDs are not compared, and neither are hostnames that only change because the address does.
func compatible(policy string, before, now *mesos.AgentInfo) error {
	before = proto.CloneOf(before)
	before.Id = now.Id
	if mesos.IsAddress(before.GetHostname()) {
		before.Hostname = now.Hostname
	}
	if policy == reconfigurationAdditive || policy == reconfigurationResize {
		return additive(policy, before, now)
	}
	if sameInfo(before, now) {
		return nil
	}
	return fmt.Errorf("incompatible agent info detected under policy '%s'\nold agent info: %s\nnew agent info: %s",
		policy, infoText(before), infoText(now))
}

// sameInfo compares resources and attributes regardless of their order.
func sameInfo(a, b *mesos.AgentInfo) bool {
	if !resources.New(a.GetResources()...).Equal(resources.New(b.GetResources()...)) ||
		!resources.EqualAttributes(a.GetAttributes(), b.GetAttributes()) {
		return false
	}
	rest := func(info *mesos.AgentInfo) *mesos.AgentInfo {
		return &mesos.AgentInfo{Hostname: info.Hostname, Port: info.Port, Domain: info.Domain}
	}
	return proto.Equal(rest(a), rest(b))
}

func infoText(info *mesos.AgentInfo) string {
	text := fmt.Sprintf("%s:%d, resources %v", info.GetHostname(), info.GetPort(), resources.New(info.GetResources()...))
	if len(info.GetAttributes()) > 0 {
		text += ", attributes " + resources.FormatAttributes(info.GetAttributes())
	}
	if region := info.GetDomain().GetFaultDomain(); region != nil {
		text += ", domain " + region.GetRegion().GetName() + "/" + region.GetZone().GetName()
	}
	return text
}

// additive allows additional resources and attributes, and a new domain (Mesos: src/slave/compatibility.cpp). The policy resize also
// allows smaller amounts.
func additive(policy string, before, now *mesos.AgentInfo) error {
	refuse := func(what string, from, to any) error {
		return fmt.Errorf("configuration change not permitted under '%s' policy: %s changed from %v to %v", policy, what, from, to)
	}
	if before.GetHostname() != now.GetHostname() {
		return refuse("hostname", before.GetHostname(), now.GetHostname())
	}
	if before.GetPort() != now.GetPort() {
		return refuse("port", before.GetPort(), now.GetPort())
	}
	if before.GetDomain() != nil && !proto.Equal(before.GetDomain(), now.GetDomain()) {
		return refuse("domain", infoText(before), infoText(now))
	}
	had, has := resources.New(before.GetResources()...), resources.New(now.GetResources()...)
	required := had
	if policy == reconfigurationResize {
		required = had.Subtract(shrinkage(had, has))
	}
	if !has.Contains(required) {
		return refuse("resources", had, has)
	}
	for _, attribute := range before.GetAttributes() {
		if !keepsAttribute(now.GetAttributes(), attribute) {
			return refuse("attribute "+attribute.GetName(),
				resources.FormatAttributes(before.GetAttributes()), resources.FormatAttributes(now.GetAttributes()))
		}
	}
	return nil
}

// keepsAttribute reports whether the list contains the attribute, or one whose ranges include its ranges.
func keepsAttribute(list []*mesos.Attribute, wanted *mesos.Attribute) bool {
	for _, a := range list {
		if a.GetName() != wanted.GetName() || a.GetType() != wanted.GetType() {
			continue
		}
		if a.GetType() == mesos.Value_RANGES {
			return ranges(a).Contains(ranges(wanted))
		}
		return resources.EqualAttributes([]*mesos.Attribute{a}, []*mesos.Attribute{wanted})
	}
	return false
}

func ranges(a *mesos.Attribute) resources.Ranges {
	var list []resources.Range
	for _, r := range a.GetRanges().GetRange() {
		list = append(list, resources.Range{Begin: r.GetBegin(), End: r.GetEnd()})
	}
	return resources.NewRanges(list...)
}

// Capabilities returns the capabilities of all agents, which are the same as in Mesos. The master doesn't use features
// for which an agent lacks the capability.
func Capabilities() []*mesos.AgentInfo_Capability {
	var list []*mesos.AgentInfo_Capability
	for _, capability := range []mesos.AgentInfo_Capability_Type{
		mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_RESOURCE_PROVIDER,
		mesos.AgentInfo_Capability_RESIZE_VOLUME, mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK,
		mesos.AgentInfo_Capability_AGENT_DRAINING, mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS,
	} {
		list = append(list, &mesos.AgentInfo_Capability{Type: capability.Enum()})
	}
	return list
}
