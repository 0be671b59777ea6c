package workloads

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The master refuses changes of the inputs of a task with access to its host (hostinputs.go). It also reports such tasks: deployers may
// have chosen an input earlier, and their stored apps and jobs keep writing to its volumes.

// ExposedHosts returns a warning for each app, job or other task that has access to its host and an input that deployers control.
// Apps and batch jobs count while their tasks are active, and the definitions of other frameworks while they exist.
func (x *Index) ExposedHosts(ctx context.Context, grantees []*local.Grantee) (found []*trouble.Trouble) {
	deployers, volumeNames := limitedDeployers(grantees), x.volumeNames()
	if len(deployers) == 0 {
		return nil
	}
	frameworks, _ := x.View.Frameworks(nil)
	published := x.View.References()
	workloads := x.formerJobs(ctx, published)
	for _, one := range published {
		if kind := x.Services.KindOf(one.Fact.Framework); !isFormer(one) && kind != service.Marathon && kind != service.Batch {
			workloads = append(workloads, workloadsOf(one)...)
		}
	}
	for _, f := range frameworks {
		newestFirst := withHostAccess(f.Tasks, volumeNames)
		slices.Reverse(newestFirst)
		workloads = append(workloads, newestFirst...)
	}
	reported := map[string]bool{}
	for _, w := range workloads {
		for _, input := range w.Inputs {
			if w.Access == "" || reported[w.Name] || deployers.Level(input.Group()) < rights.Deployer {
				continue
			}
			reported[w.Name] = true
			found = append(found, &trouble.Trouble{
				Kind: "host_exposed", Affected: []string{w.Name}, AffectedCount: 1, Step: reason.Do(reason.ListGrants, input.Group()),
				Text: fmt.Sprintf("%s %s, and the deployers of %s may have written its %s, so they may gain access to the host; "+
					"confine it, or let it use nothing of that group", w.Name, w.Access, input.Group(), input),
			})
		}
	}
	return found
}

// withHostAccess returns the active tasks with access to their hosts.
func withHostAccess(tasks []*view.Task, volumeNames map[string]string) (found []exposure.Workload) {
	for _, task := range tasks {
		if !task.GetState().IsTerminal() && exposure.HostAccess(task.Task) != "" {
			found = append(found, exposure.OfTask(objectOf(task.Task), task.Task, volumeNames))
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
func (x *Index) volumeNames() map[string]string {
	names := map[string]string{}
	for _, agent := range x.View.Agents(nil) {
		for r := range agent.Total.All() {
			if label, isNamed := namedvolume.LabelOf(r); isNamed {
				names[r.PersistenceID()] = label.Name
			}
		}
	}
	return names
}

// objectOf names the app or job of a task, or else the task.
func objectOf(task *mesos.Task) string {
	switch name := view.AppOf(task); {
	case strings.HasPrefix(task.GetName(), chronos.TaskPrefix):
		return "job " + name
	case strings.HasPrefix(name, "/"):
		return "app " + name
	default:
		return "task " + name
	}
}
