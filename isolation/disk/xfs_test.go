package disk_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

func TestMain(m *testing.M) { guest.Main(m) }

// Few hosts have an unused XFS disk, and some kernels don't support quotas. The guest has both.
func TestXFSInGuest(t *testing.T) {
	hosttest.Slow(t, "kernel")
	if guest.Inside() {
		t.Skip("this is the guest")
	}
	mkfs, err := exec.LookPath("mkfs.xfs")
	if err != nil {
		hosttest.Need(t, "mkfs.xfs (.ci/setup)")
	}
	image := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 320<<20); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.Command(mkfs, "-q", image).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	guest.Test(t, guest.Options{Run: "XFS", Modules: []string{"kernel/lib/libcrc32c", "kernel/fs/xfs/xfs"}, Disk: image})
}

// onXFS returns an agent with its work directory on XFS, and with three project IDs.
func onXFS(t *testing.T, options disk.Options) (a *containertest.Agent, isolator func() container.Isolator) {
	t.Helper()
	if !guest.Inside() {
		t.Skip("TestXFSInGuest runs this test in a guest")
	}
	a = containertest.New(t)
	a.Close()
	if err := syscall.Mount("/dev/nvme0n1", a.Work, "xfs", 0, "pquota"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Unmount(a.Work, syscall.MNT_DETACH) })
	options.WorkDir, options.Projects, options.Log = a.Work, resources.Range{Begin: 5000, End: 5002}, zerolog.New(zerolog.NewTestWriter(t))
	isolator = func() container.Isolator {
		made, err := disk.NewXFS(options)
		if err != nil {
			t.Fatal(err)
		}
		return made
	}
	a.Open(isolator())
	return a, isolator
}

// The kernel rejects writes of a task beyond its limit, but not those of other tasks. Limits also apply after a restart
// of the agent.
func TestXFSLimit(t *testing.T) {
	a, isolator := onXFS(t, disk.Options{Enforce: true})
	const fill = "mkfifo never; dd if=/dev/zero of=big bs=64k count=128; read x < never"
	small, large := shell(t, a, "small", fill, "disk:4"), shell(t, a, "large", fill, "disk:16")
	launch(t, a, small)
	launch(t, a, large)
	used := func(id string) (bytes uint64) {
		statistics, err := a.Usage(t.Context(), &mesos.ContainerID{Value: &id})
		if err != nil {
			t.Fatal(err)
		}
		return statistics.GetDiskUsedBytes()
	}
	for deadline := time.Now().Add(patience); used("small") < 4<<20-64<<10 || used("large") < 8<<20; {
		if time.Now().After(deadline) {
			t.Fatalf("usage is still %d and %d bytes", used("small"), used("large"))
		}
	}
	a.Close()
	a.Open(isolator())
	if _, err := a.Recover(t.Context(), []*mesos.ContainerID{small.ContainerId, large.ContainerId}); err != nil {
		t.Fatal(err)
	}
	if used("small") > 4<<20 || used("large") < 8<<20 {
		t.Errorf("after the restart: %d and %d bytes", used("small"), used("large"))
	}
	why := shell(t, a, "why", "why=$(dd if=/dev/zero of=big bs=1M count=8 2>&1); rm big; echo $why", "disk:4")
	if out := a.Run(why); !strings.Contains(out, "No space left on device") {
		t.Errorf("output %q", out)
	}
}

// Project IDs are reused, so that three are enough for any number of consecutive tasks. Each task starts with no usage.
func TestXFSReusesProjects(t *testing.T) {
	a, isolator := onXFS(t, disk.Options{Enforce: true})
	isolator().(interface {
		Gauges(add func(name string, value float64))
	}).Gauges(func(name string, value float64) {
		if value != 3 {
			t.Errorf("%s is %v before the first task", name, value)
		}
	})
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		order := shell(t, a, id, "dd if=/dev/zero of=big bs=1M count=3 2> /dev/null && echo written", "disk:4")
		if out := a.Run(order); out != "written\n" {
			t.Errorf("task %s: %q", id, out)
		}
	}
}

func TestXFSKill(t *testing.T) {
	a, _ := onXFS(t, disk.Options{Enforce: true, Kill: true, Interval: 10 * time.Millisecond})
	end := containertest.Await(t, launch(t, a, shell(t, a, "c", "dd if=/dev/zero of=big bs=1M count=8; mkfifo never; read x < never", "disk:4")))
	if len(end.Reasons) != 1 || end.Reasons[0] != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK || !strings.Contains(end.Message, "exceeds quota (4MB)") {
		t.Errorf("container terminated: %v", end)
	}
}

func TestProjectRange(t *testing.T) {
	if got, err := disk.ParseProjects("[5000-10000]"); err != nil || got != (resources.Range{Begin: 5000, End: 10000}) {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"", "5000", "[0-5]", "[7-6]", "[1-4294967296]"} {
		if got, err := disk.ParseProjects(bad); err == nil {
			t.Errorf("%q: %v", bad, got)
		}
	}
}
