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
	for i := range v.tasks {
		if v.rooms[i] == r {
			size = size.plus(v.sizes[i], 1)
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
		agents, ready = append(agents, r.agent.id), ready && r.free == r.soon && !(p.stopping && (d.overLimit || d.overHeadroom))
		r.free, r.soon, r.eventually = r.free.plus(need, -1), r.soon.plus(need, -1), r.eventually.plus(need, -1)
		p.used[role], p.spare = p.used[role].plus(need, 1), p.spare.plus(need, -1)
		if d.Spread {
			rooms = slices.DeleteFunc(rooms, func(other *room) bool { return other == r })
		}
	}
	slices.Sort(agents)
	return agents, ready
}

// The least work is a knapsack problem, so two greedy orders are tried. The first suits small needs, and the second large ones.
func byWork(a, b *victim) int { return cmp.Compare(a.work(), b.work()) }
func byAge(a, b *victim) int  { return cmp.Compare(a.age, b.age) }

// cheapestRoom returns the room in which one task costs the least work; nil if there is none. It leaves the plan unchanged.
func (p *roomPlan) cheapestRoom(d *demand, need amounts, rooms []*room) (best *room, victims []*victim) {
	role, least := topLevelOf(d.Role), 0.0
	hasQuota := func() bool { return p.belowLimit(role).covers(need) && p.aboveHeadroom(role).covers(need) }
	var forQuota []*victim // They can be on any agent.
	if len(rooms) > 0 && !hasQuota() {
		slices.SortStableFunc(p.victims, byWork)
		if forQuota = p.chooseVictims(d, nil, p.victims, hasQuota); forQuota == nil {
			return nil, nil
		}
	}
	for _, r := range rooms {
		fits := func() bool { return r.soon.covers(need) && hasQuota() }
		if fits() {
			return r, nil
		}
		for _, order := range []func(a, b *victim) int{byWork, byAge} {
			slices.SortStableFunc(r.victims, order)
			chosen, work := p.chooseVictims(d, forQuota, r.victims, fits), 0.0
			for _, v := range chosen {
				work += v.work()
			}
			if chosen != nil && (best == nil || work < least) {
				best, victims, least = r, chosen, work
			}
		}
	}
	return best, victims
}

// chooseVictims adds candidates to the first victims until they are enough, and then spares those that aren't needed. It returns nil
// if all are too few, and leaves the plan unchanged.
func (p *roomPlan) chooseVictims(d *demand, first, candidates []*victim, enough func() bool) []*victim {
	role, waits := topLevelOf(d.Role), d.Patient && p.m.demands.clock-d.since < patience
	chosen := slices.Clone(first)
	p.setStopped(true, chosen...)
	defer func() { p.setStopped(false, chosen...) }()
	for ; !enough(); candidates = candidates[1:] {
		if len(candidates) == 0 {
			return nil
		}
		if v := candidates[0]; !v.stopped && !(waits && v.age > longWork) && (v.role == role || !p.isGuaranteed(v)) {
			p.setStopped(true, v)
			chosen = append(chosen, v)
		}
	}
	for i := len(chosen) - 1; i >= 0; i-- {
		if p.setStopped(false, chosen[i]); enough() {
			chosen = slices.Delete(chosen, i, i+1)
		} else {
			p.setStopped(true, chosen[i])
		}
	}
	return chosen
}

// setStopped adds the resources of running victims to the plan, or takes those of stopped ones back.
func (p *roomPlan) setStopped(stopped bool, victims ...*victim) {
	sign := -1
	if stopped {
		sign = 1
	}
	for _, v := range victims {
		v.stopped, p.used[v.role], p.spare = stopped, p.used[v.role].plus(v.size, -sign), p.spare.plus(v.size, sign)
		for i, r := range v.rooms {
			r.soon = r.soon.plus(v.sizes[i], sign)
		}
	}
}

// isGuaranteed reports whether a victim uses guaranteed resources, and its role exceeds none of these guarantees.
func (p *roomPlan) isGuaranteed(v *victim) (guaranteed bool) {
	for i, name := range amountNames {
		if guarantee := resources.FromFloat(p.m.demands.quotaOf(v.role).GetGuarantees()[name].GetValue()); guarantee > 0 && v.size[i] > 0 {
			if p.used[v.role][i] > guarantee {
				return false
			}
			guaranteed = true
		}
	}
	return guaranteed
}

func (p *roomPlan) preempt(ctx actors.Context, v *victim, d *demand) {
	p.setStopped(true, v)
	p.stopping = true
	for _, t := range v.tasks {
		kill := &schedulerv1.Call_Kill{TaskId: t.proto.TaskId}
		if exceedsPreemptionGrace(t.proto.KillPolicy) {
			kill.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(maxPreemptionGrace))}}
		}
		ctx.Log().Info().Str("framework", t.framework.id).Str("task", t.id()).Str("for", d.Name).Msg("preempting a task")
		p.m.kill(ctx, t.framework, kill)
	}
}
