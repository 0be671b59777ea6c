package cgroups

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const patience = hosttest.Patience

// mounted is the directory where the host's cgroups are mounted.
const mounted = "/sys/fs/cgroup"

// agent runs containers with the isolators under test.
type agent struct {
	*containertest.Agent
	t       *testing.T
	options Options
}

func newAgent(t *testing.T, enableCFS bool) *agent {
	t.Helper()
	return newAgentWith(t, Options{EnableCFS: enableCFS}, NewCPU, NewMem, NewPIDs)
}

func newAgentWith(t *testing.T, options Options, constructors ...func(Options) (container.Isolator, error)) *agent {
	t.Helper()
	hosttest.NeedRoot(t, "to create cgroups")
	options.Root, options.Log = fmt.Sprintf("troupe-test/%d-%s", os.Getpid(), strings.ReplaceAll(t.Name(), "/", "-")), zerolog.New(zerolog.NewTestWriter(t))
	if options.Hierarchy == "" {
		options.Hierarchy = mounted
	}
	a := &agent{t: t, options: options}
	var isolators []container.Isolator
	for _, make := range constructors {
		isolator, err := make(a.options)
		if err != nil {
			t.Fatal(err)
		}
		isolators = append(isolators, isolator)
	}
	t.Cleanup(a.expectNothingLeft) // Runs after the cleanup that destroys all containers.
	a.Agent = containertest.New(t, isolators...)
	return a
}

func (a *agent) expectNothingLeft() {
	for _, pattern := range []string{a.options.Hierarchy + "/*/", a.options.Hierarchy + "/"} {
		agents, _ := filepath.Glob(pattern + a.options.Root)
		for _, group := range agents {
			if left, _ := filepath.Glob(group + "/*/"); len(left) > 0 {
				a.t.Errorf("remaining cgroups: %v", left)
			}
			remove(group)
		}
	}
}

func order(id, command, requests string, limits map[string]float64) *local.LaunchContainer {
	list, err := resources.ParseList(requests, "*")
	if err != nil {
		panic(err)
	}
	return &local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: &id}, Command: &mesos.CommandInfo{Value: &command}, Resources: list, Limits: limits,
	}
}

// start launches a container with its own sandbox.
func (a *agent) start(order *local.LaunchContainer) <-chan *local.ContainerTerminated {
	a.t.Helper()
	order.Sandbox = filepath.Join(a.Work, container.Key(order.ContainerId))
	order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: proto.String("PATH"), Value: proto.String(os.Getenv("PATH"))}}}
	ended, err := a.Start(order)
	if err != nil {
		a.t.Fatal(err)
	}
	return ended
}

// run launches a container, waits until it exits, and returns its output.
func (a *agent) run(order *local.LaunchContainer) (*local.ContainerTerminated, string) {
	a.t.Helper()
	end := containertest.Await(a.t, a.start(order))
	return end, a.File(order, "stdout")
}

// file reads a file of a container's group. Its name depends on the cgroup version.
func (a *agent) file(id, v1, v2 string) string {
	a.t.Helper()
	content, err := os.ReadFile(a.path(id, v1, v2))
	if err != nil {
		a.t.Error(err)
	}
	return strings.TrimSpace(string(content))
}

func (a *agent) path(id, v1, v2 string) string {
	if a.unified() {
		return filepath.Join(a.options.Hierarchy, a.options.Root, id, v2)
	}
	return filepath.Join(a.options.Hierarchy, strings.Split(v1, ".")[0], a.options.Root, id, v1)
}

func (a *agent) unified() bool {
	_, err := os.Stat(filepath.Join(a.options.Hierarchy, "cgroup.controllers"))
	return err == nil
}

// ignoresSoftLimit reports whether the kernel accepts soft limits for memory without storing them. Recent kernels do this
// with cgroups version 1.
func (a *agent) ignoresSoftLimit(id string) bool {
	if a.unified() {
		return false
	}
	const file, limit = "memory.soft_limit_in_bytes", "4096"
	if err := os.WriteFile(a.path(id, file, ""), []byte(limit), 0); err != nil {
		a.t.Error(err)
	}
	return a.file(id, file, "") != limit
}

