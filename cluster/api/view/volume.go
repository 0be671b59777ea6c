package view

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Volume returns the directory of the persistent volume that an executor or one of its tasks has at a virtual path:
//
//	<sandbox>/<container_path>                    of the executor, or of any task
//	<sandbox>/tasks/<task id>/<container_path>    of a task in a group
//
// The sandbox contains a link to the volume, which is outside of the sandbox. The directory is determined from the
// agent's data, because the task can change the link. It is empty for a secret or a configuration file.
func (v *OfAgent) Volume(virtual string) (real string, found bool) {
	for sandbox := path.Dir(virtual); sandbox != "/" && sandbox != "."; sandbox = path.Dir(sandbox) {
		if directory, found := v.Attached(sandbox); found {
			return v.volumeIn(directory, virtual[len(sandbox)+1:])
		}
	}
	return "", false
}

func (v *OfAgent) volumeIn(sandbox, at string) (directory string, found bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	run := v.runIn(sandbox)
	if run == nil {
		return "", false
	}
	executor := run.fact.Executor.GetResources()
	if below, found := strings.CutPrefix(at, "tasks/"); found {
		id, at, _ := strings.Cut(below, "/")
		task := run.tasks.Get(id)
		if task == nil {
			return "", false
		}
		if directory, found = v.volumeAt(task.Task.GetResources(), at); found || hasSecretAt(task.Task, at) {
			return directory, true
		}
		return v.volumeAt(executor, ofExecutor(task.Task.GetContainer(), at))
	}
	held := slices.Clone(executor)
	for task := range run.tasks.Read {
		if directory, found = v.namedVolumeAt(task.Task, at); found || hasSecretAt(task.Task, at) {
			return directory, true
		}
		held = append(held, task.Task.GetResources()...)
	}
	return v.volumeAt(held, at)
}

// hasSecretAt reports whether a task has a secret or a configuration file at this path.
func hasSecretAt(task *mesos.Task, at string) bool {
	return slices.ContainsFunc(task.GetContainer().GetVolumes(), func(volume *mesos.Volume) bool {
		return volume.GetSource().GetType() == mesos.Volume_Source_SECRET && path.Clean(volume.GetContainerPath()) == at
	})
}

// runIn returns the run of a sandbox, whose path ends with frameworks/F/executors/E/runs/C.
func (v *OfAgent) runIn(sandbox string) *localRun {
	names := strings.Split(sandbox, "/")
	if len(names) < 6 {
		return nil
	}
	names = names[len(names)-6:]
	framework := v.frameworks.Get(names[1])
	if framework == nil {
		return nil
	}
	return framework.runs.Get(runKey{names[3], names[5]})
}

// ofExecutor returns the executor's path for a path of the task that is in a SANDBOX_PATH volume.
func ofExecutor(container *mesos.ContainerInfo, at string) string {
	for _, volume := range container.GetVolumes() {
		source := volume.GetSource().GetSandboxPath()
		if source.GetType() == mesos.Volume_Source_SandboxPath_PARENT && path.Clean(volume.GetContainerPath()) == at {
			return path.Clean(source.GetPath())
		}
	}
	return ""
}

// volumeAt returns the directory of the persistent volume with this container_path.
func (v *OfAgent) volumeAt(held []*mesos.Resource, at string) (directory string, found bool) {
	for r := range resources.New(held...).Filter(resources.PersistentVolumes).All() {
		if resources.FromProvider(r) || path.Clean(r.Disk().GetVolume().GetContainerPath()) != at {
			continue
		}
		return v.directoryOfVolume(r)
	}
	return "", false
}

// namedVolumeAt returns the directory with the files of the named volume that a running task has at this path. The sandbox
// of a finished task gives no access, because its group can have lost the volume.
func (v *OfAgent) namedVolumeAt(task *mesos.Task, at string) (directory string, found bool) {
	if state := task.GetState(); state != mesos.TaskState_TASK_RUNNING && state != mesos.TaskState_TASK_KILLING {
		return "", false
	}
	for _, volume := range task.GetContainer().GetVolumes() {
		mount, isNamed := namedvolume.MountOf(volume)
		if !isNamed || path.Clean(volume.GetContainerPath()) != at {
			continue
		}
		for r := range resources.New(v.self.Load().GetTotal()...).Filter(resources.PersistentVolumes).All() {
			if r.PersistenceID() == mount.ID {
				directory, found = v.directoryOfVolume(r)
				return path.Join(directory, "data"), found // See isolation/volume for the layout.
			}
		}
	}
	return "", false
}

func (v *OfAgent) directoryOfVolume(r *resources.Resource) (directory string, found bool) {
	workDir := path.Dir(path.Dir(v.home)) // home is <work_dir>/slaves/<agent id>
	directory, err := resources.VolumeDirectory(workDir, r)
	return directory, err == nil
}

// operations contains operations on resources until their final status is acknowledged. Masters and agents report them
// in the same way.
type operations struct {
	ordered.Map[string, *mesos.Operation] // by uuid
}

func (o *operations) changed(fact *local.OperationChanged) {
	o.Set(string(fact.GetOperation().GetUuid().GetValue()), fact.GetOperation())
}

func (o *operations) forgotten(fact *local.OperationForgotten) {
	o.Delete(string(fact.GetUuid().GetValue()))
}

func (o *operations) to(who rights.Set) []*mesos.Operation {
	return slices.DeleteFunc(slices.Collect(o.Read), func(operation *mesos.Operation) bool { return !who.SeesOperation(operation) })
}

// Operations returns the operations of all registered agents that a reader may view, oldest first.
func (v *OfMaster) Operations(who rights.Set) []*mesos.Operation {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.operations.to(who)
}

// Operations returns the operations of the agent that a reader may view, oldest first.
func (v *OfAgent) Operations(who rights.Set) []*mesos.Operation {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.operations.to(who)
}
