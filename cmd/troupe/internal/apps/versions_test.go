package apps

import "testing"

// A rollback restores a version that worked and differs from the current one.
func TestLastGoodVersion(t *testing.T) {
	definition := func(cmd string) map[string]any { return map[string]any{"cmd": cmd} }
	v := versions{
		Versions: []string{"5", "4", "3", "2", "1"}, Failed: []string{"4", "2"},
		Definitions: []map[string]any{definition("c"), definition("d"), definition("c"), definition("b"), definition("a")},
	}
	if got := v.lastWorkingVersion(); got != "1" {
		t.Errorf("got version %q, want 1", got)
	}
	if got := (versions{Versions: []string{"1"}, Definitions: []map[string]any{definition("a")}}).lastWorkingVersion(); got != "" {
		t.Errorf("got version %q of an app with one version", got)
	}
}
