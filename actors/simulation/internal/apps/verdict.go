package apps

import (
	"slices"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// patienceAtRest is the maximum time since a client's last check when the simulation ends.
const patienceAtRest = 2 * time.Minute

// Finish implements simulation.Checker. By now, everything must have reached its target state.
func (c *Client) Finish(now time.Time) error {
	if away := now.Sub(c.sight.at); away > patienceAtRest {
		c.fail("apps", "Marathon has not answered for %v", away)
	}
	for _, d := range c.sight.deployments { // This would explain why an app is incomplete.
		c.judgeDeployment(d)
	}
	for _, status := range c.sight.apps {
		c.judge(status)
	}
	c.judgeVolumes()
	c.judgeTasks()
	c.judgeProblems()
	return c.err
}

// judge checks that an app has its last requested state.
func (c *Client) judge(status *pb.AppStatus) {
	a := status.App
	if r := roleOf(a.GetId()); r.poor || r.greedy && c.waiting(a.GetId()) != nil || c.outOfReach(status) || c.awaitsStep(a.GetId()) || c.hasOutage(a.GetId(), outageRecovery) {
		return
	}
	if a.GetEveryAgent() {
		c.judgeCoverage(status)
	}
	checks := len(a.GetHealthChecks()) > 0
	if status.Running != a.GetInstances() || checks && status.Healthy != status.Running {
		c.fail("complete", "%s has %d running and %d healthy instances of %d; it is waiting for %v",
			a.GetId(), status.Running, status.Healthy, a.GetInstances(), c.waiting(a.GetId()))
	}
	c.judgeRoutes(status)
}

// outOfReach reports whether an app has an unreachable task that can't be replaced and whose end will never be
// reported: it has no volume, or the agent with its volume has a new ID. An instance that has never run also waits
// permanently if its agent has a new ID, because its volume may never have been created. Only an operator can resolve this.
func (c *Client) outOfReach(status *pb.AppStatus) bool {
	if status.GetApp().GetId() == storeID { // It follows its named volume.
		return false
	}
	return slices.ContainsFunc(status.GetTasks(), func(task *pb.Task) bool {
		isReplaced := !slices.Contains(slices.Collect(c.Agents), task.GetSlaveId())
		if task.GetState() == mesos.TaskState_TASK_UNREACHABLE.String() {
			return roleOf(status.GetApp().GetId()).single || isReplaced
		}
		return isReplaced && len(task.GetLocalVolumes()) > 0 && task.GetStartedAt() == ""
	})
}

// awaitsStep reports whether an app is changed by a later step of a deployment. judgeDeployment checks the current one.
func (c *Client) awaitsStep(id string) bool {
	isOwn := func(action *pb.Action) bool { return action.GetApp() == id }
	return slices.ContainsFunc(c.sight.deployments, func(d *pb.Deployment) bool {
		later := d.GetSteps()[min(int(d.GetCurrentStep()), len(d.GetSteps())):]
		return slices.ContainsFunc(later, func(step *pb.Step) bool { return slices.ContainsFunc(step.GetActions(), isOwn) })
	})
}

// waiting returns the app's entry in the queue, or nil.
func (c *Client) waiting(id string) *pb.QueueItem {
	at := slices.IndexFunc(c.sight.queue, func(item *pb.QueueItem) bool { return item.GetApp().GetId() == id })
	if at < 0 {
		return nil
	}
	return c.sight.queue[at]
}

// judgeDeployment checks that an unfinished deployment has a visible reason: an app whose tasks fail repeatedly or are
// unreachable.
func (c *Client) judgeDeployment(d *pb.Deployment) {
	for _, action := range d.GetCurrentActions() {
		at := slices.IndexFunc(c.sight.apps, func(status *pb.AppStatus) bool { return status.GetApp().GetId() == action.GetApp() })
		if id := action.GetApp() + action.GetPod(); roleOf(id).greedy && c.waiting(id) != nil {
			return
		}
		if roleOf(action.GetApp()).poor || at >= 0 && c.outOfReach(c.sight.apps[at]) {
			return
		}
	}
	for _, action := range d.GetCurrentActions() {
		c.fail("deployments", "deployment %s has not finished after all faults ended; current action: %v, its app is waiting for %v", d.GetId(), action, c.waiting(action.GetApp()))
	}
}

// judgeTasks compares the running tasks with those shown by Marathon.
func (c *Client) judgeTasks() {
	known, running := map[string]bool{}, slices.Collect(c.Tasks)
	for _, status := range c.sight.apps {
		for _, task := range status.GetTasks() {
			known[task.GetId()] = true
			if task.GetState() == mesos.TaskState_TASK_RUNNING.String() && !slices.Contains(running, task.GetId()) && !roleOf(task.GetAppId()).poor {
				c.fail("complete", "%s is running according to Marathon, but has ended", task.GetId())
			}
		}
		for _, instance := range status.GetInstances() {
			for _, container := range instance.GetContainers() {
				known[container.GetTaskId()] = true
			}
		}
	}
	unwanted := slices.DeleteFunc(running, func(task string) bool {
		app := appOf(task)
		return app == "" || roleOf(app).poor || known[task]
	})
	if len(unwanted) > 0 {
		c.fail("unwanted", "%s is running, but no app needs it", slices.Min(unwanted))
	}
}
