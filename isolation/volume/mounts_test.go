package volume_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// agent has the volumes "a" and "b".
type agent struct {
	*volume.Mounts
	directory string
	all       map[string]*resources.Resource
	running   sync.Map // IDs of containers
}

func newAgent(t *testing.T) *agent {
	a, all := &agent{directory: t.TempDir()}, map[string]*resources.Resource{}
	for _, id := range []string{"a", "b"} {
		must(t, os.Mkdir(filepath.Join(a.directory, id), 0o755))
		for r := range resources.New(&mesos.Resource{
			Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1.0)},
			Reservations: []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("troupe"),
				Labels: namedvolume.Label{Framework: "marathon", Name: "/" + id, Generation: 1}.Proto()}},
			Disk: &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id}},
		}).All() {
			all[filepath.Join(a.directory, id)] = r
		}
	}
	volume.SyncRecords(all, []*wire.RecordChange{{Record: &wire.DiskRecord{Id: "a"}}, {Record: &wire.DiskRecord{Id: "b"}}})
	a.all = all
	a.Mounts = &volume.Mounts{
		UsersDir: t.TempDir(), Volumes: func() (map[string]*resources.Resource, error) { return all, nil },
		Exists: func(id *mesos.ContainerID) bool {
			_, exists := a.running.Load(id.GetValue())
			return exists
		},
	}
	return a
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func (a *agent) attach(ctx context.Context, container string, mount namedvolume.Mount, say func(string), fill func(*os.Root) error) error {
	a.running.Store(container, true)
	return a.Attach(ctx, &mesos.ContainerID{Value: &container}, mount, say, fill)
}

func (a *agent) files(id string) []string {
	names, _ := fs.Glob(os.DirFS(filepath.Join(a.directory, id)), "*/*")
	return names
}

func TestInterruptedCopyIsRepeated(t *testing.T) {
	a, mount := newAgent(t), namedvolume.Mount{ID: "a", Content: namedvolume.FromImage}
	write := func(name string, result error) func(*os.Root) error {
		return func(root *os.Root) error { return errors.Join(root.WriteFile(name, nil, 0o644), result) }
	}
	if err := a.attach(t.Context(), "1", mount, nil, write("first", syscall.ENOSPC)); !errors.Is(err, syscall.ENOSPC) || a.files("a") != nil {
		t.Fatalf("got %v and the files %q", err, a.files("a"))
	}
	must(t, os.MkdirAll(filepath.Join(a.directory, "a/partial/of-a-killed-agent"), 0o755))
	must(t, a.attach(t.Context(), "2", mount, nil, write("second", nil)), a.attach(t.Context(), "3", mount, nil, write("third", nil)))
	if got := a.files("a"); len(got) != 1 || got[0] != "data/second" {
		t.Errorf("got the files %q", got)
	}
	if err := a.attach(t.Context(), "4", namedvolume.Mount{ID: "b", Content: namedvolume.FromArchive}, nil, write("image", nil)); err == nil {
		t.Error("a task has started on an incomplete restore")
	}
}

func TestInstanceWaitsForItsPredecessor(t *testing.T) {
	a, nothing := newAgent(t), func(*os.Root) error { return nil }
	mount := namedvolume.Mount{ID: "a", Exclusive: "/db"}
	must(t, a.attach(t.Context(), "old", mount, nil, nothing))
	must(t, a.attach(t.Context(), "other app", namedvolume.Mount{ID: "a", Exclusive: "/report"}, nil, nothing))
	waited := false
	must(t, a.attach(t.Context(), "new", mount, func(string) {
		waited = true
		a.running.Delete("old")
	}, nothing))
	if !waited {
		t.Error("two instances have used the volume at the same time")
	}
	if err := a.Backup(t.Context(), "a", &bytes.Buffer{}); !errors.Is(err, namedvolume.ErrConflict) {
		t.Errorf("the backup of a volume in use returned %v", err)
	}
}

