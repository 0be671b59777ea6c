//go:build unix

package slurm

import (
	"errors"
	"os"
	"syscall"
)

// forwardedSignals are those that srun passes on to its tasks.
var forwardedSignals = map[os.Signal]string{syscall.SIGUSR1: "USR1", syscall.SIGUSR2: "USR2"}

// lock locks a file until it is closed. Without waiting, it reports false if another process has the lock.
func lock(file *os.File, wait bool) (bool, error) {
	how := syscall.LOCK_EX
	if !wait {
		how |= syscall.LOCK_NB
	}
	err := syscall.Flock(int(file.Fd()), how)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}
