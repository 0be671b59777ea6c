package master

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/version"
)

// Validation of tasks, in the order and with the texts of Mesos (src/master/validation.cpp, namespace task). The
// framework receives the first error in TASK_ERROR. Package resources has its own texts for invalid resources.

// validateTask validates a task of a LAUNCH and its executor.
func (acc *acceptance) validateTask(info *mesos.TaskInfo) error {
	if err := acc.validateAnyTask(info); err != nil {
		return err
	}
	if err := acc.validateTaskExecutor(info); err != nil {
		return err
	}
	if linux := info.GetContainer().GetLinuxInfo(); linux != nil && linux.ShareCgroups != nil && !linux.GetShareCgroups() {
		return refusef("Only tasks in a task group may have 'share_cgroups' set to 'false'")
	}
	return nil
}

// validateAnyTask contains the common rules for tasks of LAUNCH and LAUNCH_GROUP.
func (acc *acceptance) validateAnyTask(info *mesos.TaskInfo) error {
	id := info.GetTaskId().GetValue()
	if err := validateID(id); err != nil {
		return err
	}
	if acc.framework.tasks.Has(id) {
		return refusef("Task has duplicate ID: %s", id)
	}
	if acc.framework.unreachable.Has(id) {
		return refusef("Task reuses the ID of an unreachable task: %s", id)
	}
	if info.GetAgentId().GetValue() != acc.agent.id {
		return refusef("Task uses invalid agent %s while agent %s is expected", info.GetAgentId().GetValue(), acc.agent.id)
	}
	if err := acc.agent.validateLevel(info); err != nil {
		return err
	}
	if err := acc.framework.validateMember(info); err != nil {
		return err
	}
	if err := acc.validateNetwork(info.GetContainer(), info.GetExecutor().GetContainer()); err != nil {
		return err
	}
	if info.GetKillPolicy().GetGracePeriod().GetNanoseconds() < 0 {
		return refusef("Task's 'kill_policy.grace_period' must be non-negative")
	}
	if info.GetMaxCompletionTime().GetNanoseconds() < 0 {
		return refusef("Task's `max_completion_time` must be non-negative")
	}
	if info.Check != nil {
		if err := validateCheck(info.Check); err != nil {
			return refusef("Task uses invalid check: %w", err)
		}
	}
	if info.HealthCheck != nil {
		if err := validateHealthCheck(info.HealthCheck); err != nil {
			return refusef("Task uses invalid health check: %w", err)
		}
	}
	if len(info.Resources) == 0 {
		return refusef("Task uses no resources")
	}
	if err := validateUse("Task", "task", info.Resources); err != nil {
		return err
	}
	if err := validateCommand(info.Command); err != nil {
		return refusef("Task's `CommandInfo` is invalid: %w", err)
	}
	if info.Container != nil {
		if err := validateContainer(info.Container); err != nil {
			return refusef("Task's `ContainerInfo` is invalid: %w", err)
		}
	}
	return acc.validateLimits(info)
}

// validateUse validates the resources of a task or executor without their context.
func validateUse(whose, invalid string, list []*mesos.Resource) error {
	if err := resources.ValidateRequest(list); err != nil {
		return refusef("%s uses invalid resources: %w", whose, err)
	}
	used := resources.New(list...)
	if err := used.ValidateUniqueVolumes(); err != nil {
		return refusef("%s uses duplicate persistence ID: %w", whose, err)
	}
	if _, err := used.ValidateOneRole(); err != nil {
		return refusef("Invalid %s resources: %w", invalid, err)
	}
	if err := used.ValidateNoRevocableMix(); err != nil {
		return refusef("%s mixes revocable and non-revocable resources: %w", whose, err)
	}
	return nil
}

