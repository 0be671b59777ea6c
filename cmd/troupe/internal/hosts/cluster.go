package hosts

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/remote"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/operator"
)

// cluster is the cluster that a command works on.
type cluster struct {
	// selection contains the flags that select it, such as --context=prod.
	selection []string
	// out gets the progress and the result, and notes the warnings.
	out, notes io.Writer
	dialer     remote.Dialer
}

// atCluster defines the flags that select a cluster, and makes a command run a function.
func atCluster(command *cobra.Command, run func(ctx context.Context, c *cluster, args []string) error) {
	set := flags.On(command.Flags())
	cli.DefineMasterFlags(set)
	cli.DefineAccessFlags(set)
	command.RunE = func(command *cobra.Command, args []string) error {
		c := &cluster{out: command.OutOrStdout(), notes: command.ErrOrStderr()}
		for _, name := range append([]string{"context"}, cli.ContextFlags...) {
			if set.Changed(name) {
				c.selection = append(c.selection, "--"+name+"="+set.Lookup(name).Value.String())
			}
		}
		return cli.ForScripts(run(command.Context(), c, args))
	}
}

// servers are the leading master and the services of a cluster.
type servers struct {
	leader   cli.Endpoint
	marathon apps.Marathons
	// services finds others, such as Chronos.
	services *cli.Cluster
}

// find returns the cluster's servers. It reads the context again, whose masters can change during a command.
func (c *cluster) find(ctx context.Context) (servers, error) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	master, way, marathon := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set), apps.DefineMarathons(set)
	if err := set.Parse(c.selection); err != nil {
		return servers{}, err
	}
	leader, err := master.Leader(ctx, way)
	services := cli.ClusterOf(set, master, way)
	return servers{leader, marathon.In(services), services}, err
}

// troupe runs a command for operators or for volumes in this process, such as drain, on this cluster.
func (c *cluster) troupe(ctx context.Context, args ...string) error {
	root := &cobra.Command{Use: "troupe", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(append(operator.Commands(), volumes.NewCommand())...)
	root.SetOut(c.out)
	root.SetErr(c.notes)
	root.SetArgs(append(args, c.selection...))
	return root.ExecuteContext(ctx)
}

// report prints a line of progress.
func (c *cluster) report(format string, values ...any) { fmt.Fprintf(c.out, format+"\n", values...) }
