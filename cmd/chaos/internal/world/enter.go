package world

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// stage is the environment variable that contains the stage of this process; see Enter.
const stage = "TROUPE_CHAOS_STAGE"

const (
	stageInit   = "init"   // the first process of the new namespaces
	stageInside = "inside" // the process that does the work
)

// Missing returns a requirement of this package that the machine lacks; empty if there is none.
func Missing() string {
	if os.Geteuid() != 0 {
		return "root, to create network namespaces"
	}
	for program, of := range map[string]string{"ip": "iproute2", "nft": "nftables", "nsenter": "util-linux"} {
		if _, err := exec.LookPath(program); err != nil {
			return program + " (Debian's package " + of + ")"
		}
	}
	return ""
}

// Enter runs inside in a new world, with the command line of this process, and returns its exit status. main must call
// it before anything else, because Enter starts this program again in two stages, and only the last one calls inside.
func Enter(inside func() int) int {
	var status int
	var err error
	switch os.Getenv(stage) {
	case stageInside:
		return inside()
	case stageInit:
		status, err = runInit()
	default:
		status, err = runStage(stageInit, &syscall.SysProcAttr{
			Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
			Pdeathsig:  syscall.SIGKILL,
		})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		return 1
	}
	return status
}

// runStage starts this program for the next stage and waits until it exits. Termination signals are forwarded.
func runStage(next string, how *syscall.SysProcAttr) (int, error) {
	command, stop, err := start(next, how)
	if err != nil {
		return 0, err
	}
	defer stop()
	err = command.Wait()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return 0, fmt.Errorf("wait for process %s: %w", next, err)
	}
	if code := command.ProcessState.ExitCode(); code >= 0 {
		return code, nil
	}
	return 1, nil
}

func start(next string, how *syscall.SysProcAttr) (*exec.Cmd, func(), error) {
	command := exec.Command("/proc/self/exe", os.Args[1:]...)
	command.Args[0] = os.Args[0]
	command.Env = append(os.Environ(), stage+"="+next)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	command.SysProcAttr = how
	if err := command.Start(); err != nil {
		return nil, nil, fmt.Errorf("start process %s: %w", next, err)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	go func() {
		for s := range signals {
			command.Process.Signal(s)
		}
	}()
	return command, func() { signal.Stop(signals); close(signals) }, nil
}

// runInit runs as process 1 of the world. It prepares the world, starts the process that does the work, and reaps
// orphaned processes, such as helpers of tasks whose agent was killed.
func runInit() (int, error) {
	if err := mountFileSystems(); err != nil {
		return 0, err
	}
	command, stop, err := start(stageInside, nil)
	if err != nil {
		return 0, err
	}
	defer stop()
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 0, fmt.Errorf("wait for all processes to exit: %w", err)
		case pid == command.Process.Pid && status.Exited():
			return status.ExitStatus(), nil
		case pid == command.Process.Pid && status.Signaled():
			return 1, nil
		}
	}
}

// mountFileSystems mounts the world's own /proc and /run/netns, and enables its loopback interface.
func mountFileSystems() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		return err
	}
	if err := syscall.Mount("tmpfs", "/run/netns", "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mount /run/netns: %w", err)
	}
	return run("ip", "link", "set", "lo", "up")
}

// run runs a program until it exits. The error contains its output.
func run(program string, args ...string) error {
	output, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %v: %w: %s", program, args, err, output)
	}
	return nil
}

// EndOthers kills all other processes of the world, such as tasks, which outlive their agents. It returns when all have
// exited.
func EndOthers() {
	if os.Getenv(stage) != stageInside {
		panic("world: must be called inside a world, because it kills all other processes")
	}
	// The kernel doesn't send this signal to process 1, which reaps the others, or to the caller.
	for !errors.Is(syscall.Kill(-1, syscall.SIGKILL), syscall.ESRCH) {
		time.Sleep(time.Millisecond)
	}
}
