package storage

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file describes for plans what a change of apps means for their data.

// isAnonymousMount reports whether Marathon has added a mount of an app.
func isAnonymousMount(a *pb.App, mount appdata.Mount) bool {
	return definition.IsAnonymous(a, a.Container.Volumes[mount.Index])
}

// hasMount reports whether one of the mounts has the volume of another one at the same path.
func hasMount(mounts []appdata.Mount, other appdata.Mount) bool {
	return slices.ContainsFunc(mounts, func(m appdata.Mount) bool { return m.Name == other.Name && m.Path == other.Path })
}

// addedMounts returns the volumes to which an app can write only after a change, each of them once.
func addedMounts(c definition.Change) []appdata.Mount {
	return slices.DeleteFunc(appdata.Mounts(c.After), func(mount appdata.Mount) bool {
		first, _ := appdata.MountOf(c.After, mount.Name)
		_, existed := appdata.MountOf(c.Before, mount.Name)
		return existed || mount != first
	})
}

const sharingWarning = "lets several instances write to the volume %s at the same time, which destroys the files of most databases"

// volumeEffects are the effects of a change on the data of its app. Each text is a sentence without its subject, the app.
type volumeEffects []*pb.VolumeEffect

// leaves adds the consequence that the app no longer sees some data.
func (e *volumeEffects) leaves(subject, format string, args ...any) {
	*e = append(*e, appdata.Consequence(consequence.LeaveData, subject, format, args...))
}

// shares adds the consequence that some data gets a second writer.
func (e *volumeEffects) shares(subject, format string, args ...any) {
	*e = append(*e, appdata.Consequence(consequence.SecondWriter, subject, format, args...))
}

// warn adds an effect that needs attention, but endangers no data.
func (e *volumeEffects) warn(name, format string, args ...any) {
	*e = append(*e, &pb.VolumeEffect{Name: name, Warning: true, Text: fmt.Sprintf(format, args...)})
}

// AddEffects adds to a plan what happens to the data of each app.
func (v View) AddEffects(planned []*pb.PlannedChange, changes []definition.Change) {
	writers, copies := v.otherWriters(changes), declaredCopies(changes)
	for n, c := range changes {
		inherited, predecessor := v.recreationEffects(c, changes)
		planned[n].PredecessorImage = predecessor.GetContainer().GetDocker().GetImage()
		effects := slices.Concat(memberEffects(c), v.readOnlyEffects(c), v.hostEffects(c), v.variableEffects(c.Before, c.After), inherited,
			copies[n], v.singleWriterEffects(c), releaseEffects(c), v.overlapEffects(c, planned[n].Restart),
			v.readerEffects(c), v.formerMountEffects(c), v.editedImageEffects(c))
		for _, mount := range addedMounts(c) {
			if !slices.Contains(definition.VolumeNames(c.Before), mount.Name) {
				effects = append(effects, v.newVolumeEffects(c, mount)...)
			}
			if slices.ContainsFunc(copies[n], func(e *pb.VolumeEffect) bool { return e.Name == mount.Name }) {
				continue // That text is more specific.
			}
			for _, other := range writers(c, mount) {
				effects.shares(mount.Name, "writes to the volume %s at the same time as %s", mount.Name, other)
			}
		}
		planned[n].Volumes = append(planned[n].Volumes, effects...)
	}
}

// editedImageEffects finds the volumes with data whose app gets another image by an edit. Marathon can't read images. A client that
// has compared their data paths names the digest.
func (v View) editedImageEffects(c definition.Change) (effects volumeEffects) {
	image := definition.ImageOf(c.After)
	if c.Asked.GetBaseVersion() == "" || image == definition.ImageOf(c.Before) || len(c.Images) > 0 {
		return nil
	}
	for _, mount := range v.mountsWithData(c.After) {
		effects.leaves(mount.Name, "no longer sees the volume %s if the image %s doesn't keep its data in %s; `troupe plan` checks that",
			mount.Name, image, mount.Path)
	}
	return effects
}

// readerEffects finds the read-only mounts whose volume with data is exchanged for an empty one.
func (v View) readerEffects(c definition.Change) (effects volumeEffects) {
	before, after := volumesByPath(c.Before), volumesByPath(c.After)
	for _, at := range values.SortedKeys(before) {
		if before[at].GetMode() != "RO" || !definition.IsNamed(before[at]) || after[at].GetPersistent().GetName() == "" {
			continue
		}
		former, next := appid.Volume(c.ID, before[at].Persistent.GetName()), appid.Volume(c.ID, after[at].Persistent.GetName())
		if v.ledger.Current(former).GetUsed() && !v.ledger.Current(next).GetUsed() {
			effects.leaves(next, "leaves the volume %s, whose data it reads, for the empty volume %s", former, next)
			effects[len(effects)-1].Empty = true
		}
	}
	return effects
}

