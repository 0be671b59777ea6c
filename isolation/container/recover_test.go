package container

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// agentVariable turns the test binary into an agent. It launches a container for each argument "id=command", and then
// waits until it is killed. An ID that ends with "!" is not checkpointed, one that ends with "*" is a pod, and one that
// ends with "@" is started by a client of the API.
const agentVariable = "TROUPE_TEST_AGENT"

// recoveryTimeoutVariable sets the recovery timeout of this agent.
const recoveryTimeoutVariable = "TROUPE_TEST_RECOVERY_TIMEOUT"

func TestMain(m *testing.M) {
	if work := os.Getenv(agentVariable); work != "" {
		actAsAgent(work, os.Args[1:])
	}
	os.Exit(m.Run())
}

func actAsAgent(work string, orders []string) {
	timeout, _ := time.ParseDuration(os.Getenv(recoveryTimeoutVariable))
	containerizer, err := New(Options{RuntimeDir: filepath.Join(work, "runtime"), WorkDir: work, RecoveryTimeout: timeout, Log: zerolog.Nop(),
		Isolators: []Isolator{NewPosixCPU(), NewPosixMem(), hostMounts{folder: filepath.Join(work, "mounts")}}})
	if err != nil {
		panic(err)
	}
	for _, text := range orders {
		name, command, _ := strings.Cut(text, "=")
		order := &local.LaunchContainer{
			ContainerId: parseID(strings.TrimRight(name, "!*@")), Checkpoint: !strings.HasSuffix(name, "!"),
			Sandbox: filepath.Join(work, "sandboxes", strings.ReplaceAll(strings.TrimRight(name, "!*@"), "/", "/containers/")),
		}
		if !strings.HasSuffix(name, "*") {
			order.Command = &mesos.CommandInfo{Value: &command}
		}
		done := make(chan struct{})
		var first uint32
		var failure error
		if strings.HasSuffix(name, "@") {
			_, failure = containerizer.Start(order)
			close(done)
		} else {
			containerizer.Launch(order, func(pid uint32, err error) {
				first, failure = pid, err
				close(done)
			}, func(*local.ContainerTerminated) {})
		}
		<-done
		if order.Command != nil && failure == nil {
			awaitOrders(containerizer.directoryOf(order.ContainerId), os.Getpid())
		}
		fmt.Println(first, failure)
	}
	select {}
}

// awaitOrders waits until an agent has written the orders of a container.
func awaitOrders(at directory, agent int) shim.Orders {
	for {
		if orders, err := shim.ReadOrders(string(at)); err == nil && orders.AgentPID == agent {
			return orders
		}
		runtime.Gosched()
	}
}

func parseID(text string) *mesos.ContainerID {
	var id *mesos.ContainerID
	for value := range strings.SplitSeq(text, "/") {
		id = &mesos.ContainerID{Value: proto.String(value), Parent: id}
	}
	return id
}

// formerLife runs an agent that launches the containers, and kills it. It returns the IDs of the first processes.
func (h *testHost) formerLife(orders ...string) []uint32 {
	h.t.Helper()
	return h.formerLifeUntil(func() {}, orders...)
}

// formerLifeUntil is like formerLife, but calls until before it kills the agent.
func (h *testHost) formerLifeUntil(until func(), orders ...string) []uint32 {
	h.t.Helper()
	h.lock.Close()
	defer h.open()
	agent := exec.Command("/proc/self/exe", orders...)
	agent.Env = []string{agentVariable + "=" + h.work, recoveryTimeoutVariable + "=" + os.Getenv(recoveryTimeoutVariable)}
	agent.Stderr = os.Stderr
	output, err := agent.StdoutPipe()
	if err != nil {
		h.t.Fatal(err)
	}
	if err := agent.Start(); err != nil {
		h.t.Fatal(err)
	}
	lines := bufio.NewReader(output)
	var pids []uint32
	for range orders {
		line, err := lines.ReadString('\n')
		var pid uint32
		if _, scanErr := fmt.Sscanf(line, "%d <nil>", &pid); err != nil || scanErr != nil {
			h.t.Fatalf("the agent failed to launch: %q %v", line, err)
		}
		pids = append(pids, pid)
	}
	until()
	agent.Process.Kill()
	agent.Wait()
	return pids
}

