package app

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

func newAppWipeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "wipe ID TASK",
		Short: "Give up an instance with its volumes, for example after its host is lost",
		Long: `Stop the instance of a task, and delete its volumes without a name. If its host is unreachable, they are deleted when it returns.
A new instance starts with empty volumes. Named volumes are kept.`,
		Args: cli.Arguments(2, 2, "an app and one of its tasks"),
	}
	way, yes := apps.DefineMarathon(flags.On(command.Flags())), cli.DefineYesForVolumes(command)
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		id, task := args[0], args[1]
		if !*yes {
			if err := terminal.Confirm(cli.Printable("This deletes the volumes without a name of " + task + ", and their data. Continue?")); err != nil {
				return err
			}
		}
		if err := way.WipeTask(command.Context(), id, task); err != nil {
			return cli.ForScripts(err)
		}
		_, err := fmt.Fprintf(command.OutOrStdout(), "%s: given up\n", cli.Printable(task))
		return err
	}
	return command
}