// formerMountEffects compares the volumes with data to which an app writes with its next mounts.
func (v View) formerMountEffects(c definition.Change) (effects volumeEffects) {
	former, kept := c.Before, appdata.Mounts(c.After)
	if members := c.After.GetMembers(); members > 0 && members < former.GetMembers() { // memberEffects reports the removed ones.
		former = proto.CloneOf(former)
		former.Members = &members
	}
	for _, before := range appdata.Mounts(former) {
		switch after, writes := appdata.MountOf(c.After, before.Name); {
		case !v.ledger.Current(before.Name).GetUsed():
		case isAnonymousMount(c.Before, before) && !writes && c.After.GetInstances() > 1:
			effects.leaves(before.Name, "leaves the volume %s until it has one instance again; its instances start without the files in %s, "+
				"and lose them at each restart", before.Name, before.Path)
		case !slices.Contains(definition.VolumeNames(c.After), before.Name):
			effects.leaves(before.Name, "leaves the volume %s, which has data", before.Name)
		case writes && !hasMount(kept, before):
			effects.leaves(before.Name, "gets the data of the volume %s at %s instead of %s", before.Name, after.Path, before.Path)
		case writes && after.Shared && !before.Shared:
			effects.shares(before.Name, sharingWarning, before.Name)
		}
	}
	return effects
}

// newVolumeEffects describes which data an app finds in a volume that it didn't mount before.
func (v View) newVolumeEffects(c definition.Change, mount appdata.Mount) (effects volumeEffects) {
	name, g, kept := mount.Name, v.ledger.Current(mount.Name), v.ledger.Kept(mount.Name)
	hidesFiles := isAnonymousMount(c.After, mount) && c.Before.GetInstances() > 0
	note := func(format string, args ...any) {
		effects = append(effects, &pb.VolumeEffect{Name: name, Text: fmt.Sprintf(format, args...)})
	}
	if !g.GetUsed() {
		switch {
		case v.awaitsRestore(name) && v.sees(name):
			note("waits until the restore of the volume %s is complete", name)
			return effects
		case kept != nil && v.sees(name):
			effects.leaves(name, "doesn't get the data of the %s volume %s on %s, unless `troupe volume use` chooses it",
				v.ledger.State(kept), v.ledger.ID(kept), kept.Host)
		case hidesFiles:
			effects.warn(name, "gets the new, empty volume %s instead of its files in %s; docs/reference/compose.md shows how to copy them first", name, mount.Path)
		default:
			note("gets the new, empty volume %s", name)
		}
		effects[0].Empty = true
		return effects
	}
	writer := g.Seen.GetWriter()
	isOfDeletedApp := writer != "" && writer != c.ID && v.Apps.Get(writer).Record == nil
	switch {
	case !v.sees(name):
	case hidesFiles:
		effects.warn(name, "gets the earlier files of the volume %s instead of its present ones in %s", name, mount.Path)
	case c.Before == nil && slices.Contains(definition.VolumeNames(v.deletedDefinition(c.ID)), name): // It returns to its own volume.
	case isOfDeletedApp && v.sees(writer):
		note("gets the data of the deleted app %s in the volume %s", writer, name)
	}
	return effects
}

// hostEffects warns if a change separates an app from the files that it has written on its host: by a changed or removed mount,
// or by constraints that exclude the host.
func (v View) hostEffects(c definition.Change) (effects volumeEffects) {
	host := v.excludedHost(c)
	for _, name := range definition.VolumeNames(c.After) {
		if host != "" && v.ledger.Current(name).GetHost() == host {
			effects.warn(name, "can't start, because its constraints exclude %s, which has its volume %s", host, name)
			host = ""
		}
	}
	if host != "" && definition.Resident(c.Before) && definition.Resident(c.After) {
		effects.warn(c.ID, "stays on %s, which has its volumes, although its constraints exclude that host", host)
		host = ""
	}
	return slices.Concat(effects, hostPathEffects(c.Before, c.After, host), hidingEffects(c.Before, c.After))
}

func writtenHostPath(volume *pb.Volume) string {
	return namedvolume.WrittenHostPath(volume.GetHostPath(), volume.GetMode())
}

