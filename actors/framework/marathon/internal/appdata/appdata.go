// Package appdata reads from an app's definition where the app writes its data, and which program it runs. All functions accept nil.
package appdata

import (
	"fmt"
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
	// SingleWriter means that no other task may write to the volume. It is always set for members.
	SingleWriter bool
	Index        int // in the volumes of the definition
}

// Field returns the path of the volume's name in the definition, for errors.
func (m Mount) Field() string { return fmt.Sprintf("/container/volumes(%d)/persistent/name", m.Index) }

// Mounts returns the named volumes to which an app or one of its members can write.
func Mounts(a *pb.App) (mounts []Mount) {
	for i, volume := range a.GetContainer().GetVolumes() {
		if disk := volume.Persistent; disk != nil && disk.Name != nil && volume.GetMode() != "RO" {
			for _, name := range appid.Volumes(a.GetId(), *disk.Name, a.GetMembers()) {
				mounts = append(mounts, Mount{name, path.Clean(volume.GetContainerPath()), disk.GetShared(), IsSingleWriter(a, volume), i})
			}
		}
	}
	return mounts
}

// IsSingleWriter reports whether an app declares that no other task may write to one of its volumes.
func IsSingleWriter(a *pb.App, volume *pb.Volume) bool {
	return volume.GetPersistent().GetSingleWriter() || a.GetMembers() > 0 && volume.GetMode() != "RO"
}

// MountOf returns the first mount with which an app can write to a volume.
func MountOf(a *pb.App, name string) (mount Mount, found bool) {
	mounts := Mounts(a)
	if i := slices.IndexFunc(mounts, func(m Mount) bool { return m.Name == name }); i >= 0 {
		return mounts[i], true
	}
	return mount, false
}

// HostPaths returns the absolute host paths to which an app can write data, sorted and without duplicates.
func HostPaths(a *pb.App) (paths []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if source := namedvolume.WrittenHostPath(volume.GetHostPath(), volume.GetMode()); path.IsAbs(source) {
			paths = append(paths, source)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Writes reports whether an app can write to files that outlive its tasks.
func Writes(a *pb.App) bool {
	return HostPaths(a) != nil || slices.ContainsFunc(a.GetContainer().GetVolumes(), func(volume *pb.Volume) bool {
		return (volume.Persistent != nil || volume.External != nil) && volume.GetMode() != "RO"
	})
}

// Command returns what the container of an app runs.
func Command(a *pb.App) volumes.Command {
	return volumes.Command{Image: a.GetContainer().GetDocker().GetImage(), Entrypoint: Parameter(a, "entrypoint"), Shell: a.GetCmd(), Args: a.GetArgs()}
}

// Parameter returns the last value of a Docker parameter; empty if the app doesn't set it.
func Parameter(a *pb.App, key string) (value string) {
	for _, parameter := range a.GetContainer().GetDocker().GetParameters() {
		if parameter.GetKey() == key {
			value = parameter.GetValue()
		}
	}
	return value
}

// Consequence returns an effect of an app's change that a request must accept. The text is a sentence without its subject, the app.
func Consequence(kind, subject, format string, args ...any) *pb.VolumeEffect {
	return &pb.VolumeEffect{Kind: kind, Name: subject, Warning: true, Text: fmt.Sprintf(format, args...)}
}
