package batch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// job is a stored job. Its items exist only while they differ from what Progress.Next implies.
type job struct {
	submission *pb.Submission // never modified
	progress   *pb.Progress
	bytes      int // of the submission
	array      pb.Array
	hosts      hostRules
	items      map[uint32]*pb.Item // by index
	// requeued contains the indexes of the items whose state is WAITING.
	requeued ordered.Map[uint32, bool]
	// counts contains the number of items in each state. untouched is the number of indexes that have never had an item.
	counts    [pb.State_CANCELED + 1]uint32
	untouched uint32
	// dependents contains the IDs of the jobs that await this one.
	dependents []uint32
	// holds counts the reasons for which no item may start after a restore.
	holds int
	// isReferred means that the published references include the job.
	isReferred bool
	// line is nil unless an item can start.
	line *line
}

func newJob(submission *pb.Submission) (*job, error) {
	array, err := pb.ParseArray(submission.GetJob().GetArray())
	return &job{
		submission: submission, bytes: proto.Size(submission), progress: &pb.Progress{}, array: array, items: map[uint32]*pb.Item{}, untouched: array.Len(),
		hosts: hostRulesOf(submission.Job),
	}, err
}

func (j *job) id() uint32    { return j.submission.Id }
func (j *job) spec() *pb.Job { return j.submission.Job }

// count returns the number of items in a state, including those that aren't stored.
func (j *job) count(state pb.State) uint32 {
	switch canceled := j.progress.Canceled != ""; {
	case state == pb.State_WAITING && !canceled, state == pb.State_CANCELED && canceled:
		return j.counts[state] + j.untouched
	case state == pb.State_SUCCEEDED:
		return j.counts[state] + j.array.Len() - j.untouched - uint32(len(j.items))
	}
	return j.counts[state]
}

func (j *job) state() pb.State {
	for _, state := range []pb.State{pb.State_RUNNING, pb.State_WAITING, pb.State_FAILED, pb.State_CANCELED} {
		if j.count(state) > 0 {
			return state
		}
	}
	return pb.State_SUCCEEDED
}

func (j *job) isCapped() bool { return j.array.Cap > 0 && j.counts[pb.State_RUNNING] >= j.array.Cap }

func (j *job) canStart() bool {
	return j.count(pb.State_WAITING) > 0 && len(j.progress.Awaited) == 0 && !j.isCapped() && j.holds == 0
}

// isAhead reports whether Progress.Next has not passed an index.
func (j *job) isAhead(index uint32) bool {
	return j.progress.Next < j.array.Len() && index >= j.array.At(j.progress.Next)
}

func (j *job) sortedItems() []*pb.Item {
	return slices.SortedFunc(maps.Values(j.items), func(a, b *pb.Item) int { return cmp.Compare(a.Index, b.Index) })
}

// addItem adds a new or restored item.
func (q *queue) addItem(j *job, item *pb.Item) *pb.Item {
	if j.isAhead(item.Index) {
		j.untouched--
	}
	if item.State == pb.State_WAITING {
		j.requeued.Set(item.Index, true)
	}
	j.items[item.Index] = item
	j.counts[item.State]++
	q.account(j, j.itemSize())
	return item
}

// nextItem returns the item to start. Those that have run before come first.
func (q *queue) nextItem(j *job) *pb.Item {
	for j.requeued.Len() == 0 {
		if index := j.array.At(j.progress.Next); j.items[index] == nil {
			q.addItem(j, &pb.Item{Index: index})
		}
		j.progress.Next++
	}
	index, _, _ := j.requeued.Oldest()
	return j.items[index]
}

// smallArray is the size up to which the hosts and times of all items are kept.
const smallArray = 100

// setState changes the state of an item, and stores it.
func (q *queue) setState(j *job, item *pb.Item, state pb.State) {
	q.changed(j)
	j.counts[item.State]--
	j.requeued.Delete(item.Index)
	if state == pb.State_SUCCEEDED && item.Attempts == 1 && j.array.Len() > smallArray && !j.isAhead(item.Index) {
		delete(j.items, item.Index)
		q.account(j, -j.itemSize())
		q.Forget(itemKey(j.id(), item.Index))
		return
	}
	if item.State = state; state == pb.State_WAITING {
		j.requeued.Set(item.Index, true)
	}
	j.counts[state]++
	q.Keep(itemKey(j.id(), item.Index), item)
}

