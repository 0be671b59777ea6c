package storage

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

func TestVolumeIsPlacedAfterTheFirstReport(t *testing.T) {
	w := newWorld(t)
	if w.offer("h1", "h2"); len(w.copies) > 0 {
		t.Fatal("the volume was created before the first report")
	}
	w.sync()
	w.offer("h1", "h2")
	w.expect("")
	w.sync()
	w.expect("h2") // It has more free disk space.
}

func TestVolumeInUseIsKept(t *testing.T) {
	w := runningWorld(t)
	for _, kind := range []pb.ChangeVolume_Kind{pb.ChangeVolume_DELETE, pb.ChangeVolume_RESTORE} {
		if got := w.change(&pb.ChangeVolume{Kind: kind, Id: data}); !strings.Contains(got, "in use by /shop/db") {
			t.Errorf("%v: got the refusal %q", kind, got)
		}
	}
	w.expect("h1")
}

func TestOnlineRestoreStopsInstancesOnlyForItsCommit(t *testing.T) {
	w := runningWorld(t)
	w.accept(&pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: data, Host: "h2", Empty: true, Online: true})
	w.expect("h1")
	commit := &pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: data + "@2", Online: true}
	w.accept(commit)
	w.expect("", "stop t1")
	w.instances = nil
	w.accept(commit)
	w.expect("h2", "evict /shop/data")
}

func TestOvertakenRestoreIsAbandoned(t *testing.T) {
	w := runningWorld(t)
	w.accept(&pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: data, Host: "h2", Empty: true, Online: true})
	w.turn.ledger.Current(data).Generation = 3 // as after the adoption of a later generation
	got := w.change(&pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: data + "@2", Online: true})
	if unfinished := w.turn.ledger.Restoring(data); !strings.Contains(got, "replaced by a later generation") || unfinished != nil {
		t.Errorf("got the refusal %q and the unfinished restore %v", got, unfinished)
	}
}

func TestMoveSwitchesAfterInstancesHaveEnded(t *testing.T) {
	w := runningWorld(t)
	w.accept(&pb.ChangeVolume{Kind: pb.ChangeVolume_MOVE, Id: data})
	w.expect("", "pull on h2", "vacate [/shop/data]")
	w.instances = nil
	w.sync()
	w.expect("h2", "vacate [/shop/data]", "evict /shop/data", "end the move of /shop/db")
}

func TestFailedPullEndsMoveWithoutStop(t *testing.T) {
	w := runningWorld(t)
	w.pullFailure = "no such image"
	w.accept(&pb.ChangeVolume{Kind: pb.ChangeVolume_MOVE, Id: data})
	w.expect("h1", "pull on h2", "end the move of /shop/db")
	if move := w.turn.moveStatus(w.turn.ledger.Current(data)); !strings.Contains(move.GetText(), w.pullFailure) {
		t.Errorf("got the status %v", move)
	}
}

// The check of a definition and the mount of its task follow the same rule.
func TestSingleWriterBindsOtherApps(t *testing.T) {
	w, other, problems := runningWorld(t), database("/shop/other"), &refusal.Problems{}
	other.Container.Volumes[0].Persistent.SingleWriter = nil
	w.turn.CheckSingleWriters(problems, []definition.Change{{ID: other.GetId(), After: other}})
	if mounts := w.turn.Mounts(other, true); problems.Refusal() == nil || !mounts[0].SingleWriter {
		t.Errorf("got the refusal %v and the mounts %+v", problems.Refusal(), mounts)
	}
}

func TestListOmitsOtherGroups(t *testing.T) {
	w := runningWorld(t)
	for group, want := range map[string]int{"/shop": 1, "/blog": 0} {
		w.turn.Rights = rights.Levels(map[string]rights.Level{group: rights.Viewer})
		if got := w.turn.Find(w.Now(), &pb.FindVolumes{}).(*pb.VolumesFound).Volumes; len(got) != want {
			t.Errorf("a viewer of %s sees %v", group, got)
		}
	}
}

// The digest of the file that has filled a volume survives the restore of a backup. Viewers don't get it.
func TestSourceDigest(t *testing.T) {
	w := newWorld(t)
	w.sync()
	for _, digest := range []string{"abc", ""} {
		w.accept(&pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: data, SourceDigest: digest})
		w.accept(&pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: w.turn.ledger.ID(w.turn.ledger.Restoring(data))})
	}
	for level, want := range map[rights.Level]string{rights.Deployer: "abc", rights.Viewer: ""} {
		w.turn.Rights = rights.Levels(map[string]rights.Level{"/shop": level})
		if got := w.turn.Status(w.Now(), w.turn.ledger.Current(data), nil).SourceDigest; got != want {
			t.Errorf("%v: got %q, want %q", level, got, want)
		}
	}
}
