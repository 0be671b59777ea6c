package snapshotter

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// The next leader continues a restore. A failure is reported until the restore is repeated.
// A late end of the former one changes nothing.
func TestRestoreOutlastsTerm(t *testing.T) {
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}}
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: snapshots.Defaults()}})
	volumes := []*snapshots.RestoredVolume{{Name: "/shop/data"}}
	expectContinued := func(id string) {
		t.Helper()
		w.restore = nil
		if w.failOver(); w.restore != nil {
			t.Fatal("the restore continues before its snapshots are known")
		}
		if w.wait(5 * time.Minute); w.restore.GetId() != id {
			t.Fatalf("the runner has got the restore %q, want %q", w.restore.GetId(), id)
		}
	}
	w.send(&snapshots.VolumeRestore{Id: "first", Volumes: volumes})
	expectContinued("first")

	failed := &snapshots.VolumeRestore{Id: "first", Volumes: volumes, Ended: w.runtime.Now().Unix(), Error: "no space"}
	w.send(failed)
	expectContinued("")
	w.expectTroubles("volume_restoring")

	w.send(&snapshots.VolumeRestore{Id: "second", Volumes: volumes})
	w.send(failed)
	expectContinued("second")
	w.expectTroubles()

	w.send(&snapshots.VolumeRestore{Id: "second", Volumes: volumes, Ended: w.runtime.Now().Unix()})
	expectContinued("")
}
