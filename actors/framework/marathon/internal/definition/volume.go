package definition

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// Resident reports whether each instance of an app has its own persistent volumes, which have no names.
func Resident(a *pb.App) bool { return slices.ContainsFunc(a.GetContainer().GetVolumes(), IsUnnamed) }

// IsUnnamed reports whether a volume is persistent, and belongs to one instance.
func IsUnnamed(volume *pb.Volume) bool {
	return volume.Persistent != nil && volume.Persistent.Name == nil
}

// IsNamed reports whether a volume exists independently of its apps; see package storage.
func IsNamed(volume *pb.Volume) bool {
	return volume.Persistent != nil && volume.Persistent.Name != nil
}

// hasExternalVolumes reports whether an app has volumes provided by a driver or a plugin, or an unshared file system.
func hasExternalVolumes(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return v.External != nil && (!IsFileSystem(v) || IsExclusive(v)) })
}

// Exclusive reports whether an app has an external or named volume that only one of its tasks at a time can use.
func Exclusive(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return IsExclusive(v) || IsUnshared(v) })
}

// IsUnshared reports whether a volume has a name, and only one instance of its app may use it.
func IsUnshared(volume *pb.Volume) bool { return IsNamed(volume) && !volume.Persistent.GetShared() }

// IsExclusive reports whether a volume is external, and supports only one task.
func IsExclusive(volume *pb.Volume) bool {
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
	DiskRoot  = "root"
	DiskPath  = "path"
	DiskMount = "mount"
)

// diskOf returns the default disk type of a volume. A profile implies a separate disk.
func diskOf(volume *pb.PersistentVolume) string {
	if volume.GetProfileName() != "" {
		return DiskMount
	}
	return DiskRoot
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
			values.OrDefault(&volume.Mode, "RW")
		}
		if volume.Persistent != nil {
			values.OrDefault(&volume.Persistent.Type, diskOf(volume.Persistent))
			if path.IsAbs(volume.GetContainerPath()) {
				values.OrDefault(&volume.Persistent.NoCopy, false) // The upgrade gate recognizes such volumes by this field.
			}
		}
	}
	if !Resident(a) {
		a.Residency = nil
		return
	}
	if a.Residency == nil {
		a.Residency = &pb.Residency{}
	}
	values.OrDefault(&a.Residency.RelaunchEscalationTimeoutSeconds, 3600)
	values.OrDefault(&a.Residency.TaskLostBehavior, "WAIT_FOREVER")
}

// PersistentVolumes returns the volumes that each instance of an app has for itself.
func PersistentVolumes(a *pb.App) []*pb.Volume {
	return slices.DeleteFunc(slices.Clone(a.GetContainer().GetVolumes()), func(v *pb.Volume) bool { return !IsUnnamed(v) })
}

// VolumeNames returns the absolute names of an app's named volumes, including those of all its members.
func VolumeNames(a *pb.App) (names []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if IsNamed(volume) {
			names = append(names, NamesOfVolume(a, volume)...)
		}
	}
	return names
}

// NamesOfVolume returns the absolute name of a named volume in a definition, or one for each member.
func NamesOfVolume(a *pb.App, volume *pb.Volume) []string {
	return appid.Volumes(a.GetId(), volume.Persistent.GetName(), a.GetMembers())
}

// ContentOf returns the initial content of a persistent volume.
func ContentOf(volume *pb.Volume) namedvolume.Content {
	if volume.Persistent.GetNoCopy() {
		return namedvolume.Empty
	}
	return namedvolume.FromImage
}

// defaultVolumeRole is the role of volumes if apps have the role *, for which nothing can be reserved.
const defaultVolumeRole = "troupe"

// VolumeRole returns the role for which the volumes of an app with this role are reserved.
func VolumeRole(role string) string {
	if role == resources.AnyRole {
		return defaultVolumeRole
	}
	return role
}

// IsFileSystem reports whether a volume is a file system that the agent mounts. Several apps can use it. Unless it is
// shared, only one instance of each does.
func IsFileSystem(volume *pb.Volume) bool {
	return volume.GetExternal().GetProvider() == namedvolume.Provider
}

// FileSystemOf returns the options of a volume for which IsFileSystem is true.
func FileSystemOf(definition *pb.App, external *pb.ExternalVolume) namedvolume.FileSystem {
	options := external.GetOptions().GetFields()
	f := namedvolume.FileSystem{
		Name: external.GetName(), Type: options["type"].GetStringValue(), Device: options["device"].GetStringValue(),
		Options: options["o"].GetStringValue(), Subpath: options["subpath"].GetStringValue(), NoCopy: options["noCopy"].GetBoolValue(),
	}
	if name := options["passwordSecret"]; name != nil {
		f.Password = Secret(definition, name.GetStringValue())
	}
	return f
}

// WritesHostPath reports whether an app can write to data in a folder of its host.
func WritesHostPath(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(v *pb.Volume) bool {
		return path.IsAbs(namedvolume.WrittenHostPath(v.GetHostPath(), v.GetMode()))
	})
}
