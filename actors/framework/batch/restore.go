package batch

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// After a restore, attempts that began after the backup may still be running. The queue kills these orphans, and their jobs start
// no items until they have ended. A new attempt would otherwise write to the same files, or fail because its task ID is in use.
//
// An absent host reports no orphans. Jobs on the hosts' file system therefore pause for framework.HostTaskTimeout, in which it stops
// them. The pause can't end when all known agents have registered, because a host may have joined after the backup.

const (
	// resumeDelay is the time in which agents register with the restored masters, and report their tasks.
	resumeDelay = 10 * time.Second
	// reuseDelay is the time in which the master receives the acknowledgment of a task's end, which frees the task's ID.
	reuseDelay = time.Second
)

// hold adds to the number of reasons for which a job can't start items.
func (q *queue) hold(s *framework.Session, j *job, change int) {
	j.holds += change
	q.updateLine(s, j)
}

// pause holds the jobs of a backup until their orphans are known.
func (q *queue) pause(s *framework.Session) {
	q.resuming = true
	for j := range q.jobs.Values() {
		q.paused = append(q.paused, j.id())
		q.hold(s, j, 1)
	}
}

// resume ends the pause of jobs in images, or of all jobs. The mark of the restore is stored until no job is paused, so that a
// standby that takes over pauses too.
func (q *queue) resume(s *framework.Session, all bool) {
	var remaining []uint32
	for _, id := range q.paused {
		switch j := q.jobs.Get(id); {
		case j == nil:
		case all || j.spec().Image != "":
			q.hold(s, j, -1)
		default:
			remaining = append(remaining, id)
		}
	}
	if q.paused = remaining; len(remaining) == 0 {
		q.resuming = false
		q.chores.Drop(s, resumeAllChore)
		q.Forget(pb.RestoredKey)
	}
}

// jobOfOrphan returns the job of a task whose attempt is later than the stored one; nil for other tasks.
func (q *queue) jobOfOrphan(task string) *job {
	var id, index, attempts uint32
	if _, err := fmt.Sscanf(task, "batch-%d-%d.%d.", &id, &index, &attempts); err != nil {
		return nil
	}
	if j := q.jobs.Get(id); j != nil && attempts > j.items[index].GetAttempts() && (j.items[index] != nil || j.isAhead(index)) {
		return j
	}
	return nil
}

// watchOrphan applies the status of a task that belongs to no running attempt.
func (q *queue) watchOrphan(s *framework.Session, task string, state mesos.TaskState) {
	j, ended := q.orphans.Get(task), state.IsTerminal() || state == mesos.TaskState_TASK_UNKNOWN
	if j == nil {
		if j = q.jobOfOrphan(task); j == nil {
			return
		}
		q.orphans.Set(task, j)
		q.hold(s, j, 1)
	}
	switch {
	case ended:
		q.orphanEnds.Set(s, task, reuseDelay)
	case state != mesos.TaskState_TASK_UNREACHABLE:
		q.orphanEnds.Drop(s, task)
	case !q.orphanEnds.Has(task):
		q.orphanEnds.Set(s, task, j.lossTimeout())
	}
	q.settle(s)
}

// forgetOrphan is called when an orphan has ended, or its unreachable host has had the time to stop it.
func (q *queue) forgetOrphan(s *framework.Session, task string) {
	q.hold(s, q.orphans.Get(task), -1)
	q.orphans.Delete(task)
}
