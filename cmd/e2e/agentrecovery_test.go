package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// replaceArg changes a flag of a stopped daemon.
func (d *daemon) replaceArg(flag, value string) {
	d.args = slices.DeleteFunc(slices.Clone(d.args), func(arg string) bool { return strings.HasPrefix(arg, flag+"=") })
	d.args = append(d.args, flag+"="+value)
}

// refuses checks that a stopped daemon exits with this error when it is started.
func (d *daemon) refuses(says string, args ...string) {
	d.t.Helper()
	got := troupe(d.t, nil, append(slices.Clone(d.args), args...)...)
	if got.status != 1 || !strings.Contains(got.stderr, "failed to perform recovery: ") || !strings.Contains(got.stderr, says) {
		d.t.Errorf("%s %v: %v, want %q", d.name, args, got, says)
	}
}

// damage replaces the contents of the only file with this name in a directory.
func damage(t *testing.T, folder, name, content string) {
	t.Helper()
	var found []string
	filepath.WalkDir(folder, func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.Name() == name && entry.Type().IsRegular() {
			found = append(found, path)
		}
		return nil
	})
	if len(found) != 1 {
		t.Fatalf("files named %s: %v, want one", name, found)
	}
	write(t, found[0], content)
}

// An agent that is restarted with other resources or a damaged checkpoint exits with an error, and its tasks keep
// running. With the suggested flag, it continues with them and keeps its ID. Only damaged data is lost.
func TestAgentWithChangedConfiguration(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	agent := agents[0]
	before := agentIDs(t, master)
	meta := filepath.Join(workDirOf(t, agent), "meta")
	info := devInfo("survivor")
	info.Checkpoint, info.FailoverTimeout = new(true), new(3600.0)
	s := subscribe(t, master, inProtobuf, info)
	release := filepath.Join(t.TempDir(), "release")
	defer write(t, release, "")
	s.launch(s.offer(), shellTask(t, "kept", "until [ -e "+release+" ]; do sleep 0.05; done"))
	s.expect("kept", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	comesBack := func() {
		t.Helper()
		agent.restart()
		master.awaitAgents(1)
		if after := agentIDs(t, master); !slices.Equal(before, after) {
			t.Errorf("agents: %v, before: %v", after, before)
		}
	}

	agent.kill(syscall.SIGKILL)
	agent.replaceArg("--resources", "cpus:3;mem:1024;disk:1024;ports:[31000-31100]")
	agent.refuses("incompatible agent info detected under policy 'equal'", "--reconfiguration_policy=equal")
	agent.refuses("configuration change not permitted under 'additive' policy", "--reconfiguration_policy=additive")
	agent.replaceArg("--resources", "cpus:5;mem:1024;disk:1024;ports:[31000-31100]")
	agent.replaceArg("--reconfiguration_policy", "additive")
	// With another directory, the agent would not find the task, which would keep running beside its replacement.
	agent.refuses("Start it with --runtime_dir="+filepath.Join(workDirOf(t, agent), "run"), "--runtime_dir="+t.TempDir())
	comesBack()

	agent.kill(syscall.SIGKILL)
	damage(t, meta, "framework.info", "a letter to my aunt")
	agent.refuses("framework.info", "--strict")
	agent.replaceArg("--strict", "false")
	comesBack()
	// The owner of the task is unknown now; the framework is notified that the task doesn't exist.
	s.must(&schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: &schedulerv1.Call_Reconcile{
		Tasks: []*schedulerv1.Call_Reconcile_Task{{TaskId: &mesos.TaskID{Value: new("kept")}, AgentId: &mesos.AgentID{Value: &before[0]}}},
	}})
	for last := s.update("kept"); !last.GetState().IsTerminal(); last = s.update("kept") {
	}
	s.simple(schedulerv1.Call_TEARDOWN)
	stillWorks(t, master) // apart from the lost data, the agent works

	// A reboot ends all tasks. The agent keeps its ID, unless its flags say otherwise.
	agent.kill(syscall.SIGKILL)
	write(t, filepath.Join(meta, "boot_id"), "another boot")
	comesBack()
	agent.kill(syscall.SIGKILL)
	write(t, filepath.Join(meta, "boot_id"), "yet another boot")
	agent.replaceArg("--resources", "cpus:2;mem:1024;disk:1024;ports:[31000-31100]")
	agent.restart()
	eventually(t, "the agent has a new ID", func() error {
		if after := agentIDs(t, master); !slices.ContainsFunc(after, func(id string) bool { return id != before[0] }) {
			return os.ErrNotExist
		}
		return nil
	})
}

// --recover=cleanup is for removing a host, or for changes with which its agent can't continue: all tasks are stopped,
// and the agent exits. The next agent gets a new ID.
func TestRecoverCleanup(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	info := devInfo("victim")
	info.Checkpoint, info.FailoverTimeout = new(true), new(3600.0)
	s := subscribe(t, master, inProtobuf, info)
	defer s.simple(schedulerv1.Call_TEARDOWN)
	pid := filepath.Join(t.TempDir(), "pid")
	s.launch(s.offer(), shellTask(t, "t", "echo $$ > "+pid+"; exec sleep 1000"))
	s.expect("t", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	agents[0].kill(syscall.SIGKILL)
	before := agentIDs(t, master)
	agents[0].replaceArg("--resources", "cpus:1;mem:64;disk:64")
	if got := troupe(t, nil, append(slices.Clone(agents[0].args), "--recover=cleanup", "--executor_shutdown_grace_period=1secs")...); got.status != 0 {
		t.Errorf("the agent that cleans up: %v", got)
	}
	number, err := os.ReadFile(pid)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join("/proc", strings.TrimSpace(string(number)))); err == nil {
		t.Errorf("the task continues as process %s", number)
	}
	agents[0].restart()
	eventually(t, "a new agent registers", func() error {
		if ids := agentIDs(t, master); !slices.ContainsFunc(ids, func(id string) bool { return id != before[0] }) {
			return fmt.Errorf("the master lists %v", ids)
		}
		return nil
	})
}

