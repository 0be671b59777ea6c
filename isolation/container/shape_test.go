package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// shapeIsolator is a minimal isolator with a Shape method.
type shapeIsolator struct {
	Defaults
	buildSpec func(*Launch) error
}

func (shapeIsolator) Name() string                                    { return "shaper" }
func (s shapeIsolator) Shape(_ context.Context, launch *Launch) error { return s.buildSpec(launch) }

func newShaped(t *testing.T, buildSpec func(*Launch) error) *testHost {
	t.Helper()
	work := processtest.TempDir(t)
	containerizer, err := New(Options{
		RuntimeDir: filepath.Join(work, "runtime"), Log: zerolog.New(zerolog.NewTestWriter(t)), Isolators: []Isolator{shapeIsolator{buildSpec: buildSpec}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return &testHost{t: t, Containerizer: containerizer, work: work}
}

// slowNetwork is prepared when it has received a value from proceed.
type slowNetwork struct {
	Defaults
	proceed    chan struct{}
	isPrepared atomic.Bool
	cleaned    chan bool // receives isPrepared
}

func (*slowNetwork) Name() string { return "network" }

func (*slowNetwork) Networks(*mesos.ContainerID, *mesos.ContainerInfo) []*mesos.NetworkInfo {
	return nil
}

func (n *slowNetwork) Prepare(context.Context, *local.LaunchContainer) error {
	<-n.proceed
	runtime.Gosched() // A launch that doesn't wait gets ahead.
	n.isPrepared.Store(true)
	return nil
}

func (n *slowNetwork) Cleanup(context.Context, *mesos.ContainerID) error {
	n.cleaned <- n.isPrepared.Load()
	return nil
}

func TestNetworkIsPreparedDuringEarlierIsolators(t *testing.T) {
	for _, failure := range []error{nil, errors.New("no such image")} {
		network := &slowNetwork{proceed: make(chan struct{}), cleaned: make(chan bool, 1)}
		h := newShaped(t, func(*Launch) error {
			select {
			case network.proceed <- struct{}{}:
			case <-time.After(hosttest.Patience):
				t.Error("the network waits for the earlier isolator")
				close(network.proceed)
			}
			return failure
		})
		h.options.Isolators = append(h.options.Isolators, network)
		l := h.launch(h.shell("c1", "true"))
		if !errors.Is(l.failure, failure) || !network.isPrepared.Load() || !<-network.cleaned {
			t.Errorf("the launch has ended before the network was prepared, or with %v instead of %v", l.failure, failure)
		}
		if l.failure == nil {
			l.end()
		}
	}
}

// pidsCgroup creates a cgroup for the test.
func pidsCgroup(t *testing.T) string {
	t.Helper()
	directory := fmt.Sprintf("/sys/fs/cgroup/pids/troupe-test-%d", os.Getpid())
	if err := os.Mkdir(directory, 0o755); err != nil {
		hosttest.Need(t, fmt.Sprintf("the cgroup hierarchy pids: %v", err))
	}
	t.Cleanup(func() {
		if err := os.Remove(directory); err != nil {
			t.Errorf("the cgroup still has processes: %v", err)
		}
	})
	return directory
}

// The command is in its cgroup and has its own root file system from the beginning.
func TestShaper(t *testing.T) {
	hosttest.NeedRoot(t, "to make namespaces")
	cgroup, root := pidsCgroup(t), t.TempDir()
	h := newShaped(t, func(launch *Launch) error {
		spec := launch.Spec
		spec.Cgroups = append(spec.Cgroups, cgroup)
		spec.Namespaces |= syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS
		for _, folder := range []string{"bin", "lib", "lib64", "usr", "proc", "sandbox"} {
			mount := shim.Mount{Source: "/" + folder, Target: "/" + folder, Flags: syscall.MS_BIND | syscall.MS_REC | syscall.MS_RDONLY}
			if folder == "sandbox" {
				mount.Source, mount.Flags = launch.Order.GetSandbox(), syscall.MS_BIND
			}
			var err error
			if mount.Source, err = filepath.EvalSymlinks(mount.Source); err == nil {
				spec.Mounts = append(spec.Mounts, mount)
			}
		}
		spec.Root, spec.WorkingDirectory = root, "/sandbox"
		return nil
	})
	l := h.run(h.shell("c1", "grep -o pids:.* /proc/self/cgroup; cat /proc/self/timerslack_ns; pwd; echo /*; touch /usr/x 2>/dev/null || echo read-only; echo kept > kept"))
	if end := l.end(); end.GetWaitStatus() != 0 {
		t.Fatalf("%v: %s", end, l.file("stderr"))
	}
	want := "pids:/" + filepath.Base(cgroup) + "\n50000\n/sandbox\n/bin /lib /lib64 /proc /sandbox /usr\nread-only\n"
	if l.file("stdout") != want || l.file("kept") != "kept\n" {
		t.Errorf("output %q, want %q", l.file("stdout"), want)
	}
	if mounts, err := os.ReadFile("/proc/self/mounts"); err != nil || strings.Contains(string(mounts), root) {
		t.Errorf("the container's mounts are visible on the host (%v)", err)
	}
}

// Invalid settings cause an error, and no process remains.
func TestInvalidSettings(t *testing.T) {
	hosttest.NeedRoot(t, "to make namespaces")
	for want, change := range map[string]func(*shim.Spec){
		"failed to enter a cgroup of '/bin/sh': /no/such/cgroup: no such file": func(s *shim.Spec) { s.Cgroups = []string{"/no/such/cgroup"} },
		"failed to mount the file systems of '/bin/sh': /no/such/target: no such file": func(s *shim.Spec) {
			s.Namespaces, s.Mounts = syscall.CLONE_NEWNS, []shim.Mount{{Source: "/", Target: "/no/such/target", Flags: syscall.MS_BIND}}
		},
		"failed to change the root of '/bin/sh': no such file": func(s *shim.Spec) { s.Namespaces, s.Root = syscall.CLONE_NEWNS, "/no/such/root" },
	} {
		h := newShaped(t, func(launch *Launch) error { change(launch.Spec); return nil })
		if l := h.launch(h.shell("c1", "true")); l.failure == nil || !strings.Contains(l.failure.Error(), want) {
			t.Errorf("error %v, want %q", l.failure, want)
		}
	}
}

// A container is rejected if it requires an isolator that the agent doesn't use.
func TestRequiredIsolator(t *testing.T) {
	wish := func(h *testHost) *launched {
		order := h.shell("c1", "true")
		order.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Hostname: new("h")}
		return h.launch(order)
	}
	if l := wish(newTestHost(t)); l.failure == nil || !strings.Contains(l.failure.Error(), "a hostname, which requires the network/cni isolator") {
		t.Errorf("without the isolator: %v", l.failure)
	}
	h := newTestHost(t)
	h.options.Isolators = []Isolator{recordingIsolator{name: "network/cni", mu: &sync.Mutex{}, calls: &[]string{}}}
	if l := wish(h); l.failure != nil {
		t.Errorf("with the isolator: %v", l.failure)
	} else {
		l.end()
	}
}
