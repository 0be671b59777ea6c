package container

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"google.golang.org/protobuf/proto"
)

// recordingIsolator is an isolator that records its calls, and fails in a selected method.
type recordingIsolator struct {
	name   string
	failAt string
	limit  chan *Limitation

	mu    *sync.Mutex
	calls *[]string
}

func (w recordingIsolator) call(name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	*w.calls = append(*w.calls, w.name+" "+name)
	if name == w.failAt {
		return errors.New("simulated failure")
	}
	return nil
}

func (w recordingIsolator) Name() string                               { return w.name }
func (w recordingIsolator) Recover(context.Context, []Processes) error { return w.call("recover") }
func (w recordingIsolator) Prepare(context.Context, *local.LaunchContainer) error {
	return w.call("prepare")
}
func (w recordingIsolator) Isolate(context.Context, Processes) error    { return w.call("isolate") }
func (w recordingIsolator) Watch(*mesos.ContainerID) <-chan *Limitation { return w.limit }
func (w recordingIsolator) Cleanup(context.Context, *mesos.ContainerID) error {
	return w.call("cleanup")
}
func (w recordingIsolator) Update(context.Context, *mesos.ContainerID, []*mesos.Resource, map[string]float64) error {
	return w.call("update")
}
func (w recordingIsolator) Usage(context.Context, *mesos.ContainerID, *mesos.ResourceStatistics) error {
	return w.call("usage")
}

