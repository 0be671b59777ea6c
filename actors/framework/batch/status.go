package batch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// status returns a copy of what clients may see of a job. Scripts and variables often contain passwords, so nobody gets them.
func (q *queue) status(s *framework.Session, j *job, withItems bool) *pb.Status {
	spec := proto.CloneOf(j.spec())
	spec.Script, spec.Env, spec.PatternEnv = "", nil, nil
	why := q.reason(j)
	status := &pb.Status{
		Id: j.id(), Job: spec, Principal: j.submission.Principal, Submitted: j.submission.Time, FrameworkId: s.FrameworkID().GetValue(),
		State: j.state(), Reason: why.GetText(), Progress: proto.CloneOf(j.progress), Confined: j.submission.Confined,
		Waiting: j.count(pb.State_WAITING), Running: j.count(pb.State_RUNNING), Succeeded: j.count(pb.State_SUCCEEDED),
		Failed: j.count(pb.State_FAILED), Canceled: j.count(pb.State_CANCELED), FirstNumber: j.submission.FirstNumber,
	}
	if withItems {
		for _, item := range j.sortedItems() {
			status.Items = append(status.Items, proto.CloneOf(item))
		}
		reasons := []*reason.Reason{why, j.firstFailure(status.Items)}
		status.Reasons = slices.DeleteFunc(reasons, func(one *reason.Reason) bool { return one == nil })
	}
	return status
}

// reason returns why items of a job wait or were canceled; nil if there are no such items.
func (q *queue) reason(j *job) *reason.Reason {
	wait := func(code, text string) *reason.Reason { return reason.Blocker(code, j.subject(), text) }
	switch isWaiting := j.count(pb.State_WAITING) > 0; {
	case !isWaiting && j.progress.Canceled == "":
		return nil
	case !isWaiting:
		return reason.New("canceled", j.subject(), j.progress.Canceled).Then("Run it again", reason.RetryBatch, fmt.Sprint(j.id()))
	case len(j.progress.Awaited) > 0:
		return wait("awaits", fmt.Sprint("waits for job ", nameOf(j.progress.Awaited[0])))
	case j.isCapped():
		return wait("capped", fmt.Sprintf("runs at most %d items at a time", j.array.Cap))
	case !q.connected:
		return wait("no_leader", "waits for a leading master").Then("Show the reason", reason.ListProblems)
	case j.holds > 0:
		return wait("restored", "waits for the end of attempts that began after the restored backup")
	case j.line.jobs[0] != j:
		return wait("behind", "waits behind earlier jobs")
	}
	if impediment := q.impediment(j); impediment != "" {
		return wait("blocked", impediment)
	}
	code, shortage := "no_room", "waits for free resources"
	for _, quota := range q.versions.GetQuotas() {
		if quota.Role == j.role() && len(quota.Limits) > 0 {
			shortage += " within the quota of role " + quota.Role
		}
	}
	if crowding := q.crowding(j); crowding != "" {
		code, shortage = pb.Crowded, crowding
	}
	return wait(code, shortage).Then("Show the share and the quota of each group", reason.ListRoles)
}

// subject returns the name by which `troupe why` knows a job.
func (j *job) subject() string { return fmt.Sprint("batch-", j.id()) }

// firstFailure describes the first of the items that has failed; nil if there is none.
func (j *job) firstFailure(items []*pb.Item) *reason.Reason {
	item := ordered.First(items, func(item *pb.Item) bool { return item.State == pb.State_FAILED })
	if item == nil {
		return nil
	}
	name := fmt.Sprint(j.id())
	if j.spec().Array != "" {
		name += fmt.Sprint("_", item.Index)
	}
	return reason.New("failed", j.subject(), name+" has failed: "+item.Message).Then("Show the output", reason.BatchLogs, fmt.Sprint(j.id()))
}

// impediment returns why a job in a line can't start until an operator acts; empty if it can.
func (q *queue) impediment(j *job) string {
	return cmp.Or(q.roles.Get(j.role()).refusal, q.misfit(j, q.presentAgents()))
}

// pageSize is the stored size of the jobs in a response, which limits the time of a turn.
const pageSize = 2 << 20

