package slurm

// class is the treatment of an option of sbatch, srun and salloc.
type class int

const (
	// honored options have a flag in the command's set.
	honored class = iota
	// ignored options can't change the result of a job. They cause a warning.
	ignored
	refused
)

// optionTable contains all options in Slurm's manual for these commands. docs/reference/slurm-options.md is generated from it.
//
// An entry has the form [LETTER/]NAME[=|[=]][@COMMANDS][:VALUES]. The value is required with =, and optional with [=]. COMMANDS has b
// for sbatch, r for srun and a for salloc; the default is all. The VALUES of an ignored or refused option describe what Troupe does
// anyway, so they are accepted without a warning.
var optionTable = []struct {
	class   class
	note    string
	entries string
}{
	{honored, "job", `A/account= comment= D/chdir= d/dependency= J/job-name= t/time= wckey= a/array=@b kill-on-invalid-dep=@b no-requeue@b
		requeue@b signal=@b wrap=@b`},
	{honored, "hosts", `N/nodes= w/nodelist= F/nodefile= x/exclude= exclusive[=]`},
	{honored, "tasks, CPUs and memory", `n/ntasks= ntasks-per-node= c/cpus-per-task= mem= mem-per-cpu=`},
	{honored, "GPUs; a type, as in gpu:a100:2, is ignored with a warning", `gres= G/gpus= gpus-per-node= gpus-per-socket= gpus-per-task= cpus-per-gpu=
		mem-per-gpu= ntasks-per-gpu=`},
	{honored, "files and variables", `o/output=@br e/error=@br open-mode=@br export=@br i/input=@r`},
	{honored, "steps", `exact@r jobid=@r K/kill-on-bad-exit[=]@r l/label@r mpi=@r overlap@r pty@r u/unbuffered@r`},
	{honored, "the command itself", `h/help usage V/version Q/quiet ignore-pbs@b parsable@b W/wait@b`},

	{ignored, "all hosts are in one partition", `p/partition=:all`},
	{ignored, "hosts have no features, so select them with --nodelist or --exclude", `C/constraint= batch=@b cluster-constraint=`},
	{ignored, "jobs run in the current cluster", `M/clusters=:all,troupe`},
	{ignored, "jobs start by fair share and age", `q/qos= nice[=] priority= s/oversubscribe time-min= use-min-nodes`},
	{ignored, "Troupe sends no mail", `mail-type=:none mail-user=`},
	{ignored, "tasks aren't bound to processors or devices", `accel-bind=@r cpu-bind=@r:none,no,quiet,q gpu-bind=:none gres-flags= hint= mem-bind=:none,no
		cores-per-socket= B/extra-node-info= ntasks-per-core= sockets-per-node= threads-per-core=`},
	{ignored, "the job's variables come from --export", `get-user-env[=]@ba`},
	{ignored, "any host with enough resources is used", `contiguous delay-boot= prefer= switches=`},
	{ignored, "hosts keep their power settings", `cpu-freq= gpu-freq= power=`},
	{ignored, "Troupe has no such setting", `acctg-freq= bell@a X/disable-status@r msg-timeout=@r no-bell@a profile= slurmd-debug=@r
		T/threads=@r v/verbose wait-all-nodes=@ba`},

	{refused, "jobs start as soon as they can; use --dependency to delay one", `b/begin=@br begin=@a deadline= H/hold I/immediate[=]@ra reservation=`},
	{refused, "tasks are placed in blocks; use --nodes, --ntasks-per-node and --cpus-per-task", `m/distribution=:block S/core-spec= het-group=@r mincpus=
		ntasks-per-socket= O/overcommit r/relative=@r spread-job thread-spec=`},
	{refused, "the queue manages only CPUs, memory and GPUs", `bb= bbf= L/licenses= network= resv-ports[=]@r tmp=`},
	{refused, "jobs run as your user", `gid= mcs-label= uid=`},
	{refused, "use `troupe batch submit --image`", `container=`},
	{refused, "do this in the script or the task", `bcast[=]@r bcast-exclude=@r compress[=]@r epilog=@r export-file=@b i/input=@b multi-prog@r
		E/preserve-env@r prolog=@r propagate[=]@br send-libs[=]@r task-epilog=@r task-prolog=@r`},
	{refused, "Troupe has no equivalent", `K/kill-command[=]@a Z/no-allocate@r k/no-kill[=] no-shell@a quit-on-interrupt@r reboot signal=@ra W/wait=@r
		test-only@br x11[=]@ra`},
}

// aliases contains names that Slurm accepts in addition to those in its manual.
var aliases = map[string]string{
	"cpu_bind": "cpu-bind", "mem_bind": "mem-bind", "tasks-per-node": "ntasks-per-node", "fields": "format", "users": "user",
	"cluster": "clusters",
}

// alternatives lists the groups of options that exclude each other. An option from a later source, such as the command line, replaces the
// other options of its group.
var alternatives = [][]string{{"mem", "mem-per-cpu", "mem-per-gpu"}, {"cpus-per-task", "cpus-per-gpu"}, {"nodelist", "nodefile"}}
