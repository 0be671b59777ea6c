package tasks

import (
	"strconv"
	"strings"
)

// Tasks run on Linux. Package syscall can't interpret their signals, because it describes the system of this client.

// shellStatus converts a wait status like a shell: the exit status, or 128 plus the number of the signal.
func shellStatus(status int32) int {
	if signal := int(status & 0x7f); signal != 0 {
		return 128 + signal
	}
	return int(status >> 8 & 0xff)
}

// signalDescriptions contains the descriptions of the signals from 1.
var signalDescriptions = [...]string{
	"hangup", "interrupt", "quit", "illegal instruction", "trace/breakpoint trap", "aborted",
	"bus error", "floating point exception", "killed", "user defined signal 1", "segmentation fault", "user defined signal 2",
	"broken pipe", "alarm clock", "terminated", "stack fault", "child exited", "continued",
	"stopped (signal)", "stopped", "stopped (tty input)", "stopped (tty output)", "urgent I/O condition", "CPU time limit exceeded",
	"file size limit exceeded", "virtual timer expired", "profiling timer expired", "window changed", "I/O possible", "power failure",
	"bad system call",
}

// linuxSignal returns the number of the signal with this description.
func linuxSignal(description string) (signal int, known bool) {
	for i, one := range signalDescriptions {
		if strings.EqualFold(one, description) {
			return i + 1, true
		}
	}
	number, found := strings.CutPrefix(strings.ToLower(description), "signal ")
	signal, err := strconv.Atoi(number)
	return signal, found && err == nil && signal > len(signalDescriptions) && signal <= 64
}
