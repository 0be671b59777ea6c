package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file finds symptoms, which are problems whatever their cause is: missing instances, deployments without progress
// and domains that aren't served. It also decides how severe the problems of an app are.

const (
	// symptomDelay is how long an app can lack ready instances, or a domain can't be served, before this is reported.
	symptomDelay = time.Minute
	// stallTime is the time without progress after which a deployment is stuck. An instance has this time to start, in
	// addition to its grace period.
	stallTime = 5 * time.Minute
	// plannedTime is how long planned work gives only notices.
	plannedTime = time.Hour
)

// loss describes the last instance that an app has lost.
type loss struct {
	at      moment
	planned bool   // Its agent was drained, or it was moved.
	host    string // set if it became unreachable
}

// noteLoss records why an instance ends or can't be reached.
func (i *instance) noteLoss(s *framework.Session, status *mesos.TaskStatus) {
	lost := loss{at: momentOf(s.Now())}
	switch {
	case status.GetState() == mesos.TaskState_TASK_UNREACHABLE:
		lost.host = i.agent.Host
	case !status.GetState().IsTerminal():
		return
	case status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING, i.record.GetLeaving() != nil:
		lost.planned = true
	case i.record.GetKilling():
		return
	}
	i.app.loss = lost
	if !lost.planned && i.started != 0 { // A lost launch is repeated at once; countFailure notes a failed one.
		i.app.hadAccident = true
	}
}

// noteUnhealthy records that a healthy instance has failed its check. This is an accident if it was the last usable one.
func (i *instance) noteUnhealthy() {
	if i.runs() && !i.record.GetKilling() && i.record.GetLeaving() == nil {
		i.app.becameUnhealthy = true
		i.app.hadAccident = i.app.hadAccident || !i.app.isUsable()
	}
}

// isUsable reports whether an app has an instance that serves, or a majority of such members.
func (a *app) isUsable() bool {
	return slices.ContainsFunc(a.instances, (*instance).serves) && !a.lacksMajority()
}

// wanted returns the number of instances that should be ready now.
func (a *app) wanted() int { return int(a.target().GetInstances()) }

// expected is like wanted, but also counts the instances of an app that a later step of its deployment starts.
func (a *app) expected() int {
	if a.current().GetInstances() == 0 {
		return int(a.definition().GetInstances())
	}
	return a.wanted()
}

// followClock keeps the age of shortfalls when the clock is set back, and lets no failure lie in the future.
func (t *troubles) followClock(now moment) {
	for id, since := range t.short.All() {
		if since > now || t.checked > now {
			t.short.Set(id, min(now, since-max(0, t.checked-now)))
		}
	}
	for f := range t.failing.Values() {
		ahead := max(0, f.last.Sub(now.time()))
		f.first, f.last = f.first.Add(-ahead), f.last.Add(-ahead)
	}
	t.checked = now
}

// noteShortfall records since when a changed app has fewer ready instances than it should.
func (m *Marathon) noteShortfall(s *framework.Session, id string) {
	a := m.apps.Get(id)
	if a == nil {
		m.troubles.short.Delete(id)
		m.troubles.outages.Delete(id)
		m.troubles.recovering.Delete(id)
		return
	}
	isShort := ready(a) < a.expected()
	m.troubles.noteOutage(s, a, isShort)
	switch {
	case !isShort:
		m.troubles.short.Delete(id)
		a.hadAccident, a.becameUnhealthy = false, false
	case !m.troubles.short.Has(id):
		m.troubles.short.Set(id, momentOf(s.Now()))
	}
}

// resumeShortfall reports a restored app without a usable instance at once. Otherwise its problem would be missing for
// symptomDelay after a failover, and receivers would be told that it is resolved.
func (m *Marathon) resumeShortfall(s *framework.Session, a *app) {
	if !a.isUsable() && a.expected() > 0 {
		m.troubles.short.Set(a.id(), momentOf(s.Now().Add(-symptomDelay)))
	}
}

