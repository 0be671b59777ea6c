package snapshotter

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// A year of nightly snapshots with a daily prune leaves the documented ones, and nothing expires while none are taken.
func TestRetention(t *testing.T) {
	var all []*snapshots.Snapshot
	prune := func(now time.Time) {
		gone := expired(all, func(*snapshots.Snapshot) *snapshots.Keep { return snapshots.Defaults().Keep }, now)
		all = slices.DeleteFunc(all, func(one *snapshots.Snapshot) bool { return slices.Contains(gone, one) })
	}
	day := time.Date(2030, 1, 1, 2, 0, 0, 0, time.UTC)
	for ; day.Year() == 2030; day = day.AddDate(0, 0, 1) {
		id := day.Format("01-02")
		one := &snapshots.Snapshot{Id: id, Volume: "/data", Time: day.Unix(), State: "state " + id, PersistenceId: "second", Bytes: 100, Manual: id == "01-10"}
		if id <= "02-10" {
			one.PersistenceId = "first"
		}
		if id <= "03-10" {
			one.Bytes = 200
		}
		all = append(all, &snapshots.Snapshot{Id: one.State, Time: day.Unix()}, one)
		prune(day)
	}
	prune(day.AddDate(5, 0, 0))
	var volumes, states []string
	for _, one := range all {
		if one.Volume == "" {
			states = append(states, one.Id[len("state "):])
		} else {
			volumes = append(volumes, one.Id)
		}
	}
	want := []string{
		"01-10", "02-10", "03-10", // requested, last of a generation, before the shrinking
		"07-31", "08-31", "09-30", "10-31", "11-30", "12-08", "12-15", "12-22",
		"12-23", "12-24", "12-25", "12-26", "12-27", "12-28", "12-29", "12-30", "12-31",
	}
	if !slices.Equal(volumes, want) || !slices.Equal(states, want) {
		t.Errorf("kept %v\nwith the states %v\nwant %v", volumes, states, want)
	}
}

// An interrupted prune must not leave a snapshot without its state.
func TestStateExpiresAfterItsSnapshots(t *testing.T) {
	all := []*snapshots.Snapshot{{Id: "state", Time: 1}, {Id: "old", Volume: "/data", Time: 2, State: "state"}, {Id: "last state", Time: 3}, {Id: "last", Volume: "/data", Time: 4}}
	for _, want := range []string{"old", "state"} {
		gone := expired(all, func(*snapshots.Snapshot) *snapshots.Keep { return nil }, time.Unix(5, 0))
		if len(gone) != 1 || gone[0].Id != want {
			t.Fatalf("a prune removes %v, want %s", gone, want)
		}
		all = slices.DeleteFunc(all, func(one *snapshots.Snapshot) bool { return one == gone[0] })
	}
}
