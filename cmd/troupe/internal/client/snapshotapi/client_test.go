package snapshotapi

import (
	"strings"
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

func TestChooseByTime(t *testing.T) {
	status := &snapshots.Status{Settings: &snapshots.Settings{}, Snapshots: []*snapshots.Snapshot{{Id: "a", Volume: "/data", Time: 67}, {Id: "b", Volume: "/data", Time: 68}}}
	if one, err := Choose(status, "/data", "1970-01-01 00:01:07 UTC"); one.GetId() != "a" {
		t.Errorf("a time from `troupe trouble` selects %v, %v", one, err)
	}
	if _, err := Choose(status, "/data", "1970-01-02"); err == nil || !strings.Contains(err.Error(), "'1970-01-02 23:59:59'") {
		t.Errorf("a date has the error %v", err)
	}
}
