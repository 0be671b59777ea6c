package diskusage

import (
	"os"
	"path/filepath"
	"testing"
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
