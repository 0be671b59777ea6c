package marathon

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Marathon computes the number of instances of some apps, from their load (autoscale.go), their requests (sleep.go) or the agents
// (everyagent.go). It writes the number into the stored definition, so everything else treats it like any other number.
// This creates no version, which would displace the history for rollbacks, and no deployment, which would lock the app.

// resize changes the computed number of an app's instances. The reason is for clients.
func (m *Marathon) resize(s *framework.Session, a *app, instances int32, reason string) {
	changed, everyAgent := false, a.current().GetEveryAgent()
	for _, def := range []*pb.App{a.current(), a.definition()} {
		at := slices.Index(a.record.Versions, def)
		if at < 0 || !def.IsComputed() || def.GetEveryAgent() != everyAgent || def.GetInstances() == instances {
			continue
		}
		a.record.Versions[at] = proto.CloneOf(def) // It may have been sent.
		definition.SetInstances(a.record.Versions[at], instances)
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
	a.followSleep()
	if a.level == 0 && a.coverage == nil && a.scaler == nil && m.preemption.apps.Len() == 0 {
		return // Each of these fields gives an app a level.
	}
	m.followEveryAgent(s, a)
	m.followAutoscale(s, a)
	m.followPriority(a)
}

// scalingNotes explains the number of an app's instances; nil if only clients determine it.
func (m *Marathon) scalingNotes(s *framework.Session, a *app) []*pb.ScalingNote {
	return slices.Concat(m.coverageNotes(a), a.autoscaleNotes(), m.sleepNotes(s, a),
		m.healthNotes(a), m.memberNotes(s, a), m.priorityNotes(s, a))
}

func scalingNote(kind, text, advice string) *pb.ScalingNote {
	return &pb.ScalingNote{Kind: &kind, Text: &text, Advice: values.TextOf(advice)}
}

// addScalingGauges adds metrics about the features that are in use.
func (m *Marathon) addScalingGauges(gauges map[string]int64) {
	for a := range m.autoscaled.Values() {
		gauges["apps.autoscaled.gauge"]++
		gauges["apps.autoscaled.at-maximum.gauge"] += int64(values.CountTrue(a.exceedsMaximum()))
		gauges["apps.autoscaled.without-data.gauge"] += int64(values.CountTrue(a.scaler.failure != ""))
	}
	for a := range m.inventory.apps.Values() {
		gauges["apps.every-agent.gauge"]++
		gauges["apps.every-agent.missing-instances.gauge"] += int64(a.coverage.uncovered.Len())
	}
}
