package workload

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// bystander is a workload without a goal. It only creates load for others.
type bystander struct{}

func (bystander) removed()          {}
func (bystander) missing() []string { return nil }

// greedy accepts complete offers for short tasks, up to a maximum number. Its tasks reuse the IDs of ended ones.
type greedy struct {
	bystander
	ledger *Ledger
	dice   *actors.Dice
	name   string
	most   int
	held   []string // active tasks in launch order
}

// freeID returns the first unused ID.
func (g *greedy) freeID() string {
	for n := 0; ; n++ {
		if id := fmt.Sprintf("%s-%d", g.name, n); !slices.Contains(g.held, id) {
			return id
		}
	}
}

func (g *greedy) removed() { g.held = nil }

// Offers implements behavior.
func (g *greedy) Offers(s *framework.Session, offers []*mesos.Offer) {
	var unwanted []*mesos.Offer
	for _, offer := range offers {
		if len(g.held) >= g.most || g.dice.Intn(4) == 0 {
			unwanted = append(unwanted, offer)
			continue
		}
		id := g.freeID()
		g.held = append(g.held, id)
		info := framework.Command(id, sleep(time.Duration(1+g.dice.Intn(60))*time.Second), "")
		info.Resources = resources.New(offer.GetResources()...).Unallocate().Filter(resources.Scalars).Protos()
		g.ledger.launching(s, id, offer)
		s.Launch(offer, info)
	}
	declineInParts(s, g.dice, 2*time.Minute, unwanted)
}

// declineInParts declines offers in groups, each for a random duration below `longest`. Real frameworks usually decline
// all offers of an event with one call, and sometimes single ones, so the groups have different sizes.
func declineInParts(s *framework.Session, dice *actors.Dice, longest time.Duration, offers []*mesos.Offer) {
	for len(offers) > 0 {
		n := 1 + dice.Intn(len(offers))
		s.DeclineFor(time.Duration(dice.Intn(int(longest/time.Second)))*time.Second, offers[:n]...)
		offers = offers[n:]
	}
}

// Update implements behavior.
func (g *greedy) Update(s *framework.Session, status *mesos.TaskStatus) {
	g.ledger.seen(s, status)
	if status.GetState().IsTerminal() || status.GetState() == mesos.TaskState_TASK_UNKNOWN {
		g.held = slices.DeleteFunc(g.held, func(id string) bool { return id == status.GetTaskId().GetValue() })
	}
}

// look implements behavior.
func (g *greedy) look(s *framework.Session) {
	for _, id := range g.held {
		if g.ledger.now(s).Sub(g.ledger.Entry(id).lastHeard()) > launchPatience {
			g.ledger.kill(s, id)
		}
	}
}

// subscribed implements behavior. After a restart, the framework reconciles its tasks.
func (g *greedy) subscribed(s *framework.Session) {
	for _, id := range g.held {
		s.Adopt(id, &mesos.AgentID{Value: &g.ledger.Entry(id).AgentID})
	}
}

// choosy declines offers for varying durations, and sometimes suppresses them.
type choosy struct {
	bystander
	dice       *actors.Dice
	suppressed bool
}

// subscribed implements behavior.
func (c *choosy) subscribed(*framework.Session) { c.suppressed = false }

// Offers implements behavior.
func (c *choosy) Offers(s *framework.Session, offers []*mesos.Offer) {
	declineInParts(s, c.dice, 5*time.Minute, offers)
}

// Update implements behavior. There are no updates, since it launches nothing.
func (c *choosy) Update(*framework.Session, *mesos.TaskStatus) {}

// look implements behavior.
func (c *choosy) look(s *framework.Session) {
	switch {
	case c.dice.Intn(4) > 0:
	case c.suppressed:
		s.Revive()
		c.suppressed = false
	default:
		s.Suppress()
		c.suppressed = true
	}
}
