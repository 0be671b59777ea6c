package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/troupe-project/troupe/isolation/internal/race"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"google.golang.org/protobuf/proto"
)

// helperMemory is the maximum memory of all helper processes of a running task, in kB of PSS.
const helperMemory = 4096

// pss returns the proportional set size of a process in kB.
func pss(t testing.TB, pid int) int {
	t.Helper()
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		var kB int
		if n, _ := fmt.Sscanf(line, "Pss: %d kB", &kB); n == 1 {
			return kB
		}
	}
	t.Fatalf("no Pss in %s", content)
	return 0
}

func TestShimMemory(t *testing.T) {
	if race.Enabled() {
		t.Skip("the race detector's own memory is no subject of this test")
	}
	h := newTestHost(t)
	for n := range 3 {
		l := h.run(h.shell(fmt.Sprint("c", n), "mkfifo fifo; echo ready > fifo; exec sleep 1000"))
		awaitLines(t, filepath.Join(l.order.GetSandbox(), "fifo"), 1)
		state, err := h.directoryOf(l.order.GetContainerId()).state()
		if err != nil {
			t.Fatal(err)
		}
		used := pss(t, state.ShimPID)
		t.Logf("PSS of shim %d: %d kB", n+1, used)
		if used > helperMemory {
			t.Errorf("the shim uses %d kB, more than %d", used, helperMemory)
		}
	}
}

// BenchmarkLaunch measures the time until the first process runs, and until `true` has exited.
func BenchmarkLaunch(b *testing.B) {
	work := processtest.TempDir(b)
	containerizer, err := New(Options{RuntimeDir: filepath.Join(work, "runtime"), Log: zerolog.Nop()})
	if err != nil {
		b.Fatal(err)
	}
	var starting, running float64
	for i := 0; b.Loop(); i++ {
		order := &local.LaunchContainer{
			ContainerId: &mesos.ContainerID{Value: proto.String(fmt.Sprint(i))}, Checkpoint: true,
			Command: &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("/bin/true")},
			Sandbox: filepath.Join(work, "sandboxes", fmt.Sprint(i)),
		}
		launched, ended := make(chan error, 1), make(chan struct{})
		begin := b.Elapsed()
		containerizer.Launch(order, func(_ uint32, err error) { launched <- err }, func(*local.ContainerTerminated) { close(ended) })
		if err := <-launched; err != nil {
			b.Fatal(err)
		}
		started := b.Elapsed()
		<-ended
		starting += (started - begin).Seconds()
		running += (b.Elapsed() - started).Seconds()
	}
	b.ReportMetric(starting/float64(b.N)*1e3, "ms/launch")
	b.ReportMetric(running/float64(b.N)*1e3, "ms/end")
}

// BenchmarkOutput measures the throughput of a task that writes 1 GB to a file, or to a shim that rotates files. The CPU
// time is that of the whole container with its shim.
func BenchmarkOutput(b *testing.B) {
	for _, name := range []string{"sandbox", RotateLogger} {
		b.Run(name, func(b *testing.B) {
			work := processtest.TempDir(b)
			logger, err := NewLogger(name)
			if err != nil {
				b.Fatal(err)
			}
			containerizer, err := New(Options{RuntimeDir: filepath.Join(work, "runtime"), Logger: logger, Log: zerolog.Nop()})
			if err != nil {
				b.Fatal(err)
			}
			const size = 1 << 30
			b.SetBytes(size)
			before := childrenCPUTime(b)
			for i := 0; b.Loop(); i++ {
				ended := make(chan struct{})
				sandbox := filepath.Join(work, "sandboxes", fmt.Sprint(i))
				containerizer.Launch(&local.LaunchContainer{
					ContainerId: parseID(fmt.Sprint(i)), Command: &mesos.CommandInfo{Value: proto.String(fmt.Sprint("yes | head -c ", size))}, Sandbox: sandbox,
				}, func(uint32, error) {}, func(*local.ContainerTerminated) { close(ended) })
				<-ended
				os.RemoveAll(sandbox)
			}
			if err := containerizer.Shutdown(b.Context()); err != nil { // waits for the shims, whose CPU time then counts
				b.Error(err)
			}
			b.ReportMetric((childrenCPUTime(b)-before)/float64(b.N), "cpu-s/op")
		})
	}
}

// childrenCPUTime returns the CPU time of all child processes that have exited, in seconds.
func childrenCPUTime(b *testing.B) float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

// BenchmarkSignal measures the time to send a signal to all processes of a container while many others are running.
// Thousands of containers can be stopped at once.
func BenchmarkSignal(b *testing.B) {
	for _, others := range []int{0, 200} {
		b.Run(fmt.Sprintf("others=%d", others), func(b *testing.B) {
			work := processtest.TempDir(b)
			containerizer, err := New(Options{RuntimeDir: filepath.Join(work, "runtime"), Log: zerolog.Nop()})
			if err != nil {
				b.Fatal(err)
			}
			launched := make(chan error)
			for i := range others + 1 {
				containerizer.Launch(&local.LaunchContainer{
					ContainerId: parseID(fmt.Sprint(i)), Command: &mesos.CommandInfo{Value: proto.String("exec sleep 1000")},
					Sandbox: filepath.Join(work, "sandboxes", fmt.Sprint(i)),
				}, func(_ uint32, err error) { launched <- err }, func(*local.ContainerTerminated) {})
				if err := <-launched; err != nil {
					b.Fatal(err)
				}
			}
			for b.Loop() {
				if err := containerizer.Kill(parseID("0"), syscall.SIGCONT, true); err != nil {
					b.Fatal(err)
				}
			}
			if err := containerizer.Shutdown(b.Context()); err != nil {
				b.Error(err)
			}
		})
	}
}
