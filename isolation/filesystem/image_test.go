package filesystem

import (
	"archive/tar"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// newImageAgent returns an agent with the isolators filesystem/linux and docker/runtime.
func newImageAgent(t *testing.T, options image.Options) (*containertest.Agent, *image.Store) {
	t.Helper()
	hosttest.NeedRoot(t, "to unpack and mount images")
	options.Dir, options.Log = t.TempDir(), zerolog.New(zerolog.NewTestWriter(t))
	store, err := image.Open(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return containertest.New(t, isolators(t, store)...), store
}

func isolators(t *testing.T, store *image.Store) []container.Isolator {
	t.Helper()
	var all []container.Isolator
	for _, make := range []func(Options) (container.Isolator, error){NewLinux, NewDockerRuntime} {
		isolator, err := make(Options{Images: store, SandboxDirectory: "/mnt/mesos/sandbox"})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, isolator)
	}
	return all
}

func withImage(order *local.LaunchContainer, name string) *local.LaunchContainer {
	order.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
		Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}}
	return order
}

func TestContainerWithImage(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	name := registry.Push("shell:1", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	for _, backend := range []string{"overlay", "copy"} {
		t.Run(backend, func(t *testing.T) {
			a, _ := newImageAgent(t, image.Options{Backend: backend})
			order := withImage(a.Shell("c1", `pwd; echo $MESOS_SANDBOX; ls /; ls -A /root 2>/dev/null; id -u; ls /dev; echo x > /dev/null && head -c 3 /dev/zero | wc -c
				touch /proc/sys/x /sys/x 2>/dev/null || echo protected; echo kept > kept; echo changed > /bin/new; cat data/file`), name)
			order.Container.Volumes = []*mesos.Volume{containertest.HostPath(newFolder(t, "volume\n"), "data", ro)}
			want := "/mnt/mesos/sandbox\n/mnt/mesos/sandbox\nbin\ndev\netc\nmnt\nproc\nsys\ntmp\n0\n" +
				"fd\nfull\nnull\nptmx\npts\nrandom\nshm\nstderr\nstdin\nstdout\ntty\nurandom\nzero\n3\nprotected\nvolume\n"
			if got := a.Run(order); got != want {
				t.Errorf("the container wrote %q\nwant %q", got, want)
			}
			if got := a.File(order, "kept"); got != "kept\n" {
				t.Errorf("the sandbox contains %q", got)
			}
			again := withImage(a.Shell("c2", "ls /bin/new 2>&1"), name)
			ended, err := a.Start(again)
			if err != nil {
				t.Fatal(err)
			}
			if end := containertest.Await(t, ended); end.GetWaitStatus() == 0 {
				t.Error("a container sees changes that another container made to its image")
			}
		})
	}
}

// The kernel reports the host's memory, keys, timers and hardware in these files. Docker and Mesos hide the same ones.
func TestSensitiveKernelFilesAreHidden(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	name := registry.Push("shell:1", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	a, _ := newImageAgent(t, image.Options{})
	hidden := strings.Fields(`/proc/acpi /proc/asound /proc/interrupts /proc/kcore /proc/key-users /proc/keys /proc/latency_stats /proc/sched_debug
		/proc/scsi /proc/timer_list /proc/timer_stats /sys/devices/virtual/powercap /sys/firmware /sys/devices/system/cpu/cpu0/thermal_throttle`)
	script := `for path in ` + strings.Join(hidden, " ") + `; do
		if [ -d $path ]; then ls -A $path; elif [ -e $path ]; then head -c 100 $path; fi
		(echo x > $path/x) 2>/dev/null && echo $path can be written
	done; echo done`
	if _, err := os.Stat("/proc/keys"); err != nil {
		t.Fatal(err) // Without files to hide, the test would prove nothing.
	}
	if got := a.Run(withImage(a.Shell("c", script), name)); got != "done\n" {
		t.Errorf("the container reads %q", got)
	}
}

// Mount points need no changes of the image, and the image's own files take precedence. All files of a container are deleted.
func TestMountPointsAndRemoval(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	name := registry.Push("shell:1", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t), imagetest.Layer(t, imagetest.Folder("etc"), imagetest.File("etc/own", "own\n"))))
	a, store := newImageAgent(t, image.Options{Backend: "overlay", Sandbox: "/mnt/mesos/sandbox"})
	order := withImage(a.Shell("c", "cat /etc/own > /copy && cp /copy copy; busybox mkfifo go; cat go"), name)
	ended, err := a.Start(order)
	if err != nil {
		t.Fatal(err)
	}
	pipe := filepath.Join(order.GetSandbox(), "go")
	hosttest.Eventually(t, "copy a file", func() error { _, err := os.Stat(pipe); return err })
	upper := store.Changes(order.GetContainerId())[0]
	if changes, _ := filepath.Glob(upper + "/*"); len(changes) != 1 || a.File(order, "copy") != "own\n" {
		t.Errorf("changes: %q; the copy contains %q", changes, a.File(order, "copy"))
	}
	if err := os.WriteFile(pipe, nil, 0); err != nil {
		t.Fatal(err)
	}
	containertest.Await(t, ended)
	hosttest.Eventually(t, "delete the container's files", func() error {
		if left, _ := filepath.Glob(filepath.Join(upper, "../../../../r*/*")); len(left) > 0 { // roots and removed
			return errors.New(left[0])
		}
		return nil
	})
}

