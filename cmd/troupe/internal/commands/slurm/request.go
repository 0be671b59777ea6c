package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// defaultMemPerCPU is in MB.
const defaultMemPerCPU = 512

// request contains the options with which sbatch, srun and salloc describe a job.
type request struct {
	job                         *pb.Job
	nodes, tasks, perNode, cpus uint16
	gpus                        gpuOptions
	nodeList, excluded          []string
	omissions                   []omission
	memPerCPU                   float64
	export, wckey, awaiting     string
	openMode                    *string
	exclusive, allMemory, quiet bool
	// env is added to the caller's variables.
	env map[string]string
}

func defineRequest(set *pflag.FlagSet) *request {
	job := &pb.Job{Spread: true, FirstOnly: true, GraceSeconds: uint32(batchjobs.DefaultGrace.Seconds())}
	r := &request{job: job, export: "ALL", env: map[string]string{}}
	set.StringVarP(&job.Name, "job-name", "J", "", "name of the job")
	set.StringVarP(&job.Group, "account", "A", "", "group of the job")
	set.StringVar(&job.Comment, "comment", "", "text for lists")
	set.StringVarP(&job.Directory, "chdir", "D", "", "working directory")
	set.FuncP("nodes", "N", "number of hosts; of a range, the minimum", flags.Into(&r.nodes, parseNodes))
	set.FuncP("ntasks", "n", "number of tasks", flags.Into(&r.tasks, parseCount))
	set.Func("ntasks-per-node", "number of tasks on each host", flags.Into(&r.perNode, parseCount))
	set.FuncP("cpus-per-task", "c", "CPUs of each task", flags.Into(&r.cpus, parseCount))
	set.FuncP("nodelist", "w", "hosts to use, or the path of a file that lists them", flags.Into(&r.nodeList, readHosts))
	set.FuncP("nodefile", "F", "file that lists the hosts to use", flags.Into(&r.nodeList, readHostFile))
	set.FuncP("exclude", "x", "hosts to avoid, or the path of a file that lists them", flags.Into(&r.excluded, readHosts))
	r.defineGPUs(set)
	set.Func("mem", "memory on each host; 0: all that services leave on the smallest suitable host", func(value string) (err error) {
		if job.Mem, r.allMemory = 0, strings.TrimRight(value, "KMGTBkmgtb") == "0"; !r.allMemory {
			job.Mem, err = batchjobs.ParseMegabytes(value)
		}
		return err
	})
	set.Func("mem-per-cpu", "memory for each CPU", flags.Into(&r.memPerCPU, batchjobs.ParseMegabytes))
	set.BoolVar(&r.exclusive, "exclusive", false, "take all CPUs that services leave on the smallest suitable host")
	set.FuncP("time", "t", "time limit: minutes, or [days-]hours:minutes:seconds", flags.Into(&job.TimeSeconds, parseTime))
	set.StringVarP(&r.awaiting, "dependency", "d", "", "jobs to wait for: "+dependencyForms)
	set.StringVar(&r.wckey, "wckey", "", "value of SLURM_WCKEY")
	set.BoolVarP(&r.quiet, "quiet", "Q", false, "print only errors")
	return r
}

// defineLaunch adds the options that salloc lacks.
func (r *request) defineLaunch(set *pflag.FlagSet, output, errorFile *string) {
	set.StringVarP(output, "output", "o", "", "file for the standard output")
	set.StringVarP(errorFile, "error", "e", "", "file for the standard error")
	set.StringVar(&r.export, "export", "ALL", "variables to pass: ALL, NONE, NAME or NAME=VALUE, separated by commas")
	r.openMode = defineChoice(set, "open-mode", "", "how to open the files", "append", "truncate")
}

