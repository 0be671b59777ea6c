package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// smallDisk creates a disk with this size in megabytes. It is unmounted after all processes that use it have ended.
func smallDisk(t *testing.T, megabytes int) string {
	t.Helper()
	dir := hosttest.SmallDisk(t, megabytes<<10)
	processtest.EndAllIn(t, dir)
	return dir
}

// fillUp fills the disk completely. The returned function frees the space.
func fillUp(t *testing.T, dir string) (free func()) {
	t.Helper()
	hosttest.FillDisk(t, dir)
	return func() {
		if err := os.Remove(filepath.Join(dir, "filling")); err != nil {
			t.Fatal(err)
		}
	}
}

// An agent with a full disk still reports updates of its tasks, rejects new ones, and shows the reason to operators. If
// it crashes in this state, it finds its tasks and their results after a restart. When space is available, it continues
// without a restart.
func TestFullDiskOfAgent(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, 8)
	master, agents := cluster(t, 1, "--work_dir="+disk)
	info := devInfo("full disk")
	info.Checkpoint, info.FailoverTimeout = new(true), new(60.0)
	s := subscribe(t, master, inProtobuf, info)
	defer s.simple(schedulerv1.Call_TEARDOWN)
	release := filepath.Join(t.TempDir(), "release")
	waiting := func(name, status string) *mesos.TaskInfo {
		return shellTask(t, name, "until [ -e "+release+"-"+name+" ]; do sleep 0.05; done; exit "+status)
	}
	for name, status := range map[string]string{"early": "6", "late": "7"} {
		s.launch(s.offer(), waiting(name, status))
		s.expect(name, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	}
	lastOffer := s.offer()

	free := fillUp(t, disk)
	write(t, release+"-early", "")
	if last := s.expect("early", mesos.TaskState_TASK_FAILED); last.GetMessage() != "Command exited with status 6" {
		t.Errorf("the task that ends on the full disk: %v", last)
	}
	s.launch(lastOffer, shellTask(t, "meanwhile", "true"))
	if dropped := s.update("meanwhile"); !dropped.GetState().IsTerminal() || dropped.GetState() == mesos.TaskState_TASK_FINISHED {
		t.Errorf("a task that is launched on the full disk: %v", dropped)
	}
	tells := func(place string, says func() string) {
		t.Helper()
		eventually(t, place+" reports the reason", func() error {
			if text := says(); !strings.Contains(text, "no space left on device") {
				return errors.New(text)
			}
			return nil
		})
	}
	state := func(of *daemon) func() string {
		return func() string {
			var content json.RawMessage
			if err := of.get("/state", &content); err != nil {
				return err.Error()
			}
			return string(content)
		}
	}
	tells("the agent's log", agents[0].log.String)
	tells("the master's log", master.log.String)
	tells("/state of the master", state(master))
	tells("/state of the agent", state(agents[0]))
	impeded := func() string { return troupe(t, nil, "agents", "--master="+master.address, "--state=impeded").String() }
	tells("troupe agents", impeded)
	tells("troupe why", func() string { return troupe(t, nil, "why", "--master="+master.address, "127.0.0.1").String() })

	agents[0].kill(syscall.SIGKILL)
	agents[0].restart()
	tells("the agent that is back", impeded)
	write(t, release+"-late", "")
	if last := s.expect("late", mesos.TaskState_TASK_FAILED); last.GetMessage() != "Command exited with status 7" {
		t.Errorf("the task that continued without its agent on the full disk: %v", last)
	}
	// The end of the other task was not stored, so it can be reported again without changes.
	for _, again := range s.waiting["early"] {
		if again.GetState() == mesos.TaskState_TASK_FAILED && again.GetMessage() != "Command exited with status 6" {
			t.Errorf("the task that ended before: %v", again)
		}
	}
	free()
	s.offers = nil
	s.launch(s.offer(), shellTask(t, "after", "true"))
	s.expect("after", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED)

	// Data that could not be written doesn't count as damage when the agent reads its disk.
	agents[0].kill(syscall.SIGKILL)
	agents[0].restart()
	master.awaitAgents(1)
}

