package container

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"golang.org/x/sys/unix"
)

// marked returns the processes with the given variable in their environment.
func marked(t *testing.T, variable string) []string {
	t.Helper()
	paths, err := filepath.Glob("/proc/[0-9]*/environ")
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, path := range paths {
		if content, err := os.ReadFile(path); err == nil && bytes.Contains(content, []byte(variable)) {
			found = append(found, path)
		}
	}
	return found
}

// A container must not start if no agent could find it.
func TestAbandonedLaunch(t *testing.T) {
	t.Run("directory was deleted", func(t *testing.T) {
		spec := sleep(t, filepath.Join(processtest.TempDir(t), "removed"))
		null := openNull(t)
		if _, err := new(shimPool).start(spec, streams{null, null, null}); err == nil || !strings.Contains(err.Error(), "claim the container in") {
			t.Errorf("error %v", err)
		}
		if left := marked(t, spec.Environment[0]); len(left) > 0 {
			t.Errorf("remaining processes: %v", left)
		}
	})
	t.Run("next agent canceled the launch", func(t *testing.T) {
		spec := sleep(t, processtest.TempDir(t))
		if state, err := directory(spec.Directory).resolveLaunch(); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("state %v, %v", state, err)
		}
		child := startWithDeadAgent(t, spec, openNull(t))
		if state, err := child.Wait(); err != nil || state.ExitCode() != 1 {
			t.Errorf("the shim exited with %v, %v", state, err)
		}
		if left := marked(t, spec.Environment[0]); len(left) > 0 {
			t.Errorf("remaining processes: %v", left)
		}
	})
	t.Run("agent died while sending the specification", func(t *testing.T) {
		spec := sleep(t, processtest.TempDir(t))
		encoded, err := spec.Encode()
		if err != nil {
			t.Fatal(err)
		}
		idle, err := forkShim()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := idle.sendSpec(encoded[:len(encoded)/2], streams{openNull(t), openNull(t), openNull(t)}); err != nil {
			t.Fatal(err)
		}
		idle.socket.Close()
		if state, err := idle.process.Wait(); err != nil || state.ExitCode() != 1 {
			t.Errorf("the shim exited with %v, %v", state, err)
		}
	})
}

// If an agent recovers while a shim is starting a command, it waits until the container can be found.
func TestRecoverDuringLaunch(t *testing.T) {
	spec := sleep(t, processtest.TempDir(t))
	spec.Path, spec.Arguments = "/bin/sh", []string{"sh", "-c", "echo begun; exec sleep 1000"}
	output, stdout, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	startWithDeadAgent(t, spec, stdout)
	stdout.Close()
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	state, err := directory(spec.Directory).resolveLaunch()
	if err != nil {
		t.Fatal(err)
	}
	for _, pid := range []int{state.ShimPID, state.FirstPID} {
		if stat, err := process.ReadStat(pid); err != nil || !stat.Alive() {
			t.Errorf("process %d: %v, %v", pid, stat, err)
		}
	}
}

// sleep starts a process that is killed at the end of the test, because it uses a directory of the test.
func sleep(t *testing.T, directory string) *shim.Spec {
	work := processtest.TempDir(t)
	return &shim.Spec{Directory: directory, BootID: "b", Path: "/bin/sleep", Arguments: []string{"sleep", "1000"},
		WorkingDirectory: work, Environment: []string{"MARK=" + work}}
}

func openNull(t *testing.T) *os.File {
	t.Helper()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { null.Close() })
	return null
}

// startWithDeadAgent starts a shim whose agent exits right after sending the specification.
func startWithDeadAgent(t *testing.T, spec *shim.Spec, stdout *os.File) *os.Process {
	t.Helper()
	encoded, err := spec.Encode()
	if err != nil {
		t.Fatal(err)
	}
	idle, err := forkShim()
	if err != nil {
		t.Fatal(err)
	}
	next, err := idle.sendSpec(encoded, streams{openNull(t), stdout, openNull(t)})
	if err != nil {
		t.Fatal(err)
	}
	next.Close()
	idle.socket.Close()
	return idle.process
}

