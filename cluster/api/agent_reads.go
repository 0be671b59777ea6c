package api

import (
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func (a *Agent) state(w http.ResponseWriter, r *http.Request) {
	if !a.recovered() {
		web.Recovering("Agent").Send(w)
		return
	}
	web.JSON(w, r, a.view.StateBody(access.Rights(r), a.config.Build, a.config.Flags))
}

// containers handles /containers?container_id and /containers?framework_id[&executor_id].
func (a *Agent) containers(w http.ResponseWriter, r *http.Request) {
	query := web.Query(r)
	container, framework, executor := query.Get("container_id"), query.Get("framework_id"), query.Get("executor_id")
	if container != "" && (framework != "" || executor != "") || executor != "" && framework == "" {
		web.BadRequest("Supported query parameters are container_id only, framework_id only, or executor_id and framework_id only").Send(w)
		return
	}
	chosen := func(e *local.LocalExecutorChanged) bool {
		return (container == "" || e.ContainerId.GetValue() == container) &&
			(framework == "" || e.Executor.FrameworkId.GetValue() == framework) &&
			(executor == "" || e.Executor.ExecutorId.GetValue() == executor)
	}
	dst := []byte{'['}
	for _, c := range a.reads.Running(r.Context(), access.Rights(r), chosen) {
		dst = appendContainer(state.Separate(dst), c)
	}
	web.JSON(w, r, web.NewBody(append(dst, ']')))
}

func appendContainer(dst []byte, c operator.Container) []byte {
	dst = state.Text(append(dst, '{'), "container_id", c.Executor.ContainerId.GetValue())
	dst = executorFields(dst, c.Executor.Executor)
	if c.Statistics != nil {
		dst = state.Sorted(dst, "statistics", c.Statistics)
	}
	if c.Status != nil {
		dst = state.Sorted(dst, "status", c.Status)
	}
	return append(dst, '}')
}

// executorFields writes the fields that identify the executor.
func executorFields(dst []byte, info *mesos.ExecutorInfo) []byte {
	dst = state.Text(dst, "executor_id", info.ExecutorId.GetValue())
	dst = state.Text(dst, "executor_name", info.GetName())
	dst = state.Text(dst, "framework_id", info.FrameworkId.GetValue())
	return state.Text(dst, "source", state.Source(info))
}

// statistics handles /monitor/statistics, which returns the usage of all executors that have statistics and that the
// reader may view.
func (a *Agent) statistics(w http.ResponseWriter, r *http.Request) {
	dst := []byte{'['}
	for _, c := range a.reads.Running(r.Context(), access.Rights(r), func(*local.LocalExecutorChanged) bool { return true }) {
		if c.Statistics == nil {
			continue
		}
		dst = executorFields(append(state.Separate(dst), '{'), c.Executor.Executor)
		dst = append(state.Sorted(dst, "statistics", c.Statistics), '}')
	}
	web.JSON(w, r, web.NewBody(append(dst, ']')))
}

// metrics writes the response of /metrics/snapshot.
func (a *Agent) metrics(out *web.Output) {
	out.Append(func(dst []byte) []byte { return append(dst, a.Metrics().JSON()...) })
}

// Metrics returns the current values of all metrics.
func (a *Agent) Metrics() metrics.Snapshot { return a.collect(agentCounters, a.addGauges) }

func (a *Agent) addGauges(s metrics.Snapshot) {
	self := a.view.Self()
	gauge := func(name string, value int) { s["slave/"+name] = float64(value) }
	gauge("registered", 0)
	if self.Registered {
		gauge("registered", 1)
	}
	if self.StartTime > 0 {
		s["slave/uptime_secs"] = float64(a.config.Now().UnixMicro())/1e6 - self.StartTime
	}
	if took := a.view.Recovery(); took > 0 {
		s["slave/recovery_time_secs"] = took.Seconds()
	}
	active, _ := a.view.Frameworks(nil)
	gauge("frameworks_active", len(active))
	executors, _ := a.view.Executors(nil)
	in, fromImages := map[string]int{}, 0
	for _, executor := range executors {
		in[executor.State]++
		if executor.State != "TERMINATED" && executor.Executor.GetContainer().GetMesos().GetImage() != nil {
			fromImages++
		}
	}
	gauge("executors_registering", in["REGISTERING"])
	gauge("executors_running", in["RUNNING"])
	gauge("executors_terminating", in["TERMINATING"])
	s["containerizer/mesos/filesystem/containers_new_rootfs"] = float64(fromImages)
	tasks := a.view.Running()
	gauge("tasks_staging", tasks.Get(mesos.TaskState_TASK_STAGING))
	gauge("tasks_starting", tasks.Get(mesos.TaskState_TASK_STARTING))
	gauge("tasks_running", tasks.Get(mesos.TaskState_TASK_RUNNING))
	gauge("tasks_killing", tasks.Get(mesos.TaskState_TASK_KILLING))
	total, used := a.view.Resources()
	view.EachResource(&total, &used, func(name string, value float64) { s["slave/"+name] = value })
}

// Texts of /task-usage, which Mesos doesn't have. Only the task's agent has this data, and browsers may only be able to
// reach the master.
const taskUsageHelp = "The command of a task, and the current resource usage of its executor's container: framework_id=ID and task_id=ID."

const unknownTask = "The task doesn't exist. /task-usage requires framework_id and task_id."

func (m *Master) taskUsage(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	query := web.Query(r)
	agent := m.view.AgentOf(access.Rights(r), query.Get("framework_id"), query.Get("task_id"))
	if agent == "" {
		web.Refuse(http.StatusNotFound, unknownTask).Send(w)
		return
	}
	m.toAgents.Forward(w, r, agent, "/task-usage", "", "framework_id", "task_id")
}

func (a *Agent) taskUsage(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	query, who := web.Query(r), access.Rights(r)
	task := a.view.Task(who, query.Get("framework_id"), query.Get("task_id"))
	if task == nil {
		web.Refuse(http.StatusNotFound, unknownTask).Send(w)
		return
	}
	dst := state.Text([]byte{'{'}, "command", task.Command)
	if a.config.LaunchSteps != nil {
		dst = append(state.Field(dst, "launch"), web.PlainJSON(a.config.LaunchSteps(task.ContainerId))...)
	}
	chosen := func(e *local.LocalExecutorChanged) bool {
		return e.ContainerId.GetValue() == task.ContainerId.GetValue()
	}
	for _, c := range a.reads.Running(r.Context(), who, chosen) {
		if c.Statistics != nil {
			dst = state.Sorted(dst, "statistics", c.Statistics)
		}
	}
	web.JSON(w, r, web.NewBody(append(dst, '}')))
}