// withRecordingIsolators returns a containerizer with two isolators. The second one can fail.
func withRecordingIsolators(t *testing.T, failAt string) (*testHost, *[]string, chan *Limitation) {
	t.Helper()
	calls, mu, limit := &[]string{}, &sync.Mutex{}, make(chan *Limitation, 1)
	work := processtest.TempDir(t)
	containerizer, err := New(Options{
		RuntimeDir: filepath.Join(work, "runtime"), Log: zerolog.New(zerolog.NewTestWriter(t)),
		Isolators: []Isolator{
			recordingIsolator{name: "a", mu: mu, calls: calls}, recordingIsolator{name: "b", failAt: failAt, limit: limit, mu: mu, calls: calls}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return &testHost{t: t, Containerizer: containerizer, work: work}, calls, limit
}

func TestOrderOfIsolators(t *testing.T) {
	h, calls, _ := withRecordingIsolators(t, "")
	h.run(h.shell("c1", "true")).end()
	want := []string{"a prepare", "b prepare", "a isolate", "b isolate", "b cleanup", "a cleanup"}
	if !slices.Equal(*calls, want) {
		t.Errorf("calls %q, want %q", *calls, want)
	}
}

func TestFailingIsolator(t *testing.T) {
	for failAt, want := range map[string][]string{
		"prepare": {"a prepare", "b prepare", "b cleanup", "a cleanup"},
		"isolate": {"a prepare", "b prepare", "a isolate", "b isolate", "b cleanup", "a cleanup"},
	} {
		t.Run(failAt, func(t *testing.T) {
			h, calls, _ := withRecordingIsolators(t, failAt)
			l := h.launch(h.shell("c1", "sleep 1000"))
			if l.failure == nil || l.failure.Error() != "isolator b: simulated failure" {
				t.Errorf("error %v", l.failure)
			}
			if !slices.Equal(*calls, want) {
				t.Errorf("calls %q, want %q", *calls, want)
			}
		})
	}
}

func TestLimitation(t *testing.T) {
	h, _, limit := withRecordingIsolators(t, "")
	l := h.run(h.shell("c1", "sleep 1000"))
	limit <- &Limitation{Message: "Memory limit exceeded", Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY,
		Resources: []*mesos.Resource{{Name: proto.String("mem")}}}
	end := l.end()
	if end.GetMessage() != "Memory limit exceeded" || len(end.GetReasons()) != 1 ||
		end.GetReasons()[0] != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY ||
		end.GetLimitation().GetResources()[0].GetName() != "mem" {
		t.Errorf("end %v", end)
	}
}

func TestFailingUpdate(t *testing.T) {
	h, _, _ := withRecordingIsolators(t, "update")
	l := h.run(h.shell("c1", "sleep 1000"))
	if err := h.Update(context.Background(), &local.UpdateContainer{ContainerId: parseID("c1")}); err == nil {
		t.Error("no error")
	}
	if end := l.end(); end.GetReasons()[0] != mesos.TaskStatus_REASON_CONTAINER_UPDATE_FAILED {
		t.Errorf("end %v", end)
	}
}

// restoringIsolator requires that the latest resources are recorded. It can't recover containers whose device is gone.
type restoringIsolator struct{ Defaults }

func (restoringIsolator) Name() string { return "restoring" }
func (restoringIsolator) Restore(order *local.LaunchContainer) error {
	if order.GetContainerId().GetValue() == "broken" {
		return errors.New("its device is gone")
	}
	return nil
}

// An agent starts even if it can't recover a container, for example because a device has failed.
func TestUnrecoverableContainer(t *testing.T) {
	h := newTestHost(t)
	h.formerLife("broken=sleep 1000", "works=sleep 1000")
	h.options.Isolators = []Isolator{restoringIsolator{}}
	h.recover("broken", "works")
	if end := receive(t, h.wait("broken"), "the end of the container"); !strings.Contains(end.GetMessage(), "its device is gone") {
		t.Errorf("result %v", end)
	}
	if ct, err := h.find(parseID("works")); err != nil || ct.hasEnded() {
		t.Errorf("the other container was not recovered: %v", err)
	}
}

// The resources of a pod change when one of its tasks ends. The others continue even if the disk is full.
func TestUpdateWithFullDisk(t *testing.T) {
	disk := hosttest.SmallDisk(t, 64)
	containerizer, err := New(Options{
		RuntimeDir: filepath.Join(disk, "runtime"), Log: zerolog.New(zerolog.NewTestWriter(t)), Isolators: []Isolator{restoringIsolator{}}})
	if err != nil {
		t.Fatal(err)
	}
	h := &testHost{t: t, Containerizer: containerizer, work: processtest.TempDir(t)}
	l := h.run(h.shell("c1", "exec sleep 1000"))
	filler, err := os.Create(filepath.Join(disk, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()
	for err == nil {
		_, err = filler.Write(make([]byte, os.Getpagesize()))
	}
	if err := h.Update(t.Context(), &local.UpdateContainer{ContainerId: l.order.ContainerId}); err != nil {
		t.Error(err)
	}
	if ct, err := h.find(l.order.ContainerId); err != nil || ct.destroyed {
		t.Errorf("the container was destroyed, %v", err)
	}
}

// usageIsolator is an isolator that records the limits of a container.
type usageIsolator struct {
	Defaults
	given []*mesos.Resource
}

func (*usageIsolator) Name() string { return "usage" }
func (m *usageIsolator) Update(_ context.Context, _ *mesos.ContainerID, resources []*mesos.Resource, _ map[string]float64) error {
	m.given = resources
	return nil
}

// Isolators can be slow, so that updates overtake each other. The last update must win.
func TestConcurrentUpdates(t *testing.T) {
	h, isolator := newTestHost(t), &usageIsolator{}
	h.options.Isolators = []Isolator{isolator}
	h.run(h.shell("c1", "sleep 1000"))
	var finish []func(context.Context) error
	for _, mem := range []float64{32, 64} {
		rest, err := h.BeginUpdate(&local.UpdateContainer{ContainerId: parseID("c1"), Resources: []*mesos.Resource{resource("mem", mem)}})
		if err != nil {
			t.Fatal(err)
		}
		finish = append(finish, rest)
	}
	if err := errors.Join(finish[1](t.Context()), finish[0](t.Context())); err != nil {
		t.Fatal(err)
	}
	if mem := isolator.given[0].GetScalar().GetValue(); mem != 64 {
		t.Errorf("memory limit is %v MB, want 64", mem)
	}
}

func resource(name string, value float64) *mesos.Resource {
	return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value}}
}

func TestUsage(t *testing.T) {
	h := newTestHost(t)
	pod := h.shell("pod", "")
	pod.Command, pod.Resources = nil, []*mesos.Resource{resource("cpus", 0.6), resource("mem", 96)}
	h.run(pod)
	nested := h.shell("x", "mkfifo fifo never; i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; echo done > fifo; read x < never")
	nested.ContainerId = parseID("pod/task")
	h.run(nested)
	awaitLines(t, filepath.Join(nested.GetSandbox(), "fifo"), 1)

	usage, err := h.Usage(context.Background(), pod.GetContainerId())
	if err != nil {
		t.Fatal(err)
	}
	if usage.GetTimestamp() == 0 || usage.GetCpusUserTimeSecs()+usage.GetCpusSystemTimeSecs() <= 0 || usage.GetMemRssBytes() < 100<<10 {
		t.Errorf("usage %v", usage)
	}
	// The values that Mesos reports for cpus:0.6;mem:96 without limits.
	usage.Timestamp, usage.CpusUserTimeSecs, usage.CpusSystemTimeSecs, usage.MemRssBytes = proto.Float64(0), nil, nil, nil
	want := &mesos.ResourceStatistics{Timestamp: proto.Float64(0), CpusSoftLimit: proto.Float64(0.6),
		MemLimitBytes: proto.Uint64(100663296), MemSoftLimitBytes: proto.Uint64(100663296)}
	if !proto.Equal(usage, want) {
		t.Errorf("usage %v, want %v", usage, want)
	}

	err = h.Update(context.Background(), &local.UpdateContainer{ContainerId: pod.GetContainerId(),
		Resources: []*mesos.Resource{resource("cpus", 1), resource("mem", 32)}, Limits: map[string]float64{"cpus": 2, "mem": 64}})
	if err != nil {
		t.Fatal(err)
	}
	usage, err = h.Usage(context.Background(), pod.GetContainerId())
	if err != nil || usage.GetCpusSoftLimit() != 1 || usage.GetCpusLimit() != 2 ||
		usage.GetMemSoftLimitBytes() != 32<<20 || usage.GetMemLimitBytes() != 64<<20 {
		t.Errorf("after an update: %v, %v", usage, err)
	}
	if _, err := h.Usage(context.Background(), parseID("nothing")); !errors.Is(err, ErrUnknownContainer) {
		t.Errorf("usage of an unknown container: %v", err)
	}
	status, known := h.Status(parseID("pod/task"))
	if !known || status.GetExecutorPid() == 0 {
		t.Errorf("status %v", status)
	}
}

func TestInfiniteLimits(t *testing.T) {
	statistics := &mesos.ResourceStatistics{}
	Allocate(statistics, []*mesos.Resource{resource("cpus", 1), resource("mem", 32)}, map[string]float64{"cpus": math.Inf(1), "mem": math.Inf(1)})
	total, err := host.Memory()
	if err != nil || statistics.GetCpusLimit() != float64(host.Processors()) || statistics.GetMemLimitBytes() != total {
		t.Errorf("got %v, %v; want the host's processors and memory", statistics, err)
	}
}

func TestOOMScoreAdj(t *testing.T) {
	for _, c := range []struct {
		request, limit float64
		want           int
	}{
		{1024, 2048, 938}, {1024, math.Inf(1), 938}, {1024, 1024, 0}, {1024, 0, 0}, // no limit
		{1, 32, 0}, {1, 64, 999}, // The minimum is 32 MB.
		{32768, 65536, 0}, // more than the host has
	} {
		if got := oomScoreAdj(c.request, c.limit, 16384*megabyte); got != c.want {
			t.Errorf("mem %v, limit %v: got %d, want %d", c.request, c.limit, got, c.want)
		}
	}
	order := &local.LaunchContainer{ContainerId: parseID("c"), Resources: []*mesos.Resource{resource("mem", 32)}, Limits: map[string]float64{"mem": math.Inf(1)}}
	if got := OOMScoreAdj(order); got != 0 {
		t.Errorf("executor: got %d", got)
	}
	order.TaskId = &mesos.TaskID{Value: proto.String("t")}
	if got := OOMScoreAdj(order); got == 0 {
		t.Error("task: got 0")
	}
}

func TestResourceLimits(t *testing.T) {
	h := newTestHost(t)
	limits := func(l ...*mesos.RLimitInfo_RLimit) *mesos.ContainerInfo {
		return &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), RlimitInfo: &mesos.RLimitInfo{Rlimits: l}}
	}
	order := h.shell("c1", "ulimit -Sn; ulimit -Hn; ulimit -Sc; pwd; echo $WORD; exit 5")
	order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: proto.String("WORD"), Value: proto.String("hello")}}}
	order.Container = limits(
		&mesos.RLimitInfo_RLimit{Type: mesos.RLimitInfo_RLimit_RLMT_NOFILE.Enum(), Soft: proto.Uint64(100), Hard: proto.Uint64(200)},
		&mesos.RLimitInfo_RLimit{Type: mesos.RLimitInfo_RLimit_RLMT_CORE.Enum(), Soft: proto.Uint64(0), Hard: proto.Uint64(0)})
	l := h.run(order)
	if end := l.end(); end.GetWaitStatus() != 5<<8 {
		t.Errorf("end %v", end)
	}
	if want := "100\n200\n0\n" + h.sandbox("c1") + "\nhello\n"; l.file("stdout") != want {
		t.Errorf("stdout %q, want %q", l.file("stdout"), want)
	}

	for want, bad := range map[string]*mesos.RLimitInfo_RLimit{
		"needs both a soft and a hard value": {Type: mesos.RLimitInfo_RLimit_RLMT_AS.Enum(), Soft: proto.Uint64(1)},
		"soft value 2 exceeds":               {Type: mesos.RLimitInfo_RLimit_RLMT_AS.Enum(), Soft: proto.Uint64(2), Hard: proto.Uint64(1)},
		"unknown resource limit":             {},
	} {
		order := h.shell("bad", "true")
		order.Container = limits(bad)
		if l := h.launch(order); l.failure == nil || !strings.Contains(l.failure.Error(), want) {
			t.Errorf("error %v, want one with %q", l.failure, want)
		}
	}
	missing := h.shell("c2", "")
	missing.Command = &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("/no/such/program")}
	missing.Container = order.Container
	if l := h.launch(missing); l.failure == nil || !strings.Contains(l.failure.Error(), "failed to execute '/no/such/program'") {
		t.Errorf("missing program: %v", l.failure)
	}
}