// shortSince returns the start of an app's shortfall, or the present time if it has none.
func (m *Marathon) shortSince(s *framework.Session, a *app) moment {
	return cmp.Or(m.troubles.short.Get(a.id()), momentOf(s.Now()))
}

// severityOf returns the severity of missing instances. It is critical only if the app can't be used. After an accident,
// neither the grace period of a replacement nor planned work makes it a notice.
func (m *Marathon) severityOf(s *framework.Session, a *app) trouble.Severity {
	isUsable := a.isUsable()
	isAccident := a.hadAccident || !isUsable && a.fails() // Only the count of failures survives a failover.
	switch {
	case !isAccident && (m.isPlanned(s, a) || m.isStarting(s, a) || isUsable && m.isUpdating(s, a)):
		return trouble.Severity_NOTICE
	case isUsable || a.wanted() == 0:
		return trouble.Severity_WARNING
	}
	return trouble.Severity_CRITICAL
}

// serves reports whether an instance can be used, although a deployment may still wait for its minimum running time.
func (i *instance) serves() bool {
	return i.runs() && !i.record.GetKilling() && i.passesChecks()
}

// isPlanned reports whether an app lacks instances because of a recent drain, move or preemption.
func (m *Marathon) isPlanned(s *framework.Session, a *app) bool {
	since := m.shortSince(s, a)
	if m.hasPassed(s, since.time(), plannedTime) {
		return false
	}
	if a.loss.at >= since {
		return a.loss.planned
	}
	if a.coverage != nil && a.coverage.uncovered.Len() > 0 {
		for agent := range a.coverage.uncovered.All() {
			if !m.isDeactivated(agent) {
				return false
			}
		}
		return true
	}
	last := a.record.GetLastPreemption()
	return last.GetVictimAppId() == a.id() && parseMoment(last.GetTimestamp()) >= since
}

// isStarting reports whether all instances that an app lacks are starting within their grace period, or are being replaced.
func (m *Marathon) isStarting(s *framework.Session, a *app) bool {
	var grace time.Duration
	for _, check := range a.current().GetHealthChecks() {
		grace = max(grace, values.Seconds(check.GetGracePeriodSeconds()))
	}
	if definition.IsPod(a.current()) {
		grace = podGracePeriod(a)
	}
	short := m.troubles.short.Get(a.id())
	if short == 0 || m.hasPassed(s, short.time(), stallTime+grace) {
		return false
	}
	expected := 0
	for _, i := range a.instances {
		if i.serves() || m.isInTransition(s, i, grace) {
			expected++
		}
	}
	return expected >= a.wanted()
}

func podGracePeriod(a *app) (longest time.Duration) {
	for _, container := range a.current().GetPod().GetContainers() {
		longest = max(longest, values.Seconds(float64(container.GetHealthCheck().GetGracePeriodSeconds())))
	}
	return longest
}

func (m *Marathon) isInTransition(s *framework.Session, i *instance, grace time.Duration) bool {
	switch {
	case i.state == mesos.TaskState_TASK_UNREACHABLE, i.state.IsTerminal(), i.awaitsVolumes():
		return false
	case !i.runs(), i.record.GetKilling():
		return true
	}
	isLate := m.hasPassed(s, i.started.time(), grace)
	for _, result := range i.record.GetHealth() { // any order: this checks whether one exists
		if !result.GetAlive() && (result.GetFirstSuccess() != "" || isLate) {
			return false
		}
	}
	return true
}

// isUpdating reports whether a deployment that makes progress changes an app.
func (m *Marathon) isUpdating(s *framework.Session, a *app) bool {
	d := m.locks[a.id()]
	return d != nil && d.actions[a.id()] != nil && !m.isStuck(s, d) && s.Now().Sub(d.begun()) < plannedTime
}

func (d *deployment) begun() time.Time {
	return parseMoment(d.record.GetDeployment().GetVersion()).time()
}

