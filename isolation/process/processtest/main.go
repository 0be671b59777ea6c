package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/process"
)

// depthVariable is an environment variable with the number of supervisors above this process.
const depthVariable = "TROUPE_TEST_SUPERVISORS"

// supervisors is the number of processes above the tests. If one of them is killed, the other one kills the rest.
const supervisors = 2

// Main runs the tests of a package, and kills all processes that they left. Cleanup functions can't do this after a
// panic, after -timeout, or if the tests are killed. The temporary files of the tests are in memory, because daemons
// report a full disk and delete sandboxes and images there. Main includes Run. Call it in TestMain:
//
//	func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }
func Main(m *testing.M) int {
	depth, _ := strconv.Atoi(os.Getenv(depthVariable))
	if depth >= supervisors {
		return Run(m)
	}
	status, err := supervise(depth + 1)
	if err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in a child process:", err)
		return 1
	}
	return dependOnSources(status)
}

// supervise runs this test program again, and kills its descendants after it has exited.
func supervise(depth int) (status int, err error) {
	// Processes whose parent exits become children of this one.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program, err := os.Executable()
	if err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM)
	tests := exec.Command(program, os.Args[1:]...)
	tests.Env = append(os.Environ(), fmt.Sprintf("%s=%d", depthVariable, depth))
	tests.Stdin, tests.Stdout, tests.Stderr = os.Stdin, os.Stdout, os.Stderr
	// The kernel sends the signal when the thread that started the process exits, so the thread must be kept.
	runtime.LockOSThread()
	tests.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: unix.SIGTERM}
	if depth == 1 {
		directory, err := memoryDirectory()
		if err != nil {
			return 0, fmt.Errorf("create a temporary directory in memory: %w", err)
		}
		defer os.RemoveAll(directory)
		defer unix.Unmount(directory, unix.MNT_DETACH)
		tests.Env = append(tests.Env, "TMPDIR="+directory)
	}
	if err := tests.Start(); err != nil {
		return 0, err
	}
	go func() {
		for s := range signals {
			tests.Process.Signal(s)
		}
	}()
	defer killDescendants()
	for {
		var ended unix.WaitStatus
		pid, err := unix.Wait4(-1, &ended, 0, nil)
		switch {
		case err != nil && err != unix.EINTR:
			return 0, err
		case pid != tests.Process.Pid: // It was left by a test.
		case ended.Signaled():
			return 0, fmt.Errorf("signal: %v", ended.Signal())
		default:
			return ended.ExitStatus(), nil
		}
	}
}

// memoryDirectory creates a directory for the temporary files of processes that the calling thread starts. If the thread may
// mount file systems, the directory has its own. Otherwise it is in shared memory, unless that is unsuitable, as in Docker.
func memoryDirectory() (string, error) {
	const sharedMemory, needed = "/dev/shm", 4 << 30
	canMount := unix.Unshare(unix.CLONE_NEWNS) == nil && unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") == nil
	parent := os.TempDir()
	var shared unix.Statfs_t
	if !canMount && unix.Statfs(sharedMemory, &shared) == nil && shared.Flags&unix.ST_NOEXEC == 0 && shared.Bavail*uint64(shared.Bsize) >= needed {
		parent = sharedMemory
	}
	directory, err := os.MkdirTemp(parent, "") // The name is short, because the paths of sockets are limited.
	if err == nil {
		err = os.Chmod(directory, os.ModeSticky|0o777)
	}
	if err == nil && canMount {
		err = unix.Mount("tmpfs", directory, "tmpfs", 0, "size=64g")
	}
	return directory, err
}

// killDescendants returns when this process has no more children.
func killDescendants() {
	const patience = 10 * time.Second // for processes that can't be killed
	for start := time.Now(); time.Since(start) < patience; time.Sleep(time.Millisecond) {
		// Don't wait for each process: the first one of a PID namespace exits only after the others have been reaped below.
		for _, pid := range process.ReadTable().Descendants(os.Getpid()) {
			unix.Kill(pid, unix.SIGKILL)
		}
		for {
			pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil)
			if err == unix.ECHILD {
				return
			}
			if pid <= 0 {
				break
			}
		}
	}
}
