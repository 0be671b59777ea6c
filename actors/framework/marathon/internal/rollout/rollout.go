// Package rollout decides how the instances of an app get from its stable version to its target. The state is a RolloutRecord, which
// Marathon stores with the app. Only Handle changes it, and Next says what to launch and stop:
//
//	rollout.Handle(state, rollout.Observed[*instance]{App: app})
//	plan := rollout.Next(state, app)
//
// A slot is the place of one instance. Members and the agents of everyAgent are slots with names; other slots are only counted. A slot is
// held while it has a former version, and has advanced when it has the target. These rules apply:
//
//   - A slot keeps its version until the rollout advances it, also while it has no instance.
//   - If the new instance starts first, the slot advances when that instance is ready. Otherwise, it advances when the old one stops. It
//     never returns by itself, because the target may have changed its files.
//   - A failed rollout advances no slot, and added slots get the stable version. It continues when one more instance of the target is
//     ready, or when the target works on all the hosts that are left.
//   - A slot is broken if it has had no ready instance since the rollout began. It doesn't wait for its turn, because the update may be
//     its repair.
//   - A smaller size drops the counted slots without a ready instance first, and advances none; see Begun.
//
// An eager rollout holds no slots, as in the original Marathon. Old instances stop in the same order, but each new task has the target.
package rollout

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	// Format is the number of the format of stored rollouts.
	Format = 1
	// Tolerated is the number of consecutive failures after which a rollout has failed.
	Tolerated = 3
)

// Instance is an instance of an app.
type Instance interface{ Facts() Facts }

// Facts describe an instance.
type Facts struct {
	// Slot is empty if the slots are counted.
	Slot, Version, Configuration string
	Running, Ready               bool
	Unreachable                  bool
	// Stopping means that it ends permanently. Leaving means that it must be replaced, whatever its configuration.
	Stopping, Leaving bool
	// Inactive means that it has been unreachable for too long. Suspended means that only its volumes are left.
	Inactive, Suspended bool
}

func (f Facts) isActive() bool { return !f.Inactive && !f.Suspended }

// isUnready reports whether an instance has a task that isn't ready, on a host that can report its progress.
func isUnready[I Instance](i I) bool {
	f := i.Facts()
	return f.isActive() && !f.Ready && !f.Unreachable
}

// App describes an app at one moment.
type App[I Instance] struct {
	// Instances contains either the regular instances or the canaries, whose slots are planned without a state.
	Instances []I
	// Wanted is the number of instances that should run. Finished counts the others, which have done their work.
	Wanted, Finished int
	// Deploying means that a deployment is updating the app. Pulling means that it waits for the target's images.
	Deploying, Pulling bool

	// Named means that the slots have names, and Names lists those that should have an instance.
	Named bool
	Names []string
	// Elastic means that Names lacks the slots whose hosts are down.
	Elastic bool
	// Chosen contains the names of the slots whose turn it is.
	Chosen []string

	// Strategy is for counted slots.
	Strategy Strategy[I]
}

// Strategy contains the rules of a rolling update.
type Strategy[I Instance] interface {
	// Limits returns the capacity for a number of instances of a version.
	Limits(version string, wanted int) Limits
	// Sort orders instances so that the first one is the first to stop.
	Sort(instances []I)
	// Split returns the instances that stop to leave the wanted number, and the others. It may modify the list.
	Split(instances []I, wanted int) (surplus, kept []I)
}

// Limits is the capacity of an app while instances are replaced.
type Limits struct {
	// At least Minimum instances stay ready, and at most Maximum exist.
	Minimum, Maximum int
	// Strict means that Maximum also applies at other times.
	Strict bool
	// Starts limits the new instances that aren't ready yet; 0 means no limit.
	Starts int
}

// IsFrozen reports whether a failure keeps the slots from advancing. A missing image doesn't, because the pull itself holds them back.
func IsFrozen(r *pb.RolloutRecord) bool {
	return r.GetPhase() == pb.RolloutRecord_FAILED && r.Reason != pb.RolloutRecord_NO_IMAGE && !r.Eager
}

