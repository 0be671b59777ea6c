package restic

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// programs are the oldest and the newest supported version of restic, as .ci/setup installs them.
var programs = map[string]string{"0.14": "restic", "0.18": "/usr/local/lib/troupe-restic/bin/restic"}

// fixture is an empty repository, and a folder to save.
type fixture struct {
	Repository
	t      *testing.T
	folder string
}

// withEachVersion runs a test with all programs.
func withEachVersion(t *testing.T, test func(t *testing.T, f *fixture)) {
	hosttest.Long(t)
	for version, program := range programs {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(program); err != nil {
				hosttest.Need(t, program+" (.ci/setup)")
			}
			f := &fixture{Repository{program: program, limits: new(defaultLimits)}, t, t.TempDir()}
			f.limits.doubt, f.limits.retries = 2*sampleInterval, 0
			f.createIn(t.TempDir())
			test(t, f)
		})
	}
}

// createIn copies an empty repository. Its key has the smallest parameters of scrypt, which saves half a second in each run of restic.
func (f *fixture) createIn(directory string) {
	f.Target = &snapshots.Target{Repository: directory, Password: "secret"}
	f.must(os.CopyFS(directory, os.DirFS("testdata/repository")))
	for _, name := range []string{"data", "index", "locks", "snapshots"} {
		f.must(os.Mkdir(filepath.Join(directory, name), 0o700))
	}
}

func (f *fixture) must(errs ...error) {
	f.t.Helper()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) write(name string, content []byte) {
	f.must(os.WriteFile(filepath.Join(f.folder, name), content, 0o600))
}

// save takes a complete snapshot of the folder.
func (f *fixture) save(key string) *snapshots.Snapshot {
	f.t.Helper()
	one := &snapshots.Snapshot{Key: key, Volume: "/data", Owner: "own"}
	f.must(f.SaveFolder(f.t.Context(), one, f.folder, Parent{}))
	f.must(f.Mark(f.t.Context(), one))
	return one
}

// restore returns a folder with the files of a snapshot.
func (f *fixture) restore(one *snapshots.Snapshot) string {
	f.t.Helper()
	directory := f.t.TempDir()
	f.must(f.Restore(f.t.Context(), one, directory))
	return filepath.Join(directory, one.Folder)
}

// files returns the sizes of the repository's files that match a pattern, by path.
func (f *fixture) files(pattern string) map[string]int64 {
	paths, _ := filepath.Glob(filepath.Join(f.Target.Repository, pattern))
	sizes := map[string]int64{}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			sizes[path] = info.Size()
		}
	}
	return sizes
}

func (f *fixture) storedBytes() (sum int64) {
	for _, size := range f.files("data/*/*") {
		sum += size
	}
	return sum
}

func random(size int) []byte {
	content := make([]byte, size)
	rand.Read(content)
	return content
}

// Only marked snapshots are listed. A prune frees the space of expired ones, although a killed restic has left its lock.
func TestPruneAfterKilledBackup(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		ctx := t.Context()
		f.must(f.WriteProbe(ctx, "probe")) // It has no mark.
		other := f.Repository
		other.Target = &snapshots.Target{Repository: f.Target.Repository, Password: "other"}
		if err := other.WriteProbe(ctx, "other"); err == nil || !strings.Contains(err.Error(), "belongs to another cluster") {
			t.Errorf("a probe with another password: %v", err)
		}
		f.write("file", random(1<<20))
		expired := f.save("expired")
		f.write("file", []byte("rows"))
		kept := f.save("kept")

		killed := exec.CommandContext(ctx, f.program, "--no-cache", "backup", "--stdin")
		killed.Env = f.environment()
		_, err := killed.StdinPipe()
		f.must(err, killed.Start())
		hosttest.Eventually(t, "restic has a lock", func() error {
			if len(f.files("locks/"+hexID)) == 0 {
				return errors.New("it has none")
			}
			return nil
		})
		killed.Process.Kill()
		killed.Wait()

		f.must(f.Prune(ctx, []*snapshots.Snapshot{expired}, "own"))
		list, incomplete, err := f.List(ctx)
		if err != nil || incomplete != "" || len(list) != 1 || list[0].Id != kept.Id {
			t.Fatalf("the list is %v, %q, %v; want only %s", list, incomplete, err, kept.Id)
		}
		if size := f.storedBytes(); size >= 1<<20 {
			t.Errorf("the repository still has %d bytes", size)
		}
		if content, err := os.ReadFile(filepath.Join(f.restore(list[0]), "file")); string(content) != "rows" {
			t.Errorf("the restored file has %q, %v", content, err)
		}
	})
}

