package master

import (
	"strings"

	"github.com/troupe-project/troupe/actors/internal/confidential"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Minimum resources of a task group's executor (Mesos: MIN_CPUS, MIN_MEM).
const (
	minExecutorCPUs = resources.Milli(10)
	minExecutorMem  = resources.Milli(32 * 1000)
)

// validateGroup validates the tasks of a LAUNCH_GROUP and their executor.
func (acc *acceptance) validateGroup(executor *mesos.ExecutorInfo, tasks []*mesos.TaskInfo) error {
	seen := map[string]bool{}
	for _, info := range tasks {
		id := info.GetTaskId().GetValue()
		err := acc.validateGroupTask(info)
		if err == nil && seen[id] {
			err = refusef("Task has duplicate ID: %s", id)
		}
		if err != nil {
			return refusef("Task '%s' is invalid: %w", id, err)
		}
		seen[id] = true
	}
	if err := acc.validateGroupExecutor(executor, tasks); err != nil {
		return err
	}
	return acc.validateShareCgroups(executor, tasks)
}

func (acc *acceptance) validateGroupTask(info *mesos.TaskInfo) error {
	if err := acc.validateAnyTask(info); err != nil {
		return err
	}
	if info.Executor == nil {
		return refusef("'TaskInfo.executor' must be set")
	}
	if c := info.Container; c != nil {
		byNetwork := info.GetHealthCheck().GetType() == mesos.HealthCheck_HTTP || info.GetHealthCheck().GetType() == mesos.HealthCheck_TCP
		if len(c.NetworkInfos) > 0 && byNetwork {
			return refusef("HTTP and TCP health checks are not supported for nested containers not joining parent's network")
		}
		if c.GetType() == mesos.ContainerInfo_DOCKER {
			return refusef("Docker ContainerInfo is not supported on the task")
		}
	}
	if len(info.Limits) > 0 && sharesCgroups(info.Container) {
		return refusef("Resource limits may only be set for tasks within a task group when the 'share_cgroups' field is set to 'false'.")
	}
	return nil
}

func (acc *acceptance) validateGroupExecutor(executor *mesos.ExecutorInfo, tasks []*mesos.TaskInfo) error {
	if err := acc.validateExecutor(executor); err != nil {
		return err
	}
	if executor.Type == nil {
		return refusef("'ExecutorInfo.type' must be set")
	}
	if executor.GetType() == mesos.ExecutorInfo_UNKNOWN {
		return refusef("Unknown executor type")
	}
	if executor.GetContainer() != nil && executor.Container.GetType() == mesos.ContainerInfo_DOCKER {
		return refusef("Docker ContainerInfo is not supported on the executor")
	}
	id := executor.GetExecutorId().GetValue()
	described := describedExecutor(acc.framework, executor)
	for _, info := range tasks {
		if !described.is(info.Executor) {
			return refusef("The `ExecutorInfo` of task '%s' is different from executor '%s'", info.GetTaskId().GetValue(), id)
		}
	}
	own := described.resources
	if cpus := own.CPUs(); cpus < minExecutorCPUs {
		return refusef("Executor '%s' uses less CPUs (%s) than the minimum required (%s)", id, orNone(cpus, ""), minExecutorCPUs)
	}
	if mem := own.Mem(); mem < minExecutorMem {
		return refusef("Executor '%s' uses less memory (%s) than the minimum required (%sMB)", id, orNone(mem, "MB"), minExecutorMem)
	}
	if own.Disk() == 0 {
		return refusef("Executor '%s' uses no disk", id)
	}
	return acc.validateGroupResources(executor, own, tasks)
}

func orNone(amount resources.Milli, unit string) string {
	if amount == 0 {
		return "None"
	}
	return amount.String() + unit
}

// validateGroupResources checks that executor and tasks don't use the same resources, and that together they fit into
// the remaining ones.
func (acc *acceptance) validateGroupResources(executor *mesos.ExecutorInfo, own resources.Resources, tasks []*mesos.TaskInfo) error {
	parts := []resources.Resources{own}
	var list []*mesos.Resource
	for _, info := range tasks {
		parts = append(parts, resources.New(info.Resources...))
		list = append(list, info.Resources...)
	}
	total := resources.New(list...)
	all := total.Add(own)
	if err := all.ValidateUniqueVolumes(); err != nil {
		return refusef("Task group and executor use duplicate persistence ID: %w", err)
	}
	if err := all.ValidateNoRevocableMix(); err != nil {
		return refusef("Task group and executor mix revocable and non-revocable resources: %w", err)
	}
	if resources.Overlap(parts...) {
		return refusef("There are overlapping resources in the task group's task resources %v and/or executor resources %v", parts[1:], own)
	}
	if !acc.agent.executors.Has(acc.executorKey(executor)) {
		total = all
	}
	if !acc.remaining.Contains(total) {
		return refusef("Total resources %v required by task group and its executor are more than available %v", total, acc.remaining)
	}
	return nil
}

// validateShareCgroups checks that all tasks of an executor have the same value of share_cgroups.
func (acc *acceptance) validateShareCgroups(executor *mesos.ExecutorInfo, tasks []*mesos.TaskInfo) error {
	if err := validateExecutorCgroups(executor); err != nil {
		return err
	}
	if len(tasks) == 0 {
		return nil
	}
	share := sharesCgroups(tasks[0].Container)
	agrees := func(c *mesos.ContainerInfo) bool { return sharesCgroups(c) == share }
	same := true
	for _, info := range tasks {
		same = same && agrees(info.Container)
	}
	id := executor.GetExecutorId().GetValue()
	if acc.agent.executors.Has(acc.executorKey(executor)) {
		for t := range acc.framework.tasks.All() {
			if t.agent == acc.agent && t.proto.GetExecutorId().GetValue() == id {
				same = same && agrees(t.proto.Container)
			}
		}
	}
	if !same {
		return refusef("If set, the value of 'share_cgroups' must be the same for all tasks in each task group and under a single executor")
	}
	return nil
}

// sharesCgroups returns the value of share_cgroups, which is true by default.
func sharesCgroups(c *mesos.ContainerInfo) bool {
	linux := c.GetLinuxInfo()
	return linux == nil || linux.ShareCgroups == nil || linux.GetShareCgroups()
}

// validateExecutorInfo validates an executor without its context.
func validateExecutorInfo(info *mesos.ExecutorInfo) error {
	if err := validateExecutorType(info); err != nil {
		return err
	}
	if err := validateID(info.GetExecutorId().GetValue()); err != nil {
		return err
	}
	if info.GetShutdownGracePeriod().GetNanoseconds() < 0 {
		return refusef("ExecutorInfo's 'shutdown_grace_period' must be non-negative")
	}
	if err := validateCommand(info.Command); err != nil {
		return refusef("Executor's `CommandInfo` is invalid: %w", err)
	}
	if info.Container != nil {
		if err := validateContainer(info.Container); err != nil {
			return refusef("Executor's `ContainerInfo` is invalid: %w", err)
		}
	}
	return nil
}

func validateExecutorType(info *mesos.ExecutorInfo) error {
	switch info.GetType() {
	case mesos.ExecutorInfo_DEFAULT:
		if info.Command != nil {
			return refusef("'ExecutorInfo.command' must not be set for 'DEFAULT' executor")
		}
		if c := info.Container; c != nil {
			if c.GetType() != mesos.ContainerInfo_MESOS {
				return refusef("'ExecutorInfo.container.type' must be 'MESOS' for 'DEFAULT' executor")
			}
			if c.GetMesos().GetImage() != nil {
				return refusef("'ExecutorInfo.container.mesos.image' must not be set for 'DEFAULT' executor")
			}
		}
	case mesos.ExecutorInfo_CUSTOM:
		if info.Command == nil {
			return refusef("'ExecutorInfo.command' must be set for 'CUSTOM' executor")
		}
	}
	return nil
}

// validateExecutor validates an executor for use on the agent, where it may already be running.
func (acc *acceptance) validateExecutor(info *mesos.ExecutorInfo) error {
	if err := validateExecutorInfo(info); err != nil {
		return err
	}
	if info.FrameworkId == nil {
		return refusef("'ExecutorInfo.framework_id' must be set")
	}
	if id := info.FrameworkId.GetValue(); id != acc.framework.id {
		return refusef("ExecutorInfo has an invalid FrameworkID (Actual: %s vs Expected: %s)", id, acc.framework.id)
	}
	if err := validateUse("Executor", "executor", info.Resources); err != nil {
		return err
	}
	running := acc.agent.executors.Get(acc.executorKey(info))
	if running != nil && !running.is(info) {
		if running.text == "" {
			running.text = executorText(running.info)
		}
		const line = "------------------------------------------------------------\n"
		return refusef("ExecutorInfo is not compatible with existing ExecutorInfo with same ExecutorID.\n%sExisting ExecutorInfo:\n%s\n%sExecutorInfo:\n%s\n%s",
			line, running.text, line, executorText(info), line)
	}
	return nil
}

// executorText returns JSON, because protobuf's text format differs between builds and couldn't be replayed. Long texts
// are truncated.
func executorText(info *mesos.ExecutorInfo) string {
	text := codec.AppendJSON(nil, confidential.Without(secrets.Without(info)))
	if len(text) > longestExecutorText {
		return strings.ToValidUTF8(string(text[:longestExecutorText]), "") + "…"
	}
	return string(text)
}

const longestExecutorText = 4 << 10 // in bytes

// validateCustomExecutor validates the executor of a task in a LAUNCH.
func validateCustomExecutor(info *mesos.ExecutorInfo) error {
	if info.Type != nil && info.GetType() != mesos.ExecutorInfo_CUSTOM {
		return refusef("'ExecutorInfo.type' must be 'CUSTOM'")
	}
	if info.Command == nil {
		return refusef("'ExecutorInfo.command' must be set")
	}
	used := resources.New(info.Resources...)
	if used.Any(resources.Shared) {
		return refusef("Executor resources %v should not contain any shared resources", used)
	}
	return validateExecutorCgroups(info)
}

func validateExecutorCgroups(info *mesos.ExecutorInfo) error {
	if linux := info.GetContainer().GetLinuxInfo(); linux != nil && linux.ShareCgroups != nil && linux.GetShareCgroups() {
		return refusef("The 'share_cgroups' field cannot be set to 'true' on executor containers")
	}
	return nil
}
