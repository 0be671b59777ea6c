package headroom

import (
	"os"

	"golang.org/x/sys/unix"
)

func allocate(file *os.File, offset, size int64) error {
	for {
		if err := unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, size); err != unix.EINTR {
			return err
		}
	}
}

// diskSize returns the bytes of the file system with a path; 0 if they are unknown.
func diskSize(path string) int64 {
	var disk unix.Statfs_t
	if unix.Statfs(path, &disk) != nil {
		return 0
	}
	return int64(disk.Blocks) * int64(disk.Bsize)
}