// submit completes the job, and adds it to the queue.
func (r *request) submit(call invocation) (batchjobs.Client, *pb.Status, error) {
	ctx := call.Context()
	c, err := call.client()
	if err = cmp.Or(err, batchjobs.AsCaller(r.job)); err != nil {
		return c, nil, err
	}
	r.dropForeignAccount(ctx, c)
	r.resolveHosts(ctx, c)
	var hosts []host
	r.deriveTasks()
	if r.exclusive || r.allMemory || r.leavesNodesOpen() || len(r.excluded) > 0 {
		if hosts, err = hostsWithSpare(ctx, c); err != nil {
			return c, nil, err
		}
	}
	r.noteUnknownHosts(hosts)
	r.job.Env = exported(r.job.Env, r.export)
	maps.Copy(r.job.Env, r.env)
	batchjobs.PackFunctions(r.job.Env)
	if err := cmp.Or(r.allocate(hosts), r.describe(), r.addDependencies(ctx, c)); err != nil {
		return c, nil, err
	}
	saveAllocation(r.job.Env)
	saveAllocation(r.job.PatternEnv)
	status, err := c.Submit(ctx, r.job)
	if err == nil {
		r.warn(call, fmt.Sprint("job ", status.Id))
	}
	for _, why := range status.GetReasons() {
		if why.Code == pb.Crowded && !r.quiet {
			fmt.Fprintf(call.ErrOrStderr(), "%s: warning: job %d %s\n", call.Name(), status.Id, why.Text)
		}
	}
	return c, status, err
}

// resolveHosts replaces alternative names of hosts by the names that sinfo lists.
func (r *request) resolveHosts(ctx context.Context, c batchjobs.Client) {
	if len(r.nodeList)+len(r.excluded) > 0 {
		table := hostnames.Read(ctx, c.Leader)
		r.nodeList, r.excluded = table.Listed(r.nodeList...), table.Listed(r.excluded...)
	}
}

// noteUnknownHosts warns of names in --exclude that match no host. Such a name could be an alias of a host, and the job could then run
// there.
func (r *request) noteUnknownHosts(hosts []host) {
	unknown := slices.DeleteFunc(slices.Clone(r.excluded), func(name string) bool {
		return slices.ContainsFunc(hosts, func(h host) bool { return h.name == name })
	})
	if len(unknown) > 3 {
		unknown = append(unknown[:3], "…")
	}
	if len(unknown) > 0 {
		r.ignore("--exclude="+strings.Join(unknown, ","), "sinfo -N lists no such host at present")
	}
}

// deriveTasks sets the number of tasks from the options for GPUs, unless other options set it.
func (r *request) deriveTasks() {
	if r.tasks == 0 && r.perNode == 0 {
		r.tasks = uint16(min(r.gpus.impliedTasks(cmp.Or(int(r.nodes), len(r.nodeList), 1)), math.MaxUint16))
	}
}

// eligible returns the hosts on which the queue may place a job with the given number of nodes.
func (r *request) eligible(hosts []host, nodes int) []host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h host) bool {
		return slices.Contains(r.excluded, h.name) || len(r.job.Hosts) >= nodes && !slices.Contains(r.job.Hosts, h.name)
	})
}

func (r *request) leavesNodesOpen() bool { return r.nodes == 0 && r.perNode == 0 && r.tasks > 1 }

// need returns the resources for each node. tasks is the number of tasks on all nodes together.
func (r *request) need(tasks, nodes int) size {
	tasks = divideUp(tasks, nodes)
	gpus := float64(r.gpus.onNode(tasks, nodes))
	cpus := max(float64(tasks*max(int(r.cpus), 1)), gpus*float64(r.gpus.cpusPerGPU))
	return size{cpus, cmp.Or(r.job.Mem, gpus*r.gpus.memPerGPU, cpus*cmp.Or(r.memPerCPU, defaultMemPerCPU)), gpus}
}

// fewestNodes returns the lowest number of hosts on which the tasks fit next to the services, or else without them; 0 if there is none.
func (r *request) fewestNodes(hosts []host) int {
	for _, room := range []func(host) size{host.spare, func(h host) size { return h.total }} {
		for nodes := max(len(r.job.Hosts), 1); nodes <= min(len(hosts), int(r.tasks)); nodes++ {
			if r.gpus.total%nodes == 0 && len(suitable(r.eligible(hosts, nodes), room, r.need(int(r.tasks), nodes))) >= nodes {
				return nodes
			}
		}
	}
	return 0
}

