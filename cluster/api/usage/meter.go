// Package usage measures the containers in which an agent's tasks run. Prometheus reads the current values, autoscaling
// reads the last hour of each task, and package samples stores a week of the host and of its apps and jobs.
package usage

import (
	"context"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// Meter measures the containers of running tasks.
type Meter struct {
	View       *view.OfAgent
	Containers operator.Containers
	// MemoryGroup returns the memory cgroup of a process, and the bytes of its inactive file cache; optional.
	MemoryGroup func(pid uint32) (group string, inactiveFile uint64, err error)
}

// reading is the current usage of a container with at least one task. Tasks of a custom executor can share it.
type reading struct {
	tasks []view.TaskRun
	id    *mesos.ContainerID
	*mesos.ResourceStatistics
	// cgroup and pid, the first process, are known if the container has a memory cgroup.
	cgroup string
	pid    uint32
	// workingSet is the memory that counts towards the limit and that the kernel can't easily reclaim, in bytes.
	workingSet uint64
}

// timeout limits the duration of all measurements together. Containers without a result are omitted.
const timeout = 5 * time.Second

// read measures the containers of all running tasks that a reader may view.
func (m *Meter) read(ctx context.Context, who rights.Set) []*reading {
	return m.measureAll(ctx, m.visibleTasks(who))
}

func (m *Meter) visibleTasks(who rights.Set) []view.TaskRun {
	return slices.DeleteFunc(m.View.TaskRuns(local.LocalTaskChanged_LAUNCHED), func(run view.TaskRun) bool {
		executor := run.Executor.GetExecutor()
		return !who.SeesFramework(run.Framework) || !who.SeesExecutor(executor, run.Framework) || !who.SeesTask(run.Task, run.Framework) ||
			!who.MayFor(rights.ViewContainer, rights.ExecutorOwner(executor, run.Framework))
	})
}

func (m *Meter) measureAll(ctx context.Context, tasks []view.TaskRun) []*reading {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	results := make([]*reading, len(tasks))
	// Reading a container's statistics from the kernel takes some time, so it uses all CPUs.
	var readers errgroup.Group
	readers.SetLimit(runtime.GOMAXPROCS(0))
	for i, task := range tasks {
		readers.Go(func() error {
			results[i] = m.measure(ctx, task)
			return nil
		})
	}
	readers.Wait()
	byContainer := map[string]*reading{}
	var list []*reading
	for _, one := range results {
		switch {
		case one == nil:
		case byContainer[one.key()] != nil:
			shared := byContainer[one.key()]
			shared.tasks = append(shared.tasks, one.tasks...)
		default:
			byContainer[one.key()] = one
			list = append(list, one)
		}
	}
	return list
}

// measure returns the usage of the task's container. If it shares the cgroup of its parent, that is measured instead.
// It returns nil if there are no values.
func (m *Meter) measure(ctx context.Context, task view.TaskRun) *reading {
	for id := task.Container(); id != nil; id = id.GetParent() {
		now, err := m.Containers.Usage(ctx, id)
		if err != nil || now == nil || now.CpusUserTimeSecs == nil && now.MemRssBytes == nil {
			continue
		}
		r := &reading{tasks: []view.TaskRun{task}, id: id, ResourceStatistics: now, workingSet: now.GetMemRssBytes()}
		if now.MemTotalBytes == nil || m.MemoryGroup == nil {
			return r
		}
		r.workingSet = now.GetMemTotalBytes()
		if status, err := m.Containers.Status(ctx, id); err == nil {
			if group, inactive, err := m.MemoryGroup(status.GetExecutorPid()); err == nil {
				r.cgroup, r.pid, r.workingSet = group, status.GetExecutorPid(), r.workingSet-min(inactive, r.workingSet)
			}
		}
		return r
	}
	return nil
}

func (r *reading) key() string {
	key := ""
	for id := r.id; id != nil; id = id.GetParent() {
		key = "/" + id.GetValue() + key
	}
	return key
}
