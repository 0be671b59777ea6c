package operator

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterhost"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

// onHost runs a restore on the host of a master, which has restic and reaches the repository. The kit is only in that command's memory.
func (k kitRestore) onHost(command *cobra.Command, route masterhost.Route, kit *snapshotapi.Kit, at time.Time, dryRun bool) error {
	ctx := command.Context()
	host, err := route.Connect(ctx)
	if err != nil {
		return err
	}
	line := append([]string{"restore", "--kit=/dev/stdin", masterhost.OwnCluster}, masterhost.Arguments(command.Flags(), "wait_for", "drill", "force", "marathon")...)
	if !at.IsZero() { // The host can have another time zone.
		line = append(line, "--at="+at.Format(time.RFC3339Nano))
	}
	run := func(flag string) error {
		return host.Troupe(ctx, string(kit.Marshal()), command.OutOrStdout(), command.ErrOrStderr(), append(line, flag)...)
	}
	if dryRun || !*k.yes && terminal.IsAttended() {
		if err := run("--dry_run"); err != nil || dryRun {
			return err
		}
		if err := terminal.Confirm("Restore this?"); err != nil {
			return err
		}
	}
	return run("--yes")
}

// useContextOf applies the connection settings of a context, such as its SSH destinations. Without --context, it uses the current context
// only if that has one of the masters, because other masters must not receive its credential.
func (k kitRestore) useContextOf(masters []string) error {
	if k.set.Lookup("context").Value.String() == "" {
		contexts, err := cli.ReadContexts()
		if err != nil {
			return err
		}
		listed := cli.SplitList(contexts.Contexts[cmp.Or(os.Getenv("TROUPE_CONTEXT"), contexts.Current)]["master"])
		if !slices.ContainsFunc(masters, func(master string) bool { return slices.Contains(listed, master) }) {
			return nil
		}
	}
	_, err := k.master.Find()
	return err
}

// remindOfContext follows the advice of a restore, whose commands would otherwise change the cluster of the current context.
func remindOfContext(command *cobra.Command, name string) {
	if contexts, err := cli.ReadContexts(); err == nil && contexts.Contexts[name] != nil && contexts.Current != name {
		fmt.Fprintf(command.ErrOrStderr(), "%s isn't the current context; add --context=%[1]s to all commands for this cluster\n", cli.Printable(name))
	}
}