func TestRequestsAndLimits(t *testing.T) {
	infinite := math.Inf(1)
	for _, c := range []struct {
		name, requests string
		limits         map[string]float64
		enableCFS      bool
		v1, v2         string // shares or weight, quota, soft and hard limit of memory
		cpusLimit      float64
	}{
		{"as requested", "cpus:0.5;mem:64", nil, false, "512 -1 67108864 67108864", "50 max 100000 67108864 67108864", 0},
		{"with a quota", "cpus:0.5;mem:64", nil, true, "512 50000 67108864 67108864", "50 50000 100000 67108864 67108864", 0.5},
		{"more than requested", "cpus:1;mem:64", map[string]float64{"cpus": 2, "mem": 128}, false,
			"1024 200000 67108864 134217728", "100 200000 100000 67108864 134217728", 2},
		{"unlimited", "cpus:0.1;mem:64", map[string]float64{"cpus": infinite, "mem": infinite}, true,
			"102 -1 67108864 9223372036854771712", "10 max 100000 67108864 max", float64(host.Processors())},
		{"minimum", "cpus:0.001;mem:1", nil, true, "2 1000 33554432 33554432", "1 1000 100000 33554432 33554432", 0.001},
	} {
		t.Run(strings.ReplaceAll(c.name, " ", "-"), func(t *testing.T) {
			a := newAgent(t, c.enableCFS)
			pod := order("c", "", c.requests, c.limits)
			pod.Command = nil
			a.start(pod)
			want := c.v1
			if a.unified() {
				want = c.v2
			}
			got := strings.Join([]string{a.file("c", "cpu.shares", "cpu.weight"), a.file("c", "cpu.cfs_quota_us", "cpu.max"),
				a.file("c", "memory.soft_limit_in_bytes", "memory.low"), a.file("c", "memory.limit_in_bytes", "memory.max")}, " ")
			if a.ignoresSoftLimit("c") {
				fields := strings.Fields(want)
				fields[2] = "9223372036854771712"
				want = strings.Join(fields, " ")
			}
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			if usage, err := a.Usage(t.Context(), pod.ContainerId); err != nil || usage.GetCpusLimit() != c.cpusLimit {
				t.Errorf("usage %v, %v; want cpus_limit %v", usage, err, c.cpusLimit)
			}
		})
	}
}

// The OOM score applies from the beginning of the command.
func TestOOMScore(t *testing.T) {
	a := newAgent(t, false)
	burstable := map[string]float64{"mem": math.Inf(1)}
	parent := order("parent", "exec sleep 1000", "cpus:0.1;mem:64", burstable)
	parent.TaskId = &mesos.TaskID{Value: proto.String("parent")}
	a.start(parent)
	for _, c := range []struct {
		id             string
		task, nested   bool
		limits         map[string]float64
		shared, scored bool
	}{
		{id: "task", task: true, limits: burstable, scored: true},
		{id: "equal", task: true, limits: map[string]float64{"mem": 64}},
		{id: "executor", limits: burstable},
		{id: "nested", nested: true, limits: burstable, scored: true},
		{id: "debug", nested: true, limits: burstable, shared: true},
	} {
		o := order(c.id, "cat /proc/self/oom_score_adj", "cpus:0.1;mem:64", c.limits)
		if c.task {
			o.TaskId = &mesos.TaskID{Value: &c.id}
		}
		if c.nested {
			o.ContainerId.Parent = parent.ContainerId
			o.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), LinuxInfo: &mesos.LinuxInfo{ShareCgroups: &c.shared}}
		}
		want := 0
		if c.scored {
			want = container.OOMScoreAdj(parent)
		}
		if _, got := a.run(o); got != fmt.Sprintln(want) || c.scored != (want > 0) {
			t.Errorf("%s: got %q, want %d", c.id, got, want)
		}
	}
}

// memoryHog allocates 100 MB.
const memoryHog = "dd if=/dev/zero of=/dev/null bs=100M count=1; sleep 1000"

// Processes use kernel memory, so that a fork bomb exceeds its memory limit. All its processes are killed.
func TestForkBomb(t *testing.T) {
	a := newAgent(t, false)
	other := a.start(order("other", "exec sleep 1000", "cpus:0.1;mem:32", nil))
	end, _ := a.run(order("bomb", "bomb() { bomb | bomb & }; bomb; exec sleep 1000", "cpus:0.1;mem:32", nil))
	if len(end.Reasons) != 1 || end.Reasons[0] != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY {
		t.Errorf("fork bomb: %v", end)
	}
	select {
	case end := <-other:
		t.Errorf("unrelated container terminated: %v", end)
	default:
	}
}

