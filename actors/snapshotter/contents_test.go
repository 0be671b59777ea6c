package snapshotter

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

// expectTrouble checks that there is one problem.
func (w *world) expectTrouble(kind string, severity trouble.Severity, text string) {
	w.t.Helper()
	w.expectTroubles(kind)
	if got := w.report.Troubles[0]; got.Severity != severity || !strings.Contains(got.Text, text) {
		w.t.Fatalf("got %v, want a %v with %q", got, severity, text)
	}
}

func TestShrunkVolumeIsReported(t *testing.T) {
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}, generation: "first"}
	save := func(bytes int64) (flag string) {
		w.bytes = bytes
		w.wait(20 * time.Minute)
		for _, one := range slices.Backward(w.repository) {
			if one.Volume == "/shop/data" {
				return "`troupe volume restore /shop/data --snapshot=" + one.Id + "`"
			}
		}
		return ""
	}
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: &snapshots.Policy{Schedule: "*/10 * * * *", Keep: snapshots.Defaults().Keep}}})
	full := save(40 << 20)
	w.expectTroubles()
	save(15 << 20)
	w.expectTrouble("volume_shrunk", trouble.Severity_NOTICE, full)
	full = save(40 << 20)
	w.expectTroubles()
	save(0)
	w.expectTrouble("volume_shrunk", trouble.Severity_WARNING, full)

	w.send(&snapshots.AcceptVolume{Volume: "/shop/data"})
	w.expectTroubles()
	w.failOver()
	save(0)
	w.expectTroubles()

	full = save(40 << 20)
	save(0)
	w.expectTrouble("volume_shrunk", trouble.Severity_NOTICE, full)
	w.generation = "restored"
	w.wait(surveyInterval)
	w.expectTroubles()
}

// afterKitRestore returns a world whose state `troupe restore --kit` has just restored.
func afterKitRestore(t *testing.T, secret string, recovery *snapshots.Recovery) *world {
	value, _ := proto.Marshal(&snapshots.Record{Settings: &snapshots.Settings{Repository: "/backups", Defaults: snapshots.Defaults(), Secret: secret, ReadOnly: true}, Recovery: recovery})
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}, generation: "later", record: []*local.Entry{{Value: value}}}
	w.failOver()
	w.wait(surveyInterval)
	return w
}

func TestInterruptedRollbackIsReported(t *testing.T) {
	for name, end := range map[string]func(*world){
		"continued": func(w *world) { w.generation = "restored" },
		"abandoned": func(w *world) { w.send(&snapshots.AcceptVolume{Volume: "/shop/data"}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := afterKitRestore(t, "target", &snapshots.Recovery{Until: 60, Outdated: []string{"saved", "later"}})
			w.expectTrouble("restore_unfinished", trouble.Severity_NOTICE, "`troupe volume restore /shop/data --snapshot=1970-01-01T00:01:00Z --together`")
			w.wait(2 * restoreIdleTime)
			w.expectTrouble("restore_unfinished", trouble.Severity_WARNING, "`troupe snapshot accept /shop/data`")
			end(w)
			w.wait(surveyInterval)
			w.expectTroubles()

			w.generation = "later" // by `troupe volume use`
			w.failOver()
			w.wait(surveyInterval)
			w.expectTroubles()
		})
	}
}

func TestRestoreWithoutTargetIsReported(t *testing.T) {
	w := afterKitRestore(t, "", &snapshots.Recovery{})
	w.expectTroubles()
	w.wait(2 * restoreIdleTime)
	w.expectTrouble("restore_unfinished", trouble.Severity_WARNING, "repeat it without forcing")
}

func TestHostPathIsReportedForADay(t *testing.T) {
	began := afterKitRestore(t, "target", nil).runtime.Now().Add(time.Minute - hostPathNotice)
	w := afterKitRestore(t, "target", &snapshots.Recovery{Began: began.Unix(), HostPaths: []*snapshots.HostPath{{App: "/db", Path: "/srv/db"}}})
	w.expectTrouble("host_path_unrestored", trouble.Severity_NOTICE, "/srv/db of app /db")
	w.wait(2 * time.Minute)
	w.expectTroubles()
}
