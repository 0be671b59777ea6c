package definition

import pb "github.com/troupe-project/troupe/messages/marathon"

// On Troupe's routes, the default upgradeStrategy has a safer meaning than on Marathon's. The definition stays the same, so the route
// causes no difference and no restart. The app's record says which meaning applies.

// HasTroupeDefaults reports whether the new configuration of an app gets Troupe's meaning of the default strategy. An app that writes to a
// hostPath keeps it on any route.
func (c Change) HasTroupeDefaults(record *pb.AppRecord) bool {
	return c.ByOperation || record.GetByOperation() && WritesHostPath(c.After)
}

func hasDefaultCapacities(a *pb.App) bool {
	strategy := a.GetUpgradeStrategy()
	return strategy.GetMinimumHealthCapacity() == 1 && strategy.GetMaximumOverCapacity() == 1
}

// OverCapacity returns the share of additional instances that an update to a definition may start. Two copies of a database would destroy
// its files, so Troupe's default is none for an app that writes to a hostPath.
func OverCapacity(a *pb.App, troupeDefaults bool) float64 {
	mayOverlap := WritesHostPath(a) && !IsPod(a) && !a.GetEveryAgent() && !HasMembers(a)
	if Exclusive(a) || troupeDefaults && hasDefaultCapacities(a) && mayOverlap {
		return 0
	}
	return a.GetUpgradeStrategy().GetMaximumOverCapacity()
}

// Troupe's default for maximumStarts is minimumStarts, or a number that replaces the instances in startRounds.
const minimumStarts, startRounds = 5, 20

// MaximumStarts returns how many instances an update to a definition may start at the same time; 0 if there is no limit.
func MaximumStarts(a *pb.App, troupeDefaults bool) int {
	if limit := a.GetUpgradeStrategy().GetMaximumStarts(); limit > 0 || !troupeDefaults || !hasDefaultCapacities(a) {
		return int(limit)
	}
	return max(minimumStarts, int(a.GetInstances())/startRounds)
}
