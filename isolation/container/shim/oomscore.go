package shim

import (
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// A negative OOM score protects the agent when the host runs out of memory. Shims inherit it, so that they can report the end of their
// containers. Containers must not inherit it.

const oomScoreFile = "/proc/self/oom_score_adj"

// dropOOMProtection raises a negative score of this process to 0. It returns the former score; empty if it wasn't negative.
func dropOOMProtection() (former string, err error) {
	fd, err := syscall.Open(oomScoreFile, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer syscall.Close(fd)
	var score [len("-1000\n")]byte
	n, err := syscall.Read(fd, score[:])
	if err != nil || score[0] != '-' {
		return "", err
	}
	return string(score[:n]), writeFile(oomScoreFile, "0")
}

// setOOMScore sets the score of the process that executes the command. For a health check, that process is a child of the agent.
func (s *Spec) setOOMScore() error {
	if s.OOMScoreAdj == 0 {
		_, err := dropOOMProtection()
		return err
	}
	return writeFile(oomScoreFile, plain.Int(s.OOMScoreAdj))
}