// makeFIFO creates the named pipe `fifo` in the sandbox of a container before the container exists. Otherwise the test
// could create an ordinary file by writing to it too early.
func (h *testHost) makeFIFO(id string) {
	h.t.Helper()
	if err := os.MkdirAll(h.sandbox(id), 0o755); err != nil {
		h.t.Fatal(err)
	}
	if err := syscall.Mkfifo(filepath.Join(h.sandbox(id), "fifo"), 0o600); err != nil {
		h.t.Fatal(err)
	}
}

// nextLife replaces the containerizer with a new one for the same runtime directory.
func (h *testHost) nextLife() {
	h.t.Helper()
	if err := h.Close(); err != nil {
		h.t.Fatal(err)
	}
	h.open()
}

// recover recovers the known containers, and returns the process IDs by container ID.
func (h *testHost) recover(known ...string) map[string]uint32 {
	h.t.Helper()
	var ids []*mesos.ContainerID
	for _, id := range known {
		ids = append(ids, parseID(id))
	}
	containers, err := h.Recover(context.Background(), ids)
	if err != nil {
		h.t.Fatal(err)
	}
	found := map[string]uint32{}
	for _, container := range containers {
		found[Key(container.GetContainerId())] = container.GetPid()
	}
	h.mu.Lock()
	all := slices.Collect(maps.Values(h.containers)) // includes orphans that are being destroyed
	h.mu.Unlock()
	for _, ct := range all {
		h.endWithTest(ct.id)
	}
	return found
}

func (h *testHost) wait(id string) <-chan *local.ContainerTerminated {
	ended := make(chan *local.ContainerTerminated, 1)
	h.Wait(parseID(id), func(end *local.ContainerTerminated) { ended <- end })
	return ended
}

// gone waits until a process has exited.
func gone(t *testing.T, pid uint32) {
	t.Helper()
	stat, err := process.ReadStat(int(pid))
	if err != nil {
		return
	}
	adopted, err := adoptShim(shim.State{ShimPID: int(pid), ShimStart: stat.StartTime}, "", "")
	if err != nil {
		return
	}
	done := make(chan struct{})
	go func() {
		adopted.ended()
		close(done)
	}()
	receive(t, done, fmt.Sprintf("the end of process %d", pid))
}

func TestRecoverRunningContainers(t *testing.T) {
	h := newTestHost(t)
	h.makeFIFO("living")
	pids := h.formerLife("living=read status < fifo; exit $status", "other=sleep 1000")
	found := h.recover("living", "other")
	if found["living"] != pids[0] || found["other"] != pids[1] {
		t.Fatalf("recovered %v, launched %v", found, pids)
	}
	ended := h.wait("living")
	if err := os.WriteFile(filepath.Join(h.sandbox("living"), "fifo"), []byte("7\n"), 0); err != nil {
		t.Fatal(err)
	}
	end := receive(t, ended, "the end of living")
	if status := syscall.WaitStatus(end.GetWaitStatus()); !status.Exited() || status.ExitStatus() != 7 || end.GetDestroyed() {
		t.Errorf("end %v, want exit 7", end)
	}

	if err := h.Kill(parseID("other"), syscall.SIGTERM, false); err != nil {
		t.Fatal(err)
	}
	end = receive(t, h.wait("other"), "the end of other")
	if status := syscall.WaitStatus(end.GetWaitStatus()); status.Signal() != syscall.SIGTERM {
		t.Errorf("end %v, want SIGTERM", end)
	}
}

func TestExitWithoutAgent(t *testing.T) {
	h := newTestHost(t)
	h.makeFIFO("short")
	pids := h.formerLife("short=read status < fifo; exit $status")
	state, err := h.directoryOf(parseID("short")).state()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(h.sandbox("short"), "fifo"), []byte("5\n"), 0); err != nil {
		t.Fatal(err)
	}
	gone(t, uint32(state.ShimPID))
	found := h.recover("short")
	if pid, ok := found["short"]; !ok || pid != 0 {
		t.Fatalf("recovered %v, launched %v", found, pids)
	}
	end := receive(t, h.wait("short"), "the end of short")
	if status := syscall.WaitStatus(end.GetWaitStatus()); !status.Exited() || status.ExitStatus() != 5 {
		t.Errorf("end %v, want exit 5", end)
	}
	end = receive(t, h.wait("short"), "the answer to a second wait")
	if end.GetWaitStatus() != unknownStatus || end.GetMessage() != "unknown container" {
		t.Errorf("second wait: %v", end)
	}
}