func (acc *acceptance) validateLimits(info *mesos.TaskInfo) error {
	limits := info.GetLimits()
	if len(limits) == 0 {
		return nil
	}
	if !acc.agent.can(mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS) {
		return refusef("Agent is not capable of handling task resource limits")
	}
	// any order: all have the same error
	for name := range limits {
		if name != "cpus" && name != "mem" {
			return refusef("Only cpus and mem may be included in a task's resource limits")
		}
	}
	used := resources.New(info.Resources...)
	for _, r := range []struct{ name, kind, text string }{{"cpus", "CPU", "cpu"}, {"mem", "memory", "memory"}} {
		limit, limited := limits[r.name]
		if !limited {
			continue
		}
		if used.Scalar(r.name) == 0 {
			return refusef("When a %s limit is specified, a %s request must also be specified", r.kind, r.kind)
		}
		// Written so that NaN is rejected, too.
		if !(limit.GetValue() >= used.Scalar(r.name).Float()) {
			return refusef("The %s limit must be greater than or equal to the %s request", r.text, r.text)
		}
	}
	return nil
}

// validateTaskExecutor checks that the task has either a command or an executor, and that both together fit into the
// remaining resources.
func (acc *acceptance) validateTaskExecutor(info *mesos.TaskInfo) error {
	if (info.Executor != nil) == (info.Command != nil) {
		return refusef("Task should have at least one (but not both) of CommandInfo or ExecutorInfo present")
	}
	used := resources.New(info.Resources...)
	total := used
	if e := info.Executor; e != nil {
		if err := acc.validateExecutor(e); err != nil {
			return err
		}
		if err := validateCustomExecutor(e); err != nil {
			return err
		}
		executor := resources.New(e.Resources...)
		if err := validateTogether(used, executor); err != nil {
			return err
		}
		if !acc.agent.executors.Has(acc.executorKey(e)) {
			total = total.Add(executor)
		}
	}
	if available := acc.available(); !available.Contains(total) {
		return refusef("Total resources %v required by task and its executor is more than available %v", total, available)
	}
	return nil
}

// validateTogether checks that a task and its executor don't use the same resources.
func validateTogether(task, executor resources.Resources) error {
	if resources.Overlap(task, executor) {
		return refusef("There are overlapping resources in the task resources %v and executor resources %v", task, executor)
	}
	total := task.Add(executor)
	if err := total.ValidateUniqueVolumes(); err != nil {
		return refusef("Task and its executor use duplicate persistence ID: %w", err)
	}
	if err := total.ValidateNoRevocableMix(); err != nil {
		return refusef("Task and its executor mix revocable and non-revocable resources: %w", err)
	}
	return nil
}

// validateID validates the IDs of tasks, executors, agents, frameworks and volumes, which are used as directory names
// (Mesos: common::validation::validateID).
func validateID(id string) error {
	switch {
	case id == "":
		return refusef("ID must not be empty")
	case len(id) > 255:
		return refusef("ID must not be greater than 255 characters")
	case id == ".", id == "..":
		return refusef("'%s' is disallowed", id)
	case strings.ContainsFunc(id, func(c rune) bool { return c < 0x20 || c == 0x7f || c == '/' || c == '\\' }):
		return refusef("'%s' contains invalid characters", id)
	}
	return nil
}

// validateLevel refuses a task that needs Troupe's agent, or a later version of it. A scheduler can get an offer from an agent
// before it learns the agent's version.
func (a *agent) validateLevel(info *mesos.TaskInfo) error {
	if hosttask.Submitter(info.GetLabels()) != "" && a.isMesos() {
		return termination.WithCause(termination.UnsuitableHost,
			refusef("Task refused, because %sits agent is one of Apache Mesos; replace it with Troupe's", hosttask.Unsuitable))
	}
	for _, image := range images.In(cmp.Or(info.GetContainer(), info.GetExecutor().GetContainer())) {
		if a.isMesos() {
			return refusef("The image %s needs Troupe, but agent %s is one of Apache Mesos", image, a.hostname())
		}
	}
	needed := 0
	if admission.MountsSubpath(info) {
		needed = admission.SubpathLevel
	}
	for _, label := range info.GetLabels().GetLabels() {
		if label.GetKey() == version.LevelLabel {
			level, _ := strconv.Atoi(label.GetValue())
			needed = max(needed, level)
		}
	}
	if needed > version.Level(a.troupeVersion) {
		return refusef("Task needs a later version of Troupe than agent %s has; upgrade that host", a.hostname())
	}
	return nil
}
