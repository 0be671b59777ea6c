package snapshotjobs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The snapshotter, with a virtual clock, lets a worker remove the expired snapshots from a real repository.
func TestRetentionInRepository(t *testing.T) {
	hosttest.Long(t)
	if _, err := exec.LookPath("restic"); err != nil {
		hosttest.Need(t, "restic (.ci/setup)")
	}
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	ctx, folder, peer := t.Context(), t.TempDir(), actors.PID{Name: "peer", Address: "127.0.0.1:5050"}
	runtime := actortest.New(actors.PID{Name: snapshotter.Kind, Address: peer.Address},
		snapshotter.New(&snapshots.SnapshotterConfig{RegistrarPid: peer.Text(), RunnerPid: peer.Text()}))
	r := restic.Repository{Target: &snapshots.Target{Repository: t.TempDir(), Password: "secret"}}
	must(r.WriteProbe(ctx, "probe"))
	for i, key := range []string{"requested", "expired", "daily", "latest"} {
		one := &snapshots.Snapshot{Key: key, Volume: "/data", Manual: key == "requested", Time: runtime.Now().AddDate(0, 0, i-4).Unix()}
		must(os.WriteFile(filepath.Join(folder, "file"), []byte(key), 0o600), r.SaveFolder(ctx, one, folder, restic.Parent{}), r.Mark(ctx, one))
	}
	policy := &snapshots.Policy{Keep: &snapshots.Keep{Hours: new(uint32(1)), Daily: new(uint32(1))}}
	record, err := proto.Marshal(&snapshots.Record{Settings: &snapshots.Settings{Secret: "target", Defaults: policy}, Checked: runtime.Now().Unix(), Pruned: 1})
	must(err)

	var handle func(actortest.Effects)
	handle = func(effects actortest.Effects) {
		for _, effect := range effects.Only(actortest.Sent) {
			switch msg := effect.Msg.(type) {
			case *local.GetSnapshotRecord:
				handle(runtime.Receive(peer, &local.EntriesFetched{Entries: []*local.Entry{{Value: record}}}))
			case *snapshots.Survey:
				handle(runtime.Receive(peer, &snapshots.Surveyed{Agents: []*snapshots.Agent{{Id: "a"}}}))
			case *snapshots.Job:
				result := &snapshots.JobFinished{}
				if msg.Kind != snapshots.Job_SAVE_STATE { // An unchanged state reaches no worker.
					result = new(Worker).execute(ctx, &snapshots.Order{Job: msg, Target: r.Target}, time.Now(), nil)
				}
				if result.Id = msg.Id; result.Error != "" {
					t.Fatal(msg.Kind, result.Error)
				}
				handle(runtime.Receive(peer, result))
			}
		}
	}
	handle(runtime.Start())
	for range 10 {
		handle(runtime.Advance(time.Minute))
	}

	list, _, err := r.List(ctx)
	must(err)
	var contents []string
	for _, one := range list {
		restored := t.TempDir()
		must(r.Restore(ctx, one, restored))
		content, err := os.ReadFile(filepath.Join(restored, one.Folder, "file"))
		must(err)
		contents = append(contents, string(content))
	}
	if want := []string{"requested", "daily", "latest"}; !slices.Equal(contents, want) {
		t.Errorf("the remaining snapshots contain %q, want %q", contents, want)
	}
}
