package framework

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// HeldOffers assigns tasks to offers. All offers from an agent count together, since a master may offer its free
// resources in several parts. If the first task doesn't fit anywhere, HeldOffers holds the offers of one agent until
// the task fits, even if smaller tasks would fit now. The zero value is ready to use.
//
//	func (j *jobs) Offers(s *framework.Session, offers []*mesos.Offer) {
//		j.offers.Add(offers...)
//		for _, task := range j.waiting { // highest priority first
//			j.offers.Place(task, nil)
//		}
//		j.offers.Settle(s)
//	}
//
// A scheduler that embeds HeldOffers implements Rescinding and Disconnecting. Its Receive method must call Due.
type HeldOffers struct {
	// Timeout is the maximum time to hold offers for a task; 0 means one minute. The offers are then declined, and no
	// offers are held for the same time. A task that is too large for every agent therefore blocks at most one agent at
	// a time, and only half of the time.
	Timeout time.Duration

	agents ordered.Map[string, *heldAgent]
	// kept is the agent reserved for the first task in this round that doesn't fit anywhere; formerly is the one of the
	// previous round.
	kept, formerly string
	// beside are further agents reserved for tasks that must start together.
	beside []string
	// gang contains those tasks until the end of the round. asked identifies the last ones about which the master was asked.
	gang   []*mesos.TaskInfo
	asked  string
	timers Deadlines
}

// heldAgent contains the offers from one agent for one role.
type heldAgent struct {
	offers []*mesos.Offer
	room   resources.Resources
	tasks  []*mesos.TaskInfo // tasks to launch there
}

// The deadlines of HeldOffers.
const (
	holding = "holding"
	resting = "resting"
	// tooLarge is the prefix for gangs that the cluster can't hold. After the deadline, it may have grown.
	tooLarge = "too large: "
)

// offerKey returns the key of an agent and role: offers for different roles can't be accepted together.
func offerKey(offer *mesos.Offer) string {
	return offer.GetAgentId().GetValue() + " " + offer.GetAllocationInfo().GetRole()
}

// Add adds offers. From now on, HeldOffers accepts or declines them.
func (h *HeldOffers) Add(offers ...*mesos.Offer) {
	for _, offer := range offers {
		agent := h.agents.Get(offerKey(offer))
		if agent == nil {
			agent = &heldAgent{}
			h.agents.Set(offerKey(offer), agent)
		}
		agent.offers = append(agent.offers, offer)
		agent.room = agent.room.Add(resources.New(offer.GetResources()...).Unallocate())
	}
}

// Place finds an offer with enough resources for a task and its executor. If suits is not nil, only offers for which it
// returns true are considered. Place returns an offer from the agent where Settle will launch the task, or nil if there
// is none. Tasks with the same executor ID need the executor's resources once on each agent.
func (h *HeldOffers) Place(task *mesos.TaskInfo, suits func(offer *mesos.Offer) bool) *mesos.Offer {
	withExecutor := needOf(task)
	var best string
	var bestShare float64
	for key, agent := range h.agents.All() {
		need := withExecutor
		if agent.hasExecutorOf(task) {
			need = resources.New(task.GetResources()...)
		}
		switch {
		case h.keeps(key) || suits != nil && !suits(agent.offers[0]):
		case agent.room.Contains(need):
			agent.room = agent.room.Subtract(need)
			agent.tasks = append(agent.tasks, task)
			return agent.offers[0]
		case len(agent.tasks) > 0:
			// The rest comes back as a new offer.
		case best == "" || key == h.formerly || best != h.formerly && share(agent.room, need) > bestShare:
			best, bestShare = key, share(agent.room, need)
		}
	}
	if h.mayKeep() {
		h.kept = best
	}
	return nil
}

func (h *HeldOffers) keeps(agent string) bool {
	return agent == h.kept || slices.Contains(h.beside, agent)
}

// mayKeep reports whether an agent can be reserved: none is reserved in this round yet, and reservations are not
// paused.
func (h *HeldOffers) mayKeep() bool {
	return h.kept == "" && len(h.beside) == 0 && !h.waits().Has(resting)
}

// PlaceAll finds offers for tasks that must start together, on one or several agents: for all of them or for none.
// suits works as in Place, and also receives the offers chosen for the preceding tasks, for example to put each task on
// a different agent. PlaceAll returns an offer for each task, or nil if they don't all fit. In this case, the offers
// for the first such tasks are held until there are enough resources for all, unless a master of Troupe says that the
// cluster or the quota is too small for them.
func (h *HeldOffers) PlaceAll(tasks []*mesos.TaskInfo, suits func(offer *mesos.Offer, before []*mesos.Offer) bool) []*mesos.Offer {
	first, former := h.mayKeep(), map[string]heldAgent{}
	for key, agent := range h.agents.All() {
		former[key] = *agent
	}
	offers := make([]*mesos.Offer, 0, len(tasks))
	for _, task := range tasks {
		offer := h.Place(task, func(offer *mesos.Offer) bool { return suits == nil || suits(offer, offers) })
		if offer == nil {
			if first && h.waits().Has(tooLarge+gangKey(tasks)) {
				first, h.kept = false, ""
			} else if first {
				h.gang = tasks
			}
			for key, agent := range h.agents.All() {
				if first && len(agent.tasks) > len(former[key].tasks) {
					h.beside = append(h.beside, key)
				}
				*agent = former[key]
			}
			return nil
		}
		offers = append(offers, offer)
	}
	return offers
}

