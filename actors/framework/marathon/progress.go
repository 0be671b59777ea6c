package marathon

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file shows releases, canaries and moves to clients.

// rollout returns the progress of an app and of its deployment.
func (m *Marathon) rollout(s *framework.Session, a *app) *pb.Rollout {
	rollout := &pb.Rollout{Ready: a.readyOrFinished(), Failures: a.record.GetFailures(), Abort: a.record.Abort, Pulls: a.unfinishedPulls()}
	rollout.NeverHealthy = a.record.GetNeverHealthy()
	if a.record.GetRunning() == a.definition().GetVersion() {
		rollout.Abandoned = a.record.GetAbandoned()
	}
	rollout.ClosedPort = a.closedPort()
	state := proto.CloneOf(a.record.Rollout)
	if rollout.Phase, rollout.StableVersion, rollout.Held = a.phase(), state.GetStable().GetVersion(), state.GetHeld(); rollout.Phase == pb.RolloutRecord_FAILED {
		rollout.Reason = state.Reason
	}
	d := m.locks[a.id()]
	if d == nil {
		return rollout
	}
	for _, id := range values.SortedKeys(d.releases) {
		if r := d.releases[id]; !r.hasResult() && m.sees(id) {
			rollout.Releases = append(rollout.Releases, m.shownRun(r))
		}
	}
	if d.isInCanaryStep() {
		statuses, _ := m.canaryStatuses(d)
		for _, status := range statuses {
			if d.record.CanariesLate && status.AppId == a.id() && status.Ready < status.Instances {
				rollout.Phase, rollout.Reason = pb.RolloutRecord_FAILED, pb.RolloutRecord_NOT_READY
			}
			if m.sees(status.AppId) {
				status.Traffic = m.ingress.Traffic(s.Now(), status.AppId)
				rollout.Canaries = append(rollout.Canaries, status)
			}
		}
		if delay, automatic := m.promotionDelay(d); automatic && d.record.CanariesReadyAt != nil {
			rollout.PromotionAt = values.TimeText(parseMoment(d.record.GetCanariesReadyAt()).time().Add(delay))
		}
	}
	return rollout
}

// addPlannedGates adds the releases and canaries to the planned changes.
func (m *Marathon) addPlannedGates(planned []*pb.PlannedChange, changes []definition.Change) {
	prerequisites, releases := m.prerequisites(changes, graphOf(changes, m.groups)), map[string][]string{}
	for _, id := range values.SortedKeys(prerequisites) {
		releases[prerequisites[id]] = append(releases[prerequisites[id]], id)
	}
	for n, c := range changes {
		if planned[n].Releases = releases[c.ID]; prerequisites[c.ID] == "" && m.needsRelease(c) {
			planned[n].Releases = append(planned[n].Releases, c.ID)
		}
		if m.needsCanaries(c) {
			planned[n].Canaries = canariesOf(c.After)
		}
	}
}

// noSuchApp is like refusal.NoSuchApp, but explains why a new app has disappeared.
func (m *Marathon) noSuchApp(id string, pod bool) *pb.Refused {
	refused, record := refusal.NoSuchApp(id, pod), m.past.Get(id)
	if abort := record.GetAbort(); abort != nil && m.sees(id) {
		refused.Message += "; it was not created, because " + abort.GetReason()
		refused.Code = calls.CodeNotCreated
	}
	return refused
}

// gateTrouble returns the problem of an app whose deployment waits at a gate; nil if the gate makes progress by itself.
func (m *Marathon) gateTrouble(s *framework.Session, d *deployment, a *app) *trouble.Trouble {
	id := a.id()
	if d.halted {
		failure := m.haltOf(d)
		return &trouble.Trouble{
			Kind: "deployment_waits", Severity: trouble.Severity_WARNING, Since: inSeconds(parseMoment(failure.GetTimestamp()).time()),
			Text: "the deployment of app " + id + " has failed and is halted, because a rollback would lift a restriction", Step: reason.Do(reason.Explain, id),
		}
	}
	request, what := a.canaries, "a canary"
	if r := d.releases[id]; d.actions[id].GetAction() == releaseApplication {
		request, what = r.request, "the release"
		if other := m.releaseInTheWay(r); other != nil && other.hasResult() && s.Now().Sub(parseMoment(other.record.Run.EndedAt).time()) > usualWait {
			return &trouble.Trouble{
				Kind: "deployment_waits", Severity: trouble.Severity_WARNING, Since: inSeconds(parseMoment(r.record.Run.CreatedAt).time()),
				Text: "the release of app " + id + " is waiting: " + m.waitReason(r), Step: reason.Do(reason.Explain, id),
			}
		}
	}
	if request != nil && s.Now().Sub(request.since) > usualWait {
		waits := m.waitTrouble(request)
		waits.Severity, waits.Text = trouble.Severity_WARNING, what+" of "+waits.Text
		return waits
	}
	if failing := m.canaryTrouble(s, id); failing != nil {
		return failing
	}
	since, _ := time.Parse(values.TimeFormat, d.record.GetCanariesReadyAt())
	if since.IsZero() || d.promotion != 0 {
		return nil
	}
	severity := trouble.Severity_NOTICE
	if s.Now().Sub(since) >= plannedTime {
		severity = trouble.Severity_WARNING
	}
	return &trouble.Trouble{
		Kind: "deployment_waits", Severity: severity, Since: inSeconds(since),
		Text: fmt.Sprintf("the canaries of app %s are ready and not promoted", id), Step: reason.Do(reason.Promote, id),
	}
}

// addRolloutGauges adds the gauges of the features that are or were in use, so that other clusters have only Marathon's
// metrics.
func (m *Marathon) addRolloutGauges(gauges map[string]int64) {
	var runs, canaries, leaving int64
	for r := range m.runs.Values() {
		if !r.isOver() {
			runs++
		}
	}
	for _, a := range m.apps {
		if !a.hasCanaries && a.leaving == nil {
			continue
		}
		for _, i := range a.instances {
			if i.record.GetCanary() {
				canaries++
			}
			if i.record.GetLeaving() != nil {
				leaving++
			}
		}
	}
	add := func(gauge string, value int64, counter string) {
		if value > 0 || m.counts[counter] > 0 {
			gauges[gauge] = value
		}
	}
	add("runs.active.gauge", runs, "runs.started.counter")
	add("instances.canary.gauge", canaries, "canaries.started.counter")
	add("instances.leaving.gauge", leaving, "instances.moved.counter")
}
