package volumes

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/units"
)

// listedVolume is a volume with the facts that the leading master adds, as far as they are known.
type listedVolume struct {
	marathonapi.Volume
	UsedBytes      *int64 `json:"usedBytes,omitempty"`
	LastSnapshotAt string `json:"lastSnapshotAt,omitempty"`
}

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List named volumes with their hosts, apps, used sizes and last snapshots", Args: cli.NoArguments})
	set := flags.On(command.Flags())
	c, listing := defineClient(set), cli.DefineListing(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			found, err := c.Volumes(ctx)
			volumes := withUsage(ctx, c.Client, found)
			listed := cli.Listed{Objects: volumes, Table: func(out io.Writer) error { return printVolumes(out, volumes) }}
			for _, volume := range volumes {
				listed.Names = append(listed.Names, volume.ID)
			}
			return listed, err
		})
	}
	return command
}

func printVolumes(out io.Writer, volumes []listedVolume) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "VOLUME\tSTATE\tHOST\tSIZE\tAPPS\tUSED\tSNAPSHOT")
	for _, v := range volumes {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", cli.Printable(v.ID), cli.Printable(v.State), cli.Printable(cmp.Or(v.Host, "-")), v.Limit(),
			cli.Printable(cmp.Or(strings.Join(v.Apps, ","), "-")), v.usedSize(), v.snapshotAge())
	}
	err := table.Flush()
	for _, v := range volumes {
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

// withUsage adds the used sizes and the times of the last snapshots. Without a leading master that has them, they stay unknown.
func withUsage(ctx context.Context, marathon marathonapi.Client, found []marathonapi.Volume) []listedVolume {
	volumes := make([]listedVolume, len(found))
	for i, v := range found {
		volumes[i].Volume = v
	}
	if len(volumes) == 0 {
		return volumes
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	status := &snapshots.Status{}
	if leader, err := marathon.Leader(ctx); err != nil || leader.Get(ctx, snapshots.Path+"?sizes=true", status) != nil {
		return volumes
	}
	latest := map[string]string{} // by persistence ID
	for _, one := range status.Snapshots {
		latest[one.PersistenceId] = time.Unix(one.Time, 0).UTC().Format(time.RFC3339)
	}
	for i, v := range volumes {
		if size := ordered.First(status.Sizes, func(s *snapshots.VolumeSize) bool {
			return s.AgentId == v.AgentID && s.PersistenceId == v.PersistenceID
		}); size != nil {
			volumes[i].UsedBytes = &size.Bytes
		}
		if v.PersistenceID != "" {
			volumes[i].LastSnapshotAt = latest[v.PersistenceID]
		}
	}
	return volumes
}

func (v listedVolume) usedSize() string {
	if v.UsedBytes == nil {
		return "-"
	}
	return units.FormatSize(*v.UsedBytes)
}

func (v listedVolume) snapshotAge() string {
	at, err := time.Parse(time.RFC3339, v.LastSnapshotAt)
	if err != nil {
		return "-"
	}
	return cli.Age(float64(at.Unix()))
}
