package isolators

import (
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

//go:embed testdata/probe.sh
var probe string

// A program observes the same with the built-in engine as with a Docker engine, except for the differences that the
// documentation lists. To compare something new, add a line to the probe.
func TestDockerIsTheOracle(t *testing.T) {
	t.Parallel()
	engine, builtIn, work := dockertest.Start(t), newBuiltInEngine(t), processtest.TempDir(t)
	oracle, err := docker.New(docker.Options{Socket: engine.Socket, WorkDir: work, RuntimeDir: filepath.Join(work, "run"),
		SandboxDirectory: sandboxDirectory, Cgroups: "/sys/fs/cgroup", Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { oracle.Close() })
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	ipc, err := os.Readlink("/proc/self/ns/ipc")
	if err != nil {
		t.Fatal(err)
	}
	script := imagetest.File("probe", "#!/bin/sh\n"+probe)
	script.Mode, script.PAXRecords = 0o755, map[string]string{"SCHILY.xattr.com.apple.provenance": "1"}
	images := map[string]string{}
	for _, user := range []string{"root", "app"} {
		image := testImage(t, v1.Config{
			User: strings.TrimPrefix(user, "root"), Entrypoint: []string{"/probe"}, Cmd: []string{"default"}, WorkingDir: "/srv",
			Env: []string{"HOST_NAME=" + hostname, "HOST_IPC=" + ipc}, StopSignal: "SIGUSR1", Volumes: map[string]struct{}{"/volume": {}},
			Healthcheck: &v1.HealthConfig{Test: []string{"CMD", "test", "-e", "/dev/shm/waiting"}, Retries: 1},
		}, script)
		images[user] = builtIn.registry.Push(user+":1", image)
		engine.Load(images[user], image)
	}

	const bridge, host = mesos.ContainerInfo_DockerInfo_BRIDGE, mesos.ContainerInfo_DockerInfo_HOST
	for name, test := range map[string]struct {
		user       string
		network    mesos.ContainerInfo_DockerInfo_Network
		parameters []string
	}{
		"root-bridge": {"root", bridge, nil},
		"root-host":   {"root", host, nil},
		"user-bridge": {"app", bridge, nil},
		"user-host":   {"app", host, nil},
		"restricted": {"root", bridge, []string{
			"cap-drop=ALL", "cap-add=chown", "read-only=true", "tmpfs=/scratch:size=1m,exec", "tmpfs=/run", "security-opt=no-new-privileges", "pids-limit=50",
			"hostname=web.example", "add-host=db.example:192.0.2.7", "dns=192.0.2.53", "dns-search=example", "dns-option=ndots:2",
			"sysctl=net.core.somaxconn=77", "sysctl=kernel.shmmni=99", "ulimit=nofile=512:1000", "shm-size=3m", "stop-signal=TERM",
			"domainname=lan", "oom-score-adj=321",
		}},
		"extended": {"root", host, []string{
			"cap-add=SYS_ADMIN", "cap-drop=MKNOD", "device=/dev/zero:/dev/extra", "init=true", "entrypoint=/probe", "workdir=/new/folder", "hostname=web.example",
			"domainname=lan",
		}},
		// The probe must not leave files in the host's /dev/shm and /dev/mqueue.
		"host-namespaces": {"app", host, []string{"pid=host", "ipc=host", "group-add=4242", "group-add=root", "tmpfs=/dev/shm", "tmpfs=/dev/mqueue"}},
		"other-user":      {"app", bridge, []string{"user=1000:2000", "cap-add=NET_ADMIN", "security-opt=seccomp=unconfined"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			observeIn := func(engine *docker.Containerizer, work string) map[string]string {
				order := dockerOrder(work, name, images[test.user], test.parameters...)
				order.Container.Docker.Network = &test.network
				missing := filepath.Join(work, "missing", name)
				order.Container.Volumes = append(order.Container.Volumes, &mesos.Volume{HostPath: &missing, ContainerPath: new("/mnt/created"), Mode: mesos.Volume_RW.Enum()})
				return observe(t, containerizers.New(builtIn.Containerizer, engine, nil, false), order)
			}
			want, got := observeIn(oracle, work), observeIn(nil, builtIn.Work)
			all := maps.Clone(want)
			maps.Copy(all, got)
			for _, key := range slices.Sorted(maps.Keys(all)) {
				if got[key] != want[key] && !knownDifferences.MatchString(key) {
					t.Errorf("%s: %q, with Docker %q", key, got[key], want[key])
				}
			}
		})
	}
}

// A privileged container has what others lack. It isn't compared with Docker, which can't start one unless the host has
// every capability.
func TestPrivilegedContainer(t *testing.T) {
	t.Parallel()
	builtIn := newBuiltInEngine(t)
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	script := imagetest.File("probe", "#!/bin/sh\n"+probe)
	script.Mode = 0o755
	image := testImage(t, v1.Config{Entrypoint: []string{"/probe"}, Healthcheck: &v1.HealthConfig{Test: []string{"CMD", "true"}}}, script)
	order := dockerOrder(builtIn.Work, "privileged", builtIn.registry.Push("privileged:1", image))
	order.Container.Docker.Network, order.Container.Docker.Privileged = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum(), new(true)
	got := observe(t, containerizers.New(builtIn.Containerizer, nil, nil, false), order)
	for key, want := range map[string]string{
		"status CapEff": string(regexp.MustCompile(`CapBnd:\s+(\w+)`).FindSubmatch(status)[1]), "system call unshare": "yes",
		"mount /sys": "sysfs rw nosuid noexec", "mount /proc/sys": "", "mount /proc/keys": "", "write /proc/sys/kernel/shmmni": "yes",
	} {
		if got[key] != want {
			t.Errorf("%s: %q, want %q", key, got[key], want)
		}
	}
	devices, _ := os.ReadDir("/dev")
	for _, device := range devices {
		if device.Type()&os.ModeDevice != 0 && device.Name() != "console" && got["file /dev/"+device.Name()] == "" {
			t.Errorf("the container lacks /dev/%s", device.Name())
		}
	}
}

// observe runs the probe, stops it like an executor, and returns its observations.
func observe(t *testing.T, runner *containerizers.Composing, order *local.LaunchContainer) map[string]string {
	t.Helper()
	launched, ended := make(chan error, 1), make(chan *local.ContainerTerminated, 1)
	runner.Launch(order, func(_ uint32, err error) { launched <- err }, func(end *local.ContainerTerminated) { ended <- end })
	if err := <-launched; err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, order, "ready = yes")
	health := runCheck(runner, order, &mesos.CommandInfo{Shell: new(false), Value: new(local.ImageCheck)}, 0)
	check, _, _ := runner.ImageCheck(t.Context(), order.GetContainerId())
	if check == nil || health.GetExitStatus() != 0 || health.GetError() != "" {
		t.Errorf("the check %v of the image: %v", check, health)
	}
	if err := runner.Kill(order.GetContainerId(), syscall.SIGTERM, true); err != nil {
		t.Fatal(err)
	}
	observed := map[string]string{"health check": fmt.Sprint(check), "wait status": fmt.Sprint(containertest.Await(t, ended).GetWaitStatus())}
	awaitOutput(t, order, "stop signal =")
	for line := range strings.Lines(outputOf(order, "stdout")) {
		key, value, _ := strings.Cut(line, " =")
		observed[key] = strings.TrimSpace(value)
	}
	return observed
}

// knownDifferences matches the observations in which the engines differ on purpose.
// docs/reference/containers.md lists them for users.
var knownDifferences = regexp.MustCompile("^(" + strings.Join([]string{
	// Frameworks use them, and only an engine has names of containers.
	"env MESOS_.*", "env LIBPROCESS_IP",
	// The data of an image's VOLUME would be lost with the task anyway.
	"mount /volume",
	// It counts toward the memory limit.
	"size /dev/shm",
	// They describe the host.
	"mount /proc/interrupts", "mount /proc/key-users", "mount /sys/devices/.*", "mount /sys/fs/cgroup",
	// The shim provides this process.
	"mount /sbin/docker-init",
	// Docker replaces a name server on loopback with public ones.
	`bridge resolv\.conf .*`,
}, "|") + ")$")