// stuckTrouble returns nil unless an app is overdue.
func (m *Marathon) stuckTrouble(s *framework.Session, a *app) *trouble.Trouble {
	if !m.isOverdue(s, a) {
		return nil
	}
	d := m.locks[a.id()]
	stuck := &trouble.Trouble{
		Kind: "deployment_stuck", Severity: m.severityOf(s, a), Since: inSeconds(d.progress.at), Step: reason.Do(reason.Explain, a.id()),
	}
	if d.actions[a.id()].GetAction() == releaseApplication {
		stuck.Text = fmt.Sprintf("the release of app %s hasn't finished after %v minutes", a.id(), stallTime.Minutes())
		return stuck
	}
	stuck.Text, stuck.Reason = fmt.Sprintf("app %s has made no progress in its deployment for %v minutes, and has %s", a.id(), stallTime.Minutes(), a.readyText()), reasonUnready
	return a.explainUnready(stuck)
}

// recoveryChecks is the number of checks without a problem after which an app has recovered. These checks take about symptomDelay.
// Counting them is independent of changes to the clock.
const recoveryChecks = 20

// followRecoveries notes which apps haven't recovered from a problem yet. Missing instances of these apps are reported without a delay.
// Otherwise, the problem of a crashing app would end whenever a launch is late, or an instance runs for a moment.
func (t *troubles) followRecoveries(found []*trouble.Trouble) {
	for id, checks := range t.recovering.All() {
		if t.recovering.Set(id, checks-1); checks == 1 {
			t.recovering.Delete(id)
		}
	}
	for _, one := range found {
		if _, id := one.Object(); one.Severity > trouble.Severity_NOTICE || t.recovering.Has(id) {
			t.recovering.Set(id, recoveryChecks)
		}
	}
}

// unreadyTrouble reports an app that has lacked ready instances for at least this delay; nil if it hasn't.
func (m *Marathon) unreadyTrouble(s *framework.Session, a *app, delay time.Duration) *trouble.Trouble {
	since := m.shortSince(s, a).time()
	if s.Now().Sub(since) < delay {
		return nil
	}
	one := &trouble.Trouble{
		Kind: "app_unready", Severity: m.severityOf(s, a), Since: inSeconds(since), Text: "app " + a.id() + " has " + a.readyText(),
		Step:   reason.Do(reason.Explain, a.id()),
		Reason: reasonUnready,
	}
	if a.explainUnready(one); a.wanted() == 0 { // If the earlier step is stuck, that is reported.
		one.Severity, one.Text = trouble.Severity_NOTICE, one.Text+", and waits for an earlier step of its deployment"
	}
	return one
}

// reasonUnready is the reason of the problems of an app that lacks ready instances.
const reasonUnready = "not_ready"

func (a *app) readyText() string {
	text := fmt.Sprintf("%d of %d instances ready", ready(a), a.expected())
	return text + values.IfText(ready(a) >= a.expected() && a.failsCheck(), ", but a new one is not")
}

// failsCheck reports whether a health check or a routed port keeps an instance from being ready.
func (a *app) failsCheck() bool {
	return whyNotReady(a) != "" || a.closedPort() != "" || a.unreadyScheduler() != nil
}

// explainUnready adds to a problem why instances of an app aren't ready, if that is known.
func (a *app) explainUnready(one *trouble.Trouble) *trouble.Trouble {
	if a.record.Abandoned != nil {
		one.Text += ", because its restart policy doesn't replace failed instances"
		return one
	}
	failure := whyNotReady(a)
	if address := a.closedPort(); failure == "" && address != "" {
		one.Text += ", because its port for the load balancer refuses connections at " + address
	}
	if i := a.unreadyScheduler(); failure == "" && i != nil {
		one.Text += ", because its scheduler isn't ready"
		return one.Quote(cmp.Or(i.record.GetSchedulerReason(), "it hasn't subscribed yet"), "")
	}
	return quoteCheck(one, failure)
}