// An agent can exit before it has stored the result of a container. The next agent gets the result again.
func TestNextAgentGetsResultAgain(t *testing.T) {
	h := newTestHost(t)
	if end := h.run(h.shell("c1", "exit 3")).end(); syscall.WaitStatus(end.GetWaitStatus()).ExitStatus() != 3 {
		t.Fatalf("end %v, want exit 3", end)
	}
	h.nextLife()
	if found := h.recover("c1"); len(found) != 1 || found["c1"] != 0 {
		t.Errorf("recovered %v", found)
	}
	if end := receive(t, h.wait("c1"), "the end of c1"); syscall.WaitStatus(end.GetWaitStatus()).ExitStatus() != 3 {
		t.Errorf("next agent: %v, want exit 3", end)
	}
	h.nextLife()
	h.recover() // without the container
	h.mu.Lock()
	all := slices.Collect(maps.Values(h.containers))
	h.mu.Unlock()
	for _, ct := range all {
		<-ct.gone
	}
	if left, _ := filepath.Glob(filepath.Join(h.work, "runtime", "containers", "*")); len(left) > 0 {
		t.Errorf("remaining runtime directories: %v", left)
	}
}

// The ID of a terminated container can be reused while its result is still on disk.
func TestReuseID(t *testing.T) {
	h := newTestHost(t)
	for want := range 3 {
		end := h.run(h.shell("c1", fmt.Sprintf("exit %d", want))).end()
		if got := syscall.WaitStatus(end.GetWaitStatus()).ExitStatus(); got != want {
			t.Errorf("exit %d, want %d", got, want)
		}
	}
}

func TestDestroyOrphans(t *testing.T) {
	h := newTestHost(t)
	pids := h.formerLife("known=sleep 1000", "orphan=sleep 1001", "pod*=", "pod/nested=sleep 1002", "lost/nested=sleep 1003")
	found := h.recover("known", "pod", "pod/nested")
	if keys := slices.Sorted(maps.Keys(found)); !slices.Equal(keys, []string{"known", "pod", "pod/nested"}) {
		t.Errorf("recovered %v", keys)
	}
	gone(t, pids[1])
	gone(t, pids[4])
	for _, pid := range []uint32{pids[0], pids[3]} {
		if stat, err := process.ReadStat(int(pid)); err != nil || !stat.Alive() {
			t.Errorf("process %d of a known container has exited", pid)
		}
	}
	// Destroying the pod also destroys its nested container.
	pod, nested := h.wait("pod"), h.wait("pod/nested")
	h.Destroy(parseID("pod"))
	if end := receive(t, nested, "the end of the nested container"); !end.GetDestroyed() {
		t.Errorf("end of the nested container: %v", end)
	}
	if end := receive(t, pod, "the end of the pod"); !end.GetDestroyed() {
		t.Errorf("end of the pod: %v", end)
	}
	gone(t, pids[3])
}

// A container exceeds a limit before its executor waits for it, and the agent restarts. The reason is still reported.
func TestLimitationAfterRestart(t *testing.T) {
	h := newTestHost(t)
	h.formerLife("c1=sleep 1000")
	h.recover("c1")
	ct, err := h.find(parseID("c1"))
	if err != nil {
		t.Fatal(err)
	}
	ct.destroy(&Limitation{Message: "too much", Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK, Resources: []*mesos.Resource{{Name: new("disk")}}})
	receive(t, ct.gone, "the end of the container")
	h.nextLife()
	h.recover("c1")
	end := receive(t, h.wait("c1"), "the result")
	if end.GetMessage() != "too much" || !slices.Equal(end.GetReasons(), []mesos.TaskStatus_Reason{mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK}) ||
		end.GetLimitation().GetResources()[0].GetName() != "disk" {
		t.Errorf("result %v", end)
	}
}

func TestContainerWithoutCheckpoint(t *testing.T) {
	h := newTestHost(t)
	pids := h.formerLife("mortal!=sleep 1000 & wait")
	gone(t, pids[0])
}

