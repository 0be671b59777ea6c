# Options for hosts and GPUs, ignored options, and the numbers of items. Each host has two GPUs here.
where() { srun -Q "$@" printenv SLURMD_NODENAME | sort; }
try 'where -w host2; where -x host1; where -w host[1-2]; where -N2 -w host2'
try 'echo host2 > hosts; where -F hosts; where -x ./hosts; sbatch -QW -o listed -w host2 --wrap="echo \$SLURM_JOB_NODELIST"; cat listed'
for wrong in '-w missing' '-w host1 -x host1' '-N2 -x host1' '--gpus-per-task=3' '--gpus-per-socket=1' '-G1 --mem=1 --mem-per-gpu=1' '--gres=other:1'; do
	try "sbatch $wrong --wrap=true 2> /dev/null"
done

cat > gpus <<'END'
#!/bin/bash
echo "$SLURM_JOB_NUM_NODES nodes, $SLURM_CPUS_ON_NODE CPUs, $SLURM_GPUS_ON_NODE GPUs"
env | grep -E '^SLURM_(GPUS|GPUS_PER_TASK|(CPUS|MEM|NTASKS)_PER_GPU)=' | sort
srun sh -c 'echo $SLURM_PROCID CUDA=$CUDA_VISIBLE_DEVICES' | sort
END
for options in '-N1 -n2 --gpus-per-task=1' '-N2 --ntasks-per-node=1 --gpus-per-task=2' '-N1 -n2 -G2 --gpus-per-task=1' \
	'-N1 -n1 --gpus-per-task=2 --cpus-per-gpu=2 --mem-per-gpu=100' '-N1 -n4 --ntasks-per-gpu=2'; do
	try "sbatch -QW -o gpus.out $options gpus; cat gpus.out"
done
differs unbound 'sbatch -QW -o gpus.out -N1 -n2 --gpus-per-task=1 --gpu-bind=none gpus; tail -1 gpus.out'
# Steps that run at the same time get different GPUs.
cat > shared <<'END'
#!/bin/bash
#SBATCH -N1 -n2 --gres=gpu:2 -o shared.out
for step in a b; do
	srun -n1 --exact --gres=gpu:1 sh -c "echo \$CUDA_VISIBLE_DEVICES > $step; until [ -e a -a -e b ]; do sleep 0.1; done" &
done
wait
END
try 'sbatch -QW shared; sort a b'

# Ignored options don't change the job, and the command line replaces a line that names another cluster's partition.
cat > portable <<'END'
#!/bin/sh
#SBATCH --mail-type=END,FAIL --mail-user=ann@example.invalid --nice=5 --hint=nomultithread --qos=normal --mem-bind=local
#SBATCH -p other --constraint=fast -o portable.out
echo $SLURM_JOB_PARTITION $SLURM_CPUS_ON_NODE
END
try 'sbatch -W -p all --constraint= portable > /dev/null 2>&1; cat portable.out'
differs partition 'sbatch -Q -p other --wrap=true; echo $?'
differs excluded 'sbatch -Q -x missing --wrap=true; echo $?'
differs 'gpu type' 'sbatch -Q --gres=gpu:a100:1 --wrap=true; echo $?'
try 'printf "\357\273\277#!/bin/sh\n" | sbatch 2> /dev/null'
try '(echo "#!/bin/sh"; seq -f "# %060g" 32000; echo echo last) | sbatch -QW -o large; cat large'
finish

# The number of an item selects only that item. In Slurm, the last item has the number of the array, and scancel ignores the others.
array=$(submit -a 1-3 -o item-%j --wrap='echo $SLURM_JOB_ID > number-$SLURM_ARRAY_TASK_ID; echo $SLURM_ARRAY_TASK_ID; until [ -e end-$SLURM_ARRAY_TASK_ID ]; do sleep 0.1; done')
await 'test -s number-1 -a -s number-2 -a -s number-3'
read -r first < number-1; read -r second < number-2
try 'echo $(sort -u number-? | grep -cx "[0-9]*") numbers; squeue -h -j $first -o "%K %T"; squeue -h -j $second -o %A | cmp - number-2'
try 'scontrol show job $second | grep -Eo "ArrayTaskId=\S*"; squeue -h -r -t R,S,CG,RS,SI,SO,ST -o %K | sort; squeue -h -t PD,CF,RF,RH,RQ,SE,RD,RV; sinfo -h -t maint,resv -N'
sbatch -Q -d "afterok:$second" --wrap='touch after-number'; sbatch -Q -d "afterok:${array}_2" --wrap='touch after-index'
try 'scancel ${array}_1; touch end-2; await "test -e after-number -a -e after-index"; cat item-$second; touch end-3; finish'
recorded "$array" 3
try 'sacct -nXP -j $first,$second -o State | cut -c1-9 | sort; sacct -nXP -j $second -o JobIDRaw | cmp - number-2'
