// Package termination tells how a task has ended. Agents and executors put that into the labels of a terminal status, and
// schedulers read it with Of:
//
//	switch end := termination.Of(status); end.GetCause() {
//	case termination.Exited:
//		fmt.Println("exit status", end.GetExitStatus())
//	case termination.ImageUnavailable:
//		// Try another agent.
//	}
//
// The message of a status is only for people. It can contain output of the task, which has no effect on the labels.
package termination

import (
	"errors"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Labels of a terminal status. A status has none if its state and its reason are all that is known.
const (
	CauseLabel      = "troupe.cause"
	ExitStatusLabel = "troupe.exit_status"
	SignalLabel     = "troupe.signal"
)

// Causes of the end of a task that has started.
const (
	Exited   = "exited"
	Signaled = "signaled"
	// StatusLost means that the command has left no exit status, as after a reboot of its host.
	StatusLost  = "status_lost"
	Unhealthy   = "unhealthy"
	MemoryLimit = "memory_limit"
	DiskLimit   = "disk_limit"
	TimeLimit   = "time_limit"
	// HostMemory means that the kernel has killed the task because its host ran out of memory.
	HostMemory = "host_memory"
	// OtherLimit means that an isolator has stopped the container for another reason than those above.
	OtherLimit = "limit"
	// NetworkOwnerEnded means that the task has used the network namespace of another one, which has ended.
	NetworkOwnerEnded = "network_owner_ended"
	// Stopped means that the cluster has killed the task. Only the batch queue records this cause.
	Stopped = "stopped"
	// SchedulerFailure means that the scheduler in a task has reported a failed attempt. The task is still running. Only Marathon
	// records this cause.
	SchedulerFailure = "scheduler_failure"
)

// Causes of a failed launch.
const (
	ImageUnavailable  = "image_unavailable"
	NoSpaceForImage   = "no_space_for_image"
	SecretUnavailable = "secret_unavailable"
	PortRefused       = "port_refused"
	UnknownUser       = "unknown_user"
	// UnsuitableHost means that the host can't run tasks on its file system for the task's user.
	UnsuitableHost = "unsuitable_host"
	// LaunchFailed stands for all other causes.
	LaunchFailed = "launch_failed"
)

// Of returns how the task of a status has ended; nil if it hasn't, or the cause is unknown.
func Of(status *mesos.TaskStatus) *Termination {
	if status == nil || status.State != nil && !status.GetState().IsTerminal() {
		return nil
	}
	if labeled := fromLabels(status.GetLabels()); labeled != nil {
		return labeled
	}
	return ofUnlabeled(status)
}

func fromLabels(labels *mesos.Labels) *Termination {
	t := &Termination{}
	for _, label := range labels.GetLabels() {
		switch label.GetKey() {
		case CauseLabel:
			t.Cause = label.GetValue()
		case ExitStatusLabel:
			if number, err := strconv.ParseUint(label.GetValue(), 10, 8); err == nil {
				t.ExitStatus = new(int32(number))
			}
		case SignalLabel:
			if number, err := strconv.ParseUint(label.GetValue(), 10, 7); err == nil {
				t.Signal = int32(number)
			}
		}
	}
	if t.Cause == "" {
		return nil
	}
	return t
}

// Labels returns the labels of a status; nil if there is no cause.
func (x *Termination) Labels() *mesos.Labels {
	if x.GetCause() == "" {
		return nil
	}
	labels := []*mesos.Label{{Key: new(CauseLabel), Value: new(x.Cause)}}
	if x.ExitStatus != nil {
		labels = append(labels, &mesos.Label{Key: new(ExitStatusLabel), Value: new(strconv.Itoa(int(*x.ExitStatus)))})
	}
	if x.Signal != 0 {
		labels = append(labels, &mesos.Label{Key: new(SignalLabel), Value: new(strconv.Itoa(int(x.Signal)))})
	}
	return &mesos.Labels{Labels: labels}
}

// OfWaitStatus interprets the result of wait(2) on Linux, or -1 for an unknown one.
func OfWaitStatus(status int32) *Termination {
	switch signal := status & 0x7f; {
	case status == -1:
		return &Termination{Cause: StatusLost}
	case signal != 0:
		return &Termination{Cause: Signaled, Signal: signal}
	}
	return &Termination{Cause: Exited, ExitStatus: new(status >> 8 & 0xff)}
}

// CauseOfReason returns the cause that the reason of a status implies; empty if it implies none.
func CauseOfReason(reason mesos.TaskStatus_Reason) string {
	switch reason {
	case mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED:
		return LaunchFailed
	case mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY:
		return MemoryLimit
	case mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK:
		return DiskLimit
	case mesos.TaskStatus_REASON_CONTAINER_LIMITATION:
		return OtherLimit
	case mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED:
		return TimeLimit
	}
	return ""
}

// ShellStatus returns the exit status, or 128 plus the number of the signal as in shells. ok is false if there is neither.
func (x *Termination) ShellStatus() (status int, ok bool) {
	if x.GetSignal() != 0 {
		return 128 + int(x.Signal), true
	}
	return int(x.GetExitStatus()), x != nil && x.ExitStatus != nil
}

// LacksImage reports whether the agent couldn't provide the task's image.
func (x *Termination) LacksImage() bool {
	return x.GetCause() == ImageUnavailable || x.GetCause() == NoSpaceForImage
}

// NeverStarted reports whether the launch has failed, so that the task has no output.
func (x *Termination) NeverStarted() bool {
	switch x.GetCause() {
	case ImageUnavailable, NoSpaceForImage, SecretUnavailable, PortRefused, UnknownUser, UnsuitableHost, LaunchFailed:
		return true
	}
	return false
}

// Result describes the exit status or the signal in the words of Mesos (src/common/status_utils.hpp), which frameworks display
// and parse.
func (x *Termination) Result() string {
	switch {
	case x.GetSignal() != 0:
		return "terminated with signal " + signalName(x.Signal)
	case x != nil && x.ExitStatus != nil:
		return "exited with status " + strconv.Itoa(int(*x.ExitStatus))
	}
	return "terminated with unknown status"
}

// CoreDumped follows the Result in the message of a command that has dumped core.
const CoreDumped = " (core dumped)"

// Summary returns the replacement for the message of a status in trouble.Trouble.Quote, such as ": Command exited with status 3". The
// result consists only of fixed phrases, so it never contains output of the task. The message only selects the phrase.
func (x *Termination) Summary(message string) (summary string) {
	if _, ran := x.ShellStatus(); ran {
		for _, subject := range []string{"Command ", "Container "} {
			for _, phrase := range []string{subject + x.Result(), subject + x.Result() + CoreDumped} {
				if strings.HasPrefix(message, phrase) {
					summary = ": " + phrase
				}
			}
		}
	}
	switch {
	case x.GetCause() == Unhealthy:
		summary += ", because its health checks failed"
	case x.GetCause() == MemoryLimit:
		summary += ", because it exceeded its memory limit"
	case x.GetCause() == HostMemory:
		summary += ", because its host ran out of memory"
	case x.LacksImage():
		summary += ", because its image can't be pulled"
	case x.NeverStarted():
		summary += ", because its container can't be started"
	}
	return summary
}

// signalNames are the names returned by strsignal(3) in glibc, from signal 1.
var signalNames = [...]string{
	"Hangup", "Interrupt", "Quit", "Illegal instruction", "Trace/breakpoint trap", "Aborted",
	"Bus error", "Floating point exception", "Killed", "User defined signal 1", "Segmentation fault", "User defined signal 2",
	"Broken pipe", "Alarm clock", "Terminated", "Stack fault", "Child exited", "Continued",
	"Stopped (signal)", "Stopped", "Stopped (tty input)", "Stopped (tty output)", "Urgent I/O condition", "CPU time limit exceeded",
	"File size limit exceeded", "Virtual timer expired", "Profiling timer expired", "Window changed", "I/O possible", "Power failure",
	"Bad system call",
}

// The values of SIGRTMIN and SIGRTMAX in glibc.
const firstRealTime, lastSignal = 34, 64

func signalName(signal int32) string {
	switch number := int(signal); {
	case number >= 1 && number <= len(signalNames):
		return signalNames[number-1]
	case number >= firstRealTime && number <= lastSignal:
		return "Real-time signal " + strconv.Itoa(number-firstRealTime)
	default:
		return "Unknown signal " + strconv.Itoa(number)
	}
}

// causedError is the error of a launch with its cause.
type causedError struct {
	error
	cause string
}

func (e causedError) Unwrap() error { return e.error }

// WithCause marks the error of a launch with a cause, and keeps its text. It returns nil for nil.
func WithCause(cause string, err error) error {
	if err == nil {
		return nil
	}
	return causedError{err, cause}
}

// CauseOfError returns the outermost cause that WithCause has given to an error; empty if there is none.
func CauseOfError(err error) string {
	caused, _ := errors.AsType[causedError](err)
	return caused.cause
}