func (q *queue) findJobs(s *framework.Session, who rights.Set, msg *pb.FindJobs) *pb.JobsFound {
	found, total := &pb.JobsFound{}, 0
	var jobs []*job
	for j := range q.jobs.Values() {
		if (!msg.Active || j.progress.Ended == 0) && who.Level(j.spec().Group) >= rights.Viewer {
			jobs = append(jobs, j)
		}
	}
	if earlier := len(jobs) - int(msg.Latest); msg.Latest > 0 && earlier > 0 {
		running := slices.DeleteFunc(jobs[:earlier], func(j *job) bool { return j.counts[pb.State_RUNNING] == 0 })
		jobs, found.Omitted = append(running, jobs[earlier:]...), uint32(earlier-len(running))
	}
	for _, j := range jobs {
		if j.id() <= msg.After {
			continue
		}
		if found.More = total > pageSize; found.More {
			break
		}
		found.Jobs, total = append(found.Jobs, q.status(s, j, msg.WithItems)), total+j.size()
	}
	return found
}

func (q *queue) metrics() *pb.MetricsFound {
	var waiting int64
	for j := range q.jobs.Values() {
		waiting += int64(j.count(pb.State_WAITING))
	}
	return &pb.MetricsFound{Counters: maps.Clone(q.counters), Gauges: map[string]int64{
		"jobs.active": int64(q.jobs.Len() - q.ended.Len()), "jobs.ended": int64(q.ended.Len()),
		"items.waiting": waiting, "items.running": int64(q.attempts.Len()), "stored.bytes": int64(q.stored["/"]),
	}}
}

const (
	// failureShown is how long a failed job is a problem.
	failureShown = time.Hour
	// maxTroubles is the number of problems that are reported for each role.
	maxTroubles = 10
	// crowdingShown is how long a job waits for the resources of services before that is reported.
	crowdingShown = time.Minute
	// maxEvents is the number of ended jobs in a report.
	maxEvents = 500
)

func (q *queue) findTroubles(s *framework.Session) (found []*trouble.Trouble) {
	byRole, reported := map[string]int{}, map[uint32]bool{}
	report := func(j *job, kind string, severity trouble.Severity, format string, args ...any) *trouble.Trouble {
		one := j.trouble(kind, severity, fmt.Sprintf(format, args...))
		if !reported[j.id()] && byRole[j.role()] < maxTroubles {
			reported[j.id()] = true
			byRole[j.role()]++
			found = append(found, one)
		}
		return one
	}
	for r := range q.roles.Values() {
		for l := range r.lines.Values() {
			if impediment := q.impediment(l.jobs[0]); impediment != "" {
				report(l.jobs[0], "batch_blocked", trouble.Severity_WARNING, "can't start: %s", impediment)
			} else if crowding := q.crowding(l.jobs[0]); crowding != "" && since(s, l.since) >= crowdingShown {
				report(l.jobs[0], "batch_blocked", trouble.Severity_NOTICE, "%s", crowding)
			}
		}
	}
	for a := range q.attempts.Values() {
		if task := ordered.First(a.item().Tasks, isMissing); task != nil && a.job.spec().Image == "" {
			const format = "waits for the unreachable host %s, where it may still be running"
			report(a.job, "batch_unreachable", trouble.Severity_WARNING, format, task.Host).Hosts = []string{task.Host}
		}
	}
	for _, j := range slices.Backward(q.endedWithin(s, failureShown)) {
		if j.state() == pb.State_FAILED {
			report(j, "batch_failed", trouble.Severity_NOTICE, "%s", j.result())
		}
	}
	return found
}

// recentEnds returns the jobs that have ended as events for notifications.
func (q *queue) recentEnds(s *framework.Session) (events []*trouble.Trouble) {
	jobs := q.endedWithin(s, trouble.EventLifetime)
	for _, j := range jobs[max(0, len(jobs)-maxEvents):] {
		event := j.trouble(trouble.KindRunFinished, trouble.Severity_NOTICE, j.result())
		event.Since, events = j.progress.Ended, append(events, event)
	}
	return events
}

func (q *queue) endedWithin(s *framework.Session, period time.Duration) (jobs []*job) {
	for j := range q.ended.Values() {
		if since(s, j.progress.Ended) < period {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// result describes how a job has ended.
func (j *job) result() string {
	switch j.state() {
	case pb.State_SUCCEEDED:
		return "has succeeded"
	case pb.State_CANCELED:
		return "was canceled"
	}
	return fmt.Sprintf("has failed in %d of %d items", j.counts[pb.State_FAILED], j.array.Len())
}

func (j *job) trouble(kind string, severity trouble.Severity, predicate string) *trouble.Trouble {
	text := fmt.Sprintf("batch job %d %s", j.id(), predicate)
	return &trouble.Trouble{
		Kind: kind, Severity: severity, Text: text, Summary: text, Group: j.spec().Group,
		Affected: []string{"job " + j.subject()}, AffectedCount: 1, Step: reason.Do(reason.ShowBatch, fmt.Sprint(j.id())),
	}
}
