package marathon

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// stateful reports whether an app has persistent volumes, with or without a name. Its instances can't move.
func stateful(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return v.Persistent != nil })
}

// resident reports whether each instance of an app has its own persistent volumes; see reservation.go.
func resident(a *pb.App) bool { return slices.ContainsFunc(a.GetContainer().GetVolumes(), isUnnamed) }

func isUnnamed(volume *pb.Volume) bool {
	return volume.Persistent != nil && volume.Persistent.Name == nil
}

// isNamed reports whether a volume exists independently of its apps; see namedvolume.go.
func isNamed(volume *pb.Volume) bool {
	return volume.Persistent != nil && volume.Persistent.Name != nil
}

// hasExternalVolumes reports whether an app has volumes provided by a driver or a plugin, or an unshared file system.
func hasExternalVolumes(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return v.External != nil && (!isFileSystem(v) || isExclusive(v)) })
}

// exclusive reports whether an app has an external or named volume that only one of its tasks at a time can use.
func exclusive(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return isExclusive(v) || isUnshared(v) })
}

func isUnshared(volume *pb.Volume) bool { return isNamed(volume) && !volume.Persistent.GetShared() }

func isExclusive(volume *pb.Volume) bool {
	if volume.GetExternal().GetProvider() != "csi" {
		return volume.External != nil && !volume.External.GetShared()
	}
	switch mode := accessMode(volume); {
	case strings.HasPrefix(mode, "SINGLE_NODE"):
		return true
	case mode == "MULTI_NODE_SINGLE_WRITER":
		return volume.GetMode() != "RO"
	}
	return false
}

// accessMode returns the access mode of a CSI volume.
func accessMode(volume *pb.Volume) string {
	capability := volume.GetExternal().GetOptions().GetFields()["capability"]
	return strings.ToUpper(capability.GetStructValue().GetFields()["accessMode"].GetStringValue())
}

// Disk types for persistent volumes.
const (
	diskRoot  = "root"
	diskPath  = "path"
	diskMount = "mount"
)

// diskOf returns the default disk type of a volume. A profile implies a separate disk.
func diskOf(volume *pb.PersistentVolume) string {
	if volume.GetProfileName() != "" {
		return diskMount
	}
	return diskRoot
}

// keepDisks keeps the disk type of existing volumes, unless clients specify another one: changed defaults must not move
// data.
func keepDisks(before, after *pb.App) {
	for _, volume := range after.GetContainer().GetVolumes() {
		for _, there := range before.GetContainer().GetVolumes() {
			if volume.Persistent != nil && volume.Persistent.Type == nil && there.Persistent != nil && there.GetContainerPath() == volume.GetContainerPath() {
				volume.Persistent.Type = there.Persistent.Type
			}
		}
	}
}

func completeVolumes(a *pb.App) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if !appFile(volume).IsFile() {
			orDefault(&volume.Mode, "RW")
		}
		if volume.Persistent != nil {
			orDefault(&volume.Persistent.Type, diskOf(volume.Persistent))
			if path.IsAbs(volume.GetContainerPath()) {
				orDefault(&volume.Persistent.NoCopy, false) // The upgrade gate recognizes such volumes by this field.
			}
		}
	}
	if !resident(a) {
		a.Residency = nil
		return
	}
	if a.Residency == nil {
		a.Residency = &pb.Residency{}
	}
	orDefault(&a.Residency.RelaunchEscalationTimeoutSeconds, 3600)
	orDefault(&a.Residency.TaskLostBehavior, "WAIT_FOREVER")
}

// checkVolumes rejects changes that the reservations of instances with their own volumes can't follow. The CPUs and
// memory of an app are adjusted at the next launch.
func checkVolumes(p *problems, c change) {
	if c.before == nil || !resident(c.before) {
		return
	}
	reserved := func(a *pb.App) *pb.App {
		kept := &pb.App{
			Disk: a.Disk, Gpus: a.Gpus, ExecutorResources: a.ExecutorResources, Container: &pb.Container{Volumes: persistentVolumes(a)},
		}
		if isPod(a) { // Its resources are offered in parts, so a missing part can't be told from a change.
			kept.Cpus, kept.Mem, kept.ExecutorResources = a.Cpus, a.Mem, a.Pod.ExecutorResources
		}
		return kept
	}
	switch {
	case proto.Equal(reserved(c.before), reserved(c.after)):
	case isPod(c.after):
		p.add("/", "cpus, mem, disk, gpus and persistent volumes are reserved and can't be changed; create a new app instead")
	default:
		p.add("/", "disk, gpus and persistent volumes without a name are reserved and can't be changed; create a new app instead, or delete this one "+
			"first, which also deletes these volumes")
	}
}

// mount returns a volume that exists independently of the task or that the agent creates for it.
func mount(definition *pb.App, volume *pb.Volume) *mesos.Volume {
	info := &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: volume.ContainerPath, HostPath: volume.HostPath}
	if volume.GetMode() == "RO" {
		info.Mode = mesos.Volume_RO.Enum()
	}
	switch external := volume.GetExternal(); {
	case volume.Content != nil:
		info.Mode, info.Source = mesos.Volume_RO.Enum(), secrets.Content(volume.GetContent())
	case volume.Secret != nil:
		info.Mode = mesos.Volume_RO.Enum()
		info.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: secret(definition, volume.GetSecret())}
	case isFileSystem(volume):
		info.Source = fileSystemOf(definition, external).Source()
	case external.GetProvider() == "csi":
		info.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_CSI_VOLUME.Enum(), CsiVolume: csiVolume(definition, external)}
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
	for _, name := range sortedKeys(options) {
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
		mounted := &mesos.Volume_Source_CSIVolume_VolumeCapability_MountVolume{MountFlags: textsOf(capability["mountFlags"].GetListValue())}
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

func secretsOf(definition *pb.App, names *structpb.Value) map[string]*mesos.Secret {
	all := map[string]*mesos.Secret{}
	for key, name := range names.GetStructValue().GetFields() { // any order: the result is a map
		all[key] = secret(definition, name.GetStringValue())
	}
	return all
}
