package volumes

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
	"github.com/troupe-project/troupe/messages/calls"
)

func (b beforeRestore) isOfMember(name string) bool {
	return slices.ContainsFunc(b.volumes, func(v marathonapi.Volume) bool { return v.Name == name && v.MemberOf != "" })
}

// restoreMember is restoreVolume while the other members run. It asks the user if Marathon requires a confirmation.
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

// withEmptied appends the volumes that Marathon has replaced together with those of a restored member.
func (c client) withEmptied(ctx context.Context, before beforeRestore, restored []marathonapi.Volume) ([]marathonapi.Volume, error) {
	all, err := c.Volumes(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s is restored, and the other members are emptied; see `troupe volume list`", err, cli.Printable(restored[0].Name))
	}
	for _, v := range all {
		isUnchanged := func(former marathonapi.Volume) bool { return former.ID == v.ID && former.Generation == v.Generation }
		if v.IsCurrent() && v.IsOfOtherMember(restored[0]) && !slices.ContainsFunc(before.volumes, isUnchanged) {
			restored = append(restored, v)
		}
	}
	return restored, nil
}
