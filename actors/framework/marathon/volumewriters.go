package marathon

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file refuses a second copy of a program that writes to a named volume, by the rule of volumes.Writer, and warns of those
// that it must allow.

// outsideWriters returns a function that finds the apps outside the file of a change that write to a volume, unless both sides
// share it. A deleted app counts until its instances have ended. Of two apps that join in one request, only the later finds the other.
func (m *Marathon) outsideWriters(changes []change) func(change, appdata.Mount) []*pb.App {
	var users map[string][]*app // read on first use, because most requests add no volume
	position, declared := map[string]int{}, map[string][]change{}
	return func(c change, mount appdata.Mount) (writers []*pb.App) {
		if users == nil {
			users = m.usersByVolume()
			for n, other := range changes {
				if other.after == nil { // The deployment of a request that replaces one app by another doesn't order their steps.
					continue
				}
				position[other.id] = n
				for _, name := range slices.Compact(slices.Sorted(slices.Values(volumeNames(other.after)))) {
					declared[name] = append(declared[name], other)
				}
			}
		}
		for _, a := range users[mount.Name] {
			definition := a.definition()
			if definition == nil && len(a.instances) > 0 {
				definition = a.at(a.instances[0].made.version)
			}
			if _, isRequested := position[a.id()]; !isRequested && !slices.Contains(c.asked.GetAcceptedWriters(), a.id()) && !slices.Contains(c.removed, a.id()) {
				writers = append(writers, definition)
			}
		}
		for _, other := range declared[mount.Name] {
			if _, wrote := appdata.MountOf(other.before, mount.Name); other.asked.GetFile() != c.asked.GetFile() && (wrote || position[other.id] < position[c.id]) {
				writers = append(writers, other.after)
			}
		}
		return slices.DeleteFunc(writers, func(definition *pb.App) bool {
			other, writes := appdata.MountOf(definition, mount.Name)
			return !writes || other.Shared && mount.Shared
		})
	}
}

// checkWriters rejects an app that would run the program of another one on the same files, as after renaming a database.
func (m *Marathon) checkWriters(p *problems, changes []change) {
	writers := m.outsideWriters(changes)
	for _, c := range changes {
		for _, mount := range addedMounts(c) {
			if m.rights().Level(appid.Parent(mount.Name)) < rights.Deployer {
				continue // The sender may not learn about the volume's other apps.
			}
			for _, other := range writers(c, mount) {
				if theirs, _ := appdata.MountOf(other, mount.Name); !writerOf(c.after, mount).Copies(writerOf(other, theirs)) {
					continue
				}
				who, advice := other.GetId()+" already", "delete "+other.GetId()+" first, or apply the file of its group with --prune; the volume keeps its data. To run both, declare them in one file"
				if slices.ContainsFunc(changes, func(declared change) bool { return declared.after == other }) {
					who, advice = other.GetId()+" in another file", "apply only one of them. To run both, declare them in one file"
				} else if m.apps.Get(other.GetId()).definition() == nil {
					advice = "it was deleted, so wait until its instances have ended"
				}
				p.at = c.at
				p.add(mount.Field(), "%s writes to the volume %s with the same program, and a second copy can destroy the data; %s", who, mount.Name, advice)
			}
		}
	}
}

// checkSingleWriters rejects a second app that writes to a volume with a single writer, also in the same file.
func (m *Marathon) checkSingleWriters(p *problems, changes []change) {
	declares := func(a *pb.App, name string) bool {
		mount, _ := appdata.MountOf(a, name)
		return mount.SingleWriter
	}
	outside, requested := m.outsideWriters(changes), map[string][]*pb.App{}
	for _, c := range changes {
		for _, mount := range appdata.Mounts(c.after) {
			isDeclared := declares(c.after, mount.Name)
			others := requested[mount.Name]
			if isDeclared || m.volumes.Current(mount.Name).GetDisk().GetSingleWriter() {
				others = slices.Concat(others, outside(c, mount))
			}
			other := ordered.First(others, func(other *pb.App) bool { return other != c.after && (isDeclared || declares(other, mount.Name)) })
			requested[mount.Name] = append(requested[mount.Name], c.after)
			if m.rights().Level(appid.Parent(mount.Name)) < rights.Deployer {
				continue // The use of the volume is refused anyway, and the sender may not learn about its other writers.
			}
			p.at = c.at
			if other != nil {
				p.add(mount.Field(), "the volume %s allows a single writer, and %s also writes to it; give one of the two apps the mode RO, or delete it first",
					mount.Name, other.GetId())
			}
			_, wrote := appdata.MountOf(c.before, mount.Name)
			if owner := m.ownerOf(m.volumes.Current(mount.Name)); owner != "" && !wrote {
				p.add(mount.Field(), "the volume %s belongs to the framework %s; use the mode RO, or choose another name", mount.Name, owner)
			}
		}
	}
}

