package cgroups

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Neither one container nor all together can take all processes of the host.
func TestProcessLimits(t *testing.T) {
	hosttest.NeedRoot(t, "to create cgroups")
	total, err := hostProcessLimit()
	if err != nil {
		t.Fatal(err)
	}
	a := newAgentWith(t, Options{MaxProcessesPercent: 15}, NewPIDs)
	a.start(pod("c", "mem:32"))
	for group, want := range map[string]uint64{"c": total * 15 / 100, ".": total * allContainersPercent / 100} {
		if got := a.file(group, "pids.max", "pids.max"); got != strconv.FormatUint(want, 10) {
			t.Errorf("the group %s has the limit %s, want %d", group, got, want)
		}
	}
}

func TestChosenProcessLimitIsKept(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pids.max")
	if err := os.WriteFile(file, []byte("50\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := limitProcesses(filepath.Dir(file), 1000)
	if got, _ := os.ReadFile(file); err != nil || string(got) != "50\n" {
		t.Errorf("the limit is %q, %v", got, err)
	}
}
