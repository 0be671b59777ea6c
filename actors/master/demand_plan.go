package master

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// amounts contains the quantities of the resources in amountNames. They can be negative.
type amounts [4]resources.Milli

var amountNames = []string{"cpus", "mem", "disk", "gpus"}

// amountsOf returns the sum of the resources that any role can use.
func amountsOf(list []*mesos.Resource) (sum amounts) {
	for _, r := range list {
		if i := slices.Index(amountNames, r.GetName()); i >= 0 && len(r.Reservations) == 0 && r.Revocable == nil {
			sum[i] += resources.FromFloat(r.GetScalar().GetValue())
		}
	}
	return sum
}

func (a amounts) plus(other amounts, times int) amounts {
	for i := range a {
		a[i] += other[i] * resources.Milli(times)
	}
	return a
}

// holds returns how often a need fits, up to a limit.
func (a amounts) holds(need amounts, limit int) int {
	for i := range a {
		if need[i] > 0 {
			limit = min(limit, int(max(a[i], 0)/need[i]))
		}
	}
	return limit
}

func (a amounts) covers(need amounts) bool { return a.holds(need, 1) == 1 }

// allowsTask reports whether there are both CPUs and memory.
func (a amounts) allowsTask() bool { return a[0] > 0 && a[1] > 0 }

// limit returns the part of a parcel that is within the amounts: the parcel itself if it is, and nil if no task could run on the part.
func (a amounts) limit(parcel *local.RoleResources) *local.RoleResources {
	if !a.allowsTask() {
		return nil
	} else if a.covers(amountsOf(parcel.GetResources())) {
		return parcel
	}
	limits := make([]resources.Quantity, len(a))
	for i, name := range amountNames {
		limits[i] = resources.Quantity{Name: name, Amount: a[i]}
	}
	all := resources.New(parcel.GetResources()...)
	counted := all.Filter(resources.Unreserved).Filter(resources.NonRevocable)
	part := all.Subtract(counted).Add(counted.ShrinkToLimits(resources.NewLimits(limits...)))
	return &local.RoleResources{AllocationInfo: parcel.AllocationInfo, Resources: part.Protos()}
}

// unusedAmounts returns what no task or executor uses.
func (a *agent) unusedAmounts() amounts {
	unused := amountsOf(a.publishedTotal())
	for _, e := range a.executors.All() {
		unused = unused.plus(amountsOf(e.info.GetResources()), -1)
	}
	for _, t := range a.tasks.list {
		if t.holdsResources() {
			unused = unused.plus(amountsOf(t.proto.Resources), -1)
		}
	}
	return unused
}

// roomPlan divides the agents among the demands during one review.
type roomPlan struct {
	m     *Master
	rooms []*room
	// used is the consumption of each top-level role, without preemptible tasks that are stopping.
	used map[string]amounts
	// spare is the sum of room.soon.
	spare amounts
	// victims contains those of all rooms.
	victims []*victim
	// stopping means that preemptible tasks are stopping, so that their quota isn't free yet.
	stopping bool
}

// room describes an active agent, without what earlier demands of the review have taken.
type room struct {
	agent *agent
	// free is unused now, soon after the preemptible tasks that are stopping, and eventually after all preemptible tasks.
	free, soon, eventually amounts
	victims                []*victim
}

// victim is a preemptible task, or a gang of them.
type victim struct {
	tasks []*task
	rooms []*room   // of each task
	sizes []amounts // of each task
	role  string    // top-level
	size  amounts
	age   time.Duration
	// stopped means that this review has chosen it.
	stopped bool
}

// newRoomPlan returns a plan without rooms if no framework is preemptible.
func (m *Master) newRoomPlan(now time.Time) *roomPlan {
	p := &roomPlan{m: m, used: map[string]amounts{}}
	if !slices.ContainsFunc(slices.Collect(m.frameworks.Values()), (*framework).isPreemptible) {
		return p
	}
	gangs := map[taskKey]*victim{}
	for a := range m.agents.All() {
		total := amountsOf(a.publishedTotal())
		r := &room{agent: a, free: total, soon: total, eventually: total}
		for _, e := range a.executors.All() {
			p.count(r, e.info.GetResources(), false, false)
		}
		for _, t := range a.tasks.list {
			if !t.holdsResources() {
				continue
			}
			// A framework can have members of sets from before it became preemptible. The limits of their sets still apply.
			preemptible := t.framework.isPreemptible() && t.member == nil
			stopping := preemptible && t.stopsSoon()
			if p.count(r, t.proto.Resources, preemptible, stopping); preemptible && !stopping {
				r.addVictim(t, gangs, now)
			}
		}
		if a.active() {
			p.rooms, p.spare = append(p.rooms, r), p.spare.plus(r.soon, 1)
			p.victims = append(p.victims, r.victims...)
		}
	}
	return p
}

func (p *roomPlan) count(r *room, list []*mesos.Resource, preemptible, stopping bool) {
	size, role := amountsOf(list), topRoleOf(list)
	r.free, p.stopping = r.free.plus(size, -1), p.stopping || stopping
	if !stopping {
		r.soon, p.used[role] = r.soon.plus(size, -1), p.used[role].plus(size, 1)
	}
	if !preemptible {
		r.eventually = r.eventually.plus(size, -1)
	}
}

