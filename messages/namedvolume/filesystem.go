package namedvolume

import (
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Plugin is the CSI plugin of file systems. The agent implements it itself.
const Plugin = "troupe.mount"

// Provider is the provider of Marathon's external volumes that are file systems.
const Provider = "mount"

// FileSystem is a volume that the agent mounts for a container, like Docker's driver `local` with options. It is
// described as a CSI volume, because these can refer to secrets.
type FileSystem struct {
	// Name identifies the volume in messages.
	Name string
	// Type, Device and Options are the arguments of mount(8).
	Type, Device, Options string
	// Password is the option `password`; it can be nil.
	Password *mesos.Secret
	// Subpath is the directory of the file system that the container sees; empty: its root.
	Subpath string
	// NoCopy keeps an empty file system from being filled with the files of the image.
	NoCopy bool
}

// Source returns the source of a container's volume.
func (f FileSystem) Source() *mesos.Volume_Source {
	volume := &mesos.Volume_Source_CSIVolume_StaticProvisioning{
		VolumeId:      &f.Name,
		VolumeContext: map[string]string{"device": f.Device, "o": f.Options, "subpath": f.Subpath},
		VolumeCapability: &mesos.Volume_Source_CSIVolume_VolumeCapability{
			AccessType: &mesos.Volume_Source_CSIVolume_VolumeCapability_Mount{Mount: &mesos.Volume_Source_CSIVolume_VolumeCapability_MountVolume{FsType: &f.Type}},
			AccessMode: &mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode{
				Mode: mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER.Enum(),
			},
		},
	}
	if f.NoCopy {
		volume.VolumeContext["noCopy"] = "true"
	}
	if f.Password != nil {
		volume.NodePublishSecrets = map[string]*mesos.Secret{"password": f.Password}
	}
	return &mesos.Volume_Source{
		Type: mesos.Volume_Source_CSI_VOLUME.Enum(), CsiVolume: &mesos.Volume_Source_CSIVolume{PluginName: new(Plugin), StaticProvisioning: volume},
	}
}

// FileSystemOf returns the file system that a container's volume describes, and whether it is one.
func FileSystemOf(volume *mesos.Volume) (FileSystem, bool) {
	if volume.GetSource().GetCsiVolume().GetPluginName() != Plugin {
		return FileSystem{}, false
	}
	source := volume.Source.CsiVolume.GetStaticProvisioning()
	context := source.GetVolumeContext()
	return FileSystem{
		Name: source.GetVolumeId(), Type: source.GetVolumeCapability().GetMount().GetFsType(), Device: context["device"], Options: context["o"],
		Password: source.GetNodePublishSecrets()["password"], Subpath: context["subpath"], NoCopy: context["noCopy"] == "true",
	}, true
}

// IsBuiltIn reports whether the agent provides a volume itself, without a driver or a plugin.
func IsBuiltIn(volume *mesos.Volume) bool {
	_, isPersistent := MountOf(volume)
	_, isFileSystem := FileSystemOf(volume)
	return isPersistent || isFileSystem
}

// CutPassword separates the password from the other options of a mount. In a password, two commas stand for one.
func CutPassword(options string) (others, password string) {
	var kept []string
	for rest := options; rest != ""; {
		var option string
		option, rest, _ = strings.Cut(rest, ",")
		name, value, _ := strings.Cut(option, "=")
		if name != "password" && name != "pass" || value == "" {
			kept = append(kept, option)
			continue
		}
		for password = value; strings.HasPrefix(rest, ","); password += "," + value {
			value, rest, _ = strings.Cut(rest[1:], ",")
		}
	}
	return strings.Join(kept, ","), password
}

// PasswordOption returns the option for a resolved Password; empty if there is none.
func (f FileSystem) PasswordOption() string {
	if f.Password == nil {
		return ""
	}
	return "password=" + strings.ReplaceAll(strings.TrimRight(string(f.Password.GetValue().GetData()), "\r\n"), ",", ",,")
}

// AllOptions returns Options with the resolved Password.
func (f FileSystem) AllOptions() string {
	if f.Options == "" || f.Password == nil {
		return f.Options + f.PasswordOption()
	}
	return f.Options + "," + f.PasswordOption()
}
