package container

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process"
)

// inSession runs a script in a new session. It returns the ID of its process, and the one that the script prints.
func inSession(t *testing.T, script string, environment ...string) (pid, printed int) {
	t.Helper()
	program := exec.Command("/bin/sh", "-c", script)
	program.SysProcAttr, program.Env = &syscall.SysProcAttr{Setsid: true}, append(environment, "PATH="+os.Getenv("PATH"))
	output, err := program.StdoutPipe()
	if err == nil {
		err = program.Start()
	}
	if err == nil {
		_, err = fmt.Fscan(bufio.NewReader(output), &printed)
	}
	if err != nil {
		t.Fatal(err)
	}
	stat, _ := process.ReadStat(printed)
	t.Cleanup(func() { signalProcess(printed, stat.StartTime, syscall.SIGKILL) })
	go program.Wait()
	return program.Process.Pid, printed
}

// newCgroup creates a group like that of Mesos' launcher.
func newCgroup(t *testing.T, id string) string {
	t.Helper()
	hosttest.NeedRoot(t, "to create a cgroup")
	root := "/sys/fs/cgroup/freezer"
	if _, err := os.Stat(root); err != nil {
		root = "/sys/fs/cgroup"
	}
	group := filepath.Join(root, "troupe-test-"+id, id, "leaf")
	if err := os.MkdirAll(group, 0o755); err != nil {
		hosttest.Need(t, "to create a cgroup: "+err.Error())
	}
	t.Cleanup(func() {
		for path := group; path != root; path = filepath.Dir(path) {
			os.Remove(path)
		}
	})
	return group
}

// No process of a task outlives the executor that mesos-agent started, whenever it exits. Other processes continue.
func TestTaskEndsWithExecutorOfMesos(t *testing.T) {
	const task = "echo $$; exec sleep 1000"
	for _, test := range []struct{ foundBy, exits string }{
		{"session", "after the takeover"}, {"session", "between two agents"},
		{"environment", "after the takeover"}, {"environment", "before the takeover"},
		{"cgroup", "after the takeover"}, {"cgroup", "before the takeover"},
	} {
		t.Run(test.foundBy+", "+test.exits, func(t *testing.T) {
			random := make([]byte, 6)
			rand.Read(random)
			id := fmt.Sprintf("00000000-0000-4000-8000-%x", random)
			h := newTestHost(t)
			order := h.shell(id, "")
			executor, member := inSession(t, "setsid sh -c '"+task+"' & wait")
			switch test.foundBy { // These processes are not descendants of the executor, like daemons.
			case "environment":
				_, member = inSession(t, task, "MESOS_SANDBOX="+order.GetSandbox())
			case "cgroup":
				group := newCgroup(t, id)
				_, member = inSession(t, task)
				if err := os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(member)), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			_, other := inSession(t, task, "MESOS_SANDBOX="+order.GetSandbox()+"-other")
			exit := func() {
				syscall.Kill(executor, syscall.SIGKILL)
				gone(t, uint32(executor))
			}

			pid := executor
			if test.exits == "before the takeover" {
				exit()
				pid = 0
			}
			if err := h.TakeOverProcess(order, pid, ""); err != nil {
				t.Fatal(err)
			}
			switch test.exits {
			case "between two agents":
				h.load(order.GetContainerId()) // An agent that exits without supervising the container.
				exit()
				h.recover(id)
				receive(t, h.wait(id), "the end of the container")
			case "after the takeover":
				h.recover(id)
				ended := h.wait(id)
				exit()
				receive(t, ended, "the end of the container")
			}
			if stat, _ := process.ReadStat(member); stat.Alive() {
				t.Error("the task is still running")
			}
			if stat, _ := process.ReadStat(other); !stat.Alive() {
				t.Error("another process was killed")
			}
		})
	}
}
