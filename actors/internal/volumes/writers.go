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

// SecondCopy reports whether a task, such as the run of a job, has the program of an app's instance, and can write to a volume that
// the app doesn't share, at the same path. It returns the app's mount of that volume. The tasks can be nil.
func SecondCopy(task, instance *mesos.TaskInfo) (_ namedvolume.Mount, found bool) {
	for _, theirs := range instance.GetContainer().GetVolumes() {
		mount, _ := namedvolume.MountOf(theirs)
		if mount.Exclusive == "" || theirs.GetMode() == mesos.Volume_RO {
			continue
		}
		writes := func(own *mesos.Volume) bool {
			other, _ := namedvolume.MountOf(own)
			return other.ID == mount.ID && other.Exclusive == "" && own.GetMode() != mesos.Volume_RO &&
				path.Clean(own.GetContainerPath()) == path.Clean(theirs.GetContainerPath())
		}
		if slices.ContainsFunc(task.GetContainer().GetVolumes(), writes) && hasProgramOf(task, instance) {
			return mount, true
		}
	}
	return namedvolume.Mount{}, false
}

// hasProgramOf reports whether a task has the program of another one, and no variable that could give it
// another role. Secrets are compared only by the names of their variables.
func hasProgramOf(task, other *mesos.TaskInfo) bool {
	own, theirs := task.GetCommand(), other.GetCommand()
	for _, variable := range own.GetEnvironment().GetVariables() {
		isSame := func(v *mesos.Environment_Variable) bool {
			return v.GetName() == variable.GetName() && (v.Secret != nil || variable.Secret != nil || v.GetValue() == variable.GetValue())
		}
		if !describesRun(variable.GetName()) && !IsPassword(variable.GetName()) && !slices.ContainsFunc(theirs.GetEnvironment().GetVariables(), isSame) {
			return false
		}
	}
	return imageOf(task) != "" && SameProgram(commandOf(task), commandOf(other))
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

// IsPassword reports whether a variable has a password, which can't give a program another role.
func IsPassword(name string) bool {
	return strings.Contains(strings.ToUpper(name), "PASSWORD")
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
