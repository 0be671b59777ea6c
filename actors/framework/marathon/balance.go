package marathon

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// balance launches or kills instances of an app to reach its target state.
func (m *Marathon) balance(s *framework.Session, a *app) {
	m.notifySharers(a)
	if a.leaving != nil {
		a.updateLeaving()
	}
	if a.record.Rebalancing != nil {
		m.continueRebalancing(s, a)
	}
	if a.record.GetDeleted() {
		m.withdraw(&a.canaries)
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
	regular := a.instances
	if a.hasCanaries {
		regular = m.balanceCanaries(s, a)
	}
	var launch int
	if a.followMembers(); a.set != nil {
		launch = m.balanceMembers(s, a)
	} else {
		launch = m.balanceInstances(s, a, regular)
	}
	if launch > 0 && m.portTaker(a, a.current()) != "" { // It continues at its own step, without the port.
		launch = 0
	}
	if launch > 0 && m.awaitNetwork(a) {
		launch = 0
	}
	a.queue.want(s, launch)
	a.vacant = a.vacant[:min(len(a.vacant), launch)]
	m.queued.Set(a.id(), true)
}

// balanceInstances kills those of an app's regular instances that should stop now, and returns the number to launch.
func (m *Marathon) balanceInstances(s *framework.Session, a *app, regular []*instance) int {
	launch, kill := compare(a.target(), regular, m.isDeploying(a.id()))
	if a.coverage != nil {
		launch, kill = m.coverAgents(s, a)
	}
	for _, i := range m.awaitPulls(s, a, kill) {
		m.decommission(s, i)
	}
	return launch
}

// active returns the instances that count: all except those that have been replaced and those that wait for their next
// task.
func active(instances []*instance) []*instance {
	return slices.DeleteFunc(slices.Clone(instances), (*instance).isInactive)
}

func (i *instance) isInactive() bool { return i.record.GetInactive() || i.awaitsVolumes() }

// compare returns how many instances to launch now, and which ones to kill, to reach the target state of an app. While a
// deployment replaces instances with an outdated configuration, it keeps the minimum healthy capacity and the maximum
// capacity of the app's upgradeStrategy. Without a deployment, outdated instances keep running, for example after a
// deployment was canceled. Leaving instances are always replaced, within the same limits.
func compare(current *pb.App, instances []*instance, replace bool) (launch int, kill []*instance) {
	wanted, strategy := int(current.GetInstances()), current.GetUpgradeStrategy()
	if definition.Exclusive(current) {
		strategy = &pb.UpgradeStrategy{MinimumHealthCapacity: strategy.MinimumHealthCapacity, MaximumOverCapacity: new(0.0)}
	}
	minimum := int(math.Ceil(float64(wanted) * strategy.GetMinimumHealthCapacity()))
	maximum := int(math.Floor(float64(wanted) * (1 + strategy.GetMaximumOverCapacity())))
	switch { // Otherwise no instance could ever be replaced.
	case maximum > minimum:
	case definition.Resident(current), definition.Exclusive(current):
		minimum = maximum - 1 // The next task needs the volumes of the previous one.
	default:
		maximum = minimum + 1
	}

	var stale, fresh []*instance
	ready, bounded := 0, strategy.GetMaximumOverCapacity() == 0
	for _, i := range instances {
		replaced := replace && i.stale(current) || i.record.GetLeaving() != nil
		// This also applies while the last replaced instance is terminating, since it still uses resources.
		bounded = bounded || replaced
		switch {
		// An outdated instance must not count again if its agent returns after the deployment.
		case i.record.GetKilling() && !i.record.GetRestarts(), i.record.GetInactive() && !replaced, i.awaitsVolumes():
			continue
		case replaced:
			stale = append(stale, i)
		default:
			fresh = append(fresh, i)
		}
		if i.ready() {
			ready++
		}
	}
	sortByKillOrder(stale, current)
	surplus, fresh := splitSurplus(fresh, wanted, current)
	expend := func(i *instance) {
		kill = append(kill, i)
		if i.ready() {
			ready--
		}
	}
	for _, i := range surplus {
		expend(i)
	}
	for _, i := range stale {
		if !i.ready() || ready > minimum {
			expend(i)
		}
	}
	launch = max(0, wanted-len(fresh))
	if bounded {
		launch = min(launch, max(0, maximum-len(active(instances))))
	}
	return launch, kill
}

// splitSurplus returns the instances that are killed to leave the wanted number, and the others. It modifies the list.
func splitSurplus(instances []*instance, wanted int, of *pb.App) (surplus, kept []*instance) {
	if len(instances) > wanted {
		sortByKillOrder(instances, of)
	}
	for len(instances) > wanted {
		n := nextToKill(instances, of)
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