func TestVolumeLinks(t *testing.T) {
	h := newTestHost(t)
	shared := processtest.TempDir(t)
	volume := func(v *mesos.Volume) *mesos.ContainerInfo {
		return &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{v}}
	}
	fromParent := func(path string) *mesos.Volume {
		return &mesos.Volume{ContainerPath: proto.String("a/b"), Mode: mesos.Volume_RW.Enum(), Source: &mesos.Volume_Source{
			Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{
				Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: &path}}}
	}
	host := func(from, to string, mode mesos.Volume_Mode) *mesos.Volume {
		return &mesos.Volume{HostPath: &from, ContainerPath: &to, Mode: mode.Enum()}
	}

	order := h.shell("c1", "echo x > data/file")
	order.Container = volume(host(shared, "data", mesos.Volume_RW))
	h.run(order).end()
	if content, _ := os.ReadFile(filepath.Join(shared, "file")); string(content) != "x\n" {
		t.Errorf("content of the volume: %q", content)
	}

	pod := h.shell("pod", "")
	pod.Command = nil
	h.run(pod)
	nested := h.shell("x", "echo y > a/b/file")
	nested.ContainerId, nested.Sandbox = parseID("pod/t"), filepath.Join(pod.GetSandbox(), "containers/t")
	nested.Container = volume(fromParent("shared"))
	h.run(nested).end()
	if content, _ := os.ReadFile(filepath.Join(pod.GetSandbox(), "shared/file")); string(content) != "y\n" {
		t.Errorf("content of the parent's sandbox: %q", content)
	}

	for want, bad := range map[string]*mesos.Volume{
		"container_path must be a relative path":                   host(shared, "/data", mesos.Volume_RW),
		"inside the sandbox":                                       host(shared, "../data", mesos.Volume_RW),
		"a read-only volume requires":                              host(shared, "data", mesos.Volume_RO),
		"no such file or directory":                                host("/no/such/folder", "data", mesos.Volume_RW),
		"the container has no parent":                              fromParent("shared"),
		"unsupported type of volume; without the filesystem/linux": host("relative", "data", mesos.Volume_RW),
	} {
		order := h.shell("bad", "true")
		order.Container = volume(bad)
		if l := h.launch(order); l.failure == nil || !strings.Contains(l.failure.Error(), want) {
			t.Errorf("error %v, want one with %q", l.failure, want)
		}
	}
	escape := h.shell("x", "true")
	escape.ContainerId, escape.Sandbox = parseID("pod/u"), filepath.Join(pod.GetSandbox(), "containers/u")
	escape.Container = volume(fromParent("../../.."))
	if l := h.launch(escape); l.failure == nil || !strings.Contains(l.failure.Error(), "escapes") {
		t.Errorf("error %v", l.failure)
	}
}

