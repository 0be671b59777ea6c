# Precedes each script of TestSlurmOracle. Both clusters have host1 and host2, with 4 CPUs and 4096 MB each.
exec 2>&1

# try COMMAND prints a command with its output and its exit status.
try() { printf '$ %s\n' "$1"; eval "$1"; echo "[$?]"; }
# differs NAME COMMAND prints a result that slurmDifferences explains.
differs() { echo "differs $1: $(eval "$2" 2> /dev/null | xargs)"; }
await() {
	local deadline=$((SECONDS + 120)) output
	until output=$(eval "$1" 2>&1); do
		((SECONDS < deadline)) || { echo "timeout: $1: $output"; squeue; tail ./*out log; exit 1; }
		sleep 0.2
	done
}
submit() { sbatch --parsable "$@"; }
finish() { await '[ -z "$(squeue -h)" ]'; }
# recorded IDS COUNT waits until sacct has the ends of jobs. Slurm calls a job "allocation" until the record of its start has arrived.
recorded() { await "[ \$(sacct -nX -j $1 -o State,JobName | grep -Ecv 'PENDING|RUNNING|REQUEUED|allocation') = $2 ]"; }

# variables prints those that describe a job, except the ones in omitted.
omitted='CONF|JOB_QOS|NODE_ALIASES|PRIO_PROCESS|TOPOLOGY_.*|WORKING_CLUSTER|DISTRIBUTION|LAUNCH_NODE_IPADDR|SRUN_COMM_.*|STEP_LAUNCHER_PORT|UMASK|.*_PACK_GROUP_0' # Slurm's internals
omitted+='|TASK_PID|SUBMIT_DIR|SUBMIT_HOST' # specific to a run
omitted+='|.*NODELIST|JOB_ACCOUNT|RESTART_COUNT' # listed differences
variables() { grep ^SLURM_ "$@" | grep -Ev "^SLURM_($omitted)=" | sort; }

await '[ "$(sinfo -h -t idle -o %D)" = 2 ] && squeue'