func needOf(task *mesos.TaskInfo) resources.Resources {
	return resources.New(task.GetResources()...).Add(resources.New(task.GetExecutor().GetResources()...))
}

// gangKey is equal for gangs of the same size.
func gangKey(tasks []*mesos.TaskInfo) string {
	var sum resources.Quantities
	for _, task := range tasks {
		sum = sum.Add(needOf(task).Quantities())
	}
	return fmt.Sprint(len(tasks), " tasks with ", sum)
}

// askForCapacity asks the master whether the gang for which offers are held can ever fit. It responds only if it can't.
func (h *HeldOffers) askForCapacity(s *Session) {
	if h.gang == nil || h.asked == gangKey(h.gang) && h.waits().Has(holding) {
		return
	}
	h.asked = gangKey(h.gang)
	request := &schedulerv1.Call_Request{}
	for i, task := range h.gang {
		need := needOf(task)
		if sharesExecutor(task, h.gang[:i]) {
			need = resources.New(task.GetResources()...)
		}
		request.Requests = append(request.Requests, &mesos.Request{AgentId: &mesos.AgentID{Value: new("*")}, Resources: need.Protos()})
	}
	s.framework.call(s, &schedulerv1.Call{Type: schedulerv1.Call_REQUEST.Enum(), Request: request})
}

// giveUpGang declines the offers that are held for a gang that can never fit.
func (h *HeldOffers) giveUpGang(s *Session, reason string) {
	s.Log().Warn().Str("gang", h.asked).Str("reason", reason).Msg("holding no offers for tasks that can't start together in this cluster")
	for _, agent := range h.agents.All() {
		s.Decline(agent.offers...)
	}
	h.agents, h.formerly = ordered.Map[string, *heldAgent]{}, ""
	h.waits().Drop(s, holding)
	h.waits().Set(s, tooLarge+h.asked, h.timeout())
}

// share returns the available share of the required resources, for the scarcest resource.
func share(room, need resources.Resources) float64 {
	least := 1.0
	for _, amount := range [][2]resources.Milli{{room.CPUs(), need.CPUs()}, {room.Mem(), need.Mem()}, {room.GPUs(), need.GPUs()}} {
		if amount[0] < amount[1] {
			least = min(least, float64(amount[0])/float64(amount[1]))
		}
	}
	return least
}

// Settle launches the assigned tasks and declines all offers that are not held.
func (h *HeldOffers) Settle(s *Session) {
	var unused []*mesos.Offer
	for key, agent := range h.agents.All() {
		switch {
		case len(agent.tasks) > 0:
			s.Accept(agent.offers, 0, &mesos.Offer_Operation{
				Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: agent.tasks},
			})
		case h.keeps(key):
			continue
		default:
			unused = append(unused, agent.offers...)
		}
		h.agents.Delete(key)
	}
	s.Decline(unused...)
	switch {
	case h.kept == "" && len(h.beside) == 0:
		h.waits().Drop(s, holding)
	default:
		if h.askForCapacity(s); !h.waits().Has(holding) {
			h.waits().Set(s, holding, h.timeout())
		}
	}
	h.formerly, h.kept, h.beside, h.gang = h.kept, "", nil, nil
}

func (h *HeldOffers) waits() *Deadlines {
	h.timers.Name = "held offers"
	return &h.timers
}

func (h *HeldOffers) timeout() time.Duration {
	if h.Timeout > 0 {
		return h.Timeout
	}
	return time.Minute
}

// Due reports whether a message is for HeldOffers, and declines offers that have been held for too long or in vain.
func (h *HeldOffers) Due(s *Session, msg actors.Message) bool {
	if refusal, isRefusal := msg.(*wire.SchedulerCallRefused); isRefusal && h.asked != "" {
		h.giveUpGang(s, refusal.GetMessage())
		return true
	}
	what, due := h.waits().Due(msg)
	if what == holding {
		for _, agent := range h.agents.All() {
			s.DeclineFor(h.timeout(), agent.offers...)
		}
		h.agents, h.formerly = ordered.Map[string, *heldAgent]{}, ""
		h.waits().Set(s, resting, h.timeout())
	}
	return due
}

// Rescinded removes an offer that is no longer valid. If tasks are already assigned to it, it stays: the master then
// reports these tasks as lost.
func (h *HeldOffers) Rescinded(_ *Session, id *mesos.OfferID) {
	for key, agent := range h.agents.All() {
		i := slices.IndexFunc(agent.offers, func(o *mesos.Offer) bool { return o.GetId().GetValue() == id.GetValue() })
		if i < 0 || len(agent.tasks) > 0 {
			continue
		}
		agent.room = agent.room.Subtract(resources.New(agent.offers[i].GetResources()...).Unallocate())
		if agent.offers = slices.Delete(agent.offers, i, i+1); len(agent.offers) == 0 {
			h.agents.Delete(key)
		}
	}
}

// Disconnected removes all offers, since they are no longer valid without the master.
func (h *HeldOffers) Disconnected(s *Session, _ string) {
	h.waits().Drop(s, holding)
	h.waits().Drop(s, resting)
	h.agents, h.formerly = ordered.Map[string, *heldAgent]{}, ""
}
