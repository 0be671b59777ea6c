package isolators

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/nftables"
	"github.com/moby/sys/mountinfo"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	networks "github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// To test more random moments: go test ./isolation/isolators -run Killed -moments=50 -seed=7
var (
	moments = flag.Int("moments", 6, "how often TestKilledAgentLeavesNothing kills an agent")
	seed    = flag.Uint64("seed", 1, "seed for the random moments")
)

// agentVariable makes the test program act as an agent that launches and destroys containers until it is killed.
const agentVariable = "TROUPE_TEST_AGENT"

func TestMain(m *testing.M) {
	if text := os.Getenv(agentVariable); text != "" {
		actAsAgent(text)
	}
	os.Exit(networktest.Main(m))
}

// agentPaths contains the paths that successive runs of an agent share.
type agentPaths struct {
	work, group string
	registry    string
}

const allIsolators = "cgroups/cpu,cgroups/mem,cgroups/pids,namespaces/pid,namespaces/ipc,filesystem/linux,docker/runtime,network/cni"

// open creates the agent's containerizer. between, if not nil, is inserted after each isolator.
func (h agentPaths) open(log zerolog.Logger, between container.Isolator) (*container.Containerizer, *image.Store, error) {
	images, err := image.Open(image.Options{Dir: filepath.Join(h.work, "images"), Registry: h.registry, Log: log})
	if err != nil {
		return nil, nil, err
	}
	runtimeDir := filepath.Join(h.work, "run")
	made, err := Make(allIsolators, Options{
		WorkDir: h.work, RuntimeDir: runtimeDir, Log: log,
		Cgroups: cgroups.Options{Hierarchy: "/sys/fs/cgroup", Root: h.group},
		Files:   filesystem.Options{Images: images, SandboxDirectory: "/sandbox"},
		Network: networks.Options{ConfigDirs: []string{filepath.Join(h.work, "networks")}, PluginDirs: []string{networktest.Plugins}},
	})
	if err != nil {
		return nil, nil, err
	}
	if between != nil {
		for i := len(made); i > 0; i-- {
			made = slices.Insert(made, i, between)
		}
	}
	containerizer, err := container.New(container.Options{RuntimeDir: runtimeDir, WorkDir: h.work, Isolators: made, Log: log})
	return containerizer, images, err
}

// killer is an isolator that kills the agent some time after a number of steps.
type killer struct {
	container.Defaults
	steps *atomic.Int64
	after time.Duration
}

func (m killer) step() error {
	if m.steps.Add(-1) == 0 {
		time.AfterFunc(m.after, func() { syscall.Kill(os.Getpid(), syscall.SIGKILL) })
	}
	return nil
}

func (killer) Name() string                                         { return "mortal" }
func (m killer) Shape(context.Context, *container.Launch) error     { return m.step() }
func (m killer) Isolate(context.Context, container.Processes) error { return m.step() }
func (m killer) Cleanup(context.Context, *mesos.ContainerID) error  { return m.step() }

// actAsAgent prints the changes to the agent's checkpoint: "+ID" for a running container, "-ID" for one that may be
// destroyed.
func actAsAgent(text string) {
	var h agentPaths
	m := killer{steps: new(atomic.Int64)}
	var steps int64
	if _, err := fmt.Sscan(text, &h.work, &h.group, &h.registry, &steps, &m.after); err != nil {
		panic(err)
	}
	m.steps.Store(steps)
	containerizer, _, err := h.open(zerolog.Nop(), m)
	if err != nil {
		panic(err)
	}
	if _, err := containerizer.Recover(context.Background(), nil); err != nil {
		panic(err)
	}
	for worker := range 2 {
		go func() {
			for n := 0; ; n++ {
				pod := h.order(fmt.Sprintf("%d-%d", worker, n), nil)
				task := h.order("task", pod)
				if worker == 0 {
					pod.Command = nil
				}
				ended := launch(containerizer, pod)
				launch(containerizer, task)
				if n%2 == 1 {
					continue // It keeps running.
				}
				fmt.Printf("-%s\n-%s\n", container.Key(task.ContainerId), container.Key(pod.ContainerId))
				containerizer.Destroy(pod.GetContainerId())
				<-ended
			}
		}()
	}
	select {}
}

