package storage

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file refuses a second copy of a program that writes to a named volume, by the rule of volumes.Writer, and warns of those
// that it must allow.

// outsideWriters returns a function that finds the apps outside the file of a change that write to a volume, unless both sides
// share it. A deleted app counts until its instances have ended. Of two apps that join in one request, only the later finds the other.
func (v View) outsideWriters(changes []definition.Change) func(definition.Change, appdata.Mount) []*pb.App {
	var users map[string][]App // read on first use, because most requests add no volume
	position, declared := map[string]int{}, map[string][]definition.Change{}
	return func(c definition.Change, mount appdata.Mount) (writers []*pb.App) {
		if users == nil {
			users = v.Apps.Users()
			for n, other := range changes {
				if other.After == nil { // The deployment of a request that replaces one app by another doesn't order their steps.
					continue
				}
				position[other.ID] = n
				for _, name := range slices.Compact(slices.Sorted(slices.Values(definition.VolumeNames(other.After)))) {
					declared[name] = append(declared[name], other)
				}
			}
		}
		for _, a := range users[mount.Name] {
			def := a.definition()
			if instances := v.Apps.Instances(a.id()); def == nil && len(instances) > 0 {
				def = instances[0].definition()
			}
			if _, isRequested := position[a.id()]; !isRequested && !slices.Contains(c.Asked.GetAcceptedWriters(), a.id()) && !slices.Contains(c.Removed, a.id()) {
				writers = append(writers, def)
			}
		}
		for _, other := range declared[mount.Name] {
			if _, wrote := appdata.MountOf(other.Before, mount.Name); other.Asked.GetFile() != c.Asked.GetFile() && (wrote || position[other.ID] < position[c.ID]) {
				writers = append(writers, other.After)
			}
		}
		return slices.DeleteFunc(writers, func(def *pb.App) bool {
			other, writes := appdata.MountOf(def, mount.Name)
			return !writes || other.Shared && mount.Shared
		})
	}
}

// otherWriters returns a function that names the apps next to which an app begins to write to a volume, unless both sides share it. For a
// volume with data, these are all apps that write to it now and will continue, whatever their programs and files. An app that returns to
// its own volume after a deletion has none. A volume without data can be shared by the apps of one file.
func (v View) otherWriters(changes []definition.Change) func(definition.Change, appdata.Mount) []string {
	outside := v.outsideWriters(changes)
	var users map[string][]App // read on first use, because most requests add no volume
	next := map[string]*pb.App{}
	for _, c := range changes {
		next[c.ID] = c.After
	}
	return func(c definition.Change, mount appdata.Mount) (ids []string) {
		for _, other := range outside(c, mount) {
			ids = append(ids, other.GetId())
		}
		if _, returns := appdata.MountOf(v.deletedDefinition(c.ID), mount.Name); !returns && v.ledger.Current(mount.Name).GetUsed() {
			if users == nil {
				users = v.Apps.Users()
			}
			for _, a := range users[mount.Name] {
				_, wrote := appdata.MountOf(a.definition(), mount.Name)
				theirs, writes := appdata.MountOf(cmp.Or(next[a.id()], a.definition()), mount.Name)
				if isShared := theirs.Shared && mount.Shared; wrote && writes && !isShared && !slices.Contains(c.Removed, a.id()) {
					ids = append(ids, a.id())
				}
			}
		}
		slices.Sort(ids)
		return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return !v.sees(id) })
	}
}

// CheckWriters rejects an app that would run the program of another one on the same files, as after renaming a database.
func (v View) CheckWriters(p *refusal.Problems, changes []definition.Change) {
	writers := v.outsideWriters(changes)
	for _, c := range changes {
		for _, mount := range addedMounts(c) {
			if v.Rights.Level(appid.Parent(mount.Name)) < rights.Deployer {
				continue // The sender may not learn about the volume's other apps.
			}
			for _, other := range writers(c, mount) {
				if theirs, _ := appdata.MountOf(other, mount.Name); !writerOf(c.After, mount).Copies(writerOf(other, theirs)) {
					continue
				}
				who, advice := other.GetId()+" already", "delete "+other.GetId()+" first, or apply the file of its group with `troupe apply --prune`; the volume keeps its data. To run both, declare them in one file"
				if slices.ContainsFunc(changes, func(declared definition.Change) bool { return declared.After == other }) {
					who, advice = other.GetId()+" in another file", "apply only one of them. To run both, declare them in one file"
				} else if v.Apps.Get(other.GetId()).definition() == nil {
					advice = "it was deleted, so wait until its instances have ended"
				}
				p.At = c.At
				p.Add(mount.Field(), "%s writes to the volume %s with the same program, and a second copy can destroy the data; %s", who, mount.Name, advice)
			}
		}
	}
}