// withUsers returns a house whose directories are accessible for other users.
func withUsers(t *testing.T) *testHost {
	t.Helper()
	hosttest.NeedRoot(t, "to act as other users")
	h := newTestHost(t)
	hosttest.LetOthersIn(t, h.work)
	return h
}

func TestSwitchUser(t *testing.T) {
	h := withUsers(t)
	for id, container := range map[string]*mesos.ContainerInfo{
		"plain": nil,
		"limited": {Type: mesos.ContainerInfo_MESOS.Enum(), RlimitInfo: &mesos.RLimitInfo{Rlimits: []*mesos.RLimitInfo_RLimit{
			{Type: mesos.RLimitInfo_RLimit_RLMT_NOFILE.Enum(), Soft: proto.Uint64(100), Hard: proto.Uint64(200)}}}},
	} {
		order := h.shell(id, "id -un; id -Gn; stat -c '%U %a' . stdout; touch mine")
		order.User, order.Container = "nobody", container
		l := h.run(order)
		if end := l.end(); end.GetWaitStatus() != 0 {
			t.Errorf("%s: end %v, stderr %q", id, end, l.file("stderr"))
		}
		if want := "nobody\nnogroup\nnobody 750\nnobody 644\n"; l.file("stdout") != want {
			t.Errorf("%s: stdout %q, want %q", id, l.file("stdout"), want)
		}
	}
}

