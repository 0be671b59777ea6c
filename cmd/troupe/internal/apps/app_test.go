package apps

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/routing"
)

// The message about an exceeded memory limit continues with dozens of lines of statistics.
func TestShowPrintsFirstLineOfFailure(t *testing.T) {
	var app shownApp
	app.LastTaskFailure.State = "TASK_FAILED"
	app.LastTaskFailure.Message = "Memory limit exceeded: Requested: 64MB Maximum Used: 64MB\n\nMEMORY STATISTICS: \ncache 0\n"
	var out strings.Builder
	if err := app.print(&out, nil); err != nil || !strings.HasSuffix(out.String(), "Maximum Used: 64MB\n") {
		t.Errorf("got %q, %v", &out, err)
	}
}

func TestColumnOfClients(t *testing.T) {
	ports := shownPorts{
		{TaskID: "a", Port: 1, Access: routing.AccessCluster}, {TaskID: "a", Port: 2, Access: routing.AccessCluster},
		{TaskID: "b", Port: 1, Access: routing.AccessHost}, {TaskID: "b", Port: 2, Access: routing.AccessAnyone}, {TaskID: "c", Port: 2, Access: routing.AccessAnyone},
	}
	for task, want := range map[string]string{"a": "cluster", "b": "1: its host; 2: anyone", "c": "2: anyone", "unknown": "-"} {
		if got := ports.column(task, []int{1, 2}); got != want {
			t.Errorf("task %s: got %q, want %q", task, got, want)
		}
	}
}
