package marathon

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// balance launches or kills instances of an app to reach its target state.
func (m *Marathon) balance(s *framework.Session, a *app) {
	m.notifySharers(a)
	a.followMembers()
	m.adoptRollout(a)
	if a.leaving != nil {
		a.updateLeaving()
	}
	if a.record.Rebalancing != nil {
		m.continueRebalancing(s, a)
	}
	if a.record.GetDeleted() {
		m.withdraw(&a.canaries)
		m.queueFormer(s, a, nil)
		m.stopRunsOf(s, a)
		m.stopPulls(s, a)
		for _, i := range slices.Clone(a.instances) {
			if i.record.GetSuspended() {
				m.drop(s, a, i)
				continue
			}
			m.handleUnreachable(s, a, i) // Instances that can't be killed don't block the others.
		}
		if len(a.instances) == 0 {
			m.remove(s, a)
			return
		}
	}
	m.forgetFailures(a)
	if a.hasCanaries {
		m.fillCanarySlots(s, a)
	}
	var launch int
	if a.set != nil {
		launch = m.balanceMembers(s, a)
	} else {
		launch = max(0, m.balanceInstances(s, a)-int(a.record.GetAbandoned()))
	}
	if launch > 0 && m.portTaker(a, a.current()) != "" { // It continues at its own step, without the port.
		launch = 0
	}
	if launch > 0 && m.awaitNetwork(a, a.current()) {
		launch = 0
	}
	a.queue.want(s, launch)
	a.vacant = a.vacant[:min(len(a.vacant), launch)]
	m.queued.Set(a.id(), true)
}

// balanceInstances kills those of an app's regular instances that should stop now, and returns how many of the target to launch.
func (m *Marathon) balanceInstances(s *framework.Session, a *app) int {
	described := m.describe(a)
	if a.coverage != nil {
		described.Names, described.Chosen = m.coverAgents(s, a)
	}
	plan, hasAdvanced := m.nextPlan(a, described), false
	if a.coverage != nil { // They could not be replaced.
		plan.Replace = slices.DeleteFunc(plan.Replace, func(i *instance) bool { return m.isDeactivated(i.slot()) })
	}
	for _, i := range m.awaitPulls(s, a, slices.Concat(plan.Stop, plan.Replace)) {
		if slices.Contains(plan.Replace, i) {
			hasAdvanced = m.replace(s, i) || hasAdvanced
		} else {
			m.decommission(s, i)
		}
	}
	if hasAdvanced {
		return m.balanceInstances(s, a)
	}
	if launch := m.queueFormer(s, a, plan.Launch); !m.yieldRoom(s, a) {
		return launch
	}
	return 0
}

// nextPlan advances the empty slots whose turn it is, and returns what to launch and stop then. An empty slot whose version may not be
// launched doesn't wait for its turn. It stays empty if the rollout has failed.
func (m *Marathon) nextPlan(a *app, described rolloutApp) rolloutPlan {
	m.observe(a, described)
	for {
		plan, hasAdvanced := rollout.Next(a.record.Rollout, described), false
		plan.Launch = slices.DeleteFunc(plan.Launch, func(launch rollout.Launch) bool {
			isBarred := launch.Version != a.record.GetRunning() && !m.mayLaunch(a, a.at(launch.Version))
			if isBarred && len(plan.Advance) == 0 {
				plan.Advance = []rollout.Advanced{{Slot: launch.Slot, Configuration: definition.ConfigurationOf(a.at(launch.Version))}}
			}
			return isBarred
		})
		for _, event := range plan.Advance {
			hasAdvanced = m.handle(a, event) || hasAdvanced
		}
		if !hasAdvanced {
			spareHealthy(&plan, described.Instances)
			return plan
		}
	}
}

// active returns the instances that count: all except those that have been replaced and those that wait for their next
// task.
func active(instances []*instance) []*instance {
	return slices.DeleteFunc(slices.Clone(instances), (*instance).isInactive)
}

func (i *instance) isInactive() bool { return i.record.GetInactive() || i.awaitsVolumes() }

// strategy implements rollout.Strategy with the upgradeStrategy and the killSelection of an app.
type strategy struct {
	app    *app
	target *pb.App
}

func (s strategy) Limits(version string, wanted int) rollout.Limits {
	return limitsOf(s.app.at(version), wanted, s.app.record.GetByOperation())
}

func limitsOf(def *pb.App, wanted int, byOperation bool) rollout.Limits {
	over := definition.OverCapacity(def, byOperation)
	minimum := int(math.Ceil(float64(wanted) * def.GetUpgradeStrategy().GetMinimumHealthCapacity()))
	maximum := int(math.Floor(float64(wanted) * (1 + over)))
	switch { // Otherwise no instance could ever be replaced.
	case maximum > minimum:
	case definition.Resident(def), definition.Exclusive(def), over == 0 && definition.WritesHostPath(def):
		minimum = maximum - 1 // The next task needs the volumes of the previous one.
	default:
		maximum = minimum + 1
	}
	return rollout.Limits{Minimum: minimum, Maximum: maximum, Strict: over == 0, Starts: definition.MaximumStarts(def, byOperation)}
}

func (s strategy) Sort(instances []*instance) { sortByKillOrder(instances, s.target) }

func (s strategy) Split(instances []*instance, wanted int) (surplus, kept []*instance) {
	if len(instances) > wanted {
		s.Sort(instances)
	}
	for len(instances) > wanted {
		n := nextToKill(instances, s.target)
		surplus = append(surplus, instances[n])
		instances = slices.Delete(instances, n, n+1)
	}
	return surplus, instances
}

// sortByKillOrder sorts instances by the order in which they can be killed: first those that are not running, then
// unhealthy ones, then by the app's killSelection.
func sortByKillOrder(instances []*instance, of *pb.App) {
	rank := func(i *instance) int {
		switch {
		case i.state == mesos.TaskState_TASK_UNREACHABLE:
			return 0
		case !i.runs():
			return 1
		case !i.ready():
			return 2
		}
		return 3
	}
	slices.SortStableFunc(instances, func(a, b *instance) int {
		age := cmp.Compare(a.born(), b.born())
		if of.GetKillSelection() != definition.OldestFirst {
			age = -age
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), age)
	})
}

// nextToKill selects the next instance to kill from the sorted list. Among the ready ones, it keeps the rest
// distributed as evenly as a GROUP_BY constraint of the app requires.
func nextToKill(instances []*instance, of *pb.App) int {
	if !instances[0].ready() {
		return 0
	}
	for _, c := range definition.ConstraintsOf(of) {
		if c.Operator != "GROUP_BY" {
			continue
		}
		counts, most := map[string]int{}, 0
		for _, i := range instances {
			value, _ := i.agent.Get(c.Field)
			counts[value]++
			most = max(most, counts[value])
		}
		return slices.IndexFunc(instances, func(i *instance) bool {
			value, _ := i.agent.Get(c.Field)
			return counts[value] == most
		})
	}
	return 0
}
