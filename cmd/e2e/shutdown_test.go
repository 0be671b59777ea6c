package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// With --recover=stop, tasks of apps and pods get their signal and grace period without a running agent. The next agent
// has the same ID, and the tasks are replaced.
func TestStopTasksAtShutdown(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to create namespaces")
	master, agents := cluster(t, 1, "--isolation=filesystem/linux,namespaces/pid")
	marathon, agent, dir := startMarathon(t, master), agents[0], processtest.TempDir(t)
	script := func(name, onSignal string) string {
		return fmt.Sprintf("cd %s; trap '%s' TERM; echo up >> %s; while :; do sleep 0.1; done", dir, onSignal, name)
	}
	const app = `{"id": %q, "cmd": %q, "cpus": 0.1, "mem": 32, "backoffSeconds": 0, "taskKillGracePeriodSeconds": %d}`
	marathon.request("POST", "/v2/apps", fmt.Sprintf(app, "db", script("db", "sleep 0.5; echo saved >> db; exit"), 60), http.StatusCreated, nil)
	marathon.request("POST", "/v2/apps", fmt.Sprintf(app, "deaf", script("deaf", ""), 1), http.StatusCreated, nil)
	marathon.request("POST", "/v2/pods", fmt.Sprintf(`{"id": "/pod", "scheduling": {"backoff": {"backoff": 0}}, "containers": [{"name": "db",
		"exec": {"command": {"shell": %q}}, "resources": {"cpus": 0.1, "mem": 32}, "lifecycle": {"killGracePeriodSeconds": 60}}]}`,
		script("pod", "sleep 0.5; echo saved >> pod; exit")), http.StatusCreated, nil)
	hasWritten := func(want string) func() error {
		return func() error {
			var got []string
			for _, name := range []string{"db", "deaf", "pod"} {
				content, _ := os.ReadFile(filepath.Join(dir, name))
				got = append(got, strings.Join(strings.Fields(string(content)), " "))
			}
			if strings.Join(got, ", ") != want {
				return fmt.Errorf("the tasks wrote %q, want %s", got, want)
			}
			return nil
		}
	}
	eventually(t, "all tasks run", hasWritten("up, up, up"))
	ids, started := agentIDs(t, master), process.Descendants(agent.command.Process.Pid)
	agent.kill(syscall.SIGTERM)

	// Shims ignore the SIGTERM that systemd sends to all processes, because their tasks would be killed with them.
	var tasks []int
	for _, pid := range started {
		if cwd, _ := os.Readlink("/proc/" + strconv.Itoa(pid) + "/cwd"); cwd != dir {
			continue
		}
		tasks = append(tasks, pid)
		if stat, _ := process.ReadStat(pid); stat.Session == pid {
			syscall.Kill(stat.Parent, syscall.SIGTERM)
		}
	}
	if got := troupe(t, nil, append(slices.Clone(agent.args), "--recover=stop")...); got.status != 0 || len(tasks) < 3 {
		t.Fatalf("%d tasks: %v", len(tasks), got)
	}
	if err := hasWritten("up saved, up, up saved")(); err != nil {
		t.Error(err)
	}
	for _, pid := range tasks {
		if cwd, _ := os.Readlink("/proc/" + strconv.Itoa(pid) + "/cwd"); cwd == dir {
			t.Errorf("process %d is still running", pid)
		}
	}

	agent.restart()
	eventually(t, "all tasks are replaced", hasWritten("up saved up, up up, up saved up"))
	var tasksOfMaster struct{ Tasks []struct{ ID, State string } }
	master.request("GET", "/tasks", "", http.StatusOK, &tasksOfMaster)
	for _, task := range tasksOfMaster.Tasks {
		if task.State == "TASK_FINISHED" {
			t.Errorf("the interrupted task %s counts as a success", task.ID)
		}
	}
	if now := agentIDs(t, master); !slices.Equal(now, ids) {
		t.Errorf("the agents are %v, and were %v", now, ids)
	}
}