// The claim is in a file, so it also counts after a restart of the agent.
func TestSingleWriterWaitsForTheProcessesOfTheFormerOne(t *testing.T) {
	a, nothing := newAgent(t), func(*os.Root) error { return nil }
	must(t, a.attach(t.Context(), "instance", namedvolume.Mount{ID: "a", Exclusive: "/db", SingleWriter: true}, nil, nothing))
	must(t, a.attach(t.Context(), "instance", namedvolume.Mount{ID: "a", Exclusive: "/db"}, nil, nothing))
	must(t, a.attach(t.Context(), "reader", namedvolume.Mount{ID: "a"}, nil, nothing))
	a.Mounts = &volume.Mounts{UsersDir: a.UsersDir, Volumes: a.Volumes, Exists: a.Exists}
	waited := false
	must(t, a.attach(t.Context(), "job", namedvolume.Mount{ID: "a", SingleWriter: true}, func(string) {
		waited = true
		a.running.Delete("instance")
	}, nothing))
	if !waited {
		t.Error("two containers have written to the volume at the same time")
	}
}

func TestRestoreReproducesBackup(t *testing.T) {
	a := newAgent(t)
	must(t, a.attach(t.Context(), "1", namedvolume.Mount{ID: "a"}, nil, func(root *os.Root) error {
		sparse := append(make([]byte, 200<<10), 'x')
		return errors.Join(root.Chmod(".", 0o750), root.Mkdir("dir", 0o700), root.WriteFile("dir/\xff name", sparse, 0o640), root.Link("dir/\xff name", "hard"),
			root.Symlink("/elsewhere", "link"), root.WriteFile("program", nil, 0o755), root.Chmod("program", 0o755|fs.ModeSetuid),
			syscall.Mkfifo(filepath.Join(root.Name(), "pipe"), 0o620))
	}))
	a.running.Clear()
	var first, second, compressed bytes.Buffer
	must(t, a.Backup(t.Context(), "a", &first))
	for length := 0; length < first.Len(); length += 512 {
		if length > 8192 && length < first.Len()-8192 {
			continue // within the large file
		}
		if err := a.Restore(t.Context(), "b", bytes.NewReader(first.Bytes()[:length])); !errors.Is(err, fs.ErrInvalid) || a.files("b") != nil {
			t.Fatalf("%d of %d bytes: got %v and the files %q", length, first.Len(), err, a.files("b"))
		}
	}
	writer := gzip.NewWriter(&compressed)
	writer.Write(first.Bytes())
	must(t, writer.Close(), a.Restore(t.Context(), "b", &compressed), a.Backup(t.Context(), "b", &second))
	renamed := bytes.Replace(first.Bytes(), []byte(namedvolume.ArchiveComment+"/a"), []byte(namedvolume.ArchiveComment+"/b"), 1)
	if checksum := len(renamed) - 512; second.Len() != len(renamed) || !bytes.HasPrefix(second.Bytes(), renamed[:checksum]) {
		t.Error("the archive of the restored volume differs in more than its name and its checksum")
	}
	if info, err := os.Stat(filepath.Join(a.directory, "b/data/hard")); err != nil || info.Mode() != 0o640 || info.Size() != 200<<10+1 || info.Sys().(*syscall.Stat_t).Nlink != 2 {
		t.Errorf("got %+v, %v", info, err)
	}
	if err := a.Restore(t.Context(), "b", &first); !errors.Is(err, namedvolume.ErrConflict) {
		t.Errorf("a restore over existing files returned %v", err)
	}
}

func TestArchiveCannotLeaveVolume(t *testing.T) {
	a, outside := newAgent(t), t.TempDir()
	must(t, os.WriteFile(filepath.Join(outside, "kept"), nil, 0o600))
	link := &tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: outside}
	for name, entries := range map[string][]*tar.Header{
		"parent":         {{Name: "../new"}},
		"absolute":       {{Name: outside + "/new"}},
		"through a link": {link, {Name: "link/new"}},
		"mode of a link": {link, {Name: "link", Typeflag: tar.TypeDir, Mode: 0o777}},
		"hard link":      {link, {Name: "new", Typeflag: tar.TypeLink, Linkname: "link/kept"}},
		"root as a link": {{Name: ".", Typeflag: tar.TypeSymlink, Linkname: outside}},
	} {
		var archive bytes.Buffer
		writer := tar.NewWriter(&archive)
		for _, entry := range entries {
			must(t, writer.WriteHeader(entry))
		}
		must(t, writer.Close())
		err := a.Restore(t.Context(), "a", &archive)
		if left, _ := os.ReadDir(outside); err == nil || len(left) != 1 || a.files("a") != nil {
			t.Errorf("%s: got %v, %d files outside, and %q inside", name, err, len(left), a.files("a"))
		}
	}
}
