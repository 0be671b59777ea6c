package check

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// pausedContainers run on the host. They report one pause after a file was created.
type pausedContainers struct{ file string }

func (pausedContainers) NetworkOf(*mesos.ContainerID) string { return "" }

func (pausedContainers) Visit(*mesos.ContainerID, *mesos.CommandInfo) (*container.Visit, error) {
	return nil, nil
}

func (c pausedContainers) Paused(*mesos.ContainerID, time.Time) bool { return os.Remove(c.file) == nil }

func TestCheckIsRepeatedAfterPause(t *testing.T) {
	directory := t.TempDir()
	containers := pausedContainers{filepath.Join(directory, "paused")}
	script := "cd " + directory + "; test -e tried && exit 0; touch tried paused; exit 1"
	order := &local.RunCheck{Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Value: &script}}}
	if result := (adapter{containers: containers}).runUnpaused(t.Context(), order); !passed(result) {
		t.Errorf("got %v", result)
	}
}