func (h agentPaths) order(id string, parent *local.LaunchContainer) *local.LaunchContainer {
	requests, err := resources.ParseList("cpus:0.1;mem:32", "*")
	if err != nil {
		panic(err)
	}
	order := &local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: &id, Parent: parent.GetContainerId()}, Checkpoint: true, Resources: requests,
		Command: &mesos.CommandInfo{Value: new("sleep 1000 & exec sleep 1000")}, Sandbox: filepath.Join(h.work, "sandboxes", id),
		Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Mesos: &mesos.ContainerInfo_MesosInfo{
			Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: new("shell:1")}}}},
	}
	if parent == nil {
		order.Container.NetworkInfos = []*mesos.NetworkInfo{{Name: new("blue")}, {Name: new(container.BridgeNetwork),
			PortMappings: []*mesos.NetworkInfo_PortMapping{{HostPort: new(uint32(31000)), ContainerPort: new(uint32(80))}}}}
	} else {
		order.Sandbox = filepath.Join(parent.GetSandbox(), "containers", id)
	}
	return order
}

func launch(containerizer *container.Containerizer, order *local.LaunchContainer) <-chan struct{} {
	launched, ended := make(chan error), make(chan struct{})
	containerizer.Launch(order, func(_ uint32, err error) { launched <- err }, func(*local.ContainerTerminated) { close(ended) })
	if err := <-launched; err != nil {
		fmt.Println("!", err)
		close(ended)
		return ended
	}
	fmt.Println("+" + container.Key(order.GetContainerId()))
	return ended
}

// An agent can be killed at any moment in the life of a container. The next run must recover the containers of the
// checkpoint and destroy the others. After all containers have terminated, no process, mount, cgroup, interface,
// address or file system may remain on the host.
func TestKilledAgentLeavesNothing(t *testing.T) {
	hosttest.NeedRoot(t, "to isolate containers")
	h := agentPaths{work: processtest.TempDir(t), group: fmt.Sprintf("troupe-test/%d-killed", os.Getpid())}
	if err := os.Mkdir(filepath.Join(h.work, "networks"), 0o755); err != nil {
		t.Fatal(err)
	}
	networktest.Bridge(t, filepath.Join(h.work, "networks"), "blue", 13)
	registry := imagetest.Serve(t, nil)
	h.registry = registry.URL
	registry.Push("shell:1", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	t.Cleanup(h.removeGroups)
	// Makes this process the parent of processes that the killed agents leave.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(*seed, 0))
	for range *moments {
		const perContainer = 3 * 8 // Shape, Isolate and Cleanup of each isolator
		killTime := fmt.Sprint(1+random.IntN(8*perContainer), " ", time.Duration(random.IntN(20))*time.Millisecond)
		if random.IntN(3) == 0 { // Some runs also pull the image.
			if err := os.RemoveAll(filepath.Join(h.work, "images")); err != nil {
				t.Fatal(err)
			}
		}
		known := h.runUntilKilled(t, killTime)
		h.recoverAndDestroy(t, known, killTime)
		if remaining := h.remaining(t); len(remaining) > 0 {
			t.Fatalf("killed at %s, the agent left\n%s", killTime, strings.Join(remaining, "\n"))
		}
	}
}

// runUntilKilled runs an agent until it is killed, and returns the containers in its checkpoint.
func (h agentPaths) runUntilKilled(t *testing.T, killTime string) (known []*mesos.ContainerID) {
	t.Helper()
	agent := exec.Command("/proc/self/exe")
	agent.Env = []string{"PATH=" + os.Getenv("PATH"), fmt.Sprintf("%s=%s %s %s %s", agentVariable, h.work, h.group, h.registry, killTime)}
	agent.Stderr = os.Stderr
	output, err := agent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		key := lines.Text()[1:]
		switch lines.Text()[0] {
		case '+':
			var id *mesos.ContainerID
			for value := range strings.SplitSeq(key, "/") {
				id = &mesos.ContainerID{Value: &value, Parent: id}
			}
			known = append(known, id)
		case '-':
			known = slices.DeleteFunc(known, func(id *mesos.ContainerID) bool { return container.Key(id) == key })
		default:
			t.Errorf("before it was killed at %s: %s", killTime, key)
		}
	}
	if err := agent.Wait(); err == nil || err.Error() != "signal: killed" {
		t.Fatalf("the agent to be killed at %s: %v", killTime, err)
	}
	return known
}

