package snapshot

import (
	"errors"
	"fmt"
	"path"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func newRestoreCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "restore ID --to=FOLDER",
		Short: "Restore the files of a host path into a new folder",
		Long: `Restore a snapshot of a host path into a folder that doesn't exist yet. No app is changed or restarted: to use the files, stop
the app, and move them into its path. This requires the level admin for /. For volumes, see "troupe volume restore".`,
		Example: "  troupe snapshot restore 1a2b3c4d --to=/srv/uploads.restored",
		Args:    cli.Arguments(1, 1, "the ID of a snapshot"),
	}
	folder := command.Flags().String("to", "", "absolute path of the folder to create on the host")
	host := command.Flags().String("host", "", "host to restore on; by default that of the snapshot")
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if !path.IsAbs(*folder) {
			return cli.UsageError{Err: errors.New("expected --to with the absolute path of a new folder")}
		}
		one, err := snapshotapi.Find(command.Context(), leader, args[0])
		if err != nil {
			return err
		}
		request := &snapshots.RestoreSnapshot{Id: one.Id, Folder: *folder, Agent: &snapshots.Agent{Host: one.Host}}
		if *host != "" {
			request.Agent.Host = hostnames.Listed(command.Context(), leader, *host)[0]
		}
		end := cli.ShowActivity(func() string { return "restoring the files" })
		_, err = snapshotapi.Request(command.Context(), leader, "restore", request)
		if end(); err != nil {
			return err
		}
		for _, omitted := range one.Omitted {
			fmt.Fprintln(command.ErrOrStderr(), "warning: the snapshot lacks the other file system at", cli.Printable(omitted))
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "restored the %s, into %s\n", snapshotapi.Describe(one),
			cli.Printable(snapshots.PathName(request.Agent.Host, path.Clean(*folder))))
		return err
	})
	return command
}
