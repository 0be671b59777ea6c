package volumes

import (
	"fmt"
	"slices"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// ReturnTimeout is how long tasks wait for agents that may have a later generation, after a start with stored state.
	ReturnTimeout = time.Minute
	// DefaultManager is the usual name of the framework that creates volumes.
	DefaultManager = "marathon"
	// MaxHistory limits the periods and the predecessors in a record.
	MaxHistory = 12
	// LateSeconds is how long a task can keep writing after the last use in its volume's record. The counter can also grow once more in
	// that time.
	LateSeconds = 6
)

// The labels with which Marathon reserves the resources of an instance, including volumes without a name.
const (
	LabelFramework = "marathon_framework_id"
	LabelInstance  = "marathon_task_id"
)

// Copy returns a record whose fields can be set. It shares the lists, which must not be modified. Records are copied and
// compared for each step of a counter, and the functions of package proto would take a third of the time of a simulation.
func Copy(r *wire.DiskRecord) *wire.DiskRecord {
	return &wire.DiskRecord{
		Id: r.Id, Name: r.Name, Generation: r.Generation, ClusterId: r.ClusterId, State: r.State, Decision: r.Decision,
		Predecessors: r.Predecessors, Used: r.Used, Counter: r.Counter, Periods: r.Periods, LastUse: r.LastUse,
		Writer: r.Writer, WriterVersion: r.WriterVersion, WriterLayout: r.WriterLayout, MovingTo: r.MovingTo,
	}
}

// Equal reports whether two records, which can be nil, have the same content.
func Equal(a, b *wire.DiskRecord) bool {
	return a == b || a != nil && b != nil && a.Counter == b.Counter && a.LastUse == b.LastUse && a.Used == b.Used && a.Id == b.Id &&
		a.Name == b.Name && a.Generation == b.Generation && a.ClusterId == b.ClusterId && a.State == b.State && a.Decision == b.Decision &&
		a.Writer == b.Writer && a.WriterVersion == b.WriterVersion && a.WriterLayout == b.WriterLayout && a.MovingTo == b.MovingTo &&
		slices.EqualFunc(a.Predecessors, b.Predecessors, func(a, b *wire.Predecessor) bool {
			return a.Id == b.Id && a.Counter == b.Counter && a.LastUse == b.LastUse
		}) &&
		slices.EqualFunc(a.Periods, b.Periods, func(a, b *wire.UsePeriod) bool { return a.Id == b.Id && a.Start == b.Start })
}

// Count returns a record whose counter has grown in a period of use.
func Count(r *wire.DiskRecord, period string, now time.Time) *wire.DiskRecord {
	r = Copy(r)
	if n := len(r.Periods); n == 0 || r.Periods[n-1].Id != period {
		r.Periods = append(slices.Clip(r.Periods[max(0, n+1-MaxHistory):]), &wire.UsePeriod{Id: period, Start: r.Counter})
	}
	r.Counter, r.LastUse = r.Counter+1, now.Unix()
	return r
}

// Written reports whether a copy may contain data.
func Written(r *wire.DiskRecord) bool { return r.GetUsed() || r.GetCounter() > 0 }

// Contains reports whether a is the same generation as b, with all its writes. If b was last used before the oldest period
// that a remembers, it is assumed to be an earlier state of a.
func Contains(a, b *wire.DiskRecord) bool {
	if a.GetId() != b.GetId() || a.GetCounter() < b.GetCounter() || b.GetUsed() && !a.GetUsed() {
		return false
	}
	if len(b.GetPeriods()) == 0 {
		return true
	}
	last := b.Periods[len(b.Periods)-1]
	if i := slices.IndexFunc(a.Periods, func(p *wire.UsePeriod) bool { return p.Id == last.Id }); i >= 0 {
		return i == len(a.Periods)-1 || b.Counter <= a.Periods[i+1].Start
	}
	return len(a.Periods) == MaxHistory && b.Counter <= a.Periods[0].Start
}

// Supersedes reports whether tasks can use a instead of b without losing data, except what a decision has given up.
func Supersedes(a, b *wire.DiskRecord) bool {
	isLater := a.GetDecision() > b.GetDecision()
	switch left := predecessor(a, b.GetId()); {
	case Contains(a, b):
		return a.GetDecision() >= b.GetDecision()
	case b.GetState() == wire.DiskRecord_REPLACED && (left != nil || a.GetId() != b.GetId()):
		return a.GetDecision() >= b.GetDecision()
	case isLater && left != nil:
		return b.GetCounter() <= left.Counter && (left.LastUse == 0 || b.GetLastUse() <= left.LastUse)
	}
	return !Written(b) && predecessor(b, a.GetId()) == nil && a.GetId() != b.GetId() && (Written(a) || isLater)
}

