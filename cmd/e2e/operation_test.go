package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// SIGTERM stops a daemon normally and quickly, with status 0. An agent leaves its tasks running, and continues with
// them after a restart.
func TestGracefulShutdown(t *testing.T) {
	// Not parallel, since it measures the time.
	master, agents := cluster(t, 1)
	info := devInfo("good order")
	info.Checkpoint, info.FailoverTimeout = new(true), new(60.0)
	s := subscribe(t, master, inProtobuf, info)
	dir := t.TempDir()
	s.launch(s.offer(), shellTask(t, "t", fmt.Sprintf("echo $$ > %s/pid; until [ -e %s/release ]; do sleep 0.05; done", dir, dir)))
	s.expect("t", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	endInGoodOrder(t, agents[0])
	var pid int
	eventually(t, "the task is running", func() error {
		text, err := os.ReadFile(dir + "/pid")
		if err == nil {
			_, err = fmt.Sscan(string(text), &pid)
		}
		return err
	})
	if err := syscall.Kill(pid, 0); err != nil {
		t.Errorf("the task ended with its agent: %v", err)
	}
	agents[0].restart()
	master.awaitAgents(1)
	write(t, dir+"/release", "")
	s.expect("t", mesos.TaskState_TASK_FINISHED)
	endInGoodOrder(t, master)
	endInGoodOrder(t, agents[0])
}

// endInGoodOrder sends SIGTERM. A daemon waits at most 5 s for each unresponsive peer. On a busy machine, this may
// happen once.
func endInGoodOrder(t *testing.T, d *daemon) {
	t.Helper()
	var took time.Duration
	for range 5 {
		command, began := d.command, time.Now()
		d.kill(syscall.SIGTERM)
		if status := command.ProcessState.ExitCode(); status != 0 {
			t.Errorf("the %s ended with status %d", d.name, status)
		}
		if took = time.Since(began); took < 5*time.Second {
			return
		}
		d.restart()
	}
	t.Errorf("the %s takes %v to end", d.name, took)
}

// `troupe local --agents=3` prints the address of its API, and continues with the same agents when it is started again.
func TestLocalClusterKeepsState(t *testing.T) {
	// Not parallel, since it measures the time.
	dir, port := processtest.TempDir(t), freePorts(t, 4) // agents keep their IDs as long as they keep their ports
	var before []string
	for life := range 2 {
		master := startLocal(t, "--agents=3", "--port="+port, "--work_dir="+dir, "--resources=cpus:1;mem:64;disk:64")
		master.awaitAgents(3)
		ids := agentIDs(t, master)
		if len(ids) != 3 || life > 0 && !slices.Equal(before, ids) {
			t.Errorf("run %d: agents %v, before %v", life, ids, before)
		}
		before = ids
		got := troupe(t, nil, "execute", "--master="+master.address, "--name=t", "--command=exit 0", "--resources=cpus:0.1;mem:32")
		if got.status != 0 {
			t.Errorf("a task on the local cluster: %v", got)
		}
		endInGoodOrder(t, master)
	}
}

// startLocal runs `troupe local` until the end of the test, and returns its master.
func startLocal(t *testing.T, args ...string) *daemon {
	t.Helper()
	d := asDaemon(t, "local", append([]string{"local"}, args...))
	d.log = &log{}
	d.command = exec.Command(binary, d.args...)
	d.command.Stdout, d.command.Stderr = d.log, d.log
	if err := d.command.Start(); err != nil {
		t.Fatal(err)
	}
	api := regexp.MustCompile(`The API is at http://([0-9.:]+);`)
	eventually(t, "the local cluster prints its address", func() error {
		found := api.FindStringSubmatch(d.log.String())
		if found == nil {
			return fmt.Errorf("not yet")
		}
		d.address = found[1]
		return nil
	})
	return d
}

// Tests commands that read the state of a cluster.
func TestTools(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("tools"))
	defer s.simple(schedulerv1.Call_TEARDOWN)
	release := filepath.Join(t.TempDir(), "release")
	s.launch(s.offer(), shellTask(t, "t", "await() { until [ -e "+release+"$1 ]; do sleep 0.02; done; }; echo first; await 1; echo last; await 2; echo anew > stdout"))
	s.expect("t", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)

	if got := troupe(t, nil, "resolve", master.address); got.status != 0 || strings.TrimSpace(got.stdout) != master.address {
		t.Errorf("resolve: %v", got)
	}
	if got := troupe(t, nil, "ps", "--master="+master.address); got.status != 0 || !strings.Contains(got.stdout, "tools") || !strings.Contains(got.stdout, " 0.2 ") {
		t.Errorf("ps: %v", got)
	}
	eventually(t, "cat prints the task's output", func() error {
		got := troupe(t, nil, "cat", "--master="+master.address, s.id.GetValue(), "t", "stdout")
		if got.status != 0 || got.stdout != "first\n" {
			return fmt.Errorf("cat: %v", got)
		}
		return nil
	})

	// Without a master, framework or file, the commands use the defaults.
	usual := []string{"MESOS_MASTER=" + master.address}
	for command, want := range map[string]string{"resolve": master.address + "\n", "cat t": "first\n", "cat t stderr": "", "tail --follow=false t": "first\n"} {
		if got := troupe(t, usual, strings.Fields(command)...); got.status != 0 || got.stdout != want {
			t.Errorf("%s: %v\nwant %q", command, got, want)
		}
	}
	if got := troupe(t, usual, "ps", "--long"); got.status != 0 || !strings.Contains(got.stdout, "TASK_RUNNING      "+s.id.GetValue()) || !strings.HasSuffix(got.stdout, "  t\n") {
		t.Errorf("ps --long: %v", got)
	}

	// tail prints new data, even after the file was replaced.
	following := &log{}
	tail := exec.Command(binary, "tail", "--master="+master.address, s.id.GetValue(), "t", "stdout")
	tail.Stdout = following
	if err := tail.Start(); err != nil {
		t.Fatal(err)
	}
	defer tail.Wait()
	defer tail.Process.Kill()
	await := func(want string) {
		t.Helper()
		eventually(t, "tail", func() error {
			if got := following.String(); got != want {
				return fmt.Errorf("it printed %q, want %q", got, want)
			}
			return nil
		})
	}
	await("first\n")
	write(t, release+"1", "")
	await("first\nlast\n")
	write(t, release+"2", "")
	s.expect("t", mesos.TaskState_TASK_FINISHED)
	await("first\nlast\nanew\n")

	if got := troupe(t, usual, "ps"); got.status != 0 || strings.Count(got.stdout, "\n") != 1 {
		t.Errorf("ps when nothing runs: %v", got)
	}
	if got := troupe(t, usual, "ps", "--all"); got.status != 0 || !strings.Contains(got.stdout, "TASK_FINISHED     "+s.id.GetValue()) {
		t.Errorf("ps --all: %v", got)
	}

	for name, wrong := range map[string][]string{
		"nobody there":      {"ps", "--master=127.0.0.1:1"},
		"resolve nobody":    {"resolve", "127.0.0.1:1"},
		"no such framework": {"cat", "--master=" + master.address, "nope", "t", "stdout"},
		"no such task":      {"cat", "--master=" + master.address, s.id.GetValue(), "nope", "stdout"},
		"no such file":      {"tail", "--follow=false", "--master=" + master.address, s.id.GetValue(), "t", "nope"},
		"file above":        {"cat", "--master=" + master.address, s.id.GetValue(), "t", "../../../../../../../../../../etc/passwd"},
	} {
		got := troupe(t, nil, wrong...)
		if got.status != 1 || got.stdout != "" || !strings.Contains(got.stderr, "troupe "+wrong[0]+": ") {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// `troupe kill` kills tasks of all frameworks, after a grace period.
func TestKill(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("victims"))
	defer s.simple(schedulerv1.Call_TEARDOWN)
	for _, test := range []struct{ name, command string }{
		{"polite", "trap 'exit 0' TERM; touch ready; while :; do sleep 0.02; done"},
		{"stubborn", "trap '' TERM; touch ready; while :; do sleep 0.02; done"},
	} {
		s.launch(s.offer(), shellTask(t, test.name, test.command))
		s.expect(test.name, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
		eventually(t, "the task has set its trap", func() error {
			if got := troupe(t, nil, "cat", "--master="+master.address, test.name, "ready"); got.status != 0 {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
		got := troupe(t, nil, "kill", "--master="+master.address, "--grace=500ms", test.name)
		if want := "Task '" + test.name + "' of framework " + s.id.GetValue() + " has ended: TASK_KILLED\n"; got.status != 0 || got.stdout != want {
			t.Errorf("kill: %v\nwant %q", got, want)
		}
		s.expect(test.name, mesos.TaskState_TASK_KILLED)
	}
	for id, want := range map[string]string{"polite": "has already finished: TASK_KILLED", "nobody": "task nobody not found"} {
		if got := troupe(t, nil, "kill", "--master="+master.address, id); got.status != 1 || !strings.Contains(got.stderr, want) {
			t.Errorf("kill %s: %v\nwant %q", id, got, want)
		}
	}
}

// The output of a task is printed byte for byte, and each task in a group has its own files.
func TestFilesOfTasks(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	task := func(id, command string) string {
		return fmt.Sprintf(`{"name": %q, "task_id": {"value": %[1]q}, "agent_id": {"value": ""}, "command": {"value": %q}, "resources": [
			{"name": "cpus", "type": "SCALAR", "scalar": {"value": 0.1}}, {"name": "mem", "type": "SCALAR", "scalar": {"value": 32}}]}`, id, command)
	}
	group := `{"tasks": [` + task("latin", `printf 'caf\351\n'`) + "," + task("long", "seq 1 30000") + `]}`
	ran := troupe(t, nil, "execute", "--master="+master.address, "--task_group="+group)
	framework, _, _ := strings.Cut(strings.TrimPrefix(ran.stdout, "Subscribed with ID "), "\n")
	if ran.status != 0 {
		t.Fatal(ran)
	}
	for command, want := range map[string]string{
		"cat latin":                          "caf\xe9\n",
		"tail --follow=false latin":          "caf\xe9\n",
		"tail --follow=false -n 2 long":      "29999\n30000\n",
		"tail --follow=false -c 6 long":      "30000\n",
		"tail --follow=false --lines=0 long": "",
	} {
		words := strings.Fields(command)
		args := append(words[:len(words)-1:len(words)-1], "--master="+master.address, framework, words[len(words)-1], "stdout")
		if got := troupe(t, nil, args...); got.status != 0 || got.stdout != want {
			t.Errorf("%s: %v\nwant %q", command, got, want)
		}
	}
}

// SIGUSR1 removes an agent permanently from the cluster: its tasks are killed, the master is notified, and the process
// exits with status 0.
func TestAgentLeavesCluster(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("left behind"))
	defer s.simple(schedulerv1.Call_TEARDOWN)
	s.launch(s.offer(), shellTask(t, "t", "exec sleep 1000"))
	s.expect("t", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	process, before := agents[0].command, agentIDs(t, master)
	agents[0].kill(syscall.SIGUSR1)
	if status := process.ProcessState.ExitCode(); status != 0 {
		t.Errorf("the agent ended with status %d", status)
	}
	for last := s.update("t"); !last.GetState().IsTerminal(); last = s.update("t") {
	}
	eventually(t, "the master does not wait for the agent", func() error {
		if left := agentIDs(t, master); len(left) > 0 {
			return fmt.Errorf("it lists %v", left)
		}
		return nil
	})
	agents[0].restart()
	master.awaitAgents(1)
	if after := agentIDs(t, master); after[0] == before[0] {
		t.Errorf("an agent that has unregistered returns as %v", after)
	}
}