func topRoleOf(list []*mesos.Resource) string {
	if len(list) == 0 {
		return ""
	}
	return topLevelOf(list[0].GetAllocationInfo().GetRole())
}

func (r *room) addVictim(t *task, gangs map[taskKey]*victim, now time.Time) {
	key := taskKey{t.framework.id, demands.Label(t.proto.Labels, demands.GangLabel)}
	v := gangs[key]
	if v == nil {
		v = &victim{role: topRoleOf(t.proto.Resources), age: max(0, now.Sub(time.Unix(0, t.launched)))}
		if key.task != "" {
			gangs[key] = v
		}
	}
	if len(v.rooms) == 0 || v.rooms[len(v.rooms)-1] != r {
		r.victims = append(r.victims, v)
	}
	size := amountsOf(t.proto.Resources)
	v.tasks, v.rooms, v.sizes, v.size = append(v.tasks, t), append(v.rooms, r), append(v.sizes, size), v.size.plus(size, 1)
}

// preemptibleOf returns the size of the preemptible tasks of a top-level role that aren't stopping.
func (r *room) preemptibleOf(role string) (size amounts) {
	for _, v := range r.victims {
		if v.role == role && !v.stopped {
			size = size.plus(v.sizeIn(r), 1)
		}
	}
	return size
}

// roomsFor returns the rooms in which a task of a demand could run. Those that it already has come first.
func (p *roomPlan) roomsFor(d *demand, need amounts) (kept, others []*room) {
	skipsGPUs := !p.m.frameworks.Get(d.framework).info.Can(mesos.FrameworkInfo_Capability_GPU_RESOURCES)
	for _, r := range p.rooms {
		_, avoided := slices.BinarySearch(d.Avoid, r.agent.id)
		switch _, isKept := slices.BinarySearch(d.agents, r.agent.id); {
		case avoided, d.unsuitable[r.agent.id] > p.m.demands.clock, !r.eventually.covers(need), skipsGPUs && r.agent.usableTotal().GPUs() > 0:
		case isKept:
			kept = append(kept, r)
		default:
			others = append(others, r)
		}
	}
	return kept, others
}

// unlimited is larger than any cluster, and leaves room for sums.
const unlimited resources.Milli = 1 << 60

// belowLimit returns what the quota of a top-level role still allows.
func (p *roomPlan) belowLimit(role string) (left amounts) {
	for i, name := range amountNames {
		left[i] = unlimited
		if limit := p.m.demands.quotaOf(role).GetLimits()[name]; limit != nil {
			left[i] = resources.FromFloat(limit.GetValue()) - p.used[role][i]
		}
	}
	return left
}

// aboveHeadroom returns the spare resources that the guarantees of other roles don't need.
func (p *roomPlan) aboveHeadroom(role string) amounts {
	left := amounts{unlimited, unlimited, unlimited, unlimited}
	for _, quota := range p.m.demands.quotas {
		for i, name := range amountNames {
			if unmet := resources.FromFloat(quota.Guarantees[name].GetValue()) - p.used[quota.GetRole()][i]; unmet > 0 && quota.GetRole() != role {
				left[i] = min(left[i], p.spare[i]) - unmet
			}
		}
	}
	return left
}

// collectRoom returns the sorted IDs of agents that have room for all tasks of a queued demand when their preemptible tasks have
// ended; nil if there are too few.
func (p *roomPlan) collectRoom(d *demand) (agents []string, ready bool) {
	need, perAgent := amountsOf(d.Resources.Protos()), d.Tasks
	if d.Spread {
		perAgent = 1
	}
	kept, others := p.roomsFor(d, need)
	// Rooms in which other roles can make way come first, because a role's share doesn't grow by the room of its own tasks.
	gain := map[*room]int{}
	for _, r := range others {
		gain[r] = r.eventually.plus(r.preemptibleOf(topLevelOf(d.Role)), -1).holds(need, 1)
	}
	slices.SortStableFunc(others, func(a, b *room) int { return cmp.Or(gain[b]-gain[a], cmp.Compare(b.soon[0], a.soon[0])) })
	rooms := append(kept, others...)
	// Free room is better than the room for which the demand has waited.
	for _, ready = range []bool{true, false} {
		missing := d.Tasks
		agents = nil
		for _, r := range rooms {
			available := r.eventually
			if ready {
				available = r.free
			}
			for range available.holds(need, min(missing, perAgent)) {
				agents, missing = append(agents, r.agent.id), missing-1
			}
		}
		if missing == 0 {
			slices.Sort(agents)
			return p.withinQuota(d, need, agents, ready)
		}
	}
	return nil, false
}

// withinQuota adapts the result of collectRoom to the limit of the demand's role. While the role's own preemptible tasks use the
// quota, the demand collects quota instead of agents.
func (p *roomPlan) withinQuota(d *demand, need amounts, agents []string, ready bool) ([]string, bool) {
	role := topLevelOf(d.Role)
	left := p.belowLimit(role)
	if left.holds(need, d.Tasks) == d.Tasks {
		return agents, ready
	}
	for _, r := range p.rooms {
		left = left.plus(r.preemptibleOf(role), 1)
	}
	if left.holds(need, d.Tasks) == d.Tasks {
		d.overLimit, p.m.demands.keptRoles[role] = true, true
	}
	return nil, false
}
