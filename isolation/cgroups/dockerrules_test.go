package cgroups

import (
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
)

const (
	largeProcess = "exec dd if=/dev/zero of=/dev/null bs=100M count=1"
	// hugeProcess allocates more memory than the guest has.
	hugeProcess = "exec dd if=/dev/zero of=/dev/null bs=1000M count=1"
	printScore  = "cat /proc/self/oom_score_adj"
	killed      = int32(syscall.SIGKILL)
)

// serviceOrder returns the order for a task with the rules of Docker and a limit in MB.
func serviceOrder(id, command string, limit float64) *local.LaunchContainer {
	o := order(id, command, "cpus:0.11;mem:48", map[string]float64{"mem": limit})
	o.TaskId, o.Checkpoint = &mesos.TaskID{Value: &id}, true
	o.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(resources.RulesLabel), Value: new(resources.DockerRules)}}}
	return o
}

// exec runs a command in a container, and returns its wait status.
func (a *agent) exec(in *local.LaunchContainer, name, command string) int32 {
	a.t.Helper()
	id := &mesos.ContainerID{Value: &name, Parent: in.ContainerId}
	if err := a.Join(&local.LaunchContainer{ContainerId: id, Command: &mesos.CommandInfo{Value: &command}}); err != nil {
		a.t.Fatal(err)
	}
	end, err := a.Await(a.t.Context(), id)
	if err != nil {
		a.t.Fatal(err)
	}
	return end.WaitStatus
}

// A service survives a command that exceeds its limit, also after a restart of the agent.
func TestDockerRulesKillOneProcess(t *testing.T) {
	a := newAgentWith(t, Options{LimitSwap: true}, NewMem)
	service := serviceOrder("service", "exec sleep 1000", 24)
	a.start(service)
	exceed := func(name string) {
		if status := a.exec(service, name, largeProcess); status != killed {
			t.Errorf("%s: wait status %d of the large command", name, status)
		}
		if status := a.exec(service, name+"-next", "true"); status != 0 {
			t.Errorf("%s: wait status %d of the next command", name, status)
		}
	}
	exceed("launched")
	a.Close()
	again, err := NewMem(a.options)
	if err != nil {
		t.Fatal(err)
	}
	a.Open(again)
	if _, err := a.Recover(t.Context(), []*mesos.ContainerID{service.ContainerId}); err != nil {
		t.Fatal(err)
	}
	ended := make(chan *local.ContainerTerminated, 1)
	a.Wait(service.ContainerId, func(end *local.ContainerTerminated) { ended <- end })
	exceed("recovered")
	a.Kill(service.ContainerId, syscall.SIGTERM, false)
	if end := containertest.Await(t, ended); end.WaitStatus != int32(syscall.SIGTERM) || end.Message != "" {
		t.Errorf("end of the service: %v", end)
	}
}

// The limit applies even if it is below the request, and is reported if the kernel kills the first process.
func TestDockerRulesReportLimit(t *testing.T) {
	a := newAgentWith(t, Options{LimitSwap: true}, NewMem)
	end, score := a.run(serviceOrder("small", printScore+"; "+largeProcess, 24))
	if score != "0\n" || len(end.Reasons) != 1 || end.Cause != "" || !strings.HasPrefix(end.Message, "Memory limit exceeded: Requested: 24MB") {
		t.Errorf("score %q, end %v", score, end)
	}
}

// If the host runs out of memory, the kernel kills the largest process, and the end of a container names that cause. Only the guest's
// memory is exhausted. Elsewhere, a limit of the agent's root group stands for it.
func TestHostOutOfMemory(t *testing.T) {
	a := newAgentWith(t, Options{}, NewMem)
	idle := serviceOrder("idle", "exec sleep 1000", math.Inf(1))
	ended := a.start(idle)
	if guest.Inside() {
		setFile(t, "/proc/sys/vm/overcommit_memory", "1")
		if err := exec.Command("sh", "-c", hugeProcess).Run(); err == nil || err.Error() != "signal: killed" {
			t.Errorf("large program outside of containers: %v", err)
		}
	} else {
		root := groups{paths: []string{filepath.Dir(a.path("", "memory.stat", "memory.stat"))}, unified: a.unified()}
		if err := (memory{limitSwap: accountsSwap(a.options)}).limit(root, resources.New(), map[string]float64{"mem": 64}); err != nil {
			t.Fatal(err)
		}
	}
	end, _ := a.run(serviceOrder("large", hugeProcess, 2000))
	if end.WaitStatus != killed || end.Cause != termination.HostMemory || len(end.Reasons) > 0 || !strings.Contains(end.Message, "mem_limit") {
		t.Errorf("large service: %v", end)
	}
	a.Kill(idle.ContainerId, syscall.SIGKILL, false)
	if end := containertest.Await(t, ended); end.Cause != "" || end.Message != "" {
		t.Errorf("idle service: %v", end)
	}
}

// Shims share the agent's protection. Commands don't, however they are started.
func TestOOMProtectionIsNotInherited(t *testing.T) {
	if !guest.Inside() {
		t.Skip("lowering a score requires CAP_SYS_RESOURCE, so this test runs in the guest of TestCgroupV2")
	}
	setFile(t, "/proc/self/oom_score_adj", "-900")
	const script = printScore + `; until [ "$(cat /proc/$PPID/oom_score_adj)" = -900 ]; do :; done`
	a := newAgentWith(t, Options{}, NewMem)
	for name, on := range map[string]*agent{"plain": {Agent: containertest.New(t), t: t}, "isolated": a} {
		if _, score := on.run(serviceOrder(name, script, 64)); score != "0\n" {
			t.Errorf("%s: score %q", name, score)
		}
	}
	service := serviceOrder("service", "exec sleep 1000", 64)
	a.start(service)
	const check = "[ $(" + printScore + ") = 0 ]"
	if a.exec(service, "exec", check) != 0 {
		t.Error("a joined command is protected")
	}
	visit, err := a.Visit(service.ContainerId, &mesos.CommandInfo{Value: new(check)})
	if err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	command := &exec.Cmd{}
	if err := visit.Start(command); err != nil {
		t.Fatal(err)
	}
	if notBegun, failed := visit.Begun(), command.Wait(); notBegun != nil || failed != nil {
		t.Errorf("health check of the score: %v, %v", notBegun, failed)
	}
}

// setFile changes a setting of the kernel until the end of the test.
func setFile(t *testing.T, name, value string) {
	t.Helper()
	former, err := os.ReadFile(name)
	if err == nil {
		err = os.WriteFile(name, []byte(value), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.WriteFile(name, former, 0) })
}
