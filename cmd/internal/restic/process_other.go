//go:build !linux

package restic

import "os/exec"

// Only commands run restic on other systems, in the foreground.

func endWithParent(*exec.Cmd) {}

func lowerPriority(int) {}
