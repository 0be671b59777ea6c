package cgroups

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/namespaces"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// loopback is a CNI plugin that works with every kernel. Its network contains no other containers.
var loopback = filepath.Join(networktest.Plugins, "loopback")

// runcPrograms returns the programs that TestLikeRunc needs, on this host and in the guest.
func runcPrograms(t *testing.T) []string {
	t.Helper()
	runc, err := exec.LookPath("runc")
	if err != nil {
		hosttest.Need(t, "runc")
	}
	if _, err := os.Stat(loopback); err != nil {
		hosttest.Need(t, "the standard CNI plugins (Debian: containernetworking-plugins)")
	}
	return []string{runc, loopback}
}

// A container has the same limits and namespaces as with runc, the reference implementation.
func TestLikeRunc(t *testing.T) {
	hosttest.NeedRoot(t, "to isolate containers")
	runc := runcPrograms(t)[0]
	networks, runtime := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(networks, "own"), []byte(`{"cniVersion": "0.4.0", "name": "own", "type": "loopback"}`), 0o644); err != nil {
		t.Fatal(err)
	}
	a := newAgentWith(t, Options{}, NewCPU, NewMem, NewPIDs,
		func(Options) (container.Isolator, error) { return namespaces.NewPID(namespaces.PIDOptions{}) },
		func(Options) (container.Isolator, error) { return namespaces.IPCOptions{}.New(runtime) },
		func(Options) (container.Isolator, error) { return filesystem.NewLinux(filesystem.Options{}) },
		func(Options) (container.Isolator, error) {
			return network.NewCNI(runtime, network.Options{ConfigDirs: []string{networks}, PluginDirs: []string{networktest.Plugins}})
		})
	for id, limits := range map[string]map[string]float64{
		"as-requested": nil, "more": {"cpus": 2, "mem": 128}, "unlimited": {"cpus": math.Inf(1), "mem": math.Inf(1)},
	} {
		order := order(id, "exec sleep 1000", "cpus:0.5;mem:64", limits)
		order.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: proto.String("own")}}}
		a.start(order)
		status, _ := a.Status(order.GetContainerId())
		other := startRunc(t, runc, order)
		got, want := containertest.Limits(t, status.GetExecutorPid()), containertest.Limits(t, other)
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: limits %q, with runc %q", id, got, want)
		}
		if got, want := containertest.OwnSpaces(t, status.GetExecutorPid()), containertest.OwnSpaces(t, other); len(want) != 5 || !slices.Equal(got, want) {
			t.Errorf("%s: own namespaces %v, with runc %v", id, got, want)
		}
		if got, want := interfaces(t, status.GetExecutorPid()), interfaces(t, other); !slices.Equal(got, want) {
			t.Errorf("%s: interfaces %v, with runc %v", id, got, want)
		}
	}
}

// startRunc starts an equivalent container with runc, and returns its first process.
func startRunc(t *testing.T, runc string, order *local.LaunchContainer) uint32 {
	t.Helper()
	bundle, id := t.TempDir(), fmt.Sprintf("troupe-test-%d-%s", os.Getpid(), order.GetContainerId().GetValue())
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		hosttest.Need(t, "busybox")
	}
	content, err := os.ReadFile(busybox)
	if err == nil {
		err = os.MkdirAll(filepath.Join(bundle, "rootfs/bin"), 0o755)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(bundle, "rootfs/bin/busybox"), content, 0o755)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(bundle, "config.json"), specification(t, id, order), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	call := func(arguments ...string) {
		t.Helper()
		log := filepath.Join(bundle, "log")
		if err := exec.Command(runc, append([]string{"--root", filepath.Join(bundle, "state"), "--log", log}, arguments...)...).Run(); err != nil {
			why, _ := os.ReadFile(log)
			t.Fatalf("runc %s: %v: %s", arguments[0], err, why)
		}
	}
	// pivot_root doesn't work with the root file system of the guest.
	call("run", "--no-pivot", "--detach", "--bundle", bundle, "--pid-file", filepath.Join(bundle, "pid"), id)
	t.Cleanup(func() { call("delete", "--force", id) })
	text, err := os.ReadFile(filepath.Join(bundle, "pid"))
	var pid uint32
	if err == nil {
		_, err = fmt.Sscan(string(text), &pid)
	}
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// specification returns the configuration that Docker passes to runc for `docker run --cpu-shares --cpu-quota --memory
// --memory-reservation`.
func specification(t *testing.T, id string, order *local.LaunchContainer) []byte {
	t.Helper()
	type object = map[string]any
	requested := resources.New(order.GetResources()...)
	memory, processors := object{}, object{"shares": int64(requested.CPUs().Float() * 1024)}
	cpus, limited := order.GetLimits()["cpus"]
	if limited && !math.IsInf(cpus, 1) {
		processors["quota"], processors["period"] = int64(cpus*100_000), 100_000
	}
	mem, limited := order.GetLimits()["mem"]
	if !limited {
		mem = requested.Mem().Float()
	}
	memory["reservation"] = int64(requested.Mem().Float()) << 20
	if !math.IsInf(mem, 1) {
		memory["limit"] = int64(mem) << 20
	}
	var spaces []object
	for _, name := range []string{"pid", "network", "ipc", "uts", "mount"} {
		spaces = append(spaces, object{"type": name})
	}
	text, err := json.Marshal(object{
		"ociVersion": "1.0.2", "root": object{"path": "rootfs"}, "hostname": "like",
		"process": object{"args": []string{"/bin/busybox", "sleep", "1000"}, "cwd": "/", "user": object{"uid": 0, "gid": 0}},
		"mounts":  []object{{"destination": "/proc", "type": "proc", "source": "proc"}},
		"linux":   object{"cgroupsPath": "/troupe-test/" + id, "namespaces": spaces, "resources": object{"memory": memory, "cpu": processors}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// interfaces returns the network interfaces of a process.
func interfaces(t *testing.T, pid uint32) (names []string) {
	t.Helper()
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		if name, _, found := strings.Cut(line, ":"); found {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}
