package marathon

import (
	"cmp"
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file compares a new app with its predecessors, whose data it may need. Renaming an app, or deleting it before a change, must
// not hide the warnings that an update would get.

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
func (m *Marathon) mountsWithData(a *pb.App) []appdata.Mount {
	return slices.DeleteFunc(appdata.Mounts(a), func(mount appdata.Mount) bool {
		return !m.volumes.Current(mount.Name).GetUsed() || !m.sees(mount.Name)
	})
}

// predecessorOn returns the app from which a new one takes over a volume; nil if there is none. That app is deleted, or is removed first.
func (m *Marathon) predecessorOn(mount appdata.Mount, c change, all []change) *pb.App {
	candidates := []*pb.App{m.deletedDefinition(c.id)}
	for _, id := range c.predecessors() {
		if m.sees(id) {
			candidates = append(candidates, m.apps.Get(id).definition())
		}
	}
	candidates = append(candidates, m.deletedDefinition(m.volumes.Current(mount.Name).GetSeen().GetWriter()))
	var possible *pb.App
	for _, former := range candidates {
		before, wrote := appdata.MountOf(former, mount.Name)
		hasItsPath := func(other change) bool { return hasMount(appdata.Mounts(other.after), before) }
		switch {
		case !wrote:
		case former.GetId() == c.id, hasItsPath(c) && appdata.Command(former).Program().Name == appdata.Command(c.after).Program().Name:
			return former
		case hasItsPath(c), !slices.ContainsFunc(all, hasItsPath):
			possible = cmp.Or(possible, former)
		}
	}
	return possible
}

// recreationEffects compares a new app with its predecessors, and returns the first one; nil if it has none.
func (m *Marathon) recreationEffects(c change, all []change) (effects volumeWarnings, former *pb.App) {
	if c.before != nil || c.after == nil {
		return nil, nil
	}
	var written []string
	for _, g := range m.volumes.WrittenBy(c.id) {
		written = append(written, g.Name)
	}
	former = m.deletedDefinition(c.id)
	for _, mount := range m.mountsWithData(former) { // A record names only the last writer, and none after a restore.
		if writer := m.volumes.Current(mount.Name).GetSeen().GetWriter(); m.apps.Get(writer) == nil && !slices.Contains(written, mount.Name) {
			written = append(written, mount.Name)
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
		owner := m.predecessorOn(after, c, all)
		former = cmp.Or(former, owner)
		switch before, wrote := appdata.MountOf(owner, after.Name); {
		case !wrote:
		case !hasMount(mounts, before):
			effects.add(after.Name, "gets the data of the volume %s at %s, but %s had it at %s", after.Name, after.Path, owner.GetId(), before.Path)
		case after.Shared && !before.Shared:
			effects.add(after.Name, sharingWarning, after.Name)
		}
	}
	if len(appdata.Mounts(former)) > 0 && len(m.mountsWithData(former)) == 0 { // Its volumes were deleted too, so only paths of the host remain.
		return append(effects, slices.DeleteFunc(hostPathEffects(former, c.after, ""), func(e *pb.VolumeEffect) bool { return !path.IsAbs(e.Name) })...), nil
	}
	return slices.Concat(effects, hostPathEffects(former, c.after, ""), hidingEffects(former, c.after), m.variableEffects(former, c.after)), former
}

// renameEffects warns if a new app has no data at the path where a deleted app of its group, with the same program, had its own.
// Both the app and the volume may have been renamed.
func (m *Marathon) renameEffects(created *pb.App) (effects volumeWarnings) {
	for g := range m.volumes.All {
		former := m.deletedDefinition(g.Seen.GetWriter())
		if former == nil || g.State != pb.VolumeRecord_CURRENT || appid.Parent(former.GetId()) != appid.Parent(created.GetId()) || !m.sees(g.Name) {
			continue
		}
		left, wrote := appdata.MountOf(former, g.Name)
		replaces := func(mount appdata.Mount) bool { return mount.Path == left.Path }
		if wrote && appdata.Command(former).Program() == appdata.Command(created).Program() && !slices.Contains(volumeNames(created), g.Name) && !slices.ContainsFunc(m.mountsWithData(created), replaces) {
			effects.add(g.Name, "starts without the data of the deleted app %s, which stays in the volume %s; to continue with it, mount that volume at %s, "+
				"or first copy it with `troupe volume backup` and `troupe volume restore`", former.GetId(), g.Name, left.Path)
		}
	}
	return effects
}

// extendsDeleted reports whether a new app adds a volume to those of a deleted one with its ID, which still have data.
func (m *Marathon) extendsDeleted(id, volume string) bool {
	former := m.deletedDefinition(id)
	return len(m.mountsWithData(former)) > 0 && !slices.Contains(volumeNames(former), volume)
}
