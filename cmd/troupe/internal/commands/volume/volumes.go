// Package volume implements `troupe volume`.
package volume

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
)

func defineClient(set *flags.Set) volumes.Client {
	return volumes.Client{Client: marathonapi.Define(set)}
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
func defineSettings(set *flags.Set, c volumes.Client,
	defaultHost, defaultSize string) func(context.Context) (marathonapi.VolumeSettings, error) {
	host := set.FlagSet.String("host", "", "host for the volume, or the ID of its agent (default: "+defaultHost+")")
	size := set.FlagSet.String("size", "", "disk space to reserve, such as 2GB (default: "+defaultSize+")")
	return func(ctx context.Context) (settings marathonapi.VolumeSettings, err error) {
		if *size != "" {
			if settings.Size, err = cli.ParseMegabytes(*size); err != nil {
				return settings, cli.UsageError{Err: fmt.Errorf("flag --size: %w", err)}
			}
		}
		settings.Host = listedHost(ctx, c, *host)
		return settings, checkHost(ctx, c, settings.Host)
	}
}

// listedHost returns the name under which the agent of a host is listed.
func listedHost(ctx context.Context, c volumes.Client, host string) string {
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
func checkHost(ctx context.Context, c volumes.Client, host string) error {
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
		volume, err := volumes.Create(ctx, c.Client, args[0], settings)
		if err == nil {
			_, err = fmt.Fprintln(command.OutOrStdout(), volume)
		}
		return cli.ForScripts(err)
	}
	return command
}

func newDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delete NAME[@GENERATION]",
		Short: "Delete a named volume and its data",
		Long: `Delete one generation of a named volume and its data. This is refused while a task uses it, or apps or jobs name it. On a
terminal, the command asks for confirmation. Scripts need --yes.`,
		Args: cli.Arguments(1, 1, "a volume name"),
	}
	set := flags.On(command.Flags())
	c, user, yes := defineClient(set), consent.Define(set), cli.DefineYesForVolumes(command)
	command.ValidArgsFunction = c.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return cli.ForScripts(deleteVolume(command, c, user, args[0], *yes))
	}
	return command
}

func deleteVolume(command *cobra.Command, c volumes.Client, user *consent.Consent, id string, yes bool) error {
	ctx, out := command.Context(), command.OutOrStdout()
	volume, err := c.Volume(ctx, id)
	if err != nil {
		return err
	}
	if volume.State == "ready" && len(volume.Apps) == 0 && volume.Problem != "" { // An app may need it later.
		fmt.Fprintln(command.ErrOrStderr(), cli.Printable("warning: "+volume.Problem))
	}
	if yes {
		user.AcceptDeletion(volume.ID)
	}
	if err := user.Do(ctx, func(ctx context.Context) error { return destroyVolume(ctx, c, out, volume) }); err != nil {
		return err
	}
	return printKept(ctx, c, out, volume.Name)
}

// destroyVolume deletes a volume, and waits for that if its agent is connected.
func destroyVolume(ctx context.Context, c volumes.Client, out io.Writer, volume marathonapi.Volume) error {
	deleting, err := c.DeleteVolume(ctx, volume.ID)
	if err != nil {
		return err
	}
	deleting, err = c.AwaitVolume(ctx, deleting, func(v marathonapi.Volume) bool { return v.State != "deleting" || !deleting.Available })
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
func printKept(ctx context.Context, c volumes.Client, out io.Writer, name string) error {
	found, err := c.Volumes(ctx)
	for _, v := range found {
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
