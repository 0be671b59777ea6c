package released

import (
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func init() { schedulers["9d8de443"] = func() framework.Scheduler { return &fourth{} } }

// fourth gives up unreachable tasks.
type fourth struct{ third }

func (f *fourth) Update(s *framework.Session, status *mesos.TaskStatus) {
	f.third.Update(s, status)
	if status.GetState() == mesos.TaskState_TASK_UNREACHABLE {
		s.Forget(status.GetTaskId().GetValue())
	}
}
