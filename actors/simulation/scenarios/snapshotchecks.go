package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The checks see the jobs and their results, but not the snapshotter's state. doc.go lists them.

func (w *snapshotWorkload) fail(check, format string, args ...any) {
	w.cluster.World.Fail(fmt.Errorf("%s: %s", check, fmt.Sprintf(format, args...)))
}

func describeSnapshot(one *snapshots.Snapshot) string {
	return fmt.Sprintf("the snapshot %s of %s from %s", one.Id, cmp.Or(one.Volume, "the state"), time.Unix(one.Time, 0).UTC().Format(time.DateTime))
}

// hazard is a state of the repository that forbids prunes in each term that begins while it exists. Two terms can overlap, so ended
// records when the hazard has last ended. An older finding of the other term then doesn't revive it.
type hazard struct {
	exists bool
	ended  time.Time
}

// finding is what one term knows of a hazard. The term has either inherited the hazard from the registry, or learned of it from the
// result of job.
type finding struct {
	*hazard
	inherited bool
	job       *snapshotJob
	age       time.Duration
}

func (h *hazard) inherit() finding { return finding{hazard: h, inherited: h.exists} }

// durableAfter is the age at which a finding must be in the registry. A write that takes longer would have ended the term.
const durableAfter = 3 * engine.StorePatience

func (f *finding) isOwn() bool { return f.job != nil && !f.job.canceled }

func (f *finding) forbidsPrunes() bool { return f.isOwn() || f.inherited && f.exists }

func (f *finding) note(j *snapshotJob) {
	if !f.isOwn() {
		f.job, f.age = j, 0
	}
}

func (f *finding) tick() {
	f.age += snapshots.RenewalInterval
	f.exists = f.exists || f.isOwn() && f.age > durableAfter && f.job.finished.After(f.ended)
}

func (f *finding) end(now time.Time) { *f.hazard, f.inherited, f.job = hazard{ended: now}, false, nil }

// noteSetup accepts the loss of snapshots, and makes the snapshotter forget its list.
func (r *snapshotRunner) noteSetup() {
	r.loss.end(r.workload.cluster.World.Now())
	r.lastList = nil
}

func (r *snapshotRunner) noteResult(j *snapshotJob) {
	switch j.finished = r.workload.cluster.World.Now(); {
	case j.canceled:
	case j.result.Damaged:
		r.damage.note(j)
	case j.result.Error != "":
	case j.Kind == snapshots.Job_CHECK && j.Parts == 1:
		r.damage.end(j.finished)
	case j.Kind == snapshots.Job_LIST:
		if r.showsLoss(j) {
			r.loss.note(j)
		}
		r.lastList = j
	}
}

// showsLoss reports whether a manual snapshot has disappeared since the previous list, although its deletion was never requested.
func (r *snapshotRunner) showsLoss(j *snapshotJob) bool {
	if r.lastList == nil || r.lastList.canceled || j.result.Incomplete != "" || r.settings.AppendOnly || r.foreignIn(j) != nil {
		return false
	}
	return slices.ContainsFunc(r.lastList.result.Snapshots, func(one *snapshots.Snapshot) bool {
		return one.Manual && !slices.Contains(r.workload.requested, one.Key) && !containsSnapshot(j.result.Snapshots, one)
	})
}

func containsSnapshot(list []*snapshots.Snapshot, one *snapshots.Snapshot) bool {
	return slices.ContainsFunc(list, func(other *snapshots.Snapshot) bool { return other.Key == one.Key })
}

// foreignIn returns a snapshot in a list that another cluster has taken since the setup; nil if there is none.
func (r *snapshotRunner) foreignIn(list *snapshotJob) *snapshots.Snapshot {
	return ordered.First(list.result.Snapshots, func(one *snapshots.Snapshot) bool {
		return one.Owner != r.settings.Owner && one.Time > r.settings.Since
	})
}

func (j *snapshotJob) removes() bool {
	return j.Kind == snapshots.Job_DELETE || j.Kind == snapshots.Job_PRUNE
}

