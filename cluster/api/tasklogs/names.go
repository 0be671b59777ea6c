package tasklogs

import (
	"strings"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// AppAndJob returns the app and the job to which a task belongs; each can be empty. A deployer's framework chooses its IDs and names,
// so its tasks never belong to the apps of other groups, or to jobs.
func AppAndJob(task *mesos.Task, framework *mesos.FrameworkInfo) (app, job string) {
	limit := secrets.FrameworkGroup(framework)
	if id := AppOf(task.GetTaskId().GetValue()); limit == "" || appid.Inside(id, limit) {
		app = id
	}
	if name, isJob := strings.CutPrefix(task.GetName(), chronos.TaskPrefix); isJob && limit == "" {
		job = name
	}
	return app, job
}
