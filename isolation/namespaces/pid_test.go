package namespaces

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

func withPID(t *testing.T) *containertest.Agent {
	t.Helper()
	hosttest.NeedRoot(t, "to make namespaces")
	isolator, err := NewPID(PIDOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return containertest.New(t, isolator)
}

func withLinuxInfo(order *local.LaunchContainer, info *mesos.LinuxInfo) *local.LaunchContainer {
	order.Container.LinuxInfo = info
	return order
}

// start launches a container that must start successfully.
func start(t *testing.T, agent *containertest.Agent, order *local.LaunchContainer) <-chan *local.ContainerTerminated {
	t.Helper()
	ended, err := agent.Start(order)
	if err != nil {
		t.Fatal(err)
	}
	return ended
}

// The command sees only init and itself. Its background processes don't delay the container's end.
func TestContainerSeesOwnProcesses(t *testing.T) {
	agent := withPID(t)
	order := agent.Shell("c", "echo $$; echo /proc/[0-9]*; (sleep 0.01 &); exit 3")
	end := containertest.Await(t, start(t, agent, order))
	if out, status := agent.File(order, "stdout"), syscall.WaitStatus(end.GetWaitStatus()); out != "2\n/proc/1 /proc/2\n" || status.ExitStatus() != 3 {
		t.Errorf("the command saw %q and ended with %#x", out, status)
	}
}

// Tasks on the hosts' file system share /tmp, where programs name files after their process IDs.
func TestHostTasksHaveDistinctPIDs(t *testing.T) {
	agent, seen := withPID(t), map[string]bool{}
	for n := range 5 {
		order := agent.Shell(fmt.Sprint("c", n), `sh -c 'echo $PPID $$'; echo /proc/[0-9]*`)
		order.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(hosttask.SubmitterLabel), Value: new("ann")}}}
		out := strings.Fields(agent.Run(order))
		if len(out) != 4 || seen[out[0]] || seen[out[1]] || !slices.Contains(out, "/proc/"+out[0]) {
			t.Fatalf("got %q after %v; want two new IDs, and only the task's processes", out, seen)
		}
		seen[out[0]], seen[out[1]] = true, true
	}
}

// shimRecorder is an isolator that records the process IDs of the shims.
type shimRecorder struct {
	container.Defaults
	shims []int
}

func (*shimRecorder) Name() string { return "recorder" }

func (w *shimRecorder) Isolate(_ context.Context, processes container.Processes) error {
	w.shims = append(w.shims, processes.Shim)
	return nil
}

// Shims are reused, because starting one takes longer than a short command. A shim becomes available shortly after its
// container has ended, so that the next container can still get another one.
func TestShimRunsSeveralPIDNamespaces(t *testing.T) {
	hosttest.NeedRoot(t, "to make namespaces")
	isolator, err := NewPID(PIDOptions{})
	if err != nil {
		t.Fatal(err)
	}
	seen := &shimRecorder{}
	agent := containertest.New(t, isolator, seen)
	for n := 0; len(slices.Compact(slices.Sorted(slices.Values(seen.shims)))) == n; n++ {
		if n == 50 {
			t.Fatal("no shim was reused")
		}
		agent.Run(agent.Shell(fmt.Sprint("c", n), "true"))
	}
}

// The kernel ignores some signals to process 1 of a PID namespace, so the command must be another process.
func TestCommandInPIDNamespaceReceivesSignals(t *testing.T) {
	agent := withPID(t)
	order := agent.Shell("c", "exec sleep 1000")
	ended := start(t, agent, order)
	if err := agent.Kill(order.GetContainerId(), syscall.SIGTERM, true); err != nil {
		t.Fatal(err)
	}
	if status := syscall.WaitStatus(containertest.Await(t, ended).GetWaitStatus()); status.Signal() != syscall.SIGTERM {
		t.Errorf("the command ended with %#x", status)
	}
}

// Processes that outlive the first one receive SIGTERM and have time to clean up.
func TestOrphansInPIDNamespaceCanCleanUp(t *testing.T) {
	agent := withPID(t)
	script := `mkfifo ready; (trap 'echo cleaned up; exit' TERM; echo > ready; while :; do sleep 0.01; done) & read x < ready`
	if out := agent.Run(agent.Shell("c", script)); out != "cleaned up\n" {
		t.Errorf("got %q", out)
	}
}

