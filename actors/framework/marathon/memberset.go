package marathon

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Members start as soon as they lack an instance, and not one by one, because they wait for each other. During an update, Marathon only
// chooses which member is next. The master decides when that member may stop, because only the master also knows the drains; see package
// sets.

// memberSet is the state of an app whose current definition has members.
type memberSet struct {
	// queues contains a demand for each member, by number. The app's queue is their sum.
	queues []*demand
}

// isMember reports whether the demand is for the instance of one member.
func (d *demand) isMember() bool { return d.purpose == forInstances && d.version != nil && !d.isFormer }

// demands returns the demands that placement compares with offers: the app's queue, or the queues of its waiting members.
func (a *app) demands() []*demand {
	if a.set == nil {
		return []*demand{a.queue}
	}
	return slices.DeleteFunc(slices.Clone(a.set.queues), func(d *demand) bool { return !d.ready() })
}

// representative returns the demand that explains why d waits. For the queue of an app with members, this is the demand of the first
// waiting member. Otherwise it is d itself.
func (d *demand) representative() *demand {
	if d.app == nil || d != d.app.queue || len(d.app.demands()) == 0 {
		return d
	}
	return d.app.demands()[0]
}

// queue returns the demand for an instance's successor. Each member has its own demand, so that its failures don't delay other members.
func (i *instance) queue() *demand {
	if number, isMember := i.member(); isMember && i.app.set != nil && int(number) < len(i.app.set.queues) {
		return i.app.set.queues[number]
	}
	return cmp.Or(i.app.formerQueue(i.made.configuration), i.app.queue)
}

// resumeMembers ends the launch delays of the selected members.
func (m *Marathon) resumeMembers(a *app, selects func(*demand) bool) {
	if a.set == nil {
		return
	}
	for _, q := range a.set.queues {
		if q.paused && selects(q) {
			q.paused, m.role(q.version.GetRole()).more = false, true
		}
	}
	m.markDirty(a.id())
}

// followMembers gives an app a queue for each member of its current definition.
func (a *app) followMembers() {
	count := definition.MemberCount(a.current())
	if a.set == nil && count == 0 {
		return
	}
	a.set = cmp.Or(a.set, &memberSet{})
	for n := int32(len(a.set.queues)); n < count; n++ {
		a.set.queues = append(a.set.queues, &demand{app: a, key: appid.Member(a.id(), n), number: n})
	}
	for _, removed := range a.set.queues[count:] {
		removed.missing = 0 // This ends the member's claims on agents.
	}
	if a.set.queues = a.set.queues[:count]; count == 0 {
		a.set, a.queue.paused = nil, false
	}
}

// balanceMembers is balanceInstances for an app with members. It returns the number of members to launch.
func (m *Marathon) balanceMembers(s *framework.Session, a *app) (launch int) {
	current := a.current()
	for _, i := range slices.Clone(a.instances) {
		if number, isMember := i.member(); !isMember || number >= current.GetInstances() {
			m.decommission(s, i)
		}
	}
	m.volumeTurn(s).FollowMembers(a.forStorage())
	m.queueFormer(s, a, nil)
	plan := m.planMembers(a)
	m.updateMembers(s, a, plan.Replace)

	awaitsOthers := m.restartsTogether(a) && slices.ContainsFunc(a.instances, func(i *instance) bool { return i.stale(current) && !i.isUnreachable() })
	for _, q := range a.set.queues {
		slot := memberSlot(q.number)
		if next := cmp.Or(a.versionOfSlot(slot), current); next.GetVersion() != q.version.GetVersion() {
			q.version = definition.ForMember(next, q.number)
		}
		wasMissing := q.missing > 0
		isMissing := slices.ContainsFunc(plan.Launch, func(launch rollout.Launch) bool { return launch.Slot == slot })
		q.want(s, values.CountTrue(isMissing && !awaitsOthers))
		if launch += q.missing; q.missing > 0 && !wasMissing { // The offer of its host may have been declined earlier.
			m.role(current.GetRole()).more = true
		}
	}
	a.queue.paused = launch > 0 && len(a.demands()) == 0
	return launch
}

// correctsMembers reports whether a change replaces the current configuration while a member isn't ready with it, or waits to be launched
// with it, or while it has no primary.
func (m *Marathon) correctsMembers(c definition.Change) bool {
	a := m.apps.Get(c.ID)
	if !definition.HasMembers(c.After) || a == nil || a.set == nil || c.After.GetMembers() != c.Before.GetMembers() || definition.SameConfiguration(c.Before, c.After) {
		return false
	}
	return m.awaitsPrimary(a) || slices.ContainsFunc(a.instances, func(i *instance) bool { return !i.stale(a.current()) && !i.ready() }) ||
		slices.ContainsFunc(a.set.queues, func(q *demand) bool { return q.missing > 0 && !q.isStale() })
}

// isStale reports whether a member's demand would launch an outdated configuration.
func (d *demand) isStale() bool {
	return definition.ConfigurationOf(d.version) != definition.ConfigurationOf(d.app.current())
}

// restartsTogether reports whether the deployment of an app stops all its members before it starts any.
func (m *Marathon) restartsTogether(a *app) bool {
	return m.isDeploying(a.id()) && slices.Contains(m.locks[a.id()].record.Together, a.id())
}

// stopNotice is how long the master waits between granting a stop and killing the member. Marathon kills the member earlier, as soon as
// the load balancers have withdrawn it.
const stopNotice = 30 * time.Second

