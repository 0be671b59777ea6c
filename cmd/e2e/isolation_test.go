package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/isolation/gpu/gputest"
	"github.com/troupe-project/troupe/isolation/gpu/nvml"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// ownCgroups returns the flag for separate cgroups, which are removed after the test. Call it before starting the
// agent, so that the agent ends first. Tasks survive the agent if the test fails.
func ownCgroups(t *testing.T, name string) string {
	t.Helper()
	root := fmt.Sprintf("troupe-e2e-%s-%d", name, os.Getpid())
	t.Cleanup(func() {
		found, _ := filepath.Glob("/sys/fs/cgroup/*/" + root)
		for _, top := range append(found, "/sys/fs/cgroup/"+root) {
			eventually(t, "remove "+top, func() error { return removeCgroup(top) })
		}
	})
	return "--cgroups_root=" + root
}

// removeCgroup kills all processes in a cgroup and removes it. Killed processes may take a moment to end.
func removeCgroup(group string) error {
	entries, err := os.ReadDir(group)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, removeCgroup(filepath.Join(group, entry.Name())))
		}
	}
	members, _ := os.ReadFile(filepath.Join(group, "cgroup.procs"))
	for _, member := range strings.Fields(string(members)) {
		if pid, err := strconv.Atoi(member); err == nil && pid > 0 {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	return errors.Join(err, syscall.Rmdir(group))
}

// A task that exceeds its memory limit fails with the reason and the numbers, and the other task continues. The limit
// includes 32 MB for the task and the memory of its executor.
func TestTaskExceedsMemoryLimit(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to make cgroups")
	master, _ := cluster(t, 1, "--isolation=cgroups/cpu,cgroups/mem,cgroups/pids", ownCgroups(t, "memory"))
	s := subscribe(t, master, inJSON, devInfo("hog"))
	s.launch(s.offer(), shellTask(t, "neighbor", "exec sleep 1000"), shellTask(t, "hog", "head -c 200000000 /dev/zero | tail; sleep 1000"))
	s.expect("neighbor", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	status := s.expect("hog", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FAILED)
	if status.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY ||
		!strings.HasPrefix(status.GetMessage(), "Memory limit exceeded: Requested: 64MB Maximum Used: 64MB") {
		t.Errorf("the task ended with %v", status)
	}
	s.kill("neighbor")
	s.expect("neighbor", mesos.TaskState_TASK_KILLED)
}

// With --isolation=auto, containers of the type DOCKER run without a Docker engine, and memory limits are enforced.
// Settings that only the engine supports are rejected by name.
func TestAutoIsolation(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to isolate containers")
	registry := imagetest.Serve(t, nil)
	registry.Push("shell:1", imagetest.Image(t, v1.Config{User: "4711", Cmd: []string{"id"}}, imagetest.Busybox(t)))
	master, agents := cluster(t, 1, "--isolation=auto", "--docker_registry="+registry.URL, ownCgroups(t, "auto"))
	execute := func(args ...string) result {
		return troupe(t, nil, append([]string{"execute", "--follow", "--master=" + master.address, "--name=t", "--resources=cpus:0.1;mem:32"}, args...)...)
	}
	if got := execute("--containerizer=docker", "--docker_image=shell:1", "--shell=false"); got.status != 0 || !strings.Contains(got.stdout, "uid=4711") {
		t.Errorf("an image of the type DOCKER: %v", got)
	}
	if got := execute(`--command=x=$(head -c 300000000 /dev/zero | tr '\0' x)`); got.status != 1 || !strings.Contains(got.stdout+got.stderr, "Memory limit exceeded") {
		t.Errorf("a task that exceeds its memory limit: %v", got)
	}
	task := `{"name": "t", "task_id": {"value": "p"}, "agent_id": {"value": ""}, "command": {"shell": false}, "resources": [
		{"name": "cpus", "type": "SCALAR", "scalar": {"value": 0.1}}, {"name": "mem", "type": "SCALAR", "scalar": {"value": 32}}],
		"container": {"type": "DOCKER", "docker": {"image": "shell:1", "volume_driver": "local"}}}`
	got := troupe(t, nil, "execute", "--follow", "--master="+master.address, "--task="+task)
	if want := "'volume_driver' requires a Docker engine"; got.status != 1 || !strings.Contains(got.stdout+got.stderr, want) {
		t.Errorf("a container with a volume driver: %v\nwant %q", got, want)
	}
	if log := agents[0].log.String(); !strings.Contains(log, "selected isolators") || !strings.Contains(log, "cgroups/mem") {
		t.Errorf("the agent's log doesn't contain its isolators: %s", log)
	}
}

// The agent offers the GPUs reported by NVML only to frameworks with the capability for GPUs, and a task can open its
// assigned GPU. The test uses other device files, which cgroups/devices also blocks for tasks.
func TestGPUs(t *testing.T) {
	t.Parallel()
	program, library := gputest.Program(t), gputest.Library(t)
	machine.EnterNetwork(t)
	m := withProgram(t, "host", "")
	m.Put(program, "/usr/local/bin/"+nvml.Program)
	m.Put(library, "/usr/local/lib/"+nvml.Library)
	m.MustRun(`ldconfig
		mknod /dev/nvidia0 c 10 229; mknod /dev/nvidia1 c 1 11; mknod /dev/nvidiactl c 1 3
		serve troupe master --work_dir=/srv/master
		serve troupe agent --master=127.0.0.1:5050 --work_dir=/srv/agent --hostname=gpus --isolation=cgroups/devices,gpu/nvidia`)
	m.Await("curl -sf 127.0.0.1:5050/slaves | jq -e '.slaves[0].resources.gpus == 2'")
	const execute = "troupe execute --master=127.0.0.1:5050 --follow --name="
	got := m.MustRun(execute + `one --framework_capabilities=GPU_RESOURCES --resources='cpus:0.1;mem:32;gpus:1' \
		--command='for i in 0 1; do (: < /dev/nvidia$i) && echo opens $i; done; true'`)
	if !strings.Contains(got, "opens 1\n") || strings.Contains(got, "opens 0\n") {
		t.Errorf("a task with the first GPU, /dev/nvidia1, prints %s", got)
	}
	m.MustRun("setsid " + execute + "plain --command=true > /dev/null 2>&1 &")
	m.Await("troupe why --master=127.0.0.1:5050 gpus | grep GPU_RESOURCES")

	// With a failing driver, the agent keeps its ID, but not its offer of GPUs.
	m.MustRun(`NVML_TROUBLE=mismatch serve troupe agent --master=127.0.0.1:5050 --work_dir=/srv/agent --hostname=gpus --isolation=cgroups/devices,gpu/nvidia`)
	m.Await("troupe trouble --master=127.0.0.1:5050 | grep 'offers no GPUs.*version mismatch'")
	m.MustRun(`curl -sf 127.0.0.1:5050/slaves | jq -e '.slaves | length == 1 and .[0].resources.gpus == 0 and (.[0].id | endswith("S0"))'`)
}
