package marathon

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The canary step of a deployment starts additional instances of an app's new version, while the old version remains the
// current one. All canaries of a step are promoted together, which ends the step. They are regular instances afterward.

// canariesOf returns the number of canaries for a definition. The update keeps all of them.
func canariesOf(a *pb.App) int32 {
	if canary := a.GetUpgradeStrategy().GetCanary(); canary != nil {
		return min(cmp.Or(canary.GetInstances(), 1), a.GetInstances())
	}
	return 0
}

// needsCanaries reports whether a change replaces instances with a version that canaries try first.
func (m *Marathon) needsCanaries(c definition.Change) bool {
	if canariesOf(c.After) == 0 {
		return false
	}
	running := m.running(c.ID)
	return running.GetInstances() > 0 && !running.GetEveryAgent() && m.isNewVersion(c)
}

// isInCanaryStep reports whether the current step of a deployment tries canaries. Steps don't mix such actions with others.
func (d *deployment) isInCanaryStep() bool {
	actions := d.record.GetDeployment().GetCurrentActions()
	return !d.halted && len(actions) > 0 && actions[0].GetAction() == canaryApplication
}

// canaryDeployment returns the deployment that currently tries canaries of an app; nil if there is none.
func (m *Marathon) canaryDeployment(id string) *deployment {
	if d := m.locks[id]; d != nil && !d.halted && d.actions[id].GetAction() == canaryApplication {
		return d
	}
	return nil
}

// isCanaryOf reports whether the instance is a canary of this definition.
func (i *instance) isCanaryOf(definition *pb.App) bool {
	return i.record.GetCanary() && i.made.version == definition.GetVersion()
}

// canaryStrategy is for the slots that a canary step adds. They don't count for the capacity of the app.
type canaryStrategy struct{ strategy }

func (canaryStrategy) Limits(string, int) rollout.Limits { return rollout.Limits{Maximum: math.MaxInt} }

// isObsoleteCanary reports whether an instance is a canary that can't be promoted.
func (i *instance) isObsoleteCanary() bool {
	return i.record.GetCanary() && (i.record.GetInactive() || !i.isCanaryOf(i.app.definition()))
}

// fillCanarySlots chooses the number of slots for the latest version, and carries out their plan.
func (m *Marathon) fillCanarySlots(s *framework.Session, a *app) {
	slots := rolloutApp{Strategy: canaryStrategy{strategy{a, a.current()}}}
	slots.Instances = slices.DeleteFunc(slices.Clone(a.instances), func(i *instance) bool { return !i.record.GetCanary() })
	d := m.canaryDeployment(a.id())
	if a.hasCanaries = d != nil || len(slots.Instances) > 0; d != nil {
		slots.Wanted = int(canariesOf(a.definition()))
		m.dirtyDeployments.Set(d.id(), true)
		if i := ordered.First(slots.Instances, func(i *instance) bool { return i.isCanaryOf(a.definition()) && i.hasFailedCheck() }); i != nil {
			d.failCanary(i, "became unhealthy: "+i.whyNotHealthy())
		}
	}
	plan, missing := rollout.Next(nil, slots), 0
	for _, i := range plan.Stop {
		m.decommission(s, i)
	}
	for _, launch := range plan.Launch {
		missing += launch.Count
	}
	if a.canaries == nil || a.canaries.missing != missing || a.canaries.version.GetVersion() != a.definition().GetVersion() || missing == 0 {
		m.withdraw(&a.canaries)
		if missing > 0 {
			a.canaries = m.request(s, &demand{purpose: forCanaries, key: a.id(), app: a, version: a.definition()}, missing)
		}
	}
}

// hasFailedCheck reports whether a health check fails that has succeeded before, or has failed so often that the instance
// is killed.
func (i *instance) hasFailedCheck() bool {
	for _, result := range i.record.GetHealth() { // any order: this checks whether one exists
		if !result.GetAlive() && result.GetConsecutiveFailures() > 0 && (result.GetFirstSuccess() != "" || i.record.GetKilling()) {
			return true
		}
	}
	return false
}

func (m *Marathon) launchCanary(s *framework.Session, d *demand, offer *mesos.Offer, found placement.Share) *mesos.TaskInfo {
	i := m.newInstance(s, d, offer, found.Ports, taskSuffix)
	m.add(d.app, i)
	m.keepInstance(i)
	m.markDirty(d.app.id())
	return m.taskOf(d, i, offer, found.Taken, found.Ports)
}

// canaryEnded handles a canary whose task has ended by itself. One that was never launched or was lost is replaced, and
// the time until the promotion starts again.
func (m *Marathon) canaryEnded(i *instance, status *mesos.TaskStatus) {
	if d := m.canaryDeployment(i.app.id()); d != nil && i.isCanaryOf(i.app.definition()) && !i.wasNotLaunched(status) && !m.wasLost(i, status) {
		d.failCanary(i, "ended: "+cmp.Or(status.GetMessage(), status.GetState().String()))
	}
}

// failCanary makes the deployment abort before the turn ends.
func (d *deployment) failCanary(i *instance, how string) {
	if d.failure == nil {
		d.failure = &pb.Abort{AppId: new(i.app.id()), TaskId: new(i.taskID), Reason: new("a canary of " + i.app.id() + " " + how)}
	}
}

