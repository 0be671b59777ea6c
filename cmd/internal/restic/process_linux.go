package restic

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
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

// killGroup kills restic and the programs that it has started.
func killGroup(process *os.Process) { _ = syscall.Kill(-process.Pid, syscall.SIGKILL) }

// clockTick is the unit of the times in /proc.
const clockTick = 10 * time.Millisecond

// workOf returns the work of a process and its descendants, such as ssh.
func workOf(pid int) (total work, err error) {
	folder := "/proc/" + strconv.Itoa(pid)
	transfers, err := os.ReadFile(folder + "/io")
	if err != nil {
		return total, err
	}
	var read, written int64
	if _, err := fmt.Sscanf(string(transfers), "rchar: %d\nwchar: %d", &read, &written); err != nil {
		return total, err
	}
	total.bytes = read + written
	status, err := os.ReadFile(folder + "/stat")
	if err != nil {
		return total, err
	}
	// These are the fields utime, stime, cutime and cstime. The name before them can contain spaces.
	fields := strings.Fields(string(status[strings.LastIndexByte(string(status), ')')+1:]))
	for i := 11; i < min(15, len(fields)); i++ {
		ticks, _ := strconv.Atoi(fields[i])
		total.processor += time.Duration(ticks) * clockTick
	}
	threads, _ := filepath.Glob(folder + "/task/*/children")
	for _, thread := range threads {
		children, _ := os.ReadFile(thread)
		for child := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(child)
			own, _ := workOf(pid) // The work of a child that has exited is added to its parent's.
			total.bytes, total.processor = total.bytes+own.bytes, total.processor+own.processor
		}
	}
	return total, nil
}
