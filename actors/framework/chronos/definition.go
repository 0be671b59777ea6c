package chronos

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/schedule"
)

// putJob creates or changes a job. Its history is kept, and active runs continue.
func (c *Chronos) putJob(s *framework.Session, msg *pb.PutJob) *pb.Refused {
	if msg.Base != nil {
		return c.putEdit(s, msg)
	}
	job := proto.CloneOf(msg.Job)                                      // The original message was sent.
	if refused := c.authorizeJob(job, rights.Viewer); refused != nil { // for plans
		return refused
	}
	if c.jobs[job.Name] == nil && !isName(job.Name) {
		return refuse("the job's name is invalid: '%s'. Allowed names: '([\\w.-]+)'", job.Name)
	}
	if group := job.Group(); len(group) > confine.MaxName && c.rights().Level("/") < rights.Admin {
		return refuse("the group of job '%s' has %d characters, over the limit of %d", job.Name, len(group), confine.MaxName)
	}
	if refused := c.complete(job, msg.Dependent); refused != nil {
		return refused
	}
	job.Disabled = job.Disabled || c.drill
	before, r := c.jobs[job.Name], &pb.JobRecord{Job: job}
	if before != nil {
		r.Runs, r.Past, r.Missed, r.Successes = before.record.Runs, before.record.Past, before.record.Missed, before.record.Successes
		r.Paused = before.record.Paused && job.Group() == before.record.Job.Group()
		// The existing list stays unchanged, since the change may be rejected or only planned.
		r.Wishes = slices.DeleteFunc(slices.Clone(before.record.Wishes), func(wish *pb.Wish) bool {
			return job.Disabled && (!wish.ByHand || wish.Attempt > 0)
		})
	}
	completeResults(job, before)
	if !msg.Dependent {
		if refused := plan(s, r, before); refused != nil {
			return refused
		}
	}
	if refused := c.checkLimits(job, before); refused != nil {
		return refused
	}
	if refused := checkNetwork(job, before); refused != nil {
		return refused
	}
	if refused := c.confine(r, before); refused != nil {
		return refused
	}
	if job.GetConfined() {
		r.Rules = presentRules
	}
	if refused := c.checkLevel(job, before); refused != nil {
		return refused
	}
	if refused := c.requireMaster(job); refused != nil {
		return refused
	}
	c.refer(job)
	if before != nil {
		c.unlink(before)
		before.record, before.lastWait = r, nil
	} else {
		before = newJob(r)
		c.jobs[job.Name] = before
	}
	c.link(before)
	c.markChanged(before)
	return nil
}

// completeResults sets the counts and times of past runs. As in the original Chronos, exported jobs contain them. Other
// definitions keep those of the existing job.
func completeResults(job *pb.Job, before *job) {
	for _, count := range []*int32{&job.SuccessCount, &job.ErrorCount, &job.ErrorsSinceLastSuccess} {
		*count = max(*count, 0)
	}
	for _, last := range []*string{&job.LastSuccess, &job.LastError} {
		at, err := time.Parse(time.RFC3339, *last)
		if *last = ""; err == nil {
			*last = formatTime(at)
		}
	}
	exported := job.SuccessCount > 0 || job.ErrorCount > 0 || job.LastSuccess != "" || job.LastError != ""
	if before != nil && !exported {
		old := before.record.Job
		job.SuccessCount, job.ErrorCount, job.ErrorsSinceLastSuccess = old.SuccessCount, old.ErrorCount, old.ErrorsSinceLastSuccess
		job.LastSuccess, job.LastError = old.LastSuccess, old.LastError
	}
}

// plan sets the next time at which the job is due. If the schedule hasn't changed, it continues from the current
// position, and a finished schedule stays finished. A job without a schedule runs once, immediately.
func plan(s *framework.Session, r *pb.JobRecord, before *job) *pb.Refused {
	job := r.Job
	job.Schedule = cmp.Or(job.Schedule, "R1//PT24H")
	follows := before != nil && !before.dependent() && before.follows(job.Schedule)
	if follows && before.record.Job.ScheduleTimeZone == job.ScheduleTimeZone {
		job.Schedule, r.Next, r.Left = before.record.Job.Schedule, before.record.Next, before.record.Left
		job.Disabled = job.Disabled || r.Left == 0 && before.record.Job.Disabled
		return nil
	}
	start, continues := s.Now(), follows && strings.Contains(job.Schedule, "//")
	if continues { // The new time zone applies after the next run.
		start = time.UnixMilli(before.record.Next)
	}
	times, err := schedule.Parse(job.Schedule, job.ScheduleTimeZone, start)
	if err != nil {
		return refuse("Cannot parse schedule '%s': %v", job.Schedule, err)
	}
	first, ok := times.First(s.Now())
	if !ok {
		return refuse("The schedule '%s' is never due", job.Schedule)
	}
	job.Schedule, r.Next, r.Left = times.Begun(), first.UnixMilli(), times.Count()
	if continues {
		r.Left = before.record.Left
	}
	return nil
}

