package storage

import (
	"cmp"
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file compares a new app with its predecessors, whose data it may need. Renaming an app, or deleting it before a change, must
// not hide the warnings that an update would get.

// deletedDefinition returns the last definition of a deleted app, preferably one that has worked. It returns nil if the app
// exists, is unknown, or is hidden from the sender.
func (v View) deletedDefinition(id string) (last *pb.App) {
	record := v.Apps.Past(id)
	if a := v.Apps.Get(id); a.Record != nil && a.definition() == nil {
		record = a.Record
	}
	if record == nil || !v.sees(id) {
		return nil
	}
	for _, def := range slices.Backward(record.Versions) {
		switch version := def.GetVersion(); {
		case definition.Absent(def):
		case !slices.Contains(record.Failed, version) && !slices.Contains(record.Untried, version):
			return def
		case last == nil:
			last = def
		}
	}
	return last
}

// mountsWithData returns the writable mounts of the volumes that have data, and that the sender may see.
func (v View) mountsWithData(a *pb.App) []appdata.Mount {
	return slices.DeleteFunc(appdata.Mounts(a), func(mount appdata.Mount) bool {
		return !v.ledger.Current(mount.Name).GetUsed() || !v.sees(mount.Name)
	})
}

// predecessorOn returns the app from which a new one takes over a volume; nil if there is none. That app is deleted, or is removed first.
func (v View) predecessorOn(mount appdata.Mount, c definition.Change, all []definition.Change) *pb.App {
	candidates := []*pb.App{v.deletedDefinition(c.ID)}
	for _, id := range c.Removed {
		if v.sees(id) {
			candidates = append(candidates, v.Apps.Get(id).definition())
		}
	}
	candidates = append(candidates, v.deletedDefinition(v.ledger.Current(mount.Name).GetSeen().GetWriter()))
	var possible *pb.App
	for _, former := range candidates {
		before, wrote := appdata.MountOf(former, mount.Name)
		hasItsPath := func(other definition.Change) bool { return hasMount(appdata.Mounts(other.After), before) }
		switch {
		case !wrote:
		case former.GetId() == c.ID, hasItsPath(c) && appdata.Command(former).Program().Name == appdata.Command(c.After).Program().Name:
			return former
		case hasItsPath(c), !slices.ContainsFunc(all, hasItsPath):
			possible = cmp.Or(possible, former)
		}
	}
	return possible
}

// recreationEffects compares a new app with its predecessors, and returns the first one; nil if it has none.
func (v View) recreationEffects(c definition.Change, all []definition.Change) (effects volumeEffects, former *pb.App) {
	if c.Before != nil || c.After == nil {
		return nil, nil
	}
	var written []string
	for _, g := range v.ledger.WrittenBy(c.ID) {
		written = append(written, g.Name)
	}
	former = v.deletedDefinition(c.ID)
	for _, mount := range v.mountsWithData(former) { // A record names only the last writer, and none after a restore.
		if writer := v.ledger.Current(mount.Name).GetSeen().GetWriter(); v.Apps.Get(writer).Record == nil && !slices.Contains(written, mount.Name) {
			written = append(written, mount.Name)
		}
	}
	for _, name := range written {
		if !slices.Contains(definition.VolumeNames(c.After), name) && v.sees(name) {
			effects.leaves(name, "doesn't get the volume %s, which has the data of a deleted app with its ID", name)
		}
	}
	if former == nil {
		effects = append(effects, v.renameEffects(c.After)...)
	}
	mounts := v.mountsWithData(c.After)
	for _, after := range mounts {
		owner := v.predecessorOn(after, c, all)
		former = cmp.Or(former, owner)
		switch before, wrote := appdata.MountOf(owner, after.Name); {
		case !wrote:
		case !hasMount(mounts, before):
			effects.leaves(after.Name, "gets the data of the volume %s at %s, but %s had it at %s", after.Name, after.Path, owner.GetId(), before.Path)
		case after.Shared && !before.Shared:
			effects.shares(after.Name, sharingWarning, after.Name)
		}
	}
	if len(appdata.Mounts(former)) > 0 && len(v.mountsWithData(former)) == 0 { // Its volumes were deleted too, so only paths of the host remain.
		return append(effects, slices.DeleteFunc(hostPathEffects(former, c.After, ""), func(e *pb.VolumeEffect) bool { return !path.IsAbs(e.Name) })...), nil
	}
	return slices.Concat(effects, hostPathEffects(former, c.After, ""), hidingEffects(former, c.After), v.variableEffects(former, c.After)), former
}

// renameEffects warns if a new app has no data at the path where a deleted app of its group, with the same program, had its own.
// Both the app and the volume may have been renamed.
func (v View) renameEffects(created *pb.App) (effects volumeEffects) {
	for g := range v.ledger.All {
		former := v.deletedDefinition(g.Seen.GetWriter())
		if former == nil || g.State != pb.VolumeRecord_CURRENT || appid.Parent(former.GetId()) != appid.Parent(created.GetId()) || !v.sees(g.Name) {
			continue
		}
		left, wrote := appdata.MountOf(former, g.Name)
		replaces := func(mount appdata.Mount) bool { return mount.Path == left.Path }
		runsProgram := func(a *pb.App) bool { return appdata.Command(a).Program() == appdata.Command(former).Program() }
		continues := func(a App) bool { return runsProgram(a.definition()) && hasMount(appdata.Mounts(a.definition()), left) }
		hasData := slices.Contains(definition.VolumeNames(created), g.Name) || slices.ContainsFunc(v.mountsWithData(created), replaces)
		// The agent reports a successor as the writer only some time after its start.
		if wrote && runsProgram(created) && !hasData && !slices.ContainsFunc(v.Apps.Users()[g.Name], continues) {
			effects.leaves(g.Name, "starts without the data of the deleted app %s, which stays in the volume %s; to continue with it, mount that volume at %s, "+
				"or first copy it with `troupe volume backup` and `troupe volume restore`", former.GetId(), g.Name, left.Path)
		}
	}
	return effects
}