// hostPathEffects warns of changed and removed mounts of a hostPath. host is the one that the app leaves, if any.
func hostPathEffects(from, to *pb.App, host string) (effects volumeEffects) {
	before, after := volumesByPath(from), volumesByPath(to)
	for _, at := range values.SortedKeys(before) {
		switch source, next := writtenHostPath(before[at]), after[at].GetHostPath(); {
		case source == "" || to == nil:
		case next == "":
			effects.leaves(source, "no longer gets the files of %s at %s", source, at)
		case path.Clean(next) != source:
			effects.leaves(source, "gets the files of %s at %s, instead of those of %s", next, at, source)
		case host != "" && path.IsAbs(source):
			effects.leaves(source, "leaves %s, which keeps the files in %s; copy them to the next host first", host, source)
		}
	}
	return effects
}

// overlapEffects warns if a change starts a second instance next to the only one, which writes to a hostPath. Unlike with a
// volume, Marathon can't tell whether the instances may share these files.
func (v View) overlapEffects(c definition.Change, restarts bool) (effects volumeEffects) {
	if c.Before.GetInstances() != 1 || c.After.GetInstances() == 0 || !runsOnOneHost(c.After) || v.excludedHost(c) != "" {
		return nil
	}
	over := definition.OverCapacity(c.After, c.HasTroupeDefaults(v.Apps.Get(c.ID).Record))
	allowsOverlap := over >= 1 || over > 0 && c.After.GetUpgradeStrategy().GetMinimumHealthCapacity() > 0
	startsFirst := allowsOverlap && !definition.Resident(c.After)
	before, after := volumesByPath(c.Before), volumesByPath(c.After)
	for _, at := range values.SortedKeys(after) {
		switch source := writtenHostPath(after[at]); {
		case !path.IsAbs(source) || path.Clean(before[at].GetHostPath()) != source:
		case c.After.GetInstances() > 1:
			effects.shares(source, "lets several instances write to %s at the same time, which destroys the files of most databases", source)
		case restarts && startsFirst:
			effects.shares(source, "starts its new instance while the old one still writes to %s; for a database, "+
				"set the maximumOverCapacity of its upgradeStrategy to 0", source)
		}
	}
	return effects
}

// runsOnOneHost reports whether a named volume or a constraint keeps all instances of an app on one host, and several may run there.
func runsOnOneHost(a *pb.App) bool {
	has := func(operators ...string) bool {
		return slices.ContainsFunc(definition.ConstraintsOf(a), func(rule definition.Constraint) bool {
			return strings.TrimPrefix(rule.Field, "@") == "hostname" && slices.Contains(operators, rule.Operator)
		})
	}
	return (len(definition.VolumeNames(a)) > 0 && !definition.HasMembers(a) || has("IS", "CLUSTER", "LIKE")) && !has("UNIQUE")
}

// hidingEffects warns of new mounts that hide a folder of a volume.
func hidingEffects(from, to *pb.App) (effects volumeEffects) {
	before, after, written := volumesByPath(from), volumesByPath(to), appdata.Mounts(from)
	covers := func(at string) bool {
		return slices.ContainsFunc(written, func(outer appdata.Mount) bool { return strings.HasPrefix(at+"/", outer.Path+"/") })
	}
	for _, at := range values.SortedKeys(after) {
		if source := after[at].GetHostPath(); source != "" && before[at] == nil && covers(at) {
			effects.leaves(source, "gets the files of %s at %s, which hide those of its volume there", source, at)
		}
	}
	for _, at := range tmpfsPaths(to) {
		if !slices.Contains(tmpfsPaths(from), at) && covers(at) && after[at] == nil && !slices.Contains(definition.AnonymousPaths(to), at) {
			effects.leaves(to.GetId(), "gets an empty tmpfs at %s, which hides the files of its volume there, and loses its own at each restart", at)
		}
	}
	return effects
}

func tmpfsPaths(a *pb.App) (paths []string) {
	for _, parameter := range a.GetContainer().GetDocker().GetParameters() {
		if target, _, _ := strings.Cut(parameter.GetValue(), ":"); parameter.GetKey() == "tmpfs" {
			paths = append(paths, path.Clean(target))
		}
	}
	return paths
}

func volumesByPath(a *pb.App) map[string]*pb.Volume {
	byPath := map[string]*pb.Volume{}
	for _, volume := range a.GetContainer().GetVolumes() {
		byPath[path.Clean(volume.GetContainerPath())] = volume
	}
	return byPath
}

// excludedHost returns the host of an instance that the constraints no longer allow after a change; empty if there is none.
func (v View) excludedHost(c definition.Change) string {
	if c.Before == nil || len(c.After.GetContainer().GetVolumes()) == 0 {
		return ""
	}
	for _, rule := range definition.ConstraintsOf(c.After) {
		for _, i := range v.Apps.Instances(c.ID) {
			if !i.At.Meets(rule, nil, 1) {
				return i.At.Host
			}
		}
	}
	return ""
}