// omitHeldVolumes removes from a run's definition the volumes with a single writer that an instance has mounted. It returns their names.
func (m *Marathon) omitHeldVolumes(run *pb.App) (names []string) {
	for _, mount := range slices.Backward(appdata.Mounts(run)) {
		if mount.SingleWriter && len(m.instancesOn(mount.Name)) > 0 {
			run.Container.Volumes, names = slices.Delete(run.Container.Volumes, mount.Index, mount.Index+1), append(names, mount.Name)
		}
	}
	return names
}

// singleWriterEffects warns if a change removes the setting singleWriter from a volume with data. The volume keeps the setting of a
// deleted app, so a new app can remove it, too.
func (m *Marathon) singleWriterEffects(c change) (effects volumeWarnings) {
	for _, mount := range m.mountsWithData(c.after) {
		if g := m.volumes.Current(mount.Name); g.Disk.GetSingleWriter() && !g.Requested && !mount.SingleWriter && !c.unchanged() {
			effects.add(mount.Name, "removes singleWriter from the volume %s, so other tasks can write to it at the same time", mount.Name)
		}
	}
	return effects
}

// releaseEffects warns that an app's releases won't get a volume with a single writer. It warns only for the change that causes this.
func releaseEffects(c change) (effects volumeWarnings) {
	isWithheld := func(a *pb.App, name string) bool {
		mount, _ := appdata.MountOf(a, name)
		return mount.SingleWriter && a.Release != nil && !runsItself(a)
	}
	for _, mount := range appdata.Mounts(c.after) {
		if isWithheld(c.after, mount.Name) && !isWithheld(c.before, mount.Name) {
			effects.add(mount.Name, "runs its releases without the volume %s while an instance writes to it; migrate these files when the instance starts", mount.Name)
		}
	}
	return effects
}

// formerWriter returns why the instances of an app wait for another app to leave one of their volumes; empty if they don't. That app
// no longer wants to write to it, but still has an instance that does. Apps that were writing together don't wait for each other.
func (m *Marathon) formerWriter(d *demand) string {
	if d.purpose != forInstances {
		return ""
	}
	a := d.app
	for _, mount := range appdata.Mounts(d.definition()) {
		g := m.volumes.Current(mount.Name)
		if !m.volumes.Usable(g) {
			return ""
		}
		for _, other := range m.apps {
			if _, stays := appdata.MountOf(other.definition(), mount.Name); other == a || stays && other.definition().GetInstances() > 0 {
				continue
			}
			for _, i := range other.instances {
				if i.agent.id.GetValue() != g.AgentId {
					continue
				}
				theirs, writes := appdata.MountOf(i.definition(), mount.Name)
				then := definitionAt(a.record, i.made.version)
				if _, wasPair := appdata.MountOf(then, mount.Name); writes && !(theirs.Shared && mount.Shared) && !(wasPair && then.GetInstances() > 0) {
					return fmt.Sprintf("volume %s is still in use by an old instance of %s, which must stop first; see `troupe why %[2]s`", mount.Name, other.id())
				}
			}
		}
	}
	return ""
}

// writerOf describes an app as the writer of one volume. The other mounts that may contain its data are the writable ones that the user
// has declared, so anonymous volumes are omitted.
func writerOf(a *pb.App, mount appdata.Mount) volumes.Writer {
	w := volumes.Writer{Command: appdata.Command(a), Volume: volumes.Mount{Source: "volume " + mount.Name, Path: mount.Path}}
	for _, name := range sortedKeys(a.GetEnv()) {
		w.Variables = append(w.Variables, volumes.Variable{Name: name, Value: fmt.Sprint(a.Env[name].AsInterface())})
	}
	for _, volume := range a.GetContainer().GetVolumes() {
		source := cmp.Or(writtenHostPath(volume), volume.GetExternal().GetName())
		if isNamed(volume) {
			source = "volume " + appid.Volume(a.GetId(), volume.Persistent.GetName())
		} else if isUnnamed(volume) {
			source = "app " + a.GetId()
		}
		if source == w.Volume.Source || source != "" && volume.GetMode() != "RO" && !isAnonymous(a, volume) {
			w.Mounts = append(w.Mounts, volumes.Mount{Source: source, Path: path.Clean(volume.GetContainerPath())})
		}
	}
	return w
}

