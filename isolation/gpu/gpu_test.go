package gpu_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/gpu/gputest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// found returns options with the detected GPUs of a host.
func found(t *testing.T, root string) gpu.Options {
	t.Helper()
	options := gpu.Options{Root: root}
	var err error
	if options.Host, err = options.Find(t.Context(), zerolog.New(zerolog.NewTestWriter(t))); err != nil {
		t.Fatal(err)
	}
	return options
}

func isolation(t *testing.T, root, work string, files filesystem.Options) []container.Isolator {
	t.Helper()
	named := "cgroups/devices,gpu/nvidia"
	if files.Images != nil {
		named += ",filesystem/linux,docker/runtime"
	}
	gpus, err := found(t, root).NewPool(filepath.Join(work, "gpus"))
	if err != nil {
		t.Fatal(err)
	}
	made, err := isolators.Make(named, isolators.Options{
		RuntimeDir: filepath.Join(work, "run"), GPU: gpus, Files: files, Log: zerolog.New(zerolog.NewTestWriter(t)),
		Cgroups: cgroups.Options{Hierarchy: "/sys/fs/cgroup", Root: fmt.Sprintf("troupe-test-gpu-%d", os.Getpid())},
	})
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func start(t *testing.T, root string, files filesystem.Options) *containertest.Agent {
	t.Helper()
	t.Cleanup(func() {
		for _, pattern := range []string{"/sys/fs/cgroup/devices/", "/sys/fs/cgroup/"} {
			os.Remove(fmt.Sprintf("%stroupe-test-gpu-%d", pattern, os.Getpid()))
		}
	})
	a := containertest.New(t)
	a.Close()
	a.Open(isolation(t, root, a.Work, files)...)
	return a
}

func gpus(order *local.LaunchContainer, count float64) *local.LaunchContainer {
	order.Resources = []*mesos.Resource{{Name: new("gpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &count}}}
	return order
}

// openScript returns a script that prints the numbers of the GPUs that a container can open.
func openScript(root string) string {
	return fmt.Sprintf("for i in 0 1; do (: <%s/dev/nvidia$i) 2>/dev/null && echo $i; done; ", root)
}

func TestContainersDoNotShareGPUs(t *testing.T) {
	root := gputest.Host(t)
	a := start(t, root, filesystem.Options{})
	if got := a.Run(gpus(a.Shell("none", openScript(root)+"true"), 0)); got != "" {
		t.Errorf("a container without GPUs can open %q", got)
	}
	both := gpus(a.Shell("both", openScript(root)+"true"), 2)
	if got := a.Run(both); got != "0\n1\n" {
		t.Errorf("a container with both GPUs can open %q", got)
	}
	one := gpus(a.Shell("one", "exec sleep 1000"), 1)
	if _, err := a.Start(one); err != nil {
		t.Fatal(err)
	}
	// The first GPU by PCI address, /dev/nvidia1, is in use. A restarted agent must know this.
	a.Close()
	a.Open(isolation(t, root, a.Work, filesystem.Options{})...)
	if _, err := a.Recover(t.Context(), []*mesos.ContainerID{one.ContainerId}); err != nil {
		t.Fatal(err)
	}
	if got := a.Run(gpus(a.Shell("other", openScript(root)+"true"), 1)); got != "0\n" {
		t.Errorf("the next container can open %q", got)
	}
	for count, want := range map[float64]string{2: "requests 2 GPUs; 1 available", 0.5: "must be a whole number"} {
		if _, err := a.Start(gpus(a.Shell("more", "true"), count)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v GPUs: error %v, want %q", count, err, want)
		}
	}
}

// A container with an image gets the device files, and the driver's programs and libraries.
func TestContainerWithImageHasDriver(t *testing.T) {
	root := gputest.Host(t)
	host := t.TempDir()
	for name, text := range map[string]string{
		"nvidia-smi": "#!/bin/sh\necho two GPUs\n", "libcuda.so.1": "library\n",
		"ldconfig": "#!/bin/sh\nprintf '2 libs found\\n\\tlibc.so.6 (libc6,x86-64) => /lib/libc.so.6\\n\\tlibcuda.so.1 (libc6,x86-64) => " + host + "/libcuda.so.1\\n'\n",
	} {
		if err := os.WriteFile(filepath.Join(host, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", host+":"+os.Getenv("PATH"))
	registry := imagetest.Serve(t, nil)
	name := registry.Push("shell:1", imagetest.Image(t, v1.Config{Env: []string{"LD_LIBRARY_PATH=/lib"}}, imagetest.Busybox(t)))
	store, err := image.Open(image.Options{Dir: t.TempDir(), Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	a := start(t, root, filesystem.Options{Images: store, SandboxDirectory: "/mnt/mesos/sandbox"})
	order := gpus(a.Shell("c", openScript("")+"nvidia-smi; cat /usr/local/nvidia/lib64/libcuda.so.1; echo $LD_LIBRARY_PATH; ls /dev | grep nvidia"), 1)
	order.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}}
	if got, want := a.Run(order), "1\ntwo GPUs\nlibrary\n/lib:/usr/local/nvidia/lib64\nnvidia1\nnvidiactl\n"; got != want {
		t.Errorf("the container wrote %q\nwant %q", got, want)
	}

	// The dynamic loader needs no variable, and ldconfig can replace its cache. A volume in the place of the cache is unchanged.
	const script = "cat /usr/lib/libcuda.so.1 /usr/lib64/libcuda.so.1; grep -c /usr/local/nvidia/lib64/libcuda.so.1 /etc/ld.so.cache; rm /etc/ld.so.cache"
	loader := gpus(a.Shell("loader", script), 1)
	loader.Container.Mesos = order.Container.Mesos
	if got, want := a.Run(loader), "library\nlibrary\n1\n"; got != want {
		t.Errorf("the container wrote %q\nwant %q", got, want)
	}
	covered := gpus(a.Shell("covered", "ls /etc /usr/lib | grep -c [.]so; true"), 1)
	covered.Container.Mesos = order.Container.Mesos
	covered.Container.Volumes = []*mesos.Volume{containertest.HostPath(t.TempDir(), "/etc", mesos.Volume_RW), containertest.HostPath(t.TempDir(), "/usr/lib", mesos.Volume_RO)}
	if got := a.Run(covered); got != "0\n" {
		t.Errorf("the volumes have %s of these files", got)
	}
}

func TestCount(t *testing.T) {
	root := gputest.Host(t)
	for _, c := range []struct {
		root    string
		devices string
		asked   *float64
		want    int
		refused string
	}{
		{root: t.TempDir()},
		{root: root, want: 2},
		{root: root, devices: "1", want: 1},
		{root: root, asked: new(1.0), want: 1},
		{root: root, asked: new(3.0), refused: "--resources: gpus is 3, and containers may have 2"},
		{root: root, devices: "0,2", refused: "--nvidia_gpu_devices: there is no GPU 2; this host has 2"},
	} {
		devices, err := gpu.ParseDevices(c.devices)
		if err != nil {
			t.Fatal(err)
		}
		options := found(t, c.root)
		options.Devices = devices
		got, err := options.Count(c.asked)
		if got != c.want || (err != nil) != (c.refused != "") || err != nil && !strings.HasPrefix(err.Error(), c.refused) {
			t.Errorf("%+v: %d, %v", c, got, err)
		}
	}
	for _, text := range []string{"a", "-1", "0,0", "0,,1"} {
		if _, err := gpu.ParseDevices(text); err == nil {
			t.Errorf("ParseDevices accepts %q", text)
		}
	}
}