// ShowsLaterDecision reports whether a copy was replaced by a later decision than the one that has chosen the generation id. The
// copy of the later decision may be missing. An unused copy shows this only if it had replaced that generation. Otherwise that
// generation Supersedes it in spite of its earlier decision.
func ShowsLaterDecision(r *wire.DiskRecord, id string, decision uint64, clusterID string) bool {
	isLater := r.GetState() == wire.DiskRecord_REPLACED && r.Decision > decision
	return isLater && (Written(r) || predecessor(r, id) != nil) && !IsForeign(r, clusterID)
}

func predecessor(r *wire.DiskRecord, id string) *wire.Predecessor {
	if i := slices.IndexFunc(r.GetPredecessors(), func(p *wire.Predecessor) bool { return p.Id == id }); i >= 0 {
		return r.Predecessors[i]
	}
	return nil
}

// IsForeign reports whether a record belongs to another cluster.
func IsForeign(r *wire.DiskRecord, clusterID string) bool {
	return r.GetClusterId() != "" && clusterID != "" && r.ClusterId != clusterID
}

// LastPeriod returns the ID of the latest period of use in a record, which can be nil; empty if there is none.
func LastPeriod(r *wire.DiskRecord) string {
	if periods := r.GetPeriods(); len(periods) > 0 {
		return periods[len(periods)-1].Id
	}
	return ""
}

const beingMoved = "it is being moved to another host"

// RefusalOfMount is like Refusal, and also requires the data that the sender of a mount has seen. The disk may have been exchanged since.
func RefusalOfMount(found *wire.FoundVolume, clusterID string, mount namedvolume.Mount) string {
	if why := Refusal(found, clusterID); why != "" {
		return why
	}
	r := found.Record
	seen := &wire.DiskRecord{Id: r.Id, Counter: mount.Counter, Periods: []*wire.UsePeriod{{Id: mount.Period}}}
	switch {
	case r.MovingTo != "":
		return beingMoved
	case r.Counter < mount.Counter:
		return "it is older than the copy that was last used"
	case r.Decision < mount.Decision, mount.Period != "" && !Contains(r, seen):
		return "it differs from the copy that was last used"
	}
	return ""
}

// Refusal returns why no task may start on a copy; empty if one may.
func Refusal(found *wire.FoundVolume, clusterID string) string {
	switch r := found.GetRecord(); {
	case found == nil:
		return "its agent hasn't read its record yet"
	case r == nil && found.Error != "":
		return "its record can't be read: " + found.Error
	case r == nil, r.Used && !found.HasFiles:
		return "its files are missing; its disk may not be mounted"
	case IsForeign(r, clusterID):
		return "it belongs to another cluster"
	case r.State == wire.DiskRecord_RESTORING:
		return "its restore was not committed"
	case r.State == wire.DiskRecord_REPLACED:
		return "it was replaced"
	}
	return ""
}

// CloneAdvice continues a text that names two machines with the same agent ID.
const CloneAdvice = "so one of their disks is probably a clone. Shut down the clone, or give it its own address in agent.yaml and its own ID, " +
	"by deleting WORK_DIR/meta/slaves/latest there"

// Describe names a copy by its host, its generation and the time of its last use.
func Describe(host string, generation int32, r *wire.DiskRecord) string {
	if r.GetLastUse() == 0 {
		return fmt.Sprintf("%s (generation %d, no recorded use)", host, generation)
	}
	return fmt.Sprintf("%s (generation %d, last used %s)", host, generation, time.Unix(r.LastUse, 0).UTC().Format(time.RFC3339))
}

// Mounts returns the references of containers to persistent volumes.
func Mounts(containers ...*mesos.ContainerInfo) (mounts []namedvolume.Mount) {
	for _, container := range containers {
		for _, volume := range container.GetVolumes() {
			if mount, ok := namedvolume.MountOf(volume); ok {
				mounts = append(mounts, mount)
			}
		}
	}
	return mounts
}

// Find returns the volume with a persistence ID in an agent's report; nil if there is none.
func Find(report []*wire.FoundVolume, id string) *wire.FoundVolume {
	if i := slices.IndexFunc(report, func(found *wire.FoundVolume) bool { return found.Id == id }); i >= 0 {
		return report[i]
	}
	return nil
}

// ID returns the persistence ID of a copy.
func ID(c *wire.VolumeCopy) string { return c.GetResource().GetDisk().GetPersistence().GetId() }

// Label returns the label of a copy; the zero value if it has no name.
func Label(c *wire.VolumeCopy) namedvolume.Label {
	if label, ok := namedvolume.LabelIn(c.GetResource().GetReservations()); ok {
		return label
	}
	return namedvolume.Label{}
}
