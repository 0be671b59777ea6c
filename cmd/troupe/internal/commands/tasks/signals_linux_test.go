package tasks

import (
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/execution"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestSignalsAreThoseOfLinux(t *testing.T) {
	const coreDumped = 0x80
	for number := 1; number <= 64; number++ {
		description := syscall.Signal(number).String()
		if got, known := execution.ExitStatusOf(&mesos.TaskStatus{Message: new("Command terminated with signal " + description)}); !known || got != 128+number {
			t.Errorf("%q results in status %d (%v), want %d", description, got, known, 128+number)
		}
		if got := shellStatus(int32(number | coreDumped)); got != 128+number {
			t.Errorf("signal %d results in status %d", number, got)
		}
	}
	for code := range 256 {
		if status := int32(code << 8); shellStatus(status) != syscall.WaitStatus(status).ExitStatus() {
			t.Errorf("exit status %d results in %d", code, shellStatus(status))
		}
	}
}