// After a return to mesos-agent in the same work directory, tasks of the Troupe agent are unknown to it: it reports
// them as failed, and marks their runs as completed. As frameworks replace these tasks, they may not continue until the
// recovery timeout, which is 15 minutes.
func TestReplaceWithMesosAgent(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	agent := agents[0]
	info := devInfo("moved")
	info.Checkpoint, info.FailoverTimeout = new(true), new(3600.0)
	s := subscribe(t, master, inProtobuf, info)
	stopped := filepath.Join(t.TempDir(), "stopped")
	s.launch(s.offer(), shellTask(t, "replaced", "trap 'touch "+stopped+"; exit' TERM; while :; do sleep 0.05; done"))
	s.expect("replaced", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	agent.kill(syscall.SIGTERM)
	runs, err := filepath.Glob(filepath.Join(workDirOf(t, agent), "meta/slaves/latest/frameworks/*/executors/*/runs/*-*"))
	if err != nil || len(runs) != 1 {
		t.Fatal(runs, err)
	}
	if _, err := os.Stat(stopped); err == nil {
		t.Fatal("the task stopped with its agent")
	}
	write(t, filepath.Join(runs[0], "executor.sentinel"), "")
	eventually(t, "the task is stopped", func() error {
		_, err := os.Stat(stopped)
		return err
	})
}

// With --gc_non_executor_container_sandboxes, the sandbox of a finished task in a pod is deleted while the pod is running.
func TestSandboxOfFinishedTaskInPod(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1, "--gc_non_executor_container_sandboxes", "--gc_delay=1secs")
	s := subscribe(t, master, inJSON, devInfo("pod"))
	s.launchGroup(s.offer(), shellTask(t, "running", "exec sleep 1000"), shellTask(t, "finished", "true"))
	s.expect("finished", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED)
	s.expect("running", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	tasks, _ := filepath.Glob(filepath.Join(workDirOf(t, agents[0]), "slaves/*/frameworks/*/executors/*/runs/*/tasks/running"))
	if len(tasks) == 0 {
		t.Fatal("the running task has no sandbox")
	}
	eventually(t, "the sandbox of the finished task is deleted", func() error {
		if _, err := os.Stat(filepath.Join(filepath.Dir(tasks[0]), "finished")); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("it exists: %v", err)
		}
		return nil
	})
	if _, err := os.Stat(filepath.Join(tasks[0], "stdout")); err != nil {
		t.Errorf("the sandbox of the running task: %v", err)
	}
}

// By default, an agent keeps its ID, its task and its volume while its host grows and shrinks. The master offers only what
// the host has, and a problem lasts while that is less than they hold.
func TestResizedHost(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	master, agents := cluster(t, 1)
	c, agent := &volumeCluster{t: t, master: master, marathon: startMarathon(t, master, "--decline_offer_duration=100")}, agents[0]
	before := agentIDs(t, master)
	checked := writeTemporary(t, []byte(`{"cpus": 2, "mem": 512, "portDefinitions": [], `+startedOnce+`}`))
	c.succeeds("", "app", "run", "shop/db", "--file="+checked, "--volume=data:files:500MB", "--command=printf x >> files/rows; exec sleep 1000")
	has := func(cpus, disk float64) {
		t.Helper()
		eventually(t, "the master has the new resources", func() error {
			var state struct {
				Slaves []struct {
					Active    bool
					Resources struct{ CPUs, Disk float64 }
				}
			}
			err := master.get("/slaves", &state)
			if err == nil && (len(state.Slaves) != 1 || !state.Slaves[0].Active || state.Slaves[0].Resources.CPUs != cpus || state.Slaves[0].Resources.Disk != disk) {
				err = fmt.Errorf("got %+v", state)
			}
			return err
		})
	}
	resize := func(resources string) {
		agent.kill(syscall.SIGKILL)
		agent.replaceArg("--resources", resources+";ports:[31000-31100]")
		agent.restart()
	}
	isOvercommitted := func(want string) {
		t.Helper()
		eventually(t, "the problem is up to date", func() error {
			var problems json.RawMessage
			err := master.get("/trouble", &problems)
			if got := regexp.MustCompile(`lacks (.*?) of what`).FindSubmatch(problems); err == nil && (got == nil) != (want == "") || got != nil && string(got[1]) != want {
				err = fmt.Errorf("got %s, want a lack of %q", problems, want)
			}
			return err
		})
	}
	resize("cpus:8;mem:2048;disk:4000")
	has(8, 4000)
	isOvercommitted("")

	resize("cpus:1;mem:256;disk:200")
	has(1, 500)
	isOvercommitted("cpus:1; disk:300; mem:256")
	c.await("^x(using .*\n)?$", "exec", "shop/db", "--", "cat", "files/rows")

	c.succeeds("", "app", "delete", "shop/db")
	isOvercommitted("disk:300")
	c.await("", "volume", "delete", "shop/data", "--yes")
	has(1, 200)
	isOvercommitted("")
	if after := agentIDs(t, master); !slices.Equal(before, after) {
		t.Errorf("agents: %v, before: %v", after, before)
	}
}
