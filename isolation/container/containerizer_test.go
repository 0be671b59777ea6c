package container

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"google.golang.org/protobuf/proto"
)

const patience = hosttest.Patience

// testHost is a containerizer with its directories and the results of its containers.
type testHost struct {
	t *testing.T
	*Containerizer
	work string
}

func newTestHost(t *testing.T) *testHost {
	t.Helper()
	h := &testHost{t: t, work: processtest.TempDir(t)}
	h.open()
	return h
}

func (h *testHost) open() {
	h.t.Helper()
	var err error
	h.Containerizer, err = New(Options{
		RuntimeDir: filepath.Join(h.work, "runtime"), WorkDir: h.work, Log: zerolog.New(zerolog.NewTestWriter(h.t))})
	if err != nil {
		h.t.Fatal(err)
	}
}

// launched is a container with its result.
type launched struct {
	h       *testHost
	order   *local.LaunchContainer
	pid     uint32
	failure error
	ended   chan *local.ContainerTerminated
}

func (h *testHost) sandbox(id string) string { return filepath.Join(h.work, "sandboxes", id) }

// shell returns an order for a container that runs a shell command.
func (h *testHost) shell(id, script string) *local.LaunchContainer {
	return &local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: proto.String(id)},
		Command:     &mesos.CommandInfo{Value: proto.String(script)},
		Sandbox:     h.sandbox(id),
	}
}

// launch starts a container and waits until it is running or the launch has failed.
func (h *testHost) launch(order *local.LaunchContainer) *launched {
	h.t.Helper()
	l := &launched{h: h, order: order, ended: make(chan *local.ContainerTerminated, 1)}
	done := make(chan struct{})
	h.Launch(order, func(pid uint32, err error) {
		l.pid, l.failure = pid, err
		close(done)
	}, func(end *local.ContainerTerminated) { l.ended <- end })
	receive(h.t, done, "the launch of "+Key(order.GetContainerId()))
	return l
}

// run launches a container, and fails the test if the launch fails.
func (h *testHost) run(order *local.LaunchContainer) *launched {
	h.t.Helper()
	l := h.launch(order)
	if l.failure != nil {
		h.t.Fatalf("launch: %v", l.failure)
	}
	h.endWithTest(order.GetContainerId())
	return l
}

// endWithTest destroys a container at the end of the test, and waits until it has terminated.
func (h *testHost) endWithTest(id *mesos.ContainerID) {
	h.t.Cleanup(func() {
		h.mu.Lock()
		ct := h.containers[Key(id)]
		h.mu.Unlock()
		if ct != nil {
			h.Destroy(id)
			<-ct.gone
		}
	})
}

func (l *launched) end() *local.ContainerTerminated {
	l.h.t.Helper()
	return receive(l.h.t, l.ended, "the end of "+Key(l.order.GetContainerId()))
}

func (l *launched) file(name string) string {
	content, _ := os.ReadFile(filepath.Join(l.order.GetSandbox(), name))
	return string(content)
}

func receive[T any](t *testing.T, from <-chan T, what string) T {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	select {
	case value := <-from:
		return value
	case <-ctx.Done():
		t.Fatalf("timeout while waiting for %s", what)
		panic("unreachable")
	}
}

func TestRunCommand(t *testing.T) {
	h := newTestHost(t)
	order := h.shell("c1", `pwd; echo "$GREETING $PATH"; echo trouble >&2; exit 3`)
	order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: proto.String("GREETING"), Value: proto.String("hello")}}}
	l := h.run(order)
	end := l.end()
	if status := syscall.WaitStatus(end.GetWaitStatus()); !status.Exited() || status.ExitStatus() != 3 {
		t.Errorf("wait status %#x, want exit 3", end.GetWaitStatus())
	}
	if want := h.sandbox("c1") + "\nhello " + command.DefaultPath + "\n"; l.file("stdout") != want {
		t.Errorf("stdout %q, want %q", l.file("stdout"), want)
	}
	if l.file("stderr") != "trouble\n" {
		t.Errorf("stderr %q", l.file("stderr"))
	}
	if info, _ := os.Stat(h.sandbox("c1")); info.Mode().Perm() != sandboxMode {
		t.Errorf("mode of the sandbox: %v", info.Mode())
	}
}

func TestEnvironment(t *testing.T) {
	t.Setenv("AGENTS_OWN", "secret")
	h := newTestHost(t)
	order := h.shell("c1", "")
	order.Command = &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("env"), Arguments: []string{"env"}}
	order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: proto.String("A"), Value: proto.String("1")},
		{Name: proto.String("PATH"), Value: proto.String("/bin:/usr/bin")},
		{Name: proto.String("A"), Value: proto.String("2")}}}
	l := h.run(order)
	l.end()
	if want := "A=2\nPATH=/bin:/usr/bin\n"; l.file("stdout") != want {
		t.Errorf("environment %q, want %q", l.file("stdout"), want)
	}
}

