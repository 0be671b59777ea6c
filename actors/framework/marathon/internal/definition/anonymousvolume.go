package definition

import (
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// An anonymous volume keeps a folder of an app while it has at most one instance. It is a named volume that Marathon adds to
// the definition and removes from it, so it never prevents scaling. Its data stays meanwhile.
//
// The app's strategies don't change with these volumes, because they apply again when it has several instances. Until then,
// updates stop the instance first, and an unreachable one is not replaced.

// AnonymousPaths returns the folders that get anonymous volumes.
func AnonymousPaths(a *pb.App) []string {
	return strings.FieldsFunc(a.GetLabels()[pb.AnonymousVolumesLabel], func(r rune) bool { return r == ':' })
}

// IsAnonymous reports whether Marathon has added a volume of an app.
func IsAnonymous(a *pb.App, volume *pb.Volume) bool {
	return IsUnshared(volume) && a.GetLabels()[pb.AnonymousVolumesLabel] != "" && volume.Persistent.GetName() == namedvolume.AnonymousName(a.GetId(), volume.GetContainerPath())
}

func hasAnonymousVolumes(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(volume *pb.Volume) bool { return IsAnonymous(a, volume) })
}

// withoutAnonymousVolumes returns the part of a definition that its client has chosen.
func withoutAnonymousVolumes(a *pb.App) *pb.App {
	if hasAnonymousVolumes(a) {
		a = proto.CloneOf(a)
		a.Container.Volumes = slices.DeleteFunc(a.Container.Volumes, func(volume *pb.Volume) bool { return IsAnonymous(a, volume) })
	}
	return a
}

// AdjustAnonymousVolumes gives a new definition the anonymous volumes that its number of instances allows.
func AdjustAnonymousVolumes(a *pb.App) {
	if a.GetContainer() == nil || IsPod(a) {
		return
	}
	before := len(a.Container.Volumes)
	if a.GetInstances() > 1 || a.IsComputed() || Resident(a) || HasMembers(a) || a.GetUpgradeStrategy().GetCanary() != nil {
		if hasAnonymousVolumes(a) {
			a.Container = withoutAnonymousVolumes(a).Container
		}
	} else {
		for _, at := range AnonymousPaths(a) {
			if !MountsAt(a, at) {
				a.Container.Volumes = append(a.Container.Volumes, &pb.Volume{ContainerPath: &at, Persistent: &pb.PersistentVolume{Name: new(namedvolume.AnonymousName(a.GetId(), at))}})
			}
		}
	}
	if len(a.Container.Volumes) != before {
		a.Version, a.VersionInfo = nil, nil // It is no longer a copy of a stored definition.
		completeVolumes(a)
	}
}

// MountsAt reports whether an app has any volume at a clean path.
func MountsAt(a *pb.App, at string) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(volume *pb.Volume) bool { return path.Clean(volume.GetContainerPath()) == at })
}
