package snapshotter

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The paths of an app are saved together, apart from its volumes. A new leader finds the host of a stopped app by its snapshots.
func TestHostPathsAreScheduled(t *testing.T) {
	hosttest.Long(t)
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}}
	for _, at := range []string{"/srv/db", "/srv/media/big", "/srv/wal", "/var/uploads"} {
		w.paths = append(w.paths, &snapshots.Volume{Path: at, Agent: &snapshots.Agent{Id: "a", Host: "host1"}, Apps: []string{"/shop/db"}})
	}
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{
		Repository: "/backups", Defaults: snapshots.Defaults(), SkippedPaths: []string{"/srv/media"}, LivePaths: []string{"/var/uploads"},
	}})
	expectNight := func() {
		t.Helper()
		before := w.saved
		w.wait(24 * time.Hour)
		var got []string
		for _, one := range w.repository[len(w.repository)-(w.saved-before):] {
			if one.Path != "" {
				got = append(got, fmt.Sprint(one.Volume, one.Together, one.Live))
			}
		}
		const both = "[host1:/srv/db host1:/srv/wal] false, "
		if want := "host1:/srv/db" + both + "host1:/srv/wal" + both + "host1:/var/uploads[] true"; strings.Join(got, ", ") != want {
			t.Fatalf("got %q, want %s", got, want)
		}
		w.expectTroubles()
	}
	expectNight()
	for i, v := range w.paths {
		w.paths[i] = &snapshots.Volume{Path: v.Path, Apps: v.Apps, Unused: true}
	}
	w.failOver()
	expectNight()

	last := w.report.Latest[len(w.report.Latest)-1]
	last.Omitted = []string{"/srv/media/big", "/srv/wal", "/var/uploads/nfs"}
	w.wait(surveyInterval)
	w.expectTrouble("snapshot_partial", trouble.Severity_WARNING, "lacks the other file systems at /var/uploads/nfs;")
}
