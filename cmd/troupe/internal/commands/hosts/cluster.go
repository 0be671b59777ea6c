package hosts

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// cluster is the cluster that a command works on.
type cluster struct {
	// selection contains the flags that select the cluster, such as --context=prod.
	selection []string
	// name is the name that the user wants for the cluster and its context. It can be empty.
	name string
	// out receives the progress and the result. notes receives the warnings.
	out, notes io.Writer
	dialer     remote.Dialer
	others     Commands
}

// atCluster defines the flags that select a cluster, and makes a command run a function.
func atCluster(command *cobra.Command, others Commands, run func(ctx context.Context, c *cluster, args []string) error) {
	set := flags.On(command.Flags())
	cli.DefineMasterFlags(set)
	cli.DefineAccessFlags(set)
	command.RunE = func(command *cobra.Command, args []string) error {
		c := &cluster{out: command.OutOrStdout(), notes: command.ErrOrStderr(), others: others}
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
	chronos  jobs.Chronos
}

// find returns the cluster's servers. It reads the context at each call, because a command can add or remove masters.
func (c *cluster) find(ctx context.Context) (servers, error) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	master, way, marathon := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set), apps.DefineMarathons(set)
	chronos := jobs.DefineChronos(set)
	if err := set.Parse(c.selection); err != nil {
		return servers{}, err
	}
	leader, err := master.Leader(ctx, way)
	services := cli.ClusterOf(set, master, way)
	return servers{leader, marathon.In(services), chronos.In(services)}, err
}

// isConfigured reports whether a flag, a variable, a context or a file of this host selects a cluster.
func (c *cluster) isConfigured() bool {
	if len(c.selection) > 0 {
		return true
	}
	master := cli.DefineMasterFlags(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)))
	_, err := master.Find()
	return err != nil || master.Configured()
}

// list returns the cluster's servers and hosts.
func (c *cluster) list(ctx context.Context) (servers, []*host, error) {
	s, err := c.find(ctx)
	if err != nil {
		return s, nil, err
	}
	all, err := listHosts(ctx, s.leader)
	return s, all, err
}

// listSettled is like list, but first waits for the end of a recent election or join, which an interrupted command may have caused.
// After cli.FailoverTime, it returns the hosts as they are.
func (c *cluster) listSettled(ctx context.Context) (servers, []*host, error) {
	s, all, err := c.list(ctx)
	deadline := time.Now().Add(cli.FailoverTime)
	for err == nil && slices.ContainsFunc(all, (*host).isSettling) && time.Now().Before(deadline) && sleep.For(ctx, time.Second) {
		err = eventually(ctx, func() (err error) {
			s, all, err = c.list(ctx)
			return err
		})
	}
	return s, all, err
}

// eventually repeats an attempt for up to a minute, which covers elections and the start of services.
func eventually(ctx context.Context, attempt func() error) error {
	for began := time.Now(); ; {
		if err := attempt(); err == nil || time.Since(began) > time.Minute || !sleep.For(ctx, 250*time.Millisecond) {
			return err
		}
	}
}

// quiet returns a copy of c that discards all output.
func (c *cluster) quiet() *cluster {
	return &cluster{selection: c.selection, out: io.Discard, notes: io.Discard, others: c.others}
}

// troupe runs another command of troupe, such as drain or volume move. The command runs in this process, and uses the selected cluster.
func (c *cluster) troupe(ctx context.Context, args ...string) error {
	root := &cobra.Command{Use: "troupe", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(c.others()...)
	root.SetOut(c.out)
	root.SetErr(c.notes)
	root.SetArgs(append(args, c.selection...))
	return root.ExecuteContext(ctx)
}

// report prints a line of progress.
func (c *cluster) report(format string, values ...any) {
	fmt.Fprintln(c.out, target.Advise(fmt.Sprintf(format, values...)))
}
