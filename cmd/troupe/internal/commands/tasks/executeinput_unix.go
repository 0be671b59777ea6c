//go:build unix

package tasks

import (
	"os"

	"golang.org/x/sys/unix"
)

// hasData reports whether a pipe has data, without reading it.
func hasData(pipe *os.File) bool {
	polled := []unix.PollFd{{Fd: int32(pipe.Fd()), Events: unix.POLLIN}}
	_, err := unix.Poll(polled, 0)
	return err == nil && polled[0].Revents&unix.POLLIN != 0
}
