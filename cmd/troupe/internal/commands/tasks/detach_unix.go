//go:build unix

package tasks

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// detachedVariable marks the background process. File descriptor reportFile is its connection to the process that
// started it.
const (
	detachedVariable = "TROUPE_DETACHED"
	reportFile       = 3
)

func isDetached() bool { return os.Getenv(detachedVariable) != "" }

// detach starts this program again as a background process without a terminal, and returns when all tasks are running.
// Until then, the background process prints its messages here, and ends together with this process.
func detach(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	report, reporting, err := os.Pipe()
	if err != nil {
		return err
	}
	defer report.Close()
	job := exec.Command(self)
	job.Args, job.Env = os.Args, append(os.Environ(), detachedVariable+"=1")
	job.Stdout, job.Stderr, job.ExtraFiles = os.Stdout, os.Stderr, []*os.File{reporting}
	job.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = job.Start()
	reporting.Close()
	if err != nil {
		return fmt.Errorf("start background process: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { job.Process.Signal(syscall.SIGTERM) })
	defer stop()
	if word, _ := io.ReadAll(report); len(word) > 0 {
		return job.Process.Release()
	}
	if job.Wait(); job.ProcessState.ExitCode() != 0 {
		return cli.ExitStatus(max(1, job.ProcessState.ExitCode()))
	}
	return nil
}

// leaveTerminal tells the foreground process to exit. Later messages are discarded.
func leaveTerminal() {
	if nowhere, err := os.OpenFile(os.DevNull, os.O_RDWR, 0); err == nil {
		for _, file := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
			unix.Dup2(int(nowhere.Fd()), int(file.Fd()))
		}
	}
	report := os.NewFile(reportFile, "report")
	report.WriteString("running")
	report.Close()
}
