package snapshotter

import (
	"slices"
	"strings"
	"testing"
	"time"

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
