package explain

import (
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
)

// end describes why a task ended: an identifier for programs, a text for users, and advice.
type end struct{ word, text, advice string }

// lookAtOutput is the advice for failed commands, because most of them print the cause.
const lookAtOutput = "Show its output with `troupe cat TASK stderr`."

// outputSteps returns that advice as steps.
func outputSteps(task string) []*reason.Step {
	return []*reason.Step{{Text: "Show its output", Action: reason.TaskFile, Arguments: []string{task, "stderr"}}}
}

// ends maps the reason of a task's last status to its description. For other reasons, states applies.
var ends = map[mesos.TaskStatus_Reason]end{
	mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY: {"memory_limit", "it exceeded its memory limit", "Increase its mem, or reduce its memory usage."},
	mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK:   {"disk_limit", "it exceeded its disk limit", "Increase its disk, or delete files in its sandbox."},
	mesos.TaskStatus_REASON_CONTAINER_LIMITATION:        {"limit", "it exceeded a limit of its container", ""},
	mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED: {"time_limit", "it exceeded its max_completion_time", "Increase its max_completion_time."},

	mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED: {"launch",
		"its container failed to start", "The message contains the file, image or isolator. See the agent's log for details."},
	mesos.TaskStatus_REASON_CONTAINER_UPDATE_FAILED: {"launch", "the resources of its container could not be updated", "Check the agent's log."},
	mesos.TaskStatus_REASON_EXECUTOR_REGISTRATION_TIMEOUT: {"executor_silent",
		"its executor did not register in time", "The timeout, including downloads, is the agent's --executor_registration_timeout."},
	mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT: {"executor_silent",
		"its executor did not re-register after the agent restarted", "The timeout is the agent's --executor_reregistration_timeout."},
	mesos.TaskStatus_REASON_EXECUTOR_TERMINATED:   {"executor_ended", "its executor stopped first", lookAtOutput},
	mesos.TaskStatus_REASON_EXECUTOR_UNREGISTERED: {"executor_ended", "its executor stopped first", lookAtOutput},

	mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED: {"unhealthy", "its health check failed", "Check that it listens on the port of the health check."},

	mesos.TaskStatus_REASON_TASK_INVALID:       {"invalid", "its definition is invalid", "See the message for details."},
	mesos.TaskStatus_REASON_TASK_GROUP_INVALID: {"invalid", "the definition of its task group is invalid", "See the message for details."},
	mesos.TaskStatus_REASON_TASK_UNAUTHORIZED:  {"unauthorized", "the framework is not authorized to run it as this user", "Change the ACL run_tasks to allow it."},
	mesos.TaskStatus_REASON_TASK_GROUP_UNAUTHORIZED: {"unauthorized",
		"the framework is not authorized to run its group as this user", "Change the ACL run_tasks to allow it."},
	mesos.TaskStatus_REASON_INVALID_OFFERS:    {"offer_gone", "the offer was rescinded before it was accepted", "The framework must wait for another offer."},
	mesos.TaskStatus_REASON_RESOURCES_UNKNOWN: {"offer_gone", "the agent no longer had the resources", "The framework must wait for another offer."},

	mesos.TaskStatus_REASON_AGENT_DRAINING:            {"draining", "its agent is being drained", "The framework can start it on another agent."},
	mesos.TaskStatus_REASON_AGENT_DISCONNECTED:        {"agent_disconnected", "its agent was disconnected at launch", ""},
	mesos.TaskStatus_REASON_AGENT_REMOVED:             {"unreachable", "its agent was lost", "Check that the host is up."},
	mesos.TaskStatus_REASON_AGENT_REMOVED_BY_OPERATOR: {"agent_gone", "an operator marked its agent as gone", ""},
	mesos.TaskStatus_REASON_AGENT_RESTARTED:           {"agent_restarted", "its agent restarted and could not recover it", ""},
	mesos.TaskStatus_REASON_AGENT_UNKNOWN:             {"agent_gone", "its agent is no longer registered", ""},
	mesos.TaskStatus_REASON_FRAMEWORK_REMOVED:         {"framework_ended", "its framework was removed", ""},
	mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH: {"killed", "it was killed before it started", ""},
}

// hostMemory describes the cause termination.HostMemory, for which Mesos has no reason.
var hostMemory = end{"host_memory", "the kernel killed it", "Find the tasks that use the most memory in `troupe top`."}

// states contains the descriptions for tasks whose last status has no reason listed in ends.
var states = map[mesos.TaskState]end{
	mesos.TaskState_TASK_FAILED:      {"failed", "it failed", lookAtOutput},
	mesos.TaskState_TASK_ERROR:       {"invalid", "it was rejected", "See the message for details."},
	mesos.TaskState_TASK_KILLED:      {"killed", "it was killed", ""},
	mesos.TaskState_TASK_LOST:        {"lost", "it was lost", "Check that its host is up."},
	mesos.TaskState_TASK_DROPPED:     {"dropped", "it did not reach its agent", "The framework must launch it again."},
	mesos.TaskState_TASK_GONE:        {"agent_gone", "its agent was removed", "The framework must launch it again."},
	mesos.TaskState_TASK_UNREACHABLE: {"unreachable", "the master can't reach its agent", "Check that the host is up. The task may still be running there."},
	mesos.TaskState_TASK_KILLING: {"killing",
		"it is being killed, and has not stopped yet", "It is killed by force after its grace period. To set another one, use `troupe kill --grace=…`."},
	mesos.TaskState_TASK_STAGING: {"staging",
		"its agent is preparing it: downloading files and images, and starting its executor", "If this takes long, show the output of its executor with `troupe logs TASK`. Also check the agent's log."},
	mesos.TaskState_TASK_STARTING: {"starting", "its executor is starting it", lookAtOutput},
}