// A task in a task group can have another user than its executor. It can access its files by their absolute paths.
func TestUserOfNestedContainer(t *testing.T) {
	h := withUsers(t)
	pod := h.shell("pod", "")
	pod.Command = nil
	h.run(pod)
	order := h.shell("x", `id -un; echo mine > "$MESOS_SANDBOX/file" && cat file; ls "$MESOS_SANDBOX/../.."`)
	order.ContainerId, order.Sandbox, order.User = parseID("pod/t"), filepath.Join(pod.GetSandbox(), "containers/t"), "nobody"
	order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: proto.String("PATH"), Value: proto.String("/bin:/usr/bin")},
		{Name: proto.String("MESOS_SANDBOX"), Value: &order.Sandbox}}}
	l := h.run(order)
	l.end()
	if got, want := l.file("stdout"), "nobody\nmine\n"; got != want || !strings.Contains(l.file("stderr"), "Permission denied") {
		t.Errorf("stdout %q, want %q without the executor's files; stderr %q", got, want, l.file("stderr"))
	}
}

// slowFetcher blocks until its context is done.
type slowFetcher struct{ fetching chan struct{} }

func (f slowFetcher) Fetch(ctx context.Context, _ *local.LaunchContainer) error {
	close(f.fetching)
	<-ctx.Done()
	return ctx.Err()
}

func TestDestroyDuringLaunch(t *testing.T) {
	for name, takeBack := range map[string]func(*testHost){
		"destroy": func(h *testHost) { h.Destroy(parseID("c1")) },
		"kill":    func(h *testHost) { h.Kill(parseID("c1"), syscall.SIGTERM, false) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t)
			fetcher := slowFetcher{make(chan struct{})}
			h.options.Fetcher = fetcher
			order := h.shell("c1", "true")
			order.Command.Uris = []*mesos.CommandInfo_URI{{Value: proto.String("http://somewhere")}}
			go func() {
				<-fetcher.fetching
				for _, name := range []string{"stdout", "stderr"} {
					if _, err := os.Stat(filepath.Join(order.GetSandbox(), name)); err != nil {
						t.Errorf("during the download: %v", err)
					}
				}
				takeBack(h)
			}()
			if l := h.launch(order); l.failure == nil || l.failure.Error() != "container destroyed during fetching" {
				t.Errorf("error %v", l.failure)
			}
		})
	}
}

// killingLogger sends a signal to its container in the last step of the launch. If hang is set, it then blocks the launch.
type killingLogger struct {
	h      *testHost
	signal syscall.Signal
	hang   bool
}