// enlarge applies --exclusive and --mem=0 to the resources of a node.
func (r *request) enlarge(need size, hosts []host) size {
	rooms := suitable(hosts, host.spare, need)
	if len(rooms) == 0 {
		return need
	}
	least := rooms[0]
	for _, room := range rooms {
		least = least.min(room)
	}
	if r.exclusive {
		need.cpus = math.Floor(least.cpus)
		need.mem = cmp.Or(r.job.Mem, need.gpus*r.gpus.memPerGPU, min(need.cpus*cmp.Or(r.memPerCPU, defaultMemPerCPU), math.Floor(least.mem)))
	}
	if r.allMemory {
		need.mem = math.Floor(least.mem)
	}
	return need
}

// allocate gives each node the resources for the same number of tasks.
func (r *request) allocate(hosts []host) error {
	job, nodes, perNode := r.job, int(r.nodes), int(r.perNode)
	job.Hosts, job.ExcludedHosts = slices.Compact(slices.Sorted(slices.Values(r.nodeList))), r.excluded
	if nodes == 0 && perNode > 0 {
		nodes = divideUp(int(r.tasks), perNode)
	} else if r.leavesNodesOpen() {
		nodes = r.fewestNodes(hosts)
	}
	if r.nodes == 0 {
		nodes = max(nodes, len(job.Hosts), 1)
	}
	tasks := cmp.Or(int(r.tasks), nodes*max(perNode, 1))
	nodes = min(nodes, tasks)
	switch {
	case perNode > 0 && tasks > nodes*perNode:
		return fmt.Errorf("--ntasks=%d doesn't match --nodes=%d and --ntasks-per-node", tasks, nodes)
	case job.Mem > 0 && r.memPerCPU > 0, r.gpus.memPerGPU > 0 && job.Mem+r.memPerCPU > 0:
		return errors.New("--mem, --mem-per-cpu and --mem-per-gpu can't be used together")
	case r.cpus > 0 && r.gpus.cpusPerGPU > 0:
		return errors.New("--cpus-per-task and --cpus-per-gpu can't be used together")
	}
	if err := r.gpus.check(tasks, nodes); err != nil {
		return err
	}
	need := r.enlarge(r.need(tasks, nodes), r.eligible(hosts, nodes))
	job.Tasks, job.Gpus = uint32(nodes), uint32(need.gpus)
	cpus := int(need.cpus)
	numbers := map[string]int{
		"JOB_NUM_NODES": nodes, "NNODES": nodes, "CPUS_ON_NODE": cpus, "CPUS_PER_TASK": int(r.cpus), "NTASKS_PER_NODE": perNode,
		"MEM_PER_NODE": int(job.Mem), "MEM_PER_CPU": int(r.memPerCPU), "GPUS_ON_NODE": int(job.Gpus),
	}
	if maps.Copy(numbers, r.gpus.variables()); r.gpus.binding != "" {
		job.Env["SLURM_GPU_BIND"] = r.gpus.binding
	}
	if r.tasks > 0 || perNode > 0 {
		numbers["NTASKS"], numbers["NPROCS"] = tasks, tasks
	}
	for name, number := range numbers {
		if number > 0 {
			job.Env["SLURM_"+name] = strconv.Itoa(number)
		}
	}
	job.Env["SLURM_TASKS_PER_NODE"], job.Env["SLURM_JOB_CPUS_PER_NODE"] = countsText(distribute(tasks, nodes)), countsText(distribute(cpus*nodes, nodes))
	job.Cpus, job.Mem = need.cpus, need.mem
	return nil
}

