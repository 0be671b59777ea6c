package marathon

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file describes apps to package rollout, and sends it their events. balance.go carries out its plans.

type (
	rolloutApp  = rollout.App[*instance]
	rolloutPlan = rollout.Plan[*instance]
)

// Facts implements rollout.Instance.
func (i *instance) Facts() rollout.Facts {
	return rollout.Facts{
		Slot: i.slot(), Version: i.made.version, Configuration: i.made.configuration, Running: i.runs(), Ready: i.ready(),
		Stopping: i.record.GetKilling() && !i.record.GetRestarts(), Leaving: i.record.GetLeaving() != nil || i.isObsoleteCanary(),
		Inactive: i.record.GetInactive(), Suspended: i.awaitsVolumes(), Unreachable: i.state == mesos.TaskState_TASK_UNREACHABLE,
	}
}

// slot returns the name of the instance's slot; empty if its app only counts them.
func (i *instance) slot() string {
	if i.app.coverage != nil {
		return i.agent.id.GetValue()
	}
	if number, isMember := i.member(); isMember && i.app.set != nil {
		return memberSlot(number)
	}
	return ""
}

func memberSlot(number int32) string { return strconv.Itoa(int(number)) }

// versionOfSlot returns the definition for the next task in the slot with a name.
func (a *app) versionOfSlot(name string) *pb.App {
	return a.at(rollout.VersionOf(a.record.Rollout, name))
}

// servingVersion returns the former definition that an incomplete rollout still runs, preferably the stable one. Otherwise, it returns the
// target, which may already have changed the app's files.
func (a *app) servingVersion() *pb.App {
	r := a.record.Rollout
	stable := r.GetStable().GetConfiguration()
	switch {
	case r == nil, r.Phase == pb.RolloutRecord_COMPLETE:
	case slices.ContainsFunc(r.Held, func(slots *pb.Slots) bool { return slots.Configuration == stable }), stable == r.Target.Configuration,
		r.Eager && stable != "" && slices.ContainsFunc(a.instances, func(i *instance) bool { return i.made.configuration == stable && i.ready() }):
		return cmp.Or(a.at(r.Stable.GetVersion()), a.current())
	case len(r.Held) > 0:
		return cmp.Or(a.at(r.Held[0].Version), a.current())
	}
	return a.current()
}

func versionOf(def *pb.App) *pb.AppVersion {
	return &pb.AppVersion{Version: def.GetVersion(), Configuration: definition.ConfigurationOf(def)}
}

// describe returns an app without the agents of everyAgent.
func (m *Marathon) describe(a *app) rolloutApp {
	regular := a.instances
	if a.hasCanaries {
		regular = slices.DeleteFunc(slices.Clone(regular), func(i *instance) bool { return i.record.GetCanary() })
	}
	var members []string
	if a.set != nil {
		for number := range a.current().GetInstances() {
			members = append(members, memberSlot(number))
		}
	}
	return rolloutApp{
		Instances: regular, Wanted: a.wanted(), Finished: int(a.record.GetFinished()), Deploying: m.isDeploying(a.id()), Pulling: a.isPulling(),
		Named: a.set != nil || a.coverage != nil, Names: members, Elastic: a.coverage != nil, Strategy: strategy{a, a.current()},
	}
}

// isPulling reports whether the update of an app waits for images.
func (a *app) isPulling() bool {
	return a.pulls != nil && !a.pulls.forMove && a.pulls.configuration == definition.ConfigurationOf(a.current()) && len(a.unfinishedPulls()) > 0
}

// handle sends an event to the rollout of an app, if it has one, and reports whether the rollout has changed.
func (m *Marathon) handle(a *app, event rollout.Event) bool {
	before := a.record.Rollout.GetPhase()
	if a.record.Rollout == nil || !rollout.Handle(a.record.Rollout, event) {
		return false
	}
	if phase := a.record.Rollout.Phase; phase != before && phase == pb.RolloutRecord_FAILED {
		m.watches.changed(a.id(), 0)
	}
	m.keep(a)
	m.markDirty(a.id())
	return true
}

// beginRollout makes the current version of an app the target. had is the number of instances that it wanted before.
func (m *Marathon) beginRollout(a *app, had int) {
	if a.record.Rollout == nil {
		a.record.Rollout = &pb.RolloutRecord{}
	}
	m.handle(a, rollout.Begun[*instance]{App: m.describe(a), Target: versionOf(a.current()), Had: had, Eager: !a.record.GetByOperation() && a.set == nil})
}

// planScaling returns what the rollout of an app would do first at the size of a definition.
func (m *Marathon) planScaling(a *app, resized *pb.App) rolloutPlan {
	state, described := proto.CloneOf(a.record.Rollout), m.describe(a)
	had := described.Wanted
	described.Wanted, described.Deploying, described.Strategy = int(resized.GetInstances()), true, strategy{a, resized}
	rollout.Handle(state, rollout.Begun[*instance]{App: described, Target: state.Target, Had: had})
	rollout.Handle(state, rollout.Observed[*instance]{App: described})
	return rollout.Next(state, described)
}

// observe tells the rollout of an app about its instances.
func (m *Marathon) observe(a *app, described rolloutApp) {
	r := a.record.Rollout
	if r.GetPhase() == pb.RolloutRecord_COMPLETE && r.Stable.GetVersion() == r.Target.Version {
		return
	}
	m.handle(a, rollout.Observed[*instance]{App: described, Updated: m.isUpdated(a), Fixed: definition.Exclusive(a.at(r.GetStable().GetVersion()))})
}

// isUpdated reports whether an app has exactly the instances of its current definition, all are ready, and it awaits no primary.
func (m *Marathon) isUpdated(a *app) bool {
	current, count := a.target(), 0
	if current.GetEveryAgent() {
		return m.covers(a)
	}
	for _, i := range a.instances {
		if i.isInactive() {
			continue
		}
		if count++; i.stale(current) || !i.ready() {
			return false
		}
	}
	return count == int(current.GetInstances()) && !m.awaitsPrimary(a)
}

func (a *app) hasOldInstances() bool {
	current := a.current()
	return slices.ContainsFunc(a.instances, func(i *instance) bool { return !i.isInactive() && i.stale(current) })
}

// holdsSlots reports whether some slots that should have an instance have a former version.
func (a *app) holdsSlots() bool {
	return len(a.record.Rollout.GetHeld()) > 0 && (a.wanted() > 0 || a.current().GetEveryAgent())
}

// replace stops an old instance, and gives its slot the target. It reports whether the slot was held.
func (m *Marathon) replace(s *framework.Session, i *instance) bool {
	m.decommission(s, i)
	return m.handle(i.app, rollout.Advanced{Slot: i.slot(), Configuration: i.made.configuration})
}

// failure returns the event for the counted failures of an app, given the last failed task.
func (a *app) failure(taskID string) rollout.Failed {
	failed := rollout.Failed{Reason: pb.RolloutRecord_CRASHED, Failures: a.record.GetFailures(), Ready: a.readyOrFinished(), Final: a.record.Abandoned != nil}
	if appid.OfTask(taskID, appid.PullInfix) != "" {
		failed.Reason = pb.RolloutRecord_NO_IMAGE
	}
	return failed
}

// phase returns the phase of an app's latest definition.
func (a *app) phase() pb.RolloutRecord_Phase {
	if a.record.Rollout.GetTarget().GetConfiguration() != definition.ConfigurationOf(a.definition()) {
		return pb.RolloutRecord_PENDING
	}
	return a.record.Rollout.GetPhase()
}