// keepCanaries makes the canaries of the app's current version regular instances.
func (m *Marathon) keepCanaries(a *app) {
	for _, i := range a.instances {
		if i.isCanaryOf(a.current()) {
			i.record.Canary = nil
			m.keepInstance(i)
		}
	}
}

// canaryStatuses returns the progress of the apps in a canary step, and whether all their canaries are ready.
func (m *Marathon) canaryStatuses(d *deployment) (statuses []*pb.CanaryStatus, ready bool) {
	ready = true
	for _, action := range d.record.GetDeployment().GetCurrentActions() {
		a := m.apps.Get(action.GetApp())
		status := &pb.CanaryStatus{AppId: a.id(), Instances: canariesOf(a.definition())}
		for _, i := range a.instances {
			if i.isCanaryOf(a.definition()) && i.ready() {
				status.Ready++
			}
		}
		statuses, ready = append(statuses, status), ready && status.Ready >= status.Instances
	}
	return statuses, ready
}

// promotionDelay returns how long the canaries of the current step must be ready. automatic is false if one of their apps
// waits for a client.
func (m *Marathon) promotionDelay(d *deployment) (delay time.Duration, automatic bool) {
	for _, action := range d.record.GetDeployment().GetCurrentActions() {
		canary := m.apps.Get(action.GetApp()).definition().GetUpgradeStrategy().GetCanary()
		if canary.PromoteAfterSeconds == nil {
			return 0, false
		}
		delay = max(delay, values.Seconds(canary.GetPromoteAfterSeconds()))
	}
	return delay, true
}

// watchCanaries records since when all canaries of the current step are ready, and schedules their promotion.
func (m *Marathon) watchCanaries(s *framework.Session, d *deployment) {
	_, ready := m.canaryStatuses(d)
	delay, automatic := m.promotionDelay(d)
	switch since := parseMoment(d.record.GetCanariesReadyAt()); {
	case !ready:
		m.stopPromotion(s, d)
		return
	case since == 0:
		d.record.CanariesReadyAt, d.record.CanariesLate = new(timestamp(s)), false
		m.records.Keep(keyDeployment+d.id(), d.record)
		m.sendCanaryEvents(s, "canary_ready_event", d)
	default: // They may have failed while no instance was leading.
		delay = max(remaining(s, delay, since), reconciliationTime)
	}
	if automatic && d.promotion == 0 {
		d.promotion = s.After(delay, &pb.PromotionDue{DeploymentId: d.id()})
	}
}

func (m *Marathon) stopPromotion(s *framework.Session, d *deployment) {
	if d.promotion != 0 {
		s.Cancel(d.promotion)
		d.promotion = 0
	}
	if d.record.CanariesReadyAt != nil {
		d.record.CanariesReadyAt = nil
		m.records.Keep(keyDeployment+d.id(), d.record)
	}
}

// promotionDue promotes the canaries, or aborts their deployment if they fail the requests of visitors.
func (m *Marathon) promotionDue(s *framework.Session, msg *pb.PromotionDue) {
	d := m.deployments.Get(msg.DeploymentId)
	if d == nil || d.promotion == 0 {
		return
	}
	for _, id := range values.SortedKeys(d.actions) {
		if failing := m.canaryTrouble(s, id); failing != nil && len(visitedDomains(m.apps.Get(id).definition())) > 0 {
			d.failure = &pb.Abort{AppId: &id, Reason: &failing.Text}
			m.dirtyDeployments.Set(d.id(), true)
			return
		}
	}
	m.promote(s, d)
}

func (m *Marathon) promoteDeployment(s *framework.Session, msg *pb.PromoteDeployment) {
	if promoted, refused := m.promoteOnRequest(s, msg); refused != nil {
		s.Reply(refused)
	} else {
		m.journal.Answer(s, promoted)
	}
}

func (m *Marathon) promoteOnRequest(s *framework.Session, msg *pb.PromoteDeployment) (*pb.AppsChanged, *pb.Refused) {
	d := m.deployments.Get(msg.Id)
	switch {
	case !d.isInCanaryStep():
		return nil, refusal.Conflict("The deployment %s has no canaries that wait for promotion", msg.Id)
	case d.record.CanariesReadyAt == nil && !msg.Force:
		return nil, refusal.Conflict("The canaries of the deployment %s aren't ready yet; wait, or promote them with force", msg.Id)
	}
	m.promote(s, d)
	return &pb.AppsChanged{DeploymentId: d.id(), Version: d.record.GetDeployment().GetVersion()}, nil
}

func (m *Marathon) promote(s *framework.Session, d *deployment) {
	m.stopPromotion(s, d)
	m.count("canaries.promoted.counter")
	m.sendCanaryEvents(s, "canary_promoted_event", d)
	m.finishStep(s, d)
}

func (m *Marathon) sendCanaryEvents(s *framework.Session, kind string, d *deployment) {
	for _, action := range d.record.GetDeployment().GetCurrentActions() {
		m.sendEvent(s, kind, &pb.Event{Id: new(d.id()), AppId: action.App, Version: m.apps.Get(action.GetApp()).definition().Version})
	}
}