func TestNestedContainersSharePIDsOnRequest(t *testing.T) {
	agent := withPID(t)
	parent := agent.Shell("parent", "mkfifo never; read x < never")
	start(t, agent, parent)
	const count = "set -- /proc/[0-9]*; echo $#"
	shared := agent.Run(agent.Nested(parent, withLinuxInfo(agent.Shell("shared", count), &mesos.LinuxInfo{SharePidNamespace: new(true)})))
	own := agent.Run(agent.Nested(parent, agent.Shell("own", count)))
	if shared != "3\n" || own != "2\n" {
		t.Errorf("sees %q processes with its parent, %q alone", shared, own)
	}
}

// The tasks of a group can share a PID namespace even if their executor has no process and the agent restarted in
// between. The processes of each task end with it, and the namespace ends with the group.
func TestTaskGroupSharesPIDs(t *testing.T) {
	agent := withPID(t)
	pod := agent.Shell("pod", "")
	pod.Command = nil
	start(t, agent, pod)
	share := func(id, script string) *local.LaunchContainer {
		return agent.Nested(pod, withLinuxInfo(agent.Shell(id, script), &mesos.LinuxInfo{SharePidNamespace: new(true)}))
	}
	const look = "readlink /proc/self/ns/pid; cat /proc/[0-9]*/cmdline | tr '\\0' ' '"
	long := share("long", "mkfifo never; read x < never")
	start(t, agent, long)
	// A process can start another one when it receives SIGTERM.
	const heir = "mkfifo ready; (trap 'sleep 1234 & exit' TERM; echo > ready; while :; do sleep 0.01; done) & read x < ready; "
	brief := share("first", heir+look)
	brief.GraceNanos = 5e8
	first := agent.Run(brief)
	if err := agent.Close(); err != nil {
		t.Fatal(err)
	}
	isolator, err := NewPID(PIDOptions{})
	if err != nil {
		t.Fatal(err)
	}
	agent.Open(isolator)
	if _, err := agent.Recover(t.Context(), []*mesos.ContainerID{pod.GetContainerId(), long.GetContainerId()}); err != nil {
		t.Fatal(err)
	}
	second := agent.Run(share("second", look))
	space, _, _ := strings.Cut(first, "\n")
	if !strings.Contains(first, "mkfifo never") || !strings.Contains(second, "mkfifo never") || !strings.HasPrefix(second, space+"\n") {
		t.Errorf("the first task sees %q, the second %q", first, second)
	}
	if strings.Contains(second, "sleep") {
		t.Errorf("processes of the first task remain: %q", second)
	}
	if own := agent.Run(agent.Nested(pod, agent.Shell("own", look))); strings.Contains(own, "mkfifo") {
		t.Errorf("a task that requested no shared namespace sees %q", own)
	}
	gone := make(chan *local.ContainerTerminated, 1)
	agent.Wait(pod.GetContainerId(), func(end *local.ContainerTerminated) { gone <- end })
	agent.Destroy(pod.GetContainerId())
	containertest.Await(t, gone)
	spaces, err := filepath.Glob("/proc/[0-9]*/ns/pid")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range spaces {
		if found, _ := os.Readlink(path); found == space {
			t.Errorf("%s of the group remains", path)
		}
	}
}

func TestTaskGroupSharesPIDsOfHost(t *testing.T) {
	agent := withPID(t)
	share := &mesos.LinuxInfo{SharePidNamespace: new(true)}
	pod := withLinuxInfo(agent.Shell("pod", ""), share)
	pod.Command = nil
	start(t, agent, pod)
	got := agent.Run(agent.Nested(pod, withLinuxInfo(agent.Shell("c", "readlink /proc/self/ns/pid"), share)))
	if own, err := os.Readlink("/proc/self/ns/pid"); err != nil || got != own+"\n" {
		t.Errorf("in %q, want %q (%v)", got, own, err)
	}
}

func TestContainerSharesPIDsOfHost(t *testing.T) {
	agent := withPID(t)
	out := agent.Run(withLinuxInfo(agent.Shell("c", "readlink /proc/self/ns/pid"), &mesos.LinuxInfo{SharePidNamespace: new(true)}))
	if own, err := os.Readlink("/proc/self/ns/pid"); err != nil || out != own+"\n" {
		t.Errorf("in %q, want %q (%v)", out, own, err)
	}
}
