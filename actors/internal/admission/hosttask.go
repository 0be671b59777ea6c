package admission

import (
	"errors"

	"github.com/troupe-project/troupe/messages/hosttask"
)

// hostTaskFields are the fields of tasks on the hosts' file system. Without a container, an executor, checks and downloads, all that
// such a task does happens in its own processes.
var hostTaskFields = Fields{
	"mesos.v1.TaskInfo":    "name taskId agentId resources command killPolicy data labels maxCompletionTime",
	"mesos.v1.CommandInfo": "environment shell value arguments user",
}

// checkHostTask applies the rules of package hosttask that don't depend on the host.
func (c *checker) checkHostTask() {
	restricted := hosttask.IsRestricted(c.Task.GetLabels())
	if hosttask.Submitter(c.Task.GetLabels()) == "" {
		if restricted {
			c.report("/labels", errors.New("the label "+hosttask.RestrictedLabel+" requires the label "+hosttask.SubmitterLabel))
		}
		return
	}
	hostTaskFields.Check(c.Task, func(path string, _ error) {
		c.report(path, errors.New("a task on the hosts' file system can't have the field "+path))
	})
	if restricted {
		c.report("/command/user", hosttask.CheckUser(c.Task.GetCommand().GetUser()))
		c.checkSecrets()
	}
}
