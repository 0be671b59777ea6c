package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/text"
)

// step contains the options of srun. Its tasks are child processes on this node, and sessions of `troupe exec` on the others.
type step struct {
	nodes, tasks, perNode, cpus uint16
	nodeList                    []string
	output, errorFile           string
	input                       *string
	killOnBadExit               bool
}

// stepTask is a process of a step. node is the rank of the job's task in which it runs.
type stepTask struct {
	node int
	env  map[string]string
	// redirections are for a shell.
	redirections string
}

func defineSrun(set *pflag.FlagSet) func(invocation) error {
	var s step
	set.SetInterspersed(false)
	set.Uint16VarP(&s.nodes, "nodes", "N", 0, "number of hosts")
	set.Uint16VarP(&s.tasks, "ntasks", "n", 0, "number of tasks")
	set.Uint16Var(&s.perNode, "ntasks-per-node", 0, "number of tasks on each host")
	set.Uint16VarP(&s.cpus, "cpus-per-task", "c", 0, "CPUs of each task")
	set.StringSliceVarP(&s.nodeList, "nodelist", "w", nil, "hosts")
	set.StringVarP(&s.output, "output", "o", "", "file to which the standard output is appended")
	set.StringVarP(&s.errorFile, "error", "e", "", "file to which the standard error is appended")
	set.BoolVarP(&s.killOnBadExit, "kill-on-bad-exit", "K", false, "stop all tasks if one fails")
	set.BoolP("unbuffered", "u", true, "pass on output at once")
	s.input = defineChoice(set, "input", "i", "standard input", "none")
	defineChoice(set, "cpu-bind", "", "binding to processors", "none", "no", "quiet", "q")
	defineChoice(set, "mpi", "", "type of MPI", "none")
	defineChoice(set, "export", "", "variables to pass", "ALL")
	return func(call invocation) error {
		switch {
		case os.Getenv("TROUPE_BATCH_JOB") == "" || os.Getenv("SLURM_JOB_NODELIST") == "":
			return errors.New("srun outside a job is not supported; use sbatch --wait --wrap='srun COMMAND'")
		case len(call.args) == 0:
			return errors.New("expected a command")
		}
		tasks, err := s.layOut(strings.Split(os.Getenv("SLURM_JOB_NODELIST"), ","))
		if err != nil {
			return err
		}
		return s.run(call, tasks)
	}
}

func numberIn(variable string) int {
	n, _ := strconv.Atoi(os.Getenv(variable))
	return n
}

// layOut distributes the tasks of the step over the hosts of the job.
func (s *step) layOut(hosts []string) (tasks []stepTask, err error) {
	var nodes []int
	for node, host := range hosts {
		if len(s.nodeList) == 0 || slices.Contains(s.nodeList, host) {
			nodes = append(nodes, node)
		}
	}
	count := cmp.Or(int(s.nodes), len(nodes))
	if count > len(nodes) || len(nodes) < len(s.nodeList) {
		return nil, fmt.Errorf("the job has only the nodes %s", strings.Join(hosts, ","))
	}
	total := cmp.Or(int(s.tasks), count*int(s.perNode), numberIn("SLURM_NTASKS"), count)
	counts := distribute(total, min(count, total))
	if cpus := numberIn("SLURM_CPUS_ON_NODE"); counts[0]*max(int(s.cpus), 1) > cpus || s.perNode > 0 && counts[0] > int(s.perNode) {
		return nil, fmt.Errorf("%d tasks don't fit on %d nodes with %d CPUs each", total, count, cpus)
	}
	for i, onNode := range counts {
		for localID := range onNode {
			t := stepTask{node: nodes[i], env: map[string]string{"SLURMD_NODENAME": hosts[nodes[i]], "SLURM_STEP_TASKS_PER_NODE": countsText(counts)}}
			for name, number := range map[string]int{
				"PROCID": len(tasks), "LOCALID": localID, "NODEID": i, "NTASKS": total, "NPROCS": total, "STEP_NUM_TASKS": total, "STEP_NUM_NODES": len(counts),
			} {
				t.env["SLURM_"+name] = strconv.Itoa(number)
			}
			if t.redirections, err = s.redirections(t); err != nil {
				return nil, err
			}
			tasks = append(tasks, t)
		}
	}
	return tasks, nil
}

func (s *step) redirections(t stepTask) (line string, err error) {
	values := map[byte]string{}
	for letter, variable := range map[byte]string{
		'A': "TROUPE_BATCH_JOB", 'a': "TROUPE_BATCH_INDEX", 'j': "SLURM_JOB_ID", 'J': "SLURM_JOB_ID", 'x': "SLURM_JOB_NAME", 'u': "SLURM_JOB_USER",
		't': "SLURM_PROCID", 'n': "SLURM_NODEID", 'N': "SLURMD_NODENAME",
	} {
		values[letter] = cmp.Or(t.env[variable], os.Getenv(variable))
	}
	for i, pattern := range []string{s.output, cmp.Or(s.errorFile, s.output)} {
		if file, err := pb.Expand(pattern, values); err != nil {
			return "", err
		} else if file != "" {
			line += fmt.Sprintf(" %d>> %s", i+1, text.Quote(file))
		}
	}
	return line, nil
}