// runTrue runs `true`, and returns the process ID of its shim.
func runTrue(t *testing.T, spare *shimPool) *running {
	t.Helper()
	spec := sleep(t, processtest.TempDir(t))
	spec.Path, spec.Arguments = "/bin/true", []string{"true"}
	started, err := spare.start(spec, streams{openNull(t), openNull(t), openNull(t)})
	if err != nil {
		t.Fatal(err)
	}
	if status := started.wait(); status != 0 {
		t.Errorf("exit status %d", status)
	}
	return started
}

// awaitIdle waits until a shim is idle.
func awaitIdle(spare *shimPool, n int) []*idleShim {
	for {
		spare.mu.Lock()
		idle := slices.Clone(spare.idle)
		spare.mu.Unlock()
		if len(idle) == n {
			return idle
		}
		runtime.Gosched()
	}
}

func TestIdleShim(t *testing.T) {
	var spare shimPool
	spare.renew()
	waiting := spare.idle[0].process.Pid
	spare.renew()
	if len(spare.idle) != 1 {
		t.Error("a second idle shim was started")
	}
	if used := runTrue(t, &spare).ShimPID; used != waiting {
		t.Errorf("shim %d ran the command, although %d was idle", used, waiting)
	}

	killed := awaitIdle(&spare, 1)[0].process
	if err := killed.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := unix.Waitid(unix.P_PID, killed.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != nil {
		t.Fatal(err)
	}
	if used := runTrue(t, &spare).ShimPID; used == killed.Pid {
		t.Errorf("shim %d ran the command after it was killed", used)
	}

	left := awaitIdle(&spare, 1)[0].process.Pid
	spare.close()
	spare.renew()
	if stat, err := process.ReadStat(left); err == nil && stat.Alive() || len(spare.idle) > 0 {
		t.Error("idle shim after close")
	}
}

func TestNoShimInAdvanceDuringBurst(t *testing.T) {
	var spare shimPool
	defer spare.close()
	takeAllTurns(t, time.Hour)
	if spare.renew(); len(spare.idle) > 0 {
		t.Error("a shim was started although launches wait for their turn")
	}
}

// takeAllTurns occupies all start slots until the returned function is called.
func takeAllTurns(t *testing.T, longest time.Duration) {
	defer func(usual time.Duration) { t.Cleanup(func() { startSlotTimeout = usual }) }(startSlotTimeout)
	startSlotTimeout = longest
	for range cap(startSlots) {
		startSlots <- struct{}{}
	}
	t.Cleanup(func() {
		for len(startSlots) > 0 {
			<-startSlots
		}
	})
}

// If many commands are launched at once, those that wait for a start slot reuse the shims of commands that have exited.
func TestReuseShimWhileWaiting(t *testing.T) {
	takeAllTurns(t, time.Hour)
	var spare shimPool
	defer spare.close()
	free, err := spare.fork()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		spare.keep(free)
		<-startSlots
	}()
	if used := runTrue(t, &spare).ShimPID; used != free.process.Pid {
		t.Errorf("shim %d ran the command, although %d was idle", used, free.process.Pid)
	}
}

// A command on a disk that doesn't respond occupies a start slot. Others start after a timeout.
func TestStartSlotTimeout(t *testing.T) {
	takeAllTurns(t, time.Millisecond)
	var spare shimPool
	defer spare.close()
	runTrue(t, &spare)
}