// A container that exceeds its memory limit is destroyed, and the reason is reported. Other containers aren't affected.
func TestMemoryLimit(t *testing.T) {
	a := newAgent(t, false)
	other := a.start(order("other", "exec sleep 1000", "cpus:0.1;mem:32", nil))
	end, _ := a.run(order("hog", memoryHog, "cpus:0.1;mem:48", nil))
	if len(end.Reasons) != 1 || end.Reasons[0] != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY ||
		!strings.HasPrefix(end.Message, "Memory limit exceeded: Requested: 48MB Maximum Used: 48MB\n\nMEMORY STATISTICS: \n") {
		t.Errorf("container over its memory limit: %v", end)
	}
	if used := end.GetLimitation().GetResources(); len(used) != 1 || used[0].GetName() != "mem" || used[0].GetScalar().GetValue() != 48 {
		t.Errorf("exceeded resources: %v", used)
	}
	select {
	case end := <-other:
		t.Errorf("unrelated container terminated: %v", end)
	default:
	}
}

// awaitUsage waits until the usage of a container is as expected.
func (a *agent) awaitUsage(of *local.LaunchContainer, expected func(*mesos.ResourceStatistics) bool) *mesos.ResourceStatistics {
	a.t.Helper()
	for deadline := time.Now().Add(patience); ; {
		usage, err := a.Usage(a.t.Context(), of.ContainerId)
		if err != nil {
			a.t.Fatal(err)
		}
		if expected(usage) {
			return usage
		} else if time.Now().After(deadline) {
			a.t.Fatalf("usage is still %v", usage)
		}
		<-time.After(10 * time.Millisecond)
	}
}

// Usage includes processes that are not descendants of the shim.
func TestUsage(t *testing.T) {
	a := newAgent(t, true)
	pod := order("pod", "", "cpus:0.2;mem:64", nil)
	pod.Command = nil
	a.start(pod)
	task := order("task", "(while :; do :; done) & exec sleep 1000", "cpus:0.1;mem:32", nil)
	task.ContainerId.Parent = pod.ContainerId
	a.start(task)
	usage := a.awaitUsage(pod, func(usage *mesos.ResourceStatistics) bool {
		return usage.GetCpusUserTimeSecs()+usage.GetCpusSystemTimeSecs() >= 0.1 && usage.GetCpusNrThrottled() > 0 && usage.GetCpusThrottledTimeSecs() > 0 &&
			usage.GetMemRssBytes() > 0 && usage.GetMemTotalBytes() >= usage.GetMemRssBytes() // The kernel updates memory statistics periodically.
	})
	if usage.GetMemLimitBytes() != 64<<20 {
		t.Errorf("memory: %v", usage)
	}
	if usage.GetProcesses() < 1 || usage.GetThreads() < usage.GetProcesses() {
		t.Errorf("processes: %v", usage)
	}
	if usage, err := a.Usage(t.Context(), task.ContainerId); err != nil || usage.MemTotalBytes != nil {
		t.Errorf("separate usage for a task that shares the group of its pod: %v, %v", usage, err)
	}
}

// A sampler reads the same counters as Usage, and only those of the container's own groups.
func TestSampler(t *testing.T) {
	a := newAgent(t, true)
	task := order("sampled", "while :; do :; done", "cpus:0.1;mem:32", nil)
	a.start(task)
	before := a.awaitUsage(task, func(usage *mesos.ResourceStatistics) bool {
		return usage.GetCpusUserTimeSecs() > 0 && usage.GetCpusNrThrottled() > 0
	})
	status, _ := a.Status(task.ContainerId)
	if Sampler(mounted, &mesos.ContainerID{Value: new("other")}, status.GetExecutorPid()) != nil {
		t.Error("got a sampler for the groups of another container")
	}
	sample := Sampler(mounted, task.ContainerId, status.GetExecutorPid())
	if sample == nil {
		t.Fatal("got no sampler")
	}
	got, workingSet, err := sample()
	if err != nil || workingSet == 0 || workingSet > 32<<20 {
		t.Errorf("working set %d, %v", workingSet, err)
	}
	after := a.awaitUsage(task, func(*mesos.ResourceStatistics) bool { return true })
	if got.GetCpusUserTimeSecs() == 0 || got.GetCpusNrThrottled() < before.GetCpusNrThrottled() || got.GetCpusNrThrottled() > after.GetCpusNrThrottled() {
		t.Errorf("%v is not between %v and %v", got, before, after)
	}
}