// describe adds the variables that identify the job.
func (r *request) describe() error {
	job := r.job
	directory, directoryErr := batchjobs.Absolute("")
	host, hostErr := os.Hostname()
	for name, value := range map[string]string{
		"JOB_NAME": job.Name, "JOB_USER": job.User, "JOB_ACCOUNT": job.Group, "JOB_PARTITION": partition, "WCKEY": r.wckey,
		"SUBMIT_DIR": directory, "SUBMIT_HOST": host, "PROCID": "0", "LOCALID": "0", "GTIDS": "0", "CLUSTER_NAME": clusterName,
		"JOB_UID": strconv.Itoa(os.Getuid()), "JOB_GID": strconv.Itoa(os.Getgid()),
	} {
		if value != "" {
			job.Env["SLURM_"+name] = value
		}
	}
	if dir := os.Getenv(configVariable); dir != "" {
		job.Env[configVariable] = dir
	}
	job.Env["TMPDIR"] = cmp.Or(job.Env["TMPDIR"], "/tmp")
	for index := range job.Gpus { // the same numbers as in CUDA_VISIBLE_DEVICES, which the queue sets
		job.Env["SLURM_JOB_GPUS"] = strings.TrimPrefix(fmt.Sprint(job.Env["SLURM_JOB_GPUS"], ",", index), ",")
	}
	if job.Append {
		job.Env["SLURM_OPEN_MODE"] = "a"
	}
	job.PatternEnv = map[string]string{
		"SLURM_JOB_ID": "%j", "SLURM_JOBID": "%j", "SLURM_JOB_NODELIST": "%H", "SLURM_NODELIST": "%H", "SLURM_NODEID": "%n",
		"SLURMD_NODENAME": "%N", "SLURM_RESTART_COUNT": "%r", nodeVariable: "%n",
	}
	array, err := pb.ParseArray(job.Array)
	if job.Array != "" && err == nil {
		indexes, _, _ := strings.Cut(job.Array, "%")
		_, step, _ := strings.Cut(indexes, ":")
		if step == "" || strings.Contains(indexes, ",") {
			step = "1"
		}
		maps.Copy(job.PatternEnv, map[string]string{
			"SLURM_ARRAY_TASK_STEP": step, "SLURM_ARRAY_JOB_ID": "%A", "SLURM_ARRAY_TASK_ID": "%a", "SLURM_ARRAY_TASK_COUNT": fmt.Sprint(array.Len()),
			"SLURM_ARRAY_TASK_MIN": fmt.Sprint(array.At(0)), "SLURM_ARRAY_TASK_MAX": fmt.Sprint(array.At(array.Len() - 1)),
		})
	}
	return cmp.Or(err, directoryErr, hostErr)
}

func isAll(word string) bool { return strings.EqualFold(word, "ALL") }

// splitExport splits the value of --export at the commas outside of quotation marks. As in Slurm, these remain part of the values.
func splitExport(export string) []string {
	return regexp.MustCompile(`("[^"]*"|'[^']*'|[^,])+`).FindAllString(export, -1)
}

// exported returns the variables that --export selects. Those of an enclosing job never pass.
func exported(all map[string]string, export string) map[string]string {
	env, list := map[string]string{}, splitExport(export)
	for name, value := range all {
		isBasic := slices.Contains([]string{"HOME", "USER", "LOGNAME", "SHELL", "PATH", "MESOS_MASTER"}, name)
		if !strings.HasPrefix(name, "SLURM_") && (isBasic || slices.ContainsFunc(list, isAll) || slices.Contains(list, name)) {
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

var conditions = map[string]pb.Dependency_Condition{"afterok": pb.Dependency_SUCCESS, "afternotok": pb.Dependency_FAILURE, "afterany": pb.Dependency_END}

const dependencyForms = "afterok:ID, afternotok:ID, afterany:ID or singleton"

func (r *request) addDependencies(ctx context.Context, c batchjobs.Client) error {
	condition := pb.Dependency_END // A number alone continues the preceding type.
	for _, dependency := range cli.SplitList(r.awaiting) {
		ids := strings.Split(dependency, ":")
		if named, known := conditions[ids[0]]; known && len(ids) > 1 {
			condition, ids = named, ids[1:]
		} else if dependency == "singleton" {
			earlier, err := (&filter{mine: true, onlyActive: true, names: []string{r.job.Name}}).rows(ctx, c)
			if err != nil {
				return err
			}
			condition, ids = pb.Dependency_END, jobIDs(earlier)
		} else if !unicode.IsDigit(rune(dependency[0])) {
			return fmt.Errorf("--dependency=%s is not supported; expected %s", dependency, dependencyForms)
		}
		if err := batchjobs.AddDependencies(r.job, condition, ids); err != nil {
			return fmt.Errorf("--dependency: %w", err)
		}
	}
	return nil
}
