package processtest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

var (
	started = time.Now()
	// builtModule is the root folder of the module, after Build was called.
	builtModule atomic.Pointer[string]
)

// Build copies a command of this module, such as "cmd/troupe", to directory, and returns its path. It is the binary that `go run`
// keeps in the build cache, so all tests share one. The TestMain of the package must call Main or Run.
func Build(ctx context.Context, directory, command string) (path string, err error) {
	listed, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	module := strings.TrimSpace(string(listed))
	builtModule.Store(&module)

	// The tests of several packages start at the same time. With the lock, only the first one links the binary.
	lock, err := os.Open(module)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", module, err)
	}
	path = filepath.Join(directory, filepath.Base(command))
	build := exec.CommandContext(ctx, "go", "run", "-exec=cp", filepath.Join(module, command), path)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", command, err, output)
	}
	return path, nil
}

// Run is like m.Run. If the tests have called Build, `go test` caches their result only until a source of the module changes.
// By itself, it considers only the packages that the tests import, and the files that they open.
func Run(m *testing.M) int { return dependOnSources(m.Run()) }

// dependOnSources adds the sources to the log in which a test program lists its inputs for `go test`. Opening them would add them, too,
// but not in TestMain. It returns the exit status of the tests.
func dependOnSources(status int) int {
	module := builtModule.Load()
	if module == nil || status != 0 {
		return status
	}
	flag.Parse()
	log := flag.Lookup("test.testlogfile").Value.String()
	if log == "" { // The result won't be cached.
		return status
	}
	lines, err := listSources(*module)
	if err == nil {
		err = appendTo(log, lines)
	}
	if err != nil {
		os.Remove(log) // Without the log, the result isn't cached.
	}
	return status
}

// listSources returns a line of the log for each file that may be part of a program or a package, and for its folder.
func listSources(module string) (string, error) {
	var lines strings.Builder
	err := filepath.WalkDir(module, func(path string, entry fs.DirEntry, err error) error {
		switch name := filepath.Base(path); {
		case err != nil || path == module:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "docs", "testdata"}, name):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".md"):
			return nil
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().After(started) {
			return errors.New("a source has changed during the tests")
		}
		fmt.Fprintln(&lines, "stat", path)
		return err
	})
	return lines.String(), err
}

func appendTo(path, text string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	return errors.Join(err, file.Close())
}