func (l killingLogger) Open(ctx context.Context, order *local.LaunchContainer) (stdout, stderr *os.File, err error) {
	if err := l.h.Kill(order.GetContainerId(), l.signal, true); err != nil {
		return nil, nil, err
	}
	if l.hang {
		<-ctx.Done()
		return nil, nil, ctx.Err()
	}
	return sandboxLogger{}.Open(ctx, order)
}

// A command can run before the containerizer knows its process ID. It gets the signal instead of being destroyed, which
// would skip its grace period.
func TestSignalDuringStart(t *testing.T) {
	h := newTestHost(t)
	h.options.Logger = killingLogger{h: h, signal: syscall.SIGTERM}
	if end := h.run(h.shell("c1", "exec sleep 1000")).end(); end.GetWaitStatus() != int32(syscall.SIGTERM) || end.GetDestroyed() {
		t.Errorf("end %v, want termination by SIGTERM", end)
	}
}

func TestSIGKILLAbortsHangingStart(t *testing.T) {
	h := newTestHost(t)
	h.options.Logger = killingLogger{h: h, signal: syscall.SIGKILL, hang: true}
	if l := h.launch(h.shell("c1", "true")); l.failure == nil || l.failure.Error() != "container destroyed during running" {
		t.Errorf("error %v", l.failure)
	}
}

// After an executor has terminated, the agent waits for the end of its containers. If one of them is still being
// launched and fails, the waiting function must be called.
func TestWaitDuringFailingLaunch(t *testing.T) {
	h := newTestHost(t)
	fetcher := slowFetcher{make(chan struct{})}
	h.options.Fetcher = fetcher
	order := h.shell("c1", "true")
	order.Command.Uris = []*mesos.CommandInfo_URI{{Value: proto.String("http://somewhere")}}
	h.Launch(order, func(uint32, error) {}, func(end *local.ContainerTerminated) {
		t.Errorf("result of a failed launch: %v", end)
	})
	receive(t, fetcher.fetching, "the download")
	ended := h.wait("c1")
	h.Destroy(order.GetContainerId())
	if end := receive(t, ended, "the end of c1"); end.GetWaitStatus() != unknownStatus || end.GetMessage() != "container destroyed during fetching" {
		t.Errorf("end %v", end)
	}
}

func TestConcurrentContainers(t *testing.T) {
	h := newTestHost(t)
	const n = 50
	ends := make(chan *local.ContainerTerminated, n)
	for i := range n {
		h.Launch(h.shell(fmt.Sprint("c", i), fmt.Sprint("exit ", i)), func(_ uint32, err error) {
			if err != nil {
				t.Error(err)
			}
		}, func(end *local.ContainerTerminated) { ends <- end })
	}
	for range n {
		end := receive(t, ends, "the end of a container")
		if status := syscall.WaitStatus(end.GetWaitStatus()); Key(end.GetContainerId()) != fmt.Sprint("c", status.ExitStatus()) {
			t.Errorf("%v", end)
		}
	}
}

// blamingIsolator finds that all killed containers exceeded a limit, and calls cleaning while it cleans up after them.
type blamingIsolator struct {
	Defaults
	cleaning func(*mesos.ContainerID)
}

func (*blamingIsolator) Name() string { return "blaming" }
func (*blamingIsolator) SharedLimitation(*mesos.ContainerID) *Limitation {
	return &Limitation{Message: "too much", Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY}
}
func (b *blamingIsolator) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	b.cleaning(id)
	return nil
}

// The kernel kills a process that exceeds the limit of its pod. The pod is then destroyed, while the container of the
// process may already be ending.
func TestReasonIsKeptWhenDestroyed(t *testing.T) {
	work, isolator := processtest.TempDir(t), &blamingIsolator{}
	containerizer, err := New(Options{
		RuntimeDir: filepath.Join(work, "runtime"), Log: zerolog.New(zerolog.NewTestWriter(t)), Isolators: []Isolator{isolator}})
	if err != nil {
		t.Fatal(err)
	}
	isolator.cleaning = containerizer.Destroy
	h := &testHost{t: t, Containerizer: containerizer, work: work}
	if end := h.run(h.shell("hog", "kill -9 $$")).end(); len(end.Reasons) != 1 || end.Message != "too much" {
		t.Errorf("the container ended with %v", end)
	}
}
