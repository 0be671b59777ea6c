package chronos

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/schedule"
)

// job is a job and its state that isn't stored.
type job struct {
	record *pb.JobRecord
	wake   int64 // next check
	queued int64 // start of the wait for an offer, in milliseconds since 1970
	// unheard contains runs that the master hasn't reported since it was asked about them, or since a restart: task IDs
	// and the time. It also contains those that have been unreachable for less than MinUnreachableTime.
	unheard map[string]int64

	measurement measurement `image:"-"`
	obstacle    obstacle
	// lastWait is the last reported problem of the waiting job. A launch or a change of the job clears it.
	lastWait *reportedWait
	// matching contains the offered hosts that meet the constraints of a waiting job. It stops growing when it exceeds maxHosts.
	matching []string
	// unsuitable contains IDs of agents; see noteUnsuitable.
	unsuitable ordered.Map[string, bool]
}

func newJob(record *pb.JobRecord) *job {
	return &job{record: record, wake: never, unheard: map[string]int64{}}
}

func (j *job) name() string { return j.record.Job.Name }

// isUnreachable reports whether the agent of a run is known to be unreachable.
func (j *job) isUnreachable(run *pb.Run) bool {
	return run.Unreachable != 0 && j.unheard[run.TaskId] == 0
}

// dependent reports whether the job runs after other jobs instead of by schedule.
func (j *job) dependent() bool { return len(j.record.Job.Parents) > 0 }

// isEnabled reports whether the job runs without a manual request.
func (j *job) isEnabled() bool { return !j.record.Job.Disabled && !j.record.Paused }

// keyJob is the prefix for keys of jobs in the store, and keyDoomed for runs that must be killed.
const (
	keyJob    = "chronos/job/"
	keyDoomed = "chronos/doomed/"
)

// markChanged marks a job to be stored and checked at the end of the turn.
func (c *Chronos) markChanged(j *job) {
	c.journal.Keep(keyJob+j.name(), j.record)
	c.keepLevel(j.name(), j.record.Job)
	c.reviewClaims(j.name(), j.record.Job)
	c.dirty.Set(j.name(), true)
}

// pendingRun returns the run that a job needs now; nil if there is none. Scheduled runs are not stored as wishes, since
// they follow from the record.
func (j *job) pendingRun(now int64) (wish *pb.Wish, scheduled bool) {
	r := j.record
	if !r.Job.Concurrent && slices.ContainsFunc(r.Runs, func(run *pb.Run) bool { return !j.isUnreachable(run) }) {
		return nil, false
	}
	for _, wish := range r.Wishes {
		if wish.NotBefore <= now && (wish.ByHand || j.isEnabled()) {
			return wish, false
		}
	}
	if j.isEnabled() && r.Left != 0 && r.Next != 0 && r.Next <= now {
		return &pb.Wish{Due: r.Next}, true
	}
	return nil, false
}

// later returns the time at which the job may next need a run, or must give one up.
func (j *job) later(now int64) int64 {
	r, next := j.record, int64(never)
	if j.isEnabled() && r.Left != 0 && r.Next > now {
		next = r.Next
	}
	for _, wish := range r.Wishes {
		if wish.NotBefore > now && (wish.ByHand || j.isEnabled()) {
			next = min(next, wish.NotBefore)
		}
	}
	for _, run := range r.Runs {
		if since := j.unheard[run.TaskId]; since != 0 {
			next = min(next, since+silence.Milliseconds())
		} else if run.Unreachable != 0 {
			next = min(next, run.Unreachable+outOfReach.Milliseconds())
		}
	}
	return next
}

// review adds a job to the jobs that wait for an offer, or removes it.
func (c *Chronos) review(s *framework.Session, j *job) {
	now := s.Now().UnixMilli()
	c.giveUp(s, j, now)
	wish, _ := j.pendingRun(now)
	if wish == nil {
		c.waiting.Delete(j.name())
		j.obstacle, j.matching = obstacle{}, nil
	} else if !c.waiting.Has(j.name()) {
		c.waiting.Set(j.name(), true)
		j.queued, c.more = now, true
		c.locateVolumes(j.record.Job)
	} else if quota := c.quotaOf(j.record.Job); quota != nil && !slices.Contains(c.groupRoles, quota.Role) {
		c.more = true // The waiting job has moved to another group.
	}
	c.wakeAt(j, j.later(now))
}

// advance moves the schedule past now. A single run replaces all that were due; missed is the number of skipped runs.
func (j *job) advance(now time.Time) (missed int64) {
	r := j.record
	if r.Left > 0 {
		r.Left--
	}
	missed = j.skip(now)
	r.Missed += missed
	return missed
}

// skipMissed continues the schedule at its next time, without a run for the times that have passed.
func (j *job) skipMissed(now time.Time) {
	if r := j.record; r.Left != 0 && r.Next != 0 && r.Next < now.UnixMilli() {
		j.skip(now)
	}
}

// skip sets the next run to the first one after now. It returns the number of further runs that were due.
func (j *job) skip(now time.Time) (passed int64) {
	r := j.record
	due := time.UnixMilli(r.Next)
	plan, err := schedule.Parse(r.Job.Schedule, r.Job.ScheduleTimeZone, due)
	if err != nil {
		r.Next, r.Left = 0, 0 // The schedule was valid when it was received. A version that can't parse it must not run the job endlessly.
		return 0
	}
	next, passed, ok := plan.Skip(due, now)
	if r.Next = next.UnixMilli(); !ok {
		r.Next, r.Left = 0, 0
	}
	return passed
}

// shown returns a job as clients see it: the schedule contains only the remaining runs.
func (j *job) shown() *pb.Job {
	job := proto.CloneOf(j.record.Job)
	if j.dependent() || j.record.Next == 0 {
		return job
	}
	next := time.UnixMilli(j.record.Next)
	if plan, err := schedule.Parse(job.Schedule, job.ScheduleTimeZone, next); err == nil {
		job.Schedule = plan.Text(j.record.Left, next)
	}
	return job
}

// outOfReach is how long an agent can be unreachable before its runs count as failed and may be retried elsewhere.
const outOfReach = 10 * time.Minute

// silence is how long a new master can have no information about a run before its agent counts as unreachable. The
// master itself waits ten minutes, and each new master starts this wait again, so frequent changes of the master could
// otherwise block a job.
const silence = 2 * time.Minute

// timestamp formats the current time like the original Chronos.
func timestamp(s *framework.Session) string { return formatTime(s.Now()) }

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
