package volumes

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// Level is the level of agents that keep records; see version.Features.
	Level = 3
	// ReturnTimeout is how long tasks wait for agents that may have a later generation, after a start with stored state.
	ReturnTimeout = time.Minute
	// DefaultManager is the usual name of the framework that creates volumes.
	DefaultManager = "marathon"
	// MaxHistory limits the periods and the predecessors in a record.
	MaxHistory = 12
)

// The labels with which Marathon reserves the resources of an instance, including volumes without a name.
const (
	LabelFramework = "marathon_framework_id"
	LabelInstance  = "marathon_task_id"
)

// Count returns a record whose counter has grown in a period of use.
func Count(r *wire.DiskRecord, period string, now time.Time) *wire.DiskRecord {
	r = proto.CloneOf(r)
	if n := len(r.Periods); n == 0 || r.Periods[n-1].Id != period {
		r.Periods = append(r.Periods[max(0, n+1-MaxHistory):], &wire.UsePeriod{Id: period, Start: r.Counter})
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
		return b.GetCounter() <= left.Counter
	}
	return !Written(b) && predecessor(b, a.GetId()) == nil && a.GetId() != b.GetId() && (Written(a) || isLater)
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

// Refusal returns why no task may start on a copy; empty if one may. counter is the lowest acceptable one.
func Refusal(found *wire.FoundVolume, clusterID string, counter uint64) string {
	switch r := found.GetRecord(); {
	case found == nil:
		return "its agent hasn't read its record yet"
	case r == nil && found.Error != "":
		return "its record can't be read: " + found.Error
	case r == nil, r.Used && !found.HasFiles:
		return "its files are missing; its disk may not be mounted"
	case IsForeign(r, clusterID):
		return "it belongs to another cluster"
	case r.Counter < counter:
		return "it is older than the copy that was last used"
	case r.State == wire.DiskRecord_RESTORING:
		return "its restore was not committed"
	case r.State == wire.DiskRecord_REPLACED:
		return "it was replaced"
	}
	return ""
}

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
	for r := range resources.New(c.Resource).All() {
		if label, ok := namedvolume.LabelOf(r); ok {
			return label
		}
	}
	return namedvolume.Label{}
}
