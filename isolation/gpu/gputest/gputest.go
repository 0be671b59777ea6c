// Package gputest simulates the Nvidia driver in tests. It compiles a replacement for the NVML library from C source.
package gputest

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/gpu/nvml"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

//go:embed testdata/nvml.c
var source string

// Library compiles the NVML replacement and returns its path. It reports two GPUs, /dev/nvidia1 and /dev/nvidia0. The
// environment variable NVML_TROUBLE selects a failure: "no GPU", "not loaded", "mismatch", "lost", "hang" or "crash".
func Library(t testing.TB) string {
	t.Helper()
	compiler, err := exec.LookPath("gcc")
	if err != nil {
		hosttest.Need(t, "a C compiler (Debian's packages gcc and libc6-dev)")
	}
	path := filepath.Join(t.TempDir(), nvml.Library)
	compile := exec.Command(compiler, "-shared", "-fPIC", "-x", "c", "-", "-o", path)
	compile.Stdin = strings.NewReader(source)
	if output, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("compile the NVML replacement: %v\n%s", err, output)
	}
	return path
}

// Program builds troupe-gpus and returns its path.
func Program(t testing.TB) string {
	t.Helper()
	path, err := processtest.Build(t.Context(), t.TempDir(), "cmd/troupe-gpus")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Host creates the root folder of a host with two GPUs: the driver's list in /proc, and device files. The device files
// are those of devices that every Linux has and that cgroups/devices denies, so that opening them tests the access.
func Host(t testing.TB) string {
	t.Helper()
	hosttest.NeedRoot(t, "to make device files")
	root := t.TempDir()
	hosttest.LetOthersIn(t, root)
	kmsg, fuse, null := unix.Mkdev(1, 11), unix.Mkdev(10, 229), unix.Mkdev(1, 3)
	if err := os.Mkdir(filepath.Join(root, "dev"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, number := range map[string]uint64{"nvidia0": kmsg, "nvidia1": fuse, "nvidiactl": null} {
		if err := unix.Mknod(filepath.Join(root, "dev", name), unix.S_IFCHR|0o666, int(number)); err != nil {
			t.Fatal(err)
		}
	}
	for bus, minor := range map[string]int{"0000:00:04.0": 1, "0000:00:05.0": 0} { // The order differs from the minor numbers.
		folder := filepath.Join(root, "proc/driver/nvidia/gpus", bus)
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		text := fmt.Sprintf("Model: \t\t Tesla\nIRQ:   \t\t 11\nBus Location: \t %s\nDevice Minor: \t %d\n", bus, minor)
		if err := os.WriteFile(filepath.Join(folder, "information"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}
