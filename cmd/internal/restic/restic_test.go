package restic

import (
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Only marked snapshots are listed. A prune frees the space of expired ones, although a killed restic has left its lock.
func TestPruneAfterKilledBackup(t *testing.T) {
	hosttest.Long(t)
	if _, err := exec.LookPath("restic"); err != nil {
		hosttest.Need(t, "restic (.ci/setup)")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, folder := t.Context(), t.TempDir()
	r := Repository{Target: &snapshots.Target{Repository: t.TempDir(), Password: "secret"}}
	must(r.WriteProbe(ctx, "probe")) // It has no mark.
	other := Repository{Target: &snapshots.Target{Repository: r.Target.Repository, Password: "other"}}
	if err := other.WriteProbe(ctx, "other"); err == nil || !strings.Contains(err.Error(), "belongs to another cluster") {
		t.Errorf("a probe with another password: %v", err)
	}
	save := func(key string, content []byte) *snapshots.Snapshot {
		one := &snapshots.Snapshot{Key: key, Volume: "/data"}
		must(os.WriteFile(filepath.Join(folder, "file"), content, 0o600))
		must(r.SaveFolder(ctx, one, folder, Parent{}))
		must(r.Mark(ctx, one))
		return one
	}
	large := make([]byte, 1<<20)
	rand.Read(large)
	expired, kept := save("expired", large), save("kept", []byte("rows"))

	killed := exec.CommandContext(ctx, "restic", "--no-cache", "backup", "--stdin")
	killed.Env = r.environment()
	_, err := killed.StdinPipe()
	must(errors.Join(err, killed.Start()))
	hosttest.Eventually(t, "restic has a lock", func() error {
		if locks, _ := filepath.Glob(r.Target.Repository + "/locks/" + hexID); len(locks) == 0 {
			return errors.New("it has none")
		}
		return nil
	})
	killed.Process.Kill()
	killed.Wait()

	must(r.Prune(ctx, []*snapshots.Snapshot{expired}))
	list, incomplete, err := r.List(ctx)
	if err != nil || incomplete != "" || len(list) != 1 || list[0].Id != kept.Id {
		t.Fatalf("the list is %v, %q, %v; want only %s", list, incomplete, err, kept.Id)
	}
	packs, _ := filepath.Glob(r.Target.Repository + "/data/*/*")
	for _, pack := range packs {
		if info, err := os.Stat(pack); err != nil || info.Size() >= int64(len(large)) {
			t.Errorf("the expired data is still in %s: %v", pack, err)
		}
	}
	restored := t.TempDir()
	must(r.Restore(ctx, list[0], restored))
	if content, err := os.ReadFile(filepath.Join(restored, kept.Folder, "file")); string(content) != "rows" {
		t.Errorf("the restored file has %q, %v", content, err)
	}
}

// hexID matches the name of a complete file in a repository.
var hexID = strings.Repeat("?", 64)

func TestCheckTarget(t *testing.T) {
	for repository, valid := range map[string]bool{
		"/mnt/shop": true, "s3:https://s3.example.com/shop": true, "sftp:eve@nas:shop": true, "sftp://eve@nas:2222//shop": true,
		"shop": false, "https://s3.example.com/shop": false, "s3:": false, "sftp:nas": false, "sftp:-oProxyCommand=id:shop": false,
	} {
		if err := CheckTarget(&snapshots.Target{Repository: repository}); (err == nil) != valid {
			t.Errorf("%s: %v", repository, err)
		}
	}
	if CheckTarget(&snapshots.Target{Repository: "/mnt/shop", Environment: []string{"RESTIC_PASSWORD_COMMAND=id"}}) == nil {
		t.Error("a variable that configures no storage service is accepted")
	}
}

// A snapshot whose directory can't be read is damaged, although `restic dump` succeeds for it.
func TestVerifyFindsDamagedDirectory(t *testing.T) {
	hosttest.Long(t)
	if _, err := exec.LookPath("restic"); err != nil {
		hosttest.Need(t, "restic (.ci/setup)")
	}
	ctx, folder, saved := t.Context(), t.TempDir(), &snapshots.Snapshot{Key: "saved", Volume: "/data"}
	r := Repository{Target: &snapshots.Target{Repository: t.TempDir(), Password: "secret"}}
	if err := errors.Join(r.WriteProbe(ctx, "probe"), r.SaveFolder(ctx, saved, folder, Parent{}), r.Verify(ctx, saved)); err != nil {
		t.Fatal(err)
	}
	packs, _ := filepath.Glob(r.Target.Repository + "/data/*/*")
	for _, pack := range packs {
		content, err := os.ReadFile(pack)
		if err != nil {
			t.Fatal(err)
		}
		content[20]++ // The first blob is the innermost directory, so the root stays readable.
		if err := errors.Join(os.Remove(pack), os.WriteFile(pack, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Verify(ctx, saved); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want %v", err, ErrDamaged)
	}
}