// run waits for all tasks, and returns the highest exit status.
func (s *step) run(call invocation, tasks []stepTask) error {
	ctx, cancel := context.WithCancel(call.Context())
	defer cancel()
	statuses := make([]int, len(tasks))
	var running sync.WaitGroup
	for i, t := range tasks {
		var input io.Reader
		if i == 0 && *s.input == "" {
			input = call.InOrStdin()
		}
		running.Go(func() {
			var err error
			if statuses[i], err = t.run(ctx, call, input); statuses[i] != 0 {
				fmt.Fprintf(call.ErrOrStderr(), "srun: error: %s: task %d: %v\n", t.env["SLURMD_NODENAME"], i, err)
				if s.killOnBadExit {
					cancel()
				}
			}
		})
	}
	if running.Wait(); slices.Max(statuses) != 0 {
		return cli.ExitStatus(slices.Max(statuses))
	}
	return nil
}

// run returns the exit status of the task, and its description unless it is 0.
func (t stepTask) run(ctx context.Context, call invocation, input io.Reader) (int, error) {
	process, err := t.command(ctx, call.args, input)
	if err == nil {
		process.Stdout, process.Stderr, process.WaitDelay = call.OutOrStdout(), call.ErrOrStderr(), batchjobs.DefaultGrace
		process.Cancel = func() error { return process.Process.Signal(syscall.SIGTERM) }
		err = process.Start()
	}
	if err != nil {
		return 1, err
	}
	if name, delay := stepSignal(); name != "" && t.isLocal() {
		defer time.AfterFunc(delay, func() {
			_ = exec.Command("/bin/sh", "-c", `kill -s "$0" "$1"`, name, fmt.Sprint(process.Process.Pid)).Run()
		}).Stop()
	}
	if err = process.Wait(); process.ProcessState == nil {
		return 1, err
	}
	if status, _ := process.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal()), err
	}
	return process.ProcessState.ExitCode(), err
}

func (t stepTask) isLocal() bool { return t.node == numberIn(nodeVariable) }

// nodeVariable contains the rank of the job's task. Unlike SLURM_NODEID, it doesn't change in steps.
const nodeVariable = "TROUPE_BATCH_NODE"

func (t stepTask) command(ctx context.Context, args []string, input io.Reader) (*exec.Cmd, error) {
	line := "exec " + text.ShellLine(args...) + t.redirections
	if t.isLocal() {
		process := exec.CommandContext(ctx, "/bin/sh", "-c", exports(t.env)+line)
		process.Stdin = input
		return process, nil
	}
	if name, delay := stepSignal(); name != "" {
		line = fmt.Sprintf("( (sleep %.0f && kill -s %s $$) > /dev/null 2>&1 & )\n%s", delay.Seconds(), text.Quote(name), line)
	}
	self, selfErr := os.Executable()
	directory, err := os.Getwd()
	attempt := pb.AttemptID(uint32(numberIn("TROUPE_BATCH_JOB")), &pb.Item{Index: uint32(numberIn("TROUPE_BATCH_INDEX")), Attempts: uint32(numberIn("TROUPE_BATCH_ATTEMPT"))})
	// With the ID of the framework, no other framework's task can receive the step.
	process := exec.CommandContext(ctx, self, "exec", os.Getenv("TROUPE_BATCH_FRAMEWORK"), pb.TaskID(attempt, t.node), "--", "/bin/sh")
	// The script is the input, because other users can read command lines.
	process.Stdin = strings.NewReader(exports(batchjobs.Environment()) + exports(t.env) + "cd " + text.Quote(directory) + " || exit\n" + line + " < /dev/null\n")
	return process, cmp.Or(err, selfErr)
}

// exports returns shell commands for the variables whose names a shell allows.
func exports(env map[string]string) string {
	var script strings.Builder
	for name, value := range env {
		isOther := func(c rune) bool {
			return c > unicode.MaxASCII || c != '_' && !unicode.IsLetter(c) && !unicode.IsDigit(c)
		}
		if !strings.ContainsFunc(name, isOther) && !unicode.IsDigit(rune(name[0])) {
			fmt.Fprintf(&script, "command export %s=%s\n", name, text.Quote(value))
		}
	}
	return script.String()
}

// stepSignal returns the signal of sbatch --signal and the time until it is due; no name if there is none, or if it has passed.
func stepSignal() (name string, delay time.Duration) {
	var seconds int
	script, err := os.Stat(filepath.Join(os.Getenv("MESOS_SANDBOX"), "script")) // It was written at the start of the job.
	if n, _ := fmt.Sscan(os.Getenv(stepSignalVariable), &name, &seconds); err != nil || n < 2 {
		return "", 0
	}
	if delay = time.Until(script.ModTime().Add(time.Duration(seconds) * time.Second)); delay < 0 {
		return "", 0
	}
	return name, delay
}
