package api

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Deployers can't change an unconfined task, but they control the secrets, volumes and images of their group. A task that reads these and
// has access to its host can pass that access on. The master reports this instead of refusing it: an admin of / has chosen the task,
// and the team must still be able to write to its own database, or to change its password.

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
			access := hostAccess(task)
			if access == "" {
				continue
			}
			object := objectOf(task)
			for _, input := range inputsOf(task, volumeNames) {
				if reported[object] || deployers.Level(input.group) < rights.Deployer {
					continue
				}
				reported[object] = true
				found = append(found, &trouble.Trouble{
					Kind: "host_exposed", Severity: trouble.Severity_WARNING, Affected: []string{object}, AffectedCount: 1, Next: "troupe access list " + input.group,
					Text: fmt.Sprintf("%s %s, and the deployers of %s control its %s, so they may gain access to the host; "+
						"confine it, or let it use nothing of that group", object, access, input.group, input.name),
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

// hostParameters are the options of `docker run` that can give a container access to its host.
var hostParameters = []string{"cap-add", "device", "ipc", "mount", "net", "network", "pid", "privileged", "volume", "volumes-from"}

// hostAccess describes how a task reaches its host, such as "is privileged". It is empty if the task stays in its container.
func hostAccess(task *mesos.Task) string {
	container := task.GetContainer()
	docker := container.GetDocker()
	switch {
	case secrets.IsConfined(task.Labels):
		return ""
	case imageOfTask(task) == "":
		return "runs without an image"
	case docker.GetPrivileged() || container.GetLinuxInfo().GetEffectiveCapabilities() != nil:
		return "is privileged"
	}
	for _, volume := range container.Volumes {
		source := cmp.Or(volume.GetHostPath(), volume.GetSource().GetHostPath().GetPath())
		isTimeZone := volume.GetMode() == mesos.Volume_RO && (source == "/etc/localtime" || source == "/etc/timezone")
		if path.IsAbs(source) && !isTimeZone {
			return fmt.Sprintf("mounts %q of its host", source)
		}
	}
	for _, parameter := range docker.GetParameters() {
		if slices.Contains(hostParameters, parameter.GetKey()) {
			return "has the parameter " + parameter.GetKey()
		}
	}
	if docker.GetNetwork() == mesos.ContainerInfo_DockerInfo_HOST && len(container.NetworkInfos) == 0 {
		return "uses the network of its host"
	}
	return ""
}

func imageOfTask(task *mesos.Task) string {
	return cmp.Or(task.GetContainer().GetDocker().GetImage(), task.GetContainer().GetMesos().GetImage().GetDocker().GetName())
}

// taskInput is something that a task reads, such as "secret shop/db", and the group whose deployers can change it.
type taskInput struct{ name, group string }

func inputsOf(task *mesos.Task, volumeNames map[string]string) (inputs []taskInput) {
	for _, name := range secrets.UsedBy(task.Labels) {
		if group := secrets.Owner(name); group != "/" { // Only admins can change a secret without a group.
			inputs = append(inputs, taskInput{"secret " + name, group})
		}
	}
	for _, volume := range task.GetContainer().GetVolumes() {
		if mount, isMount := namedvolume.MountOf(volume); isMount && volumeNames[mount.ID] != "" {
			inputs = append(inputs, taskInput{"volume " + volumeNames[mount.ID], path.Dir(volumeNames[mount.ID])})
		}
	}
	if image, err := images.Parse(imageOfTask(task)); err == nil && images.IsPushed(imageOfTask(task)) {
		inputs = append(inputs, taskInput{"image " + image.Repository, images.Group(image.Repository)})
	}
	return inputs
}