// changed stores the progress of a job, and reviews the job at the end of the turn.
func (q *queue) changed(j *job) {
	if !q.dirty.Has(j.id()) {
		q.dirty.Set(j.id(), j)
		q.Keep(progressKey(j.id()), j.progress)
	}
}

// reviewJobs applies the consequences of the changed jobs to their lines and their dependents.
func (q *queue) reviewJobs(s *framework.Session) {
	for q.dirty.Len() > 0 {
		id, j, _ := q.dirty.Oldest()
		q.resolveDependencies(s, j)
		q.dirty.Delete(id)
		q.updateLine(s, j)
		q.refer(j)
		switch {
		case !j.state().Ended():
			j.progress.Ended = 0
			q.ended.Delete(id)
			q.wakeDependentsOfItems(j)
		case j.progress.Ended == 0:
			j.progress.Ended = now(s)
			q.ended.Set(id, j)
			for _, other := range j.dependents {
				if dependent := q.jobs.Get(other); dependent != nil {
					q.changed(dependent)
				}
			}
		}
	}
}

// wakeDependentsOfItems marks the jobs for review that await an item of j which has ended. Other items of j may still be running.
func (q *queue) wakeDependentsOfItems(j *job) {
	isDecided := func(d *pb.Dependency) bool { return d.Job == j.id() && d.Index != nil && j.stateFor(d).Ended() }
	for _, id := range j.dependents {
		if dependent := q.jobs.Get(id); dependent != nil && dependent.progress.Canceled == "" && slices.ContainsFunc(dependent.progress.Awaited, isDecided) {
			q.changed(dependent)
		}
	}
}

// stateFor returns the state of the job, or of its item that a dependency names.
func (j *job) stateFor(d *pb.Dependency) pb.State {
	if d.Index != nil {
		return j.item(*d.Index).State
	}
	return j.state()
}

// nameOf returns the ID of the job or item that a dependency awaits.
func nameOf(d *pb.Dependency) string {
	if d.Index != nil {
		return fmt.Sprintf("%d_%d", d.Job, *d.Index)
	}
	return fmt.Sprint(d.Job)
}

// resolveDependencies removes the dependencies that are met, and cancels the job if one can't be met any more.
func (q *queue) resolveDependencies(s *framework.Session, j *job) {
	if j.progress.Canceled != "" {
		return
	}
	j.progress.Awaited = slices.DeleteFunc(j.progress.Awaited, func(d *pb.Dependency) bool {
		return q.obstacle(d) == "" && q.jobs.Get(d.Job).stateFor(d).Ended()
	})
	for _, d := range j.progress.Awaited {
		if obstacle := q.obstacle(d); obstacle != "" {
			q.cancelRest(j, obstacle)
			s.Log().Info().Uint32("job", j.id()).Str("reason", obstacle).Msg("canceled a job")
			return
		}
	}
}

// obstacle returns why a dependency can't be met; empty if it can.
func (q *queue) obstacle(d *pb.Dependency) string {
	switch parent := q.jobs.Get(d.Job); {
	case parent == nil:
		return fmt.Sprintf("it depends on job %d, which is no longer stored", d.Job)
	case !parent.stateFor(d).Ended():
	case d.Condition == pb.Dependency_SUCCESS && parent.stateFor(d) != pb.State_SUCCEEDED:
		return fmt.Sprintf("it depends on job %s, which did not succeed", nameOf(d))
	case d.Condition == pb.Dependency_FAILURE && parent.stateFor(d) == pb.State_SUCCEEDED:
		return fmt.Sprintf("it depends on a failure of job %s, which has succeeded", nameOf(d))
	}
	return ""
}

// cancelRest cancels the items that wait. Running items continue, without further attempts.
func (q *queue) cancelRest(j *job, reason string) {
	j.progress.Canceled = cmp.Or(j.progress.Canceled, reason)
	q.changed(j)
	for index := range j.requeued.All() {
		q.setState(j, j.items[index], pb.State_CANCELED)
	}
}
