package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	v0 "github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

func workDirOfMaster(d *daemon) string {
	at := slices.IndexFunc(d.args, func(arg string) bool { return strings.HasPrefix(arg, "--work_dir=") })
	return strings.TrimPrefix(d.args[at], "--work_dir=")
}

func (d *daemon) awaitLogged(text string) {
	d.t.Helper()
	eventually(d.t, "the "+d.name+" logs "+text, func() error {
		if !strings.Contains(d.log.String(), text) {
			return errors.New("it is not in the log")
		}
		return nil
	})
}

func (e *electorate) killMasters() {
	for _, master := range e.masters {
		master.kill(syscall.SIGKILL)
	}
}

// After a recovery on one host, the other two return and elect a leader. Marathon and the agent wait for the recovered
// master while it is down, even if the agent restarts, and an app that only the recovered cluster knows keeps running.
func TestFormerClusterReturns(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 1)
	marathon, agent, recovered := besideMasters(t, e, "marathon", 1)[0], e.agents[0], e.masters[2]
	deploy := func(id string) {
		marathon.request("POST", "/v2/apps", `{"id": "`+id+`", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, http.StatusCreated, nil)
	}
	marathons{marathon}.leader(t)
	deploy("/before")
	settled(t, marathon, "/before", 1)

	e.killMasters()
	if ran := (night{t, nil}).troupe("masters", "recover", "--work_dir="+workDirOfMaster(recovered)); ran.status != 0 {
		t.Fatal(ran)
	}
	recovered.restart()
	eventually(t, "Marathon leads in the recovered cluster", func() error {
		if strings.Count(marathon.log.String(), "elected as the leading instance") < 2 {
			return errors.New("it was elected once")
		}
		return nil
	})
	settled(t, marathon, "/before", 1)
	deploy("/after")
	after := settled(t, marathon, "/after", 1)

	recovered.kill(syscall.SIGKILL)
	e.masters[0].restart()
	e.masters[1].restart()
	agent.kill(syscall.SIGKILL)
	agent.restart()
	agent.awaitLogged("belongs to a former cluster")
	marathon.awaitLogged("failed to get the leading instance from the masters")
	marathon.awaitLogged("belongs to a former cluster")
	recovered.restart()
	recovered.awaitAgents(1)
	if now := settled(t, marathon, "/after", 1); !slices.Equal(now.taskIDs(), after.taskIDs()) {
		t.Errorf("the app has the tasks %v, and had %v", now.taskIDs(), after.taskIDs())
	}
}

// All masters are rolled back to a snapshot, so their next leader has a lower epoch than the agent has seen.
func TestMastersRolledBack(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 1)
	restart := func(meanwhile func(workDir, snapshot string) error) {
		e.killMasters()
		for _, master := range e.masters {
			if err := meanwhile(workDirOfMaster(master), workDirOfMaster(master)+".snapshot"); err != nil {
				t.Fatal(err)
			}
		}
		for _, master := range e.masters {
			master.restart()
		}
		e.awaitAgents(1)
	}
	e.awaitAgents(1)
	restart(func(workDir, snapshot string) error { return os.CopyFS(snapshot, os.DirFS(workDir)) })
	for i := range 10 { // The epoch contains the length of the log.
		if ran := (night{t, nil}).troupe("weights", "set", fmt.Sprintf("role%d=2", i), "--master="+e.zk); ran.status != 0 {
			t.Fatal(ran)
		}
	}
	restart(func(string, string) error { return nil })
	restart(func(workDir, snapshot string) error {
		return errors.Join(os.RemoveAll(workDir), os.Rename(snapshot, workDir))
	})
	e.agents[0].awaitLogged("following a leader with a lower epoch")
}

// A Mesos agent and a scheduler with libmesos know only the first leader. The next one names both, also after it has
// marked the agent unreachable.
func TestTroubleCutOffByFailover(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 0)
	first := e.leader()
	agent := libprocesstest.New(t, first.address, "slave(1)")
	agent.Tell("mesos.internal.RegisterSlaveMessage", &wire.RegisterAgent{Agent: &mesos.AgentInfo{Hostname: new("attic")}, Version: new("1.11.0")})
	first.awaitAgents(1)
	scheduler := libprocesstest.New(t, first.address, "scheduler-1")
	scheduler.Tell("mesos.internal.RegisterFrameworkMessage", &v0.RegisterFrameworkMessage{Framework: &mesos.FrameworkInfo{User: new("root"), Name: new("spark")}})
	for scheduler.Next().Name != "mesos.internal.FrameworkRegisteredMessage" {
	}

	e.killMasters()
	for _, master := range e.masters {
		if master != first {
			master.args = append(master.args, "--agent_reregister_timeout=10secs", "--agent_outage_timeout=10mins")
			master.restart()
		}
	}
	n := night{t, []string{"MESOS_MASTER=" + e.zk}}
	for _, state := range []string{"", "unreachable"} {
		eventually(t, "both are named", func() error {
			listed, report := n.troupe("agents").stdout, n.troupe("trouble", "--output=json").stdout
			if !strings.Contains(listed, state) || !strings.Contains(report, "agent attic runs Mesos and can't follow a failover") ||
				!strings.Contains(report, "framework spark uses libmesos and can't follow a failover") {
				return errors.New(listed + report)
			}
			return nil
		})
	}
}
