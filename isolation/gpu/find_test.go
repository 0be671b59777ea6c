package gpu_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/gpu/gputest"
	"github.com/troupe-project/troupe/isolation/gpu/nvml"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Find doesn't wait for a program that hangs.
func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

// host creates the root folder of a host with the given files.
func host(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// GPUs come from NVML, or without it, from the driver's list in /proc. If NVML fails, there are none.
func TestFind(t *testing.T) {
	program, library := gputest.Program(t), gputest.Library(t)
	t.Setenv("LD_LIBRARY_PATH", filepath.Dir(library))
	makeDevices(t, "true")
	const list, device, cache = "proc/driver/nvidia/gpus/0000:00:04.0/information", "dev/nvidiactl", "etc/ld.so.cache"
	byLibrary, byList := []gpu.Device{"/dev/nvidia1", "/dev/nvidia0"}, []gpu.Device{"/dev/nvidia5"}
	for _, c := range []struct {
		name, program, trouble string
		files                  map[string]string
		want                   []gpu.Device
		logged                 string
	}{
		{"the driver runs", program, "", map[string]string{list: "Device Minor: 5", device: ""}, byLibrary, "Stand-in"},
		{"the driver is not loaded yet", program, "", map[string]string{cache: "libc.so.6\x00" + nvml.Library + "\x00"}, byLibrary, "Stand-in"},
		{"no driver", program, "crash", map[string]string{cache: "libc.so.6\x00"}, nil, ""},
		{"no program", program + "s", "", map[string]string{list: "Device Minor: 5", device: ""}, byList, ""},
		{"no GPU", program, "no GPU", map[string]string{device: ""}, nil, ""},
		{"another version", program, "mismatch", map[string]string{list: "Device Minor: 5", device: ""}, nil, "Driver/library version mismatch"},
		{"a crash", program, "crash", map[string]string{list: "Device Minor: 5", device: ""}, nil, "SIGABRT"},
		{"no answer", program, "hang", map[string]string{list: "Device Minor: 5", device: "", "dev/nvidia-uvm": ""}, nil, "no answer within the time limit"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("NVML_TROUBLE", c.trouble)
			ctx := t.Context()
			if c.trouble == "hang" {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, 10*time.Millisecond)
				defer cancel()
			}
			var log bytes.Buffer
			got, err := gpu.Options{Root: host(t, c.files), Program: c.program}.Find(ctx, zerolog.New(&log))
			if err != nil {
				log.WriteString(err.Error())
			}
			if (err != nil) != (c.want == nil && c.logged != "") || !slices.Equal(got, c.want) {
				t.Errorf("%v, %v; want %v", got, err, c.want)
			}
			if !strings.Contains(log.String(), c.logged) || (log.Len() > 0) != (c.logged != "") || strings.Count(log.String(), `"warn"`) > 1 {
				t.Errorf("the log says %q, want %q", &log, c.logged)
			}
		})
	}
}

// A pool assigns no GPUs while its driver fails, and reports that. Running containers keep theirs.
func TestFailingDriver(t *testing.T) {
	options := gpu.Options{Root: host(t, map[string]string{"dev/nvidiactl": "", "dev/nvidia-uvm": ""}), Program: gputest.Program(t)}
	t.Setenv("LD_LIBRARY_PATH", filepath.Dir(gputest.Library(t)))
	one, _ := resources.Parse("gpus:1", "*")
	running, next := &mesos.ContainerID{Value: new("running")}, &mesos.ContainerID{Value: new("next")}
	var pool *gpu.Pool
	start := func(trouble string) {
		t.Setenv("NVML_TROUBLE", trouble)
		options.Host, options.Failure = options.Find(t.Context(), zerolog.Nop())
		var err error
		if pool, err = options.NewPool(t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(trouble string, registered int, want string) {
		t.Helper()
		t.Setenv("NVML_TROUBLE", trouble)
		pool.ForgetQuery()
		found := pool.Troubles(t.Context(), registered)
		_, err := pool.Take(next, one.Protos())
		pool.Return(next)
		if (len(found) > 0) != (want != "") || (err != nil) != (want != "") || want != "" && !strings.Contains(found[0].Text, want) {
			t.Errorf("with %q, the problems are %v, and a container gets %v; want %q", trouble, found, err, want)
		}
	}
	start("")
	pool.Take(running, one.Protos())
	expect("", 2, "")
	expect("mismatch", 2, "Driver/library version mismatch")
	if kept, err := pool.Take(running, one.Protos()); len(kept) != 1 {
		t.Errorf("a running container has %v, %v", kept, err)
	}
	expect("not loaded", 2, "no longer lists 2 of the agent's GPUs")
	expect("", 2, "")

	options.Devices = []int{1}
	start("mismatch")
	expect("mismatch", 1, "Driver/library version mismatch")
	expect("", 0, "restart the agent")
	expect("", 1, "")
}

// makeDevices replaces nvidia-modprobe, the driver's program that creates device files, with a script.
func makeDevices(t *testing.T, script string) {
	t.Helper()
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "nvidia-modprobe"), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", folder+":"+os.Getenv("PATH"))
}

// After a reboot, the device file for shared memory is missing, and the driver doesn't create it for containers.
func TestMemoryDeviceIsCreated(t *testing.T) {
	root := host(t, map[string]string{"proc/driver/nvidia/gpus/0000:00:04.0/information": "Device Minor: 5", "dev/nvidiactl": ""})
	uvm := filepath.Join(root, "dev/nvidia-uvm")
	makeDevices(t, "echo no module >&2; exit 1")
	var log bytes.Buffer
	options := gpu.Options{Root: root, Program: "/none"}
	if found, err := options.Find(t.Context(), zerolog.New(&log)); err != nil || len(found) != 1 || !strings.Contains(log.String(), "no module") {
		t.Errorf("%v, %v, and the log says %q", found, err, &log)
	}
	makeDevices(t, `[ "$*" = "-u -c 0" ] && echo >> `+uvm)
	for range 2 { // The second call finds the file.
		var err error
		if options.Host, err = options.Find(t.Context(), zerolog.Nop()); err != nil {
			t.Fatal(err)
		}
	}
	pool, err := options.NewPool(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if files := pool.Files(options.Host); !slices.Contains(files, gpu.File{Host: uvm, Container: "/dev/nvidia-uvm"}) {
		t.Errorf("a container has %v", files)
	}
	if made, err := os.ReadFile(uvm); err != nil || string(made) != "\n" {
		t.Errorf("it was created %d times, %v", len(made), err)
	}
}
