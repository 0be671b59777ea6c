package check

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestCheckIsRepeatedAfterPause(t *testing.T) {
	directory := t.TempDir()
	paused := func(*mesos.ContainerID, time.Time) bool { return os.Remove(filepath.Join(directory, "paused")) == nil }
	script := "cd " + directory + "; test -e tried && exit 0; touch tried paused; exit 1"
	order := &local.RunCheck{Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Value: &script}}}
	if result := (adapter{paused: paused}).runUnpaused(t.Context(), order); !passed(result) {
		t.Errorf("got %v", result)
	}
}

func passed(result *local.CheckCompleted) bool {
	return result.GetExitStatus() == 0 && result.GetError() == "" && !result.GetTimedOut()
}
