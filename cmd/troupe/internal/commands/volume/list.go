package volume

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
)

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List named volumes with their hosts, apps, used sizes and last snapshots", Args: cli.NoArguments})
	set := flags.On(command.Flags())
	c, listing := defineClient(set), cli.DefineListing(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			found, err := c.Volumes(ctx)
			generations := volumes.WithUsage(ctx, c.Client, found)
			listed := cli.Listed{Objects: generations, Table: func(out io.Writer) error { return printVolumes(out, generations) }}
			for _, volume := range generations {
				listed.Names = append(listed.Names, volume.ID)
			}
			return listed, err
		})
	}
	return command
}

func printVolumes(out io.Writer, found []volumes.ListedVolume) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	header := "VOLUME\tSTATE\tHOST\tSIZE\tAPPS\tUSED\tSNAPSHOT"
	// HOST is the agent's hostname, which is an address on hosts without a name in the DNS.
	hasNames := slices.ContainsFunc(found, func(v volumes.ListedVolume) bool { return target.HostName(v.Host) != v.Host })
	if hasNames {
		header += "\tHOST NAME"
	}
	fmt.Fprintln(table, header)
	for _, v := range found {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s", cli.Printable(v.ID), cli.Printable(v.State), cli.Printable(cmp.Or(v.Host, "-")), v.Limit(),
			cli.Printable(cmp.Or(strings.Join(v.Apps, ","), "-")), v.UsedSize(), v.SnapshotAge())
		if hasNames {
			fmt.Fprint(table, "\t", cli.Printable(cmp.Or(target.HostName(v.Host), "-")))
		}
		fmt.Fprintln(table)
	}
	err := table.Flush()
	for _, v := range found {
		if v.Problem != "" {
			fmt.Fprintln(out, cli.Printable(v.Problem))
		} else if v.Move != nil && v.Move.State == "failed" {
			fmt.Fprintln(out, cli.Printable(v.Move.Text))
		} else if v.Move != nil {
			fmt.Fprintln(out, cli.Printable("volume "+v.Name+" is being moved: "+v.Move.Text))
		}
	}
	return err
}
