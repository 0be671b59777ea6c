package chronos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
	"github.com/troupe-project/troupe/messages/version"
)

// usualWait is how long a job can wait for an offer before this is reported.
const usualWait = 5 * time.Second

// findTroubles returns the problems that the master shows to operators: jobs that have failed since their last success,
// and jobs that wait for resources.
func (c *Chronos) findTroubles(s *framework.Session) (found []*trouble.Trouble) {
	c.changed = false
	now := s.Now()
	for _, name := range sortedKeys(c.jobs) {
		j := c.jobs[name]
		one := cmp.Or(c.quotaTrouble(j.record.Job), j.failing(c.config.DisableAfter))
		if one == nil && !c.learning {
			one = c.lastingWait(j, now)
		}
		if one == nil {
			one = c.overdue(j, now)
		}
		if one != nil {
			one.Affected, one.AffectedCount = []string{"job " + name}, 1
			if group := j.record.Job.Group(); group != "/" {
				one.Group = group
			}
			found = append(found, one)
		}
	}
	c.changed = c.changed || c.orphans.Len() > 0
	found = append(found, c.orphans.Troubles(s, func(id string) bool { return c.runs[id] != nil })...)
	found = append(found, c.revisionTroubles()...)
	return kinds.Complete(append(found, c.outdatedTroubles()...))
}

// recentRuns returns the finished runs as events for notifications.
func (c *Chronos) recentRuns(now time.Time) (events []*trouble.Trouble) {
	if version.CheckMaster(c.versions, "notifications") != nil {
		return nil
	}
	for _, name := range sortedKeys(c.jobs) {
		record := c.jobs[name].record
		for _, run := range record.Past {
			if now.Sub(time.UnixMilli(run.Ended)) > trouble.EventLifetime {
				continue
			}
			result := "has failed"
			if run.State == mesos.TaskState_TASK_FINISHED.String() {
				result = "has succeeded"
			} else if run.Killed {
				result = "was killed"
			}
			events = append(events, &trouble.Trouble{
				Kind: trouble.KindRunFinished, Severity: trouble.Severity_NOTICE, Since: float64(run.Ended) / 1e3, Group: record.Job.Group(),
				Text: "a run of job " + name + " " + result, Affected: []string{"job " + name}, AffectedCount: 1, Next: "troupe job history " + text.ShellLine(name),
			})
		}
	}
	return trouble.RecentEvents(events, now)
}

// overdueTime is how late a run can start before this is reported.
const overdueTime = 5 * time.Minute

// overdue reports a job that should have started some time ago, whatever the reason is.
func (c *Chronos) overdue(j *job, now time.Time) *trouble.Trouble {
	r := j.record
	c.changed = c.changed || len(r.Runs) > 0 || c.waiting.Has(j.name()) // It can become overdue without an event.
	isLate := func(due int64) bool { return due != 0 && now.Sub(time.UnixMilli(due)) >= overdueTime }
	report := func(due int64, why string, hosts ...string) *trouble.Trouble {
		return &trouble.Trouble{
			Kind: "job_overdue", Severity: trouble.Severity_WARNING, Since: float64(due) / 1e3, Hosts: hosts, Reason: cmp.Or(why, "overdue"),
			Text: "job " + j.name() + " is overdue" + why, Step: reason.Do(reason.ShowJob, j.name()),
		}
	}
	for _, run := range r.Runs {
		if run.Started == 0 && run.Unreachable == 0 && isLate(run.Launched) {
			return report(run.Launched, ": its run on "+hostOf(run)+" hasn't started", run.Host)
		}
	}
	var due int64
	if j.isEnabled() && r.Left != 0 {
		due = r.Next
	}
	for _, wish := range r.Wishes {
		if at := max(wish.Due, wish.NotBefore); (wish.ByHand || j.isEnabled()) && (due == 0 || at < due) {
			due = at
		}
	}
	switch {
	case !isLate(due), c.waiting.Has(j.name()) && !c.learning: // It has only just begun to wait; see waits.
		return nil
	case len(r.Runs) > 0:
		return report(due, ": its previous run hasn't finished", strings.Fields(r.Runs[0].Host)...)
	}
	return report(due, "")
}

// hostOf returns the name that users know for the host of a run.
func hostOf(run *pb.Run) string { return cmp.Or(run.HostName, run.Host) }

