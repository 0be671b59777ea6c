package apps

import (
	"testing"

	"github.com/troupe-project/troupe/messages/routing"
)

func TestColumnOfClients(t *testing.T) {
	ports := shownPorts{
		{TaskID: "a", Port: 1, Access: routing.AccessCluster}, {TaskID: "a", Port: 2, Access: routing.AccessCluster},
		{TaskID: "b", Port: 1, Access: routing.AccessHost}, {TaskID: "b", Port: 2, Access: routing.AccessAnyone}, {TaskID: "c", Port: 2, Access: routing.AccessAnyone},
	}
	for task, want := range map[string]string{"a": "cluster", "b": "1: its host; 2: anyone", "c": "2: anyone", "unknown": "-"} {
		if got := ports.Column(task, []int32{1, 2}); got != want {
			t.Errorf("task %s: got %q, want %q", task, got, want)
		}
	}
}