// CheckSingleWriters rejects a second app that writes to a volume with a single writer, also in the same file.
func (v View) CheckSingleWriters(p *refusal.Problems, changes []definition.Change) {
	declares := func(a *pb.App, name string) bool {
		mount, _ := appdata.MountOf(a, name)
		return mount.SingleWriter
	}
	outside, requested := v.outsideWriters(changes), map[string][]*pb.App{}
	for _, c := range changes {
		for _, mount := range appdata.Mounts(c.After) {
			isDeclared := declares(c.After, mount.Name)
			others := requested[mount.Name]
			if hasSingleWriter(v.ledger.Current(mount.Name), isDeclared) {
				others = slices.Concat(others, outside(c, mount))
			}
			other := ordered.First(others, func(other *pb.App) bool { return other != c.After && (isDeclared || declares(other, mount.Name)) })
			requested[mount.Name] = append(requested[mount.Name], c.After)
			if v.Rights.Level(appid.Parent(mount.Name)) < rights.Deployer {
				continue // The use of the volume is refused anyway, and the sender may not learn about its other writers.
			}
			p.At = c.At
			if other != nil {
				p.Add(mount.Field(), "the volume %s allows a single writer, and %s also writes to it; give one of the two apps the mode RO, or delete it first",
					mount.Name, other.GetId())
			}
			_, wrote := appdata.MountOf(c.Before, mount.Name)
			if owner := v.ownerOf(v.ledger.Current(mount.Name)); owner != "" && !wrote {
				p.Add(mount.Field(), "the volume %s belongs to the framework %s; use the mode RO, or choose another name", mount.Name, owner)
			}
		}
	}
}

// OmitHeldVolumes removes from a run's definition the volumes with a single writer that an instance has mounted. It returns their names.
func (v View) OmitHeldVolumes(run *pb.App) (names []string) {
	for _, mount := range slices.Backward(appdata.Mounts(run)) {
		if mount.SingleWriter && len(v.InstancesOn(mount.Name)) > 0 {
			run.Container.Volumes, names = slices.Delete(run.Container.Volumes, mount.Index, mount.Index+1), append(names, mount.Name)
		}
	}
	return names
}

// ProtectDatabase makes a one-off command's volumes read-only while a well-known database server of its app writes to them. Any script
// could start a second server.
func (v View) ProtectDatabase(of, run *pb.App) {
	if !appdata.Command(of).Program().IsDatabase() {
		return
	}
	for _, mount := range appdata.Mounts(run) {
		if !mount.Shared && !mount.SingleWriter && len(v.InstancesOn(mount.Name)) > 0 {
			run.Container.Volumes[mount.Index].Mode = new("RO")
		}
	}
}

// singleWriterEffects warns if a change removes the setting singleWriter from a volume with data. The volume keeps the setting of a
// deleted app, so a new app can remove it, too.
func (v View) singleWriterEffects(c definition.Change) (effects volumeEffects) {
	for _, mount := range v.mountsWithData(c.After) {
		if g := v.ledger.Current(mount.Name); g.Disk.GetSingleWriter() && !g.Requested && !mount.SingleWriter && !c.Unchanged() {
			effects.shares(mount.Name, "removes singleWriter from the volume %s, so other tasks can write to it at the same time", mount.Name)
		}
	}
	return effects
}

// releaseEffects warns that an app's releases won't get a volume with a single writer. It warns only for the change that causes this.
func releaseEffects(c definition.Change) (effects volumeEffects) {
	isWithheld := func(a *pb.App, name string) bool {
		mount, _ := appdata.MountOf(a, name)
		return mount.SingleWriter && a.Release != nil && !a.RunsItself()
	}
	for _, mount := range appdata.Mounts(c.After) {
		if isWithheld(c.After, mount.Name) && !isWithheld(c.Before, mount.Name) {
			effects.warn(mount.Name, "runs its releases without the volume %s while an instance writes to it; migrate these files when the instance starts", mount.Name)
		}
	}
	return effects
}

