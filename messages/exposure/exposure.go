// Package exposure finds the inputs through which a deployer could gain access to a host. Deployers can't change an unconfined task, but
// the secrets, volumes and pushed images of their group can make it act for them.
//
//	err := exposure.Check(exposure.ChangesOf(request), []exposure.Workload{exposure.OfApp(app)})
package exposure

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Kinds of inputs.
const (
	Secret = "secret"
	Volume = "volume"
	Image  = "image" // The name is REPOSITORY:TAG or REPOSITORY:DIGEST.
)

// Input is something of a group that tasks read.
type Input struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

func (i Input) String() string { return i.Kind + " " + i.Name }

// Group returns the group to which the input belongs.
func (i Input) Group() string {
	switch i.Kind {
	case Secret:
		return secrets.Owner(i.Name)
	case Image:
		repository, _, _ := strings.Cut(i.Name, ":")
		return images.Group(repository)
	}
	return path.Dir(i.Name)
}

// Workload is a task, or the definition of an app or a job.
type Workload struct {
	// Name includes the kind, as in "app /shop/web".
	Name, Group string
	// Access is the result of HostAccess.
	Access string
	Inputs []Input
	// Writes contains the volumes that a definition mounts writable.
	Writes []Change
}

// OfTask describes a task. volumeNames contains the names of volumes by their persistence IDs.
func OfTask(name string, task *mesos.Task, volumeNames map[string]string) Workload {
	return Workload{Name: name, Group: secrets.GroupOf(task.Labels), Access: HostAccess(task), Inputs: InputsOf(task, volumeNames)}
}

// InputsOf returns the inputs of a task.
func InputsOf(task *mesos.Task, volumeNames map[string]string) (inputs []Input) {
	inputs = secretInputs(secrets.UsedBy(task.Labels))
	for _, volume := range task.GetContainer().GetVolumes() {
		if mount, isMount := namedvolume.MountOf(volume); isMount && volumeNames[mount.ID] != "" {
			inputs = append(inputs, Input{Volume, volumeNames[mount.ID]})
		}
	}
	return append(inputs, imageInputs(imageOfTask(task))...)
}

func secretInputs(names []string) (inputs []Input) {
	for _, name := range names {
		if secrets.Owner(name) != "/" { // Only admins can change a secret without a group.
			inputs = append(inputs, Input{Secret, name})
		}
	}
	return inputs
}

func imageInputs(names ...string) (inputs []Input) {
	for _, name := range names {
		if image, err := images.Parse(name); err == nil && images.IsPushed(name) {
			inputs = append(inputs, Input{Image, image.Repository + ":" + image.Reference()})
		}
	}
	return inputs
}

// hostParameters are the options of `docker run` that can give a container access to its host.
var hostParameters = []string{"cap-add", "device", "ipc", "mount", "net", "network", "pid", "privileged", "volume", "volumes-from"}

// HostAccess describes how a task reaches its host, such as "is privileged". It is empty if the task stays in its container.
func HostAccess(task *mesos.Task) string {
	container := task.GetContainer()
	docker := container.GetDocker()
	switch {
	case secrets.IsConfined(task.Labels), hosttask.IsRestricted(task.Labels): // The latter is a deployer's own batch job.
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
