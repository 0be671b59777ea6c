package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// extra requests offers for tasks of a given version of an app, in addition to the instances that the app's own queue
// launches: for a run, for canaries, for pulls, or to find an agent for a move.
type extra struct {
	key string // unique among the extras of a role
	// standIn is an app whose current version is the requested one, so placement and task descriptions need no special
	// cases. It is not in Marathon.apps and is never stored.
	standIn *app
	run     *run // nil unless the task is for a run
	move    bool // An offer isn't used, but starts a move.
	pulls   bool // Offers are used for the pulls of the app.
}

// request makes an extra wait for offers for this number of tasks.
func (m *Marathon) request(s *framework.Session, x *extra, definition *pb.App, tasks int) *extra {
	x.standIn = &app{record: &pb.AppRecord{Id: definition.Id, Versions: []*pb.App{definition}, Running: definition.Version}, forRun: x.run != nil}
	x.standIn.queue.want(s, tasks)
	to := m.role(definition.GetRole())
	to.extras.Set(x.key, x)
	to.more = true
	return x
}

// withdraw ends the request in *x, if there is one.
func (m *Marathon) withdraw(x **extra) {
	if *x != nil {
		m.role((*x).standIn.current().GetRole()).extras.Delete((*x).key)
		(*x).standIn.queue.missing = 0 // for its claims
		*x = nil
	}
}

// placeExtras uses the offers to a role for its extras.
func (m *Marathon) placeExtras(s *framework.Session, to *role, offers []*openOffer) {
	for x := range to.extras.Values() {
		owner := m.apps.Get(x.standIn.id())
		if x.run == nil {
			x.standIn.record.ServiceNumber = owner.record.ServiceNumber
		}
		switch {
		case x.move:
			m.moveToEmptierAgent(s, owner, offers)
		case x.pulls:
			m.placePulls(s, owner, offers)
		case x.run != nil:
			m.placeExtra(s, x, offers)
		default:
			x.standIn.instances = owner.instances // for constraints and spreading
			m.placeExtra(s, x, offers)
			x.standIn.instances = nil
		}
	}
}

func (m *Marathon) placeExtra(s *framework.Session, x *extra, offers []*openOffer) {
	a, left := x.standIn, newOpenOffers(offers)
	around := m.spreadOf(a)
	for a.queue.missing > 0 {
		on, found := m.choose(s, around, left)
		if on == nil {
			return
		}
		a.queue.offers.count(s, on.offer, suits)
		a.queue.missing--
		m.useClaim(on.offer.GetAgentId().GetValue(), a)
		on.room, on.all = on.room.Subtract(found.taken), on.all.Subtract(found.taken)
		var task *mesos.TaskInfo
		if x.run != nil {
			task = m.launchRun(s, x.run, on.offer, found)
		} else {
			task = m.launchCanary(s, a, on.offer, found)
		}
		on.tasks = append(on.tasks, task)
		around.add(on.offer.GetAgentId().GetValue(), placeOf(on.offer))
		left.used(on, false)
	}
}

// waitingExtras returns the stand-ins of the releases and canaries that wait for offers.
func (m *Marathon) waitingExtras() (waiting []*app) {
	for to := range m.roles.Values() {
		for x := range to.extras.Values() {
			if !x.move && !x.pulls && (x.run == nil || x.run.isRelease()) {
				waiting = append(waiting, x.standIn)
			}
		}
	}
	return waiting
}

// queues returns all apps and stand-ins whose queues clients see.
func (m *Marathon) queues() []*app {
	if waiting := m.waitingExtras(); waiting != nil {
		return slices.Concat(m.apps, waiting)
	}
	return m.apps
}
