package placement

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Tally counts the results of offers that an app received while waiting.
type Tally struct {
	Processed, Unused    int32
	LastUnused, LastUsed time.Time
	declined             [reasons]int32
	last                 []unusedOffer     // the last one of each agent, oldest first
	unsuitable           map[string]Reason // by agent ID; see noteSuitability
	// reclaims means that unsuitable may grow to maxAvoided. incomplete means that it lacks an agent.
	reclaims, incomplete bool
}

type unusedOffer struct {
	offer *mesos.Offer
	why   Reason
	at    time.Time
}

// remembered is the maximum number of unsuitable offers to keep for each app, since thousands of apps may wait on a
// cluster with thousands of agents.
const remembered = 10

// Count records the result of comparing an offer with the demand.
func (t *Tally) Count(now time.Time, offer *mesos.Offer, why Reason) {
	t.Processed++
	t.noteSuitability(offer.GetAgentId().GetValue(), why)
	if why == Suits {
		t.LastUsed = now
		return
	}
	t.Unused++
	t.LastUnused = now
	t.declined[why]++
	at := slices.IndexFunc(t.last, func(u unusedOffer) bool { return u.offer.GetAgentId().GetValue() == offer.GetAgentId().GetValue() })
	if at < 0 && len(t.last) == remembered {
		at = 0
	}
	if at >= 0 {
		t.last = slices.Delete(t.last, at, at+1)
	}
	t.last = append(t.last, unusedOffer{offer, why, now})
}

// maxAvoided is the number of unsuitable agents that a demand remembers. A demand with more of them reclaims nothing.
const maxAvoided = 1000

// noteSuitability remembers whether an agent could suit with more free resources.
func (t *Tally) noteSuitability(agent string, why Reason) {
	switch why {
	case Suits, InsufficientCpus, InsufficientMemory, InsufficientGpus:
		// These are checked first, so they don't disprove a later reason.
		if why == Suits || t.unsuitable[agent] < InsufficientCpus {
			delete(t.unsuitable, agent)
		}
	default:
		if t.unsuitable == nil {
			t.unsuitable = map[string]Reason{}
		}
		// Thousands of apps may wait, so only the few that reclaim remember many agents.
		if len(t.unsuitable) < remembered || t.reclaims && len(t.unsuitable) < maxAvoided {
			t.unsuitable[agent] = why
		} else if t.unsuitable[agent] == Suits {
			t.incomplete = true
		}
	}
}

// Worst returns the most frequent reason why offers were declined; suits if none were. If an agent meets the constraints, its
// reason counts instead of them.
func (t *Tally) Worst() Reason {
	worst := Suits
	for why := Suits + 1; why < reasons; why++ {
		if t.declined[why] > t.declined[worst] {
			worst = why
		}
	}
	if worst == UnfulfilledConstraint {
		for _, unused := range t.last {
			if unused.why.Lacks() != "" {
				worst = unused.why
			}
		}
	}
	return worst
}

// UnusedOffers returns the remembered offers for clients.
func (t *Tally) UnusedOffers() []*pb.UnusedOffer {
	var list []*pb.UnusedOffer
	for _, u := range t.last {
		list = append(list, &pb.UnusedOffer{Offer: u.offer, Reason: descriptions[u.why].name, Timestamp: values.TimeText(u.at)})
	}
	return list
}

// Rejections returns the reasons in the order in which they are checked: an offer rejected for one reason has passed
// the checks before it.
func (t *Tally) Rejections() []*pb.Rejection {
	var list []*pb.Rejection
	processed := t.Processed
	for why := Suits + 1; why < reasons; why++ {
		if (why == OutdatedAgent || why == NoRouter || why == ClaimedAgent) && t.declined[why] == 0 {
			continue // Clients expect Marathon's list.
		}
		list = append(list, &pb.Rejection{Reason: descriptions[why].name, Declined: t.declined[why], Processed: processed})
		processed -= t.declined[why]
	}
	return list
}

// WorstAtVolumes returns the most frequent reason on the agent that has the volumes of a demand. resumes means that they have no names.
func (t *Tally) WorstAtVolumes(resumes bool) Reason {
	// Offers of other agents end with NoReservation, so all other reasons refer to the agent with the volumes.
	why := Suits
	for other := Suits + 1; other < reasons; other++ {
		// An instance that resumes stays on its agent, so the reasons for which other agents get no new one don't apply.
		ofPlacement := resumes && (other == UnfulfilledRole || other == UnfulfilledConstraint || other == NoRouter)
		if other != NoReservation && !ofPlacement && t.declined[other] > t.declined[why] {
			why = other
		}
	}
	return why
}

// LastReason returns why the last remembered offer of an agent was declined; Suits if there is none.
func (t *Tally) LastReason(agentID string) Reason {
	for _, unused := range t.last {
		if unused.offer.GetAgentId().GetValue() == agentID {
			return unused.why
		}
	}
	return Suits
}

// LastRoom is like LastReason, and also returns the free resources in that offer.
func (t *Tally) LastRoom(agentID string) (room resources.Resources, why Reason) {
	for _, unused := range t.last {
		if unused.offer.GetAgentId().GetValue() == agentID {
			return resources.New(unused.offer.GetResources()...).Unallocate().Filter(resources.NonRevocable).Filter(IsFree), unused.why
		}
	}
	return room, Suits
}

// AvoidsTooMany reports whether the unsuitable agents are too many to list.
func (t *Tally) AvoidsTooMany() bool { return len(t.unsuitable) == maxAvoided }

// Unsuitable returns the IDs of the agents on which more free resources wouldn't help. From the first call on, the tally remembers many
// of them. If it has omitted one since the last call, complete is false, and new offers must fill the gap.
func (t *Tally) Unsuitable() (agents []string, complete bool) {
	complete = !t.incomplete
	t.reclaims, t.incomplete = true, false
	return values.SortedKeys(t.unsuitable), complete
}
