package volume

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// memberVolumes returns the volumes that a name means: all writable ones for a member such as /shop/db-1, or else the member's volume with
// this name. The result is empty for other names. A volume that doesn't belong to the member takes precedence over it.
func (b beforeRestore) memberVolumes(name string) (names []string) {
	for _, set := range b.sets {
		number := slices.Index(appid.Volumes(set.GetId(), set.GetId(), set.GetMembers()), name)
		for _, mount := range set.GetContainer().GetVolumes() {
			if number >= 0 && mount.GetPersistent() != nil && mount.GetMode() != "RO" {
				names = append(names, appid.Member(appid.Volume(set.GetId(), mount.GetPersistent().GetName()), int32(number)))
			}
		}
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	switch at := slices.IndexFunc(b.volumes, func(v marathonapi.Volume) bool { return v.Name == name }); {
	case at < 0 || slices.Contains(names, name):
		return names
	case b.volumes[at].MemberOf != "":
		return []string{name}
	}
	return nil
}

// restoreMember restores volumes of a member while the other members run, and switches to all of them at once.
func restoreMember(ctx context.Context, c volumes.Client, user *consent.Consent, names []string, settings marathonapi.VolumeSettings,
	archive io.Reader) (found []marathonapi.Volume, err error) {
	err = user.Do(ctx, func(ctx context.Context) error {
		found, err = restoreOnline(ctx, c, names, settings, archive)
		return err
	})
	return found, err
}

// restoreOnline replaces volumes that can be in use. Marathon stops their instances for the switch.
func restoreOnline(ctx context.Context, c volumes.Client, names []string, settings marathonapi.VolumeSettings,
	archive io.Reader) ([]marathonapi.Volume, error) {
	var filled []marathonapi.Volume
	for _, name := range names {
		volume, err := c.FillFromArchive(ctx, c.BeginOnlineRestore, name, settings, archive)
		if err != nil {
			for _, earlier := range filled {
				c.Abandon(ctx, earlier.ID)
			}
			return nil, err
		}
		filled, settings.Host = append(filled, volume), volume.AgentID // One task mounts all of them.
	}
	return c.SwitchTo(ctx, filled)
}

// chooseMember returns the volume whose snapshot restores a whole set. Among the members' volumes for the same mount as name, it is that
// with the newest snapshot of a healthy member. Without such a snapshot, it is name.
func chooseMember(status *snapshots.Status, users restoreplan.Definitions, name, choice string) string {
	set, _ := users.Writer(name)
	var newest *snapshots.Snapshot
	for _, volume := range slices.Insert(appid.Volumes(set, strings.TrimSuffix(withoutNumber(name), "-"), users[set].GetMembers()), 0, name) {
		if one, err := (snapshotOptions{choice: choice}).choose(status, volume); set != "" && err == nil && one.Volume == volume && one.Time > newest.GetTime() {
			newest = one
		}
	}
	return cmp.Or(newest.GetVolume(), name)
}

// withEmptied appends the volumes that Marathon has emptied during the restore of a set. These include the volumes of removed members.
func withEmptied(ctx context.Context, c volumes.Client, before beforeRestore, restored []marathonapi.Volume) ([]marathonapi.Volume, error) {
	all, err := c.Volumes(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s is restored, and the other members are emptied; see `troupe volume list`", err, cli.Printable(restored[0].Name))
	}
	for _, v := range all {
		isOfSameMount := func(other marathonapi.Volume) bool {
			return other.MemberOf == restored[0].MemberOf && withoutNumber(other.Name) == withoutNumber(v.Name)
		}
		isOfRemoved := v.MemberOf == "" && slices.ContainsFunc(all, isOfSameMount)
		isUnchanged := func(former marathonapi.Volume) bool { return former.ID == v.ID && former.Generation == v.Generation }
		if v.IsCurrent() && (v.IsOfOtherMember(restored[0]) || isOfRemoved) && !slices.ContainsFunc(before.volumes, isUnchanged) {
			restored = append(restored, v)
		}
	}
	return restored, nil
}

// withoutNumber removes the number that appid.Member has appended to a name. Marathon reports no set for the volume of a removed member,
// and finds it by this name too.
func withoutNumber(name string) string { return strings.TrimRight(name, "0123456789") }

// warnOfOtherMembers names the generations that the other members of a volume's set use. Marathon doesn't record which generations a
// restore has replaced together, so only the user can tell whether they fit the chosen one.
func warnOfOtherMembers(warnings io.Writer, chosen marathonapi.Volume, all []marathonapi.Volume) {
	var others []string
	for _, v := range all {
		if v.IsCurrent() && v.IsOfOtherMember(chosen) {
			others = append(others, fmt.Sprint(v.Name, "@", v.Generation))
		}
	}
	if len(others) > 0 {
		fmt.Fprintln(warnings, cli.Printable(fmt.Sprintf("warning: the other members of %s use %s. If you undo a restore with --whole_set, "+
			"return every member to its former generation before you start the app; otherwise the database mixes two histories",
			chosen.MemberOf, strings.Join(others, ", "))))
	}
}

// printUndo names the generations that the restore of a set has replaced. The user must return to all of them, because they don't fit the
// new generations.
func (b beforeRestore) printUndo(out io.Writer, restored []marathonapi.Volume) {
	var former []string
	for _, v := range b.volumes {
		if v.IsCurrent() && slices.ContainsFunc(restored, func(other marathonapi.Volume) bool { return other.Name == v.Name }) {
			former = append(former, fmt.Sprint(v.Name, "@", v.Generation))
		}
	}
	if len(former) > 0 {
		fmt.Fprintln(out, "to undo this restore, return to all of", cli.Printable(strings.Join(former, ", "))+
			"; see docs/operations/database-recovery.md#undo-the-restore-of-a-database")
	}
}
