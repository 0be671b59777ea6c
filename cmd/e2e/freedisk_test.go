package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// startOnOneDisk starts a master, an agent and Marathon that share a small ext4 file system.
func startOnOneDisk(t *testing.T, agentFlags ...string) (c *volumeCluster, disk string) {
	hosttest.Long(t)
	disk, _, _ = hosttest.FreezableDisk(t, 64)
	processtest.EndAllIn(t, disk)
	hosttest.LetOthersIn(t, disk)
	c = &volumeCluster{t: t, master: start(t, "master", "--work_dir="+disk, "--allocation_interval=10ms")}
	c.hosts = map[string]*daemon{"host1": start(t, "agent", append(agentFlags, "--master="+c.master.address, "--work_dir="+disk, "--hostname=host1",
		"--resources=cpus:4;mem:1024;disk:1024", "--registration_backoff_factor=10ms", "--disk_watch_interval=500ms")...)}
	c.master.awaitAgents(1)
	c.marathon = start(t, "marathon", "--master="+c.master.address, "--work_dir="+filepath.Join(disk, "marathon"), "--decline_offer_duration=100")
	return c, disk
}

func (c *volumeCluster) runIdleApp(id, fields string, flags ...string) {
	c.t.Helper()
	definition := writeTemporary(c.t, []byte(`{"cpus": 0.1, "mem": 32, "portDefinitions": [], `+fields+startedOnce+`}`))
	c.succeeds("", append([]string{"app", "run", id, "--file=" + definition, "--command=exec sleep 1000"}, flags...)...)
}

// Volumes are deleted although the only host has no free byte, before and after its reboot.
func TestVolumesAreDeletedOnFullDisk(t *testing.T) {
	t.Parallel()
	c, disk := startOnOneDisk(t)
	c.runIdleApp("db", "", "--volume=data:files")
	c.runIdleApp("unnamed", `"container": {"type": "MESOS", "volumes": [{"containerPath": "own", "mode": "RW", "persistent": {"size": 8}}]}, `)
	volumes := func(pattern string) []string {
		found, _ := filepath.Glob(filepath.Join(disk, "volumes/roles/*", pattern))
		return found
	}
	if len(volumes("*")) != 2 {
		t.Fatalf("volumes: %q", volumes("*"))
	}
	files := volumes("data#*/data")[0]
	fill := func() { hosttest.FillDisk(t, files) }

	fill()
	c.await("impeded", "agents")
	c.fails("in use by /db", "volume", "delete", "data")
	c.succeeds("", "app", "delete", "unnamed", "--yes")
	eventually(t, "the volume without a name is deleted", func() error {
		if len(volumes("unnamed*")) > 0 {
			return os.ErrExist
		}
		return nil
	})
	fill()
	c.succeeds("", "app", "delete", "db")

	daemons := []*daemon{c.master, c.hosts["host1"], c.marathon}
	for _, d := range daemons {
		d.kill(syscall.SIGKILL)
	}
	bootID, err := os.OpenFile(filepath.Join(disk, "meta/boot_id"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer bootID.Close()
	if _, err := bootID.WriteString("former"); err != nil {
		t.Fatal(err)
	}
	fill()
	for _, d := range daemons {
		d.restart()
	}
	c.await("impeded", "agents")
	c.await("/data +ready", "volume", "list")
	fill()
	c.succeeds("^/data: deleted\n(.* is being deleted on host1\n)*$", "volume", "delete", "data", "--yes")
	c.await(" active ", "agents")
	if left := volumes("*"); len(left) > 0 {
		t.Errorf("remaining volumes: %q", left)
	}
}

func TestGenerationIsDeletedOnFullDisk(t *testing.T) {
	t.Parallel()
	c, disk := startOnOneDisk(t)
	c.runIdleApp("db", "", "--volume=data:files")
	former, _ := filepath.Glob(filepath.Join(disk, "volumes/roles/*/data#*/data"))
	if len(former) != 1 {
		t.Fatalf("volumes: %q", former)
	}
	write(t, filepath.Join(former[0], "rows"), "row")
	c.succeeds("", "app", "scale", "db", "0")
	c.await("/data@1 on host1 is kept", "volume", "restore", "data", "--empty")
	hosttest.FillDisk(t, former[0])
	c.await("impeded", "agents")
	c.succeeds("", "app", "run", "web", "--command=exec sleep 1000", "--cpus=0.1", "--mem=32", "--detach")
	c.await("agent host1 can't launch tasks", "why", "/web")
	c.succeeds("/data@1", "volume", "delete", "data@1", "--yes")
	c.await(" active ", "agents")
	c.await(`SNAPSHOT\n/data +ready +host1 .*\n$`, "volume", "list")
}

// An app fills the disk through its root file system. The problem names it, and a command in its container removes the file.
func TestFilesAreRemovedOnFullDisk(t *testing.T) {
	t.Parallel()
	c, disk := startOnOneDisk(t, "--isolation=filesystem/linux,docker/runtime", "--image_providers=docker")
	c.runIdleApp("web", "", "--image="+imagetest.Serve(t, nil).Push("web:1", imageWithVolume(t)), "--volume=small:/data")
	c.fails("No space left", "exec", "web", "--", "sh", "-c", "busybox head -c 5000000 /dev/zero >/data/rows; cat /dev/zero >/large")
	hosttest.FillDisk(t, disk)
	c.await("impeded", "agents")
	c.await(strings.ReplaceAll(`largest users: container files of app /web \(\d+MB\), volume /small \(4.8MB\)`, " ", `\s+`), "trouble")
	hosttest.FillDisk(t, disk)
	c.succeeds("", "exec", "web", "--", "busybox", "rm", "/large")
	c.await(" active ", "agents")
}
