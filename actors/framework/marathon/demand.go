package marathon

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// demand is a number of tasks with one definition that need resources. Placement and preemption work only on demands.
// Each app has one for its instances, which is its queue. Canaries, runs, pulls and moves have their own while they wait,
// and members always. Demands are not stored.
type demand struct {
	purpose purpose
	app     *app    // nil for a run, which can outlast its app
	run     *run    // nil unless the task is for a run
	version *pb.App // nil for the queue of an app, whose instances have its current version
	key     string  // in role.extras, or the ID of a member; empty for the queue of an app
	number  int32   // of a member
	// isFormer marks a queue in app.former. starved means that it has waited for room longer than usual.
	isFormer, starved bool
	failures          int // consecutive ones in held slots
	// moving is the instance that a move would replace, while offers are compared.
	moving *instance
	// home is the ID of the agent that the next instance prefers; see noteHome.
	home string

	missing     int // number of tasks to launch
	since       time.Time
	offers      placement.Tally
	attempts    attempts // to preempt other instances
	launchDelay          // only for instances
}

// purpose is the kind of tasks that a demand is for.
type purpose uint8

const (
	forInstances purpose = iota
	forCanaries
	forMove // An offer isn't used, but starts a move.
	forRun
	forPull
)

// definition returns the definition of the tasks; nil if an app must not have any.
func (d *demand) definition() *pb.App {
	if d.version == nil {
		return d.app.current()
	}
	return d.version
}

func (d *demand) appID() string {
	if d.app != nil {
		return d.app.id()
	}
	return d.version.GetId()
}

func (d *demand) priority() int32 {
	if d.purpose == forInstances {
		return d.app.priority()
	}
	return d.version.GetPriority()
}

// isOneOff reports whether the tasks won't be instances of their app. They are only clients of its network.
func (d *demand) isOneOff() bool { return d.purpose == forRun || d.purpose == forPull }

// joinsService reports whether the tasks get the connections to their app's name on the network "troupe".
func (d *demand) joinsService() bool {
	return !d.isOneOff() && (!d.isMember() || definition.HasAppName(d.version))
}

// peers returns the instances that count for constraints and spreading.
func (d *demand) peers() []*instance {
	switch {
	case d.isOneOff():
		return nil
	case d.moving != nil:
		return slices.DeleteFunc(slices.Clone(d.app.instances), func(i *instance) bool { return i == d.moving })
	}
	return d.app.instances
}

// coverage is nil unless the demand is for the instances of an app with everyAgent.
func (d *demand) coverage() *coverage {
	if d.purpose != forInstances {
		return nil
	}
	return d.app.coverage
}

// awaiting returns how many of the missing tasks belong to instances that wait for their volumes.
func (d *demand) awaiting() int {
	if d.purpose != forInstances {
		return 0
	}
	return len(d.resumable())
}

// ready reports whether the demand can use offers.
func (d *demand) ready() bool { return d.missing > 0 && !d.paused }

// want sets the number of missing tasks.
func (d *demand) want(s *framework.Session, missing int) {
	// Information about offers is only needed while tasks wait, and takes much memory.
	if d.missing == 0 || missing == 0 {
		d.since, d.offers, d.held = s.Now(), placement.Tally{}, false
	}
	d.missing = missing
}

// request makes a demand other than an app's queue wait for offers for this number of tasks.
func (m *Marathon) request(s *framework.Session, d *demand, tasks int) *demand {
	d.want(s, tasks)
	to := m.role(d.version.GetRole())
	to.extras.Set(d.key, d)
	to.more = true
	return d
}

// withdraw ends the request in *d, if there is one.
func (m *Marathon) withdraw(d **demand) {
	if *d != nil {
		m.role((*d).version.GetRole()).extras.Delete((*d).key)
		(*d).missing = 0 // for its claims
		*d = nil
	}
}

// placeExtras uses the offers to a role for its extras.
func (m *Marathon) placeExtras(s *framework.Session, to *role, offers []*placement.Offer) {
	for d := range to.extras.Values() {
		switch d.purpose {
		case forMove:
			m.moveToEmptierAgent(s, d.app, offers)
		case forPull:
			m.placePulls(s, d.app, offers)
		case forInstances:
			m.placeInstances(s, d, placement.NewOffers(offers))
		default:
			m.placeExtra(s, d, offers)
		}
	}
}

// placeExtra launches canaries or a run.
func (m *Marathon) placeExtra(s *framework.Session, d *demand, offers []*placement.Offer) {
	around, left := m.spreadOf(s, d), placement.NewOffers(offers)
	for d.missing > 0 {
		on, found := m.choose(s, d, around, left)
		if on == nil {
			return
		}
		d.offers.Count(s.Now(), on.Offer, placement.Suits)
		d.missing--
		m.useClaim(on.Offer.GetAgentId().GetValue(), d)
		on.Room, on.All = on.Room.Subtract(found.Taken), on.All.Subtract(found.Taken)
		var task *mesos.TaskInfo
		if d.purpose == forRun {
			task = m.launchRun(s, d.run, on.Offer, found)
		} else {
			task = m.launchCanary(s, d, on.Offer, found)
		}
		on.Tasks = append(on.Tasks, task)
		around.Add(on.Offer.GetAgentId().GetValue(), placement.LocationOf(on.Offer))
		left.Used(on, false)
	}
}

// waitingExtras returns the demands of the held slots, releases and canaries that wait for offers.
func (m *Marathon) waitingExtras() (waiting []*demand) {
	for to := range m.roles.Values() {
		for d := range to.extras.Values() {
			if d.isFormer || d.purpose == forCanaries || d.purpose == forRun && d.run.isRelease() {
				waiting = append(waiting, d)
			}
		}
	}
	return waiting
}

// queues returns the demands with missing tasks that clients see.
func (m *Marathon) queues() (waiting []*demand) {
	for _, a := range m.apps {
		waiting = append(waiting, a.queue)
	}
	return slices.DeleteFunc(append(waiting, m.waitingExtras()...), func(d *demand) bool { return d.missing == 0 })
}
