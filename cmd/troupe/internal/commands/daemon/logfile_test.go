package daemon

import (
	"os"
	"path/filepath"
	"testing"
)

// The next line is always written to the log's path, at the beginning of a new or truncated file.
func TestReopenMovedLog(t *testing.T) {
	for name, rotate := range map[string]func(path string) error{
		"moved":               func(path string) error { return os.Rename(path, path+".1") },
		"removed":             os.Remove,
		"removed with folder": func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
		"copied, truncated":   func(path string) error { return os.Truncate(path, 0) },
		"replaced": func(path string) error {
			if err := os.Rename(path, path+".1"); err != nil {
				return err
			}
			return os.WriteFile(path, nil, 0o600)
		},
	} {
		path := filepath.Join(t.TempDir(), "logs", "troupe-master.log")
		log, err := openLogFile(path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { log.file.Close() }()
		if _, err := log.Write([]byte("before\n")); err != nil {
			t.Fatal(err)
		}
		if err := rotate(path); err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"after\n", "later\n"} {
			if _, err := log.Write([]byte(line)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if got, err := os.ReadFile(path); string(got) != "after\nlater\n" {
			t.Errorf("%s: the log contains %q, %v", name, got, err)
		}
	}
}

// If no new file can be created, no line is lost, and each one is followed by an error message.
func TestFailedReopenKeepsLog(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "logs")
	path := filepath.Join(folder, "troupe-master.log")
	log, err := openLogFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer log.file.Close()
	if err := os.Rename(folder, folder+".1"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(folder, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := log.Write([]byte("after\n")); err == nil {
		t.Error("the failure to reopen the log was not reported")
	}
	if got, err := os.ReadFile(filepath.Join(folder+".1", "troupe-master.log")); string(got) != "after\n" {
		t.Errorf("the old log contains %q, %v", got, err)
	}
}
