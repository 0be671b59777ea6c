package volumes

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// SecondCopy reports whether a task, such as the run of a job, copies an app's instance on a volume that the app doesn't
// share; see Writer.Copies. It returns the app's mount of that volume. The tasks can be nil.
func SecondCopy(task, instance *mesos.TaskInfo) (_ namedvolume.Mount, found bool) {
	for _, theirs := range instance.GetContainer().GetVolumes() {
		mount, _ := namedvolume.MountOf(theirs)
		if mount.Exclusive == "" || theirs.GetMode() == mesos.Volume_RO {
			continue
		}
		writes := func(own *mesos.Volume) bool {
			other, _ := namedvolume.MountOf(own)
			if other.ID != mount.ID || other.Exclusive != "" || own.GetMode() == mesos.Volume_RO {
				return false
			}
			run := writerOf(task, own)
			run.IsRun = true
			return run.Image != "" && run.Copies(writerOf(instance, theirs))
		}
		if slices.ContainsFunc(task.GetContainer().GetVolumes(), writes) {
			return mount, true
		}
	}
	return namedvolume.Mount{}, false
}

// IsSecondWriter reports whether a writable mount must be refused while a task has another one. The next instance of an app is
// admitted, because its container waits for the end of the former one.
func IsSecondWriter(added, running namedvolume.Mount) bool {
	isSuccessor := added.Exclusive != "" && added.Exclusive == running.Exclusive
	return added.ID == running.ID && (added.SingleWriter || running.SingleWriter) && !isSuccessor
}

// ProgramAt is equal for tasks that run the same program, and find a volume at the same path.
type ProgramAt struct {
	Program
	path string
}

// ProgramOn returns the program of a task, with the path at which it writes to the volume with this persistence ID.
func ProgramOn(task *mesos.TaskInfo, id string) ProgramAt {
	found := ProgramAt{Program: commandOf(task).Program()}
	for _, volume := range task.GetContainer().GetVolumes() {
		if mount := mountOf(volume); mount.Source == id && volume.GetMode() != mesos.Volume_RO {
			found.path = mount.Path
		}
	}
	return found
}

// writerOf describes a task as a writer of one of its volumes.
func writerOf(task *mesos.TaskInfo, volume *mesos.Volume) Writer {
	w := Writer{Command: commandOf(task), Volume: mountOf(volume)}
	for _, variable := range task.GetCommand().GetEnvironment().GetVariables() {
		if !describesRun(variable.GetName()) {
			w.Variables = append(w.Variables, Variable{variable.GetName(), variable.GetValue(), variable.Secret != nil})
		}
	}
	for _, one := range task.GetContainer().GetVolumes() {
		if mount := mountOf(one); mount.Source != "" && one.GetMode() != mesos.Volume_RO {
			w.Mounts = append(w.Mounts, mount)
		}
	}
	return w
}

func mountOf(volume *mesos.Volume) Mount {
	hostPath := namedvolume.WrittenHostPath(cmp.Or(volume.GetHostPath(), volume.GetSource().GetHostPath().GetPath()), "")
	return Mount{cmp.Or(volume.GetSource().GetDockerVolume().GetName(), hostPath), path.Clean(volume.GetContainerPath())}
}

func commandOf(task *mesos.TaskInfo) Command {
	info := task.GetCommand()
	command := Command{Image: imageOf(task), Entrypoint: entrypointOf(task), Args: info.GetArguments()}
	switch value := info.GetValue(); {
	case info.GetShell():
		command.Shell = value
	case value != "" && (len(command.Args) == 0 || path.Base(command.Args[0]) != path.Base(value)): // For Docker, the arguments lack the program.
		command.Args = append([]string{value}, command.Args...)
	}
	return command
}

// describesRun reports whether a variable is one that frameworks add to all their tasks.
func describesRun(name string) bool {
	return name == "HOST" || name == chronos.GroupVariable || strings.HasPrefix(strings.ToUpper(name), "MESOS_") || strings.HasPrefix(name, "CHRONOS_")
}

func imageOf(task *mesos.TaskInfo) string {
	return cmp.Or(task.GetContainer().GetDocker().GetImage(), task.GetContainer().GetMesos().GetImage().GetDocker().GetName())
}

func entrypointOf(task *mesos.TaskInfo) (program string) {
	for _, parameter := range task.GetContainer().GetDocker().GetParameters() {
		if parameter.GetKey() == "entrypoint" {
			program = parameter.GetValue()
		}
	}
	return program
}

// Repository returns the name of an image without its tag and digest, and without the defaults of Docker Hub.
func Repository(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if colon := strings.LastIndexByte(image, ':'); colon > strings.LastIndexByte(image, '/') {
		image = image[:colon]
	}
	return strings.TrimPrefix(strings.TrimPrefix(image, "docker.io/"), "library/")
}
