// Package hosttest checks what tests require of the host, such as root or an installed program. If a requirement is
// missing, the test is skipped locally and fails in CI. With -short, all tests that have a requirement are skipped.
//
//	hosttest.NeedRoot(t, "to mount a file system")
package hosttest

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Patience is the timeout for events in tests. It only prevents broken tests from hanging, and must be sufficient on a
// busy machine and in a slow guest. Use `go run ./benchmarks` to measure performance.
const Patience = 3 * time.Minute

// Long skips the test with -short. It is for tests that take more than about a second, or start a server such as Docker.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("not one of the short tests")
	}
}

// Slow skips the test unless `task slow` runs its area. It is for tests that need too much time for CI. Call it in the test function
// itself, with a literal, because .ci/slow searches for these calls.
func Slow(t testing.TB, area string) {
	t.Helper()
	if os.Getenv("TROUPE_SLOW") != area {
		t.Skipf("slow test; run it with: task slow AREA=%s", area)
	}
}

// Need skips the test if a requirement is missing. An empty string means that nothing is missing. In continuous
// integration, where CI is set, the test fails instead, so that the missing requirement is noticed.
func Need(t testing.TB, missing string) {
	t.Helper()
	Long(t)
	if missing == "" {
		return
	}
	if os.Getenv("CI") != "" {
		t.Fatalf("this test needs %s", missing)
	}
	t.Skipf("this test needs %s", missing)
}

// NeedRoot is like Need for tests that require root. The reason completes "this test needs root …".
func NeedRoot(t testing.TB, reason string) {
	t.Helper()
	Long(t)
	if os.Geteuid() != 0 {
		Need(t, "root "+reason)
	}
}

// User returns the name of the current user. An agent without root privileges can only start tasks as this user.
func User() string {
	self, err := user.Current()
	if err != nil {
		panic(fmt.Sprintf("look up the current user: %v", err))
	}
	return self.Username
}

// SmallDisk mounts a file system of the given size for the duration of the test, and returns its path.
func SmallDisk(t testing.TB, kilobytes int) string {
	t.Helper()
	NeedRoot(t, "to mount a small disk")
	directory := t.TempDir()
	if err := syscall.Mount("tmpfs", directory, "tmpfs", 0, fmt.Sprintf("size=%dk", kilobytes)); err != nil {
		Need(t, fmt.Sprintf("to mount a small disk: %v", err))
	}
	t.Cleanup(func() { syscall.Unmount(directory, syscall.MNT_DETACH) })
	return directory
}

// FillDisk extends the file "filling" in a directory on a small disk, until the disk has no free block.
func FillDisk(t testing.TB, directory string) {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(directory, "filling"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for zeros := make([]byte, 1<<20); len(zeros) > 0; {
		if _, err := file.Write(zeros); err != nil {
			zeros = zeros[:len(zeros)/2]
		}
	}
}

// LetOthersIn gives other users access to a directory of the test. By default, test directories are private.
func LetOthersIn(t testing.TB, directory string) {
	t.Helper()
	for folder := directory; strings.HasPrefix(folder, os.TempDir()) && folder != os.TempDir(); folder = filepath.Dir(folder) {
		if err := os.Chmod(folder, 0o755); err != nil {
			t.Fatal(err)
		}
	}
}
