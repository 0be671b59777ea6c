package check

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/messages/local"
)

// leftoverGrace is the time between SIGTERM and SIGKILL, for commands after a timeout and for remaining background
// processes.
const leftoverGrace = 3 * time.Second

// runCommand runs a process and returns its raw wait status. Its output explains failed checks, and is written to the
// file checks.log of the task. Without a sandbox, the output is discarded. If ctx is done, runCommand stops the process and
// returns immediately.
func runCommand(ctx context.Context, order *local.RunCheck, containers Containers) *local.CheckCompleted {
	var visit *container.Visit // nil if the command runs in the host's namespaces
	var err error
	if containers != nil {
		visit, err = containers.Visit(order.GetContainerId(), order.GetCommand())
	}
	if err != nil {
		return &local.CheckCompleted{Error: err.Error()}
	}
	cmd, err := prepare(order, visit)
	if err != nil {
		return &local.CheckCompleted{Error: err.Error()}
	}
	// Send SIGTERM only once, because a second one could interrupt the cleanup of the processes.
	end := sync.OnceFunc(func() {
		if visit == nil || !visit.Stop() {
			endGroup(cmd.Process.Pid)
		}
	})
	started, ended := make(chan error, 1), make(chan *local.CheckCompleted, 1)
	go func() {
		// The kernel kills the process when the thread that started it exits. The locked thread lives until the process
		// has exited, or the agent exits.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := start(cmd, visit)
		if output, ok := cmd.Stderr.(*os.File); ok {
			output.Close()
		}
		if started <- err; err == nil {
			ended <- result(cmd, visit)
			end() // Background processes would accumulate with every probe.
		}
	}()
	if err := <-started; err != nil {
		return &local.CheckCompleted{Error: err.Error()}
	}
	select {
	case completed := <-ended:
		return completed
	case <-ctx.Done():
		end()
		return &local.CheckCompleted{Message: ctx.Err().Error()}
	}
}

func start(cmd *exec.Cmd, visit *container.Visit) error {
	if visit != nil {
		return visit.Start(cmd)
	}
	return cmd.Start()
}

// result waits until the process exits.
func result(cmd *exec.Cmd, visit *container.Visit) *local.CheckCompleted {
	if visit != nil {
		if err := visit.Begun(); err != nil {
			cmd.Wait()
			return &local.CheckCompleted{Error: err.Error()}
		}
	}
	err := cmd.Wait()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return &local.CheckCompleted{Error: err.Error()}
	}
	return &local.CheckCompleted{
		ExitStatus: int32(cmd.ProcessState.Sys().(syscall.WaitStatus)), Message: cmd.ProcessState.String()}
}

// prepare returns the command without the settings that a visit adds.
func prepare(order *local.RunCheck, visit *container.Visit) (*exec.Cmd, error) {
	account, err := host.LookUp(order.GetUser())
	if err != nil && visit == nil { // In a container, it can be a user of the image.
		return nil, err
	}
	cmd := &exec.Cmd{SysProcAttr: &syscall.SysProcAttr{Setpgid: true}}
	if visit == nil {
		if err := prepareOnHost(cmd, order, account); err != nil {
			return nil, err
		}
	}
	if output, err := account.OpenCheckOutput(order.GetSandbox()); err == nil {
		cmd.Stdout, cmd.Stderr = output, output
	}
	return cmd, nil
}

func prepareOnHost(cmd *exec.Cmd, order *local.RunCheck, account *host.Account) error {
	environment, err := command.Environment(order.GetEnvironment())
	if err != nil {
		return err
	}
	cmd.Path, cmd.Args, err = command.Program(order.GetCommand(), environment)
	cmd.Env, cmd.Dir = environment, order.GetSandbox()
	// A visit implements this itself, because the signal would be sent immediately if the parent were in another PID
	// namespace.
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if account != nil {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: account.UID, Gid: account.GID, Groups: account.Groups}
	}
	return err
}

// endGroup sends SIGTERM to a process group, and SIGKILL after leftoverGrace. It doesn't wait.
func endGroup(group int) {
	if syscall.Kill(-group, syscall.SIGTERM) != nil {
		return // All processes have exited.
	}
	go func() {
		// The kernel doesn't reuse the group's ID while the group has processes. Because IDs are assigned sequentially,
		// reuse within one interval is practically impossible.
		const interval = 20 * time.Millisecond
		for end := time.Now().Add(leftoverGrace); time.Now().Before(end); time.Sleep(interval) {
			if syscall.Kill(-group, 0) != nil {
				return
			}
		}
		syscall.Kill(-group, syscall.SIGKILL)
	}()
}
