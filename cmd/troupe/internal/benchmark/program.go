package benchmark

import (
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// gracePeriod is the time between SIGTERM and SIGKILL.
const gracePeriod = 3 * time.Second

// runProgram runs a framework until it exits or ctx ends. The framework gets its own process group, so that the children of a script or of
// `go run` are stopped with it.
func runProgram(ctx context.Context, line []string, master string, output io.Writer) error {
	command := exec.CommandContext(ctx, line[0], line[1:]...)
	command.Env = append(os.Environ(), "MESOS_MASTER="+master)
	command.Stdout, command.Stderr = output, output
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGTERM) }
	command.WaitDelay = gracePeriod
	if err := command.Start(); err != nil {
		return err
	}
	defer syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
	return command.Wait()
}