// follows reports whether the job already has this schedule: as originally sent, as shown to clients, or without its
// start time while runs remain.
func (j *job) follows(schedule string) bool {
	own := j.record.Job.Schedule
	if count, period, isFromNow := strings.Cut(schedule, "//"); isFromNow {
		return j.record.Left != 0 && strings.HasPrefix(own, count+"/") && strings.HasSuffix(own, "/"+period)
	}
	return schedule == own || schedule == j.shown().Schedule || j.showed(schedule)
}

// showed reports whether clients saw this unlimited schedule before one of the job's past runs. A run can start between
// reading a job and sending it back.
func (j *job) showed(text string) bool {
	r := j.record
	own, errOwn := schedule.Parse(r.Job.Schedule, r.Job.ScheduleTimeZone, time.UnixMilli(r.Next))
	sent, errSent := schedule.Parse(text, r.Job.ScheduleTimeZone, time.UnixMilli(r.Next))
	if errOwn != nil || errSent != nil || r.Left != schedule.Forever {
		return false
	}
	start, _ := sent.First(time.UnixMilli(r.Next))
	run, ok := own.After(start.Add(-1))
	return ok && run.UnixMilli() <= r.Next && own.Text(r.Left, run) == text
}

// complete adds default values to a definition, and returns an error if it is invalid.
func (c *Chronos) complete(job *pb.Job, dependent bool) *pb.Refused {
	if job.Shell == nil {
		job.Shell = new(true)
	}
	if job.Retries == nil {
		job.Retries = new(int32(2))
	}
	job.RunAsUser = cmp.Or(job.RunAsUser, c.config.User)
	for _, amount := range []struct {
		name     string
		value    *float64
		standard float64
	}{{"cpus", &job.Cpus, c.config.CPUs}, {"mem", &job.Mem, c.config.Mem}, {"disk", &job.Disk, c.config.Disk}} {
		if !(*amount.value >= 0) || math.IsInf(*amount.value, 0) {
			return refuse("%s of job '%s' is %v; expected 0 or more", amount.name, job.Name, *amount.value)
		}
		*amount.value = cmp.Or(*amount.value, amount.standard)
	}
	if proto.Equal(job.Container, &pb.Container{}) {
		job.Container = nil // "container": {} has no effect in Chronos, too.
	}
	switch {
	case job.GetRetries() < 0:
		return refuse("retries of job '%s' is %d; expected 0 or more", job.Name, job.GetRetries())
	case job.MaxCompletionTime < 0:
		return refuse("maxCompletionTime of job '%s' is %d; expected a number of seconds, or 0 for no limit", job.Name, job.MaxCompletionTime)
	case job.Command == "" && len(job.Arguments) == 0 && job.Executor == "" && job.Container == nil:
		return refuse("job '%s' needs a command, or a container image that contains one", job.Name)
	}
	if refused := completeFetch(job); refused != nil {
		return refused
	}
	if slices.ContainsFunc(job.EnvironmentVariables, func(v *pb.Variable) bool { return v.Name == "" || strings.ContainsAny(v.Name, "=\x00") }) {
		return refuse("job '%s' has an environment variable with an invalid name", job.Name)
	}
	if refused := cmp.Or(completeContainer(job), checkSecrets(job)); refused != nil {
		return refused
	}
	for _, list := range job.Constraints {
		if _, problem := parseConstraint(list); problem != "" {
			return refuse("constraints of job '%s': %s", job.Name, problem)
		}
	}
	if !dependent {
		job.Parents = nil
		return nil
	}
	job.Schedule, job.ScheduleTimeZone = "", ""
	return c.checkParents(job)
}

