// Package volumes implements `troupe volume`, and the restores that other commands request.
package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/hostnames"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumeflag"
)

// client adds the steps of the commands to Marathon's API.
type client struct {
	marathonapi.Client
	// waiting is set if the caller shows the activity of several requests itself. See RestoreLost.
	waiting func(problem string)
}

func defineClient(set *flags.Set) client { return client{Client: marathonapi.Define(set)} }

// showActivity is like cli.ShowActivity, but shows nothing if the caller runs several requests concurrently.
func (c client) showActivity(at func() string) (end func()) {
	if c.waiting != nil {
		return func() {}
	}
	return cli.ShowActivity(at)
}

// volumeTimeout is how long commands wait for an agent that creates or deletes a volume.
const volumeTimeout = time.Minute

// awaitVolume waits until a volume has a state. After the timeout, its error contains the volume's problem.
func (c client) awaitVolume(ctx context.Context, volume marathonapi.Volume, done func(marathonapi.Volume) bool) (marathonapi.Volume, error) {
	var problem atomic.Pointer[string]
	problem.Store(new(volume.Problem))
	defer c.showActivity(func() string { return cli.Printable(*problem.Load()) })()
	for began := time.Now(); !done(volume); {
		if time.Since(began) > volumeTimeout {
			return volume, cli.NotRunning(errors.New(cli.Printable(volume.Problem)))
		}
		if !sleep.For(ctx, marathonapi.PollInterval) {
			return volume, context.Cause(ctx)
		}
		now, err := c.Volume(ctx, volume.ID)
		if err != nil {
			return volume, err
		}
		volume = now
		problem.Store(new(volume.Problem))
	}
	return volume, nil
}

func (c client) complete(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return cli.CompleteFrom(func(ctx context.Context) (ids []string, err error) {
		volumes, err := c.Volumes(ctx)
		for _, volume := range volumes {
			ids = append(ids, strings.TrimPrefix(volume.ID, "/"))
		}
		return ids, err
	})(command, args, typed)
}

// NewCommand returns the command `troupe volume`.
func NewCommand() *cobra.Command {
	parent := &cobra.Command{
		Use:   "volume",
		Short: "Manage named volumes",
		Long: `Manage named volumes. A named volume is on one host, where all apps and jobs that name it run. It outlives them, and only
"troupe volume delete" removes it. Tasks start only on the data that it last had.

A restore adds a generation. The one that it replaces is kept as NAME@GENERATION, for backup, use and delete.`,
	}
	parent.AddCommand(newListCommand(), newCreateCommand(), newBackupCommand(), newRestoreCommand(),
		newMoveCommand(), newUseCommand(), newDeleteCommand(), newPruneCommand())
	return parent
}

// defineSettings defines the flags for a new generation, and returns a function that checks their values.
func defineSettings(set *flags.Set, c client, defaultHost, defaultSize string) func(context.Context) (marathonapi.VolumeSettings, error) {
	host := set.FlagSet.String("host", "", "host for the volume, or the ID of its agent (default: "+defaultHost+")")
	size := set.FlagSet.String("size", "", "disk space to reserve, such as 2GB (default: "+defaultSize+")")
	return func(ctx context.Context) (settings marathonapi.VolumeSettings, err error) {
		if *size != "" {
			if settings.Size, err = volumeflag.ParseMegabytes(*size); err != nil {
				return settings, cli.UsageError{Err: fmt.Errorf("flag --size: %w", err)}
			}
		}
		settings.Host = c.listedHost(ctx, *host)
		return settings, c.checkHost(ctx, settings.Host)
	}
}

// listedHost returns the name under which the agent of a host is listed.
func (c client) listedHost(ctx context.Context, host string) string {
	if host == "" {
		return ""
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return host
	}
	return hostnames.Listed(ctx, leader, host)[0]
}

// checkHost returns an error for a host without an agent. If the agents are unknown, Marathon waits for the host instead.
func (c client) checkHost(ctx context.Context, host string) error {
	var found struct {
		Agents []struct{ ID, Hostname string } `json:"slaves"`
	}
	if host == "" {
		return nil
	}
	if leader, err := c.Leader(ctx); err != nil || leader.Get(ctx, "/master/slaves", &found) != nil || len(found.Agents) == 0 {
		return nil
	}
	var hosts []string
	for _, agent := range found.Agents {
		if host == agent.ID || host == agent.Hostname {
			return nil
		}
		hosts = append(hosts, agent.Hostname)
	}
	return cli.NotFound(fmt.Errorf("flag --host: no agent on %q%s; `troupe agents` lists the hosts", host, cli.DidYouMean(host, hosts)))
}

func newCreateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create a named volume",
		Long:    "Create a named volume, for a job or to choose its host. The volumes of apps are created when they are needed.",
		Example: `  troupe volume create shop/dumps --host=host2`,
		Args:    cli.Arguments(1, 1, "a volume name"),
	}
	set := flags.On(command.Flags())
	c := defineClient(set)
	read := defineSettings(set, c, "the one with the most free disk space", "no limit")
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		settings, err := read(ctx)
		if err != nil {
			return cli.ForScripts(err)
		}
		volume, err := Create(ctx, c.Client, args[0], settings)
		if err == nil {
			_, err = fmt.Fprintln(command.OutOrStdout(), volume)
		}
		return cli.ForScripts(err)
	}
	return command
}

// Create creates an empty volume unless it exists, and waits until it has a host.
func Create(ctx context.Context, marathon marathonapi.Client, name string, settings marathonapi.VolumeSettings) (marathonapi.Volume, error) {
	volume, err := marathon.CreateVolume(ctx, name, settings)
	if err != nil {
		return volume, err
	}
	return client{Client: marathon}.awaitVolume(ctx, volume, func(v marathonapi.Volume) bool { return v.State != "creating" })
}

func newDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delete NAME[@GENERATION]",
		Short: "Delete a named volume and its data",
		Long: `Delete one generation of a named volume and its data. This is refused while a task uses it, or apps or jobs name it. On a
terminal, the command asks for confirmation.`,
		Args: cli.Arguments(1, 1, "a volume name"),
	}
	set := flags.On(command.Flags())
	c, yes := defineClient(set), volumeflag.DefineYes(command)
	command.ValidArgsFunction = c.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return cli.ForScripts(c.deleteVolume(command.Context(), command.OutOrStdout(), command.ErrOrStderr(), args[0], *yes))
	}
	return command
}

func (c client) deleteVolume(ctx context.Context, out, errorOutput io.Writer, id string, yes bool) error {
	volume, err := c.Volume(ctx, id)
	if err != nil {
		return err
	}
	if volume.State == "ready" && len(volume.Apps) == 0 && volume.Problem != "" { // An app may need it later.
		fmt.Fprintln(errorOutput, cli.Printable("warning: "+volume.Problem))
	}
	if len(volume.Apps) == 0 && !yes { // Otherwise Marathon refuses.
		if err := terminal.Confirm("Delete " + cli.Printable(volume.ID+" on "+cmp.Or(target.Host(volume.Host), "its host")) + " and all its data?"); err != nil {
			return err
		}
	}
	if err := c.destroyVolume(ctx, out, volume); err != nil {
		return err
	}
	return c.printKept(ctx, out, volume.Name)
}

// destroyVolume deletes a volume, and waits for that if its agent is connected.
func (c client) destroyVolume(ctx context.Context, out io.Writer, volume marathonapi.Volume) error {
	deleting, err := c.DeleteVolume(ctx, volume.ID)
	if err != nil {
		return err
	}
	deleting, err = c.awaitVolume(ctx, deleting, func(v marathonapi.Volume) bool { return v.State != "deleting" || !deleting.Available })
	isSame := deleting.PersistenceID != "" && deleting.PersistenceID == volume.PersistenceID && deleting.AgentID == volume.AgentID
	switch {
	case err == nil && isSame && deleting.State != "deleting" && deleting.State != "deleted":
		return errors.New(cli.Printable(volume.ID + " is still listed, probably because its host has reported further writes; check `troupe volume list`, and repeat the command"))
	case cli.IsNotFound(err) || err == nil && deleting.State != "deleting":
		result := ": deleted"
		if !volume.Available && volume.State != "creating" && volume.State != "restoring" && volume.Host != "" {
			result += " from the list; its files were not found, and are deleted if they return to " + target.Host(volume.Host) + " within seven days"
		}
		fmt.Fprintln(out, cli.Printable(volume.ID+result))
	case err != nil:
		return err
	default:
		fmt.Fprintln(out, cli.Printable(deleting.Problem))
	}
	return nil
}

// printKept names the replaced generations of a volume, which still use disk space.
func (c client) printKept(ctx context.Context, out io.Writer, name string) error {
	volumes, err := c.Volumes(ctx)
	for _, v := range volumes {
		switch {
		case v.Name != name || !v.IsKept():
		case !v.Available && v.Problem != "":
			fmt.Fprintln(out, cli.Printable(v.Problem))
		case v.State == "abandoned":
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("%s on %s is from an unfinished restore, and is kept until `troupe volume delete %[1]s`", v.ID, target.Host(v.Host))))
		default:
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("%s on %s is kept until `troupe volume delete %[1]s`", v.ID, target.Host(v.Host))))
		}
	}
	return err
}
