package app

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newAppRebalanceCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rebalance [ID]",
		Short: "Spread instances evenly over the agents, for example after a host has returned",
		Long: `Move instances of an app, a pod, a group or all apps, one at a time, while an agent has two more of them than another agent that is suitable
and has room. The upgradeStrategy of each app applies; by default, a replacement is ready before the old instance stops.`,
		Args: cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	way, timeout := apps.DefineMarathon(set), apps.DefineMoveTimeout(set)
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return cli.ForScripts(rebalance(command.Context(), way.API, command.OutOrStdout(), command.ErrOrStderr(),
			appid.Absolute(strings.Join(args, "")), *timeout))
	}
	return command
}

func rebalance(ctx context.Context, client marathonapi.Client, out, notes io.Writer, id string, timeout time.Duration) error {
	var found *pb.MovesFound
	if _, err := client.Moves(ctx, nil); err != nil {
		return err
	}
	begun, err := client.Rebalance(ctx, id)
	if err != nil {
		return err
	}
	for _, skipped := range begun.Moves {
		if skipped.AppId == id {
			return cli.Refused(fmt.Errorf("can't rebalance %s: %s", id, skipped.Reason))
		}
		fmt.Fprintf(out, "%s: skipped, because %s\n", cli.Printable(skipped.AppId), skipped.Reason)
	}
	ours := func(app string) bool { return slices.Contains(begun.Rebalancing, app) }
	noted := map[string]bool{} // by task
	err = apps.AwaitMoves(ctx, timeout, func() (open []*pb.Move, done bool, err error) {
		found, err = client.Moves(ctx, nil)
		open = slices.DeleteFunc(found.Moves, func(one *pb.Move) bool { return !ours(one.AppId) })
		for _, one := range open {
			if !noted[one.TaskId] {
				noted[one.TaskId] = true
				client.NoteLostAddresses(ctx, notes, []*pb.Move{one})
			}
		}
		return open, len(open) == 0 && !slices.ContainsFunc(found.Rebalancing, ours), err
	})
	if err != nil {
		return err
	}
	moved := slices.DeleteFunc(begun.Rebalancing, func(app string) bool { return found.Moved[app] == 0 })
	for _, app := range moved {
		fmt.Fprintf(out, "%s: moved %d of its instances\n", cli.Printable(app), found.Moved[app])
	}
	if len(moved) == 0 {
		_, err = fmt.Fprintln(out, "nothing to move")
	}
	return err
}