func (c *Chronos) checkParents(job *pb.Job) *pb.Refused {
	if len(job.Parents) == 0 {
		return refuse("job '%s' has no parents; expected the names of jobs after which it runs", job.Name)
	}
	slices.Sort(job.Parents)
	job.Parents = slices.Compact(job.Parents)
	for _, parent := range job.Parents {
		if c.jobs[parent] == nil && parent != job.Name {
			return refuse("job '%s' can't run after '%s', which does not exist", job.Name, parent)
		}
	}
	if way := c.cycle(job.Name, job.Parents); way != "" {
		return refuse("job '%s' would depend on itself: %s", job.Name, way)
	}
	return nil
}

// completeFetch converts between the older field uris and the newer field fetch. Clients read both, and may send back
// both.
func completeFetch(job *pb.Job) *pb.Refused {
	if len(job.Fetch) > 0 && len(job.Uris) > 0 {
		same := slices.EqualFunc(job.Fetch, job.Uris, func(fetch *pb.Fetch, uri string) bool { return fetch.Uri == uri })
		if !same {
			return refuse("Tried to add both uri (deprecated) and fetch parameters on %s", job.Name)
		}
	}
	if len(job.Fetch) == 0 {
		for _, uri := range job.Uris {
			job.Fetch = append(job.Fetch, &pb.Fetch{Uri: uri})
		}
	}
	job.Uris = nil
	for _, fetch := range job.Fetch {
		if fetch.Uri == "" {
			return refuse("job '%s' has a fetch entry without a uri", job.Name)
		}
		if fetch.Extract == nil {
			fetch.Extract = new(true)
		}
		job.Uris = append(job.Uris, fetch.Uri)
	}
	return nil
}

// isName reports whether the name is valid for a new job.
func isName(text string) bool { return consistsOf(text, "_.-") }

// isFormerName reports whether the name was valid in Chronos 2.
func isFormerName(text string) bool { return consistsOf(text, "_.- #") }

// consistsOf reports whether a name contains only letters, digits and the given characters, and can be part of a task
// ID.
func consistsOf(text, signs string) bool {
	return text != "" && text != "." && text != ".." && len(text) <= longestName && !strings.ContainsFunc(text, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune(signs, r))
	})
}

// longestName leaves enough space for the other parts of a task ID, which is used as a directory name.
const longestName = 180

// runJob starts a run immediately, regardless of the schedule and even if the job is disabled.
func (c *Chronos) runJob(s *framework.Session, msg *pb.RunJob) *pb.Refused {
	j := c.jobs[msg.Name]
	if j == nil {
		return noSuchJob(msg.Name)
	}
	if refused := cmp.Or(c.checkArguments(j, msg.Arguments), c.checkManualRun(j, msg.Arguments)); refused != nil {
		return refused
	}
	j.record.Wishes = append(j.record.Wishes, &pb.Wish{Due: s.Now().UnixMilli(), Arguments: strings.TrimSpace(msg.Arguments), ByHand: true})
	c.markChanged(j)
	return nil
}

func (c *Chronos) markSuccess(s *framework.Session, msg *pb.MarkSuccess) *pb.Refused {
	j := c.jobs[msg.Name]
	if j == nil {
		return noSuchJob(msg.Name)
	}
	j.record.Successes = nil
	c.succeeded(s, j, &pb.Wish{Due: s.Now().UnixMilli()})
	c.markChanged(j)
	return nil
}

// planned returns the effect of changes. It makes them on a copy, so that a job can follow one that doesn't exist yet.
func (c *Chronos) planned(s *framework.Session, puts []*pb.PutJob) (planned []*pb.PlannedJob) {
	trial := New(c.config)
	trial.caller, trial.versions, trial.config.PublishReferences = c.caller, c.versions, false
	for _, name := range sortedKeys(c.jobs) {
		j := newJob(c.jobs[name].record)
		trial.jobs[name] = j
		trial.link(j)
	}
	for _, put := range puts {
		if refused := trial.putJob(s, put); refused != nil {
			planned = append(planned, &pb.PlannedJob{Refused: refused.Message})
			continue
		}
		after := trial.jobs[put.Job.Name].record
		job := &pb.PlannedJob{After: definitionOf(after.Job), Next: after.Next}
		if before := c.jobs[put.Job.Name]; before != nil {
			job.Before = definitionOf(authorizedPart(before.record))
		}
		planned = append(planned, job)
	}
	return planned
}

// definitionOf returns a job without its statistics.
func definitionOf(job *pb.Job) *pb.Job {
	job = proto.CloneOf(job)
	job.SuccessCount, job.ErrorCount, job.ErrorsSinceLastSuccess, job.LastSuccess, job.LastError = 0, 0, 0, "", ""
	return job
}
