package check

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/namespaces"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// A task in its own network listens on a separate loopback interface.
func TestProbeUsesNetworkOfTask(t *testing.T) {
	hosttest.NeedRoot(t, "to create a network namespace")
	server := exec.Command("unshare", "-n", "sh", "-c", "ip link set lo up; exec busybox httpd -f -p 127.0.0.1:8080")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	startContainer := context.WithValue(t.Context(), networkKey{}, fmt.Sprintf("/proc/%d/ns/net", server.Process.Pid))
	tcp := &local.RunCheck{Probe: &local.RunCheck_Tcp{Tcp: &local.TCPProbe{Host: "127.0.0.1", Port: 8080}}}
	for end := time.Now().Add(hosttest.Patience); !run(startContainer, tcp, nil).GetTcpConnected(); {
		if time.Now().After(end) {
			t.Fatal("the server doesn't listen")
		}
	}
	if got := run(startContainer, probe("http://127.0.0.1:8080", "/nothing"), nil); got.GetHttpStatus() != 404 {
		t.Errorf("%v, want 404", got)
	}
}

// A task that redirects a probe to a name with several addresses doesn't lead it to the host's loopback interface.
func TestProbeStaysInNetworkOfTask(t *testing.T) {
	hosttest.NeedRoot(t, "to create a network namespace")
	onHost, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer onHost.Close()
	task := exec.Command("sleep", "1000")
	task.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := task.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		task.Process.Kill()
		task.Wait()
	})
	_, port, _ := net.SplitHostPort(onHost.Addr().String())
	ctx := context.WithValue(t.Context(), networkKey{}, fmt.Sprintf("/proc/%d/ns/net", task.Process.Pid))
	for _, name := range []string{"localhost", "[::]"} {
		if connection, err := dial(ctx, "tcp", name+":"+port); err == nil {
			connection.Close()
			t.Errorf("%s: the probe has reached the host", name)
		}
	}
}

// startContainer starts a container with an image and a PID namespace. It returns the agent, the container, and a
// function that creates the isolators for another agent.
func startContainer(t *testing.T, script string) (*containertest.Agent, *local.LaunchContainer, func() []container.Isolator) {
	t.Helper()
	hosttest.NeedRoot(t, "to mount images")
	images, err := image.Open(image.Options{Dir: t.TempDir(), Log: zerolog.New(zerolog.NewTestWriter(t))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { images.Close() })
	isolators := func() []container.Isolator {
		options := filesystem.Options{Images: images, SandboxDirectory: "/sandbox"}
		pid, err1 := namespaces.NewPID(namespaces.PIDOptions{})
		files, err2 := filesystem.NewLinux(options)
		runtime, err3 := filesystem.NewDockerRuntime(options)
		if err1 != nil || err2 != nil || err3 != nil {
			t.Fatal(err1, err2, err3)
		}
		return []container.Isolator{pid, files, runtime}
	}
	agent := containertest.New(t, isolators()...)
	config := v1.Config{WorkingDir: "/tmp", Env: []string{"OF=image", "PATH=/bin"}}
	name := imagetest.Serve(t, nil).Push("shell:1", imagetest.Image(t, config, imagetest.Busybox(t)))
	order := agent.Shell("task", script)
	order.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
		Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}}
	if _, err := agent.Start(order); err != nil {
		t.Fatal(err)
	}
	return agent, order, isolators
}

// runInContainer runs a command check in a container.
func runInContainer(t *testing.T, agent *containertest.Agent, order *local.LaunchContainer, command *mesos.CommandInfo) *local.CheckCompleted {
	return run(t.Context(), &local.RunCheck{
		ContainerId: order.GetContainerId(), Probe: &local.RunCheck_Command{Command: command},
		Sandbox: order.GetSandbox(), TimeoutNanos: int64(hosttest.Patience),
	}, agent)
}

// A command check runs in the task's container, with its files, processes, environment and initial working directory.
// This also works after a restart of the agent. The check can't access the host.
func TestCommandRunsInContainerOfTask(t *testing.T) {
	agent, order, isolators := startContainer(t, "cd /; exec sleep 1000")
	const script = "pwd; echo $OF $OWN; ls /; set -- /proc/[0-9]*; echo $#; exit 3"
	command := &mesos.CommandInfo{Value: new(script), Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: new("OWN"), Value: new("check")}}}}
	for _, agentName := range []string{"first agent", "restarted agent"} {
		if err := os.RemoveAll(order.GetSandbox() + "/checks.log"); err != nil {
			t.Fatal(err)
		}
		if got := runInContainer(t, agent, order, command); got.GetExitStatus() != 3<<8 || got.GetError() != "" {
			t.Errorf("%s: %v, want exit status 3", agentName, got)
		}
		want := "/tmp\nimage check\nbin\ndev\netc\nproc\nsandbox\nsys\ntmp\n3\n"
		if got := agent.File(order, "checks.log"); got != want {
			t.Errorf("%s: output %q, want %q", agentName, got, want)
		}
		if agentName == "first agent" {
			if err := agent.Close(); err != nil {
				t.Fatal(err)
			}
			agent.Open(isolators()...)
			if _, err := agent.Recover(t.Context(), []*mesos.ContainerID{order.GetContainerId()}); err != nil {
				t.Fatal(err)
			}
		}
	}
	missing := &mesos.CommandInfo{Shell: new(false), Value: new("bash")}
	if got := runInContainer(t, agent, order, missing); !strings.Contains(got.GetError(), "failed to execute 'bash': not found in PATH '/bin'") {
		t.Errorf("missing program: %v", got)
	}
}

// After a timeout, all processes of a check are killed. The task continues.
func TestCanceledCommandInContainer(t *testing.T) {
	agent, order, _ := startContainer(t, "exec sleep 1000")
	if err := syscall.Mkfifo(order.GetSandbox()+"/alive", 0o666); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan *local.CheckCompleted, 1)
	go func() {
		ended <- run(ctx, &local.RunCheck{ContainerId: order.GetContainerId(), Sandbox: order.GetSandbox(),
			Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Value: new("exec 3> /sandbox/alive; sleep 1000 & sleep 1000")}}}, agent)
		// If the check never opened the pipe, unblock the reader.
		if alive, err := os.OpenFile(order.GetSandbox()+"/alive", os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil {
			alive.Close()
		}
	}()
	alive, err := os.Open(order.GetSandbox() + "/alive") // blocks until the check opens it
	if err != nil {
		t.Fatal(err)
	}
	defer alive.Close()
	cancel()
	if got := <-ended; got.GetMessage() != "context canceled" {
		t.Errorf("%v, want no result", got)
	}
	if n, err := alive.Read(make([]byte, 1)); n != 0 {
		t.Errorf("read %d bytes, %v", n, err)
	}
	if _, running := agent.Status(order.GetContainerId()); !running {
		t.Error("the task was terminated with its check")
	}
}
