# Time limits with their warnings. The shortest limit is a minute.
printf '#!/bin/bash\ntrap "echo warned" USR1\nwhile :; do sleep 1 & wait; done 2> /dev/null' > listen; chmod +x listen
try 'submit -t 1 --signal=B:USR1@20 listen; submit -t 1 -N2 --signal=10@20 --wrap="srun listen"'
printf '#!/bin/sh\ntrap "exit 0" TERM\nsleep 1000 & wait' > graceful; chmod +x graceful
try 'submit --wrap="srun -t 1 graceful; echo \$? > step-status"'
try 'srun -Q -t 1 sleep 1000 2> /dev/null || echo failed'
recorded 1,2,3,4 4
try 'grep warned slurm-[12].out; grep -qi "time limit" slurm-3.out; echo $?; sacct -X -o JobID,State,ExitCode'
differs graceful 'cat step-status'

# A reader that pauses has no limit. The outputs fit into the buffers of the client, of the server, and of neither.
for lines in 15000 300000 5000000; do
	(srun -Q sh -c "seq $lines; exit 3" 2> /dev/null; echo $? > status-$lines) | (sleep 70; wc -l > count-$lines) &
done
try 'wait; grep . status-*'
differs paused 'for lines in 15000 300000 5000000; do grep -cx $lines count-$lines; done'
