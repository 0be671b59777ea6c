package marathon

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// An anonymous volume keeps a folder of an app while it has at most one instance. It is a named volume that Marathon adds to
// the definition and removes from it, so it never prevents scaling. Its data stays meanwhile.
//
// The app's strategies don't change with these volumes, because they apply again when it has several instances. Until then,
// updates stop the instance first, and an unreachable one is not replaced.

func anonymousPaths(a *pb.App) []string {
	return strings.FieldsFunc(a.GetLabels()[pb.AnonymousVolumesLabel], func(r rune) bool { return r == ':' })
}

func isAnonymous(a *pb.App, volume *pb.Volume) bool {
	return isUnshared(volume) && a.GetLabels()[pb.AnonymousVolumesLabel] != "" && volume.Persistent.GetName() == namedvolume.AnonymousName(a.GetId(), volume.GetContainerPath())
}

func hasAnonymousVolumes(a *pb.App) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(volume *pb.Volume) bool { return isAnonymous(a, volume) })
}

// withoutAnonymousVolumes returns the part of a definition that its client has chosen.
func withoutAnonymousVolumes(a *pb.App) *pb.App {
	if hasAnonymousVolumes(a) {
		a = proto.CloneOf(a)
		a.Container.Volumes = slices.DeleteFunc(a.Container.Volumes, func(volume *pb.Volume) bool { return isAnonymous(a, volume) })
	}
	return a
}

// adjustAnonymousVolumes gives a new definition the anonymous volumes that its number of instances allows.
func adjustAnonymousVolumes(a *pb.App) {
	if a.GetContainer() == nil || isPod(a) {
		return
	}
	before := len(a.Container.Volumes)
	if a.GetInstances() > 1 || computed(a) || resident(a) || hasMembers(a) || a.GetUpgradeStrategy().GetCanary() != nil {
		if hasAnonymousVolumes(a) {
			a.Container = withoutAnonymousVolumes(a).Container
		}
	} else {
		for _, at := range anonymousPaths(a) {
			if !mountsAt(a, at) {
				a.Container.Volumes = append(a.Container.Volumes, &pb.Volume{ContainerPath: &at, Persistent: &pb.PersistentVolume{Name: new(namedvolume.AnonymousName(a.GetId(), at))}})
			}
		}
	}
	if len(a.Container.Volumes) != before {
		a.Version, a.VersionInfo = nil, nil // It is no longer a copy of a stored definition.
		completeVolumes(a)
	}
}

// suspensionNote names the app that gets an unused anonymous volume again; empty if there is none.
func (m *Marathon) suspensionNote(name string) string {
	for _, a := range m.apps {
		for _, at := range anonymousPaths(a.definition()) {
			if appid.Volume(a.id(), namedvolume.AnonymousName(a.id(), at)) == name && !mountsAt(a.definition(), at) {
				return fmt.Sprintf("volume %s keeps the files in %s for %s, which uses them again when it has only one instance", name, at, a.id())
			}
		}
	}
	return ""
}

func mountsAt(a *pb.App, at string) bool {
	return slices.ContainsFunc(a.GetContainer().GetVolumes(), func(volume *pb.Volume) bool { return path.Clean(volume.GetContainerPath()) == at })
}

func validateAnonymousVolumes(p *problems, a *pb.App) {
	const label = "/labels/" + pb.AnonymousVolumesLabel
	for _, at := range anonymousPaths(a) {
		if a.GetContainer().GetDocker() == nil {
			p.add(label, "requires a container with an image")
			return
		}
		if !path.IsAbs(at) || at == "/" || at != path.Clean(at) {
			p.add(label, "expected absolute paths that are separated by colons, such as /data:/var/log, not '%s'", at)
		} else if err := namedvolume.CheckName(appid.Volume(a.GetId(), namedvolume.AnonymousName(a.GetId(), at))); err != nil {
			p.add(label, "%v", err)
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
