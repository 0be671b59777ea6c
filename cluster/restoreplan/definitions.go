package restoreplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Definitions contains the apps that will run on restored volumes, by ID. They determine which other volumes and secrets must match
// the restored files. A snapshot can't determine this, because it records only the apps and the saved volumes of its time.
type Definitions map[string]*marathon.App

// mounts returns the named volumes of an app, by their absolute names.
func (d Definitions) mounts(id string) map[string]*marathon.PersistentVolume {
	found := map[string]*marathon.PersistentVolume{}
	for _, v := range d[id].GetContainer().GetVolumes() {
		if name := v.GetPersistent().GetName(); name != "" {
			for _, name := range appid.Volumes(id, name, d[id].GetMembers()) {
				found[name] = v.Persistent
			}
		}
	}
	return found
}

// memberOn returns the number of the app's member that mounts a volume, and the mount. The mount is nil if no member does.
func (d Definitions) memberOn(id, volume string) (number int, mount *marathon.Volume) {
	for _, v := range d[id].GetContainer().GetVolumes() {
		if name := v.GetPersistent().GetName(); name != "" && d[id].GetMembers() > 0 {
			if number = slices.Index(appid.Volumes(id, name, d[id].GetMembers()), volume); number >= 0 {
				return number, v
			}
		}
	}
	return 0, nil
}

// Writer returns the ID of the app and the number of the member that writes to a volume. The ID is empty if no member does.
func (d Definitions) Writer(volume string) (set string, number int) {
	for _, id := range d.Users(volume) {
		if number, mount := d.memberOn(id, volume); mount != nil && mount.GetMode() != "RO" {
			return id, number
		}
	}
	return "", 0
}

// Users returns the sorted IDs of the apps that use any of the volumes.
func (d Definitions) Users(volumes ...string) (ids []string) {
	for id := range d {
		if mounts := d.mounts(id); slices.ContainsFunc(volumes, func(name string) bool { return mounts[name] != nil }) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// isLive reports whether a volume is declared as live, so that its snapshots need not match those of other volumes. As in Marathon,
// the first app with the field `backup` decides.
func (d Definitions) isLive(volume string) bool {
	for _, id := range d.Users(volume) {
		if backup := d.mounts(id)[volume].Backup; backup != nil {
			return backup.GetLive()
		}
	}
	return false
}

// Companions returns the sorted names of the other volumes that must be restored to the same moment as a volume. These are the volumes
// that share an app with it, directly or through further volumes. Each member counts as a separate app.
func (d Definitions) Companions(volume string) []string {
	if d.isLive(volume) {
		return nil
	}
	found := []string{volume}
	for i := 0; i < len(found); i++ {
		for _, id := range d.Users(found[i]) {
			member, _ := d.memberOn(id, found[i])
			for name := range d.mounts(id) {
				if number, _ := d.memberOn(id, name); number == member && !slices.Contains(found, name) && !d.isLive(name) {
					found = append(found, name)
				}
			}
		}
	}
	return slices.Sorted(slices.Values(found[1:]))
}

// SameMoment reports whether two snapshots, which can be nil, have the files of one moment.
func SameMoment(a, b *snapshots.Snapshot) bool {
	return a != nil && b != nil && a.Time == b.Time && a.Owner == b.Owner && !a.Live && !b.Live
}

// AtMomentOf returns the snapshots that volumes have at the moment of another snapshot, and the volumes that have none.
func AtMomentOf(list []*snapshots.Snapshot, one *snapshots.Snapshot, volumes []string) (found []*snapshots.Snapshot, missing []string) {
	for _, name := range volumes {
		if at := slices.IndexFunc(list, func(other *snapshots.Snapshot) bool { return other.Volume == name && SameMoment(one, other) }); at >= 0 {
			found = append(found, list[at])
		} else {
			missing = append(missing, name)
		}
	}
	return found, missing
}

// Secrets returns the sorted names of the secrets that the tasks on these volumes receive. It omits the secrets for pulling images,
// which tasks don't receive.
func (d Definitions) Secrets(volumes ...string) []string {
	names := map[string]bool{}
	for _, id := range d.Users(volumes...) {
		for key, secret := range d[id].GetSecrets() {
			if key != d[id].GetContainer().GetDocker().GetPullConfig().GetSecret() {
				names[secrets.Name(secret.GetSource())] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// ChangedSecrets returns a warning if a secret of the volumes' apps has changed after moment, the time of the restored files.
// Otherwise the result is empty. changed contains the time of each secret's last change. All times are in seconds since 1970.
func (d Definitions) ChangedSecrets(volumes []string, moment int64, changed map[string]int64) string {
	names := slices.DeleteFunc(d.Secrets(volumes...), func(name string) bool { return changed[name] <= moment })
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("changed since the snapshots of %s: secret %s. If the data depends on a former value, as a database does on "+
		"its password, set that again with `troupe secret rollback` or `troupe secret set`", strings.Join(volumes, ", "), strings.Join(names, ", secret "))
}
