package master

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/exposure"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file applies package admission to subscriptions and launches, and limits what confined frameworks and tasks can occupy.

// Limits of the confined frameworks in a top-level group.
const (
	maxConfinedFrameworks = 100
	maxConfinedTasks      = 10_000
	maxConfinedTaskBytes  = 64 << 20
	// maxConfinedCompleted is the number of completed tasks that the master keeps for each of these frameworks.
	maxConfinedCompleted = 200
)

// group returns the group to which a framework belongs; empty if it has none, like Marathon.
func (f *framework) group() string { return secrets.FrameworkGroup(f.info) }

func (f *framework) isConfined() bool { return secrets.IsConfined(f.info.Labels) }

// admitFramework returns the description with which a framework may subscribe or update itself.
func (m *Master) admitFramework(info *mesos.FrameworkInfo, who rights.Set) (*mesos.FrameworkInfo, error) {
	known := m.frameworks.Get(info.GetId().GetValue())
	admitted, err := admission.Subscribe(info, who)
	switch {
	case err != nil:
		return nil, err
	case !secrets.IsConfined(admitted.Labels):
		err = authorizeRoles(who, admitted)
	case info.GetId().GetValue() == "":
		if len(m.confinedNeighbors(secrets.FrameworkGroup(admitted))) >= maxConfinedFrameworks {
			err = fmt.Errorf("the top-level group has %d confined frameworks, which is the limit; remove unused ones with `troupe teardown`", maxConfinedFrameworks)
		}
	case known == nil || !known.isConfined() || who.Level(known.group()) < rights.Deployer:
		err = errRemovedFramework // It reveals nothing about the frameworks of other groups.
	}
	if secrets.IsConfined(admitted.Labels) && m.config.GetRootSubmissions() {
		admitted.User = new("root") // Its tasks run as the user of their image. The hosts may not know the deployer's own.
	}
	return admitted, err
}

func topLevelOf(group string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(group, "/"), "/")
	return top
}

// confinedNeighbors returns the confined frameworks in the same top-level group as a group.
func (m *Master) confinedNeighbors(group string) (found []*framework) {
	for _, f := range m.frameworks.All() {
		if f.isConfined() && topLevelOf(f.group()) == topLevelOf(group) {
			found = append(found, f)
		}
	}
	return found
}

// mayManage reports whether a grant allows a user to kill or remove something of a framework that is confined to a group.
func mayManage(who rights.Set, f *framework, group string) bool {
	return who.Confines(group) && !admission.IsDenied(who, rights.TeardownFramework, f.info.GetPrincipal())
}

// isService reports whether a framework is trusted to act for all groups.
func (m *Master) isService(f *framework) bool {
	allowed := m.config.GetServicePrincipals()
	return !f.isConfined() && (len(allowed) == 0 || slices.Contains(allowed, f.info.GetPrincipal()))
}

// checkGroupAccess returns an error unless the tasks of a framework may use the network and the volumes of groups. Otherwise, the
// framework could name any group in their labels.
func (m *Master) checkGroupAccess(f *framework, who rights.Set, what string) error {
	if m.isService(f) || f.group() != "" || who.Level("/") == rights.Admin {
		return nil
	}
	return fmt.Errorf("the principal '%s' may not use %s, because it is not in --service_principals of the masters, and the ACLs limit it",
		f.info.GetPrincipal(), what)
}

// author returns the levels by which the tasks of a framework are admitted.
func (f *framework) author() rights.Set {
	if !f.isConfined() {
		return nil
	}
	return rights.Levels(map[string]rights.Level{f.group(): rights.Deployer})
}

// withGroup returns a task as package admission completes it, if its framework belongs to a group.
func (acc *acceptance) withGroup(info *mesos.TaskInfo) (*mesos.TaskInfo, error) {
	if acc.framework.group() == "" {
		return info, nil
	}
	return admission.Complete(info, acc.framework.info)
}

// admit returns an error unless the framework may launch a valid task.
func (acc *acceptance) admit(info *mesos.TaskInfo) error {
	f := acc.framework
	if !f.isConfined() {
		if err := acc.rights.Runs(info, f.info); err != nil {
			return err
		}
	} else if err := errors.Join(acc.rights.Require(rights.Deployer, f.group()), acc.checkConfinedLimits(info)); err != nil {
		return err
	}
	violations := admission.Check(admission.Request{Task: info, Author: f.author(), VolumeNames: acc.volumeNames(info)})
	if len(violations) == 0 {
		return nil
	}
	var texts []string
	for _, violation := range violations[:min(len(violations), 10)] {
		if violation.Forbidden { // The caller's own levels don't count.
			violation.Err = fmt.Errorf("a confined framework of %s can use only the volumes of that group, and the network groups at or below it", f.group())
		}
		texts = append(texts, violation.Error())
	}
	return errors.New(strings.Join(texts, ". "))
}

func (acc *acceptance) checkConfinedLimits(info *mesos.TaskInfo) error {
	tasks, size := 1, proto.Size(info)
	for _, f := range acc.m.confinedNeighbors(acc.framework.group()) {
		tasks, size = tasks+f.tasks.Len(), size+f.taskBytes
	}
	if tasks > maxConfinedTasks || size > maxConfinedTaskBytes {
		return fmt.Errorf("the confined frameworks of the top-level group would have %d tasks with %d MB, over the limit of %d with %d MB; wait for the end of some",
			tasks, size>>20, maxConfinedTasks, maxConfinedTaskBytes>>20)
	}
	return nil
}