// Ordinary images have the link /var/run -> ../run. TestLinksInImage of package isolators has all kinds, for one backend.
func TestRelativeLinkInImage(t *testing.T) {
	marker, source := t.TempDir(), newFolder(t, "volume\n")
	name := imagetest.Serve(t, nil).Push("link", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t),
		imagetest.Layer(t, imagetest.Folder("var"), imagetest.Link("var/run", "../.."+marker))))
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		order := withImage(a.Shell(backend, "cat /var/run/data/file "+marker+"/data/file"), name)
		order.Container.Volumes = []*mesos.Volume{containertest.HostPath(source, "/var/run/data", ro)}
		if got := a.Run(order); got != "volume\nvolume\n" {
			t.Errorf("%s: the container reads %q", backend, got)
		}
		if created, _ := os.ReadDir(marker); len(created) > 0 {
			t.Errorf("%s: %v was created on the host", backend, created)
		}
	}
}

// Each build step that changes no files adds the same empty layer.
func TestImageWithRepeatedLayers(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	which := func(text string) v1.Layer { return imagetest.Layer(t, imagetest.File("which", text+"\n")) }
	empty := imagetest.Layer(t)
	name := registry.Push("repeats", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t), empty, which("one"), empty, which("two"), which("one")))
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		if got := a.Run(withImage(a.Shell(backend, "cat /which"), name)); got != "one\n" {
			t.Errorf("%s: the container reads %q", backend, got)
		}
	}
}

// A layer can remove a folder and create another one with the same name, in any order. The files of the removed folder
// must not reappear.
func TestLayerReplacesFolder(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	folders := []string{"removed-first", "made-first", "unlisted", "by-a-file"}
	var below []*imagetest.Entry
	for _, name := range folders {
		below = append(below, imagetest.Folder(name), imagetest.File(name+"/old", ""))
	}
	name := registry.Push("replaced", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t), imagetest.Layer(t, below...), imagetest.Layer(t,
		imagetest.File(".wh.removed-first", ""), imagetest.Folder("removed-first"), imagetest.File("removed-first/new", ""),
		imagetest.Folder("made-first"), imagetest.File("made-first/new", ""), imagetest.File(".wh.made-first", ""),
		imagetest.File(".wh.unlisted", ""), imagetest.File("unlisted/new", ""),
		imagetest.File("by-a-file", ""), imagetest.File(".wh.by-a-file", ""))))
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		got := a.Run(withImage(a.Shell(backend, "cd /; ls -d "+strings.Join(folders, "/* ")), name))
		if want := "by-a-file\nmade-first/new\nremoved-first/new\nunlisted/new\n"; got != want {
			t.Errorf("%s: the container lists %q, want %q", backend, got, want)
		}
	}
}

// Device files of an image must not work, since one could be the host's disk. The test uses a copy of /dev/null.
func TestDeviceFilesOfImagesAreDisabled(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	null := imagetest.File("null", "")
	null.Typeflag, null.Devmajor, null.Devminor, null.Mode = tar.TypeChar, 1, 3, 0o666
	name := registry.Push("device", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t), imagetest.Layer(t, null)))
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		if got := a.Run(withImage(a.Shell(backend, "(: < /null) 2>&1 || true"), name)); !strings.Contains(got, "Permission denied") {
			t.Errorf("%s: the container wrote %q", backend, got)
		}
	}
}

