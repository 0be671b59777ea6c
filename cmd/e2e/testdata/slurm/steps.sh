# srun inside and outside a job.
cat > job <<'END'
#!/bin/bash
#SBATCH -N2 --ntasks-per-node=2 -o out
export WORD="it's"
srun -o env-%s-%t env
echo input | srun -l sh -c 'echo "$WORD $(cat) $SLURM_NODEID $SLURM_LOCALID"' | sort
srun -N1 -n1 -w host2 printenv SLURMD_NODENAME
srun --ntasks-per-node=1 --kill-on-bad-exit --cpu_bind=none --ntasks=2 printenv SLURMD_NODENAME 2> /dev/null | sort
srun sh -c 'exit $SLURM_PROCID' 2> /dev/null; echo $?
srun -n5 true 2> /dev/null; echo $?
srun -N1 -n1 sh -c 'echo earlier output stays > /dev/stdout'
for option in -Q -c1; do SRUN_CPUS_PER_TASK=2 srun $option -N1 -n1 printenv SLURM_CPUS_PER_TASK; done
srun -n2 printenv OLDPWD
inner() { echo "$(outer) $1"; }
export -f inner
srun -n2 bash -c 'inner "a  b"'
srun -n2 bash -c 'seq 9 > >(sleep 1; gzip > $SLURM_PROCID.gz)'; zcat 0.gz 1.gz | wc -l
SLURM_LABELIO=1 srun -n2 echo labeled | sort
(unset REMOVED; srun -n2 sh -c 'echo ${REMOVED-unset}')
srun -n2 sh -c 'echo $#' $(seq -f a-long-name-of-a-file-%g 6000)
# Each step takes the CPUs of a node, so the third one waits.
for i in 1 2 3; do
	srun -Q -N1 -n1 -c2 --exclusive sh -c 'mkdir $SLURMD_NODENAME; until [ -e host1.used -a -e host2.used ]; do touch $SLURMD_NODENAME.used; sleep 0.3; done
		rmdir $SLURMD_NODENAME; echo alone' &
done
wait
END
outer() { echo "it's  outer"; }
try '(export -f outer; OLDPWD=/usr REMOVED=set sbatch job); finish; cat out; variables env-0-3'
try 'srun -Q env | variables'
try 'seq 100000 | srun -Q cat | cksum'
try 'srun -Q sh -c "echo out; echo err >&2; exit 7" 2> err; echo $?; sed s/host./host/ err | sort'
try 'salloc -Q -N2 sh -c "srun printenv SLURMD_NODENAME | sort; exit 4"'
try 'srun -Q sh -c "kill -9 \$\$" 2> /dev/null'
printf '#!/bin/sh\ntest -t 0 && test -t 1 && echo terminal' > program; chmod +x program
try 'python3 -c "import pty, sys; pty.spawn(sys.argv[1:])" srun -Q --pty program | grep -o terminal'
differs distribution 'srun -n6 printenv SLURM_TASKS_PER_NODE | uniq'
differs missing 'srun missing; echo $?'
recorded 2,4,5 3
try 'sacct -X -j 2,4,5 -o JobName,State,ExitCode'

# MPICH starts its proxies with srun.
try 'submit -N2 --ntasks-per-node=2 -o mpi --wrap="$MPIEXEC -localhost 127.0.0.1 sh -c \"echo \\\$PMI_RANK/\\\$PMI_SIZE \\\$SLURM_NODEID\""; finish; sort mpi'
