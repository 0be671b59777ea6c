package docker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// TestDocker runs all tests with the same engine, because starting an engine takes longer than the tests.
func TestDocker(t *testing.T) {
	engine := dockertest.Start(t)
	engine.Load("shell:1", imagetest.Image(t, v1.Config{Env: []string{"FROM=image", "PATH=/bin"}, Cmd: []string{"echo", "hello from the image"}}, imagetest.Busybox(t)))
	for _, test := range []struct {
		name string
		run  func(*agent)
	}{
		{"command", runCommandInImage},
		{"unreadable log", unreadableLog},
		{"full disk", fullDisk},
		{"launch errors", launchErrors},
		{"options of docker run", dockerRunOptions},
		{"options of the agent", agentOptions},
		{"networks and checks", networksAndChecks},
		{"user network", userNetwork},
		{"named ports", namedPorts},
		{"confined containers", confinedContainers},
		{"volumes", volumes},
		{"kept upload", keptUpload},
		{"pulls", pulls},
		{"pushed images", pushedImages},
		{"images of confined containers", confinedImages},
		{"unused images", unusedImages},
		{"hooks and logger", hooksAndLogger},
		{"rotated output", rotatedOutput},
		{"GPUs", gpus},
		{"limits and usage", limitsAndUsage},
		{"memory limit", memoryLimitExceeded},
		{"same as the Mesos containerizer", sameAsMesosContainerizer},
		{"kills", kills},
		{"signal during the start", signalDuringStart},
		{"recovery", recovery},
		{"interrupted starts", interruptedStarts},
		{"sessions", sessions},
		{"piped input", pipedInput},
		{"owners of files", ownersOfFiles},
		{"image for another platform", foreignImage},
		{"kept orphans", keptOrphans},
		{"agent without Docker", agentWithoutDocker},
		{"hanging engine", hangingEngine},
		{"restarted engine", restartedEngine},
		{"lost responses", lostResponses},
		{"upgraded engine", upgradedEngine},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := &agent{engine: engine, work: processtest.TempDir(t), t: t}
			a.open()
			test.run(a)
		})
	}
}

const testTimeout = hosttest.Patience

// agent is a containerizer with an engine that has the image "shell:1".
type agent struct {
	*Containerizer
	engine *dockertest.Engine
	work   string
	t      *testing.T
}

// open creates a containerizer, like an agent after a restart.
func (a *agent) open() {
	a.t.Helper()
	a.openAt(a.engine.Socket)
}

func (a *agent) openAt(socket string) {
	a.t.Helper()
	var err error
	a.Containerizer, err = New(Options{Socket: socket, WorkDir: a.work, RuntimeDir: filepath.Join(a.work, "run"),
		SandboxDirectory: "/mnt/mesos/sandbox", Cgroups: "/sys/fs/cgroup", RemoveDelay: time.Hour, Log: zerolog.New(zerolog.NewTestWriter(a.t))})
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { a.Containerizer.Close() })
}

// order returns an order for a task with the image "shell:1".
func (a *agent) order(id, script string) *local.LaunchContainer {
	a.t.Helper()
	held, err := resources.Parse("cpus:0.1;mem:32;ports:[31000-31001]", "*")
	if err != nil {
		a.t.Fatal(err)
	}
	return &local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: &id}, TaskId: &mesos.TaskID{Value: &id}, Resources: held.Protos(),
		Command: &mesos.CommandInfo{Value: &script}, Sandbox: filepath.Join(a.work, "sandboxes", id),
		Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{
			Image: new("shell:1"), Network: mesos.ContainerInfo_DockerInfo_NONE.Enum()}},
	}
}

// launch starts a container. The returned channel receives its result.
func (a *agent) launch(order *local.LaunchContainer) (ended chan *local.ContainerTerminated, failure error) {
	a.t.Helper()
	launched, ended := make(chan error, 1), make(chan *local.ContainerTerminated, 1)
	a.Launch(order, func(_ uint32, err error) { launched <- err }, func(end *local.ContainerTerminated) { ended <- end })
	return ended, receive(a.t, launched)
}

