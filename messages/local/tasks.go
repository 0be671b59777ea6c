package local

import (
	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// NewTask returns the record of a task in TASK_STAGING, as masters and agents store it.
func NewTask(info *mesos.TaskInfo, framework *mesos.FrameworkID, agent *mesos.AgentID) *mesos.Task {
	task := &mesos.Task{
		Name: info.Name, TaskId: info.TaskId, FrameworkId: framework, AgentId: agent,
		State: mesos.TaskState_TASK_STAGING.Enum(), Resources: info.Resources, Limits: info.Limits,
		Labels: info.Labels, Discovery: info.Discovery, Container: secrets.Without(info.Container),
		HealthCheck: info.HealthCheck, KillPolicy: info.KillPolicy,
	}
	if info.Executor != nil {
		task.ExecutorId = info.Executor.ExecutorId
	}
	switch {
	case info.GetCommand().GetUser() != "":
		task.User = info.Command.User
	case info.GetExecutor().GetCommand().GetUser() != "":
		task.User = info.Executor.Command.User
	}
	return task
}

// UnstoredTask returns the task for a log of updates without a stored task. This happens if writing the launch to disk
// failed, the task was given up, and the update about it was written later. It returns nil if the log requires no such
// update.
func UnstoredTask(log []*wire.StatusUpdateRecord) *mesos.Task {
	if len(log) == 0 {
		return nil
	}
	update := log[len(log)-1].GetUpdate() // an acknowledgment contains none
	if !update.GetStatus().GetState().IsTerminal() {
		return nil
	}
	task := &mesos.Task{
		Name: new(""), TaskId: update.GetStatus().GetTaskId(), FrameworkId: update.GetFrameworkId(), ExecutorId: update.GetExecutorId(),
		AgentId: update.GetAgentId(), State: mesos.TaskState_TASK_STAGING.Enum(),
	}
	if proto.CheckInitialized(task) != nil {
		return nil // our agents never write this
	}
	return task
}

// ImageCheck is the program of a command health check that stands for the HEALTHCHECK of the task's image. Arguments such
// as interval=5s and timeout=1s replace the image's times.
const ImageCheck = "troupe-image-healthcheck"

// ImageLabel is the label of a task that contains the name of its image. The agent then adds the same label with
// NAME@DIGEST to the status TASK_RUNNING, and checks daily that the registry still has this image.
const ImageLabel = "troupe.image"

// CheckOriginLabel is the label of a task that contains HTTPProbe.Origin for its health check.
const CheckOriginLabel = "troupe.check_origin"

// Labels of a task whose health check follows the rules of Docker. The task is unhealthy only after CheckRetriesLabel consecutive failures.
// Until it is healthy, the pause between checks is at most CheckStartIntervalLabel, such as 5s.
const (
	CheckRetriesLabel       = "TROUPE_CHECK_RETRIES"
	CheckStartIntervalLabel = "TROUPE_CHECK_START_INTERVAL"
)

// RetryingLabel marks the status of a failed health check after which the task still counts as healthy, because retries are left.
const RetryingLabel = "troupe.retrying"

// FiltersLabel is the label of a task whose filters get time to finish after its command has exited. See framework.AwaitFilters.
const FiltersLabel = "TROUPE_AWAIT_FILTERS"
