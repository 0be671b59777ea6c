package shim

import (
	"os/exec"
	"sync/atomic"
	"testing"
)

func TestExpiredLeaseKillsTheProcess(t *testing.T) {
	command := exec.Command("sleep", "60")
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	watchLease(t.TempDir(), 1, command.Process.Pid, new(atomic.Bool))
	if err := command.Wait(); err == nil || err.Error() != "signal: killed" {
		t.Errorf("got %v", err)
	}
}