func TestReusedProcessID(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*shim.State)
	}{
		{"another start time", func(s *shim.State) { s.ShimStart--; s.FirstStart-- }},
		{"another boot", func(s *shim.State) { s.BootID = "before" }},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := newTestHost(t)
			pids := h.formerLife("c1=sleep 1000")
			at := h.directoryOf(parseID("c1"))
			state, err := at.state()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { syscall.Kill(int(pids[0]), syscall.SIGKILL) })
			test.change(&state)
			if err := os.WriteFile(at.file(shim.StateFile), state.Encode(), 0o600); err != nil {
				t.Fatal(err)
			}
			if found := h.recover("c1"); found["c1"] != 0 {
				t.Errorf("recovered %v", found)
			}
			end := receive(t, h.wait("c1"), "the end of c1")
			if end.GetWaitStatus() != unknownStatus {
				t.Errorf("end %v, want an unknown status", end)
			}
			if stat, err := process.ReadStat(int(pids[0])); err != nil || !stat.Alive() {
				t.Error("an unrelated process was killed")
			}
		})
	}
}

func TestKilledShim(t *testing.T) {
	t.Run("under its agent", func(t *testing.T) {
		h := newTestHost(t)
		l := h.run(h.shell("c1", "sleep 1000 & echo $! > child; sleep 1001"))
		state, err := h.directoryOf(l.order.GetContainerId()).state()
		if err != nil {
			t.Fatal(err)
		}
		syscall.Kill(state.ShimPID, syscall.SIGKILL)
		if end := l.end(); end.GetWaitStatus() != unknownStatus {
			t.Errorf("end %v, want an unknown status", end)
		}
		gone(t, l.pid)
	})
	t.Run("while no agent runs", func(t *testing.T) {
		h := newTestHost(t)
		pids := h.formerLife("c1=sleep 1000")
		state, err := h.directoryOf(parseID("c1")).state()
		if err != nil {
			t.Fatal(err)
		}
		syscall.Kill(state.ShimPID, syscall.SIGKILL)
		gone(t, uint32(state.ShimPID))
		h.recover("c1")
		gone(t, pids[0])
		if end := receive(t, h.wait("c1"), "the end of c1"); end.GetWaitStatus() != unknownStatus {
			t.Errorf("end %v, want an unknown status", end)
		}
	})
}

func TestRecoverWithDamagedFiles(t *testing.T) {
	for name, damage := range map[string]func(directory) error{
		"state": func(d directory) error { return os.WriteFile(d.file(shim.StateFile), []byte("boot"), 0o600) },
		"pid of a group": func(d directory) error {
			return os.WriteFile(d.file(shim.StateFile), []byte("boot b\nshim -1 1\nfirst 0 1\n"), 0o600)
		},
		"exit":         func(d directory) error { return os.WriteFile(d.file(shim.ExitFile), []byte("x"), 0o600) },
		"launch":       func(d directory) error { return os.WriteFile(d.file(launchFile), []byte("\xff"), 0o600) },
		"no state yet": func(d directory) error { return os.Remove(d.file(shim.StateFile)) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t)
			pids := h.formerLife("c1=sleep 1000", "c2=sleep 1000")
			t.Cleanup(func() { syscall.Kill(int(pids[0]), syscall.SIGKILL) })
			if err := damage(h.directoryOf(parseID("c1"))); err != nil {
				t.Fatal(err)
			}
			if found := h.recover("c1", "c2"); found["c2"] != pids[1] {
				t.Errorf("recovered %v, launched %v", found, pids)
			}
		})
	}
}

// A power cut empties the files of containers that were launched shortly before it.
func TestRecoverWithEmptyFiles(t *testing.T) {
	h := newTestHost(t)
	at := h.directoryOf(parseID("c1"))
	for _, name := range []string{launchFile, isolationFile, shim.StateFile, shim.OrdersFile, shim.ExitFile} {
		if err := at.write(name, nil); err != nil {
			t.Fatal(err)
		}
	}
	h.recover("c1")
	if end := receive(t, h.wait("c1"), "the end of c1"); end.GetWaitStatus() != unknownStatus {
		t.Errorf("end %v, want an unknown status", end)
	}
}

// An agent can be killed between creating the directory of a container and storing its order there.
func TestRecoverRemovesDirectoriesWithoutOrder(t *testing.T) {
	h := newTestHost(t)
	folder := filepath.Join(h.work, "runtime", containersFolder)
	for _, name := range []string{"empty", "partial"} {
		if err := os.MkdirAll(filepath.Join(folder, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(folder, "partial", launchFile+text.Temporary+"1f"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	h.recover()
	if left, err := os.ReadDir(folder); err != nil || len(left) > 0 {
		t.Errorf("%v remain, %v", left, err)
	}
}
