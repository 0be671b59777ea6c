package operator

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

func newResolveCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "resolve [MASTER]",
		Short: "Print the address of the leading master",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return cli.UsageError{Err: fmt.Errorf("expected at most one argument, the master; got %d", len(args))}
			}
			return nil
		},
	})
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	command.RunE = func(command *cobra.Command, args []string) error {
		if len(args) > 0 {
			if err := set.Set("master", args[0]); err != nil {
				return cli.UsageError{Err: err}
			}
		}
		address, err := leaderAddress(command.Context(), master, way)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(command.OutOrStdout(), address)
		return err
	}
	return command
}

// leaderAddress returns the address from ZooKeeper or, without ZooKeeper, from a master.
func leaderAddress(ctx context.Context, p cli.MasterFlags, way cli.AccessFlags) (string, error) {
	leader, info, err := p.Detect(ctx, way)
	if err != nil {
		return "", err
	}
	if info.GetId() == "" {
		answer, err := leader.MasterCall(ctx, masterv1.Call_GET_MASTER)
		if err != nil {
			return "", err
		}
		info = answer.GetGetMaster().GetMasterInfo()
	}
	address := strings.TrimPrefix(info.GetPid(), "master@")
	if address == "" {
		return "", fmt.Errorf("master %s has no leading master", leader.Address)
	}
	return address, nil
}
