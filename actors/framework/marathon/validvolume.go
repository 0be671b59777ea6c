package marathon

import (
	"fmt"
	"path"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
)

func validatePersistent(p *problems, at string, a *pb.App, volume *pb.Volume) {
	disk := volume.GetPersistent()
	switch to := volume.GetContainerPath(); {
	case path.IsAbs(to) && path.Clean(to) == "/":
		p.add(at+"/containerPath", "a volume can't replace the container's root directory")
	case path.IsAbs(to):
	case strings.Contains(to, "/") || to == ".":
		p.add(at+"/containerPath", "expected an absolute path, or a name without '/' in the sandbox, not '%s'", to)
	}
	validateDisk(p, at+"/persistent", disk)
	if disk.GetBackup() != nil {
		validateBackup(p, at+"/persistent/backup", disk.Backup)
	}
	if !isNamed(volume) {
		if disk.GetBackup() != nil {
			p.add(at+"/persistent/backup", "requires a name: only named volumes have snapshots")
		}
		if volume.GetMode() == "RO" {
			p.add(at+"/mode", "expected RW: persistent volumes are always writable")
		}
		if disk.Shared != nil {
			p.add(at+"/persistent/shared", "requires a name: without one, each instance has its own volume")
		}
		if disk.GetSingleWriter() {
			p.add(at+"/persistent/singleWriter", "requires a name: without one, only the instance writes to its volume")
		}
		return
	}
	name := appid.Volume(a.GetId(), disk.GetName())
	if disk.GetName() == "" {
		p.add(at+"/persistent/name", "must not be empty")
	} else if err := namedvolume.CheckName(name); err != nil {
		p.add(at+"/persistent/name", "%v", err)
	}
	if disk.GetSize() > maxVolumeSize {
		p.add(at+"/persistent/size", "expected at most %d megabytes, not %d", maxVolumeSize, disk.GetSize())
	}
	if disk.GetSingleWriter() && (disk.GetShared() || volume.GetMode() == "RO") {
		p.add(at+"/persistent/singleWriter", "can't be used with 'shared: true' or the mode RO; set it in the one app that writes to the volume")
	}
	if a.GetInstances() > 1 && !disk.GetShared() && a.Members == nil {
		p.add("/instances", "expected at most 1, or 'shared: true' if several instances can use the volume %s at the same time", name)
	}
	if resident(a) {
		p.add(at+"/persistent/name", "an app can't have persistent volumes both with and without a name")
	}
}

func validatePodDisk(p *problems, at string, disk *pb.PersistentVolume) {
	if disk.Name != nil || disk.Shared != nil || disk.NoCopy != nil || disk.SingleWriter != nil {
		p.add(at, "pods don't support name, shared, singleWriter and noCopy; use an app")
	}
	if disk.Backup != nil {
		p.add(at+"/backup", "pods have no snapshots; use an app with a named volume")
	}
}

// checkNamedVolumes rejects the volumes that a change adds to an app if they can't be used as the definition says.
// after is one of the taskDefinitions of the change.
func (m *Marathon) checkNamedVolumes(p *problems, c change, after *pb.App) {
	had, names := volumeNames(c.before), volumeNames(after)
	for n, volume := range after.GetContainer().GetVolumes() {
		if !isNamed(volume) {
			continue
		}
		at, name := fmt.Sprintf("/container/volumes(%d)/persistent", n), appid.Volume(c.id, volume.Persistent.GetName())
		if m.rights().Level(appid.Parent(name)) < rights.Viewer { // The message would reveal the volume's host.
			continue
		}
		g := m.volumes.Current(name)
		if g.GetAgentId() == "" || slices.Contains(had, name) {
			continue
		}
		for _, otherName := range names {
			if other := m.volumes.Current(otherName); other.GetAgentId() != "" && other.AgentId != g.AgentId {
				p.add(at+"/name", "volume %s is on %s, and volume %s on %s; all volumes of an app must be on one host", name, g.Host, other.Name, other.Host)
				break
			}
		}
	}
}
