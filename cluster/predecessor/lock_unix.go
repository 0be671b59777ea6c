//go:build unix

package predecessor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// checkUnused checks the lock of the C++ version of LevelDB, which differs from that of the Go version.
func checkUnused(folder string) error {
	file, err := os.Open(filepath.Join(folder, lockFile))
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: no log in %s", ErrNoRegistry, folder)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock); err != nil {
		return fmt.Errorf("%s: %w", file.Name(), err)
	}
	if lock.Type != unix.F_UNLCK {
		return fmt.Errorf("%s: %w: process %d", folder, ErrMasterRuns, lock.Pid)
	}
	return nil
}
