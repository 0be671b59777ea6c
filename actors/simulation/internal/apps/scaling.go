package apps

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// greedyMemory is the memory of a greedy app's instance. An agent has room for one, and for all other apps beside it.
const greedyMemory = 20000

func onEveryAgent(a *pb.App) { a.EveryAgent, a.Instances = new(true), nil }

func autoscaled(a *pb.App) {
	a.Autoscale = &pb.Autoscale{Min: new(int32(0)), Max: new(int32(5)), Cpus: new(0.7), Url: new("http://queue.example/"), PerInstance: new(100.0)}
	a.Instances = nil
}

// prioritize gives a greedy app or pod its memory and a random priority.
func (c *Client) prioritize(a *pb.App) {
	priority := new(int32(5 * (c.Dice.Intn(5) - 2)))
	if a.Pod == nil {
		a.Priority, a.Mem = priority, new(float64(greedyMemory))
		return
	}
	a.Pod.Priority, a.Pod.Containers[0].Resources.Mem = priority, new(float64(greedyMemory))
}

// meter is the adapter that measures the load of apps. It is random, and sometimes missing or late.
type meter struct{ *Client }

// Receive implements actors.Actor.
func (m meter) Receive(ctx actors.Context, msg actors.Message) {
	request, ok := msg.(*pb.MeasureLoad)
	if !ok {
		return
	}
	measured := &pb.LoadMeasured{AppId: request.AppId, Correlation: request.Correlation}
	switch n := m.Dice.Intn(60); {
	case n == 0:
		return
	case n == 1 || m.resting: // The number of instances must settle.
		measured.Failure = new("connection refused")
	default:
		level := float64(m.Clock().Minute() / 8 % 3) // lasts long enough for the app to shrink
		tasks := len(request.TaskIds)
		measured.Tasks, measured.Cpus = new(int32(tasks)), new(0.4*level*m.Dice.Float64()*float64(tasks))
		measured.Value = new(250 * level * m.Dice.Float64())
	}
	ctx.Reply(measured)
}

func latestOf(app *pb.AppRecord) *pb.App {
	if len(app.GetVersions()) == 0 {
		return nil
	}
	return app.Versions[len(app.Versions)-1]
}

// checkVictims checks the instances that Marathon has killed in a turn in which it has searched for victims.
func (t *tape) checkVictims(now string) {
	var claimant *pb.AppRecord
	for id, app := range t.promises.apps { // any order: a turn has one claimant
		if last := app.GetLastPreemption(); last.GetAppId() == id && last.GetTimestamp() == now {
			claimant = app
		}
	}
	for _, id := range t.ended {
		victim := latestOf(t.promises.apps[t.promises.instances[id].GetTask().GetAppId()])
		switch {
		case claimant == nil:
			t.fail("priority", "%s was preempted, but no app is recorded as the reason", id)
		case victim.GetPriority() >= latestOf(claimant).GetPriority():
			t.fail("priority", "%s with priority %d was preempted by %s with priority %d, which is not higher",
				id, victim.GetPriority(), claimant.GetId(), latestOf(claimant).GetPriority())
		case victim.GetEveryAgent() || len(victim.GetContainer().GetVolumes()) > 0:
			t.fail("priority", "%s was preempted, although it can't run elsewhere", id)
		}
	}
}

// judgeCoverage checks that an app with everyAgent has exactly one running instance on each agent.
func (c *Client) judgeCoverage(status *pb.AppStatus) {
	var covered []string
	for _, task := range status.GetTasks() {
		if task.GetState() == mesos.TaskState_TASK_RUNNING.String() {
			covered = append(covered, task.GetSlaveId())
		}
	}
	if slices.Sort(covered); !slices.Equal(covered, slices.Sorted(c.Agents)) {
		c.fail("complete", "%s runs on %v, but the agents are %v", status.App.GetId(), covered, slices.Sorted(c.Agents))
	}
}
