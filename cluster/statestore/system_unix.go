//go:build unix

package statestore

import (
	"os"

	"golang.org/x/sys/unix"
)

// tryLock locks a file, or fails with EWOULDBLOCK.
func tryLock(file *os.File) error { return unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

func unlock(file *os.File) { unix.Flock(int(file.Fd()), unix.LOCK_UN) }

// dropPages removes the pages of a mapped file from the memory of this process.
func dropPages(address, size uintptr) {
	unix.Syscall(unix.SYS_MADVISE, address, size, unix.MADV_DONTNEED)
}

// copyOwner gives the file at path the owner of old.
func copyOwner(old *os.File, path string) error {
	var before unix.Stat_t
	if err := unix.Fstat(int(old.Fd()), &before); err != nil {
		return err
	}
	return os.Chown(path, int(before.Uid), int(before.Gid))
}