// IsInterrupted reports whether scaling has left the target without a slot. Only Resumed continues such an update.
func IsInterrupted(r *pb.RolloutRecord) bool {
	return r.GetReason() == pb.RolloutRecord_SCALED_DOWN && Count(r.Held) >= int(r.Size)
}

// IsUndecided reports whether a deployment that only scales an app must also await its update, which couldn't time out without one. An
// eager rollout isn't awaited, as in the original Marathon.
func IsUndecided(r *pb.RolloutRecord) bool {
	return r.GetPhase() == pb.RolloutRecord_PROGRESSING && !r.Eager
}

// HasSize reports whether the surplus instances of an app have ended, and the added ones are ready. It doesn't wait for older instances:
// one that is unhealthy or fails repeatedly would prevent scaling.
func HasSize[I Instance](r *pb.RolloutRecord, app App[I]) bool {
	var count, added, older int
	for _, i := range app.Instances {
		f := i.Facts()
		if !f.isActive() || f.Stopping && f.Unreachable { // It can't report its end, and is killed when it returns.
			continue
		}
		count++
		switch isAdded := f.Version == r.GetTarget().GetVersion(); {
		case isAdded && f.Ready:
			added++
		case !isAdded && !f.Stopping && !f.Leaving: // It would count twice with its replacement.
			older++
		}
	}
	// There can be more older instances than before, if an earlier change had not yet stopped them.
	return count <= app.Wanted && added >= app.Wanted-max(int(r.GetFormerSize()), older)
}

// Versions returns the former versions that the rollout may still launch.
func Versions(r *pb.RolloutRecord) (versions []string) {
	if r.GetStable() != nil {
		versions = append(versions, r.Stable.Version)
	}
	for _, slots := range r.GetHeld() {
		versions = append(versions, slots.Version)
	}
	return versions
}

// VersionOf returns the version of the slot with a name, or the version that it would get if it were added.
func VersionOf(r *pb.RolloutRecord, name string) string {
	switch slot := find(r.GetHeld(), name, ""); {
	case slot != nil:
		return slot.Version
	case addsStable(r) && !slices.Contains(r.Advanced, name):
		return r.Stable.Version
	}
	return r.GetTarget().GetVersion()
}

// Count returns the number of slots in a list.
func Count(list []*pb.Slots) (count int) {
	for _, slots := range list {
		count += int(slots.Count)
	}
	return count
}

// addsStable reports whether added slots get the stable version instead of the target.
func addsStable(r *pb.RolloutRecord) bool {
	return r.GetPhase() == pb.RolloutRecord_FAILED && !r.Eager && r.Stable != nil && r.Stable.Configuration != r.Target.Configuration
}

// isUpdate reports whether the target is replacing a version that has worked, or still has slots.
func isUpdate(r *pb.RolloutRecord) bool {
	leavesStable := r.GetStable() != nil && r.Stable.Configuration != r.Target.Configuration
	return len(r.GetHeld()) > 0 || leavesStable && r.Phase != pb.RolloutRecord_COMPLETE
}

// find returns the slot with a name or, if the name is empty, the counted slots of a configuration; nil if there are none.
func find(list []*pb.Slots, name, configuration string) *pb.Slots {
	for _, slots := range list {
		if slots.Name == name && (name != "" || slots.Configuration == configuration) {
			return slots
		}
	}
	return nil
}

// countReady returns the number of ready instances in each entry of the held slots, and that of the target.
func countReady[I Instance](r *pb.RolloutRecord, instances []I) (held map[*pb.Slots]int32, target int) {
	held = map[*pb.Slots]int32{}
	for _, i := range instances {
		switch f := i.Facts(); {
		case !f.Ready:
		case f.Configuration != r.Target.Configuration:
			held[find(r.Held, f.Slot, f.Configuration)]++
		case !f.Leaving: // It would count twice with its replacement.
			target++
		}
	}
	return held, target
}
