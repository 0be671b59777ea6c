# Scripts, their variables and files, dependencies, and results.
cat > job <<'END'
#!/bin/sh
#SBATCH -J "two words" --time=1:30 # comment
#SBATCH --output=ignored -e %x-%04j.err
#SBATCH -N2 --tasks-per-node 2 -c2 --mem=100
env > job.env
echo "$# $1"; echo problem >&2
test "$SLURM_SUBMIT_DIR" = "$PWD" && scontrol show hostnames | sort
#SBATCH --unknown
exit 3
END
try 'sbatch --wait -o %j.out job "a b" -x'
try 'cat 1.out "two words-0001.err"; variables job.env'
differs nodelist 'sed -n "s/^SLURM_JOB_NODELIST=//p" job.env | sed s/host2,host1/host1,host2/'
differs account 'grep JOB_ACCOUNT job.env'
differs restarts 'grep RESTART_COUNT job.env'

mkdir sub; echo old | tee appended > truncated
try 'printf "#!/bin/sh\nenv" | sbatch -J input'
try 'A=1 B=2 SBATCH_JOB_NAME=named submit --export=ALL,B=3 -D sub --wrap="echo \$A \$B \${PWD##*/}"'
try 'submit -d afternotok:1 -o appended --open-mode=append --wrap="echo new"'
try 'submit --depend=afterok:4,afterany:1 -o truncated --wrap="cat appended"'
try 'sbatch -Q --wrap="kill -USR1 \$\$"'
try 'A=1 B=2 submit --export=A --wrap="echo \$A,\$B"'
finish
try 'variables slurm-2.out; cat sub/slurm-3.out truncated slurm-7.out'
try 'submit -a 2-6:2 -o %A-%a --wrap="env; exit \$((SLURM_ARRAY_TASK_ID % 4))"'
recorded 1,2,3,4,5,6,7,8 10
try 'variables 8-4 | grep ARRAY'
differs item 'grep ^SLURM_JOB_ID 8-6'
try 'sacct -X -o JobID,JobName,Partition,AllocCPUS,State,ExitCode,NNodes,User,Timelimit,MaxRSS'
try 'sacct -X --noheader --format=jobid,state%20 --job 1,2'
try 'sacct -XP -j 1 -o JobIdRaw,ReqMem,NCPUS,Cluster; sacct -Xpb -j 8_4'
try 'sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime now-2days --endtime now --name named'
try 'sacct -nX -S now-1hour -E now+1hour -s F -o jobid'
try 'scontrol show jobid -dd 1 | grep -Eo "\b(JobState|Reason|ExitCode|TimeLimit|NumNodes|NumCPUs|Restarts|MinMemoryNode)=\S*"'
differs step 'sacct -n -j 1.batch -o JobID'
differs steps 'sacct -n -j 2 -o JobID'

for wrong in 'sbatch --unknown job' 'sbatch missing' 'echo true | sbatch' 'sbatch -c5 job' \
	'sbatch --wrap=true job' 'squeue --unknown' 'squeue -j 999' 'sacct -o unknown' 'scontrol show job 999' scancel 'scancel 999' 'scancel 1' 'scancel -s USR1 1'; do
	try "$wrong 2> /dev/null"
done
differs dependency 'sbatch -Q -d afterok:999 --wrap=true; echo $?'

# The script gets its output file itself, so opening /dev/stderr empties it.
sbatch -Q -o reopened --wrap='echo lost; echo first > /dev/stderr; echo second; echo third >> /dev/stderr'
sbatch -Q -o quoted --export="ALL,A=\"1,2\",B='3,C=4',D=5" --wrap='echo $A $B $C $D'
finish
try 'cat reopened quoted'

try 'env -u TMPDIR sbatch -QW -o temporary --wrap="echo \$TMPDIR"; cat temporary'

# A job keeps the directory that a link named at its submission, and ".." leads to the real parent.
mkdir -p real/first real/second; ln -s real/first link
try '(cd link; sbatch -QW --wrap="ln -sfn real/second ../../link"; sbatch -QW -o ../job --wrap="echo \${SLURM_SUBMIT_DIR##*/}"; ln -sfn real/first ../../link)'
try '(cd link; srun -Q -o ../step -D .. sh -c "basename \$(pwd -P); echo task > task"); grep . real/job real/step real/task'
printf '#!/bin/sh\necho inner' > real/job
try 'srun -Q -D real -o shared echo a; SLURM_OPEN_MODE=a srun -Q -o shared echo b; srun -Q -D real -o own-%t echo c; sbatch -QW -D real -o out job; cat shared real/own-0 real/out'

# A backslash turns off the placeholders, and `none` is no file.
mkdir names; printf '#!/bin/sh\n#SLURM -J older\necho $SLURM_JOB_NAME; echo problem >&2' > older
try '(cd names; sbatch -QW -o "a\\%j" -e none ../older 2> /dev/null; sbatch -QW -o %s --wrap="echo script"; srun -Q -o "b\\%t" echo step; grep . *)'
try 'sbatch -QW -o missing/file --wrap=true 2> /dev/null'
