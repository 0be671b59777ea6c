package usage

import (
	"context"

	"github.com/troupe-project/troupe/cluster/api/view"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A sampler measures only the values of a container that a History keeps.
type sampler = func() (statistics *mesos.ResourceStatistics, workingSet uint64, err error)

// groupSampler is a sampler with the cgroup that it measures.
type groupSampler struct {
	measure sampler
	cgroup  string
}

// sample measures all running tasks. Complete measurements would take a quarter of an idle cluster's CPU time, so a task
// gets a sampler after its first one.
func (h *History) sample(ctx context.Context) (readings []*reading) {
	former := h.samplers
	h.samplers = make(map[string]groupSampler, len(former))
	try := func(task view.TaskRun, s groupSampler) bool {
		if s.measure == nil {
			return false
		}
		statistics, workingSet, err := s.measure()
		if err != nil {
			return false
		}
		h.samplers[task.Container().GetValue()] = s
		r := &reading{tasks: []view.TaskRun{task}, ResourceStatistics: statistics, workingSet: workingSet, cgroup: s.cgroup}
		readings = append(readings, r)
		return true
	}
	var others []view.TaskRun
	for _, task := range h.visibleTasks(nil) {
		if !try(task, former[task.Container().GetValue()]) {
			others = append(others, task)
		}
	}
	for _, r := range h.measureAll(ctx, others) {
		// A nested container that is measured by its parent's cgroup may get its own later.
		hasOwnGroup := r.pid != 0 && len(r.tasks) == 1 && r.id.GetValue() == r.tasks[0].Container().GetValue()
		if !hasOwnGroup || h.Sampler == nil || !try(r.tasks[0], groupSampler{h.Sampler(r.id, r.pid), r.cgroup}) {
			readings = append(readings, r)
		}
	}
	return readings
}
