package batch

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// gatheringTime is how long offers are kept for a gang or a starving job, because free resources can arrive in several events.
const gatheringTime = 300 * time.Millisecond

// Masters and agents keep the description of each task, so these are limited, in bytes: for the confined jobs of a role as for
// confined frameworks, and for the launches on an agent in one call.
const (
	maxRunning  = 64 << 20
	maxLaunched = 4 << 20
)

// weight estimates the memory for the tasks of an attempt. It allows about 10,000 small tasks within maxRunning.
func (j *job) weight() int { return j.taskWeight(0) + j.taskWeight(1)*int(j.spec().Tasks-1) }

func (j *job) taskWeight(rank int) int {
	if j.idles(rank) {
		return 6<<10 + j.bytes - len(j.spec().Script)
	}
	return 6<<10 + j.bytes
}

// room contains the offers from one agent during a turn.
type room struct {
	offers []*mesos.Offer
	left   resources.Resources
	tasks  []*mesos.TaskInfo
	weight int // of the tasks
}

func (r *room) agent() string { return r.offers[0].GetAgentId().GetValue() }
func (r *room) host() string  { return r.offers[0].GetHostname() }

// Offers implements framework.Scheduler.
func (q *queue) Offers(s *framework.Session, offers []*mesos.Offer) {
	var offered ordered.Map[string, *role]
	for _, offer := range offers {
		r := q.roles.Get(offer.GetAllocationInfo().GetRole())
		if r == nil {
			s.Decline(offer)
			continue
		}
		r.offers, r.sweepsWithoutOffer = append(r.offers, offer), 0
		offered.Set(r.name, r)
	}
	for r := range offered.Values() {
		q.place(s, r, true)
	}
	q.settle(s)
}

// Rescinded implements framework.Rescinding.
func (q *queue) Rescinded(_ *framework.Session, id *mesos.OfferID) {
	for r := range q.roles.Values() {
		r.offers = slices.DeleteFunc(r.offers, func(offer *mesos.Offer) bool { return offer.GetId().GetValue() == id.GetValue() })
	}
}

func roomsOf(offers []*mesos.Offer) (rooms []*room) {
	byAgent := map[string]*room{}
	for _, offer := range offers {
		r := byAgent[offer.GetAgentId().GetValue()]
		if r == nil {
			r = &room{}
			byAgent[offer.GetAgentId().GetValue()], rooms = r, append(rooms, r)
		}
		r.offers = append(r.offers, offer)
		// Reservations belong to the apps of the role.
		r.left = r.left.Add(resources.New(offer.GetResources()...).Filter(resources.Unreserved).Unallocate())
	}
	return rooms
}

// place starts items on the offers of a role. With mayGather, it stops at a job that may need further offers, and keeps the
// unused ones for a moment.
func (q *queue) place(s *framework.Session, r *role, mayGather bool) {
	rooms, gathers := roomsOf(r.offers), false
	lines := slices.SortedFunc(r.lines.Values(), compareLines)
	var started ordered.Map[shape, bool]
	for len(lines) > 0 && !gathers {
		l := lines[0]
		j, wasStarving := l.jobs[0], l.starving
		lines = lines[1:]
		if !q.startItems(s, j, rooms) {
			if l.shape.tasks > 1 && q.isNext(r) { // The gangs of two roles could each get half of the offers.
				l.markStarving(s)
			}
			gathers = mayGather && (wasStarving || l.shape.tasks > 1)
			continue
		}
		started.Set(l.shape, true)
		l.since, l.starving = now(s), wasStarving && q.isFarBehind(r, l.shape)
		if q.updateLine(s, j); len(l.jobs) > 0 {
			at, _ := slices.BinarySearchFunc(lines, l, compareLines)
			lines = slices.Insert(lines, at, l)
		}
	}
	for smaller := range started.All() {
		q.markOvertaken(s, r, smaller)
	}
	q.answerOffers(s, r, rooms, gathers)
}

