package usage

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/termination"
)

const (
	// maxName limits what a framework's names add to each sample.
	maxName = 255
	// maxExitDelay is the time in seconds within which the view shows that a task has ended.
	maxExitDelay = 300
)

// workloadMeter turns the counters of containers into the sums of a history.Sample. Only History.Run uses it.
type workloadMeter struct {
	*History
	// started is the start of the agent, and previous the last measurement, in seconds since 1970.
	started, previous float64
	containers        map[string]*counters // by ID
	counted           map[taskKey]bool     // the tasks that have ended recently
}

// counters are those of a container at the last measurement.
type counters struct {
	cpuSeconds         float64
	periods, throttled uint32
	waits              waitMeter
}

func newWorkloadMeter(h *History, now time.Time) *workloadMeter {
	return &workloadMeter{History: h, started: inSeconds(now), previous: inSeconds(now)}
}

func inSeconds(at time.Time) float64 { return float64(at.UnixMicro()) / 1e6 }

// measure returns what the workloads have used in the seconds before now.
func (m *workloadMeter) measure(now time.Time, seconds float32, readings []*reading) []*history.Workload {
	sums, former, volumes := history.Workloads{}, m.containers, map[string]bool{}
	m.containers = make(map[string]*counters, len(former))
	for _, r := range readings {
		id := r.tasks[0].Container().GetValue()
		one := workloadOf(r.tasks[0]).Workload()
		m.containers[id] = cmp.Or(former[id], &counters{})
		one.Usage = m.containers[id].advance(r)
		if statuses := r.tasks[0].Task.Statuses; former[id] == nil && (len(statuses) == 0 || statuses[0].GetTimestamp() < m.previous) {
			one.Usage = &history.Usage{} // Its counters include an earlier time.
		}
		one.Usage.Mem = float32(r.workingSet) * seconds
		if r.cgroup != "" {
			file := func(resource string) string { return m.CgroupRoot + r.cgroup + "/" + resource + ".pressure" }
			m.containers[id].waits.measure(now, file, one.Usage)
		}
		for _, task := range r.tasks {
			m.addResources(one.Usage, task.Task.Resources, seconds, volumes)
		}
		sums.Add(one)
	}
	m.addExits(now, sums)
	m.previous = inSeconds(now)
	return sums.Sorted()
}

// advance returns the increase of the counters. Without cgroups, they fall when a process exits.
func (c *counters) advance(r *reading) *history.Usage {
	cpuSeconds, periods, throttled := r.GetCpusUserTimeSecs()+r.GetCpusSystemTimeSecs(), r.GetCpusNrPeriods(), r.GetCpusNrThrottled()
	increase := &history.Usage{
		Cpus:    float32(max(0, cpuSeconds-c.cpuSeconds)),
		Periods: periods - min(c.periods, periods), ThrottledPeriods: throttled - min(c.throttled, throttled),
	}
	c.cpuSeconds, c.periods, c.throttled = cpuSeconds, periods, throttled
	return increase
}

// addResources adds what a task has requested, and its volumes unless they are counted already.
func (m *workloadMeter) addResources(to *history.Usage, all []*mesos.Resource, seconds float32, counted map[string]bool) {
	for _, resource := range all {
		amount, volume := float32(resource.GetScalar().GetValue())*seconds, resource.GetDisk().GetPersistence().GetId()
		switch {
		case resource.GetName() == "cpus":
			to.CpusTotal += amount
		case resource.GetName() == "mem":
			to.MemTotal += amount * (1 << 20)
		case volume != "" && !counted[volume] && m.VolumeBytes != nil:
			to.Disk, counted[volume] = to.Disk+float32(m.VolumeBytes(volume))*seconds, true
		}
	}
}

func workloadOf(run view.TaskRun) history.Key {
	short := func(name string) string { return strings.ToValidUTF8(name[:min(len(name), maxName)], "") }
	owner := rights.TaskOwner(run.Task, run.Framework)
	key := history.Key{
		Kind: history.Workload_FRAMEWORK, Name: short(run.Framework.GetName()), Group: short(owner.Group), User: short(owner.User),
	}
	if app, job := tasklogs.AppAndJob(run.Task, run.Framework); app != "" {
		key.Kind, key.Name = history.Workload_APP, short(app)
	} else if job != "" {
		key.Kind, key.Name = history.Workload_JOB, short(job)
	}
	return key
}

// addExits adds each ended task once. An earlier process of the agent has counted those that ended before this one started.
func (m *workloadMeter) addExits(now time.Time, sums history.Workloads) {
	former := m.counted
	m.counted = map[taskKey]bool{}
	for _, run := range m.View.TaskRuns(local.LocalTaskChanged_TERMINATED, local.LocalTaskChanged_COMPLETED) {
		statuses := run.Task.Statuses
		if len(statuses) == 0 || statuses[len(statuses)-1].GetTimestamp() < max(m.started, inSeconds(now)-maxExitDelay) {
			continue
		}
		key := taskKey{run.Task.GetFrameworkId().GetValue(), run.Task.GetTaskId().GetValue()}
		if m.counted[key] = true; former[key] {
			continue
		}
		one := workloadOf(run).Workload()
		isInstance := one.Kind == history.Workload_APP && strings.Contains(key.task, ".instance-")
		if one.Exit = exitOf(statuses[len(statuses)-1], isInstance); one.Exit == nil {
			continue
		}
		if !one.Exit.Stopped {
			one.Usage = &history.Usage{Restarts: 1}
		}
		sums.Add(one)
	}
}

// exitOf returns nil for the normal end of a task that isn't meant to keep running.
func exitOf(status *mesos.TaskStatus, isInstance bool) *history.Exit {
	end := termination.Of(status)
	exit := &history.Exit{Time: int64(status.GetTimestamp()), Text: "failed"}
	if _, hasResult := end.ShellStatus(); hasResult {
		exit.Text = end.Result()
	}
	if status.GetState() == mesos.TaskState_TASK_KILLED {
		exit.Text, exit.Stopped = "was stopped", end.GetCause() != termination.Unhealthy
	}
	if !isInstance && (exit.Stopped || status.GetState() == mesos.TaskState_TASK_FINISHED) {
		return nil
	}
	exit.Text += end.Summary("")
	return exit
}

// waitMeter measures the time in which processes have waited for resources, which Linux calls pressure.
type waitMeter struct {
	at      time.Time // of the last attempt
	isKnown bool
	totals  [3]float64 // in seconds
}

// measure reads the files of the kernel only when a minute ends, because that costs as much as all other measurements.
func (w *waitMeter) measure(now time.Time, file func(resource string) string, to *history.Usage) {
	if !w.at.IsZero() && now.Round(Interval).Second() != 0 {
		return
	}
	former := *w
	*w = waitMeter{at: now}
	for i, resource := range [...]string{"cpu", "memory", "io"} {
		content, _ := os.ReadFile(file(resource)) // Version 1 of cgroups and some kernels have no such files.
		some, _, _ := strings.Cut(string(content), "\n")
		_, total, _ := strings.Cut(some, "total=")
		microseconds, err := strconv.ParseUint(total, 10, 64)
		if err != nil {
			return
		}
		w.totals[i] = float64(microseconds) / 1e6
	}
	if w.isKnown = true; former.isKnown {
		waited := func(i int) float32 { return float32(max(0, w.totals[i]-former.totals[i])) }
		to.CpuWait, to.MemWait, to.IoWait, to.WaitMeasured = waited(0), waited(1), waited(2), float32(now.Sub(former.at).Seconds())
	}
}
