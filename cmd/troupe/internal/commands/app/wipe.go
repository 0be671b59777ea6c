package app

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newAppWipeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "wipe ID TASK",
		Short: "Give up an instance with its volumes, for example after its host is lost",
		Long: `Stop the instance of a task, and delete its volumes without a name. If its host is unreachable, they are deleted when it returns.
A new instance starts with empty volumes. Named volumes are kept.`,
		Args: cli.Arguments(2, 2, "an app and one of its tasks"),
	}
	set := flags.On(command.Flags())
	way, user, yes := apps.DefineMarathon(set), consent.Define(set), cli.DefineYesForVolumes(command)
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		id, task := args[0], args[1]
		if *yes {
			user.AcceptDeletion(appid.Absolute(id))
		}
		if err := user.Do(command.Context(), func(ctx context.Context) error { return way.WipeTask(ctx, id, task) }); err != nil {
			return cli.ForScripts(err)
		}
		_, err := fmt.Fprintf(command.OutOrStdout(), "%s: given up\n", cli.Printable(task))
		return err
	}
	return command
}
