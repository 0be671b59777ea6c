package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/calls"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// attempt is a running item, in whose tasks commands start processes. A node is the rank of such a task.
type attempt struct {
	framework string
	job       uint32
	item      *pb.Item
}

// nodeVariable contains the node on which a process runs. Unlike SLURM_NODEID, it doesn't change in steps.
const nodeVariable = "TROUPE_BATCH_NODE"

// attemptVariables identify the attempt to which a process belongs.
var attemptVariables = []string{"TROUPE_BATCH_FRAMEWORK", "TROUPE_BATCH_JOB", "TROUPE_BATCH_INDEX", "TROUPE_BATCH_ATTEMPT"}

// allocationVariables describe a job's resources, unlike the variables that are defaults for its steps. They have the prefix SLURM_, and
// copies with savedPrefix.
var allocationVariables = []string{
	"JOB_ID", "JOB_NAME", "JOB_USER", "JOB_ACCOUNT", "JOB_PARTITION", "JOB_NODELIST", "NODELIST", "JOB_NUM_NODES", "JOB_CPUS_PER_NODE",
	"CPUS_ON_NODE", "GPUS_ON_NODE", "MEM_PER_NODE",
}

const savedPrefix = "TROUPE_BATCH_SAVED_"

func saveAllocation(env map[string]string) {
	for _, name := range allocationVariables {
		if value := env["SLURM_"+name]; value != "" {
			env[savedPrefix+name] = value
		}
	}
}

// restoreAllocation sets the variables again that a job has removed, if it has kept its ID. Slurm's srun would ask the controller, but a
// step on the first host needs neither the queue nor a credential.
func restoreAllocation() {
	if os.Getenv("SLURM_JOB_NODELIST") != "" || cmp.Or(os.Getenv("SLURM_JOB_ID"), os.Getenv("SLURM_JOBID")) != os.Getenv(savedPrefix+"JOB_ID") {
		return
	}
	for _, name := range allocationVariables {
		if value := os.Getenv(savedPrefix + name); value != "" {
			os.Setenv("SLURM_"+name, value)
		}
	}
}

// describesJob reports whether a variable is one of Slurm, or a copy of one.
func describesJob(name string) bool {
	return strings.HasPrefix(name, "SLURM_") || strings.HasPrefix(name, savedPrefix)
}

const (
	pollInterval = 50 * time.Millisecond
	// startTimeout is how long a command waits for a task that has been launched, and for its agent and a leading master. A job that
	// has lost one of these is stopped earlier, so its script doesn't continue after a failed step.
	startTimeout = 5 * time.Minute
)

func attemptOf(status *pb.Status, item *pb.Item) attempt {
	return attempt{status.FrameworkId, status.Id, item}
}

func currentAttempt() attempt {
	item := &pb.Item{Index: uint32(numberIn("TROUPE_BATCH_INDEX")), Attempts: uint32(numberIn("TROUPE_BATCH_ATTEMPT"))}
	return attempt{os.Getenv("TROUPE_BATCH_FRAMEWORK"), uint32(numberIn("TROUPE_BATCH_JOB")), item}
}

func numberIn(variable string) int {
	n, _ := strconv.Atoi(os.Getenv(variable))
	return n
}

func (a attempt) taskID(node int) string { return pb.TaskID(pb.AttemptID(a.job, a.item), node) }

// isLocal reports whether this process runs on a node.
func (a attempt) isLocal(node int) bool {
	return os.Getenv(nodeVariable) == strconv.Itoa(node) && a.mark(node, "") == currentAttempt().mark(node, "")
}

// shell returns a command that runs a script on a node: a child process, or a session of `troupe exec`. Other users can read the script.
func (a attempt) shell(ctx context.Context, call invocation, node int, terminal bool, script string) (*exec.Cmd, error) {
	words := []string{"/bin/sh", "-c", script}
	if !a.isLocal(node) {
		self, err := os.Executable()
		if err = cmp.Or(err, awaitTask(ctx, call.client, a.framework, a.taskID(node))); err != nil {
			return nil, err
		}
		// With the ID of the framework, no other framework's task can receive the script.
		words = append([]string{self, "batch", sessionCommand, fmt.Sprint("--tty=", terminal), a.framework, a.taskID(node), "--"}, words...)
	}
	process := exec.CommandContext(ctx, words[0], words[1:]...)
	process.Cancel, process.WaitDelay = func() error { return process.Process.Signal(os.Interrupt) }, batchjobs.DefaultGrace
	return process, nil
}

// awaitTask waits until a task runs, and the leading master knows it. The script can start before the other tasks, and continues
// during a failover.
func awaitTask(ctx context.Context, findLeader func() (batchjobs.Client, error), framework, task string) error {
	for began := time.Now(); ; {
		c, err := findLeader()
		if err != nil && cli.StatusOf(cli.ForScripts(err)) != cli.StatusUnreachable {
			return err
		}
		var found []cli.TaskState
		if err == nil {
			found, err = c.Leader.FindTasks(ctx, framework, task)
		}
		switch {
		case isRefusal(err):
			return err
		case err != nil:
		case found[0].Ended():
			return fmt.Errorf("task %s has ended", task)
		case found[0].State != mesos.TaskState_TASK_STAGING.String() && found[0].State != mesos.TaskState_TASK_STARTING.String():
			return nil
		}
		if time.Since(began) > startTimeout || !sleep.For(ctx, min(max(time.Since(began)/10, pollInterval), time.Second)) {
			return cmp.Or(ctx.Err(), err, fmt.Errorf("task %s has not started", task))
		}
	}
}

// isRefusal reports whether a master has refused the credential. Without a leader, it can't verify all of them.
func isRefusal(err error) bool {
	return cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused && rest.CodeOf(err) != calls.CodeNoLeader
}

// output runs a script on a node, and returns its standard output.
func (a attempt) output(call invocation, node int, script string, input io.Reader) (string, error) {
	process, err := a.shell(call.Context(), call, node, false, script)
	if err != nil {
		return "", err
	}
	process.Stdin = input
	output, err := process.Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is && len(exit.Stderr) > 0 {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	return string(output), err
}

// join gives this process the variables that describe the attempt, so that it can start steps from outside.
func (a attempt) join(call invocation) error {
	variables, err := a.output(call, 0, "command -p cat /proc/self/environ", nil)
	if err != nil {
		return err
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); describesJob(name) || name == nodeVariable || name == stepSignalVariable {
			os.Unsetenv(name)
		}
	}
	for variable := range strings.SplitSeq(variables, "\x00") {
		name, value, _ := strings.Cut(variable, "=")
		isOfTask := slices.Contains([]string{"SLURM_PROCID", "SLURM_LOCALID", "SLURM_NODEID", "SLURM_GTIDS"}, name)
		if describesJob(name) && !isOfTask || slices.Contains(attemptVariables, name) {
			err = cmp.Or(err, os.Setenv(name, value))
		}
	}
	return err
}

// shellStatus returns the exit status of a process as a shell reports it.
func shellStatus(state *os.ProcessState) int {
	if status, _ := state.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
