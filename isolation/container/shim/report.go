package shim

import (
	"errors"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// A report consists of one of these letters, a text and a NUL byte.
const (
	reportStarted = 'S'
	reportFailed  = 'F'
	// The program can't be executed.
	reportMissing     = 'M'
	reportNotExecuted = 'X'
)

// ready is sent by a shim that can run another container.
const ready = 'R'

// ErrNoReport means that the shim exited before it reported the result of the launch.
var ErrNoReport = errors.New("the container's shim exited without a report")

// NotExecuted is the error for a program that can't be executed.
type NotExecuted struct {
	Reason string
	// Missing means that the program doesn't exist.
	Missing bool
}

func (e *NotExecuted) Error() string { return e.Reason }

// ExitStatus returns the exit status that a shell would return in this case.
func (e *NotExecuted) ExitStatus() int {
	if e.Missing {
		return 127
	}
	return 126
}

// notExecuted returns the error for a failed exec or chdir to the working directory.
func (s *Spec) notExecuted(err error) error {
	return &NotExecuted{Reason: "failed to execute '" + s.Path + "' in '" + s.WorkingDirectory + "': " + err.Error(), Missing: err == syscall.ENOENT}
}

func started(state State) []byte { return append(append([]byte{reportStarted}, state.Encode()...), 0) }

func failed(err error) []byte {
	letter := byte(reportFailed)
	if program, ok := err.(*NotExecuted); ok {
		letter = reportNotExecuted
		if program.Missing {
			letter = reportMissing
		}
	}
	return append(append([]byte{letter}, err.Error()...), 0)
}

// ParseReport parses the report of a shim. If the launch failed, it returns the error of the shim. The NUL byte is
// optional.
func ParseReport(report []byte) (State, error) {
	if end := len(report) - 1; end >= 0 && report[end] == 0 {
		report = report[:end]
	}
	if len(report) == 0 {
		return State{}, ErrNoReport
	}
	switch letter, text := report[0], report[1:]; letter {
	case reportStarted:
		return ParseState(text)
	case reportFailed:
		return State{}, errors.New(string(text))
	case reportMissing, reportNotExecuted:
		return State{}, &NotExecuted{Reason: string(text), Missing: letter == reportMissing}
	}
	return State{}, ErrNoReport
}

// Files in the container's runtime directory
const (
	StateFile = "state"
	ExitFile  = "exit"
)

// ErrMalformedState means that a `state` or `exit` file has invalid content.
var ErrMalformedState = errors.New("malformed container state")

// State identifies the container's processes permanently. Start times are in clock ticks since boot.
type State struct {
	BootID     string
	ShimPID    int
	ShimStart  uint64
	FirstPID   int
	FirstStart uint64
}

// Encode returns the content of the file `state`.
func (s State) Encode() []byte {
	return []byte("boot " + s.BootID + "\n" +
		"shim " + plain.Int(s.ShimPID) + " " + plain.Uint(s.ShimStart) + "\n" +
		"first " + plain.Int(s.FirstPID) + " " + plain.Uint(s.FirstStart) + "\n")
}

// ParseState parses the content of the file `state`.
func ParseState(content []byte) (State, error) {
	fields := plain.Fields(string(content))
	if len(fields) != 8 || fields[0] != "boot" || fields[2] != "shim" || fields[5] != "first" {
		return State{}, ErrMalformedState
	}
	var numbers [4]int64
	for i, field := range []int{3, 4, 6, 7} {
		var err error
		if numbers[i], err = plain.ParseInt(fields[field]); err != nil {
			return State{}, ErrMalformedState
		}
	}
	state := State{BootID: fields[1], ShimPID: int(numbers[0]), ShimStart: uint64(numbers[1]),
		FirstPID: int(numbers[2]), FirstStart: uint64(numbers[3])}
	// Reject 0 and negative numbers, which stand for process groups in kill(2).
	if state.ShimPID <= 1 || state.FirstPID <= 1 {
		return State{}, ErrMalformedState
	}
	return state, nil
}

// ParseExit parses the file `exit`. It contains the raw wait status of the first process, or only blanks while the
// process is running.
func ParseExit(content []byte) (int32, error) {
	fields := plain.Fields(string(content))
	if len(fields) != 1 {
		return 0, ErrMalformedState
	}
	status, err := plain.ParseInt(fields[0])
	if err != nil || status != int64(int32(status)) {
		return 0, ErrMalformedState
	}
	return int32(status), nil
}