// A master that can't store an agent doesn't register it: the master exits with the reason, and continues from the
// stored state when space is available.
func TestFullDiskOfMaster(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, 2)
	dir := t.TempDir()
	master := start(t, "master", "--work_dir="+disk)
	join := func(name string) *daemon {
		// Each agent needs so much space that another page of the registry has no room for one more.
		return start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, name), "--resources=cpus:1;mem:64;disk:64",
			"--registration_backoff_factor=10ms", "--attributes=name:"+strings.Repeat(name, 10_000))
	}
	first := join("first")
	master.awaitAgents(1)
	before := agentIDs(t, master)

	free := fillUp(t, disk)
	join("second")
	eventually(t, "the master logs the reason", func() error {
		if !strings.Contains(master.log.String(), "no space left on device") {
			return fmt.Errorf("not in its log")
		}
		return nil
	})
	exited := make(chan error, 1)
	process := master.command
	go func() { exited <- process.Wait() }()
	select {
	case err := <-exited:
		if process.ProcessState.ExitCode() != 1 {
			t.Errorf("the master ended with %v", err)
		}
	case <-time.After(patience):
		t.Fatal("the master continues without its registry")
	}
	master.command = nil
	free()
	master.restart()
	master.awaitAgents(2)
	after := agentIDs(t, master)
	if len(after) != 2 || after[0] != before[0] && after[1] != before[0] {
		t.Errorf("agents %v, before %v", after, before)
	}
	if first.lives != 1 {
		t.Error("the first agent was started again")
	}
}

// If Marathon can't store a change, it exits and reports the reason to operators. When space is available, it continues
// and has kept all confirmed changes.
func TestFullDiskOfMarathon(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, 8)
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+disk)
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	accepted := 0
	add := func() error {
		app := fmt.Sprintf(`{"id": "/app%d", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "env": {"LONG": "%s"}}`, accepted, strings.Repeat("x", 10_000))
		response, err := marathon.client.Post(marathon.scheme+"://"+marathon.address+"/v2/apps", "application/json", strings.NewReader(app))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusCreated {
			return errors.New(response.Status)
		}
		accepted++
		return nil
	}
	if err := add(); err != nil {
		t.Fatal(err)
	}
	settled(t, marathon, "/app0", 1)

	free := fillUp(t, disk)
	for add() == nil { // The file may contain some unused space.
		if accepted > 100 {
			t.Fatal("writes to the full disk succeed")
		}
	}
	n.tells("marathon is disconnected", "no space left on device", "no space left on device")
	free()
	marathon.kill(syscall.SIGKILL)
	marathon.restart()
	for i := range accepted {
		settled(t, marathon, fmt.Sprint("/app", i), 1)
	}
	n.quiet()
}

// An unusable work_dir results in a clear one-line error and exit status 1 for all commands.
func TestUnusableWorkDir(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	write(t, file, "")
	for _, daemon := range [][]string{{"master"}, {"agent", "--master=127.0.0.1:1", "--resources=cpus:1;mem:64;disk:64"}} {
		for _, work := range []string{file, filepath.Join(file, "below"), "/proc/nope"} {
			args := append(daemon, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=0", "--logging_level=ERROR", "--work_dir="+work)
			got := troupe(t, nil, args...)
			lines := strings.Split(strings.TrimSpace(got.stderr), "\n")
			if got.status != 1 || len(lines) != 1 || !strings.Contains(got.stderr, filepath.Dir(work)) {
				t.Errorf("%v\n%v", args, got)
			}
		}
	}
}

// A second daemon refuses to use the same work_dir, since both would damage each other's files.
func TestWorkDirInUse(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	for _, d := range []*daemon{master, agents[0]} {
		var args []string
		for _, arg := range d.args {
			if !strings.HasPrefix(arg, "--port=") {
				args = append(args, arg)
			}
		}
		got := troupe(t, nil, append(args, "--port=0")...)
		if got.status != 1 || !strings.Contains(got.stderr, "another process") {
			t.Errorf("a second %s: %v", d.name, got)
		}
	}
	stillWorks(t, master, agents...)
}

// Writes to the leader's disk don't return. Another master leads, and operators see which disk hangs.
func TestTroubleHangingDisks(t *testing.T) {
	t.Parallel()
	var disks []string
	var freeze, thaw []func()
	for range 3 {
		disk, freezes, thaws := hosttest.FreezableDisk(t, 64)
		processtest.EndAllIn(t, disk)
		disks, freeze, thaw = append(disks, disk), append(freeze, freezes), append(thaw, thaws)
	}
	e := electThemselvesIn(t, disks)
	n := night{t, []string{"MESOS_MASTER=" + e.zk}}
	n.quiet()
	first := slices.Index(e.masters, e.leader())
	freeze[first]()
	n.tells("master "+e.masters[first].address, "the disk of "+disks[first], "hangs", "findmnt --target "+disks[first])
	if set := n.troupe("quota", "set", "shop", "--limit=cpus:1"); set.status != 0 {
		t.Errorf("the registry can't be changed: %v", set)
	}
	thaw[first]()
	n.quiet()
	if e.leader() == e.masters[first] {
		t.Error("the master with the hanging disk is leading again, although its successor is healthy")
	}
}
