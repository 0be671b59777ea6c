package snapshotter

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

func TestDataWithoutSnapshotsIsReported(t *testing.T) {
	for name, end := range map[string]func(*world){
		"declined": func(w *world) { w.send(&snapshots.Decline{}) },
		"set up": func(w *world) {
			w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: snapshots.Defaults()}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{t: t, counts: map[snapshots.Job_Kind]int{}, members: []*snapshots.Volume{{Name: "/shop/empty", Unused: true}}}
			w.created = time.Now().AddDate(100, 0, 0).Unix()
			w.failOver()
			w.created = w.runtime.Now().Unix()
			w.wait(23 * time.Hour)
			w.expectTroubles()
			w.failOver() // It doesn't begin the day again.
			if !w.report.Incomplete {
				t.Error("a new leader claims to know all volumes")
			}
			w.wait(time.Hour + surveyInterval)
			if w.expectTrouble("snapshots_missing", trouble.Severity_WARNING, "troupe snapshot decline"); w.report.Incomplete {
				t.Error("the report stays incomplete")
			}

			end(w)
			w.expectTroubles()
			w.failOver()
			w.wait(time.Hour)
			w.expectTroubles()
		})
	}
}

func TestOldHostPathNeedsSnapshots(t *testing.T) {
	var r reminder
	now := time.Unix(1e9, 0)
	r.takeSurvey(&snapshots.Surveyed{Paths: []*snapshots.Volume{{Path: "/srv/uploads", Created: now.Add(-graceTime).Unix()}}}, now)
	r.takeSurvey(&snapshots.Surveyed{Error: "Marathon doesn't respond"}, now)
	if len(r.troubles()) != 1 {
		t.Errorf("the problems are %v", r.troubles())
	}
}

func TestSetupAfterDeclining(t *testing.T) {
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}}
	w.failOver()
	w.send(&snapshots.Decline{})
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: snapshots.Defaults()}})
	if w.wait(5 * time.Minute); w.counts[snapshots.Job_SAVE_STATE] != 1 {
		t.Errorf("the jobs are %v", w.counts)
	}
	if w.send(&snapshots.Decline{}); w.outcome.Status != statusConflict {
		t.Errorf("the outcome is %v", w.outcome)
	}
}
