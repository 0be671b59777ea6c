package marathon

import (
	"cmp"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/reason"
)

// An app that was rolled back automatically looks healthy, and the author of the change may not have waited for the result. The app
// therefore reports the rollback until its next change.

// noteAutomaticRollback records why the deployment with a version restores apps. failure is nil for other deployments.
func (m *Marathon) noteAutomaticRollback(changes []definition.Change, version string, failure *pb.Failure) {
	for _, c := range changes {
		if a := m.apps.Get(c.ID); failure != nil && c.After != nil && a != nil {
			a.record.AutomaticRollback = &pb.AutomaticRollback{
				Version: &version, Failure: new(operation.Describe(failure)), AppId: new(cmp.Or(failure.AppId, failure.Abort.GetAppId())),
				TaskId: values.TextOf(cmp.Or(failure.Task.GetTaskId(), failure.Abort.GetTaskId())),
			}
			m.keep(a)
		}
	}
}

func (d *diagnosis) explainAutomaticRollback() {
	rollback := d.a.record.GetAutomaticRollback()
	if rollback.GetVersion() != d.a.definition().GetVersion() {
		return
	}
	isVisible := rollback.GetFailure() != "" && d.sees(rollback.GetAppId())
	one := d.note(appstate.RolledBack, "its last change was rolled back automatically at "+rollback.GetVersion()+
		values.IfText(isVisible, ", because "+rollback.GetFailure())).Advise("Correct the change, and deploy it again.")
	if task := rollback.GetTaskId(); isVisible && task != "" {
		one.OfTask(task).Then("Show the error output", reason.TaskFile, task, "stderr")
	}
}
