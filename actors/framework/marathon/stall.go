package marathon

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A rollout times out after stallTime without progress, or earlier at the timeout of its operation. Both begin again with a new leader.

// progress is the best state that a deployment has reached in its current step.
type progress struct {
	step  int32
	score int
	at    time.Time
}

// reviewProgress times out the rollouts for which a deployment has waited too long.
func (m *Marathon) reviewProgress(s *framework.Session, deploymentID string) {
	d := m.deployments.Get(deploymentID)
	if d == nil {
		return
	}
	m.watches.read(deploymentID)
	if m.measureProgress(s, d); !m.connected {
		m.watches.read(masterSubject)
		return
	}
	for _, id := range values.SortedKeys(d.open) {
		if a := m.apps.Get(id); a != nil && m.isOverdue(s, a) {
			m.timeOut(a)
		}
	}
}

// measureProgress notes whether a deployment is closer to its end than ever before. Instances that start and fail again
// are therefore no progress.
func (m *Marathon) measureProgress(s *framework.Session, d *deployment) {
	now := progress{step: d.record.GetDeployment().GetCurrentStep(), score: -len(d.open), at: s.Now()}
	for id := range d.actions { // any order: this is a sum
		a := m.apps.Get(id)
		if a == nil {
			continue
		}
		now.score -= len(a.unfinishedPulls()) + max(0, len(a.instances)-a.wanted())
		for _, i := range a.instances {
			switch {
			case i.stale(a.definition()):
				now.score -= 2
			case i.serves():
				now.score += 2
			}
		}
	}
	if best := d.progress; best.at.IsZero() || now.step != best.step || now.score > best.score || now.at.Before(best.at) {
		d.progress = now
	}
}

func (m *Marathon) isStuck(s *framework.Session, d *deployment) bool {
	return d.progress.step == d.record.GetDeployment().GetCurrentStep() && m.hasPassed(s, d.progress.at, stallTime)
}

// isOverdue reports whether a stuck deployment waits for an app, and the wait isn't intended.
func (m *Marathon) isOverdue(s *framework.Session, a *app) bool {
	d := m.locks[a.id()]
	if d == nil || !d.open[a.id()] || d.isInCanaryStep() && d.record.GetCanariesReadyAt() != "" {
		return false
	}
	return m.isStuck(s, d) && m.severityOf(s, a) > trouble.Severity_NOTICE
}

// triedVersion returns the version of an app's canaries, or else the target of its rollout.
func (m *Marathon) triedVersion(a *app) string {
	if m.canaryDeployment(a.id()) != nil {
		return a.definition().GetVersion()
	}
	return a.record.GetRunning()
}

// timeOut tells the rollout of an app that its deployment has made no progress for too long.
func (m *Marathon) timeOut(a *app) {
	if d := m.canaryDeployment(a.id()); d != nil && d.record.CanariesReadyAt == nil && !d.record.CanariesLate {
		d.record.CanariesLate = true
		m.records.Keep(keyDeployment+d.id(), d.record)
	}
	if !m.isDeploying(a.id()) {
		return
	}
	current, isMissing := a.current(), a.queue.missing > 0
	switch {
	case a.coverage != nil:
		isMissing = m.awaitsUpdatingAgent(a)
	case a.set != nil:
		isMissing = m.awaitsPrimary(a) || slices.ContainsFunc(a.set.queues, func(q *demand) bool { return q.missing > 0 && !q.isStale() })
	}
	isStarting := slices.ContainsFunc(a.instances, func(i *instance) bool {
		return !i.stale(current) && !i.ready() && !i.isInactive() && i.state != mesos.TaskState_TASK_UNREACHABLE
	})
	m.handle(a, rollout.TimedOut{AwaitsTarget: isStarting || isMissing && !a.isPulling(), Ready: a.readyOrFinished()})
}