// A shim runs several containers in succession, because starting a shim takes longer than most short commands.
func TestReuseShim(t *testing.T) {
	var spare shimPool
	defer spare.close()
	first := runTrue(t, &spare)
	awaitIdle(&spare, 1)
	spec := sleep(t, processtest.TempDir(t))
	second, err := spare.start(spec, streams{openNull(t), openNull(t), openNull(t)})
	if err != nil {
		t.Fatal(err)
	}
	if second.ShimPID != first.ShimPID {
		t.Errorf("shim %d ran the first container, shim %d the next one", first.ShimPID, second.ShimPID)
	}
	// Late operations on the first container must not affect the second one, neither by this agent nor by another.
	if err := first.signalTree(syscall.SIGKILL); err != nil {
		t.Error(err)
	}
	state, err := first.directory.state()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := adoptShim(state, state.BootID, first.directory); !errors.Is(err, errNotRunning) {
		t.Errorf("another agent recovers the first container as running: %v", err)
	}
	if stat, err := process.ReadStat(second.FirstPID); err != nil || !stat.Alive() {
		t.Error("the second container terminated with the first")
	}
	if err := second.kill(); err != nil {
		t.Error(err)
	}
	if status := second.wait(); syscall.WaitStatus(status).Signal() != syscall.SIGKILL {
		t.Errorf("second container: exit status %d", status)
	}
}

func TestCPUTimeOfReusedShim(t *testing.T) {
	var spare shimPool
	defer spare.close()
	runTrue(t, &spare)
	awaitIdle(&spare, 1)[0].cpuTimeBefore = cpuTime{user: 700, system: 30}
	started, err := spare.start(sleep(t, processtest.TempDir(t)), streams{openNull(t), openNull(t), openNull(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer started.wait()
	defer started.kill()
	adopted, err := adoptShim(started.State, started.BootID, started.directory)
	if err != nil {
		t.Fatal(err)
	}
	for who, r := range map[string]*running{"its agent": started, "the next agent": adopted} {
		if got := r.cpuTimeBefore.subtractFrom(process.Stat{ChildrenUser: 705, ChildrenSystem: 29}); got.ChildrenUser != 5 || got.ChildrenSystem != 0 {
			t.Errorf("%s: %+v", who, got)
		}
	}
}

// Without an agent, containers in a shared PID namespace still have their grace period. The namespace exists until the
// last one has terminated.
func TestSharedPIDNamespaceWithoutAgent(t *testing.T) {
	hosttest.NeedRoot(t, "to make namespaces")
	idle, err := forkShim()
	if err != nil {
		t.Fatal(err)
	}
	spec := &shim.Spec{Directory: processtest.TempDir(t), BootID: "b", Namespaces: syscall.CLONE_NEWPID, DieWithAgent: true}
	encoded, err := spec.Encode()
	if err != nil {
		t.Fatal(err)
	}
	null := openNull(t)
	next, err := idle.sendSpec(encoded, streams{null, null, null})
	if err != nil {
		t.Fatal(err)
	}
	pause, err := idle.started(directory(spec.Directory), next, func(*idleShim) {})
	if err != nil {
		t.Fatal(err)
	}
	var spare shimPool
	defer spare.close()
	guest := sleep(t, processtest.TempDir(t))
	guest.Enter = []string{fmt.Sprintf("/proc/%d/ns/pid", pause.FirstPID)}
	started, err := spare.start(guest, streams{null, null, null})
	if err != nil {
		t.Fatal(err)
	}
	next.Close()
	idle.socket.Close()
	if err := started.signalFirst(syscall.SIGTERM); err != nil {
		t.Error(err)
	}
	if status := syscall.WaitStatus(started.wait()); status.Signal() != syscall.SIGTERM {
		t.Errorf("container: exit status %#x", status)
	}
	if state, err := idle.process.Wait(); err != nil || state.ExitCode() != 0 || pause.firstIsAlive() {
		t.Errorf("the shim exited with %v, %v", state, err)
	}
}

// Shims of containers that terminate together stay for a moment. Then only maxIdle remain.
func TestSurplusShimsExit(t *testing.T) {
	var spare shimPool
	defer spare.close()
	var pids []int
	for range maxIdle + 2 {
		idle, err := spare.fork()
		if err != nil {
			t.Fatal(err)
		}
		pids = append(pids, idle.process.Pid)
		spare.keep(idle)
	}
	hosttest.Eventually(t, "surplus shims exit", func() error {
		pids = slices.DeleteFunc(pids, func(pid int) bool { return syscall.Kill(pid, 0) != nil })
		if len(pids) != maxIdle {
			return fmt.Errorf("the shims %v exist", pids)
		}
		return nil
	})
}
