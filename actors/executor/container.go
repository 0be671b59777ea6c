package executor

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// sandbox returns the task's directory in the container.
func (e *Executor) sandbox(container *mesos.ContainerID) string {
	if !e.nested() {
		return e.config.GetSandbox()
	}
	return e.config.GetSandbox() + "/containers/" + container.GetValue()
}

// taskOrder returns the request for a task's container.
func (e *Executor) taskOrder(t *task) *local.LaunchContainer {
	command := t.info.GetCommand()
	if command == nil {
		// Without a command, the containerizer would create a pod, which never ends.
		command = &mesos.CommandInfo{}
	}
	order := &local.LaunchContainer{
		ContainerId: t.container, Command: command, Container: e.containerInfo(t), User: e.user(t.info),
		Sandbox: t.sandbox, Environment: t.environment, TaskId: t.info.GetTaskId(),
		Resources: t.info.GetResources(), Limits: limits(t.info),
		GraceNanos: t.info.GetKillPolicy().GetGracePeriod().GetNanoseconds(),
	}
	if !e.nested() {
		order.Resources = resources.New(e.config.GetExecutor().GetResources()...).Add(resources.New(t.info.GetResources()...)).Protos()
		order.Limits = e.commandLimits(t)
	}
	return e.complete(t.info.GetLabels(), order)
}

// commandLimits returns the limits for the container of a command task. Its requests always include those of the executor, so that a task
// with a tiny reservation keeps a useful share of a busy host.
func (e *Executor) commandLimits(t *task) map[string]float64 {
	all := e.sumLimits()
	if resources.RulesOf(t.info.GetLabels()) == resources.DockerRules {
		for name := range all { // any order: the result is a map
			all[name] = t.info.GetLimits()[name].GetValue()
		}
	}
	return all
}

// complete adds labels and the common settings of all containers of the executor.
func (e *Executor) complete(labels *mesos.Labels, order *local.LaunchContainer) *local.LaunchContainer {
	order.Labels = labels
	order.Checkpoint = e.config.GetCheckpoint()
	order.FrameworkId = e.config.GetFramework().GetId()
	order.ExecutorId = e.config.GetExecutor().GetExecutorId()
	return order
}

// user returns the user of a task. If the agent doesn't switch users, the task's setting is ignored.
func (e *Executor) user(info *mesos.TaskInfo) string {
	if user := info.GetCommand().GetUser(); user != "" && e.config.GetUser() != "" {
		return user
	}
	return e.config.GetUser()
}

// containerInfo returns the task's container settings, or the operator's default. Persistent volumes are mounted in the
// pod, and a task accesses those in its own resources there (Mesos: launcher/default_executor.cpp, _launchGroup).
func (e *Executor) containerInfo(t *task) *mesos.ContainerInfo {
	info := t.info.GetContainer()
	if info == nil {
		info = e.config.GetDefaultContainerInfo()
	}
	if !e.nested() {
		return info
	}
	for _, r := range t.info.GetResources() {
		volume := r.GetDisk().GetVolume()
		if volume == nil {
			continue
		}
		if info == nil {
			info = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
		}
		info = proto.CloneOf(info)
		info.Volumes = append(info.Volumes, &mesos.Volume{
			Mode: volume.Mode, ContainerPath: volume.ContainerPath,
			Source: &mesos.Volume_Source{
				Type: mesos.Volume_Source_SANDBOX_PATH.Enum(),
				SandboxPath: &mesos.Volume_Source_SandboxPath{
					Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: volume.ContainerPath},
			},
		})
	}
	return info
}

// environment returns the variables of a task. A command task inherits the executor's environment, with its own
// variables taking precedence. A task in a group only receives information about its location and its own variables, as
// in Mesos.
func (e *Executor) environment(info *mesos.TaskInfo, container *mesos.ContainerID) *mesos.Environment {
	var env environment
	if e.nested() {
		env.set("MESOS_SANDBOX", e.sandbox(container))
	} else {
		env.add(e.config.GetEnvironment())
	}
	env.add(info.GetCommand().GetEnvironment())
	for _, v := range e.config.GetEnvironment().GetVariables() {
		if v.GetName() == "MESOS_CONTAINER_IP" && e.nested() {
			env.set(v.GetName(), v.GetValue())
		}
	}
	if role := allocationRole(info); role != "" {
		env.set("MESOS_ALLOCATION_ROLE", role)
	}
	return env.proto()
}

// allocationRole returns the role of the task's resources, which must all have the same one (MESOS-6636).
func allocationRole(info *mesos.TaskInfo) string {
	for _, r := range info.GetResources() {
		return r.GetAllocationInfo().GetRole()
	}
	return ""
}

// environment contains variables by name.
type environment struct {
	ordered.Map[string, *mesos.Environment_Variable]
}

// add adds variables, which replace existing ones.
func (env *environment) add(other *mesos.Environment) {
	for _, v := range other.GetVariables() {
		env.Set(v.GetName(), v)
	}
}

func (env *environment) set(name, value string) {
	env.Set(name, &mesos.Environment_Variable{Name: &name, Type: mesos.Environment_Variable_VALUE.Enum(), Value: &value})
}

func (env *environment) proto() *mesos.Environment {
	return &mesos.Environment{Variables: slices.Collect(env.Values())}
}