func (q *queue) answerOffers(s *framework.Session, r *role, rooms []*room, gathers bool) {
	r.offers = nil
	for _, one := range rooms {
		if len(one.tasks) == 0 {
			r.offers = append(r.offers, one.offers...)
			continue
		}
		s.Accept(one.offers, 0, &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: one.tasks}})
	}
	switch {
	case !gathers:
		s.DeclineFor(q.config.Refuse, r.offers...)
		r.offers = nil
		q.gatherings.Drop(s, r.name)
	case !q.gatherings.Has(r.name):
		q.gatherings.Set(s, r.name, gatheringTime)
	}
}

// startItems starts as many items of a job as fit, and reports whether there was one.
func (q *queue) startItems(s *framework.Session, j *job, rooms []*room) (started bool) {
	if j.prefersNetwork() && !q.network.isKnown {
		return false
	}
	for j.canStart() && (!j.submission.Confined || q.running[j.role()]+j.weight() <= maxRunning) {
		var chosen []*room // by rank
		for len(rooms) > 0 && j.tasksIn(rooms[0]) == 0 {
			rooms = rooms[1:]
		}
		choice := hostChoice{hostRules: j.hosts}
		for i, missing := 0, int(j.spec().Tasks); missing > 0; i++ {
			if i == len(rooms) {
				return started
			}
			for range min(missing, choice.take(rooms[i].host(), j.tasksIn(rooms[i]))) {
				chosen, missing = append(chosen, rooms[i]), missing-1
			}
		}
		if j.spec().FirstOnly {
			slices.SortStableFunc(chosen, numberedFirst)
		}
		q.start(s, j, chosen)
		started = true
	}
	return started
}

// numberedFirst sorts names such as host2 before all others. In SLURM_NODELIST, MPICH silently skips any other name or address
// that precedes such a name.
func numberedFirst(a, b *room) int {
	order := func(r *room) int {
		name := r.host()
		if number := strings.TrimLeftFunc(name, unicode.IsLetter); number != name && number != "" && strings.TrimFunc(number, unicode.IsDigit) == "" {
			return 0
		}
		return 1
	}
	return order(a) - order(b)
}

func (j *job) tasksIn(r *room) int {
	if r.weight > maxLaunched {
		return 0
	}
	return j.tasksOn(r.agent(), r.host(), size{r.left.CPUs(), r.left.Mem(), r.left.GPUs()})
}

// start begins an attempt of a job's next item, with a task in each of the rooms.
func (q *queue) start(s *framework.Session, j *job, rooms []*room) {
	item, need := q.nextItem(j), j.need()
	item = &pb.Item{Index: item.Index, Attempts: item.Attempts + 1, Failures: item.Failures}
	j.items[item.Index], j.progress.Started = item, cmp.Or(j.progress.Started, now(s))
	for _, r := range rooms {
		item.Tasks = append(item.Tasks, &pb.Task{AgentId: r.agent(), Host: strings.ToValidUTF8(r.host(), "?")})
	}
	tasks := make([]*mesos.TaskInfo, len(rooms))
	for rank := range rooms {
		var err error
		hasNetwork := j.prefersNetwork() && q.network.agents[rooms[rank].agent()]
		tasks[rank], err = j.task(s.FrameworkID().GetValue(), item, rank, need, hasNetwork)
		if err != nil { // An upgrade has made the rules stricter.
			attempt{j, item.Index}.decide(pb.Outcome_ERROR, err.Error())
			q.setState(j, item, pb.State_FAILED)
			q.cancelRest(j, item.Message)
			return
		}
	}
	for rank, r := range rooms {
		r.left, r.tasks = r.left.Subtract(need), append(r.tasks, tasks[rank])
		r.weight += j.taskWeight(rank)
	}
	q.setState(j, item, pb.State_RUNNING)
	q.watch(s, attempt{j, item.Index})
}
