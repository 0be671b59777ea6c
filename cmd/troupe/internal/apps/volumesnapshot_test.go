package apps

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// After a restore was undone, the latest snapshot can have the files of the abandoned generation.
func TestSnapshotOfAnotherGeneration(t *testing.T) {
	volumes := []Volume{{ID: "/data", Name: "/data", PersistenceID: "first"}, {ID: "/data@2", Name: "/data", PersistenceID: "second"}}
	for id, warns := range map[string]bool{"first": false, "second": true} {
		var out strings.Builder
		if warnOfGeneration(&out, volumes, &snapshots.Snapshot{Volume: "/data", PersistenceId: id}); (out.Len() > 0) != warns {
			t.Errorf("a snapshot of the %s generation: got %q", id, &out)
		}
	}
}
