package freeze

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Each cgroup and process is appended to the record before it is paused. The watchdog is a process of the same program, which
// resumes everything in the record when the limit is reached, and when its standard input ends because the agent has exited.

// The lines of a record.
const (
	cgroupLine  = "cgroup %q\n"
	processLine = "process %d %d\n" // ID and start time
)

// thaw resumes everything in a record, in reverse order. It can be repeated.
func thaw(record *os.File) error {
	content, err := io.ReadAll(io.NewSectionReader(record, 0, math.MaxInt64))
	for _, line := range slices.Backward(strings.SplitAfter(string(content), "\n")) {
		var group string
		var pid int
		var start uint64
		if _, mismatch := fmt.Sscanf(line, cgroupLine, &group); mismatch == nil {
			err = errors.Join(err, cgroup(group).set(false))
		} else if _, mismatch := fmt.Sscanf(line, processLine, &pid, &start); mismatch == nil {
			err = errors.Join(err, send(pid, start, syscall.SIGCONT))
		}
	}
	if err != nil {
		return fmt.Errorf("resume the paused tasks: %w", err)
	}
	return nil
}

// limitVariable contains the limit, and makes the program run as a watchdog.
const limitVariable = "TROUPE_PAUSE_LIMIT"

func init() {
	if limit, err := time.ParseDuration(os.Getenv(limitVariable)); err == nil {
		watch(os.NewFile(3, "record"), limit)
		os.Exit(0)
	}
}

// watch is the main function of the watchdog. It writes a byte when it is ready, and starts its timer when it reads one.
func watch(record *os.File, limit time.Duration) {
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE)
	os.Stdout.Write([]byte{0})
	os.Stdin.Read(make([]byte, 1))
	time.AfterFunc(limit, func() { thaw(record) })
	io.Copy(io.Discard, os.Stdin)
	thaw(record) // The next agent reports errors, when it calls Recover.
}

type watchdog struct {
	command *exec.Cmd
	input   io.Writer
}

func startWatchdog(record *os.File, limit time.Duration, place func(pid int) error) (*watchdog, error) {
	command := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{"troupe-pause-watchdog"}, Env: []string{limitVariable + "=" + limit.String()}, Dir: "/",
		ExtraFiles: []*os.File{record}, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	input, errInput := command.StdinPipe()
	output, errOutput := command.StdoutPipe()
	if err := errors.Join(errInput, errOutput); err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	w := &watchdog{command, input}
	_, err := output.Read(make([]byte, 1))
	if err == nil && place != nil {
		err = place(command.Process.Pid)
	}
	if err != nil {
		w.stop()
		return nil, err
	}
	return w, nil
}

func (w *watchdog) arm() error {
	_, err := w.input.Write([]byte{0})
	return err
}

// stop ends the watchdog, so that it can't disturb the next pause.
func (w *watchdog) stop() {
	w.command.Process.Kill()
	w.command.Wait()
}
