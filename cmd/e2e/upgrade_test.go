package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/cmd/node"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// taskFiller is a scheduler that runs this many tasks on each agent, and finishes when all have ended.
type taskFiller struct {
	agents, each int
	command      string
	running      map[string]int // by agent
	ended        int
	failed       []string
}

func (c *taskFiller) Offers(session *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		agent := offer.GetAgentId().GetValue()
		if c.running[agent] > 0 || len(c.running) == c.agents {
			session.Decline(offer)
			continue
		}
		var tasks []*mesos.TaskInfo
		for i := range c.each {
			tasks = append(tasks, framework.Command(fmt.Sprintf("%d-%d", len(c.running), i), c.command, "cpus:0.1;mem:32"))
		}
		c.running[agent] = len(tasks)
		session.Launch(offer, tasks...)
	}
}

func (c *taskFiller) Update(session *framework.Session, status *mesos.TaskStatus) {
	if !status.GetState().IsTerminal() {
		return
	}
	c.ended++
	if status.GetState() != mesos.TaskState_TASK_FINISHED {
		c.failed = append(c.failed, status.String())
	}
	if c.ended == c.agents*c.each {
		session.Finish(fmt.Sprint(c.failed), nil)
	}
}

// During a rolling upgrade, every master and agent is stopped with SIGTERM and restarted while tasks are running. No
// task is lost or ends twice, and every agent keeps its ID.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	const agents, each = 2, 3
	e := elect(t, zktest.Start(t, 1), 3, agents)
	before := agentIDs(t, e.leader())
	release := filepath.Join(t.TempDir(), "release")
	w := newWitness(&taskFiller{
		agents: agents, each: each, running: map[string]int{},
		command: "until [ -e " + release + " ]; do sleep 0.05; done",
	})
	outcome := make(chan string, 1)
	go func() {
		outcome <- runFramework(t, node.FrameworkOptions{Info: info("upgraded", true), Wire: e.zk}, w)
	}()
	for range agents * each {
		awaitState(t, w, mesos.TaskState_TASK_RUNNING)
	}
	for _, d := range slices.Concat(e.masters, e.agents) {
		d.command.Process.Signal(syscall.SIGTERM)
		if err := d.command.Wait(); err != nil {
			t.Errorf("%s %s ended with %v", d.name, d.address, err)
		}
		d.command = nil
		e.awaitAgents(float64(agents - btoi(d.name == "agent")))
		d.restart()
		e.awaitAgents(agents)
	}
	if after := agentIDs(t, e.leader()); !slices.Equal(before, after) {
		t.Errorf("agents after the upgrade: %v, before: %v", after, before)
	}
	if err := os.WriteFile(release, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if failed := <-outcome; failed != "[]" {
		t.Errorf("tasks that did not finish: %s", failed)
	}
	if ended := w.ended(t); ended != agents*each {
		t.Errorf("%d tasks ended, of %d", ended, agents*each)
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
