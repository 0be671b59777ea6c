package usage

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/messages/history"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

const (
	// Interval is the time between two samples. All agents measure at multiples of it, so that samples can be added up.
	Interval = samples.Interval
	// keep is the age at which samples are removed.
	keep = time.Hour
)

// History measures the tasks and the host. It keeps the last hour of each task in memory, and passes the sums for apps and jobs to
// package samples.
type History struct {
	Meter
	// Sampler returns a cheap way to measure a container with this first process, or nil; optional.
	Sampler func(id *mesos.ContainerID, pid uint32) sampler
	// Connections counts the connections that other containers have opened to one; optional.
	Connections func(container string) (int, error)

	// WorkDir gets the samples, and CgroupRoot contains the groups of MemoryGroup.
	WorkDir, CgroupRoot string
	// DiskSpace returns the bytes of the file system with WorkDir, and VolumeBytes those of the volume with a persistence ID; optional.
	DiskSpace   func() (used, total uint64, err error)
	VolumeBytes func(id string) uint64
	Log         zerolog.Logger

	host     hostMeter
	samplers map[string]groupSampler // by container ID; used only by Run

	mu    sync.Mutex
	tasks map[taskKey]*series
}

type taskKey struct{ framework, task string }

// sample has 16 bytes, so a task has up to 6 KB of samples.
type sample struct {
	at        uint32 // seconds since 1970
	cpus      float32
	mem       float32 // in bytes
	throttled float32
}

// series contains the samples of a task, oldest first, and the counters of the last measurement.
type series struct {
	samples            []sample
	seconds, timestamp float64
	periods, throttled uint32
}

// Run measures at each interval until ctx ends.
func (h *History) Run(ctx context.Context) {
	began := time.Now()
	started, workloads := began.Unix(), newWorkloadMeter(h, began)
	h.host.measure(began, 0)
	samples.Recorder{WorkDir: h.WorkDir, DiskSpace: h.DiskSpace, Log: h.Log, Measure: func(seconds float32) *history.Sample {
		if ctx.Err() != nil {
			return nil
		}
		now := time.Now()
		readings := h.sample(ctx)
		h.add(now.Round(Interval), readings)
		sample := &history.Sample{Host: h.host.measure(now, seconds), Workloads: workloads.measure(now, seconds, readings)}
		sample.AgentStarted, started = started, 0
		return sample
	}}.Run(ctx)
}

// add stores measurements, and removes samples that are too old.
func (h *History) add(at time.Time, readings []*reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tasks == nil {
		h.tasks = map[taskKey]*series{}
	}
	for _, r := range readings {
		for _, task := range r.tasks {
			key := taskKey{task.Task.GetFrameworkId().GetValue(), task.Task.GetTaskId().GetValue()}
			if h.tasks[key] == nil {
				h.tasks[key] = &series{}
			}
			h.tasks[key].add(at, r)
		}
	}
	oldest := uint32(at.Add(-keep).Unix())
	for key, of := range h.tasks {
		if of.removeBefore(oldest); len(of.samples) == 0 && of.timestamp < float64(oldest) {
			delete(h.tasks, key)
		}
	}
}

// add stores a measurement. The first one only provides the counters for the next.
func (s *series) add(at time.Time, r *reading) {
	seconds := r.GetCpusUserTimeSecs() + r.GetCpusSystemTimeSecs()
	if elapsed := r.GetTimestamp() - s.timestamp; s.timestamp > 0 && elapsed > 0 {
		one := sample{at: uint32(at.Unix()), cpus: float32(max(0, seconds-s.seconds) / elapsed), mem: float32(r.workingSet)}
		if r.GetCpusNrPeriods() > s.periods && r.GetCpusNrThrottled() > s.throttled {
			one.throttled = float32(r.GetCpusNrThrottled()-s.throttled) / float32(r.GetCpusNrPeriods()-s.periods)
		}
		// After a late measurement or a correction of the clock, samples with this time or later ones can exist.
		for n := len(s.samples); n > 0 && s.samples[n-1].at >= one.at; n-- {
			s.samples = s.samples[:n-1]
		}
		if len(s.samples) == cap(s.samples) { // append would allocate more than necessary
			s.samples = append(make([]sample, 0, min(2*len(s.samples)+8, int(keep/Interval)+1)), s.samples...)
		}
		s.samples = append(s.samples, one)
	}
	s.seconds, s.timestamp, s.periods, s.throttled = seconds, r.GetTimestamp(), r.GetCpusNrPeriods(), r.GetCpusNrThrottled()
}

