package cgroups

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// A container of the type DOCKER finds its limits at the top of /sys/fs/cgroup, and also at the path in /proc/self/cgroup,
// where Java looks for them. It sees no other groups, and can't change its own.
func TestLimitsInsideDockerType(t *testing.T) {
	hosttest.NeedRoot(t, "to run images")
	const remounted = "TROUPE_TEST_REMOUNTED"
	if guest.Inside() && os.Getenv(remounted) == "" { // pivot_root(2) doesn't accept the initial file system as the old root.
		again := exec.Command("sh", "-c", `mkdir -p /again && mount --rbind / /again && exec chroot /again /init -test.run="^$0$"`, t.Name())
		again.Env, again.SysProcAttr = append(os.Environ(), remounted+"=1"), &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}
		if output, err := again.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	const script = `cd /sys/fs/cgroup; grep -v ':/$' /proc/self/cgroup
		cat memory.max pids.max memory/memory.limit_in_bytes pids/pids.max 2>/dev/null
		ls -d */memory.stat */*/memory.stat 2>/dev/null | grep -v '^memory/memory.stat'
		mkdir own memory/own 2>&1 | grep -c 'Read-only'`
	registry := t.TempDir()
	probe := imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", script}}, imagetest.Busybox(t))
	if err := tarball.WriteToFile(registry+"/probe.tar", nil, probe); err != nil {
		t.Fatal(err)
	}
	store, err := image.Open(image.Options{Dir: t.TempDir(), Registry: registry})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	files := filesystem.Options{Images: store, SandboxDirectory: "/sandbox"}
	a := newAgentWith(t, Options{}, NewMem, NewPIDs,
		func(Options) (container.Isolator, error) { return filesystem.NewLinux(files) },
		func(Options) (container.Isolator, error) { return filesystem.NewDockerRuntime(files) })
	limited := order("limited", "", "mem:64", nil)
	limited.Sandbox, limited.Command = a.Work+"/sandbox", &mesos.CommandInfo{Shell: new(false)}
	limited.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{
		Image: new("probe"), Parameters: []*mesos.Parameter{{Key: new("pids-limit"), Value: new("40")}},
	}}
	if got := strings.Fields(a.Run(limited)); len(got) != 3 || got[0] != "67108864" || got[1] != "40" || got[2] == "0" {
		t.Errorf("the container sees %q, want its limits, and a read-only file system", got)
	}
}
