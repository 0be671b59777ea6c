package statestore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
)

// page is the size of bbolt's pages. The first two contain the locations of the others.
var page = os.Getpagesize()

// damages simulates damage by disks, file systems and users.
var damages = map[string]func(good []byte) []byte{
	"empty":         func([]byte) []byte { return nil },
	"cut off early": func(good []byte) []byte { return good[:20000] },
	"cut off late":  func(good []byte) []byte { return good[:len(good)/2] },
	"all but its head": func(good []byte) []byte {
		return append(good[:2*page], bytes.Repeat([]byte{0xa5}, len(good)-2*page)...)
	},
	"zeros in the end":   func(good []byte) []byte { return append(good[:2*page], make([]byte, len(good)-2*page)...) },
	"something else":     func([]byte) []byte { return []byte(strings.Repeat("this is a letter to my aunt. ", 1000)) },
	"something short":    func([]byte) []byte { return []byte("a letter") },
	"free pages unknown": zeroFreePages,
}

// zeroFreePages clears the lists of free pages, but not their headers.
func zeroFreePages(good []byte) []byte {
	const headSize, isFreelist = 16, 0x10
	for at := 0; at < len(good); at += page {
		if good[at+8] == isFreelist {
			clear(good[at+headSize : at+page])
		}
	}
	return good
}

// damagedFile creates a registry with a few hundred agents, changes some of them, and damages the file.
func damagedFile(t *testing.T, damage func([]byte) []byte) (workDir string, content []byte) {
	t.Helper()
	workDir = t.TempDir()
	var entries []*local.Entry
	for i := range 300 {
		entries = append(entries, put(fmt.Sprintf("agent/S%03d", i), strings.Repeat("x", 500))...)
	}
	err := EditFile(workDir, func(store Store) error {
		return errors.Join(store.Store(entries, nil), store.Store(entries[:100], nil), store.Store(nil, []string{"agent/S299"}))
	})
	path := filepath.Join(workDir, fileName)
	good, errRead := os.ReadFile(path)
	if err := errors.Join(err, errRead); err != nil {
		t.Fatal(err)
	}
	content = damage(good)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return workDir, content
}

// A damaged file is rejected when it is opened or read, with one line that contains instructions. It is not changed,
// and can be replaced immediately. It is kept then, also if this is repeated.
func TestDamagedFile(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			workDir, content := damagedFile(t, damage)
			path := filepath.Join(workDir, fileName)
			err := EditFile(workDir, func(store Store) error {
				_, err := store.Fetch()
				return err
			})
			if text := fmt.Sprint(err); !strings.Contains(text, path+" is damaged (") ||
				!strings.HasSuffix(text, "): restore a backup with troupe restore --force") || strings.Contains(text, "\n") {
				t.Errorf("reading it: %v", err)
			}
			if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, content) {
				t.Errorf("the file was changed: %v", err)
			}
			for range 2 {
				if err := RewriteFile(workDir, func(store Store) error { return store.Store(put("agent/S0", "new"), nil) }); err != nil {
					t.Fatal(err)
				}
			}
			if kept, err := os.ReadFile(path + ".replaced"); err != nil || !bytes.Equal(kept, content) {
				t.Errorf("the replaced file was not kept: %v", err)
			}
			expectFile(t, workDir, "agent/S0=new", 2)
		})
	}
}

// expectFile checks the content of the registry, and that there are no other files than replaced ones.
func expectFile(t *testing.T, workDir, want string, replaced int) {
	t.Helper()
	file, err := OpenFile(workDir)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got := content(t, file); got != want {
		t.Errorf("the registry contains %q, want %q", got, want)
	}
	if files, err := os.ReadDir(workDir); err != nil || len(files) != 1+replaced {
		t.Errorf("in the work_dir: %v, %v, want only the registry and %d replaced ones", files, err, replaced)
	}
}

// If writing a new registry fails, the existing one remains.
func TestFailedRewrite(t *testing.T) {
	workDir := t.TempDir()
	if err := EditFile(workDir, func(store Store) error { return store.Store(put("agent/S0", "old"), nil) }); err != nil {
		t.Fatal(err)
	}
	full := errors.New("disk full")
	err := RewriteFile(workDir, func(store Store) error { return errors.Join(store.Store(put("agent/S1", "new"), nil), full) })
	if !errors.Is(err, full) {
		t.Errorf("got %v, want %v", err, full)
	}
	expectFile(t, workDir, "agent/S0=old", 0)
}

// A process that opens the registry while it is being replaced gets the new one. A process that has it open keeps the
// old one.
func TestConcurrentRewrite(t *testing.T) {
	workDir := t.TempDir()
	opened := make(chan error)
	err := RewriteFile(workDir, func(store Store) error {
		go func() {
			opened <- EditFile(workDir, func(late Store) error {
				if entries, err := late.Fetch(); err != nil || len(entries) != 1 {
					return fmt.Errorf("got %v, %w", entries, err)
				}
				if err := RewriteFile(workDir, nil); !errors.Is(err, ErrInUse) {
					return fmt.Errorf("rewriting it now: %w, want ErrInUse", err)
				}
				return nil
			})
		}()
		return store.Store(put("agent/S0", "new"), nil)
	})
	if err := errors.Join(err, <-opened); err != nil {
		t.Error(err)
	}
}
