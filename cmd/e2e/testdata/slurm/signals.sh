# Signals for steps and for the script, and interrupted commands.
cat > listen <<'END'
#!/bin/bash
for name in USR1 USR2 HUP; do trap "echo $1 $SLURM_PROCID $name >> log" $name; done
if [ $1 = script ]; then srun ./listen task & echo $! > srun.pid; fi
echo $1 $SLURM_PROCID began >> log
while :; do
	sleep 0.1 & wait $!
	if [ $1 = script ] && rm forward; then kill -USR2 $(cat srun.pid); fi
done 2> /dev/null
END
chmod +x listen
lines() { await "[ \$(wc -l < log) -ge $1 ]"; sort log; : > log; }
try 'sbatch -N2 listen script; lines 3'
try 'scancel 1 --signal SIGUSR1 && lines 2'
try 'scancel --batch -s 1 1 && lines 1'
try 'touch forward; lines 2'
try 'srun --jobid=1 --overlap -N1 -n1 printenv SLURM_JOB_ID'
try 'SCANCEL_STATE=PENDING scancel --me; SQUEUE_STATES=PENDING squeue -h'
try 'squeue -h -o %T; scancel --me; finish; cat log'
try 'submit --wrap="trap : USR1; ./listen child & wait; wait"; lines 1; scancel -f -s USR1 2 && lines 1; scancel 2'

srun -Q ./listen task 2> /dev/null &
try 'lines 1; kill $!; wait $! || echo failed; finish'
srun -Q ./listen task 2> /dev/null &
try 'lines 1; scancel 4; wait $! || echo failed; finish; squeue -h -t all -j 4 -o %T'