func (a *agent) run(order *local.LaunchContainer) *local.ContainerTerminated {
	a.t.Helper()
	ended, err := a.launch(order)
	if err != nil {
		a.t.Fatal(err)
	}
	return receive(a.t, ended)
}

func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case got := <-from:
		return got
	case <-time.After(testTimeout):
		t.Fatal("timeout")
		panic("unreachable")
	}
}

func (a *agent) output(order *local.LaunchContainer, name string) string {
	a.t.Helper()
	content, err := os.ReadFile(filepath.Join(order.GetSandbox(), name))
	if err != nil {
		a.t.Fatal(err)
	}
	return string(content)
}

// expect runs a container and compares its output.
func (a *agent) expect(order *local.LaunchContainer, stdout string) {
	a.t.Helper()
	if end := a.run(order); end.GetWaitStatus() != 0 {
		a.t.Errorf("%s: result %v: %s", order.GetContainerId().GetValue(), end, a.output(order, "stderr"))
	}
	if got := a.output(order, "stdout"); got != stdout {
		a.t.Errorf("%s: output %q, want %q", order.GetContainerId().GetValue(), got, stdout)
	}
}

func runCommandInImage(a *agent) {
	order := a.order("task", "echo $FROM; pwd; echo kept > $MESOS_SANDBOX/file; echo wrong >&2; exit 3")
	if end := a.run(order); end.GetWaitStatus() != 3<<8 || len(end.GetReasons()) > 0 {
		a.t.Errorf("result %v", end)
	}
	if got := a.output(order, "stdout"); got != "image\n/\n" {
		a.t.Errorf("stdout: %q", got)
	}
	if got := a.output(order, "stderr"); got != "wrong\n" {
		a.t.Errorf("stderr: %q", got)
	}
	if got := a.output(order, "file"); got != "kept\n" {
		a.t.Errorf("file content %q", got)
	}
	long := a.order("long", "i=0; while [ $i -lt 3000 ]; do echo $i; i=$((i+1)); done; head -c 500000 /dev/zero") // The engine splits the last line after 16 KB.
	a.run(long)
	if got := a.output(long, "stdout"); len(got) != 13890+500000 || strings.Count(got, "\n") != 3000 {
		a.t.Errorf("output has %d bytes", len(got))
	}
	program := a.order("program", "")
	program.Command = &mesos.CommandInfo{Shell: new(false)}
	a.expect(program, "hello from the image\n")
	given := a.order("given", "")
	given.Command = &mesos.CommandInfo{Shell: new(false), Value: new("echo"), Arguments: []string{"given", "$FROM"}}
	a.expect(given, "given $FROM\n")
	with := a.order("with", "echo $A $B ${FROM+set}; id -u; cat /etc/hostname")
	with.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: new("A"), Value: new("task")}, {Name: new("TROUPE_UNSET_VARIABLES"), Value: new("A,FROM")},
	}}
	with.Container.Hostname = new("somewhere")
	with.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("env"), Value: new("B=parameter")}, {Key: new("user"), Value: new("1234")},
		{Key: new("memory-swap"), Value: new("16m")}}
	a.expect(with, "task parameter\n1234\nsomewhere\n")
}

// Some log drivers don't support reading. They must not delay the result of a container.
func unreadableLog(a *agent) {
	order := a.order("unheard", "echo lost; exit 3")
	order.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("log-driver"), Value: new("none")}}
	began := time.Now()
	if end := a.run(order); end.GetWaitStatus() != 3<<8 || time.Since(began) >= requestTimeout {
		a.t.Errorf("after %v: result %v", time.Since(began), end)
	}
}

// fullLogger writes to a full disk.
type fullLogger struct{}

func (fullLogger) Open(context.Context, *local.LaunchContainer) (stdout, stderr *os.File, err error) {
	stdout, err = os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err == nil {
		stderr, err = os.OpenFile("/dev/full", os.O_WRONLY, 0)
	}
	return stdout, stderr, err
}

