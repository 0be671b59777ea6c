package slurm

import (
	"fmt"
	"os/exec"

	pb "github.com/troupe-project/troupe/messages/batch"
)

// ownerVariable marks the processes that an srun has started on its own host: tasks, and the sessions of tasks on other hosts.
const ownerVariable = "TROUPE_BATCH_SRUN"

// watchdogScript kills the processes with the variable in $1 if its input ends without a line. Agents stop the commands of killed sessions.
const watchdogScript = pb.MarkedFunction + `trap '' HUP INT QUIT TERM USR1 USR2; read line && exit
while pids=$(marked "$1"); [ "$pids" ]; do kill -s KILL $pids; command -p sleep 0.1; done`

// startWatchdog starts a process that kills the tasks of a step if srun dies before it calls stop. The process keeps the step's CPUs
// locked until then, so that the next step doesn't run next to these tasks.
func (l *layout) startWatchdog(owner string) (stop func(), err error) {
	process := exec.Command("/bin/sh", "-c", watchdogScript, "srun-watchdog", ownerVariable+"="+owner)
	process.Env, process.ExtraFiles = []string{}, l.locks // Without variables, it outlives an enclosing step.
	input, err := process.StdinPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start the watchdog of the step: %w", err)
	}
	return func() {
		fmt.Fprintln(input)
		_ = process.Wait() // The tasks have ended, so a killed watchdog doesn't matter.
	}, nil
}
