package apps

import "testing"

// A version without instances has worked, and is marked as stopped.
func TestStoppedVersionIsShown(t *testing.T) {
	v := Versions{Versions: []string{"2", "1"}, Definitions: []map[string]any{{"instances": 0.0}, {"instances": 1.0}}}
	for i, shown := range v.Described(false) {
		if shown.Result != "worked" || shown.Stopped != (i == 0) {
			t.Errorf("version %s is shown as %+v", shown.Version, shown)
		}
	}
}
