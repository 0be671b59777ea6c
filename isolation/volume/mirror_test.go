package volume

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A writer that wasn't paused must not lead to a copy that counts as consistent.
func TestLastPassNoticesWriter(t *testing.T) {
	source := t.TempDir()
	m, err := newMirror(t.TempDir(), func(int64) error { return nil })
	if err := errors.Join(err, os.WriteFile(filepath.Join(source, "rows"), []byte("1"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := m.update(t.Context(), source, time.Now().Add(-time.Minute)); !errors.Is(err, errChanged) {
		t.Errorf("got %v for a write during the pause", err)
	}
	if err := m.update(t.Context(), source, time.Now()); err != nil {
		t.Errorf("got %v for a write before the pause", err)
	}
}

func TestVersionsNoticeHiddenChanges(t *testing.T) {
	versions := func(number uint64, changed, modified int64, settled bool) Versions {
		file := &mirroredFile{version: fileVersion{changed: unix.NsecToTimespec(changed * 1e9)}, settled: settled}
		m := mirror{files: map[inode]*mirroredFile{{number: number}: file}, entries: []entry{{name: "rows", modified: unix.NsecToTimespec(modified * 1e9), file: file}}}
		return m.versions("data")
	}
	for name, c := range map[string]struct {
		earlier, later Versions
		want           bool
	}{
		"unchanged":                    {versions(1, 1, 1, true), versions(1, 1, 1, true), true},
		"written":                      {versions(1, 1, 1, false), versions(1, 2, 2, false), true},
		"written with its former time": {versions(1, 1, 1, true), versions(1, 2, 1, true), false},
		"replaced":                     {versions(1, 1, 1, true), versions(2, 1, 1, true), false},
		"written through mmap":         {versions(1, 1, 1, false), versions(1, 1, 1, false), false},
		"first copy":                   {Versions{}, versions(1, 1, 1, true), false},
	} {
		if got := c.later.ShowChangesSince(c.earlier); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestReceivedNamesStayInside(t *testing.T) {
	list := func(names ...string) (entries []entry) {
		for _, name := range names {
			entries = append(entries, entry{name: name, mode: unix.S_IFREG})
		}
		return append(entries, entry{name: "link", mode: unix.S_IFLNK}, entry{name: "folder", mode: unix.S_IFDIR}, entry{name: ".", mode: unix.S_IFDIR})
	}
	if err := checkTree(list("file", "folder/file")); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"", ".", "..", "/file", "../file", "link", "link/file", "folder/../file", "missing/file"} {
		if checkTree(list(name)) == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
}
