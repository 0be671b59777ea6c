package apps

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// reportTime is how long an app can be without a running task before the leading master must show this.
	reportTime = 2 * time.Minute
	// quietTime is the time after the last fault and request from which only notices may remain. It includes the ten
	// minutes in which a master waits for agents.
	quietTime = 15 * time.Minute
)

// problems contains what operators are told, for comparison with the tasks that really run.
type problems struct {
	masters map[string]*masterTape // the latest term of each node, by address
	// unreported contains the time since which an app has had neither a running task nor a report, by ID.
	unreported  map[string]time.Time
	restedAt    time.Time
	outageBegan time.Time        // see outage.go
	lasting     *trouble.Trouble // the first problem that was shown after quietTime
}

// masterTape follows the facts from which a master lists its problems.
type masterTape struct {
	actors.Silence
	marathon *local.FrameworkChanged
	absent   map[string]bool   // agents that are disconnected, or haven't registered in this term
	agentOf  map[string]string // of the active tasks of apps, by task ID
}

func (p *problems) record(life actors.Life) actors.Tape {
	t := &masterTape{absent: map[string]bool{}, agentOf: map[string]string{}}
	p.masters[life.Self.Address] = t
	return t
}

func (t *masterTape) Sent(_ actors.PID, msg actors.Message) {
	changed, _ := msg.(*local.MasterViewChanged)
	for _, fact := range changed.GetFacts() {
		switch fact := fact.GetFact().(type) {
		case *local.MasterFact_Framework:
			if fact.Framework.GetFramework().GetName() == string(marathon.Kind) {
				t.marathon = fact.Framework
			}
		case *local.MasterFact_Agent:
			t.absent[fact.Agent.GetAgent().GetId().GetValue()] = !fact.Agent.GetConnected()
		case *local.MasterFact_AgentRecovering:
			t.absent[fact.AgentRecovering.GetAgent().GetId().GetValue()] = true
		case *local.MasterFact_AgentForgotten:
			delete(t.absent, fact.AgentForgotten.GetAgentId().GetValue())
		case *local.MasterFact_Task:
			task := fact.Task.GetTask()
			if id := task.GetTaskId().GetValue(); fact.Task.GetShelf() == local.TaskChanged_ACTIVE && !task.GetState().IsTerminal() && appOf(id) != "" {
				t.agentOf[id] = task.GetAgentId().GetValue()
			} else {
				delete(t.agentOf, id)
			}
		case *local.MasterFact_TaskForgotten:
			delete(t.agentOf, fact.TaskForgotten.GetTaskId().GetValue())
		}
	}
}

// reportedApps returns the apps that a problem of Marathon names, or that have an instance on an agent that the master
// reports as absent.
func (t *masterTape) reportedApps(seen sight) map[string]bool {
	reported := map[string]bool{}
	for _, one := range t.marathon.GetTroubles() {
		for _, id := range affectedApps(one) {
			reported[id] = true
		}
	}
	for task, agent := range t.agentOf { // any order: this builds a set
		if t.absent[agent] {
			reported[appOf(task)] = true
		}
	}
	for _, status := range seen.apps { // A new master doesn't know the tasks of agents that haven't registered.
		if slices.ContainsFunc(status.GetTasks(), func(task *pb.Task) bool { return t.absent[task.GetSlaveId()] }) ||
			slices.ContainsFunc(status.GetInstances(), func(i *pb.InstanceRecord) bool { return t.absent[i.GetTask().GetSlaveId()] }) {
			reported[status.GetApp().GetId()] = true
		}
	}
	return reported
}

func affectedApps(one *trouble.Trouble) (ids []string) {
	for _, name := range one.GetAffected() {
		if id, isApp := strings.CutPrefix(name, "app "); isApp {
			ids = append(ids, id)
		}
	}
	return ids
}

// LookAtProblems must be called regularly with the address of the leading master, which is empty if there is none. It
// checks that unusable apps are reported, and that the reports end after the faults.
func (c *Client) LookAtProblems(leader string) {
	master := c.problems.masters[leader]
	if master == nil || !master.marathon.GetConnected() { // Masters report these states themselves.
		clear(c.problems.unreported)
		return
	}
	c.checkReported(master)
	c.beginOutage()
	c.checkOutage(master)
	if c.resting && c.Clock().Sub(c.problems.restedAt) >= quietTime {
		c.checkQuiet(master)
	}
}

func (c *Client) checkReported(master *masterTape) {
	fine := master.reportedApps(c.sight)
	for task := range c.Tasks {
		fine[appOf(task)] = true
	}
	before := maps.Clone(c.problems.unreported)
	clear(c.problems.unreported)
	for _, status := range c.sight.apps {
		id := status.GetApp().GetId()
		if fine[id] || status.GetApp().GetInstances() == 0 {
			continue
		}
		since, isKnown := before[id]
		if !isKnown {
			since = c.Clock()
		}
		if c.problems.unreported[id] = since; c.Clock().Sub(since) > reportTime {
			c.fail("reported", "%s has had no running task for %v, but the master shows no problem of it: %v", id, reportTime, master.marathon.GetTroubles())
		}
	}
}

func (c *Client) checkQuiet(master *masterTape) {
	for _, one := range master.marathon.GetTroubles() {
		// The meter fails at rest, and nobody decides about the volumes that Marathon keeps for an operator.
		isTrue := one.GetKind() == "autoscale_no_data" || one.GetKind() == "volume_unused"
		if one.GetSeverity() > trouble.Severity_NOTICE && !isTrue && !slices.ContainsFunc(affectedApps(one), c.staysIncomplete) {
			c.problems.lasting = cmp.Or(c.problems.lasting, one)
		}
	}
}

// judgeProblems is the last of the final checks, because the others name the reason if a lasting problem is true.
func (c *Client) judgeProblems() {
	if one := c.problems.lasting; one != nil {
		c.fail("quiet", "%v after the last fault, the master still shows a problem: %v", quietTime, one)
	}
}

// staysIncomplete reports whether an app really has a problem at rest; see judge.
func (c *Client) staysIncomplete(id string) bool {
	at := slices.IndexFunc(c.sight.apps, func(status *pb.AppStatus) bool { return status.GetApp().GetId() == id })
	return at >= 0 && (roleOf(id).poor || roleOf(id).greedy && c.waiting(id) != nil || c.outOfReach(c.sight.apps[at]))
}