// A job has saved one volume, and fails on the next one because the target is full. That is no damage, and a prune frees the space
// without touching what another cluster may still mark.
func TestPruneFreesFullTarget(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		ctx, disk := t.Context(), hosttest.SmallDisk(t, 6<<10)
		f.createIn(disk)
		// The pack of these files is half unused later, and there is no room to copy the other half.
		f.write("kept", random(1<<20))
		f.write("expired", random(1<<20))
		expired := f.save("expired")
		f.must(os.Remove(filepath.Join(f.folder, "expired")))
		kept := f.save("kept")
		f.must(f.SaveFolder(ctx, &snapshots.Snapshot{Key: "foreign", Owner: "other"}, f.folder, Parent{}))
		f.write("first", random(3300<<10))
		f.must(f.SaveFolder(ctx, &snapshots.Snapshot{Key: "first", Owner: "own"}, f.folder, Parent{}))
		f.write("second", random(1<<20))
		if err := f.SaveFolder(ctx, &snapshots.Snapshot{Key: "second", Owner: "own"}, f.folder, Parent{}); !LeftUnusedData(err) || errors.Is(err, ErrDamaged) {
			t.Fatalf("the backup to a full target: %v", err)
		}

		filler := filepath.Join(disk, "filler")
		if err := os.WriteFile(filler, make([]byte, 6<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		f.must(f.Check(ctx, 1, 1)) // There is no room even for a lock.
		f.must(os.Remove(filler))

		f.must(f.Prune(ctx, []*snapshots.Snapshot{expired}, "own"))
		if size := f.storedBytes(); size > 3<<20 {
			t.Errorf("the repository still has %d bytes", size)
		}
		f.must(f.ReadProbe(ctx, "foreign"), f.Verify(ctx, kept))
	})
}

// restic has listed the folder and waits for its first file, while a dump gets its final name. This happens again in the second pass.
func TestLiveSnapshotHasRenamedFiles(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		// hold creates a file that restic can't open until the result is called.
		hold := func(name string) (release func(before func())) {
			file, err := os.Create(filepath.Join(f.folder, name))
			f.must(err)
			t.Cleanup(func() { file.Close() })
			_, err = file.WriteString(name)
			f.must(err)
			_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
			f.must(err)
			return func(before func()) {
				hosttest.Eventually(t, "restic opens "+name, func() error {
					if lease, err := unix.FcntlInt(file.Fd(), unix.F_GETLEASE, 0); lease == unix.F_WRLCK || err != nil {
						return fmt.Errorf("the lease is %d, %v", lease, err)
					}
					return nil
				})
				before()
				_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
				f.must(err)
			}
		}
		finish := func(name string) {
			f.must(os.Rename(filepath.Join(f.folder, name+".tmp"), filepath.Join(f.folder, name)))
		}
		first, second := hold("1"), hold("2.tmp")
		one, saved := &snapshots.Snapshot{Key: "live", Live: true}, make(chan error, 1)
		go func() { saved <- f.SaveFolder(t.Context(), one, f.folder, Parent{}) }()
		first(func() { finish("2"); f.write("3.tmp", nil) })
		second(func() { finish("3") })
		f.must(<-saved, f.Mark(t.Context(), one))
		list, _, err := f.List(t.Context())
		if err != nil || len(list) != 1 {
			t.Fatalf("the list is %v, %v", list, err)
		}
		if files, err := os.ReadDir(f.restore(list[0])); fmt.Sprint(files) != "[- 1 - 2 - 3]" {
			t.Errorf("the snapshot has %v, %v", files, err)
		}
	})
}

func TestSparseFileStaysSparse(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		const size = 16 << 20
		f.write("sparse", []byte("rows"))
		f.must(os.Truncate(filepath.Join(f.folder, "sparse"), size))
		var file unix.Stat_t
		f.must(unix.Stat(filepath.Join(f.restore(f.save("sparse")), "sparse"), &file))
		if canRestoreHoles := f.program != programs["0.14"]; file.Size != size || canRestoreHoles && file.Blocks*512 > size/4 {
			t.Errorf("the file has %d bytes, and uses %d", file.Size, file.Blocks*512)
		}
	})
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
