package volumes

import (
	"testing"

	"github.com/troupe-project/troupe/messages/snapshots"
)

func TestSnapshotOfLaggingMemberNeedsConfirmation(t *testing.T) {
	status := &snapshots.Status{Settings: &snapshots.Settings{}, Snapshots: []*snapshots.Snapshot{
		{Id: "aaaaaaaa", Volume: "/db-0", Time: 1}, {Id: "bbbbbbbb", Volume: "/db-0", Time: 2, Behind: true}, {Id: "cccccccc", Volume: "/db-1", Time: 3, Behind: true},
	}}
	for _, c := range []struct {
		name, want string
		options    snapshotOptions
	}{
		{"/db-0", "aaaaaaaa", snapshotOptions{choice: "latest"}},
		{"/db-0", "", snapshotOptions{choice: "bbbbbbbb"}},
		{"/db-1", "", snapshotOptions{choice: "latest"}},
		{"/db-1", "cccccccc", snapshotOptions{choice: "latest", yes: true}},
	} {
		if one, err := c.options.choose(status, c.name); one.GetId() != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %v, %v", c, one, err)
		}
	}
}