// recoverAndDestroy recovers the known containers and destroys them.
func (h agentPaths) recoverAndDestroy(t *testing.T, known []*mesos.ContainerID, killTime string) {
	t.Helper()
	containerizer, images, err := h.open(zerolog.New(zerolog.NewTestWriter(t)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer images.Close()
	recovered, err := containerizer.Recover(t.Context(), known)
	if err != nil {
		t.Fatal(err)
	}
	if len(recovered) != len(known) {
		t.Errorf("killed at %s: recovered %v, want %v", killTime, recovered, known)
	}
	for _, one := range recovered {
		isPod := one.GetContainerId().GetParent() == nil && strings.HasPrefix(one.GetContainerId().GetValue(), "0-")
		if one.GetPid() == 0 && !isPod {
			t.Errorf("killed at %s: container %s has terminated", killTime, container.Key(one.GetContainerId()))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := containerizer.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

const timeout = hosttest.Patience

// remaining lists the resources of containers that remain on the host.
func (h agentPaths) remaining(t *testing.T) []string {
	t.Helper()
	remaining := descendants()
	mounts, err1 := mountinfo.GetMounts(nil)
	interfaces, err2 := os.ReadFile("/proc/self/net/dev")
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	for _, mount := range mounts {
		if strings.Contains(mount.Mountpoint+mount.Root+mount.VFSOptions, h.work) {
			remaining = append(remaining, "a mount: "+mount.Mountpoint)
		}
	}
	for line := range strings.Lines(string(interfaces)) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "veth") || strings.HasPrefix(line, "troupe") {
			remaining = append(remaining, "an interface: "+line)
		}
	}
	rules, err := nftables.New()
	if err != nil {
		t.Fatal(err)
	}
	tables, err := rules.ListTablesOfFamily(nftables.TableFamilyIPv4)
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables {
		if strings.HasPrefix(table.Name, "troupe") {
			remaining = append(remaining, "a table of nftables: "+table.Name)
		}
	}
	for what, pattern := range map[string]string{
		"a cgroup of version 1": "/sys/fs/cgroup/*/" + h.group + "/*/", "a cgroup": "/sys/fs/cgroup/" + h.group + "/*/",
		"a container": h.work + "/run/containers/*", "shared memory": h.work + "/run/ipc/containers/*", "a network": h.work + "/run/isolators/network/cni/*",
		"a root": h.work + "/images/roots/*", "part of an image": h.work + "/images/staging/*", "an address": h.addresses(t) + "/blue/10.*",
	} {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range found {
			remaining = append(remaining, what+": "+path)
		}
	}
	return remaining
}

// addresses returns the folder where the plugin host-local records assigned addresses.
func (h agentPaths) addresses(t *testing.T) string {
	t.Helper()
	network, err := os.ReadFile(filepath.Join(h.work, "networks/blue.conflist"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(network), `"dataDir": "`)
	directory, _, _ := strings.Cut(rest, `"`)
	if !found {
		t.Fatalf("no dataDir in %s", network)
	}
	return directory
}

// descendants lists the descendants of this process that don't terminate.
func descendants() []string {
	var remaining []string
	table := process.ReadTable()
	for _, pid := range table.Descendants(os.Getpid()) {
		handle, err := unix.PidfdOpen(pid, 0)
		if err != nil || !table[pid].Alive() {
			continue
		}
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if n, _ := unix.Poll([]unix.PollFd{{Fd: int32(handle), Events: unix.POLLIN}}, int(timeout.Milliseconds())); n == 0 {
			remaining = append(remaining, fmt.Sprintf("process %d: %q", pid, name))
		}
		unix.Close(handle)
	}
	return remaining
}

// removeGroups removes the parent cgroups of the containers.
func (h agentPaths) removeGroups() {
	for _, pattern := range []string{"/sys/fs/cgroup/*/", "/sys/fs/cgroup/"} {
		found, _ := filepath.Glob(pattern + h.group)
		for _, group := range found {
			os.Remove(group)
		}
	}
}