// failing reports a job that has no retries left since its last success. A job that was disabled by a user is not
// reported.
func (j *job) failing(disableAfter int32) *trouble.Trouble {
	job := j.record.Job
	failures := job.ErrorsSinceLastSuccess
	if failures == 0 || job.Disabled && (disableAfter == 0 || failures < disableAfter) {
		return nil
	}
	one := &trouble.Trouble{Kind: "job_failing", Severity: trouble.Severity_WARNING, Step: reason.Do(reason.ShowJob, job.Name)}
	one.Text = fmt.Sprintf("job %s has failed", job.Name)
	for i := len(j.record.Past) - 1; i >= 0 && j.record.Past[i].State != mesos.TaskState_TASK_FINISHED.String(); i-- {
		run := j.record.Past[i]
		if one.Since == 0 {
			end := termination.Stored(run.Termination, run.Message)
			one.Text, one.Reason = one.Text+", last on "+hostOf(run), end.GetCause()
			one.Quote(cmp.Or(run.Message, run.State), end.Summary(run.Message))
			if run.Unreachable != 0 && run.State == mesos.TaskState_TASK_LOST.String() {
				one.Hosts, one.Reason = []string{run.Host}, "agent_unreachable"
			}
		}
		one.Since = float64(run.Ended) / 1e3
	}
	if job.Disabled {
		one.Text += "; it is now disabled"
	}
	return one
}

// reportedWait is the problem of a waiting job, and when it was last found, in milliseconds since 1970.
type reportedWait struct {
	problem *trouble.Trouble
	at      int64
}

// lastingWait is like waits, but repeats the last problem after the clock was set back. The job is then no longer due, but its problem
// must not count as resolved.
func (c *Chronos) lastingWait(j *job, now time.Time) *trouble.Trouble {
	if c.waiting.Has(j.name()) {
		if one := c.waits(j, now); one != nil {
			j.lastWait = &reportedWait{proto.CloneOf(one), now.UnixMilli()}
			return one
		}
	}
	if j.lastWait == nil || now.UnixMilli() >= j.lastWait.at {
		return nil
	}
	c.changed = true
	return proto.CloneOf(j.lastWait.problem)
}

// waits reports a job that has been due for some time and has not received a suitable offer.
func (c *Chronos) waits(j *job, now time.Time) *trouble.Trouble {
	wish, _ := j.pendingRun(now.UnixMilli())
	if wish == nil {
		return nil
	}
	if now.Sub(time.UnixMilli(j.queued)) < usualWait {
		c.changed = true // Check again, since the job may be reported later.
		return nil
	}
	o := j.obstacle
	one := &trouble.Trouble{
		Kind: "job_waits", Severity: trouble.Severity_WARNING, Since: float64(wish.Due) / 1e3, Lacks: o.lacks(),
		Text: "job " + j.name() + " is due but waiting: " + j.unused(), Step: reason.Do(reason.ListJobs),
		Volume: o.volume, Hosts: slices.Concat(o.awaited, j.hosts()),
	}
	one.Reason = strings.Join(slices.Concat([]string{o.kind}, strings.Fields(o.volume), j.hosts()), " ")
	if len(j.hosts()) > 0 { // Only the master knows whether these hosts are too small, full or drained.
		one.Step = reason.Do(reason.Explain, j.name())
	}
	if o.kind == "" {
		one.Kind, one.Text = "no_offers", "job "+j.name()+" is due but has received no offers"
	}
	return one
}

// Notifier is the name of the adapter that delivers notifications.
const Notifier = "notifier"

// notify sends a notification to the job's owners once the change is durable.
func (c *Chronos) notify(s *framework.Session, j *job, message, subject string, args ...any) {
	if !c.config.Notify {
		return
	}
	prefix := "[Chronos] "
	if c.config.Cluster != "" {
		prefix = "[" + c.config.Cluster + "] " + prefix
	}
	c.journal.Send(actors.PID{Name: Notifier, Address: s.Self().Address}, &pb.Notice{
		Job: proto.CloneOf(j.record.Job), Subject: prefix + fmt.Sprintf(subject, args...), Message: message,
	})
}

// notifyOfFailure reports the result of the last attempt.
func (c *Chronos) notifyOfFailure(s *framework.Session, j *job, run *pb.Run) {
	message := fmt.Sprintf("'%s'. Retries attempted: %d.\nTask id: %s\nHost: %s\n", timestamp(s), run.Wish.GetAttempt(), run.TaskId, run.Host)
	if run.Message != "" {
		message += "The scheduler provided this message:\n\n" + run.Message
	}
	if j.record.Job.Disabled {
		c.notify(s, j, message, "job '%s' disabled", j.name())
		return
	}
	c.notify(s, j, message, "job '%s' failed!", j.name())
}
