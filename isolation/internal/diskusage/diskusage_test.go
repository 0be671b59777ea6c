package diskusage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A missing directory of a terminated container doesn't affect the measurement of the others.
func TestMissingDirectory(t *testing.T) {
	sandbox := t.TempDir()
	if err := os.WriteFile(filepath.Join(sandbox, "file"), make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := Of(t.Context(), []string{filepath.Join(sandbox, "gone"), sandbox})
	if err != nil || got < 1<<20 {
		t.Errorf("%d bytes, %v", got, err)
	}
}

func TestLastWrite(t *testing.T) {
	top := t.TempDir()
	folder := filepath.Join(top, "folder")
	file := filepath.Join(folder, "file")
	if err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	const old = 1000
	recent := time.Now().Unix() - 1 // File systems have a coarse clock.
	for title, change := range map[string]struct {
		apply    func() error
		isRecent bool
	}{
		"none":        {func() error { return nil }, false},
		"permissions": {func() error { return os.Chmod(file, 0o640) }, false},
		"overwritten": {func() error { return os.WriteFile(file, []byte("row"), 0o600) }, true},
		"renamed":     {func() error { return errors.Join(os.Rename(file, file+"2"), os.Rename(file+"2", file)) }, true},
		"future time": {func() error { return os.Chtimes(file, time.Time{}, time.Now().AddDate(1, 0, 0)) }, true},
	} {
		for _, path := range []string{top, folder, file} {
			if err := os.Chtimes(path, time.Time{}, time.Unix(old, 0)); err != nil {
				t.Fatal(err)
			}
		}
		if err := change.apply(); err != nil {
			t.Fatal(err)
		}
		got, err := LastWrite(top)
		if err != nil || !change.isRecent && got != old || change.isRecent && (got < recent || got > time.Now().Unix()) {
			t.Errorf("%s: got %d, %v", title, got, err)
		}
	}
}