// checkJob checks a job when the snapshotter sends it.
func (r *snapshotRunner) checkJob(j *snapshotJob) {
	w := r.workload
	for _, other := range r.running {
		if j.removes() || other.removes() || j.Kind == snapshots.Job_CHECK || other.Kind == snapshots.Job_CHECK {
			w.fail("alone", "%v starts while %v is running", j.Kind, other.Kind)
		}
	}
	switch {
	case !j.removes():
	case r.settings.AppendOnly:
		w.fail("owner", "%v starts in an append-only repository", j.Kind)
	case r.lastList != nil && !r.lastList.canceled && r.foreignIn(r.lastList) != nil:
		w.fail("owner", "%v starts after another cluster has taken %s", j.Kind, describeSnapshot(r.foreignIn(r.lastList)))
	case j.Kind == snapshots.Job_DELETE:
		w.requested = append(w.requested, j.Snapshots[0].Key)
	case r.previous == nil || r.previous != r.lastList || r.previous.result.Incomplete != "":
		w.fail("list", "a prune starts without a new, complete list")
	case r.damage.forbidsPrunes():
		w.fail("damage", "a prune starts although the repository may be damaged")
	case r.loss.forbidsPrunes():
		w.fail("loss", "a prune starts although snapshots have disappeared")
	default:
		j.listed = r.previous
		for _, one := range j.listed.result.Snapshots {
			if !containsSnapshot(j.Snapshots, one) {
				continue
			}
			if reason := w.whyKept(one, j.listed.result.Snapshots); reason != "" {
				w.fail("retention", "a prune removes %s, which %s", describeSnapshot(one), reason)
			}
		}
	}
}

// whyKept returns the rule of the manual that keeps a snapshot in a list; empty if there is none. checkRemoval has the other rules.
func (w *snapshotWorkload) whyKept(one *snapshots.Snapshot, list []*snapshots.Snapshot) string {
	keep := w.keep
	if v := w.volume(one.Volume); v != nil && v.keep != nil {
		keep = v.keep
	}
	series := slices.DeleteFunc(slices.Clone(list), func(other *snapshots.Snapshot) bool { return other.Volume != one.Volume })
	later := series[slices.Index(series, one)+1:]
	if len(later) == 0 {
		return ""
	}
	const day = 24 * 60 * 60
	recent, laterDays := later[len(later)-1].Time-int64(keep.GetHours())*3600, map[int64]bool{}
	for _, other := range later {
		if other.Time <= recent {
			laterDays[other.Time/day] = true
		}
	}
	switch {
	case one.Manual:
		return "was requested"
	case one.Volume != "" && later[0].Bytes <= one.Bytes/2:
		return "is the last before its volume shrank by half"
	case one.Time > recent:
		return "is from the last hours"
	case !laterDays[one.Time/day] && len(laterDays) < int(keep.GetDaily()):
		return "is the last of its day"
	}
	return ""
}

// checkRemoval checks the removal of a snapshot when it takes effect, which can be after the end of its term.
func (w *snapshotWorkload) checkRemoval(j *snapshotJob, key string) {
	present := w.repository.list()
	one := ordered.First(present, func(one *snapshots.Snapshot) bool { return one.Key == key })
	if one == nil {
		return
	}
	if dependent := ordered.First(present, func(other *snapshots.Snapshot) bool { return other.State == one.Id }); dependent != nil {
		w.fail("state", "%v removes %s, to which %s belongs", j.Kind, describeSnapshot(one), describeSnapshot(dependent))
	}
	if j.listed == nil {
		return
	}
	for _, lost := range w.repository.lost {
		if !lost.at.Before(j.listed.read) { // The prune has decided first.
			present = append(present, lost.Snapshot)
		}
	}
	if !slices.ContainsFunc(present, func(other *snapshots.Snapshot) bool {
		return other.Key != one.Key && other.Volume == one.Volume && other.PersistenceId == one.PersistenceId && other.Time >= one.Time
	}) {
		w.fail("last", "a prune removes %s, which is the last of its generation", describeSnapshot(one))
	}
}

// Check checks that snapshots are taken and removed again after the faults.
func (w *snapshotWorkload) Check(func(time.Duration) error) error {
	calm := w.cluster.World.Now().Add(-w.cluster.Options.Calm)
	for _, v := range w.volumes {
		if !v.deleted && !slices.ContainsFunc(w.repository.list(), func(one *snapshots.Snapshot) bool { return one.Volume == v.name && one.Time >= calm.Unix() }) {
			return fmt.Errorf("recovery: %s has got no snapshot after the faults", v.name)
		}
	}
	if w.pruned.Before(calm) {
		return errors.New("recovery: no prune has succeeded after the faults")
	}
	return nil
}
