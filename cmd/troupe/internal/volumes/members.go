package volumes

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
	"github.com/troupe-project/troupe/messages/calls"
)

func (b beforeRestore) isOfMember(name string) bool {
	return slices.ContainsFunc(b.volumes, func(v marathonapi.Volume) bool { return v.Name == name && v.MemberOf != "" })
}

// restoreMember restores the volume of a member while the other members run. It asks the user if Marathon requires a confirmation.
func (c client) restoreMember(ctx context.Context, name string, settings marathonapi.VolumeSettings, archive io.Reader, yes bool) (marathonapi.Volume, error) {
	settings.Confirmed = yes
	volume, err := c.restoreVolume(ctx, name, settings, archive, true)
	if rest.CodeOf(err) != calls.CodeUnconfirmed {
		return volume, err
	}
	if !terminal.IsAttended() {
		return volume, fmt.Errorf("%w, or confirm with --yes", err)
	}
	if err := terminal.Confirm(cli.Printable(err.Error()) + ".\nReplace the member anyway?"); err != nil {
		return volume, err
	}
	return c.restoreMember(ctx, name, settings, archive, true)
}

// withEmptied appends the volumes that Marathon has emptied during the restore of a set. These include the volumes of removed members.
func (c client) withEmptied(ctx context.Context, before beforeRestore, restored []marathonapi.Volume) ([]marathonapi.Volume, error) {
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
