package volumes

import (
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// A framework can mount a named volume without knowing its generation. The master replaces such a volume by a namedvolume.Mount
// before the agent gets the task.

// NameDriver is the volume driver of mounts by name.
const NameDriver = "troupe.volume"

// ByName returns the volume of a container that mounts a named volume. A relative name is in the group of the task.
func ByName(name, containerPath string, readOnly bool) *mesos.Volume {
	volume := &mesos.Volume{ContainerPath: &containerPath, Mode: mesos.Volume_RW.Enum(), Source: &mesos.Volume_Source{
		Type:         mesos.Volume_Source_DOCKER_VOLUME.Enum(),
		DockerVolume: &mesos.Volume_Source_DockerVolume{Driver: new(NameDriver), Name: &name},
	}}
	if readOnly {
		volume.Mode = mesos.Volume_RO.Enum()
	}
	return volume
}

// NameOf returns the absolute name of the volume in a result of ByName, and whether it is one.
func NameOf(volume *mesos.Volume, group string) (name string, ok bool) {
	source := volume.GetSource().GetDockerVolume()
	if source.GetDriver() != NameDriver {
		return "", false
	}
	return appid.Under(group, source.GetName()), true
}

// MountAt returns the mount of a located volume for a task that doesn't exclude other writers.
func MountAt(location *wire.VolumeLocation) namedvolume.Mount {
	mount := namedvolume.Mount{
		ID: location.GetId(), Content: namedvolume.FromImage, Limit: location.GetSize(),
		Counter: location.GetCounter(), Period: location.GetPeriod(), Decision: location.GetDecision(), SingleWriter: location.GetSingleWriter(),
	}
	if location.GetFilled() {
		mount.Content = namedvolume.FromArchive
	}
	return mount
}