// updateMembers requests the stops that an update or the move of a volume needs now, and withdraws all others.
func (m *Marathon) updateMembers(s *framework.Session, a *app, next []*instance) {
	next = m.awaitPulls(s, a, next)
	for _, i := range slices.Clone(a.instances) {
		switch {
		case !slices.Contains(next, i) && !m.isHeldByMove(i):
			s.CancelStop(i.taskID)
		case m.restartsTogether(a) && slices.Contains(next, i):
			m.replace(s, i)
		default:
			s.StopMember(i.taskID, framework.StopOptions{Notice: stopNotice})
			if !i.record.GetStopRequested() {
				i.record.StopRequested = new(true)
				m.keepInstance(i)
			}
		}
	}
}

// planMembers is nextPlan for an app with members.
func (m *Marathon) planMembers(a *app) rolloutPlan {
	described := m.describe(a)
	if described.Chosen = described.Names; !m.restartsTogether(a) {
		described.Chosen = []string{a.nextMember()}
	}
	return m.nextPlan(a, described)
}

// nextMember returns the slot whose turn it is; empty if the update must wait.
//
// Members that were broken before the update need no turn, because they may only be able to recover together. The other members wait until
// the updated ones are ready. This also applies to a member that fails during the update, because the new version may be the cause.
func (a *app) nextMember() string {
	current := a.current()
	if len(a.instances) > int(current.GetInstances()) || slices.ContainsFunc(a.record.Rollout.Held, func(slot *pb.Slots) bool {
		return slot.Broken > 0 && slices.ContainsFunc(a.instances, func(i *instance) bool { return i.slot() == slot.Name })
	}) {
		return ""
	}
	var unready, healthy *instance
	for number := range current.GetInstances() {
		switch i := ordered.First(a.instances, func(i *instance) bool { return i.slot() == memberSlot(number) }); {
		case i == nil && ready(a) == int(current.GetInstances())-1: // Its restart can be its update.
			return memberSlot(number)
		case i == nil, i.record.GetKilling(), !i.ready() && a.versionOfSlot(i.slot()) == current:
			return ""
		case !i.stale(current):
		case i.ready():
			if healthy == nil || !i.isPrimary() { // The primary is last, so that the database fails over only once.
				healthy = i
			}
		default:
			unready = i
		}
	}
	if next := cmp.Or(unready, healthy); next != nil {
		return next.slot()
	}
	return ""
}

// StopChanged kills a member whose stop the master has granted.
func (m *Marathon) StopChanged(s *framework.Session, taskID string, status framework.StopStatus) {
	if i := m.instances[taskID]; i != nil && status.Granted {
		if a := i.app; a.set != nil && !a.isPulling() && slices.Contains(m.planMembers(a).Replace, i) {
			m.replace(s, i)
		} else { // The stop is for a move, or the update has withdrawn it too late.
			m.decommission(s, i)
		}
		m.markDirty(i.app.id())
		m.settle(s)
	}
}

// placeMembers launches the waiting members on the offers of their hosts.
func (m *Marathon) placeMembers(s *framework.Session, a *app, left *placement.Offers) {
	for _, d := range a.demands() {
		for _, on := range left.List {
			found, why := m.fit(s, d, on)
			d.offers.Count(s.Now(), on.Offer, why)
			a.queue.offers.Count(s.Now(), on.Offer, why)
			if why != placement.Suits {
				continue
			}
			d.missing--
			a.queue.missing--
			on.Launched++
			on.Take(found)
			on.Tasks = append(on.Tasks, m.launchMember(s, d, on.Offer, found))
			m.useClaim(on.Offer.GetAgentId().GetValue(), d)
			m.markDirty(a.id())
			left.Used(on, on.Launched == m.config.LaunchesPerOffer)
			break
		}
	}
}

// memberNotes names the member for which the update of an app waits.
func (m *Marathon) memberNotes(s *framework.Session, a *app) []*pb.ScalingNote {
	current := a.current()
	isOutdated := func(i *instance) bool { return i.stale(current) && !i.record.GetKilling() }
	if a.set == nil || !m.isDeploying(a.id()) || !slices.ContainsFunc(a.instances, isOutdated) {
		return nil
	}
	note := func(text, advice string) []*pb.ScalingNote {
		return []*pb.ScalingNote{scalingNote("member_awaited", "its update waits for "+text, advice)}
	}
	for _, i := range a.instances {
		if status, _ := s.StopStatus(i.taskID); status.Obstacle != nil {
			return note(status.Obstacle.Describe(), "")
		} else if status.Error != "" {
			return note("the master: "+status.Error, "")
		}
	}
	for n, name := range definition.MemberNames(current) {
		switch i := ordered.First(a.instances, func(i *instance) bool { return i.record.GetMember() == int32(n) }); {
		case i == nil:
			return note("the member "+name+", which has no task", "")
		case i.isUnreachable():
			return note("the member "+name+", whose host "+i.agent.Host+" is unreachable", "")
		case i.record.GetKilling():
			return note("the member "+name+", which is being stopped", "")
		case !i.ready() && !i.stale(current):
			return note("the member "+name+", which isn't healthy yet", "If the new version is the cause, apply a corrected definition, or roll back.")
		}
	}
	return nil
}

// isHeldByMove reports whether a move waits for the end of an instance.
func (m *Marathon) isHeldByMove(i *instance) bool {
	return m.volumes.HasMoves() && slices.ContainsFunc(definition.VolumeNames(i.definition()), m.volumes.Catalog().IsHeld)
}
