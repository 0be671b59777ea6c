package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Slots that keep a former configuration get their instances from a queue of their own. It has its own launch delay, and gets offers before
// the queue of the target. Members need no such queues, because each of them has one.

// formerQueue returns the queue for the held slots of a configuration; nil if there is none.
func (a *app) formerQueue(configuration string) *demand {
	return ordered.First(a.former, func(q *demand) bool { return definition.ConfigurationOf(q.version) == configuration })
}

// mayLaunch reports whether a former definition of an app can get new tasks. It can't if that would lift a restriction of the latest one,
// or take back what the app has left to another. The protection of domains needs no check, because it applies to all instances.
func (m *Marathon) mayLaunch(a *app, former *pb.App) bool {
	latest, current := a.definition(), a.current()
	if former == nil || liftsRestrictions(latest, former) || m.portTaker(a, former) != "" || definition.Resident(former) != definition.Resident(current) ||
		definition.HasMembers(former) != definition.HasMembers(current) || a.set != nil && former.GetRole() != current.GetRole() {
		return false
	}
	return !slices.ContainsFunc(appdata.Mounts(former), func(mount appdata.Mount) bool {
		if kept, stays := appdata.MountOf(latest, mount.Name); stays {
			return kept.SingleWriter && !mount.SingleWriter
		}
		return slices.ContainsFunc(m.apps, func(other *app) bool {
			theirs, writes := appdata.MountOf(other.definition(), mount.Name)
			return writes && !(theirs.Shared && mount.Shared)
		})
	})
}

// queueFormer requests offers for the launches of former versions, and returns the number of launches of the target.
func (m *Marathon) queueFormer(s *framework.Session, a *app, launches []rollout.Launch) int {
	missing := map[string]int{} // by configuration
	for _, launch := range launches {
		missing[definition.ConfigurationOf(a.at(launch.Version))] += launch.Count
	}
	held := a.record.Rollout.GetHeld()
	if a.set != nil {
		held = nil
	}
	for _, slots := range held {
		if def := a.at(slots.Version); def != nil && a.formerQueue(slots.Configuration) == nil {
			a.former = append(a.former, &demand{app: a, version: def, key: a.id() + " " + slots.Configuration, isFormer: true})
		}
	}
	a.former = slices.DeleteFunc(a.former, func(q *demand) bool {
		configuration, to := definition.ConfigurationOf(q.version), m.role(q.version.GetRole())
		at := slices.IndexFunc(held, func(slots *pb.Slots) bool { return slots.Configuration == configuration })
		count := missing[configuration]
		if at < 0 || count > 0 && m.awaitNetwork(a, q.version) {
			count = 0
		}
		if count > 0 { // Only the version that the slots name is certain to stay stored.
			q.version = a.at(held[at].Version)
		}
		switch q.want(s, count); {
		case !q.ready():
			q.starved = false
			to.extras.Delete(q.key)
		case !to.extras.Has(q.key):
			m.request(s, q, count)
			q.pause++
			s.After(usualWait, q.due())
		}
		return at < 0
	})
	return missing[definition.ConfigurationOf(a.current())]
}

// due returns the timer that ends the launch delay of a former queue, or its usual wait for offers.
func (d *demand) due() *pb.LaunchDue {
	return &pb.LaunchDue{AppId: d.appID(), Pause: d.pause, Configuration: definition.ConfigurationOf(d.version)}
}

func (m *Marathon) formerDue(a *app, msg *pb.LaunchDue) {
	if q := a.formerQueue(msg.Configuration); q != nil && q.pause == msg.Pause {
		q.starved, q.paused = q.ready(), false
		m.markDirty(a.id())
	}
}

// yieldRoom reports whether the retries of a failed target must wait, because a held slot needs room. If that slot has found none, it also
// stops the retries that aren't ready. Instances that are bound to their hosts don't compete in this way.
func (m *Marathon) yieldRoom(s *framework.Session, a *app) bool {
	current := a.current()
	if !rollout.IsFrozen(a.record.Rollout) || a.coverage != nil || definition.Resident(current) || !slices.ContainsFunc(a.former, (*demand).ready) {
		return false
	}
	if slices.ContainsFunc(a.former, func(q *demand) bool { return q.starved }) {
		for _, i := range slices.Clone(a.instances) {
			if !i.stale(current) && !i.serves() {
				m.decommission(s, i)
			}
		}
	}
	return true
}

// formerFailed delays the next launch in a held slot whose task has ended by itself. That doesn't count against the target.
func (m *Marathon) formerFailed(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	q := i.queue()
	if q == i.app.queue || !q.isStale() {
		return
	}
	if i.viable(s) {
		q.delay, q.failures = 0, 0
	}
	hasFailed := i.mayHaveRun(status) && !m.lostItsHost(i, status)
	hasFinished := status.GetState() == mesos.TaskState_TASK_FINISHED && canFinish(q.version)
	if hasFinished || hasFailed && int64(q.failures) >= retryLimit(q.version) { // It must not run again.
		m.handle(i.app, rollout.Advanced{Slot: i.slot(), Configuration: i.made.configuration, Finished: true})
	} else if m.config.NoBackoffAfter == 0 || !i.ranFor(s, m.config.NoBackoffAfter) {
		q.delay, q.failures = nextDelay(q.version, q.delay), q.failures+1
		m.pauseQueue(s, q, q.delay)
	}
}
