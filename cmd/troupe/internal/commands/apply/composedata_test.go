package apply

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"
)

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(data []byte) (int, error) { return f(data) }

// The copy of a folder that a running database changes would be damaged.
func TestFolderChangesDuringFill(t *testing.T) {
	for name, change := range map[string]func(file string) error{
		"unchanged": func(string) error { return nil },
		"rewritten": func(file string) error { return os.WriteFile(file, []byte("new"), 0o600) },
		"extended":  func(file string) error { return os.WriteFile(file, []byte("longer"), 0o600) },
		"added":     func(file string) error { return os.WriteFile(file+"2", nil, 0o600) },
		"removed":   os.RemoveAll,
	} {
		for _, isFile := range []bool{false, true} {
			root := t.TempDir()
			file, earlier := filepath.Join(root, "rows"), time.Now().Add(-time.Hour)
			if err := errors.Join(os.WriteFile(file, []byte("old"), 0o600), os.Chtimes(file, earlier, earlier)); err != nil {
				t.Fatal(err)
			}
			if isFile {
				root = file
			}
			err := writeArchive(writerFunc(func(data []byte) (int, error) { return len(data), change(file) }), root)
			if isSame := name == "unchanged" || name == "added" && isFile; isSame && err != nil || !isSame && !errors.Is(err, errStillWritten) {
				t.Errorf("%s, file %t: error %v", name, isFile, err)
			}
		}
	}
	if err := writeArchive(io.Discard, filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("missing folder: error %v", err)
	}
}
