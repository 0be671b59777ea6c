package cgroups

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
)

func TestMain(m *testing.M) { guest.Main(m) }

// All tests of this package run with both cgroup versions: with the host's version, and with v2 in the guest.
func TestCgroupV2(t *testing.T) {
	hosttest.Slow(t, "kernel")
	disk := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(disk, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	guest.Test(t, guest.Options{Disk: disk, Programs: runcPrograms(t)})
}

// CI runs this part of TestCgroupV2.
func TestLimitsInCgroupV2(t *testing.T) {
	guest.Test(t, guest.Options{Run: "^Test(RequestsAndLimits|MemoryLimit|ManyMemoryWatches|DockerRulesKillOneProcess|HostOutOfMemory|OOMProtectionIsNotInherited)$"})
}

// Debian allows each user 128 inotify instances, and so does the guest.
func TestManyMemoryWatches(t *testing.T) {
	a := newAgent(t, false)
	a.start(order("watched", "exec sleep 1000", "cpus:0.1;mem:32", nil))
	listen := listenV1
	if a.unified() {
		listen = listenV2
	}
	for n := range 250 {
		events, err := listen(filepath.Dir(a.path("watched", "memory.stat", "memory.stat")))
		if err != nil {
			t.Fatalf("watch %d: %v", n, err)
		}
		defer events.Close()
	}
}
