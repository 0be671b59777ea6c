package snapshot

import (
	"testing"

	"github.com/troupe-project/troupe/messages/snapshots"
)

func TestChoose(t *testing.T) {
	status := &snapshots.Status{Settings: &snapshots.Settings{Owner: "new", Since: 20}, Snapshots: []*snapshots.Snapshot{
		{Id: "inherited", Volume: "/data", Owner: "old", Time: 10}, {Id: "state", Owner: "new", Time: 30},
		{Id: "own", Volume: "/data", Owner: "new", Time: 30}, {Id: "foreign", Volume: "/data", Owner: "old", Time: 40},
	}}
	for choice, want := range map[string]string{"latest": "own", "1970-01-01T00:00:15Z": "inherited", "foreign": "foreign", "state": ""} {
		if got, err := Choose(status, "/data", choice); got.GetId() != want {
			t.Errorf("%s selects %v, %v; want %q", choice, got, err, want)
		}
	}
}
