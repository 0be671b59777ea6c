package driver

import (
	"errors"
	"testing"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Adapters exist before the framework's actor, whose first messages would otherwise be lost.
func TestPrepareComesFirst(t *testing.T) {
	stopped := errors.New("stopped")
	options := Options{Wire: "127.0.0.1:1", Info: &mesos.FrameworkInfo{Name: new("a"), User: new("")}}
	options.Prepare = func(messenger actors.Messenger) error {
		if _, err := messenger.Open(frameworkName, silentAdapter{}); err != nil {
			t.Errorf("the name of the framework's actor is not free: %v", err)
		}
		return stopped
	}
	if _, err := Run(t.Context(), options, nil); !errors.Is(err, stopped) {
		t.Errorf("Run returns %v, want the error of Prepare", err)
	}
}

type silentAdapter struct{}

func (silentAdapter) Receive(actors.Messenger, actors.PID, actors.Message) {}