// checkExposure keeps the task of a confined framework from writing to a volume of a task with access to its host. Marathon and Chronos
// refuse new definitions instead, so that their stored ones keep running. The task's volumes must be resolved.
func (acc *acceptance) checkExposure(info *mesos.TaskInfo) error {
	if !acc.framework.isConfined() {
		return nil
	}
	var writes []exposure.Change
	for _, name := range acc.writtenVolumes(info) {
		writes = append(writes, exposure.Change{Input: exposure.Input{Kind: exposure.Volume, Name: name}})
	}
	if len(writes) == 0 {
		return nil
	}
	var workloads []exposure.Workload
	names := acc.volumeNames(info)
	for _, t := range acc.agent.tasks.list {
		if !t.proto.GetState().IsTerminal() {
			workloads = append(workloads, exposure.OfTask("task "+t.proto.TaskId.GetValue(), t.proto, names))
		}
	}
	return exposure.Check(writes, workloads)
}

// writtenVolumes returns the names of the volumes that a task mounts as writable.
func (acc *acceptance) writtenVolumes(info *mesos.TaskInfo) (written []string) {
	names := acc.volumeNames(info)
	for _, volume := range info.GetContainer().GetVolumes() {
		if mount, isMount := namedvolume.MountOf(volume); isMount && volume.GetMode() != mesos.Volume_RO {
			written = append(written, names[mount.ID])
		}
	}
	return written
}

// volumeNames returns the names of the agent's volumes by their persistence IDs, if a task mounts any.
func (acc *acceptance) volumeNames(info *mesos.TaskInfo) map[string]string {
	if len(volumes.Mounts(info.Container)) == 0 {
		return nil
	}
	names := map[string]string{}
	for r := range acc.agent.checkpointed.All() {
		if label, isNamed := namedvolume.LabelOf(r); isNamed {
			names[r.PersistenceID()] = label.Name
		}
	}
	return names
}

// resolveVolumes replaces the volumes that a task mounts by name by their current generations. It modifies info, which must be the
// master's copy.
func (acc *acceptance) resolveVolumes(info *mesos.TaskInfo) error {
	for i, volume := range info.GetContainer().GetVolumes() {
		name, byName := volumes.NameOf(volume, secrets.GroupOf(info.Labels))
		if !byName {
			continue
		}
		if err := acc.m.checkGroupAccess(acc.framework, acc.rights, "named volumes"); err != nil {
			return err
		}
		found := acc.m.locateVolumesFor(acc.framework, []*wire.VolumeClaim{{Name: name}})[0]
		if found.Problem != "" {
			return errors.New(found.Problem)
		}
		if found.AgentId != acc.agent.id {
			return fmt.Errorf("volume %s is on the host %s; launch the task on the agent %s", name, acc.m.agents.Get(found.AgentId).hostname(), found.AgentId)
		}
		info.Container = proto.CloneOf(info.Container)
		info.Container.Volumes[i] = volumes.MountAt(found).At(volume.GetContainerPath(), volume.GetMode() == mesos.Volume_RO)
	}
	return cmp.Or(acc.checkExposure(info), acc.checkOwners(info))
}

// limitByQuota lowers the memory limit of a confined task to the limit in the quota of its role. The quota counts only
// requests, so the task could use any amount otherwise. A task without a limit is limited to its request. It modifies info,
// which must be the master's copy.
func (acc *acceptance) limitByQuota(info *mesos.TaskInfo) {
	limit := info.Limits["mem"]
	if limit == nil || !secrets.IsConfined(info.Labels) {
		return
	}
	quota := acc.m.quotaOf(topLevelOf(acc.role)).GetLimits()["mem"]
	if quota == nil || limit.GetValue() <= quota.GetValue() {
		return
	}
	request := resources.New(info.Resources...).Mem().Float() // With reservations, it can exceed the quota.
	info.Limits = maps.Clone(info.Limits)
	info.Limits["mem"] = &mesos.Value_Scalar{Value: new(max(quota.GetValue(), request))}
}

// maxCompletedSize is the size up to which a completed confined task keeps its description. The master remembers a thousand
// completed tasks, which a single app that keeps failing can fill.
const maxCompletedSize = 16 << 10

// abridged returns a completed task, without the parts that a deployer can make large if it exceeds maxCompletedSize.
func abridged(task *mesos.Task) *mesos.Task {
	if !secrets.IsConfined(task.Labels) || proto.Size(task) <= maxCompletedSize {
		return task
	}
	task = copyTask(task)
	task.Discovery, task.Container, task.HealthCheck = nil, nil, nil
	kept := &mesos.Labels{}
	for _, label := range task.Labels.Labels {
		if label.GetKey() == secrets.GroupLabel || label.GetKey() == rights.ConfinedLabel { // Permissions depend on these.
			kept.Labels = append(kept.Labels, label)
		}
	}
	task.Labels = kept
	if len(task.GetUser()) > maxCompletedSize {
		task.User = nil
	}
	return task
}
