package agent

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file applies the rules for several tasks that write to one named volume.

// writer is a task with a writable mount of a named volume.
type writer struct {
	task  string
	mount namedvolume.Mount
}

func writersIn(task string, containers ...*mesos.ContainerInfo) (writers []writer) {
	for _, container := range containers {
		for _, volume := range container.GetVolumes() {
			if mount, ok := namedvolume.MountOf(volume); ok && volume.GetMode() != mesos.Volume_RO {
				writers = append(writers, writer{task, mount})
			}
		}
	}
	return writers
}

// refuseSecondWriter refuses a task that would write to a volume together with another task, if either of them must be the single
// writer.
func (a *Agent) refuseSecondWriter(as *assignment) *outcome {
	var writers []writer
	for t := range a.activeTasks() {
		writers = append(writers, writersIn(t.id(), t.state.GetContainer(), t.executor.info.GetContainer())...)
	}
	for _, info := range as.tasks {
		added := writersIn(info.GetTaskId().GetValue(), info.GetContainer(), as.executor.GetContainer())
		for _, own := range added {
			at := slices.IndexFunc(writers, func(other writer) bool { return volumes.IsSecondWriter(own.mount, other.mount) })
			if v := a.volumes.byID.Get(own.mount.ID); at >= 0 && v != nil {
				return &outcome{mesos.TaskState_TASK_ERROR, mesos.TaskStatus_REASON_TASK_INVALID, "Task " + writers[at].task + " already writes to the volume " +
					v.label.Name + ", which allows a single writer; wait for the end of that task, or mount the volume read-only"}
			}
		}
		writers = append(writers, added...)
	}
	return nil
}

// refuseSecondCopy keeps a job from running the program of an app on the app's files, whichever of them starts first. Each
// framework compares its own tasks.
func (a *Agent) refuseSecondCopy(as *assignment) *outcome {
	var refusal *outcome
	a.eachMount(func(running *task, _ namedvolume.Mount) {
		if running.executor.framework.id() == as.framework.GetId().GetValue() {
			return
		}
		for _, info := range as.tasks {
			mount, found := volumes.SecondCopy(info, running.info)
			advice := "give this task another command, or mount the volume read-only"
			if !found {
				mount, found = volumes.SecondCopy(running.info, info)
				advice = "kill that task, and give it another command"
			}
			if v := a.volumes.byID.Get(mount.ID); found && v != nil {
				refusal = &outcome{mesos.TaskState_TASK_ERROR, mesos.TaskStatus_REASON_TASK_INVALID, "Task " + running.id() + " already writes to the volume " +
					v.label.Name + " with the same program, and a second copy can destroy the data; " + advice}
			}
		}
	})
	return refusal
}

// reviewCopies reports the tasks that run the same well-known database on one volume. These are notices, because the servers can use
// different folders of the volume.
func (a *Agent) reviewCopies(ctx actors.Context) {
	var found []*trouble.Trouble
	byVolume := map[string][]*task{}
	for t := range a.activeTasks() {
		for _, w := range writersIn(t.id(), t.info.GetContainer()) {
			byVolume[w.mount.ID] = append(byVolume[w.mount.ID], t)
		}
	}
	for id, v := range a.volumes.byID.All() {
		if first, second := findCopies(id, byVolume[id]); first != nil {
			found = append(found, &trouble.Trouble{
				Kind: "volume_writers", Severity: trouble.Severity_NOTICE, Volume: v.label.Name, Step: reason.Do(reason.ListTasks),
				Affected: []string{"volume " + v.label.Name}, AffectedCount: 1,
				Text: fmt.Sprintf("tasks %s and %s run the same program on the volume %s; if it is a database, stop one of them, and check its data",
					first.id(), second.id(), v.label.Name),
			})
		}
	}
	if !trouble.Same(a.volumes.copies, found) {
		a.volumes.copies = found
		a.updateMaster(ctx)
	}
}

// findCopies returns two writers of a volume that run the same program; nil if there are none. It doesn't compare the tasks of one
// service with each other, because only the service knows which of its tasks may share the volume.
func findCopies(id string, writers []*task) (first, second *task) {
	if len(writers) < 2 {
		return nil, nil
	}
	earliest := map[volumes.ProgramAt]*task{}
	for _, t := range writers {
		f, program := t.executor.framework, volumes.ProgramOn(t.info, id)
		switch other := earliest[program]; {
		case !program.IsDatabase():
		case other == nil:
			earliest[program] = t
		case other != t && (other.executor.framework != f || service.ClaimedKind(f.info) == ""):
			return other, t
		}
	}
	return nil, nil
}
