package migrate

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

func newBackCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "back ZK",
		Short: "Return apps from troupe marathon to the Marathon it replaced",
		Long: "Return apps to the Marathon that " + "`troupe marathon`" + ` replaced. ZK is the --zk of both. Stop all instances of troupe marathon first.

Marathon continues with the apps as they were before the migration, and with their tasks that still run. It does not know newer tasks: it
kills them and starts replacements.`,
		Example: "  troupe migrate back zk://zk1:2181,zk2:2181/marathon",
		Args:    cli.Arguments(1, 1, "the --zk URL of Marathon"),
		RunE: func(command *cobra.Command, args []string) error {
			ensemble, err := zookeeper.Parse(args[0])
			if err != nil {
				return cli.UsageError{Err: err}
			}
			if err := releaseMarathon(command.Context(), ensemble); err != nil {
				return err
			}
			_, err = fmt.Fprintln(command.OutOrStdout(), "Marathon can be started now.")
			return err
		},
	}
}

func releaseMarathon(ctx context.Context, ensemble zookeeper.Ensemble) error {
	session, err := cli.OpenZooKeeper(ctx, ensemble)
	if err != nil {
		return err
	}
	defer session.Close()
	if taken, err := predecessor.MarathonTaken(session, ensemble); err != nil || !taken {
		return errors.Join(err, fmt.Errorf("no Marathon was replaced at %s", ensemble))
	}
	instances, err := election.Count(session, ensemble)
	if err != nil {
		return err
	}
	if instances > 0 {
		return fmt.Errorf("%d instances of troupe marathon are running at %s; stop all of them first", instances, ensemble)
	}
	// The stored data would be outdated if the apps were imported again.
	kept, err := statestore.EditZooKeeper(session, ensemble)
	if err != nil {
		return err
	}
	store := statestore.NewLarge(kept)
	entries, err := store.Fetch()
	if err != nil {
		return err
	}
	keys := make([]string, len(entries))
	for i, entry := range entries {
		keys[i] = entry.Key
	}
	if err := store.Store(nil, keys); err != nil {
		return err
	}
	return predecessor.ReturnMarathon(session, ensemble)
}