// checkSecondCopy rejects a one-off command that would be a second copy of an app on a volume that it doesn't share.
func checkSecondCopy(p *problems, of, run *pb.App, request *pb.StartRun) {
	const danger = "a second copy of the program of %s can destroy the data in its volume %s"
	for _, mount := range appdata.Mounts(of) {
		own, running := writerOf(run, mount), writerOf(of, mount)
		own.IsRun = true
		switch {
		case mount.Shared, mount.SingleWriter:
		case request.Cmd == "" && len(request.Args) == 0:
			p.add("/cmd", "expected a command, because "+danger, of.GetId(), mount.Name)
			return
		case of.GetInstances() > 0 && (len(request.Env) == 0 && own.Copies(running) || own.ServesDataOf(running)):
			p.add("/cmd", "expected another command, or a stopped app, because "+danger+"; stop the app first with `troupe app scale %[1]s 0`", of.GetId(), mount.Name)
			return
		}
	}
}

// programOnVolume is equal for apps of one file that run the same program on the same files, with any variables.
type programOnVolume struct {
	file       string
	program    volumes.Program
	name, path string
}

// programWriters contains the apps that run each program on a volume.
type programWriters map[programOnVolume][]programWriter

type programWriter struct {
	id     string
	shared bool
}

// add records an app, and returns the ID of an earlier one with the same key; empty if there is none, or if both share the volume.
func (w programWriters) add(key programOnVolume, id string, shared bool) (other string) {
	if i := slices.IndexFunc(w[key], func(earlier programWriter) bool { return !earlier.shared || !shared }); i >= 0 {
		other = w[key][i].id
	}
	w[key] = append(w[key], programWriter{id, shared})
	return other
}

// declaredCopies returns a warning for each change that adds a copy of an app in its own file. That is allowed, but it is also the
// result of copying the definition of a database, and forgetting to rename its volume.
func declaredCopies(changes []change) []volumeWarnings {
	writers := programWriters{}
	warnings := make([]volumeWarnings, len(changes))
	for _, isAdded := range []bool{false, true} { // The existing writers come first.
		for n, c := range changes {
			for _, mount := range appdata.Mounts(c.after) {
				key := programOnVolume{c.asked.GetFile(), appdata.Command(c.after).Program(), mount.Name, mount.Path}
				if existed := hasMount(appdata.Mounts(c.before), mount) && appdata.Command(c.before).Program() == key.program; existed == isAdded {
					continue
				}
				if other := writers.add(key, c.id, mount.Shared); isAdded && other != "" {
					warnings[n].add(mount.Name, "runs the program of %s on the same files; if it is a database, give it another volume than %s", other, mount.Name)
				}
			}
		}
	}
	return warnings
}

// copyTroubles reports the running apps with the same program on the same files, because scripts only get the warning of a plan.
// These are notices, because two web servers can also share their uploads.
func (m *Marathon) copyTroubles() (found []*trouble.Trouble) {
	if m.volumes.Len() == 0 {
		return nil
	}
	writers := programWriters{}
	for _, a := range m.apps {
		for _, mount := range appdata.Mounts(a.current()) {
			if len(active(a.instances)) == 0 {
				break
			}
			if other := writers.add(programOnVolume{"", appdata.Command(a.current()).Program(), mount.Name, mount.Path}, a.id(), mount.Shared); other != "" {
				found = append(found, &trouble.Trouble{
					Kind: "volume_writers", Severity: trouble.Severity_NOTICE, Next: "troupe volume list",
					Affected: []string{"volume " + mount.Name, "app " + other, "app " + a.id()}, AffectedCount: 3,
					Text: fmt.Sprintf("apps %s and %s run the same program on the volume %s; if it is a database, stop one of them, and check its data",
						other, a.id(), mount.Name),
				})
			}
		}
	}
	return found
}
