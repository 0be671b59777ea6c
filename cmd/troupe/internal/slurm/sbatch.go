package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// defaultMemPerCPU is in MB.
const defaultMemPerCPU = 512

// submission contains the options of sbatch.
type submission struct {
	job                                   *pb.Job
	nodes, tasks, perNode, cpus, gpus     uint16
	memPerCPU                             float64
	wrap, export, wckey, signal, awaiting string
	openMode                              *string
	parsable, wait                        bool
}

func defineSubmission(set *pflag.FlagSet) *submission {
	job := &pb.Job{Spread: true, FirstOnly: true, GraceSeconds: uint32(batchjobs.DefaultGrace.Seconds())}
	s := &submission{job: job}
	set.SetInterspersed(false)
	set.StringVarP(&job.Name, "job-name", "J", "", "name of the job")
	set.StringVarP(&job.Group, "account", "A", "", "group of the job")
	set.StringVar(&job.Comment, "comment", "", "text for lists")
	set.StringVarP(&job.Array, "array", "a", "", "indexes, such as 0-99%5")
	set.StringVarP(&job.Directory, "chdir", "D", "", "working directory")
	set.StringVarP(&job.Output, "output", "o", "", "file for the standard output")
	set.StringVarP(&job.Error, "error", "e", "", "file for the standard error")
	set.Uint16VarP(&s.nodes, "nodes", "N", 0, "number of hosts")
	set.Uint16VarP(&s.tasks, "ntasks", "n", 0, "number of tasks")
	set.Uint16Var(&s.perNode, "ntasks-per-node", 0, "number of tasks on each host")
	set.Uint16VarP(&s.cpus, "cpus-per-task", "c", 0, "CPUs of each task")
	set.Uint16VarP(&s.gpus, "gpus", "G", 0, "GPUs of the job")
	set.Uint32Var(&job.Gpus, "gpus-per-node", 0, "GPUs on each host")
	set.Func("gres", "GPUs on each host, as gpu:N", flags.Into(&job.Gpus, parseGres))
	set.Func("mem", "memory on each host", flags.Into(&job.Mem, batchjobs.ParseMegabytes))
	set.Func("mem-per-cpu", "memory for each CPU", flags.Into(&s.memPerCPU, batchjobs.ParseMegabytes))
	set.FuncP("time", "t", "time limit: minutes, or [days-]hours:minutes:seconds", flags.Into(&job.TimeSeconds, parseTime))
	set.StringVar(&s.signal, "signal", "", "signal before the time limit, for steps or with B: for the script: [B:]NAME[@SECONDS]")
	set.StringVarP(&s.awaiting, "dependency", "d", "", "jobs to wait for: afterok:ID, afternotok:ID or afterany:ID")
	set.StringVar(&s.export, "export", "ALL", "variables to pass: ALL, NONE, NAME or NAME=VALUE, separated by commas")
	set.StringVar(&s.wrap, "wrap", "", "shell command to run instead of a script")
	set.StringVar(&s.wckey, "wckey", "", "value of SLURM_WCKEY")
	set.BoolVar(&job.NoRequeue, "no-requeue", false, "don't run the job again after an interruption")
	set.BoolFunc("requeue", "run the job again after an interruption", func(string) error { job.NoRequeue = false; return nil })
	set.BoolVar(&s.parsable, "parsable", false, "print only the ID")
	set.BoolVarP(&s.wait, "wait", "W", false, "wait for the job, and exit with its status")
	s.openMode = defineChoice(set, "open-mode", "", "how to open the files", "append", "truncate")
	defineChoice(set, "partition", "p", "partition", partition)
	return s
}

func defineSbatch(set *pflag.FlagSet) func(invocation) error {
	s := defineSubmission(set)
	return func(call invocation) error {
		if err := s.read(set, call); err != nil {
			return err
		}
		c, err := call.client()
		if err != nil {
			return err
		}
		status, err := c.Submit(call.Context(), s.job)
		if err != nil {
			return err
		}
		if !s.parsable {
			fmt.Fprint(call.OutOrStdout(), "Submitted batch job ")
		}
		if _, err := fmt.Fprintln(call.OutOrStdout(), status.Id); err != nil || !s.wait {
			return err
		}
		if status, err = c.Wait(call.Context(), status.Id); err != nil || status.State == pb.State_SUCCEEDED {
			return err
		}
		highest := uint32(1)
		for _, item := range status.Items {
			highest = max(highest, item.ExitStatus)
		}
		return cli.ExitStatus(highest)
	}
}

// read completes the job from the script and the options. Those of the command line take precedence.
func (s *submission) read(set *pflag.FlagSet, call invocation) error {
	job, name, file := s.job, "sbatch", "-"
	if len(call.args) > 0 {
		name, file, job.Command = filepath.Base(call.args[0]), call.args[0], call.args[1:]
	}
	if s.wrap != "" && len(call.args) > 0 {
		return errors.New("--wrap and a script can't be used together")
	} else if s.wrap != "" {
		name, job.Script = "wrap", "#!/bin/sh\n"+s.wrap+"\n"
	} else {
		content, err := cli.ReadInput(file, call.InOrStdin())
		if err != nil || len(content) == 0 {
			return cmp.Or(err, errors.New("the script is empty"))
		}
		job.Script = string(content)
	}
	if err := cmp.Or(parseDirectives(set, job.Script), parse(set, call.line), batchjobs.AsCaller(job)); err != nil {
		return err
	}
	job.Name, job.Output, job.Append = cmp.Or(job.Name, name), cmp.Or(job.Output, "slurm-%j.out"), *s.openMode == "append"
	job.Env = exported(job.Env, s.export)
	return cmp.Or(s.allocate(), s.describe(), s.addSignal(), addDependencies(job, s.awaiting))
}

