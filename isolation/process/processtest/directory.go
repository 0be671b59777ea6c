// Package processtest kills processes that outlive a test, such as shims.
//
//	func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) } // kills all remaining processes after the tests
//
//	directory := processtest.TempDir(t) // kills the processes that use the directory before it removes it
package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/program"
)

// TempDir is like t.TempDir. Before the directory is removed at the end of the test, it kills all processes that use it
// as their working directory or in their arguments. They could otherwise create files during the removal, which would
// fail the test, or continue to run.
func TempDir(t testing.TB) string {
	t.Helper()
	directory := t.TempDir()
	EndAllIn(t, directory)
	return directory
}

// EndAllIn does the same for a directory that is not removed by the test, such as the mount point of a disk.
func EndAllIn(t testing.TB, directory string) {
	t.Helper()
	t.Cleanup(func() {
		for pids := workingIn(directory); len(pids) > 0; pids = workingIn(directory) {
			for _, pid := range pids {
				end(pid)
			}
		}
		// The next agent would remove what its predecessor mounted.
		mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(directory))
		if err != nil {
			t.Error(err)
		}
		for _, mount := range slices.Backward(mounts) {
			if mount.Mountpoint != directory {
				unix.Unmount(mount.Mountpoint, unix.MNT_DETACH) // If this fails, the removal of the directory reports it.
			}
		}
	})
}

// workingIn returns the processes that use a directory. It ignores zombies, which have neither arguments nor a working
// directory.
func workingIn(directory string) []int {
	var pids []int
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		works, _ := os.Readlink(filepath.Join("/proc", entry.Name(), "cwd"))
		arguments, _ := os.ReadFile(filepath.Join("/proc", entry.Name(), "cmdline"))
		if works == directory || strings.HasPrefix(works, directory+"/") || strings.Contains(string(arguments), directory) {
			pids = append(append(pids, shimsOf(pid)...), pid)
		}
	}
	return pids
}

// shimsOf returns the shims that supervise a process, the outermost first. They must end before it, because they would write
// its exit status into the agent's directory.
func shimsOf(pid int) []int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "\nPPid:")
	var parent int
	fmt.Sscan(rest, &parent) // It stays 0 if the process has exited.
	if arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", parent)); !strings.HasPrefix(string(arguments), program.ShimName) {
		return nil
	}
	return append(shimsOf(parent), parent)
}

// end kills a process and waits until it has exited. A pidfd makes this possible for processes that are not children of
// the test.
func end(pid int) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	if unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0) != nil {
		return
	}
	const patience = 10 * time.Second // If the process is blocked in the kernel, the caller finds it again.
	unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(patience.Milliseconds()))
}
