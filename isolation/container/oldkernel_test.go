package container

import (
	"errors"
	"os"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/process"
)

// withOldPidfd calls a function in a thread in which pidfd_open fails if its flags are at least minFlags.
func withOldPidfd(minFlags uint32, failure unix.Errno, do func() error) error {
	const load, number, secondArgument = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, 0, 24
	filter := []unix.SockFilter{
		{Code: load, K: number}, {Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_PIDFD_OPEN, Jf: 3},
		{Code: load, K: secondArgument}, {Code: unix.BPF_JMP | unix.BPF_JGE, K: minFlags, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(failure)}, {Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	return host.RunInThread(func() error {
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return err
		}
		program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(program))); errno != 0 {
			return errno
		}
		return do()
	})
}

// From Linux 5.3 to 5.9, pidfd_open has no flags. The agent still finds running containers.
func TestRecoveryBeforeLinux510(t *testing.T) {
	stat, err := process.ReadStat(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if err := withOldPidfd(1, unix.EINVAL, func() error {
		_, err := adoptShim(shim.State{ShimPID: os.Getpid(), ShimStart: stat.StartTime}, "", "")
		return errors.Join(checkKernel(), err)
	}); err != nil {
		t.Error(err)
	}
}

func TestRefusesKernelWithoutPidfd(t *testing.T) {
	directory := t.TempDir()
	err := withOldPidfd(0, unix.ENOSYS, func() error {
		_, err := New(Options{RuntimeDir: directory})
		return err
	})
	if !errors.Is(err, unix.ENOSYS) || !strings.Contains(err.Error(), "requires Linux 5.3") {
		t.Errorf("got %v", err)
	}
}
