// Package snapshot contains the command `troupe snapshot`.
package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/units"
)

// NewCommand returns `troupe snapshot`.
func NewCommand(keys DataKeys) *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Save volumes and the masters' state outside the cluster",
		Long: `After "troupe snapshot setup", the agents save all named volumes every night with the program restic, and the state of the
masters within an hour after a change. They also save the host paths to which apps and jobs write, under names such as
host1:/srv/uploads. "troupe volume restore --snapshot" restores a volume, and "troupe snapshot restore" a host path.`,
	}
	command.AddCommand(newSetupCommand(keys), newListCommand(), newCreateCommand(), newDeleteCommand(), newCheckCommand(), newPruneCommand(), newAcceptCommand())
	command.AddCommand(newRestoreCommand(), newDeclineCommand())
	return command
}

// volumeIn returns the absolute name in the optional argument.
func volumeIn(args []string) (string, error) {
	if len(args) == 0 {
		return "", nil
	}
	if snapshots.IsPathName(args[0]) {
		return path.Clean(args[0]), nil
	}
	if name := appid.Absolute(args[0]); name != "/" {
		return name, nil
	}
	return "", cli.UsageError{Err: fmt.Errorf("invalid volume name %q", args[0])}
}

func pauseOf(one *snapshots.Snapshot) string {
	switch {
	case one.Live:
		return "live"
	case one.PauseSeconds == 0:
		return "none"
	}
	return fmt.Sprintf("%.3fs", one.PauseSeconds)
}

var columns = []cli.Column[*snapshots.Snapshot]{
	{Name: "ID", Text: (*snapshots.Snapshot).GetId},
	{Name: "VOLUME", Text: func(one *snapshots.Snapshot) string { return snapshotapi.NameOf(one.Volume) }},
	{Name: "TIME", Text: snapshotapi.TimeOf},
	{Name: "SIZE", Text: func(one *snapshots.Snapshot) string { return units.FormatSize(one.Bytes) }, Right: true},
	{Name: "PAUSE", Text: pauseOf, Right: true},
	{Name: "HOST", Text: (*snapshots.Snapshot).GetHost},
	{Name: "KIND", Text: func(one *snapshots.Snapshot) string {
		if one.Manual {
			return "requested"
		}
		return "automatic"
	}},
	{Name: "GENERATION", Text: func(one *snapshots.Snapshot) string {
		if one.Volume == "" || one.Path != "" {
			return "-"
		}
		return fmt.Sprint(one.Generation)
	}},
}

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list [VOLUME]", Short: "List the snapshots, oldest first", Args: cli.Arguments(0, 1, "")})
	set := flags.On(command.Flags())
	listing := cli.DefineListing(set)
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		volume, err := volumeIn(args)
		if err != nil {
			return err
		}
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			status, err := snapshotapi.Status(ctx, leader)
			if err != nil {
				return cli.Listed{}, err
			}
			if status.Problem != "" {
				fmt.Fprintln(command.ErrOrStderr(), "warning: the list may be outdated, because the repository can't be read:", cli.Printable(status.Problem))
			}
			if status.Damaged {
				fmt.Fprintln(command.ErrOrStderr(), "warning: the repository is damaged, so some snapshots may not be restorable; see `troupe trouble`")
			}
			list := status.Snapshots
			if volume != "" {
				list = selectVolume(command.ErrOrStderr(), list, volume)
			}
			objects, names := []json.RawMessage{}, []string{}
			for _, one := range list {
				objects, names = append(objects, codec.AppendJSON(nil, one)), append(names, one.Id)
			}
			return cli.Listed{Objects: objects, Names: names, Table: func(out io.Writer) error { return cli.WriteTable(out, columns, list, false) }}, nil
		})
	})
	return command
}

// selectVolume returns the snapshots of a volume, and prints a note if it has none. The table calls the state "state", so that name
// selects it, unless a volume has it.
func selectVolume(notes io.Writer, all []*snapshots.Snapshot, volume string) []*snapshots.Snapshot {
	byVolume := map[string][]*snapshots.Snapshot{}
	for _, one := range all {
		byVolume[one.Volume] = append(byVolume[one.Volume], one)
	}
	if volume == "/"+snapshotapi.NameOf("") && byVolume[volume] == nil {
		return byVolume[""]
	}
	if delete(byVolume, ""); byVolume[volume] == nil {
		fmt.Fprintln(notes, cli.Printable("note: "+volume+" has no snapshot"+cli.DidYouMean(volume, slices.Sorted(maps.Keys(byVolume)))))
	}
	return byVolume[volume]
}

func newCreateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "create [VOLUME]",
		Short: "Take snapshots now",
		Long: `Take a snapshot of a volume, and of the other volumes and the host paths of its apps. Without an argument, save everything,
including the state of the masters. These snapshots are kept until "troupe snapshot delete".`,
		Args: cli.Arguments(0, 1, ""),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		volume, err := volumeIn(args)
		if err != nil {
			return err
		}
		return create(command, leader, &snapshots.CreateSnapshots{Volume: volume})
	})
	return command
}

