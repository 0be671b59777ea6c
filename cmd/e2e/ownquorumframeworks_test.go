package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// besideMasters starts instances of an included framework that only know the list of masters with a built-in quorum.
func besideMasters(t *testing.T, e *electorate, framework string, n int, args ...string) (all marathons) {
	t.Helper()
	for range n {
		all = append(all, start(t, framework, append([]string{"--master=" + e.zk}, args...)...))
	}
	return all
}

// Without any storage settings, three Marathon instances store their state on the masters. The leading Marathon and the
// leading master are killed one after the other, and no confirmed change is lost.
func TestMastersStoreMarathonApps(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 1)
	all := besideMasters(t, e, "marathon", 3)
	standby := all.standby(t)
	standby.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": 2}`, http.StatusCreated, nil)
	first := settled(t, standby, "/web", 2)
	framework := frameworkOf(t, standby)

	killed := all.leader(t)
	standby = all.standby(t)
	standby.request("POST", "/v2/apps", `{"id": "/late", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, http.StatusCreated, nil)
	killed.kill(syscall.SIGKILL)
	settled(t, standby, "/late", 1)
	if after := settled(t, standby, "/web", 2); !slices.Equal(first.taskIDs(), after.taskIDs()) {
		t.Errorf("the tasks are %v under the next Marathon, and were %v", after.taskIDs(), first.taskIDs())
	}
	if after := frameworkOf(t, standby); after != framework {
		t.Errorf("the framework is %s after a change of leaders, and was %s", after, framework)
	}

	before := all.leader(t)
	e.leader().kill(syscall.SIGKILL)
	standby.request("POST", "/v2/apps", `{"id": "/later", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, http.StatusCreated, nil)
	settled(t, standby, "/later", 1)
	if now := all.leader(t); now != before {
		t.Errorf("the leading Marathon instance after the failure of a master is %s, want %s", now.address, before.address)
	}
}

func TestMastersStoreChronosJobs(t *testing.T) {
	t.Parallel()
	killLeadingChronos(t, besideMasters(t, electThemselves(t, 3, 1), "chronos", 2), processtest.TempDir(t))
}

// The leading master, through which commands reach Marathon, is killed during their deployments. The commands wait for
// the next one, and end with the deployments.
func TestDeploymentsDuringFailover(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 1)
	marathon := start(t, "marathon", "--master="+e.zk, "--mesos_authentication_principal=ops")
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, http.StatusCreated, nil)
	settled(t, marathon, "/web", 1)
	dir := t.TempDir()
	ready := filepath.Join(dir, "ready")
	commands := map[string][]string{"web": {"app", "update", "--file"}, "shop": {"apply"}}
	ended := make(chan result, len(commands))
	for id, command := range commands {
		file := filepath.Join(dir, id+".json")
		definition := fmt.Sprintf(`{"id": "/%s", "cmd": "exec sleep 2000", "cpus": 0.1, "mem": 32,
			"healthChecks": [{"protocol": "COMMAND", "command": {"value": "[ -e %s ]"}, "intervalSeconds": 1, "maxConsecutiveFailures": 0}]}`, id, ready)
		if err := os.WriteFile(file, []byte(definition), 0o600); err != nil {
			t.Fatal(err)
		}
		go func() { ended <- troupe(t, []string{"MESOS_MASTER=" + e.zk}, append(command, file)...) }()
	}
	eventually(t, "both apps are deploying", func() error {
		var deployments []struct{ ID string }
		if err := marathon.get("/v2/deployments", &deployments); err != nil || len(deployments) != len(commands) {
			return fmt.Errorf("%v, %w", deployments, err)
		}
		return nil
	})
	e.leader().kill(syscall.SIGKILL)
	e.awaitAgents(1)
	if err := os.WriteFile(ready, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range commands {
		if got := <-ended; got.status != 0 {
			t.Error(got)
		}
	}
}
