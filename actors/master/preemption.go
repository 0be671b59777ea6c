package master

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
)

// This file chooses the tasks that are stopped for a demand.

const (
	maxPreemptionGrace = 30 * time.Second
	// A patient demand waits for patience before it stops tasks that are older than longWork.
	patience = 5 * time.Minute
	longWork = time.Hour
	// maxPlannedTasks is the number of a demand's tasks for which room is made at a time.
	maxPlannedTasks = 32
)

// stopsSoon reports whether a task is being killed, and has no more time than a preempted one.
func (t *task) stopsSoon() bool {
	policy, killed := t.agent.killed[t]
	return (killed || t.proto.GetState() == mesos.TaskState_TASK_KILLING) && !exceedsPreemptionGrace(cmp.Or(policy, t.proto.KillPolicy))
}

func exceedsPreemptionGrace(policy *mesos.KillPolicy) bool {
	return policy.GetGracePeriod().GetNanoseconds() > int64(maxPreemptionGrace)
}

// work returns the processor time that is lost with the victim. It is positive, so that fewer victims are better.
func (v *victim) work() float64 { return (v.age + time.Second).Seconds() * max(v.size[0], 1).Float() }

func (v *victim) sizeIn(r *room) (size amounts) {
	for i, t := range v.tasks {
		if v.rooms[i] == r {
			size = size.plus(amountsOf(t.proto.Resources), 1)
		}
	}
	return size
}

// makeRoom returns the sorted IDs of the agents for as many tasks of a demand as possible, and whether their room is free.
func (p *roomPlan) makeRoom(ctx actors.Context, d *demand, mayStop bool) (agents []string, ready bool) {
	need, role := amountsOf(d.Resources.Protos()), topLevelOf(d.Role)
	rooms, others := p.roomsFor(d, need)
	rooms, ready = append(rooms, others...), true
	for range min(d.Tasks, maxPlannedTasks) {
		r, victims := p.cheapestRoom(d, need, rooms)
		if r == nil || len(victims) > 0 && !mayStop {
			break
		}
		d.overLimit = d.overLimit || !p.belowLimit(role).covers(need)
		d.overHeadroom = d.overHeadroom || !p.aboveHeadroom(role).covers(need)
		for _, v := range victims {
			p.preempt(ctx, v, d)
		}
		agents, ready = append(agents, r.agent.id), ready && r.free == r.soon
		r.free, r.soon, r.eventually = r.free.plus(need, -1), r.soon.plus(need, -1), r.eventually.plus(need, -1)
		p.used[role], p.spare = p.used[role].plus(need, 1), p.spare.plus(need, -1)
		if d.Spread {
			rooms = slices.DeleteFunc(rooms, func(other *room) bool { return other == r })
		}
	}
	slices.Sort(agents)
	return agents, ready
}

// cheapestRoom returns the room in which one task costs the least work; nil if there is none.
func (p *roomPlan) cheapestRoom(d *demand, need amounts, rooms []*room) (best *room, victims []*victim) {
	role, least := topLevelOf(d.Role), 0.0
	limit, headroom := p.belowLimit(role), p.aboveHeadroom(role)
	for _, r := range rooms {
		chosen, possible := p.chooseVictims(d, r, shortage{need.plus(r.soon, -1), need.plus(limit, -1), need.plus(headroom, -1)}, need)
		if possible && len(chosen) == 0 {
			return r, nil
		}
		work := 0.0
		for _, v := range chosen {
			work += v.work()
		}
		if possible && (best == nil || work < least) {
			best, victims, least = r, chosen, work
		}
	}
	return best, victims
}

// shortage is what a task lacks on an agent, below the limit of its role, and next to the guarantees of other roles.
type shortage struct{ room, limit, headroom amounts }

// without returns the shortage after a victim has stopped, or with -1 after it was spared.
func (s shortage) without(v *victim, r *room, role string, times int) shortage {
	s.room, s.headroom = s.room.plus(v.sizeIn(r), -times), s.headroom.plus(v.size, -times)
	if v.role == role {
		s.limit = s.limit.plus(v.size, -times)
	}
	return s
}

func (s shortage) blocks(need amounts) bool {
	for i := range need {
		if need[i] > 0 && max(s.room[i], s.limit[i], s.headroom[i]) > 0 {
			return true
		}
	}
	return false
}

// chooseVictims takes the victims with the least work until the shortage ends, and then spares those that aren't needed.
func (p *roomPlan) chooseVictims(d *demand, r *room, lacking shortage, need amounts) (chosen []*victim, possible bool) {
	role, waits := topLevelOf(d.Role), d.Patient && p.m.demands.clock-d.since < patience
	slices.SortStableFunc(r.victims, func(a, b *victim) int { return cmp.Compare(a.work(), b.work()) })
	for _, v := range r.victims {
		if !lacking.blocks(need) {
			break
		}
		if v.stopped || waits && v.age > longWork || v.role != role && p.isGuaranteed(v, chosen) {
			continue
		}
		chosen, lacking = append(chosen, v), lacking.without(v, r, role, 1)
	}
	if lacking.blocks(need) {
		return nil, false
	}
	for i := len(chosen) - 1; i >= 0; i-- {
		if spared := lacking.without(chosen[i], r, role, -1); !spared.blocks(need) {
			chosen, lacking = slices.Delete(chosen, i, i+1), spared
		}
	}
	return chosen, true
}

// isGuaranteed reports whether a victim is within the guarantee of its role: no guaranteed resource that it uses would still be
// used in full without it and the chosen ones.
func (p *roomPlan) isGuaranteed(v *victim, chosen []*victim) (guaranteed bool) {
	left := p.used[v.role].plus(v.size, -1)
	for _, other := range chosen {
		if other.role == v.role {
			left = left.plus(other.size, -1)
		}
	}
	for i, name := range amountNames {
		if guarantee := resources.FromFloat(p.m.quotaOf(v.role).GetGuarantees()[name].GetValue()); guarantee > 0 && v.size[i] > 0 {
			if left[i] >= guarantee {
				return false
			}
			guaranteed = true
		}
	}
	return guaranteed
}

func (p *roomPlan) preempt(ctx actors.Context, v *victim, d *demand) {
	v.stopped, p.used[v.role], p.spare = true, p.used[v.role].plus(v.size, -1), p.spare.plus(v.size, 1)
	for i, t := range v.tasks {
		v.rooms[i].soon = v.rooms[i].soon.plus(amountsOf(t.proto.Resources), 1)
		kill := &schedulerv1.Call_Kill{TaskId: t.proto.TaskId}
		if exceedsPreemptionGrace(t.proto.KillPolicy) {
			kill.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(maxPreemptionGrace))}}
		}
		ctx.Log().Info().Str("framework", t.framework.id).Str("task", t.id()).Str("for", d.Name).Msg("preempting a task")
		p.m.kill(ctx, t.framework, kill)
	}
}
