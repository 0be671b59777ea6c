package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	engineapi "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

const takenDockerName = "mesos-" + takenContainer

// takenMemory is the minimum memory that the container uses, in bytes. Its executor needs much less.
const takenMemory = 32 << 20

// startMesosContainer starts an engine with a running container of mesos-agent.
func startMesosContainer(t *testing.T) *dockertest.Engine {
	t.Helper()
	engine := dockertest.Start(t)
	engine.Load("shell:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	script := fmt.Sprintf("echo hello > /greeting; dd if=/dev/zero bs=%d count=1 | sleep 1000", 2*takenMemory)
	created, err := engine.ContainerCreate(t.Context(), client.ContainerCreateOptions{Name: takenDockerName,
		Config: &engineapi.Config{Image: "shell:1", Cmd: []string{"sh", "-c", script}}, HostConfig: &engineapi.HostConfig{NetworkMode: "none"}})
	if err == nil {
		_, err = engine.ContainerStart(t.Context(), created.ID, client.ContainerStartOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	return engine
}

// dockerTakeover is a host whose mesos-agent has stopped while a task runs in Docker.
type dockerTakeover struct {
	t         *testing.T
	engine    *dockertest.Engine
	master    *Node
	framework *mesos.FrameworkInfo
	executor  *oldExecutor
	program   *exec.Cmd // of the executor
	workDir   string
	// address is the agent's address. The executor connects to target, which is the master until there is an agent.
	address, target string
}

func newDockerTakeover(t *testing.T) *dockerTakeover {
	t.Helper()
	d := &dockerTakeover{t: t, engine: startMesosContainer(t), framework: oldFramework()}
	dir := processtest.TempDir(t)
	d.master = startBrittleMaster(t, "", "127.0.0.1:0")
	d.workDir, d.address, d.target = filepath.Join(dir, "work"), freeAddress(t), d.master.Address()
	d.executor, d.program = startLeftExecutor(t, dir, &d.target)
	d.framework.Id = d.executor.framework
	info := &mesos.ExecutorInfo{ExecutorId: d.executor.id, Command: &mesos.CommandInfo{Value: new("/usr/libexec/mesos/mesos-executor")},
		Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: new("shell:1")}}}
	mesosFolder{t, d.workDir}.leave(d.address, d.framework, info, d.program.Process.Pid,
		map[string]string{"pids/libprocess.pid": d.executor.PID(), "../../executor_generated_for_command_task": "1"})
	return d
}

// subscribe connects the scheduler of the task's framework.
func (d *dockerTakeover) subscribe() *libprocesstest.Scheduler {
	scheduler := libprocesstest.New(d.t, d.master.Address(), "scheduler-1")
	subscribeOld(scheduler, d.framework, true)
	scheduler.Hear("FrameworkRegisteredMessage", &v0.FrameworkRegisteredMessage{})
	return scheduler
}

// startAgent starts an agent that uses the Docker engine at a socket.
func (d *dockerTakeover) startAgent(socket string) *Node {
	return startBrittleAgentOf(d.t, d.master.Address(), d.workDir, d.address, func(o *AgentOptions) {
		o.Docker, o.Cgroups.Hierarchy = &docker.Options{Socket: socket}, "/sys/fs/cgroup"
	})
}

// reregister connects the executor to the running agent.
func (d *dockerTakeover) reregister() {
	e := d.executor
	d.target = d.address
	e.Link()
	e.Hear("ReconnectExecutorMessage", &v0.ReconnectExecutorMessage{})
	e.tell(d.t, "ReregisterExecutorMessage", &v0.ReregisterExecutorMessage{FrameworkId: e.framework, ExecutorId: e.id})
	e.Hear("ExecutorReregisteredMessage", &v0.ExecutorReregisteredMessage{})
}

// An agent takes over a Docker container of mesos-agent together with the mesos-docker-executor that manages it. If the
// executor is killed before it can stop the container, the agent removes the container, also after a restart.
func TestTakeOverDocker(t *testing.T) {
	d := newDockerTakeover(t)
	engine, e, scheduler := d.engine, d.executor, d.subscribe()

	if _, err := StartAgent(t.Context(), brittleAgent(t, d.master.Address(), d.workDir, d.address)); err == nil || !strings.Contains(err.Error(), "--containerizers=docker,mesos") {
		t.Errorf("an agent without Docker starts with %v", err)
	}
	for range 2 {
		agent := d.startAgent(engine.Socket)
		d.reregister()
		if found, err := engine.ContainerInspect(t.Context(), takenDockerName, client.ContainerInspectOptions{}); err != nil || !found.Container.State.Running {
			t.Fatalf("the container is %v, %v", found.Container.State, err)
		}
		if e.agent == nil {
			agent.Stop()
			<-e.Broken
		}
		e.agent = agent
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	gone := engine.ContainerWait(ctx, takenDockerName, client.ContainerWaitOptions{Condition: engineapi.WaitConditionRemoved})
	scheduler.Tell("mesos.internal.UnregisterFrameworkMessage", &v0.UnregisterFrameworkMessage{FrameworkId: e.framework})
	e.Hear("ShutdownExecutorMessage", &wire.ShutdownExecutor{})
	d.program.Wait()
	select {
	case <-gone.Result:
	case err := <-gone.Error:
		if !errdefs.IsNotFound(err) {
			t.Errorf("the container remains: %v", err)
		}
	}
}

// The executor is killed together with mesos-agent, but its container continues. The next agent removes the container.
// If it is stopped while Docker is unavailable, the agent after it does.
func TestTakeOverDockerWithoutExecutor(t *testing.T) {
	d := newDockerTakeover(t)
	d.program.Process.Kill()
	d.program.Wait()
	engine, scheduler := d.engine, d.subscribe()

	d.startAgent(filepath.Join(d.workDir, "missing")).Stop()
	d.startAgent(engine.Socket)
	// The task fails, or is lost if the removal takes longer than the re-registration timeout of executors.
	for update := (&wire.ForwardStatusUpdate{}); !update.GetUpdate().GetStatus().GetState().IsTerminal(); {
		if m := scheduler.Next(); m.Name == "mesos.internal.StatusUpdateMessage" {
			if err := proto.Unmarshal(m.Body, update); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := engine.ContainerInspect(t.Context(), takenDockerName, client.ContainerInspectOptions{}); !errdefs.IsNotFound(err) {
		t.Errorf("the container remains after the end of its task: %v", err)
	}
}

// Statistics and files of a task that was taken over are those of its Docker container. Commands are refused, because
// they would join the executor, which runs on the host.
func TestAccessDockerAfterTakeover(t *testing.T) {
	d := newDockerTakeover(t)
	engine := d.engine
	d.startAgent(engine.Socket)
	d.reregister()
	ask := func(method, path, body string) (int, string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+d.address+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		content, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		return response.StatusCode, string(content)
	}
	var containers []struct {
		Status struct {
			PID int `json:"executor_pid"`
		}
		Statistics struct {
			Memory uint64 `json:"mem_rss_bytes"`
			Limit  uint64 `json:"mem_limit_bytes"`
		}
	}
	for deadline := time.Now().Add(patience); len(containers) == 0 || containers[0].Statistics.Memory < takenMemory; {
		status, body := ask("GET", "/containers", "") // fails until the agent has recovered
		if time.Now().After(deadline) {
			t.Fatalf("the agent reports %d %s", status, body)
		}
		json.Unmarshal([]byte(body), &containers)
	}
	found, err := engine.ContainerInspect(t.Context(), takenDockerName, client.ContainerInspectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if got := containers[0]; got.Status.PID != found.Container.State.Pid || got.Statistics.Limit != 96<<20 {
		t.Errorf("the agent reports %+v, want the process %d and the memory of the task and its executor", got, found.Container.State.Pid)
	}
	if status, body := ask("GET", "/container-file?path=/greeting&container_id="+takenContainer, ""); body != "hello\n" {
		t.Errorf("the file in the container: %d %s", status, body)
	}
	for _, call := range []string{"launch_nested_container_session", "launch_container"} {
		status, body := ask("POST", "/api/v1", fmt.Sprintf(`{"type": %q, %q: {"command": {"value": "true"},
			"container_id": {"value": "command", "parent": {"value": %q}}}}`, strings.ToUpper(call), call, takenContainer))
		if status == http.StatusOK || !strings.Contains(body, "docker exec") {
			t.Errorf("%s: %d %s", call, status, body)
		}
	}
}
