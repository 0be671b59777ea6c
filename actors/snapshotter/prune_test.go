package snapshotter

import (
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func newConfiguredWorld(t *testing.T, settings *snapshots.Settings) (*world, *snapshots.Surveyed) {
	w, agent := &world{t: t, counts: map[snapshots.Job_Kind]int{}}, &snapshots.Agent{Id: "a"}
	w.failOver()
	settings.Repository, settings.Defaults = "/backups", snapshots.Defaults()
	w.send(&snapshots.Configure{Settings: settings})
	w.wait(5 * time.Minute)
	return w, &snapshots.Surveyed{Agents: []*snapshots.Agent{agent}, Volumes: []*snapshots.Volume{{Name: "/shop/data", Agent: agent}}}
}

// Only a backup that has left unused data causes a prune, which comes before the next backup and survives a failover.
func TestFailedBackupIsPruned(t *testing.T) {
	for name, test := range map[string]struct {
		fills, appendOnly, failOver bool
		want                        int
	}{
		"full target":        {fills: true, want: 1},
		"failover":           {fills: true, failOver: true, want: 1},
		"unreachable target": {},
		"append-only target": {fills: true, appendOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, survey := newConfiguredWorld(t, &snapshots.Settings{AppendOnly: test.appendOnly})
			w.failure, w.fills = "no space left on device", test.fills
			w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
			w.wait(2 * surveyInterval) // the state and the volume
			if len(w.outcome.Failures) != 1 {
				t.Fatalf("the outcome is %v", w.outcome)
			}
			if w.failure = ""; test.failOver {
				w.failOver()
				w.wait(surveyInterval)
			}
			w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
			for backups := w.counts[snapshots.Job_SAVE_VOLUMES]; w.counts[snapshots.Job_SAVE_VOLUMES] == backups; {
				w.wait(surveyInterval)
			}
			before := w.counts[snapshots.Job_PRUNE]
			if w.wait(time.Hour); before != test.want || w.counts[snapshots.Job_PRUNE] != test.want {
				t.Errorf("%d prunes before the next backup, and the jobs %v; want %d", before, w.counts, test.want)
			}
			w.expectTroubles()
		})
	}
}

// The next master would otherwise report the failure as resolved while it repeats the snapshot.
func TestFailureSurvivesFailover(t *testing.T) {
	w, survey := newConfiguredWorld(t, &snapshots.Settings{})
	w.failure = "the disk is broken"
	w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
	w.wait(2 * surveyInterval)
	w.failure = ""
	if w.failOver(); !w.report.Incomplete && len(w.report.Troubles) == 0 {
		t.Error("the first report claims that all is well")
	}
	w.wait(10 * time.Minute)
	w.expectTroubles("snapshot_failed")
	w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
	w.wait(2 * surveyInterval)
	w.failOver()
	w.wait(10 * time.Minute)
	w.expectTroubles()
}

// Version 0.3.0 stored this record after its repository had disappeared.
func TestStoredRecord(t *testing.T) {
	record, err := os.ReadFile("testdata/0.3.0.binpb")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}, record: []*local.Entry{{Value: record}}}
	w.failOver()
	w.expectTroubles("repository_unreadable", "state_snapshot_failed")
	const want = "the snapshots in /mnt/repo can't be read: on 127.0.0.1: restic snapshots: unable to open config file: stat /mnt/repo/config: no such file or directory"
	if got := w.report.Troubles[0]; got.Text != want || got.Since != 1798886945 {
		t.Errorf("got %v", got)
	}
}

// A requested prune decides by a new list.
func TestRequestedPrune(t *testing.T) {
	w, survey := newConfiguredWorld(t, &snapshots.Settings{})
	prune := func() *snapshots.Outcome {
		w.outcome = nil
		w.send(&snapshots.PruneRepository{Survey: survey})
		w.wait(5 * time.Minute)
		return w.outcome
	}
	for i, id := range []string{"expired", "daily", "latest"} {
		w.repository = append(w.repository, &snapshots.Snapshot{Id: id, Key: id, Volume: "/old", Time: int64(i+1) * 7200, Keep: &snapshots.Keep{
			Hours: new(uint32(1)), Daily: new(uint32(1)), Weekly: new(uint32(0)), Monthly: new(uint32(0)),
		}})
	}
	if got := prune(); got.Status != 0 || got.Expired != 1 || w.counts[snapshots.Job_PRUNE] != 1 {
		t.Errorf("the outcome is %v after the jobs %v", got, w.counts)
	}
	w.repository = nil
	if got := prune(); !strings.Contains(got.Error, "disappeared") || w.counts[snapshots.Job_PRUNE] != 1 {
		t.Errorf("the outcome is %v after the jobs %v", got, w.counts)
	}
	w.expectTroubles("snapshots_disappeared")
}

// A backup whose result was lost can have left a snapshot that the last list lacks.
func TestStateIsDeletedAfterNewList(t *testing.T) {
	w, _ := newConfiguredWorld(t, &snapshots.Settings{})
	state := w.repository[0].Id
	w.repository = append(w.repository, &snapshots.Snapshot{Id: "unknown", Key: "unknown", Volume: "/old", State: state})
	w.send(&snapshots.DeleteSnapshot{Id: state})
	if w.wait(5 * time.Minute); !strings.Contains(w.outcome.Error, "delete that one first") || w.counts[snapshots.Job_DELETE] != 0 {
		t.Errorf("the outcome is %v after the jobs %v", w.outcome, w.counts)
	}
}

// A repository without snapshots can still have damaged data, which new ones would reuse.
func TestRestoredClusterDistrustsEmptyRepository(t *testing.T) {
	w, survey := newConfiguredWorld(t, &snapshots.Settings{})
	w.record[0].Value, _ = proto.Marshal(&snapshots.Record{Settings: w.report.Settings, Checked: w.runtime.Now().Unix(), Unverified: true})
	w.repository = nil
	w.failOver()
	w.wait(5 * time.Minute)
	if w.send(&snapshots.PruneRepository{Survey: survey}); !strings.Contains(w.outcome.Error, "may be damaged") {
		t.Errorf("the outcome is %v", w.outcome)
	}
}
