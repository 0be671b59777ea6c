package snapshotapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/version"
)

// The references of the frameworks say which host paths hold data, and their tasks say on which hosts. A one-off command has no
// definition, so its paths aren't saved.

// writers describes who writes to a host path.
type writers struct {
	// ids are those of the definitions.
	ids   []string
	tasks []*view.Task
}

// writersByPath returns the host paths that definitions write to.
func (s *Server) writersByPath() map[string]*writers {
	all := map[string]*writers{}
	for _, published := range s.View.References() {
		own := map[string]*writers{}
		for _, group := range published.Groups {
			for _, definition := range group.Definitions {
				for _, at := range definition.HostPaths {
					// A confined framework can't publish a definition with access to hosts.
					if definition.HostAccess != "" && path.IsAbs(at) && at == namedvolume.WrittenHostPath(at, "") {
						all[at] = cmp.Or(all[at], &writers{})
						own[at], all[at].ids = all[at], append(all[at].ids, definition.Id)
					}
				}
			}
		}
		if len(own) == 0 {
			continue
		}
		for _, task := range s.View.TasksWithVolumes(published.Fact.Framework.GetId().GetValue()) {
			for _, volume := range task.Container.Volumes {
				source := cmp.Or(volume.GetHostPath(), volume.GetSource().GetHostPath().GetPath())
				if w := own[namedvolume.WrittenHostPath(source, volume.GetMode().String())]; w != nil && hasRun(task) {
					w.tasks = append(w.tasks, task)
				}
			}
		}
	}
	return all
}

func hasRun(task *view.Task) bool {
	switch task.GetState() {
	case mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_FINISHED:
		return true
	}
	isRunning := func(status *mesos.TaskStatus) bool { return status.GetState() == mesos.TaskState_TASK_RUNNING }
	return slices.ContainsFunc(task.Statuses, isRunning)
}

func startOf(task *view.Task) float64 {
	seconds, _ := task.FirstTimestamp()
	return seconds
}

// agents returns the IDs of the agents that have the files. An app that has moved leaves killed tasks behind, so these count only if
// there are no others.
func (w *writers) agents(volumes []*snapshots.Volume) (ids []string) {
	for _, task := range w.tasks {
		if !task.GetState().IsTerminal() || task.GetState() == mesos.TaskState_TASK_FINISHED {
			ids = append(ids, task.GetAgentId().GetValue())
		}
	}
	if ids != nil {
		return slices.Compact(slices.Sorted(slices.Values(ids)))
	}
	if len(w.tasks) > 0 {
		last := slices.MaxFunc(w.tasks, func(a, b *view.Task) int { return cmp.Compare(startOf(a), startOf(b)) })
		return []string{last.GetAgentId().GetValue()}
	}
	for _, v := range volumes {
		if !v.Unused && slices.ContainsFunc(v.Apps, func(id string) bool { return slices.Contains(w.ids, id) }) {
			ids = append(ids, v.Agent.GetId())
		}
	}
	return ids
}

// surveyPaths returns Surveyed.Paths for the rest of a survey.
func (s *Server) surveyPaths(ctx context.Context, survey *snapshots.Surveyed) (found []*snapshots.Volume) {
	all := s.writersByPath()
	if len(all) == 0 {
		return nil
	}
	outdated, agents := s.requireUpgrade(ctx, version.HostPathSnapshots), map[string]*view.Agent{}
	for _, a := range s.View.Agents(nil) {
		agents[a.ID()] = a
	}
	for _, at := range slices.Sorted(maps.Keys(all)) {
		apps, hosts := slices.Compact(slices.Sorted(slices.Values(all[at].ids))), map[string]*snapshots.Volume{}
		for _, id := range all[at].agents(survey.Volumes) {
			if a := agents[id]; a != nil {
				host := a.Fact.Agent.GetHostname()
				hosts[host] = cmp.Or(hosts[host], &snapshots.Volume{Agent: &snapshots.Agent{Id: id, Host: host}, Problem: problemOf(a)})
			}
		}
		if len(hosts) == 0 {
			hosts[""] = &snapshots.Volume{Unused: true}
		}
		for _, host := range slices.Sorted(maps.Keys(hosts)) {
			v := hosts[host]
			v.Path, v.Apps = at, apps
			if outdated != nil {
				v.Problem = outdated.Error()
			}
			addTasks(v, all)
			v.Created = cmp.Or(v.Created, s.began.Unix())
			found = append(found, v)
		}
	}
	return found
}

// problemOf returns why an agent can't save or restore host paths; empty if it can.
func problemOf(a *view.Agent) string {
	switch host := a.Fact.Agent.GetHostname(); {
	case !a.Fact.Connected:
		return "the agent on " + host + " is not connected"
	case version.Level(a.Fact.TroupeVersion) < version.HostPathSnapshots.Level:
		return "the agent on " + host + " doesn't support snapshots of host paths; upgrade it"
	}
	return ""
}

// addTasks adds the age of a host path, and the containers on its agent that write to it, to a folder around it, or to one in it.
func addTasks(v *snapshots.Volume, all map[string]*writers) {
	for at, w := range all {
		if !snapshots.IsWithin(at, v.Path) && !snapshots.IsWithin(v.Path, at) {
			continue
		}
		for _, task := range w.tasks {
			if task.GetAgentId().GetValue() != v.Agent.GetId() {
				continue
			}
			if start := int64(startOf(task)); start > 0 && at == v.Path {
				v.Created = min(cmp.Or(v.Created, start), start)
			}
			if id := containerOf(task); id != "" && !task.GetState().IsTerminal() {
				v.Containers = append(v.Containers, id)
			}
		}
	}
	v.Containers = slices.Compact(slices.Sorted(slices.Values(v.Containers)))
}

// containerOf returns the ID of a task's outermost container; empty if it is unknown.
func containerOf(task *view.Task) string {
	for _, status := range slices.Backward(task.Statuses) {
		if id := status.GetContainerStatus().GetContainerId(); id != nil {
			for id.Parent != nil {
				id = id.Parent
			}
			return id.GetValue()
		}
	}
	return ""
}

// findFolder completes the restore of a host path.
func (s *Server) findFolder(one *snapshots.Snapshot, request *snapshots.RestoreSnapshot) error {
	if !path.IsAbs(request.Folder) || request.Verify {
		return fmt.Errorf("%s is a snapshot of a host path, which is restored only into a new folder with an absolute path: `%s`",
			one.Id, one.RestoreCommand())
	}
	host, folder := cmp.Or(request.Agent.GetHost(), one.Host), path.Clean(request.Folder)
	for at := range s.writersByPath() {
		if snapshots.IsWithin(path.Dir(folder), at) { // A task could redirect the writes of the agent with a link.
			return web.Refuse(http.StatusConflict, fmt.Sprintf("tasks can write to %s; choose a folder outside it, and move the files afterwards", at))
		}
	}
	a := ordered.First(s.View.Agents(nil), func(a *view.Agent) bool { return a.Fact.Agent.GetHostname() == host && a.Fact.Connected })
	if a == nil {
		return web.Refuse(http.StatusNotFound, fmt.Sprintf("no agent on %.200q is connected; choose a host in `troupe agents`", host))
	}
	if problem := problemOf(a); problem != "" {
		return web.Refuse(http.StatusConflict, problem)
	}
	request.Agent = &snapshots.Agent{Id: a.ID(), Host: host}
	request.Folder, request.PersistenceId = folder, snapshots.PathName(host, folder)
	return nil
}