// The command doesn't inherit ignored signals either, for example if the agent was started by nohup.
func TestCommandInheritsNothingFromShim(t *testing.T) {
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT)
	t.Cleanup(func() { signal.Reset(syscall.SIGHUP, syscall.SIGINT) })
	h := newTestHost(t)
	l := h.run(h.shell("c1", `grep -E 'SigBlk|SigIgn|THP_enabled' /proc/self/status; cat /proc/self/timerslack_ns; readlink /proc/$$/fd/0
cut -d ' ' -f 6 /proc/$$/stat; echo $$; exec ls /proc/self/fd`)) // The shell can have additional open files.
	l.end()
	session, directory := fmt.Sprintf("%d\n%d\n", l.pid, l.pid), "3\n" // opened by ls
	want := "THP_enabled:\t1\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000000000\n50000\n/dev/null\n" + session + "0\n1\n2\n" + directory
	if l.file("stdout") != want {
		t.Errorf("stdout %q, want %q", l.file("stdout"), want)
	}
}

func TestLaunchErrors(t *testing.T) {
	h := newTestHost(t)
	h.run(h.shell("taken", "sleep 1000"))
	for _, test := range []struct {
		name   string
		id     string
		change func(*local.LaunchContainer)
		want   string
	}{
		{"missing user", "c1", func(o *local.LaunchContainer) { o.User = "nobody-of-this-name" }, "No such user 'nobody-of-this-name'"},
		{"missing program", "c2", func(o *local.LaunchContainer) {
			o.Command = &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("/no/such/program")}
		}, "failed to execute '/no/such/program' in '" + h.sandbox("c2") + "': no such file or directory"},
		{"program not in PATH", "c3", func(o *local.LaunchContainer) {
			o.Command = &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("no-such-program")}
		}, "failed to execute 'no-such-program': not found in PATH"},
		{"nothing to execute", "c4", func(o *local.LaunchContainer) { o.Command = &mesos.CommandInfo{} }, "a shell command has no value"},
		{"id is taken", "taken", func(*local.LaunchContainer) {}, "container exists already: taken"},
		{"id leads out", "..", func(*local.LaunchContainer) {}, `invalid container id ".."`},
		{"id is a path", "a/b", func(*local.LaunchContainer) {}, `invalid container id "a/b"`},
		{"id is too long", strings.Repeat("x", 243), func(*local.LaunchContainer) {}, "longer than 242 characters"},
		{"relative sandbox", "c5", func(o *local.LaunchContainer) { o.Sandbox = "here" }, "not absolute: 'here'"},
		{"NUL in the command", "c6", func(o *local.LaunchContainer) { o.Command.Value = proto.String("true\x00false") }, "contains a NUL byte"},
		{"variable without name", "c7", func(o *local.LaunchContainer) {
			o.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: proto.String("A=B")}}}
		}, `invalid environment variable name "A=B"`},
		{"image", "c8", func(o *local.LaunchContainer) {
			o.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Mesos: &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{}}}
		}, "asks for a container image, which requires the filesystem/linux isolator"},
		{"Docker", "c9", func(o *local.LaunchContainer) {
			o.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum()}
		}, "requires docker.image"},
		{"Docker image", "c10", func(o *local.LaunchContainer) {
			o.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: new("nginx")}}
		}, "can't run container images: start it as root with --isolation=auto, or with --containerizers=docker,mesos"},
	} {
		t.Run(test.name, func(t *testing.T) {
			order := h.shell(test.id, "true")
			test.change(order)
			l := h.launch(order)
			if l.failure == nil || !strings.Contains(l.failure.Error(), test.want) {
				t.Errorf("error %v, want one with %q", l.failure, test.want)
			}
			if _, known := h.Status(order.GetContainerId()); known && test.id != "taken" {
				t.Error("the container is still registered")
			}
		})
	}
}

func TestKill(t *testing.T) {
	// The shell waits for its child. Both write received signals to a file.
	const script = `trap 'echo first >> log; %s; exit 0' TERM
sh -c 'trap "echo second >> log; exit 0" TERM; echo ready > fifo; while :; do read x < never; done' &
echo ready > fifo; while :; do wait; done`
	for _, test := range []struct {
		name string
		tree bool
		last string
		want []string
	}{
		{"first process", false, "true", []string{"first", "second"}}, // The second process gets the signal after the first has exited.
		{"tree", true, "wait", []string{"first", "second"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := newTestHost(t)
			order := h.shell("c1", "mkfifo fifo never; "+fmt.Sprintf(script, test.last))
			if err := os.MkdirAll(order.GetSandbox(), 0o755); err != nil {
				t.Fatal(err)
			}
			l := h.run(order)
			awaitLines(t, filepath.Join(order.GetSandbox(), "fifo"), 2)
			if err := h.Kill(order.GetContainerId(), syscall.SIGTERM, test.tree); err != nil {
				t.Fatal(err)
			}
			if end := l.end(); end.GetWaitStatus() != 0 || end.GetDestroyed() {
				t.Errorf("end %v, want exit status 0 without SIGKILL", end)
			}
			if got := strings.Fields(l.file("log")); strings.Join(slices.Sorted(slices.Values(got)), " ") != strings.Join(test.want, " ") {
				t.Errorf("signaled %v, want %v", got, test.want)
			}
		})
	}
}

