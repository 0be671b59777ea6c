package task

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/secrets"
)

// mountNamedVolumes adds the named volumes to a task.
func (l Launch) mountNamedVolumes(task *mesos.TaskInfo) {
	mounts := l.NamedVolumes
	for _, volume := range l.Definition.GetContainer().GetVolumes() {
		if !definition.IsNamed(volume) {
			continue
		}
		if definition.IsAnonymous(l.Definition, volume) {
			removeTmpfs(task.Container, volume.GetContainerPath())
		}
		namedvolume.Add(task.Container, mounts[0].At(volume.GetContainerPath(), volume.GetMode() == "RO"))
		mounts = mounts[1:]
	}
}

// mountOwnVolumes adds the volumes of an instance that have an absolute path. The others are only resources of the task.
func (l Launch) mountOwnVolumes(task *mesos.TaskInfo) {
	for _, own := range l.OwnVolumes {
		for _, volume := range definition.PersistentVolumes(l.Definition) {
			if at := volume.GetContainerPath(); path.IsAbs(at) && at == own.GetContainerPath() {
				mount := namedvolume.Mount{ID: own.GetPersistenceId(), Content: definition.ContentOf(volume)}
				if l.Filled {
					mount.Content = namedvolume.FromArchive
				}
				namedvolume.Add(task.Container, mount.At(at, false))
			}
		}
	}
}

// removeTmpfs removes the tmpfs that stands in for an anonymous volume in a read-only container. It would hide the volume.
func removeTmpfs(container *mesos.ContainerInfo, at string) {
	if docker := container.GetDocker(); docker != nil {
		docker.Parameters = slices.DeleteFunc(docker.Parameters, func(p *mesos.Parameter) bool {
			target, _, _ := strings.Cut(p.GetValue(), ":")
			return p.GetKey() == "tmpfs" && path.Clean(target) == at
		})
	}
}

// mount returns a volume that exists independently of the task or that the agent creates for it.
func mount(def *pb.App, volume *pb.Volume) *mesos.Volume {
	info := &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: volume.ContainerPath, HostPath: volume.HostPath}
	if volume.GetMode() == "RO" {
		info.Mode = mesos.Volume_RO.Enum()
	}
	switch external := volume.GetExternal(); {
	case volume.Image != nil:
		info.Image = &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: volume.Image}}
	case volume.Content != nil:
		info.Mode, info.Source = mesos.Volume_RO.Enum(), secrets.Content(volume.GetContent())
	case volume.Secret != nil:
		info.Mode = mesos.Volume_RO.Enum()
		info.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: definition.Secret(def, volume.GetSecret())}
	case definition.IsFileSystem(volume):
		info.Source = definition.FileSystemOf(def, external).Source()
	case external.GetProvider() == "csi":
		info.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_CSI_VOLUME.Enum(), CsiVolume: csiVolume(def, external)}
	case external != nil:
		info.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(), DockerVolume: dockerVolume(external)}
	}
	return info
}

// dockerVolume returns a volume provided by a volume driver. Options that begin with dvdi/ are passed to the driver.
func dockerVolume(external *pb.ExternalVolume) *mesos.Volume_Source_DockerVolume {
	options := external.GetOptions().GetFields()
	info := &mesos.Volume_Source_DockerVolume{Name: external.Name, Driver: new(options["dvdi/driver"].GetStringValue())}
	add := func(key, value string) {
		if info.DriverOptions == nil {
			info.DriverOptions = &mesos.Parameters{}
		}
		info.DriverOptions.Parameter = append(info.DriverOptions.Parameter, &mesos.Parameter{Key: &key, Value: &value})
	}
	for _, name := range values.SortedKeys(options) {
		if key, ours := strings.CutPrefix(name, "dvdi/"); ours && key != "driver" {
			add(key, options[name].GetStringValue())
		}
	}
	if external.Size != nil {
		add("size", strconv.FormatInt(external.GetSize(), 10))
	}
	return info
}

func csiVolume(definition *pb.App, external *pb.ExternalVolume) *mesos.Volume_Source_CSIVolume {
	options := external.GetOptions().GetFields()
	capability := options["capability"].GetStructValue().GetFields()
	info := &mesos.Volume_Source_CSIVolume_StaticProvisioning{
		VolumeId: external.Name, VolumeContext: map[string]string{},
		VolumeCapability:   &mesos.Volume_Source_CSIVolume_VolumeCapability{},
		NodeStageSecrets:   secretsOf(definition, options["nodeStageSecret"]),
		NodePublishSecrets: secretsOf(definition, options["nodePublishSecret"]),
	}
	for name, value := range options["volumeContext"].GetStructValue().GetFields() { // any order: the result is a map
		info.VolumeContext[name] = value.GetStringValue()
	}
	if capability["accessType"].GetStringValue() == "block" {
		info.VolumeCapability.AccessType = &mesos.Volume_Source_CSIVolume_VolumeCapability_Block{
			Block: &mesos.Volume_Source_CSIVolume_VolumeCapability_BlockVolume{},
		}
	} else {
		mounted := &mesos.Volume_Source_CSIVolume_VolumeCapability_MountVolume{MountFlags: values.TextsOf(capability["mountFlags"].GetListValue())}
		if kind := capability["fsType"].GetStringValue(); kind != "" {
			mounted.FsType = &kind
		}
		info.VolumeCapability.AccessType = &mesos.Volume_Source_CSIVolume_VolumeCapability_Mount{Mount: mounted}
	}
	if mode, known := mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_Mode_value[capability["accessMode"].GetStringValue()]; known {
		info.VolumeCapability.AccessMode = &mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode{
			Mode: mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_Mode(mode).Enum(),
		}
	}
	return &mesos.Volume_Source_CSIVolume{PluginName: new(options["pluginName"].GetStringValue()), StaticProvisioning: info}
}

func secretsOf(def *pb.App, names *structpb.Value) map[string]*mesos.Secret {
	all := map[string]*mesos.Secret{}
	for key, name := range names.GetStructValue().GetFields() { // any order: the result is a map
		all[key] = definition.Secret(def, name.GetStringValue())
	}
	return all
}