func TestImageConfigurationProvidesDefaults(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	a, _ := newImageAgent(t, image.Options{Registry: registry.URL})
	config := func(entrypoint, cmd string) string {
		name := strings.ToLower("e" + strings.ReplaceAll(entrypoint+"-c"+cmd, " ", "."))
		registry.Push(name, imagetest.Image(t, v1.Config{
			Entrypoint: strings.Fields(entrypoint), Cmd: strings.Fields(cmd), WorkingDir: "/tmp", User: "1234", Env: []string{"A=image", "B=image", "PATH=/bin"},
		}, imagetest.Busybox(t)))
		return name
	}
	value := func(text string) *string { return &text }
	for i, test := range []struct {
		entrypoint, cmd string
		command         *mesos.CommandInfo
		want            string
	}{
		{"echo e", "c d", &mesos.CommandInfo{}, "e c d\n"},
		{"echo e", "c d", &mesos.CommandInfo{Arguments: []string{"x"}}, "e x\n"},
		{"echo e", "", &mesos.CommandInfo{}, "e\n"},
		{"", "echo c", &mesos.CommandInfo{}, "c\n"},
		{"", "echo c", &mesos.CommandInfo{Arguments: []string{"x"}}, "x\n"},
		{"echo e", "c", &mesos.CommandInfo{Value: value("pwd")}, "/tmp\n"},
		{"echo e", "c", &mesos.CommandInfo{Value: value("echo"), Arguments: []string{"echo", "own"}}, "own\n"},
		{"echo e", "c", &mesos.CommandInfo{Shell: proto.Bool(true), Value: value("echo $A $B $PATH")}, "image task /bin\n"},
		{"", "id -u", &mesos.CommandInfo{}, "65534\n"}, // the user of the task, not of the image
	} {
		if test.command.Shell == nil {
			test.command.Shell = proto.Bool(false)
		}
		order := withImage(a.Shell(fmt.Sprint("c", i), ""), config(test.entrypoint, test.cmd))
		order.Command, order.User = test.command, "nobody"
		order.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: value("B"), Value: value("task")}}}
		if got := a.Run(order); got != test.want {
			t.Errorf("entry point %q, cmd %q, %v: %q, want %q", test.entrypoint, test.cmd, test.command, got, test.want)
		}
	}
}

// Images rely on this, since Docker does it too.
func TestWorkingDirectoryOfImageIsCreated(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	name := registry.Push("worker", imagetest.Image(t, v1.Config{WorkingDir: "/srv/app"}, imagetest.Busybox(t)))
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		order := withImage(a.Shell(backend, "pwd; stat -c '%u %a' ."), name)
		order.User = "nobody"
		if got := a.Run(order); got != "/srv/app\n0 755\n" {
			t.Errorf("%s: the container wrote %q", backend, got)
		}
	}
}

func TestImageVolume(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	name := registry.Push("data", imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("file", "of the image\n"))))
	shell := registry.Push("shell", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		for _, order := range []*local.LaunchContainer{a.Shell("host", ""), withImage(a.Shell("image", ""), shell)} {
			order.Command.Value = proto.String("cat data/file fixed/file; echo x > data/file; cat data/file; (echo x > fixed/file) 2>/dev/null || echo read-only")
			for path, mode := range map[string]mesos.Volume_Mode{"data": rw, "fixed": ro} {
				order.Container.Volumes = append(order.Container.Volumes, &mesos.Volume{
					ContainerPath: &path, Mode: mode.Enum(), Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}})
			}
			if got, want := a.Run(order), "of the image\nof the image\nx\nread-only\n"; got != want {
				t.Errorf("%s: %q, want %q", backend, got, want)
			}
		}
	}
}

// The tasks of a group have their own images, and share files through the sandbox of their executor.
func TestTaskGroupWithImages(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	a, _ := newImageAgent(t, image.Options{Registry: registry.URL})
	pod := a.Shell("pod", "")
	pod.Command = nil
	if _, err := a.Start(pod); err != nil {
		t.Fatal(err)
	}
	for i, script := range []string{"cat /which > shared/file", "cat /which shared/file"} {
		name := fmt.Sprint("task", i)
		registry.Push(name, imagetest.Image(t, v1.Config{}, imagetest.Busybox(t), imagetest.Layer(t, imagetest.File("which", name+"\n"))))
		task := withImage(a.Nested(pod, a.Shell(name, script)), name)
		task.User = "nobody"
		task.Container.Volumes = []*mesos.Volume{containertest.SandboxPath(parent, "common", "shared")}
		if got := a.Run(task); i == 1 && got != "task1\ntask0\n" {
			t.Errorf("the second task reads %q", got)
		}
	}
}