func (s *series) removeBefore(oldest uint32) {
	n := 0
	for n < len(s.samples) && s.samples[n].at <= oldest {
		n++
	}
	if n > 0 {
		s.samples = s.samples[:copy(s.samples, s.samples[n:])]
	}
}

// TaskHistory is an element of the response of /usage-history. The lists have the same length.
type TaskHistory struct {
	FrameworkID   string    `json:"framework_id"`
	TaskID        string    `json:"task_id"`
	CPUsRequested float64   `json:"cpus_requested"`
	MemRequested  float64   `json:"mem_requested"` // in bytes
	Times         []uint32  `json:"times"`         // seconds since 1970
	CPUs          []float32 `json:"cpus"`
	Mem           []float32 `json:"mem"` // in bytes
	Throttled     []float32 `json:"throttled"`
	// Connections replaces the samples if the query asks for it.
	Connections *int `json:"connections,omitempty"`
}

// Histories is the response of /usage-history.
type Histories struct {
	Interval float64       `json:"interval"` // in seconds
	Tasks    []TaskHistory `json:"tasks"`
}

// Query contains the parameters of /usage-history.
type Query struct {
	Framework string
	Tasks     []string
	// Samples is the number of latest samples to return.
	Samples int
	// Connections asks for the present number of connections from other containers.
	Connections bool
}

// maxTasks is the maximum number of tasks in a request, whose IDs have to fit into a URL.
const maxTasks = 200

// ParseQuery reads the parameters of a request.
func ParseQuery(r *http.Request) (Query, *web.Refusal) {
	query := r.URL.Query() // web.Query keeps only one value
	q := Query{Framework: query.Get("framework_id"), Tasks: query["task_id"], Samples: int(keep/Interval) + 1}
	q.Connections = query.Get("connections") == "true"
	if q.Framework == "" || len(q.Tasks) == 0 || len(q.Tasks) > maxTasks {
		return q, web.BadRequest("/usage-history requires framework_id, and task_id 1 to %d times.", maxTasks)
	}
	if text := query.Get("samples"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return q, web.BadRequest("Invalid samples '%s': must be a number above 0.", text)
		}
		q.Samples = min(n, q.Samples)
	}
	return q, nil
}

// ServeHTTP returns the samples of tasks that the client may view. Others are omitted.
func (h *History) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	query, refusal := ParseQuery(r)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	response := Histories{Interval: Interval.Seconds(), Tasks: []TaskHistory{}}
	who := access.Rights(r)
	for _, id := range query.Tasks {
		task := h.View.Task(who, query.Framework, id)
		if task == nil {
			continue
		}
		if owner, _ := h.View.OwnerOf(task.ContainerId.GetValue()); !who.MayFor(rights.ViewContainer, owner) {
			continue
		}
		if query.Connections && h.Connections != nil {
			if count, err := h.Connections(task.ContainerId.GetValue()); err == nil {
				response.Tasks = append(response.Tasks, TaskHistory{FrameworkID: query.Framework, TaskID: id, Connections: &count})
			}
		} else if one := h.of(taskKey{query.Framework, id}, query.Samples); one != nil {
			requested := resources.New(task.Task.Resources...)
			one.CPUsRequested, one.MemRequested = requested.CPUs().Float(), requested.Mem().Float()*(1<<20)
			response.Tasks = append(response.Tasks, *one)
		}
	}
	web.JSON(w, r, web.NewBody(web.PlainJSON(response)))
}

// of returns the latest samples of a task; nil: there are none.
func (h *History) of(key taskKey, n int) *TaskHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	of := h.tasks[key]
	if of == nil || len(of.samples) == 0 {
		return nil
	}
	one := &TaskHistory{FrameworkID: key.framework, TaskID: key.task}
	for _, s := range of.samples[max(0, len(of.samples)-n):] {
		one.Times, one.CPUs = append(one.Times, s.at), append(one.CPUs, s.cpus)
		one.Mem, one.Throttled = append(one.Mem, s.mem), append(one.Throttled, s.throttled)
	}
	return one
}
