package volume

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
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
