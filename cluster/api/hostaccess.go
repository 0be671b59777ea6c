package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The master refuses changes of the inputs of a task with access to its host (hostinputs.go). It also reports such tasks: deployers may
// have chosen an input earlier, and their stored apps and jobs keep writing to its volumes.

// lastRunTime is the time for which the last run of a job stands for the job. It covers a daily schedule.
const lastRunTime = 25 * time.Hour

// exposedHosts returns a warning for each app, job or other task that has access to its host and an input that deployers control.
func (m *Master) exposedHosts(grantees []*local.Grantee) (found []*trouble.Trouble) {
	deployers, volumeNames := limitedDeployers(grantees), m.volumeNames()
	if len(deployers) == 0 {
		return nil
	}
	reported := map[string]bool{}
	frameworks, _ := m.view.Frameworks(nil)
	for _, f := range frameworks {
		for _, task := range currentTasks(f, time.Now()) {
			access := exposure.HostAccess(task)
			if access == "" {
				continue
			}
			object := objectOf(task)
			for _, input := range exposure.InputsOf(task, volumeNames) {
				if reported[object] || deployers.Level(input.Group()) < rights.Deployer {
					continue
				}
				reported[object] = true
				found = append(found, &trouble.Trouble{
					Kind: "host_exposed", Severity: trouble.Severity_WARNING, Affected: []string{object}, AffectedCount: 1, Next: "troupe access list " + input.Group(),
					Text: fmt.Sprintf("%s %s, and the deployers of %s may have written its %s, so they may gain access to the host; "+
						"confine it, or let it use nothing of that group", object, access, input.Group(), input),
				})
			}
		}
	}
	return found
}

// limitedDeployers returns the level deployer for each group in which a principal has at least that level without being an admin of /.
func limitedDeployers(grantees []*local.Grantee) rights.Set {
	groups := map[string]rights.Level{}
	for _, grantee := range grantees {
		if slices.ContainsFunc(grantee.Grants, func(g *local.Grant) bool { return g.Group == "/" && g.Level == rights.Admin.String() }) {
			continue
		}
		for _, grant := range grantee.Grants {
			if grant.Level != rights.Viewer.String() {
				groups[grant.Group] = rights.Deployer
			}
		}
	}
	if len(groups) == 0 {
		return nil
	}
	return rights.Levels(groups)
}

// volumeNames returns the names of all named volumes by their persistence IDs.
func (m *Master) volumeNames() map[string]string {
	names := map[string]string{}
	for _, agent := range m.view.Agents(nil) {
		for r := range agent.Total.All() {
			if label, isNamed := namedvolume.LabelOf(r); isNamed {
				names[r.PersistenceID()] = label.Name
			}
		}
	}
	return names
}

// currentTasks returns the active tasks of a framework, and the last recent run of each job.
func currentTasks(f *view.Framework, now time.Time) (tasks []*mesos.Task) {
	seen := map[string]bool{}
	for _, task := range slices.Backward(slices.Concat(f.Completed, f.Tasks)) {
		started, _ := task.FirstTimestamp()
		isLastRun := isRunOfJob(task.Task) && !seen[task.GetName()] && now.Sub(time.Unix(int64(started), 0)) < lastRunTime
		if seen[task.GetName()] = true; isLastRun || !task.GetState().IsTerminal() {
			tasks = append(tasks, task.Task)
		}
	}
	return tasks
}

func isRunOfJob(task *mesos.Task) bool { return strings.HasPrefix(task.GetName(), "ChronosTask:") }

// objectOf names the app or job of a task, or else the task.
func objectOf(task *mesos.Task) string {
	switch name := (view.TaskRun{LocalTaskChanged: &local.LocalTaskChanged{Task: task}}).App(); {
	case isRunOfJob(task):
		return "job " + name
	case strings.HasPrefix(name, "/"):
		return "app " + name
	default:
		return "task " + name
	}
}
