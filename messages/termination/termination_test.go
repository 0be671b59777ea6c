package termination

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func failed(message string) *mesos.TaskStatus {
	return &mesos.TaskStatus{State: mesos.TaskState_TASK_FAILED.Enum(), Message: &message}
}

// Labels and the message of an earlier agent give the same result, and labels take precedence over any message.
func TestEveryWaitStatus(t *testing.T) {
	statuses := []int32{-1}
	for n := range int32(256) {
		if statuses = append(statuses, n<<8); n >= 1 && n <= lastSignal {
			statuses = append(statuses, n, n|0x80)
		}
	}
	for _, waitStatus := range statuses {
		want := OfWaitStatus(waitStatus)
		labeled := failed("Failed to launch container: image 'a'")
		labeled.Labels = want.Labels()
		for _, status := range []*mesos.TaskStatus{labeled, failed("Command " + want.Result())} {
			if got := Of(status); !proto.Equal(got, want) {
				t.Errorf("%v: got %v, want %v", status, got, want)
			}
		}
	}
}

func TestUnlabeledStatuses(t *testing.T) {
	const launch, output = "Failed to launch container: ", "Failed to launch container: image 'a' No such user Memory limit exceeded signal Power failure"
	for _, test := range []struct {
		message, cause string
		shellStatus    int
		summary        string
	}{
		{"Container exited with status 3", Exited, 3, ": Container exited with status 3"},
		{"Container exited with status 3: " + output, Exited, 3, ": Container exited with status 3"},
		{"rank 0: Reconciliation: Latest task state: Command exited with status 3", Exited, 3, ""},
		{"Unreachable agent re-reregistered: Command terminated with signal power failure", Signaled, 158, ""},
		{"Command terminated with signal signal 40", Signaled, 168, ""},
		{"Command terminated with signal Aborted (core dumped): " + output, Signaled, 134, ": Command terminated with signal Aborted (core dumped)"},
		{"Command terminated with signal Terminated, since its health checks failed: " + output, Unhealthy, 143,
			": Command terminated with signal Terminated, because its health checks failed"},
		{"Task was killed since health check failed. Reason: " + output, Unhealthy, 0, ", because its health checks failed"},
		{"Memory limit exceeded: Requested: 64MB", MemoryLimit, 0, ", because it exceeded its memory limit"},
		{"Command exited with status 137: Memory limit exceeded", MemoryLimit, 137, ": Command exited with status 137, because it exceeded its memory limit"},
		{"The instance whose network the container uses has ended", NetworkOwnerEnded, 0, ""},
		{launch + "failed to pull image 'a': not found", ImageUnavailable, 0, ", because its image can't be pulled"},
		{launch + "pull image 'a': write: no space left on device", NoSpaceForImage, 0, ", because its image can't be pulled"},
		{launch + "the secret 'a': not found", SecretUnavailable, 0, ", because its container can't be started"},
		{launch + "port 80/tcp can't be published on this host: in use", PortRefused, 0, ", because its container can't be started"},
		{launch + "No such user 'a' on this host", UnknownUser, 0, ", because its container can't be started"},
		{launch + "no such file, since its health checks failed: " + output, LaunchFailed, 0, ", because its container can't be started"},
		{"Task refused, because " + unsuitableHost + "upgrade it", UnsuitableHost, 0, ", because its container can't be started"},
		{"Invalid name " + output, "", 0, ""},
	} {
		got := Of(failed(test.message))
		if status, _ := got.ShellStatus(); got.GetCause() != test.cause || status != test.shellStatus || got.Summary(test.message) != test.summary {
			t.Errorf("%q: got %v with the summary %q", test.message, got, got.Summary(test.message))
		}
	}
}

// The message of a running task is the output of its health check.
func TestRunningTaskHasNoTermination(t *testing.T) {
	if got := Of(&mesos.TaskStatus{State: mesos.TaskState_TASK_RUNNING.Enum(), Message: new("Command exited with status 1")}); got != nil {
		t.Errorf("got %v", got)
	}
}

func TestCauseOfError(t *testing.T) {
	err := fmt.Errorf("prepare: %w", WithCause(ImageUnavailable, fs.ErrNotExist))
	if CauseOfError(err) != ImageUnavailable || !errors.Is(err, fs.ErrNotExist) || err.Error() != "prepare: file does not exist" {
		t.Errorf("%q has the cause %q", err, CauseOfError(err))
	}
	if WithCause(ImageUnavailable, nil) != nil || CauseOfError(fs.ErrNotExist) != "" {
		t.Error("a cause appears without an error that has one")
	}
}
