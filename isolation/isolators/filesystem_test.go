package isolators

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/gpu/gputest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// Both engines mount file systems and provide devices in the same way. A disk stands for a server, because the kernel
// may lack NFS and CIFS.
func TestFileSystemsAndDevices(t *testing.T) {
	t.Parallel()
	engine, builtIn, work := dockertest.Start(t), newBuiltInEngine(t), processtest.TempDir(t)
	gpus := gpu.Options{Root: gputest.Host(t), Host: []gpu.Device{"/dev/nvidia1", "/dev/nvidia0"}}
	pool, err := gpus.NewPool(filepath.Join(work, "gpus"))
	if err != nil {
		t.Fatal(err)
	}
	builtIn.options.GPU, builtIn.isolation = pool, Auto+",gpu/nvidia"
	builtIn.Close()
	builtIn.Open(builtIn.isolators(t)...)
	oracle, err := docker.New(docker.Options{Socket: engine.Socket, WorkDir: work, RuntimeDir: filepath.Join(work, "run"),
		SandboxDirectory: sandboxDirectory, Cgroups: "/sys/fs/cgroup", GPUs: pool, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { oracle.Close() })
	content := testImage(t, v1.Config{Env: []string{"LD_LIBRARY_PATH=/own"}}, imagetest.File("volume/seed", "from the image\n"))
	image := builtIn.registry.Push("mounts:1", content)
	engine.Load(image, content)

	for name, engine := range map[string]*docker.Containerizer{"docker": oracle, "built-in": nil} {
		t.Run(name, func(t *testing.T) {
			count := 0
			newOrder := func(script string, parameters ...string) *local.LaunchContainer {
				count++
				order := dockerOrder(work, fmt.Sprint(name, count), image, parameters...)
				order.Command = &mesos.CommandInfo{Shell: new(true), Value: new("exec 2>&1; " + script)}
				return order
			}
			mounting := func(f namedvolume.FileSystem, mode mesos.Volume_Mode, script string) *local.LaunchContainer {
				order := newOrder(script)
				order.Container.Volumes = []*mesos.Volume{{ContainerPath: new("/volume"), Mode: &mode, Source: f.Source()}}
				return order
			}
			start := func(order *local.LaunchContainer) (<-chan *local.ContainerTerminated, error) {
				launched, ended := make(chan error, 1), make(chan *local.ContainerTerminated, 1)
				runner := containerizers.New(builtIn.Containerizer, engine, nil, false)
				runner.Launch(order, func(_ uint32, err error) { launched <- err }, func(end *local.ContainerTerminated) { ended <- end })
				return ended, <-launched
			}
			expect := func(order *local.LaunchContainer, want string) {
				t.Helper()
				ended, err := start(order)
				if err != nil {
					t.Fatal(err)
				}
				awaitOutput(t, order, want)
				containertest.Await(t, ended)
			}
			const ro, rw = mesos.Volume_RO, mesos.Volume_RW

			// The files outlive the agent, the container and its sandbox. The host never has the mount.
			disk := namedvolume.FileSystem{Name: "disk", Type: "ext4", Device: newDisk(t), Options: "noexec,commit=77"}
			writer := mounting(disk, rw, `mkdir /volume/part; echo kept > /volume/part/file; grep ' /volume ext4 .*noexec.*commit=77' /proc/mounts && echo mounted
				until [ -e /volume/stop ]; do sleep 0.05; done`)
			ended, err := start(writer)
			if err != nil {
				t.Fatal(err)
			}
			awaitOutput(t, writer, "mounted")
			if mounts, _ := os.ReadFile("/proc/self/mounts"); strings.Contains(string(mounts), disk.Device+" ") {
				t.Errorf("the host has mounted %s", disk.Device)
			}
			if engine == nil {
				ended = builtIn.restart(t, writer)
			}
			expect(mounting(disk, rw, ": > /volume/stop; echo stopped"), "stopped")
			containertest.Await(t, ended)
			os.RemoveAll(writer.GetSandbox())
			part := disk
			part.Subpath = "part"
			reader := mounting(part, ro, "cat /volume/file; rm /volume/file")
			if ended, err := start(reader); err == nil {
				awaitOutput(t, reader, "kept\nrm: can't remove '/volume/file': Read-only file system")
				containertest.Await(t, ended)
			} else if !strings.Contains(err.Error(), "requires Docker API") {
				t.Error(err)
			}
			expect(mounting(disk, ro, "ls /volume; cat /volume/part/file; rm /volume/stop"), "lost+found\npart\nstop\nkept\nrm: can't remove")

			// An empty file system gets the files of the image.
			untouched := disk
			untouched.NoCopy = true
			expect(mounting(disk, rw, "rm -r /volume/* && echo removed"), "removed")
			expect(mounting(untouched, rw, `echo "[$(ls /volume)]"`), "[]")
			expect(mounting(disk, rw, "cat /volume/seed"), "from the image")

			password := &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("se,s4me")}}
			_, err = start(mounting(namedvolume.FileSystem{Name: "far", Type: "nofs", Device: "//far/share", Options: "user=a", Password: password}, rw, "true"))
			want := map[string]string{"docker": "no such device", "built-in": "volume '/volume': mount //far/share of type nofs: the kernel of this host doesn't support the type"}[name]
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s4me") {
				t.Errorf("an unknown type: %v", err)
			}

			computer := newOrder(`ls /dev/nvidia*; : < /dev/nvidia1 && echo $PATH $LD_LIBRARY_PATH`)
			one, _ := resources.Parse("gpus:1", "*")
			computer.Resources = append(computer.Resources, one.Protos()...)
			expect(computer, "/dev/nvidia1\n/dev/nvidiactl\n/bin:/usr/local/nvidia/bin /own:/usr/local/nvidia/lib64")

			const open = "mknod /dev/later c 10 229; (: < /dev/later) && echo opened"
			expect(newOrder(open), "not permitted")
			expect(newOrder(open, "device-cgroup-rule=c 10:* mr"), "opened")
		})
	}
}

// newDisk returns a block device with an ext4 file system.
func newDisk(t *testing.T) string {
	t.Helper()
	const script = `truncate --size=8M "$0" && mkfs.ext4 -q "$0" >&2 && losetup --find --show "$0"`
	output, err := exec.Command("sh", "-c", script, filepath.Join(t.TempDir(), "disk.img")).Output()
	if err != nil {
		hosttest.Need(t, "a loop device: "+err.Error())
	}
	device := strings.TrimSpace(string(output))
	t.Cleanup(func() { exec.Command("losetup", "--detach", device).Run() })
	return device
}
