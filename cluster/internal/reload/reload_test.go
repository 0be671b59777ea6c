package reload_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
)

// A file that changes while it is being read is read again. Otherwise the change would be noticed only after the next
// one.
func TestChangeDuringRead(t *testing.T) {
	defer func(usual time.Duration) { reload.Interval = usual }(reload.Interval)
	reload.Interval = 0
	path, next := filepath.Join(t.TempDir(), "file"), []string{"first", "second one"}
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(next[0])
	value, err := reload.New(zerolog.Nop(), func() (string, error) {
		content, err := os.ReadFile(path)
		write(next[1])
		return string(content), err
	}, path)
	if err != nil {
		t.Fatal(err)
	}
	if got := value.Now(); got != next[1] {
		t.Errorf("the file contains %q, but %q was loaded", next[1], got)
	}
}

// A changed file that couldn't be read, for example because of a lack of file descriptors, is read again.
func TestTemporaryError(t *testing.T) {
	defer func(usual time.Duration) { reload.Interval = usual }(reload.Interval)
	reload.Interval = 0
	path, reads := filepath.Join(t.TempDir(), "file"), 0
	value, err := reload.New(zerolog.Nop(), func() (int, error) {
		if reads++; reads == 2 {
			return 0, syscall.EMFILE
		}
		return reads, nil
	}, path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("changed"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{1, 3, 3} {
		if got := value.Now(); got != want {
			t.Errorf("the content is from read %d, want %d", got, want)
		}
	}
}
