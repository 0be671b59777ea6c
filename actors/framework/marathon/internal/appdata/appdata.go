// Package appdata finds in the definition of an app where it writes its data, and with which program. All functions accept nil.
package appdata

import (
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// Mount is a named volume to which an app can write.
type Mount struct {
	Name, Path string
	Shared     bool
	Index      int // in the volumes of the definition
}

// Mounts returns the named volumes to which an app or one of its members can write.
func Mounts(a *pb.App) (mounts []Mount) {
	for i, volume := range a.GetContainer().GetVolumes() {
		if disk := volume.Persistent; disk != nil && disk.Name != nil && volume.GetMode() != "RO" {
			for _, name := range appid.Volumes(a.GetId(), *disk.Name, a.GetMembers()) {
				mounts = append(mounts, Mount{name, path.Clean(volume.GetContainerPath()), disk.GetShared(), i})
			}
		}
	}
	return mounts
}

// MountOf returns the first mount with which an app can write to a volume.
func MountOf(a *pb.App, name string) (mount Mount, found bool) {
	mounts := Mounts(a)
	if i := slices.IndexFunc(mounts, func(m Mount) bool { return m.Name == name }); i >= 0 {
		return mounts[i], true
	}
	return mount, false
}

// HostPaths returns the absolute paths of the host with data to which an app can write, sorted and each of them once.
func HostPaths(a *pb.App) (paths []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if source := namedvolume.WrittenHostPath(volume.GetHostPath(), volume.GetMode()); path.IsAbs(source) {
			paths = append(paths, source)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Command returns what the container of an app runs.
func Command(a *pb.App) volumes.Command {
	docker := a.GetContainer().GetDocker()
	command := volumes.Command{Image: docker.GetImage(), Shell: a.GetCmd(), Args: a.GetArgs()}
	for _, parameter := range docker.GetParameters() {
		if parameter.GetKey() == "entrypoint" {
			command.Entrypoint = parameter.GetValue()
		}
	}
	return command
}
