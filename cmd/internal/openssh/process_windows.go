package openssh

import (
	"context"
	"os/exec"
)

func inForeground(ctx context.Context, args []string) *exec.Cmd {
	return exec.CommandContext(ctx, "ssh", args...)
}

func inBackground(program string, args ...string) *exec.Cmd { return exec.Command(program, args...) }

// newSocket returns no path, because ssh has no control sockets on Windows.
func newSocket() string { return "" }