// allocate gives each node the resources for the same number of tasks.
func (s *submission) allocate() error {
	job, nodes, perNode := s.job, int(s.nodes), int(s.perNode)
	if nodes == 0 && perNode > 0 {
		nodes = divideUp(int(s.tasks), perNode)
	}
	nodes = max(nodes, 1)
	tasks := cmp.Or(int(s.tasks), nodes*max(perNode, 1))
	switch {
	case tasks < nodes || perNode > 0 && tasks > nodes*perNode:
		return fmt.Errorf("--ntasks=%d doesn't match --nodes=%d and --ntasks-per-node", tasks, nodes)
	case int(s.gpus)%nodes != 0:
		return fmt.Errorf("--gpus=%d: expected a multiple of the %d nodes", s.gpus, nodes)
	case job.Mem > 0 && s.memPerCPU > 0:
		return errors.New("--mem and --mem-per-cpu can't be used together")
	}
	cpus := divideUp(tasks, nodes) * max(int(s.cpus), 1)
	job.Tasks, job.Cpus, job.Gpus = uint32(nodes), float64(cpus), max(job.Gpus, uint32(int(s.gpus)/nodes))
	numbers := map[string]int{
		"JOB_NUM_NODES": nodes, "NNODES": nodes, "CPUS_ON_NODE": cpus, "CPUS_PER_TASK": int(s.cpus), "NTASKS_PER_NODE": perNode,
		"MEM_PER_NODE": int(job.Mem), "MEM_PER_CPU": int(s.memPerCPU), "GPUS_ON_NODE": int(job.Gpus),
	}
	if s.tasks > 0 || perNode > 0 {
		numbers["NTASKS"], numbers["NPROCS"] = tasks, tasks
	}
	for name, number := range numbers {
		if number > 0 {
			job.Env["SLURM_"+name] = strconv.Itoa(number)
		}
	}
	job.Env["SLURM_TASKS_PER_NODE"], job.Env["SLURM_JOB_CPUS_PER_NODE"] = countsText(distribute(tasks, nodes)), countsText(distribute(cpus*nodes, nodes))
	job.Mem = cmp.Or(job.Mem, job.Cpus*cmp.Or(s.memPerCPU, defaultMemPerCPU))
	return nil
}

// describe adds the variables that identify the job.
func (s *submission) describe() error {
	job := s.job
	directory, directoryErr := os.Getwd()
	host, hostErr := os.Hostname()
	for name, value := range map[string]string{
		"JOB_NAME": job.Name, "JOB_USER": job.User, "JOB_ACCOUNT": job.Group, "JOB_PARTITION": partition, "WCKEY": s.wckey,
		"SUBMIT_DIR": directory, "SUBMIT_HOST": host, "PROCID": "0", "LOCALID": "0",
	} {
		if value != "" {
			job.Env["SLURM_"+name] = value
		}
	}
	job.PatternEnv = map[string]string{
		"SLURM_JOB_ID": "%j", "SLURM_JOBID": "%j", "SLURM_JOB_NODELIST": "%H", "SLURM_NODELIST": "%H", "SLURM_NODEID": "%n",
		"SLURMD_NODENAME": "%N", "SLURM_RESTART_COUNT": "%r", nodeVariable: "%n",
	}
	array, err := pb.ParseArray(job.Array)
	if job.Array != "" && err == nil {
		maps.Copy(job.PatternEnv, map[string]string{
			"SLURM_ARRAY_JOB_ID": "%A", "SLURM_ARRAY_TASK_ID": "%a", "SLURM_ARRAY_TASK_COUNT": fmt.Sprint(array.Len()),
			"SLURM_ARRAY_TASK_MIN": fmt.Sprint(array.At(0)), "SLURM_ARRAY_TASK_MAX": fmt.Sprint(array.At(array.Len() - 1)),
		})
	}
	return cmp.Or(err, directoryErr, hostErr)
}

// stepSignalVariable tells srun which signal its tasks get how many seconds after the start of the job, as in "USR2 210".
const stepSignalVariable = "TROUPE_BATCH_STEP_SIGNAL"

func (s *submission) addSignal() error {
	value, forScript := strings.CutPrefix(s.signal, "B:")
	name, digits, _ := strings.Cut(strings.TrimPrefix(value, "SIG"), "@")
	before, err := strconv.ParseUint(cmp.Or(digits, "60"), 10, 16)
	switch job := s.job; {
	case s.signal == "":
	case err != nil || !slices.Contains(pb.WarningSignals, name):
		return fmt.Errorf("--signal=%s: expected [B:]NAME[@SECONDS] with one of %s", s.signal, strings.Join(pb.WarningSignals, ", "))
	case job.TimeSeconds == 0: // Without a limit, the signal is never due.
	case forScript:
		job.WarningSignal, job.WarningSeconds = name, uint32(before)
	default:
		job.Env[stepSignalVariable] = fmt.Sprint(name, " ", pb.WarningDelay(job.TimeSeconds, uint32(before)))
	}
	return nil
}

// exported returns the variables that --export selects. Those of an enclosing job never pass.
func exported(all map[string]string, export string) map[string]string {
	env, list := map[string]string{}, strings.Split(export, ",")
	for name, value := range all {
		isBasic := slices.Contains([]string{"HOME", "USER", "LOGNAME", "SHELL", "PATH"}, name)
		if !strings.HasPrefix(name, "SLURM_") && (isBasic || strings.EqualFold(list[0], "ALL") || slices.Contains(list, name)) {
			env[name] = value
		}
	}
	for _, assignment := range list {
		if name, value, found := strings.Cut(assignment, "="); found {
			env[name] = value
		}
	}
	return env
}
