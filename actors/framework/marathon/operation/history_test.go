package operation

import (
	"slices"
	"strings"
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// historyOf reads versions, oldest first. Each is a command, a number of instances, and ! if it has failed.
func historyOf(text string) (h History, names map[string]string) {
	names = map[string]string{}
	for i, one := range strings.Fields(text) {
		version := string(rune('1' + i))
		names[version] = one
		h.Versions = slices.Insert(h.Versions, 0, &pb.App{Version: &version, Cmd: new(one[:1]), Instances: new(int32(one[1] - '0'))})
		if strings.HasSuffix(one, "!") {
			h.Failed = append(h.Failed, version)
		}
	}
	return h, names
}

// A rollback restores a version that worked and differs from the current one. It doesn't stop a running app, and prefers the
// versions that have run.
func TestLastWorking(t *testing.T) {
	for history, want := range map[string]string{
		"a1":               "",
		"a1 b1! c1 d1! c1": "a1",
		"a1 b1 b0 b1":      "a1",
		"a1 a0 b0 b1":      "a1",
		"a1 a0 b0":         "a0",
		"a1 a0 b0 c0":      "a0",
		"a1 a0":            "a1",
		"a0 b0":            "a0",
		"a0 a1":            "",
		"a1 a0 b0 c0 c2":   "a1",
	} {
		h, names := historyOf(history)
		if got := names[h.LastWorking(h.IsStopped(0))]; got != want {
			t.Errorf("%s: got %q, want %q", history, got, want)
		}
	}
}

func TestVersionThatScalingHasCompleted(t *testing.T) {
	for history, want := range map[string]bool{
		"a1 b1 c1":        false,
		"a1 b1! c1":       true,
		"a1 b1! b2 c1":    false,
		"a1 b1! b2! c1":   true,
		"a1 b1! b0 c1":    true,
		"a1 b1! b2":       true,
		"a1 b1! c1 b2 c1": true,
	} {
		if h, _ := historyOf(history); h.hasFailed("2") != want {
			t.Errorf("%s: the second version has failed: %v, want %v", history, !want, want)
		}
	}
}

// A rollback that only undoes scaling names the version before the last update.
func TestBeforeScaling(t *testing.T) {
	h, _ := historyOf("a1 a0 b1! c1 c3")
	for restored, want := range map[string]string{"4": "1", "1": ""} {
		if got := h.BeforeScaling(restored); got != want {
			t.Errorf("restoring version %s: got %q, want %q", restored, got, want)
		}
	}
}

// A pod also has its number of instances in the field scaling, which is not a part of its configuration either.
func TestScaledPodKeepsItsConfiguration(t *testing.T) {
	h, _ := historyOf("a1 b1 b3")
	for _, version := range h.Versions {
		version.Pod = &pb.Pod{Scaling: &pb.Scaling{Instances: version.Instances}}
	}
	if got := h.BeforeScaling("2"); got != "1" {
		t.Errorf("got the version %q, want 1", got)
	}
}

// A second rollback doesn't return to the version that the first one has left.
func TestLastWorkingSkipsLeftVersions(t *testing.T) {
	h, names := historyOf("a1 b1 c1 b1")
	for _, version := range h.Versions {
		version.VersionInfo = &pb.VersionInfo{LastConfigChangeAt: version.Version}
	}
	h.Versions[0].VersionInfo = h.Versions[2].VersionInfo
	if got := names[h.LastWorking(false)]; got != "a1" {
		t.Errorf("got %q, want a1", got)
	}
}
