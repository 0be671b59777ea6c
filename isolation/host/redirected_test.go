package host

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestOpenRedirected(t *testing.T) {
	home, workDir := t.TempDir(), t.TempDir()
	output, hidden := filepath.Join(home, "out"), filepath.Join(workDir, "rows")
	for _, err := range []error{
		os.WriteFile(output, nil, 0o600), os.WriteFile(hidden, nil, 0o600), os.Symlink(hidden, home+"/link"), syscall.Mkfifo(home+"/pipe", 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	open, err := OpenRedirected(output, "", false, workDir)
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	refused := []string{hidden, home + "/link", home + "/pipe", home, "/proc/self/status", fmt.Sprint("/proc/self/fd/", open.Fd())}
	if other := filepath.Join(home, "other"); os.WriteFile(other, nil, 0o644) == nil && os.Chown(other, os.Geteuid()+1, -1) == nil { // as root
		refused = append(refused, other)
	}
	for _, path := range refused {
		if _, err := OpenRedirected(path, "", false, workDir); err == nil {
			t.Errorf("%s was opened", path)
		}
	}
	if _, err := OpenRedirected(output, "", true, workDir); err == nil {
		t.Error("a file of the agent's user was opened for a restricted task")
	}
}
