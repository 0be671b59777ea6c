package jobs

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Job is a requested job.
type Job struct {
	Name string
	// The job is due at Start and then after each Interval, Count times in total.
	Start    time.Time
	Interval time.Duration
	Count    int
	// Epsilon is the permitted delay of a run, and Duration its running time.
	Epsilon, Duration time.Duration
	// Acknowledged is the time at which the job was confirmed; zero if it wasn't, so the job may or may not run.
	Acknowledged time.Time
	// Over: the scheduler has reported that all runs are finished, and either its clock was wrong, or the last two have failed.
	Over bool
}

// Run is a process that actually ran. All times except Due refer to the checker's clock, which never jumps.
type Run struct {
	Job string
	// Due is the scheduled time that the run received.
	Due time.Time
	// Launched is the time of the launch, and Misled the last time before it at which the scheduler's clock was wrong;
	// zero if never.
	Launched, Misled time.Time
	Began            time.Time
	// Ended is zero if the end is unknown. Completed: the process ended by itself.
	Ended     time.Time
	Completed bool
	// OutOfReach is the time at which the scheduler was notified that the agent is unreachable; zero if never. The run
	// can then be retried although it may still be active.
	OutOfReach time.Time
	// Killed: the scheduler was notified that the run was killed, or that its restarted agent has lost it. The run
	// can then be retried, although it may have completed at the same moment.
	Killed bool
}

// Span is a period with a fault.
type Span struct{ From, Until time.Time }

// History contains the expected and the actual runs.
type History struct {
	Jobs     map[string]*Job
	Runs     []*Run
	Troubles []Span // sorted, without overlaps
	// Recovery is the time after a fault until which everything must work again.
	Recovery time.Duration
}

// forgiveness is added to each epsilon, as in Jepsen, since it takes a moment to start a run.
const forgiveness = 5 * time.Second

// Judge returns all violations so far.
//
// A job is due at its target times, Start + k·Interval. For each target, a run must start within Epsilon and be
// completed. During a fault, and within Recovery after it, runs can be late. One run then replaces all targets that
// have passed in the meantime. No target has two runs, unless the first one was interrupted or became unreachable. This
// isn't checked while the scheduler's clock is wrong, and for some time afterwards.
func (h *History) Judge(now time.Time) (broken []string) {
	runs := map[string][]*Run{}
	for _, r := range h.Runs {
		runs[r.Job] = append(runs[r.Job], r)
	}
	for _, name := range slices.Sorted(maps.Keys(runs)) {
		if h.Jobs[name] == nil {
			broken = append(broken, fmt.Sprintf("job %s ran at %s, but was not requested", name, clock(runs[name][0].Began)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.Jobs)) {
		of := runs[name]
		slices.SortStableFunc(of, func(a, b *Run) int { return a.Began.Compare(b.Began) })
		j := h.Jobs[name]
		broken = append(broken, untimely(j, of)...)
		broken = append(broken, twice(of)...)
		if !j.Acknowledged.IsZero() && !j.Over {
			broken = append(broken, h.unmet(j, of, now)...)
		}
	}
	return broken
}

func clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// untimely returns runs without a target, or that start before it.
func untimely(j *Job, runs []*Run) (broken []string) {
	targets := map[time.Time]bool{}
	for _, r := range runs {
		if since := r.Due.Sub(j.Start); since < 0 || since%j.Interval != 0 {
			broken = append(broken, fmt.Sprintf("job %s ran at %s for %s, which is not in its schedule", j.Name, clock(r.Began), clock(r.Due)))
		}
		if r.Began.Before(r.Due) && !r.misled() {
			broken = append(broken, fmt.Sprintf("job %s ran at %s, before it was due at %s", j.Name, clock(r.Began), clock(r.Due)))
		}
		targets[r.Due] = true
	}
	if len(targets) > j.Count {
		broken = append(broken, fmt.Sprintf("job %s ran for %d different times, but its schedule has %d", j.Name, len(targets), j.Count))
	}
	return broken
}

// aftermath is how long after a correction of its clock the scheduler may still launch runs that were planned with the
// wrong time, such as retries.
const aftermath = 10 * time.Minute

func (r *Run) misled() bool { return r.Launched.Sub(r.Misled) <= aftermath }

// replaces reports whether the run was launched after another one had become unreachable.
func (r *Run) replaces(other *Run) bool {
	return !other.OutOfReach.IsZero() && !other.OutOfReach.After(r.Launched)
}

// twice returns targets with two runs. The runs must be sorted by start time.
func twice(runs []*Run) (broken []string) {
	last := map[time.Time]*Run{}
	for _, r := range runs {
		before := last[r.Due]
		last[r.Due] = r
		early := before != nil && before.Began.Before(before.Due)                             // this is reported separately
		if before == nil || early || r.misled() || r.replaces(before) || before.replaces(r) { // A launch can be delayed.
			continue
		}
		if before.Completed && !before.Killed || before.Ended.After(r.Began) {
			broken = append(broken, fmt.Sprintf("job %s was due once at %s, but ran twice, at %s and at %s",
				r.Job, clock(r.Due), clock(before.Began), clock(r.Began)))
		}
	}
	return broken
}

// unmet returns targets for which no run was completed in time.
func (h *History) unmet(j *Job, runs []*Run, now time.Time) (broken []string) {
	for k := range j.Count {
		target := j.Start.Add(time.Duration(k) * j.Interval)
		latest := h.latest(slices.MaxFunc([]time.Time{target, j.Acknowledged}, time.Time.Compare), j.Epsilon+forgiveness)
		if latest.Add(j.Duration + forgiveness).After(now) {
			break
		}
		if !met(runs, target, latest) {
			broken = append(broken, fmt.Sprintf("job %s was due at %s, but no run that started by %s was completed", j.Name, clock(target), clock(latest)))
		}
	}
	return broken
}

// latest returns the latest permitted start of a run that is due at that time.
func (h *History) latest(due time.Time, epsilon time.Duration) time.Time {
	for _, trouble := range h.Troubles {
		if well := trouble.Until.Add(h.Recovery); trouble.From.Before(due.Add(epsilon)) && well.After(due) {
			due = well
		}
	}
	return due.Add(epsilon)
}

// met reports whether a completed run started in this period, or was started earlier for this target because the clock
// was ahead.
func met(runs []*Run, target, latest time.Time) bool {
	return slices.ContainsFunc(runs, func(r *Run) bool {
		return r.Completed && !r.Began.After(latest) && (r.Due.Equal(target) || !r.Began.Before(target))
	})
}
