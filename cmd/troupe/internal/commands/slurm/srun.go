package slurm

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
)

// step contains the options of srun.
type step struct {
	*request
	input, output, errorFile, jobID                     string
	killOnBadExit, label, unbuffered, overlap, terminal bool
	// owner is the value of ownerVariable.
	owner string
	// limit is the time limit of a step in an existing job, or 0. It doesn't include the wait for CPUs.
	limit time.Duration
}

func defineSrun(set *pflag.FlagSet) func(invocation) error {
	s := step{request: defineRequest(set), owner: rand.Text()}
	s.defineLaunch(set, &s.output, &s.errorFile)
	set.StringVar(&s.jobID, "jobid", "", "running job in which to start the step")
	set.StringVarP(&s.input, "input", "i", "all", "tasks that get the standard input: all, none or a number; or a file for all")
	set.BoolVarP(&s.killOnBadExit, "kill-on-bad-exit", "K", false, "stop all tasks if one fails")
	set.BoolVarP(&s.label, "label", "l", false, "begin each line with the number of its task")
	set.BoolVarP(&s.unbuffered, "unbuffered", "u", false, "pass on incomplete lines at once")
	set.BoolVar(&s.overlap, "overlap", false, "share CPUs with other steps")
	set.BoolVar(&s.terminal, "pty", false, "connect the first task to this terminal")
	set.Bool("exact", true, "take only the CPUs of the step's tasks")
	set.Func("mpi", "type of MPI: none; start MPI programs with mpirun", func(value string) error {
		if value != "none" {
			return errors.New("srun has no PMI server, so it would run separate programs of rank 0; start the program with mpirun instead")
		}
		return nil
	})
	return func(call invocation) error {
		if err := s.apply(set, call.settings); err != nil {
			return err
		}
		if len(call.args) == 0 {
			return errors.New("expected a command")
		}
		*s.openMode = cmp.Or(*s.openMode, os.Getenv("SLURM_OPEN_MODE"))
		restoreAllocation()
		inJob := currentAttempt().job != 0 && os.Getenv("SLURM_JOB_NODELIST") != ""
		if !inJob && s.jobID == "" {
			return s.hold(call, func() (int, error) {
				s.nodes, s.nodeList = 0, nil // The step uses all nodes of its job.
				return s.run(call.Context(), call)
			})
		}
		if names := slices.DeleteFunc([]string{"dependency", "comment", "wckey"}, func(name string) bool { return !set.Changed(name) }); len(names) > 0 {
			return fmt.Errorf("the option --%s %w inside a job", strings.Join(names, ", --"), errUnsupported)
		}
		s.warn(call, "the step")
		run := s.runInJob
		if s.jobID != "" && (!inJob || s.jobID != os.Getenv("SLURM_JOB_ID")) {
			run = s.runInOtherJob
		}
		status, err := run(call)
		return cmp.Or(err, exitWith(status))
	}
}

func (s *step) runInOtherJob(call invocation) (int, error) {
	rows, err := (&filter{ids: []string{s.jobID}, states: []string{"R"}}).find(invocation{Command: call.Command})
	if len(rows) != 1 || !rows[0].Job.GetFirstOnly() {
		return 0, cmp.Or(err, fmt.Errorf("--jobid=%s: expected one running job of sbatch, srun or salloc", s.jobID))
	}
	return attemptOf(rows[0].Status, rows[0].item).visit(call, func() (int, error) {
		s.tasks = cmp.Or(s.tasks, cmp.Or(s.nodes, uint16(numberIn("SLURM_JOB_NUM_NODES")))*max(s.perNode, 1))
		return s.runInJob(call)
	})
}

// runInJob applies the options to the step that would otherwise describe a new job.
func (s *step) runInJob(call invocation) (int, error) {
	switch mem := float64(numberIn("SLURM_MEM_PER_NODE")); {
	case mem > 0 && s.job.Mem > mem:
		return 0, fmt.Errorf("--mem: the job has only %s on each node", memoryText(mem))
	case !slices.ContainsFunc(splitExport(s.export), isAll):
		return 0, errors.New("--export without ALL is not supported inside a job")
	}
	s.limit = time.Duration(s.job.TimeSeconds) * time.Second
	return s.run(call.Context(), call)
}

// run runs the step in the current attempt, and returns the highest exit status of its tasks, or that of the task that has aborted it.
func (s *step) run(ctx context.Context, call invocation) (int, error) {
	hosts := strings.Split(os.Getenv("SLURM_JOB_NODELIST"), ",")
	if slices.ContainsFunc(slices.Concat(s.nodeList, s.excluded), func(name string) bool { return !slices.Contains(hosts, name) }) {
		c, err := call.client()
		if err != nil {
			return 0, err
		}
		s.resolveHosts(ctx, c)
	}
	l, err := s.plan(hosts)
	if err != nil {
		return 0, err
	}
	defer l.release(0)
	if s.job.Directory, err = batchjobs.Absolute(s.job.Directory); err != nil {
		return 0, err
	}
	if err := l.acquire(ctx); err != nil {
		return 0, err
	}
	all := l.tasks(hosts)
	if err := cmp.Or(s.connectOutput(call, all), s.connectInput(call, all)); err != nil {
		return 0, err
	}
	stopWatchdog, err := l.startWatchdog(s.owner)
	if err != nil {
		return 0, err
	}
	defer stopWatchdog()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { terminate(call, l) })()
	deadline := time.AfterFunc(cmp.Or(s.limit, math.MaxInt64), cancel)
	go forwardSignals(ctx, call, l)
	statuses := make([]int, len(all))
	var running sync.WaitGroup
	var aborted atomic.Bool // The tasks that end afterwards were stopped by srun, and their statuses say nothing.
	for i, t := range all {
		running.Go(func() {
			var err error
			if statuses[i], err = s.runTask(ctx, call, t); statuses[i] == 0 {
				return
			}
			aborts := s.killOnBadExit || err != nil // The others may wait for a task that has never started.
			if aborted.Load() || aborts && aborted.Swap(true) {
				statuses[i] = 0
				return
			}
			problem := fmt.Sprint("Exited with exit code ", statuses[i])
			if err != nil {
				problem = err.Error()
			}
			fmt.Fprintf(call.ErrOrStderr(), "srun: error: %s: task %d: %s\n", t.env["SLURMD_NODENAME"], i, problem)
			if aborts {
				cancel()
			}
		})
	}
	if running.Wait(); !deadline.Stop() { // A task that handles SIGTERM can exit with 0.
		fmt.Fprintln(call.ErrOrStderr(), "srun: error: the step has exceeded its time limit")
		statuses = append(statuses, 1)
	}
	return slices.Max(statuses), nil
}

// forwardSignals passes the signals of this process, and that of sbatch --signal, to a step.
func forwardSignals(ctx context.Context, call invocation, l *layout) {
	send := func(name string) {
		for _, node := range l.nodes {
			go func() {
				if err := currentAttempt().signalSteps(call, node, l.id, name); err != nil {
					fmt.Fprintln(call.ErrOrStderr(), "srun: error:", err)
				}
			}()
		}
	}
	if name, delay := stepSignal(); name != "" {
		defer time.AfterFunc(delay, func() { send(name) }).Stop()
	}
	received := make(chan os.Signal, len(forwardedSignals))
	for forwarded := range forwardedSignals {
		signal.Notify(received, forwarded)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case forwarded := <-received:
			send(forwardedSignals[forwarded])
		}
	}
}