// A process that was stopped with SIGSTOP can also exit gracefully.
func TestKillStoppedProcess(t *testing.T) {
	h := newTestHost(t)
	l := h.run(h.shell("c1", "trap 'echo bye > log; exit 0' TERM; kill -STOP $$; while :; do wait; done"))
	for stands := false; !stands; runtime.Gosched() {
		stat, err := process.ReadStat(int(l.pid))
		if err != nil {
			t.Fatal(err)
		}
		stands = stat.State == 'T'
	}
	if err := h.Kill(l.order.GetContainerId(), syscall.SIGTERM, true); err != nil {
		t.Fatal(err)
	}
	if end := l.end(); end.GetWaitStatus() != 0 || l.file("log") != "bye\n" {
		t.Errorf("end %v, log %q", end, l.file("log"))
	}
}

func TestDestroyKillsAllProcesses(t *testing.T) {
	h := newTestHost(t)
	// A child, an orphaned grandchild, and a process in its own session.
	l := h.run(h.shell("c1", `mkfifo fifo
sleep 1000 & echo $! > fifo
(sleep 1001 & echo $! > fifo)
setsid sh -c 'echo $$ > fifo; exec sleep 1002' &
wait`))
	pids := awaitLines(t, filepath.Join(h.sandbox("c1"), "fifo"), 3)
	h.Destroy(l.order.GetContainerId())
	end := l.end()
	if status := syscall.WaitStatus(end.GetWaitStatus()); !end.GetDestroyed() || status.Signal() != syscall.SIGKILL {
		t.Errorf("end %v, want destroyed by SIGKILL", end)
	}
	for _, pid := range append(pids, fmt.Sprint(l.pid)) {
		if _, err := os.Stat("/proc/" + pid); err == nil {
			t.Errorf("process %s is still running", pid)
		}
	}
}

// awaitLines waits for a named pipe and reads n lines from it. The pipe stays open for all lines, because data that is
// written while it is closed would be lost.
func awaitLines(t *testing.T, fifo string, n int) []string {
	t.Helper()
	lines := make(chan string)
	go func() {
		pipe, err := os.OpenFile(fifo, os.O_RDWR, 0)
		for ; err != nil; pipe, err = os.OpenFile(fifo, os.O_RDWR, 0) {
			runtime.Gosched()
		}
		defer pipe.Close()
		written := bufio.NewScanner(pipe)
		for range n {
			written.Scan()
			lines <- written.Text()
		}
	}()
	var got []string
	for len(got) < n {
		got = append(got, receive(t, lines, fmt.Sprintf("line %d of %s", len(got)+1, fifo)))
	}
	return got
}

func TestDestroyForkingProcess(t *testing.T) {
	h := newTestHost(t)
	// Each process starts a successor and exits immediately.
	script := filepath.Join(h.work, "run-away")
	if err := os.WriteFile(script, []byte("setsid sh "+script+" &\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	l := h.run(h.shell("c1", "mkfifo fifo never; sh "+script+" & echo ready > fifo; read x < never"))
	awaitLines(t, filepath.Join(h.sandbox("c1"), "fifo"), 1)
	h.Destroy(l.order.GetContainerId())
	l.end()
}

func TestShutdown(t *testing.T) {
	h := newTestHost(t)
	pod := h.shell("pod", "")
	pod.Command = nil
	h.run(pod)
	nested := h.shell("x", "sleep 1000")
	nested.ContainerId, nested.Checkpoint = parseID("pod/task"), true
	pid := h.run(nested).pid
	if _, err := New(h.options); !errors.Is(err, host.ErrInUse) {
		t.Errorf("second containerizer with the same runtime directory: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := h.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(fmt.Sprint("/proc/", pid)); err == nil {
		t.Error("a process is still running")
	}
	if left, _ := filepath.Glob(filepath.Join(h.work, "runtime/containers/*")); len(left) > 0 {
		t.Errorf("remaining processes: %v", left)
	}
	h.open()
}

func TestOutputFilesAreNotFollowed(t *testing.T) {
	h := newTestHost(t)
	victim := filepath.Join(h.work, "victim")
	for name, put := range map[string]func(string) error{
		"link": func(path string) error { return os.Symlink(victim, path) },
		"pipe": func(path string) error { return syscall.Mkfifo(path, 0o600) },
	} {
		order := h.shell(name, "echo x")
		if err := os.MkdirAll(order.GetSandbox(), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := put(filepath.Join(order.GetSandbox(), "stdout")); err != nil {
			t.Fatal(err)
		}
		if l := h.launch(order); l.failure == nil || !strings.Contains(l.failure.Error(), "'stdout' is not a regular file") {
			t.Errorf("%s: error %v", name, l.failure)
		}
	}
	if _, err := os.Stat(victim); err == nil {
		t.Error("a file was created through the link")
	}
}
