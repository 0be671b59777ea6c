package termination

import (
	"cmp"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
)

// This is the only file that interprets the messages of statuses. Mesos and Troupe up to version 0.2.0 set no labels, and their
// frameworks have stored only the message. The texts here are those of these releases, so they never change.
//
// Only the beginning of a message counts. Output of a task can follow it.

// Stored returns the termination in a framework's record. If an earlier version has written the record, it is derived from the
// message there.
func Stored(stored *Termination, message string) *Termination {
	if stored != nil {
		return stored
	}
	return parse(message)
}

func ofUnlabeled(status *mesos.TaskStatus) *Termination {
	t, implied := parse(status.GetMessage()), CauseOfReason(status.GetReason())
	switch {
	case implied == "", t.NeverStarted(), t.GetCause() == NetworkOwnerEnded, t.GetCause() == Unhealthy:
		return t
	case t == nil:
		return &Termination{Cause: implied}
	}
	t.Cause = implied
	return t
}

// relayed matches what masters and the batch queue put before the message of an agent.
var relayed = pattern.Of(`^(?:rank \d+: )?(?:(?:Reconciliation: Latest task state|Unknown agent reregistered|Unreachable agent re-reregistered): )?`)

// result matches the end of a command. Its groups are the exit status, the name of the signal, and the rest.
var result = pattern.Of(`(?s)^(?:Command|Container) (?:exited with status (\d{1,3})\b|terminated with unknown status|terminated with signal ([^:,;\n]+))(.*)`)

const (
	failedChecks   = ", since its health checks failed"
	unsuitableHost = "the host can't run this task on its file system: "
)

func parse(message string) *Termination {
	message = message[len(relayed().FindString(message)):]
	if reason, failed := strings.CutPrefix(message, "Failed to launch container"); failed {
		return &Termination{Cause: launchCause(reason)}
	}
	if parts := result().FindStringSubmatch(message); parts != nil {
		t := &Termination{Cause: StatusLost}
		if status, err := strconv.Atoi(parts[1]); err == nil {
			t.Cause, t.ExitStatus = Exited, new(int32(status))
		} else if parts[2] != "" {
			t.Cause, t.Signal = Signaled, signalNumber(strings.TrimSpace(strings.TrimSuffix(parts[2], CoreDumped)))
		}
		t.Cause = cmp.Or(causeOfStop(strings.TrimPrefix(parts[3], ": ")), t.Cause)
		return t
	}
	if cause := causeOfStop(message); cause != "" {
		return &Termination{Cause: cause}
	}
	return nil
}

// beginnings contains the causes that messages name at their start, or after the result of the command.
var beginnings = []struct{ text, cause string }{
	{failedChecks, Unhealthy},
	{"Task was killed since health check failed", Unhealthy},
	{"Memory limit exceeded", MemoryLimit},
	{"The instance whose network the container uses has ended", NetworkOwnerEnded},
	{"Task refused, because " + unsuitableHost, UnsuitableHost},
	{"stopped for a service, by a drain, by an operator, or by a host without a master", Stopped},
}

func causeOfStop(message string) string {
	for _, beginning := range beginnings {
		if strings.HasPrefix(message, beginning.text) {
			return beginning.cause
		}
	}
	return ""
}

// launchCause finds the cause in the error of a failed launch. The task has never run, so the error contains none of its output. The
// output of a failed check of another task in the group can follow, and is ignored.
func launchCause(reason string) string {
	reason, _, _ = strings.Cut(reason, failedChecks)
	switch has := func(phrase string) bool { return strings.Contains(reason, phrase) }; {
	case has("image '") && has("no space left on device"):
		return NoSpaceForImage
	case has("image '"):
		return ImageUnavailable
	case has(unsuitableHost):
		return UnsuitableHost
	case has("can't be published on this host"):
		return PortRefused
	case has("The instance whose network the container uses has ended"):
		return NetworkOwnerEnded
	case has("No such user"):
		return UnknownUser
	case has("secret"):
		return SecretUnavailable
	}
	return LaunchFailed
}

// signalNumber returns the signal with a name of glibc or of Go; 0 if there is none.
func signalNumber(name string) int32 {
	for signal := int32(1); signal <= lastSignal; signal++ {
		if strings.EqualFold(name, signalName(signal)) || int(signal) > len(signalNames) && strings.EqualFold(name, "signal "+strconv.Itoa(int(signal))) {
			return signal
		}
	}
	return 0
}
