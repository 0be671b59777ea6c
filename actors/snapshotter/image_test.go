package snapshotter

import (
	"testing"

	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The state must not contain functions, channels or pointers to external data, which can't be recorded.
func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(New(&snapshots.SnapshotterConfig{RegistrarPid: "registrar@10.0.0.1:5050", RunnerPid: "runner@10.0.0.1:5050"})); err != nil {
		t.Error(err)
	}
}