// writerOf describes an app as the writer of one volume. The other mounts that may contain its data are the writable ones that the user
// has declared, so anonymous volumes are omitted.
func writerOf(a *pb.App, mount appdata.Mount) volumes.Writer {
	w := volumes.Writer{Command: appdata.Command(a), Volume: volumes.Mount{Source: "volume " + mount.Name, Path: mount.Path}}
	for _, name := range values.SortedKeys(a.GetEnv()) {
		secret, _ := definition.SecretOf(a.Env[name])
		isOwn := secrets.ServiceOf(a.Secrets[secret].GetSource()) != "" // A renamed service has the same value under another name.
		w.Variables = append(w.Variables, volumes.Variable{Name: name, Value: fmt.Sprint(a.Env[name].AsInterface()), IsSecret: isOwn})
	}
	for _, volume := range a.GetContainer().GetVolumes() {
		source := cmp.Or(writtenHostPath(volume), volume.GetExternal().GetName())
		if definition.IsNamed(volume) {
			source = "volume " + appid.Volume(a.GetId(), volume.Persistent.GetName())
		} else if definition.IsUnnamed(volume) {
			source = "app " + a.GetId()
		}
		if source == w.Volume.Source || source != "" && volume.GetMode() != "RO" && !definition.IsAnonymous(a, volume) {
			w.Mounts = append(w.Mounts, volumes.Mount{Source: source, Path: path.Clean(volume.GetContainerPath())})
		}
	}
	return w
}

// CheckSecondCopy rejects a one-off command that would be a second copy of an app on a volume that it doesn't share.
func CheckSecondCopy(p *refusal.Problems, of, run *pb.App, request *pb.StartRun) {
	const danger = "a second copy of the program of %s can destroy the data in its volume %s"
	for _, mount := range appdata.Mounts(of) {
		own, running := writerOf(run, mount), writerOf(of, mount)
		own.IsRun = true
		switch {
		case mount.Shared, mount.SingleWriter:
		case request.Cmd == "" && len(request.Args) == 0:
			p.Add("/cmd", "expected a command, because "+danger, of.GetId(), mount.Name)
			return
		case of.GetInstances() > 0 && (len(request.Env) == 0 && own.Copies(running) || own.ServesDataOf(running)):
			p.Add("/cmd", "expected another command, or a stopped app, because "+danger+"; stop the app first with `troupe app scale %[1]s 0`", of.GetId(), mount.Name)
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

// add records an app, and returns the ID of an earlier one with the same key; empty if there is none, or if both share the volume. It
// ignores programs other than well-known databases, because web servers and their workers often share files.
func (w programWriters) add(key programOnVolume, id string, shared bool) (other string) {
	if !key.program.IsDatabase() {
		return ""
	}
	if i := slices.IndexFunc(w[key], func(earlier programWriter) bool { return !earlier.shared || !shared }); i >= 0 {
		other = w[key][i].id
	}
	w[key] = append(w[key], programWriter{id, shared})
	return other
}

// declaredCopies returns a warning for each change that adds a copy of an app in its own file. That is allowed, but it is also the
// result of copying the definition of a database, and forgetting to rename its volume.
func declaredCopies(changes []definition.Change) []volumeEffects {
	writers := programWriters{}
	warnings := make([]volumeEffects, len(changes))
	for _, isAdded := range []bool{false, true} { // The existing writers come first.
		for n, c := range changes {
			for _, mount := range appdata.Mounts(c.After) {
				key := programOnVolume{c.Asked.GetFile(), appdata.Command(c.After).Program(), mount.Name, mount.Path}
				if existed := hasMount(appdata.Mounts(c.Before), mount) && appdata.Command(c.Before).Program() == key.program; existed == isAdded {
					continue
				}
				if other := writers.add(key, c.ID, mount.Shared); isAdded && other != "" {
					warnings[n].shares(mount.Name, "runs the program of %s on the same files; if it is a database, give it another volume than %s", other, mount.Name)
				}
			}
		}
	}
	return warnings
}

// copyTroubles reports the running apps with the same program on the same files, because the routes of Marathon check no consequences.
// These are notices, because the servers can use different folders of the volume.
func (v View) copyTroubles() (found []*trouble.Trouble) {
	if v.ledger.Len() == 0 {
		return nil
	}
	writers := programWriters{}
	for a := range v.Apps.All {
		for _, mount := range appdata.Mounts(a.current()) {
			if !slices.ContainsFunc(v.Apps.Instances(a.id()), func(i Instance) bool { return i.Active }) {
				break
			}
			if other := writers.add(programOnVolume{"", appdata.Command(a.current()).Program(), mount.Name, mount.Path}, a.id(), mount.Shared); other != "" {
				found = append(found, &trouble.Trouble{
					Kind: "volume_writers", Severity: trouble.Severity_NOTICE, Step: reason.Do(reason.ListVolumes),
					Affected: []string{"volume " + mount.Name, "app " + other, "app " + a.id()}, AffectedCount: 3,
					Text: fmt.Sprintf("apps %s and %s run the same program on the volume %s; if it is a database, stop one of them, and check its data",
						other, a.id(), mount.Name),
				})
			}
		}
	}
	return found
}
