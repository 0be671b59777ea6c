package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

func newUseCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "use NAME[@GENERATION]",
		Short: "Choose the copy of a volume that apps and jobs use",
		Long: `Choose the copy of a volume that apps and jobs use: an older disk, one of two that were written separately, a replaced
generation, or the volume of another cluster. The choice is recorded on its disk.

Data that only the other copies have is no longer used. They are kept as replaced. While a task runs on another copy, the command
is refused. An orphaned volume is given back to its app.`,
		Example: `  troupe volume use shop/data --host=host2
  troupe volume use shop/data --host=host1 --generation=1`,
		Args: cli.Arguments(1, 1, "a volume name"),
	}
	c := defineClient(flags.On(command.Flags()))
	host := command.Flags().String("host", "", "host of the copy, or the ID of its agent; optional with @GENERATION")
	generation := command.Flags().Uint16("generation", 0, "generation of the copy, if the host has several")
	command.ValidArgsFunction = c.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx, out := command.Context(), command.OutOrStdout()
		if *host == "" && !strings.Contains(args[0], "@") {
			return cli.UsageError{Err: errors.New("flag --host is required; `troupe volume list` shows the copies")}
		}
		volume, err := c.UseVolume(ctx, args[0], listedHost(ctx, c, *host), int(*generation))
		if err == nil && (volume.State == "orphaned" || volume.State == "reclaimed") {
			_, err = fmt.Fprintln(out, cli.Printable(volume.ID)+": given back to its app, but not in use yet. The next instance that is added starts on it; "+
				"running instances keep their own volumes, also when they restart. To exchange the volume of an app with one instance, "+
				"repeat this command while the app is scaled to 0")
			return err
		}
		if err == nil {
			volume, err = c.AwaitRecord(ctx, volume)
		}
		if err != nil {
			return cli.ForScripts(err)
		}
		fmt.Fprintln(out, volume)
		all, _ := c.Volumes(ctx) // printKept reports this error.
		warnOfOtherMembers(command.ErrOrStderr(), volume, all)
		warnOfOtherVolumes(ctx, c, command.ErrOrStderr(), volume, "keep the apps at 0 instances until you have chosen the matching copy of each")
		return printKept(ctx, c, out, volume.Name)
	}
	return command
}

func newPruneCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "prune",
		Short: "Delete replaced and orphaned volumes",
		Long: `Delete the replaced, abandoned and orphaned volumes and their data, after listing them and asking for confirmation. Scripts need --yes.

The replaced generations of a volume that is missing, not ready or still empty are kept, because they may be needed. So are the
orphaned volumes of an app that is waiting, or has no other volume on a connected host.`,
		Args: cli.NoArguments,
	}
	c, yes := defineClient(flags.On(command.Flags())), cli.DefineYesForVolumes(command)
	command.RunE = func(command *cobra.Command, _ []string) error {
		return cli.ForScripts(pruneVolumes(command.Context(), c, command.OutOrStdout(), *yes))
	}
	return command
}

func pruneVolumes(ctx context.Context, c volumes.Client, out io.Writer, yes bool) error {
	found, err := c.Volumes(ctx)
	if err != nil {
		return err
	}
	var unused []marathonapi.Volume
	for _, v := range found {
		at := slices.IndexFunc(found, func(other marathonapi.Volume) bool { return other.Name == v.Name && other.IsCurrent() })
		switch {
		case !v.IsKept() && v.State != "orphaned":
		case at < 0 && v.IsKept():
			fmt.Fprintln(out, cli.Printable(v.ID+" is kept, because "+v.Name+" has no current generation; `troupe volume delete "+v.ID+"` deletes it"))
		case at >= 0 && found[at].State != "ready":
			fmt.Fprintln(out, cli.Printable(v.ID+" is kept, because "+v.Name+" is not ready"))
		case at >= 0 && hasData(v) && !hasData(found[at]):
			fmt.Fprintln(out, cli.Printable(v.ID+" is kept, because "+v.Name+" is still empty"))
		case len(v.Apps) > 0:
			fmt.Fprintln(out, cli.Printable(v.ID+" is kept, because the app "+v.Apps[0]+" may be waiting for it"))
		default:
			unused = append(unused, v)
		}
	}
	if len(unused) == 0 {
		_, err := fmt.Fprintln(out, "no volumes to delete")
		return err
	}
	if !yes {
		for _, v := range unused {
			if v.LastUsedAt != "" {
				fmt.Fprintf(out, "%s, last used at %s\n", v, cli.Printable(v.LastUsedAt))
			} else {
				fmt.Fprintln(out, v)
			}
		}
		if !terminal.IsAttended() {
			return cli.UsageError{Err: errors.New("nothing was deleted; without a terminal, add --yes")}
		}
		if err := terminal.Confirm("Delete these volumes and all their data?"); err != nil {
			return err
		}
	}
	for _, v := range unused {
		// The list may be old by now, and the ID may refer to a volume that has been chosen since.
		now, failure := c.Volume(ctx, v.ID)
		if failure == nil && (now.State != v.State || now.PersistenceID != v.PersistenceID) {
			failure = errors.New(cli.Printable(v.ID + " is kept, because it has changed"))
		}
		if failure == nil {
			failure = destroyVolume(consent.Deleting(ctx, now.ID), c, out, now)
		}
		err = errors.Join(err, failure)
	}
	return err
}

// hasData reports whether a task or a restore has filled a generation.
func hasData(v marathonapi.Volume) bool { return v.LastUsedAt != "" || v.Restored }
