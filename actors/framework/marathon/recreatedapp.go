package marathon

import (
	"path"
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file compares a new app with the deleted ones whose data it may need. Deleting an app before a change must not hide the
// warnings that an update would get.

// deletedDefinition returns the last definition of a deleted app, preferably one that has worked. It returns nil if the app
// exists, is unknown, or is hidden from the sender.
func (m *Marathon) deletedDefinition(id string) (last *pb.App) {
	record := m.past.Get(id)
	if a := m.apps.Get(id); a != nil && a.definition() == nil {
		record = a.record
	}
	if record == nil || !m.sees(id) {
		return nil
	}
	for _, definition := range slices.Backward(record.Versions) {
		switch version := definition.GetVersion(); {
		case absent(definition):
		case !slices.Contains(record.Failed, version) && !slices.Contains(record.Untried, version):
			return definition
		case last == nil:
			last = definition
		}
	}
	return last
}

// mountsWithData returns the writable mounts of the volumes that have data, and that the sender may see.
func (m *Marathon) mountsWithData(a *pb.App) []writableMount {
	return slices.DeleteFunc(writableMounts(a), func(mount writableMount) bool {
		return !m.volumes.Current(mount.name).GetUsed() || !m.sees(mount.name)
	})
}

// recreationEffects warns if a new app lacks the data of a deleted one, or gets it at another path.
func (m *Marathon) recreationEffects(c change) (effects volumeWarnings) {
	if c.before != nil || c.after == nil {
		return nil
	}
	var written []string
	for _, g := range m.volumes.WrittenBy(c.id) {
		written = append(written, g.Name)
	}
	former := m.deletedDefinition(c.id)
	for _, mount := range m.mountsWithData(former) { // A record names only the last writer, and none after a restore.
		if writer := m.volumes.Current(mount.name).GetSeen().GetWriter(); m.apps.Get(writer) == nil && !slices.Contains(written, mount.name) {
			written = append(written, mount.name)
		}
	}
	for _, name := range written {
		if !slices.Contains(volumeNames(c.after), name) && m.sees(name) {
			effects.add(name, "doesn't get the volume %s, which has the data of a deleted app with its ID", name)
		}
	}
	if former == nil {
		effects = append(effects, m.renameEffects(c.after)...)
	}
	mounts := m.mountsWithData(c.after)
	for _, after := range mounts {
		owner := former
		if _, wrote := writableMountOf(former, after.name); !wrote { // It may have been renamed.
			owner = m.deletedDefinition(m.volumes.Current(after.name).GetSeen().GetWriter())
			if !sameRepository(owner, c.after) {
				continue
			}
		}
		switch before, wrote := writableMountOf(owner, after.name); {
		case !wrote:
		case !hasMount(mounts, before):
			effects.add(after.name, "gets the data of the volume %s at %s, but the deleted app %s had it at %s", after.name, after.path, owner.GetId(), before.path)
		case after.shared && !before.shared:
			effects.add(after.name, sharingWarning, after.name)
		}
	}
	if len(writableMounts(former)) > 0 && len(m.mountsWithData(former)) == 0 { // Its volumes were deleted too, so only paths of the host remain.
		return append(effects, slices.DeleteFunc(hostPathEffects(former, c.after, ""), func(e *pb.VolumeEffect) bool { return !path.IsAbs(e.Name) })...)
	}
	return slices.Concat(effects, hostPathEffects(former, c.after, ""), hidingEffects(former, c.after), m.variableEffects(former, c.after))
}

// renameEffects warns if a new app gets a new volume at the path where a deleted app of its group, with the same program, had its
// data. Both the app and the volume may have been renamed.
func (m *Marathon) renameEffects(created *pb.App) (effects volumeWarnings) {
	for _, mount := range writableMounts(created) {
		if m.volumes.Current(mount.name).GetUsed() {
			continue
		}
		for g := range m.volumes.All {
			former := m.deletedDefinition(g.Seen.GetWriter())
			left, wrote := writableMountOf(former, g.Name)
			if !wrote || g.State != pb.VolumeRecord_CURRENT || left.path != mount.path || slices.Contains(volumeNames(created), g.Name) {
				continue
			}
			if appid.Parent(former.GetId()) == appid.Parent(created.GetId()) && programOf(former) == programOf(created) && m.sees(g.Name) {
				effects.add(g.Name, "starts without the data of the deleted app %s, which stays in the volume %s; to continue with it, first copy it to %s "+
					"with `troupe volume backup` and `troupe volume restore`", former.GetId(), g.Name, mount.name)
			}
		}
	}
	return effects
}

// extendsDeleted reports whether a new app adds a volume to those of a deleted one with its ID, which still have data.
func (m *Marathon) extendsDeleted(id, volume string) bool {
	former := m.deletedDefinition(id)
	return len(m.mountsWithData(former)) > 0 && !slices.Contains(volumeNames(former), volume)
}
