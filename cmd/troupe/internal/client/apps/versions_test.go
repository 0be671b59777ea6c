package apps

import (
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A version without instances has worked, and is marked as stopped.
func TestStoppedVersionIsShown(t *testing.T) {
	v := Versions{Versions: []string{"2", "1"}, Definitions: []map[string]any{{"instances": 0.0}, {"instances": 1.0}}}
	v.History.Versions = []*pb.App{{Instances: new(int32(0))}, {Instances: new(int32(1))}}
	for i, shown := range v.Described(false) {
		if shown.Result != "worked" || shown.Stopped != (i == 0) {
			t.Errorf("version %s is shown as %+v", shown.Version, shown)
		}
	}
}
