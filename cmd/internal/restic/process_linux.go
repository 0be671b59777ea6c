package restic

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// endWithParent interrupts restic if this process is killed. Its own process group includes all its threads, and ssh.
func endWithParent(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
}

const niceness = 10

// lowerPriority makes restic yield the processor and the disk to tasks, and be killed first if memory runs out. A backup is
// still worth having if this fails.
func lowerPriority(pid int) {
	_ = syscall.Setpriority(syscall.PRIO_PGRP, pid, niceness)
	_ = os.WriteFile("/proc/"+strconv.Itoa(pid)+"/oom_score_adj", []byte("1000"), 0)
}
