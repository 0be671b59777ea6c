package machine

import (
	"maps"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// load returns the data that the agent finds after a crash. If a file is missing in an existing directory, writing it
// was never finished or confirmed. Its contents are lost, but this is not an error.
func (d *disk) load(boot int, now time.Time) *local.CheckpointLoaded {
	loaded := &local.CheckpointLoaded{
		Rebooted: d.boot != 0 && d.boot != boot, Resources: d.resources.GetResources(), Operations: d.resources.GetOperations(),
		AgentIds: slices.Sorted(maps.Keys(d.sandboxes)), SinceNanos: nanos(d.since),
	}
	d.boot = boot
	agent := d.agents[d.latest]
	if d.latest == "" || agent == nil || agent.info == nil {
		return loaded
	}
	loaded.Agent, loaded.DrainConfig = agent.info, agent.drain
	d.closeAbandoned(now)
	for _, id := range slices.Sorted(maps.Keys(agent.frameworks)) {
		framework := agent.frameworks[id]
		if framework.info == nil {
			delete(agent.frameworks, id)
			continue
		}
		loaded.Frameworks = append(loaded.Frameworks, &local.FrameworkCheckpoint{
			Info: framework.info, Executors: d.loadExecutors(location{agent: d.latest, framework: id}, framework)})
	}
	return loaded
}

// closeAbandoned marks runs with a sandbox but without a checkpoint as completed. They belong to frameworks without
// checkpointing.
func (d *disk) closeAbandoned(now time.Time) {
	for at := range d.runs { // any order: each is marked in the same way
		if at.agent != d.latest || d.hasRun(at) {
			continue
		}
		d.run(at).completed = now
		id := &mesos.FrameworkID{Value: &at.framework}
		if framework := d.framework(at); framework.info == nil {
			framework.info = &mesos.FrameworkInfo{Id: id, User: proto.String(""), Name: proto.String(""), Checkpoint: proto.Bool(true)}
		}
		if executor := d.executor(at); executor.info == nil {
			executor.info = &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &at.executor}, FrameworkId: id}
		}
	}
}

func (d *disk) hasRun(at location) bool {
	if framework := d.agents[at.agent].frameworks[at.framework]; framework != nil {
		if executor := framework.executors[at.executor]; executor != nil {
			return executor.runs[at.container] != nil
		}
	}
	return false
}

func (d *disk) loadExecutors(at location, framework *frameworkFolder) []*local.ExecutorCheckpoint {
	var found []*local.ExecutorCheckpoint
	for _, at.executor = range slices.Sorted(maps.Keys(framework.executors)) {
		executor := framework.executors[at.executor]
		if executor.info == nil {
			delete(framework.executors, at.executor)
			continue
		}
		runs := slices.Sorted(maps.Keys(executor.runs))
		if i := slices.Index(runs, executor.latest); i > 0 {
			runs = slices.Insert(slices.Delete(runs, i, i+1), 0, executor.latest)
		}
		for _, at.container = range runs {
			run := executor.runs[at.container]
			found = append(found, &local.ExecutorCheckpoint{
				Info: executor.info, ContainerId: &mesos.ContainerID{Value: proto.String(at.container)},
				Directory: d.sandbox(at), CommandExecutor: run.commandExecutor, Tasks: run.loadTasks(),
				Completed: !run.completed.IsZero(), CompletedNanos: nanos(run.completed),
			})
		}
	}
	return found
}

func (r *runFolder) loadTasks() []*local.TaskCheckpoint {
	var found []*local.TaskCheckpoint
	for _, id := range slices.Sorted(maps.Keys(r.tasks)) {
		task := r.tasks[id]
		info := task.task
		if info == nil {
			info = local.UnstoredTask(task.updates)
		}
		if info != nil {
			found = append(found, &local.TaskCheckpoint{Task: info, Launch: task.launch, Updates: slices.Clone(task.updates)})
		}
	}
	return found
}

func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// limits are the resource limits of a container: CPUs, and MB of memory and disk space.
type limits struct{ cpus, mem, disk float64 }

// unlimited is for processes outside of the container, such as checks.
var unlimited = limits{math.Inf(1), math.Inf(1), math.Inf(1)}

// limitsOf returns the limits that an agent with all isolators sets: CPUs are shared unless the task has a limit, and
// disk usage is only limited if the task requests disk space.
func limitsOf(order *local.LaunchContainer) limits {
	held, most := resources.New(order.GetResources()...), unlimited
	most.mem = held.Mem().Float()
	if limit, given := order.GetLimits()["cpus"]; given {
		most.cpus = limit
	}
	if limit, given := order.GetLimits()["mem"]; given {
		most.mem = limit
	}
	if disk := held.Disk(); disk > 0 {
		most.disk = disk.Float()
	}
	return most
}

// excess describes a limit whose violation ends the container.
type excess struct {
	resource string
	reason   mesos.TaskStatus_Reason
	message  string
	limit    func(limits) float64
}

var (
	tooMuchMemory = &excess{"mem", mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY, "Memory limit exceeded", func(l limits) float64 { return l.mem }}
	tooMuchDisk   = &excess{"disk", mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK, "Disk usage exceeds quota", func(l limits) float64 { return l.disk }}
)

// judge adds the reason to the end of a container that exceeded its limit.
func (e *excess) judge(order *local.LaunchContainer, end *local.ContainerTerminated) {
	end.Message, end.Reasons = e.message, []mesos.TaskStatus_Reason{e.reason}
	end.Limitation = &mesos.TaskResourceLimitation{Resources: []*mesos.Resource{{
		Name: &e.resource, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(e.limit(limitsOf(order)))}}}}
}