// If the disk is full, the output is lost, but the result isn't delayed.
func fullDisk(a *agent) {
	a.options.Logger = fullLogger{}
	began := time.Now()
	if end := a.run(a.order("unwritten", "echo lost; exit 3")); end.GetWaitStatus() != 3<<8 || time.Since(began) >= requestTimeout {
		a.t.Errorf("after %v: result %v", time.Since(began), end)
	}
}

func launchErrors(a *agent) {
	for want, change := range map[string]func(*local.LaunchContainer){
		"pull image '127.0.0.1:1/missing'": func(o *local.LaunchContainer) { o.Container.Docker.Image = new("127.0.0.1:1/missing") },
		`exec: "nothing": executable file not found`: func(o *local.LaunchContainer) {
			o.Command = &mesos.CommandInfo{Shell: new(false), Value: new("nothing")}
		},
		"unknown parameter 'v'; expected the long name of a `docker run` option": func(o *local.LaunchContainer) {
			o.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("v"), Value: new("/a:/b")}}
		},
		"parameter 'restart' is not supported: the framework decides": func(o *local.LaunchContainer) {
			o.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("restart"), Value: new("always")}}
		},
		"invalid value of parameter 'env-file': /dev/zero is not a regular file": func(o *local.LaunchContainer) {
			o.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("env-file"), Value: new("/dev/zero")}}
		},
		"is missing, and the parameter 'pull' is 'never'": func(o *local.LaunchContainer) {
			o.Container.Docker.Image = new("127.0.0.1:1/missing")
			o.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("pull"), Value: new("never")}}
		},
		"host_port 80 is not among the ports of the task": func(o *local.LaunchContainer) {
			o.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
			o.Container.Docker.PortMappings = []*mesos.ContainerInfo_DockerInfo_PortMapping{{HostPort: new(uint32(80)), ContainerPort: new(uint32(80))}}
		},
		"task groups can't run in Docker": func(o *local.LaunchContainer) { o.Command = nil },
	} {
		order := a.order("bad", "true")
		change(order)
		if _, err := a.launch(order); err == nil || !strings.Contains(err.Error(), want) {
			a.t.Errorf("%v\nwant %q", err, want)
		}
		if a.Has(order.ContainerId) {
			a.t.Error("the container is still registered")
		}
	}
}

// An agent that restarts without Docker detects running containers. It ignores terminated ones.
func agentWithoutDocker(a *agent) {
	order := a.order("left", "sleep 1000")
	order.Checkpoint = true
	ended, err := a.launch(order)
	if err != nil {
		a.t.Fatal(err)
	}
	if err := CheckUnattended(filepath.Join(a.work, "run")); !errors.Is(err, ErrUnattended) {
		a.t.Errorf("running container: %v", err)
	}
	a.Destroy(order.ContainerId)
	receive(a.t, ended)
	if err := CheckUnattended(filepath.Join(a.work, "run")); err != nil {
		a.t.Errorf("terminated container: %v", err)
	}
}

// Without Docker, a launch fails with a clear error, so that the framework can start the task elsewhere.
func TestLaunchWithoutDocker(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	dir := t.TempDir()
	socket := filepath.Join(dir, "docker.sock")
	c, err := New(Options{Socket: socket, WorkDir: dir, RuntimeDir: dir, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Ping(t.Context()); err == nil {
		t.Error("no error without an engine")
	}
	launched := make(chan error, 1)
	c.Launch(&local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: new("c")}, Sandbox: filepath.Join(dir, "sandbox"), Command: &mesos.CommandInfo{Value: new("true")},
		Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: new("busybox")}},
	}, func(_ uint32, err error) { launched <- err }, func(*local.ContainerTerminated) {})
	if err := receive(t, launched); err == nil || !strings.Contains(err.Error(), socket) {
		t.Errorf("launch error %v", err)
	}
}
