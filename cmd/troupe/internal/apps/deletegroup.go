package apps

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// deleteGroup deletes a group with its apps and pods, and lists its named volumes, which stay.
func (p marathonAddress) deleteGroup(command *cobra.Command, id string, yes bool) error {
	ctx, out := command.Context(), command.OutOrStdout()
	if id = appid.Absolute(id); id == "/" {
		return cli.UsageError{Err: errors.New("the group / contains all apps; delete its groups one by one")}
	}
	found, err := p.services(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(found.groups, func(group serviceGroup) bool { return group.ID == id }) {
		return cli.NotFound(fmt.Errorf("the group %s doesn't exist", id))
	}
	members := slices.DeleteFunc(found.all, func(one *Definition) bool { return !appid.Inside(one.ID, id) })
	if !yes && terminal.IsAttended() {
		var lost []string
		for _, one := range members {
			volumes, err := p.ownVolumes(ctx, one.ID, one.Pod)
			if lost = append(lost, volumes...); err != nil {
				return err
			}
		}
		if len(lost) > 0 {
			if err := terminal.Confirm(cli.Printable("This also deletes these volumes and their data: " + strings.Join(lost, ", ") + ". Continue?")); err != nil {
				return err
			}
		}
	}
	if err := p.change(ctx, "DELETE", "/v2/groups"+id, nil); err != nil || *p.quiet {
		return err
	}
	for _, one := range members {
		fmt.Fprintln(out, cli.Printable(one.ID)+": deleted")
	}
	volumes, err := VolumesOf(ctx, p.Service)
	for _, volume := range volumes {
		if appid.Inside(volume.Name, id) {
			fmt.Fprintf(out, "volume %s stays on %s; `troupe volume delete %[1]s` deletes its data\n", cli.Printable(volume.ID), cli.Printable(volume.Host))
		}
	}
	if cli.IsNotFound(err) { // This Marathon has no named volumes.
		return nil
	}
	return err
}
