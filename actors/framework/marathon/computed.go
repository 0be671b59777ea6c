package marathon

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Marathon computes the number of instances of some apps, from their load (autoscale.go) or from the agents
// (everyagent.go). It writes the number into the stored definition, so everything else treats it like any other number.
// This creates no version, which would displace the history for rollbacks, and no deployment, which would lock the app.

// computed reports whether Marathon determines the number of an app's instances.
func computed(a *pb.App) bool { return a.GetEveryAgent() || a.GetAutoscale() != nil }

// resize changes the computed number of an app's instances. The reason is for clients.
func (m *Marathon) resize(s *framework.Session, a *app, instances int32, reason string) {
	changed, everyAgent := false, a.current().GetEveryAgent()
	for _, definition := range []*pb.App{a.current(), a.definition()} {
		at := slices.Index(a.record.Versions, definition)
		if at < 0 || !computed(definition) || definition.GetEveryAgent() != everyAgent || definition.GetInstances() == instances {
			continue
		}
		a.record.Versions[at] = proto.CloneOf(definition) // It may have been sent.
		setInstances(a.record.Versions[at], instances)
		changed = true
	}
	if !changed {
		return
	}
	m.keep(a)
	m.markDirty(a.id())
	m.count("apps.resized.counter")
	m.sendEvent(s, "app_resized_event", &pb.Event{AppId: new(a.id()), Instances: &instances, Reason: &reason})
}

// followPolicies starts or ends the work for the fields everyAgent, autoscale and priority after an app has changed.
func (m *Marathon) followPolicies(s *framework.Session, a *app) {
	if a.level == 0 && a.coverage == nil && a.scaler == nil && m.preemption.apps.Len() == 0 {
		return // Each of these fields gives an app a level.
	}
	m.followEveryAgent(s, a)
	m.followAutoscale(s, a)
	m.followPriority(a)
}

// requestedInstances returns the number of instances that a client has set; nil if it has left the number alone. A
// client that sends back what it has read doesn't set it, and neither does a rollback.
func (c change) requestedInstances() *int32 {
	switch {
	case c.after.Version != nil: // It is a copy of a stored definition.
		if c.after.GetVersion() == c.before.GetVersion() && c.after.GetInstances() != c.before.GetInstances() {
			return c.after.Instances
		}
	case c.asked != nil && slices.Contains(c.asked.Fields, "instances"):
		if c.asked.Declared || c.before == nil || c.asked.App.GetInstances() != c.before.GetInstances() {
			return c.asked.App.Instances
		}
	}
	return nil
}

// keepComputedNumbers gives new definitions the present computed numbers of their apps, unless a client has set others.
func keepComputedNumbers(changes ...change) {
	for _, c := range changes {
		if !computed(c.after) {
			continue
		}
		instances := c.before.GetInstances()
		if c.requestedInstances() != nil {
			instances = c.after.GetInstances()
		}
		if policy := c.after.GetAutoscale(); policy != nil {
			instances = withinRange(policy, instances)
		}
		if instances != c.after.GetInstances() {
			setInstances(c.after, instances)
		}
	}
}

// checkRequestedInstances refuses a number that a client can't set.
func checkRequestedInstances(p *problems, c change) {
	if !computed(c.after) || c.requestedInstances() == nil {
		return
	}
	requested, policy := *c.requestedInstances(), c.after.GetAutoscale()
	switch {
	case c.after.GetEveryAgent():
		p.add("/instances", "%s runs on every agent, so the number can't be set; leave it out, and select agents with constraints", c.id)
	case withinRange(policy, requested) != requested:
		p.add("/instances", "%s scales automatically from %d to %d instances, not %d; leave the number out, or change autoscale",
			c.id, minimumOf(policy), policy.GetMax(), requested)
	}
}

// checkScaling refuses changes that only scale apps, if the new numbers can't be set.
func checkScaling(changes []change) *pb.Refused {
	p := &problems{}
	for _, c := range changes {
		if checkRequestedInstances(p, c); hasMembers(c.before) {
			p.add("/instances", "only the member with the highest number can be removed; use `troupe app scale %s NUMBER`", c.id)
		}
	}
	return p.refusal()
}

// dropUnusedPolicies removes fields whose values mean the same as no value.
func dropUnusedPolicies(a *pb.App) {
	if !a.GetEveryAgent() {
		a.EveryAgent = nil
	}
	if policy := a.MemberPolicy; policy != nil {
		if !policy.GetShareHosts() {
			policy.ShareHosts = nil
		}
		if !policy.GetCommonName() {
			policy.CommonName = nil
		}
		if proto.Size(policy) == 0 {
			a.MemberPolicy = nil
		}
	}
	if a.GetPriority() == 0 {
		a.Priority = nil
	}
	if isPod(a) {
		a.Pod.Priority = a.Priority
	}
}

// scalingNotes explains the number of an app's instances; nil if only clients determine it.
func (m *Marathon) scalingNotes(s *framework.Session, a *app) []*pb.ScalingNote {
	return slices.Concat(m.coverageNotes(a), a.autoscaleNotes(), m.memberNotes(s, a), m.priorityNotes(s, a))
}

func scalingNote(kind, text, advice string) *pb.ScalingNote {
	return &pb.ScalingNote{Kind: &kind, Text: &text, Advice: textOf(advice)}
}

// addScalingGauges adds metrics about the features that are in use.
func (m *Marathon) addScalingGauges(gauges map[string]int64) {
	for a := range m.autoscaled.Values() {
		gauges["apps.autoscaled.gauge"]++
		gauges["apps.autoscaled.at-maximum.gauge"] += int64(countTrue(a.exceedsMaximum()))
		gauges["apps.autoscaled.without-data.gauge"] += int64(countTrue(a.scaler.failure != ""))
	}
	for a := range m.inventory.apps.Values() {
		gauges["apps.every-agent.gauge"]++
		gauges["apps.every-agent.missing-instances.gauge"] += int64(a.coverage.uncovered.Len())
	}
}
