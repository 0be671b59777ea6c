package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// repository stands for a repository of restic.
type repository struct {
	// stored is ordered by time.
	stored []*storedSnapshot
	added  int
	// lost contains the snapshots that a request or a fault has removed.
	lost []lostSnapshot
	// These are the numbers of active faults. unreadable applies to some marks, and damaged to some data.
	unreachable, full, unreadable, damaged int
}

// storedSnapshot is listed when it has its mark.
type storedSnapshot struct {
	*snapshots.Snapshot
	marked bool
}

type lostSnapshot struct {
	*snapshots.Snapshot
	at time.Time
}

func (r *repository) add(snapshot *snapshots.Snapshot) *storedSnapshot {
	r.added++
	snapshot.Id = fmt.Sprintf("%08x", r.added)
	snapshot.Key = cmp.Or(snapshot.Key, snapshot.Id)
	one := &storedSnapshot{Snapshot: snapshot}
	r.stored = append(r.stored, one)
	slices.SortStableFunc(r.stored, func(a, b *storedSnapshot) int { return cmp.Compare(a.Time, b.Time) })
	return one
}

func (r *repository) list() (list []*snapshots.Snapshot) {
	for _, one := range r.stored {
		if one.marked {
			list = append(list, one.Snapshot)
		}
	}
	return list
}

// remove returns nil if the snapshot doesn't exist.
func (r *repository) remove(key string) *snapshots.Snapshot {
	i := slices.IndexFunc(r.stored, func(one *storedSnapshot) bool { return one.Key == key })
	if i < 0 {
		return nil
	}
	removed := r.stored[i].Snapshot
	r.stored = slices.Delete(r.stored, i, i+1)
	return removed
}

func (r *repository) lose(key string, now time.Time) {
	if removed := r.remove(key); removed != nil {
		r.lost = append(r.lost, lostSnapshot{removed, now})
	}
}

// advance does the next step of a job. It returns nil until the job has ended.
func (w *snapshotWorkload) advance(j *snapshotJob) *snapshots.JobFinished {
	r := &w.repository
	switch j.steps--; {
	case r.unreachable > 0:
		return &snapshots.JobFinished{Error: "the target doesn't respond"}
	case w.cluster.Options.Faults != 0 && !w.cluster.Storm.Over && w.dice.Intn(50) == 0:
		return &snapshots.JobFinished{Error: "restic was killed"}
	case j.steps >= 0, j.unmarked != nil:
		return nil
	}
	switch j.Kind {
	case snapshots.Job_LIST:
		return w.list(j)
	case snapshots.Job_SAVE_STATE, snapshots.Job_SAVE_VOLUMES:
		return w.save(j)
	case snapshots.Job_DELETE, snapshots.Job_PRUNE:
		return w.removeSome(j)
	}
	if r.damaged > 0 && (j.Parts == 1 || w.dice.Intn(2) == 0) {
		return &snapshots.JobFinished{Error: "a pack is truncated", Damaged: true}
	}
	if j.Kind == snapshots.Job_RESTORE {
		v := w.volume(j.Snapshots[0].Volume)
		v.generation, v.bytes, v.deleted = v.generation+1, j.Snapshots[0].Bytes, false
	}
	return &snapshots.JobFinished{}
}

func (w *snapshotWorkload) list(j *snapshotJob) *snapshots.JobFinished {
	result := &snapshots.JobFinished{Snapshots: w.repository.list()}
	if j.read = w.cluster.World.Now(); w.repository.unreadable > 0 {
		result.Snapshots = slices.DeleteFunc(result.Snapshots, func(*snapshots.Snapshot) bool { return w.dice.Intn(3) == 0 })
		result.Incomplete = "some marks can't be read"
	}
	return result
}

func (w *snapshotWorkload) save(j *snapshotJob) *snapshots.JobFinished {
	r := &w.repository
	switch {
	case j.Kind == snapshots.Job_SAVE_STATE && len(j.Previous) > 0 && w.dice.Intn(2) == 0: // The state is unchanged.
		return &snapshots.JobFinished{}
	case r.full > 0:
		return &snapshots.JobFinished{Error: "no space left on device", UnusedData: true}
	}
	for _, mark := range j.Snapshots {
		one := proto.CloneOf(mark)
		if v := w.volume(one.Volume); v != nil {
			one.Bytes = v.bytes
		}
		j.unmarked = append(j.unmarked, r.add(one))
	}
	if j.Verify && r.damaged > 0 && w.dice.Intn(2) == 0 {
		return &snapshots.JobFinished{Error: "the new snapshot can't be read back", Damaged: true}
	}
	return nil
}

// mark ends a backup whose lease was renewed after it had saved its snapshots. For other jobs, it returns nil.
func (w *snapshotWorkload) mark(j *snapshotJob) *snapshots.JobFinished {
	if j.unmarked == nil {
		return nil
	}
	result := &snapshots.JobFinished{}
	for _, one := range j.unmarked {
		if one.marked = slices.Contains(w.repository.stored, one); !one.marked {
			return &snapshots.JobFinished{Error: "the new snapshot can't be read"}
		}
		result.Snapshots = append(result.Snapshots, one.Snapshot)
	}
	return result
}

// removeSome removes a part of the job's snapshots, so the job can be interrupted in between.
func (w *snapshotWorkload) removeSome(j *snapshotJob) *snapshots.JobFinished {
	r, now := &w.repository, w.cluster.World.Now()
	if j.Kind == snapshots.Job_PRUNE && r.unreadable > 0 {
		return &snapshots.JobFinished{Error: "the list of snapshots is incomplete"}
	}
	if rest := j.Snapshots[j.removed:]; len(rest) > 0 {
		for _, one := range rest[:1+w.dice.Intn(len(rest))] {
			w.checkRemoval(j, one.Key)
			if j.removed++; j.Kind == snapshots.Job_DELETE {
				r.lose(one.Key, now)
			} else {
				r.remove(one.Key)
			}
		}
		return nil
	}
	if j.Kind == snapshots.Job_PRUNE {
		r.stored = slices.DeleteFunc(r.stored, func(one *storedSnapshot) bool { return !one.marked && one.Owner == j.Owner })
		if r.damaged > 0 && w.dice.Intn(2) == 0 {
			return &snapshots.JobFinished{Error: "a tree can't be read", Damaged: true}
		}
		w.pruned = now
	}
	return &snapshots.JobFinished{}
}
