package execution

import (
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestTaskFailureText(t *testing.T) {
	status := &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: new("hog")}, State: mesos.TaskState_TASK_FAILED.Enum(),
		Message: new("Memory limit exceeded: Requested: 64MB Maximum Used: 64MB\n\nMEMORY STATISTICS: \ncache 0\n")}
	want := "task 'hog' ended as TASK_FAILED: Memory limit exceeded: Requested: 64MB Maximum Used: 64MB"
	if got := failure(status).Error(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
