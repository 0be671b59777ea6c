package marathon_test

import (
	"fmt"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/prototext"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/typed"
	"github.com/troupe-project/troupe/messages/wire"
)

// reportReadiness implements the command `scheduler N`. Its input contains the fields of the readiness of the Nth task.
func (w *world) reportReadiness(d *datadriven.TestData) {
	var n int
	fmt.Sscan(d.CmdArgs[0].Key, &n)
	report := &wire.SchedulerReadiness{}
	if err := prototext.Unmarshal([]byte(d.Input), report); err != nil {
		d.Fatalf(w.t, "%v", err)
	}
	status := &mesos.TaskStatus{
		TaskId: w.tasks[n-1].TaskId, AgentId: w.tasks[n-1].AgentId, State: mesos.TaskState_TASK_RUNNING.Enum(),
		Source: mesos.TaskStatus_SOURCE_MASTER.Enum(), Reason: mesos.TaskStatus_REASON_RECONCILIATION.Enum(),
	}
	status.Data, _ = typed.Pack(report)
	w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: status}})
}