// quoteCheck adds the failure of a health check to a problem, unless it is empty.
func quoteCheck(one *trouble.Trouble, failure string) *trouble.Trouble {
	if failure == "" {
		return one
	}
	one.Text += ", because its health check fails"
	return one.Quote(failure, "")
}

// hostsOf returns the hosts on which an app has lost instances, or has some that aren't ready.
func (m *Marathon) hostsOf(s *framework.Session, a *app) (hosts []string) {
	if a.loss.host != "" && a.loss.at >= m.shortSince(s, a) {
		hosts = append(hosts, a.loss.host)
	}
	for _, i := range a.instances {
		if !i.serves() && len(hosts) < mostAffected && !slices.Contains(hosts, i.agent.Host) {
			hosts = append(hosts, i.agent.Host)
		}
	}
	return hosts
}

// requestsFailing is the cause for a domain whose ready instances respond with errors.
const requestsFailing = "requests_failing"

// unservedCauses are the problems of domains that have no trouble of their own.
var unservedCauses = []string{
	ingress.RequestsLimited, notInHAProxy, requestsFailing, ingress.InstanceFailing,
	"domain_taken", "no_ready_instance", "instance_down", "route_pending", "certificate_not_received", "passwords_not_received",
	"port_occupied", "port_unopened",
}

// unservedDomains reports one domain of each app whose requests have failed for some time.
func (m *Marathon) unservedDomains(s *framework.Session) (found []*pb.ProblemRecord) {
	before := m.troubles.unserved
	m.troubles.unserved = map[string]moment{}
	if !m.ingress.HasDomains() {
		return nil
	}
	for _, a := range m.apps {
		one, delay := m.unservedDomain(s, a)
		if one == nil {
			continue
		}
		since := cmp.Or(before[a.id()], momentOf(s.Now()))
		m.troubles.unserved[a.id()] = since
		if s.Now().Sub(since.time()) >= delay || m.ingress.IsUnserved(a.id()) {
			one.Since = inSeconds(since.time())
			found = append(found, &pb.ProblemRecord{AppId: a.id(), Trouble: one})
		}
	}
	return found
}

// unservedDomain returns the first of the most severe problems of an app's domains, and how long it must last to be reported.
func (m *Marathon) unservedDomain(s *framework.Session, a *app) (worst *trouble.Trouble, delay time.Duration) {
	for _, status := range m.domainsOf(s, a, func(string) string { return "another app" }) {
		for _, problem := range status.Problems {
			if !slices.Contains(unservedCauses, problem.Cause) || a.wanted() == 0 {
				continue
			}
			severity := trouble.Severity_WARNING
			switch hasNone := problem.Cause == "no_ready_instance"; {
			case hasNone && m.troubles.short.Has(a.id()):
				severity = m.severityOf(s, a)
			case hasNone, problem.Cause == requestsFailing, problem.Cause == notInHAProxy && m.ingress.HasOnlyHAProxy(s.Now()),
				problem.Cause == "instance_down" && m.ingress.IsUnreachable(s.Now(), a.id(), status.Name):
				severity = trouble.Severity_CRITICAL
			}
			if worst != nil && (worst.Severity == trouble.Severity_CRITICAL || severity != trouble.Severity_CRITICAL) {
				continue
			}
			if delay = symptomDelay; problem.Cause == notInHAProxy {
				delay = haproxyDelay
			} else if slices.Contains([]string{requestsFailing, ingress.InstanceFailing, ingress.RequestsLimited}, problem.Cause) {
				delay = 0 // The balancer has waited, or already refuses visitors.
			}
			worst = &trouble.Trouble{
				Kind: ingress.KindUnserved, Severity: severity, Reason: problem.Cause,
				Text:     status.Subject("") + " of app " + a.id() + " isn't served: " + problem.Text,
				Affected: []string{"app " + a.id()}, AffectedCount: 1, Step: reason.Do(reason.Explain, a.id()),
			}
		}
	}
	return worst, delay
}
