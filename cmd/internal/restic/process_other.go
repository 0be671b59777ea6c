//go:build !linux

package restic

import (
	"errors"
	"os"
	"os/exec"
)

// Only commands run restic on other systems, in the foreground.

func endWithParent(*exec.Cmd) {}

func lowerPriority(int) {}

func killGroup(process *os.Process) { _ = process.Kill() }

func workOf(int) (work, error) { return work{}, errors.ErrUnsupported }