// create takes snapshots, and prints each of them with its pause or failure.
func create(command *cobra.Command, leader cli.Endpoint, body *snapshots.CreateSnapshots) error {
	status, err := snapshotapi.Status(command.Context(), leader)
	if err != nil {
		return err
	}
	began := time.Now()
	end := cli.ShowActivity(func() string {
		if time.Since(began) > time.Minute {
			return "still taking snapshots, which continue without this command"
		}
		return "taking snapshots"
	})
	outcome, err := snapshotapi.Request(command.Context(), leader, "create", body)
	end()
	for _, one := range outcome.Snapshots {
		fmt.Fprintf(command.OutOrStdout(), "saved %s, %s new, pause: %s\n", snapshotapi.Describe(one), units.FormatSize(one.AddedBytes), pauseOf(one))
		isSaved := func(at string) bool {
			return slices.ContainsFunc(slices.Concat(status.Snapshots, outcome.Snapshots), func(other *snapshots.Snapshot) bool {
				return other.Volume == snapshots.PathName(one.Host, at)
			})
		}
		for _, gap := range one.Gaps(status.Settings, isSaved) {
			fmt.Fprintln(command.ErrOrStderr(), "warning:", cli.Printable(gap))
		}
		if former, err := snapshotapi.Choose(status, one.Volume, "latest"); err == nil {
			if text := snapshotapi.Shrinking([]*snapshots.Snapshot{former}, one); text != "" {
				fmt.Fprintln(command.ErrOrStderr(), "warning:", text)
			}
		}
	}
	for _, skipped := range outcome.Skipped {
		fmt.Fprintln(command.OutOrStdout(), cli.Printable("skipped "+skipped.Volume+": "+skipped.Error))
	}
	for _, failure := range outcome.Failures {
		verdict := " was not saved: "
		if slices.ContainsFunc(outcome.Snapshots, func(one *snapshots.Snapshot) bool { return one.Volume == failure.Volume }) {
			verdict = " was saved in part: "
		}
		err = errors.Join(err, errors.New(cli.Printable(snapshotapi.NameOf(failure.Volume)+verdict+failure.Error)))
	}
	return err
}

func newDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delete ID",
		Short: "Delete a snapshot",
		Long:  "Delete a snapshot. Its space is freed within a day, or by \"troupe snapshot prune\". On a terminal, the command asks for confirmation.",
		Args:  cli.Arguments(1, 1, "the ID of a snapshot"),
	}
	yes := command.Flags().BoolP("yes", "y", false, "don't ask for confirmation")
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		one, err := snapshotapi.Find(command.Context(), leader, args[0])
		if err != nil {
			return err
		}
		if !*yes {
			if err := terminal.Confirm("Delete the " + snapshotapi.Describe(one) + "?"); err != nil {
				return err
			}
		}
		defer cli.ShowActivity(func() string { return "waiting for the repository" })()
		if _, err = snapshotapi.Request(command.Context(), leader, "delete", &snapshots.DeleteSnapshot{Id: args[0]}); err == nil {
			_, err = fmt.Fprintln(command.OutOrStdout(), "deleted the", snapshotapi.Describe(one))
		}
		return err
	})
	return command
}

func newCheckCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "check",
		Short: "Check the repository for damage",
		Long:  "Check the structure of the repository, and read the next twelfth of its data. The leading master does this every week.",
		Args:  cli.NoArguments,
	}
	all := command.Flags().Bool("all", false, "read all data")
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		if _, err := snapshotapi.Status(command.Context(), leader); err != nil {
			return err
		}
		end := cli.ShowActivity(func() string { return "checking the repository" })
		outcome, err := snapshotapi.Request(command.Context(), leader, "check", &snapshots.CheckRepository{All: *all})
		if end(); err == nil {
			_, err = fmt.Fprintf(command.OutOrStdout(), "no damage found; read part %d of %d of the data\n", outcome.Part, outcome.Parts)
		}
		return err
	})
	return command
}

func newPruneCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "prune",
		Short: "Free unused space in the repository",
		Long: `Remove the expired snapshots, and the data of deleted and failed ones. The leading master does this every day, and after a
snapshot has failed to write to the target.`,
		Args: cli.NoArguments,
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		if _, err := snapshotapi.Status(command.Context(), leader); err != nil {
			return err
		}
		end := cli.ShowActivity(func() string { return "pruning the repository" })
		outcome, err := snapshotapi.Request(command.Context(), leader, "prune", &snapshots.PruneRepository{})
		if end(); err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "removed the unused data; expired snapshots: %d\n", outcome.Expired)
		return err
	})
	return command
}

func newAcceptCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "accept VOLUME",
		Short: "Confirm that a volume has the right files",
		Long: `End the entry of "troupe trouble" about a volume that has shrunk, or that an interrupted "troupe restore --kit --at" hasn't
rolled back. No files or snapshots are changed.`,
		Args: cli.Arguments(1, 1, "a volume name"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		volume, err := volumeIn(args)
		if err != nil {
			return err
		}
		if _, err := snapshotapi.Status(command.Context(), leader); err != nil {
			return err
		}
		if _, err = snapshotapi.Request(command.Context(), leader, "accept", &snapshots.AcceptVolume{Volume: volume}); err == nil {
			_, err = fmt.Fprintln(command.OutOrStdout(), "accepted the present files of", cli.Printable(volume))
		}
		return err
	})
	return command
}