// A secret must exist only in memory, never on disk.
func TestSecretVolumeIsInMemory(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	shell := registry.Push("shell", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	a, store := newImageAgent(t, image.Options{})
	a.Close()
	a.Open(append(isolators(t, store), NewSecret())...)
	const value = "pass\x00word\n"
	for _, order := range []*local.LaunchContainer{a.Shell("host", ""), withImage(a.Shell("image", ""), shell)} {
		order.User = "nobody"
		order.Command.Value = proto.String(`stat -c "%u %a" keys/one; read x < fifo; cat keys/one`)
		order.Container.Volumes = []*mesos.Volume{{ContainerPath: proto.String("keys/one"), Mode: ro.Enum(), Source: &mesos.Volume_Source{
			Type:   mesos.Volume_Source_SECRET.Enum(),
			Secret: &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte(value)}}}}}
		fifo := filepath.Join(order.GetSandbox(), "fifo")
		if err := errors.Join(os.MkdirAll(order.GetSandbox(), 0o755), syscall.Mkfifo(fifo, 0o666), os.Chmod(fifo, 0o666)); err != nil {
			t.Fatal(err)
		}
		ended, err := a.Start(order)
		if err != nil {
			t.Fatal(err)
		}
		reader, err := os.OpenFile(fifo, os.O_WRONLY, 0) // blocks until the container reads
		if err != nil {
			t.Fatal(err)
		}
		filepath.WalkDir(a.Work, func(path string, entry fs.DirEntry, _ error) error {
			if entry.Type().IsRegular() {
				if content, _ := os.ReadFile(path); strings.Contains(string(content), value) {
					t.Errorf("%s contains the secret", path)
				}
			}
			return nil
		})
		reader.Close()
		containertest.Await(t, ended)
		if got, want := a.File(order, "stdout"), "65534 400\n"+value; got != want {
			t.Errorf("the container wrote %q, want %q: %s", got, want, a.File(order, "stderr"))
		}
		os.Remove(filepath.Join(order.GetSandbox(), "stdout")) // The next container uses the same sandbox.
	}
}

// A container with an image keeps running without its agent. The next agent recovers it and cleans up after it.
func TestContainerWithImageAfterAgentRestart(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	options := image.Options{Dir: t.TempDir(), Log: zerolog.New(zerolog.NewTestWriter(t))}
	hosttest.NeedRoot(t, "to unpack and mount images")
	open := func() *image.Store {
		store, err := image.Open(options)
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	store := open()
	a := containertest.New(t, isolators(t, store)...)
	order := withImage(a.Shell("c1", "read x < fifo; cat /bin/true > /dev/null && echo still here"), registry.Push("shell", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t))))
	fifo := filepath.Join(order.GetSandbox(), "fifo")
	if err := errors.Join(os.MkdirAll(order.GetSandbox(), 0o755), syscall.Mkfifo(fifo, 0o666)); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Start(order); err != nil {
		t.Fatal(err)
	}
	a.Close()
	store.Close()

	store = open()
	defer store.Close()
	a.Open(isolators(t, store)...)
	if recovered, err := a.Recover(t.Context(), []*mesos.ContainerID{order.GetContainerId()}); err != nil || len(recovered) != 1 {
		t.Fatalf("recovered %v, %v", recovered, err)
	}
	ended := make(chan *local.ContainerTerminated, 1)
	a.Wait(order.GetContainerId(), func(end *local.ContainerTerminated) { ended <- end })
	if err := os.WriteFile(fifo, []byte("\n"), 0); err != nil {
		t.Fatal(err)
	}
	containertest.Await(t, ended)
	if got := a.File(order, "stdout"); got != "still here\n" {
		t.Errorf("the container wrote %q: %s", got, a.File(order, "stderr"))
	}
	if left, _ := filepath.Glob(filepath.Join(options.Dir, "roots", "*")); len(left) > 0 {
		t.Errorf("not removed: %v", left)
	}
}

func TestAllowedDevicesInContainerWithImage(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	name := registry.Push("shell:1", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	a, store := newImageAgent(t, image.Options{})
	allowed, err := NewDevices([]*mesos.DeviceAccess{{Device: &mesos.Device{Path: proto.String("/dev/kmsg")}}})
	if err != nil {
		t.Fatal(err)
	}
	a.Close()
	a.Open(append(isolators(t, store), allowed)...)
	if got := a.Run(withImage(a.Shell("c", "ls -l /dev/kmsg | cut -c1"), name)); got != "c\n" {
		t.Errorf("the container wrote %q", got)
	}
	for _, path := range []string{"/dev/no-such-device", "/proc/version"} {
		if _, err := NewDevices([]*mesos.DeviceAccess{{Device: &mesos.Device{Path: &path}}}); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: error %v", path, err)
		}
	}
}