// In v1, the kernel reports memory pressure when it frees memory of a group, here the cache of written files.
func TestMemoryPressure(t *testing.T) {
	a := newAgent(t, false)
	writer := order("writer", "exec sleep 1000", "cpus:0.1;mem:64", nil)
	if a.unified() {
		a.start(writer)
		if usage, err := a.Usage(t.Context(), writer.ContainerId); err != nil || usage.MemLowPressureCounter != nil {
			t.Errorf("usage %v, %v; want no counters", usage, err)
		}
		return
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(a.Work, &disk); err != nil || disk.Type == unix.TMPFS_MAGIC {
		hosttest.Need(t, fmt.Sprintf("a temporary directory on a disk, because the kernel can't free the memory of files in %s (%v)", a.Work, err))
	}
	writer.Command.Value = new("for i in 1 2 3 4 5 6; do dd if=/dev/zero of=file$i bs=1M count=32 conv=fsync; done; exec sleep 1000")
	a.start(writer)
	usage := a.awaitUsage(writer, func(usage *mesos.ResourceStatistics) bool { return usage.GetMemLowPressureCounter() > 0 })
	if usage.MemMediumPressureCounter == nil || usage.MemCriticalPressureCounter == nil {
		t.Errorf("counters: %v", usage)
	}
	if again, err := a.Usage(t.Context(), writer.ContainerId); err != nil || again.GetMemLowPressureCounter() < usage.GetMemLowPressureCounter() {
		t.Errorf("after %v: %v, %v", usage, again, err)
	}
}

// A nested container with its own group has its own limit. If it exceeds the limit, its pod continues.
func TestNestedContainerWithOwnLimit(t *testing.T) {
	a := newAgent(t, false)
	pod := order("pod", "", "cpus:0.2;mem:256", nil)
	pod.Command = nil
	podTerminated := a.start(pod)
	hog := order("hog", memoryHog, "cpus:0.1;mem:32", nil)
	hog.ContainerId.Parent = pod.ContainerId
	hog.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), LinuxInfo: &mesos.LinuxInfo{ShareCgroups: proto.Bool(false)}}
	if end, _ := a.run(hog); len(end.Reasons) != 1 || !strings.Contains(end.Message, "Requested: 32MB") {
		t.Errorf("container over its memory limit: %v", end)
	}
	select {
	case end := <-podTerminated:
		t.Errorf("pod terminated: %v", end)
	default:
	}
}

func TestUnsupportedSubsystem(t *testing.T) {
	hosttest.NeedRoot(t, "to create cgroups")
	for want, options := range map[string]Options{
		"--cgroups_hierarchy=/no/such/folder: no such file": {Hierarchy: "/no/such/folder", Root: "x"},
		"cgroup subsystem memory is not mounted below":      {Hierarchy: t.TempDir(), Root: "x"},
	} {
		if _, err := NewMem(options); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// If a pod runs out of memory, the termination of the responsible container has the reason, no matter which of its
// processes the kernel killed. The other containers terminate afterwards, with the pod.
func TestMemoryLimitOfPod(t *testing.T) {
	a := newAgent(t, false)
	for name, command := range map[string]string{"itself": "exec dd if=/dev/zero of=/dev/null bs=100M count=1", "worker": memoryHog} {
		pod := order(name, "", "cpus:0.2;mem:48", nil)
		pod.Command = nil
		podTerminated := a.start(pod)
		calm := order("calm", "exec sleep 1000", "cpus:0.1;mem:16", nil)
		hog := order("hog", command, "cpus:0.1;mem:16", nil)
		calm.ContainerId.Parent, hog.ContainerId.Parent = pod.ContainerId, pod.ContainerId
		apart := order("apart", "exec sleep 1000", "cpus:0.1;mem:32", nil)
		apart.ContainerId.Parent = pod.ContainerId
		apart.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), LinuxInfo: &mesos.LinuxInfo{ShareCgroups: proto.Bool(false)}}
		others := []<-chan *local.ContainerTerminated{a.start(calm), a.start(apart)}
		end, _ := a.run(hog)
		if len(end.Reasons) != 1 || end.Reasons[0] != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY ||
			!strings.HasPrefix(end.Message, "Memory limit exceeded: Requested: 48MB") {
			t.Errorf("%s: responsible container: %v", name, end)
		}
		for _, other := range others {
			if end := containertest.Await(t, other); len(end.Reasons) > 0 || end.Message != "" {
				t.Errorf("%s: other container: %v", name, end)
			}
		}
		if end := containertest.Await(t, podTerminated); len(end.Reasons) != 1 {
			t.Errorf("%s: pod: %v", name, end)
		}
	}
}
