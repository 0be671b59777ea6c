package batch

import (
	"fmt"
	"testing"
)

// The limit applies only to the items that aren't stored, so that no failure is omitted.
func TestUnfold(t *testing.T) {
	status := &Status{
		Job: &Job{Array: "1-9", Directory: "/work", Output: "out-%a"}, Progress: &Progress{Next: 8},
		Items: []*Item{{Index: 2, State: State_FAILED, Attempts: 1}, {Index: 8, State: State_FAILED, Attempts: 1}},
	}
	status.Unfold(2)
	got := ""
	for _, item := range status.Items {
		got += fmt.Sprintln(item.Index, item.State, status.OutputFiles[item.Index])
	}
	if want := "1 SUCCEEDED /work/out-1\n2 FAILED /work/out-2\n3 SUCCEEDED /work/out-3\n8 FAILED /work/out-8\n"; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
