package apps

import (
	"strconv"
	"strings"
	"testing"
)

// A rollback restores a version that worked and differs from the current one.
func TestLastGoodVersion(t *testing.T) {
	definition := func(cmd string) map[string]any { return map[string]any{"cmd": cmd} }
	v := versions{
		Versions: []string{"5", "4", "3", "2", "1"}, Failed: []string{"4", "2"},
		Definitions: []map[string]any{definition("c"), definition("d"), definition("c"), definition("b"), definition("a")},
	}
	if got := v.lastWorkingVersion(false); got != "1" {
		t.Errorf("got version %q, want 1", got)
	}
	if got := (versions{Versions: []string{"1"}, Definitions: []map[string]any{definition("a")}}).lastWorkingVersion(false); got != "" {
		t.Errorf("got version %q of an app with one version", got)
	}
}

// A rollback doesn't stop a running app, and prefers the versions that have run.
func TestRollbackWithStoppedVersions(t *testing.T) {
	for history, want := range map[string]string{ // commands and instances, oldest first
		"a1 b1 b0 b1":    "a1",
		"a1 a0 b0 b1":    "a1",
		"a1 a0 b0":       "a0",
		"a1 a0 b0 c0":    "a0",
		"a1 a0":          "a1",
		"a0 b0":          "a0",
		"a0 a1":          "",
		"a1 a0 b0 c0 c2": "a1",
	} {
		var v versions
		names := map[string]string{}
		for i, one := range strings.Fields(history) {
			names[strconv.Itoa(i)] = one
			v.Versions = append([]string{strconv.Itoa(i)}, v.Versions...)
			v.Definitions = append([]map[string]any{{"cmd": one[:1], "instances": float64(one[1] - '0')}}, v.Definitions...)
		}
		if got := names[v.lastWorkingVersion(v.isStopped(0))]; got != want {
			t.Errorf("%s: got %q, want %q", history, got, want)
		}
		for _, shown := range v.described(false) {
			if name := names[shown.Version]; shown.Result != "worked" || shown.Stopped != (name[1] == '0') {
				t.Errorf("%s: %s is shown as %+v", history, name, shown)
			}
		}
	}
}

// A rollback that only undoes scaling names the version before the last update.
func TestVersionBeforeScaling(t *testing.T) {
	definition := func(cmd string, instances int) map[string]any {
		return map[string]any{"cmd": cmd, "instances": instances}
	}
	v := versions{
		Versions: []string{"5", "4", "3", "2", "1"}, Failed: []string{"3"},
		Definitions: []map[string]any{definition("c", 3), definition("c", 1), definition("b", 1), definition("a", 0), definition("a", 1)},
	}
	for restored, want := range map[string]string{"4": "1", "1": ""} {
		if got := v.beforeScaling(restored); got != want {
			t.Errorf("restoring version %s: got %q, want %q", restored, got, want)
		}
	}
}
