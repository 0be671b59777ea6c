package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumeflag"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Volume is one generation of a named volume, as /v2/volumes shows it.
type Volume struct {
	ID            string   `json:"id"`
	Name          string   `json:"name"`
	Generation    int      `json:"generation"`
	State         string   `json:"state"`
	Available     bool     `json:"available"`
	Host          string   `json:"host"`
	AgentID       string   `json:"agentId"`
	PersistenceID string   `json:"persistenceId"`
	Size          int64    `json:"size"`
	Apps          []string `json:"apps"`
	CreatedAt     string   `json:"createdAt"`
	Problem       string   `json:"problem"`
	Restored      bool     `json:"restored"`
	LastUsedAt    string   `json:"lastUsedAt"`
	Lost          bool     `json:"lost,omitempty"`
	// `troupe volume list` adds the following fields from the leading master, as far as they are known.
	UsedBytes      *int64 `json:"usedBytes,omitempty"`
	LastSnapshotAt string `json:"lastSnapshotAt,omitempty"`
}

// IsCurrent reports whether tasks use this generation.
func (v Volume) IsCurrent() bool {
	return v.ID == v.Name && v.State != "orphaned" && v.State != "reclaimed"
}

// isKept reports whether only `troupe volume use` can make this generation of a named volume the current one.
func (v Volume) isKept() bool { return v.State == "replaced" || v.State == "abandoned" }

func (v Volume) size() string {
	if v.Size == 0 {
		return "no limit"
	}
	return cli.Megabytes(float64(v.Size))
}

func (v Volume) String() string {
	return cli.Printable(fmt.Sprintf("%s: %s on %s, generation %d, %s", v.ID, v.State, cmp.Or(v.Host, "no host yet"), v.Generation, v.size()))
}

func volumePath(id string) string {
	return "/v2/volumes" + (&url.URL{Path: appid.Absolute(id)}).EscapedPath()
}

// VolumesOf returns all generations of the named volumes of a Marathon instance.
func VolumesOf(ctx context.Context, marathon cli.Service) ([]Volume, error) {
	found := struct{ Volumes []Volume }{}
	err := clientOf(marathon).Get(ctx, "/v2/volumes", &found)
	return found.Volumes, withoutVolumes(marathon, err)
}

// withoutVolumes explains the response of a Marathon instance that doesn't have the resource.
func withoutVolumes(marathon cli.Service, err error) error {
	if unsupported := clientOf(marathon).Unsupported(err, "has no named volumes"); unsupported != nil {
		return cli.NotFound(unsupported)
	}
	return err
}

// volume sends a request about one volume.
func (p marathonAddress) volume(ctx context.Context, method, id, action string, body any) (Volume, error) {
	if appid.Absolute(id) == "/" || strings.Contains(id, ":") {
		return Volume{}, cli.UsageError{Err: fmt.Errorf("invalid volume name %q", id)}
	}
	var found struct{ Volume Volume }
	err := p.Call(ctx, method, volumePath(id)+action, body, &found)
	return found.Volume, withoutVolumes(p.Service, err)
}

// volumeTimeout is how long commands wait for an agent that creates or deletes a volume.
const volumeTimeout = time.Minute

// awaitVolume waits until a volume has a state. After the timeout, its error contains the volume's problem.
func (p marathonAddress) awaitVolume(ctx context.Context, volume Volume, done func(Volume) bool) (Volume, error) {
	var problem atomic.Pointer[string]
	problem.Store(new(volume.Problem))
	defer p.showActivity(func() string { return cli.Printable(*problem.Load()) })()
	for began := time.Now(); !done(volume); {
		if time.Since(began) > volumeTimeout {
			return volume, cli.NotRunning(errors.New(cli.Printable(volume.Problem)))
		}
		if !sleep.For(ctx, lookAgain) {
			return volume, context.Cause(ctx)
		}
		now, err := p.volume(ctx, "GET", volume.ID, "", nil)
		if err != nil {
			return volume, err
		}
		volume = now
		problem.Store(new(volume.Problem))
	}
	return volume, nil
}

func (p marathonAddress) completeVolume(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return cli.CompleteFrom(func(ctx context.Context) (ids []string, err error) {
		volumes, err := VolumesOf(ctx, p.Service)
		for _, volume := range volumes {
			ids = append(ids, strings.TrimPrefix(volume.ID, "/"))
		}
		return ids, err
	})(command, args, typed)
}

func newVolumeCommand() *cobra.Command {
	parent := &cobra.Command{
		Use:   "volume",
		Short: "Manage named volumes",
		Long: `Manage named volumes. A named volume is on one host, where all apps and jobs that name it run. It outlives them, and only
"troupe volume delete" removes it. Tasks start only on the data that it last had.

A restore adds a generation. The one that it replaces is kept as NAME@GENERATION, for backup, use and delete.`,
	}
	parent.AddCommand(newVolumeListCommand(), newVolumeCreateCommand(), newVolumeBackupCommand(), newVolumeRestoreCommand(),
		newVolumeUseCommand(), newVolumeDeleteCommand(), newVolumePruneCommand())
	return parent
}

func newVolumeListCommand() *cobra.Command {
	command := &cobra.Command{Use: "list", Short: "List named volumes with their hosts, apps, used sizes and last snapshots", Args: cli.NoArguments}
	set := flags.On(command.Flags())
	way, listing := defineMarathonPlace(set), cli.DefineListing(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			volumes, err := VolumesOf(ctx, way.Service)
			if err == nil {
				way.addUsage(ctx, volumes)
			}
			listed := cli.Listed{Objects: volumes, Table: func(out io.Writer) error { return printVolumes(out, volumes) }}
			for _, volume := range volumes {
				listed.Names = append(listed.Names, volume.ID)
			}
			return listed, err
		})
	}
	return command
}

func printVolumes(out io.Writer, volumes []Volume) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "VOLUME\tSTATE\tHOST\tSIZE\tAPPS\tUSED\tSNAPSHOT")
	for _, v := range volumes {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", cli.Printable(v.ID), cli.Printable(v.State), cli.Printable(cmp.Or(v.Host, "-")), v.size(),
			cli.Printable(cmp.Or(strings.Join(v.Apps, ","), "-")), v.usedSize(), v.snapshotAge())
	}
	err := table.Flush()
	for _, v := range volumes {
		if v.Problem != "" {
			fmt.Fprintln(out, cli.Printable(v.Problem))
		}
	}
	return err
}

// VolumeSettings describe a new generation. All fields are optional.
type VolumeSettings struct {
	Host  string `json:"host"`
	Size  int64  `json:"size"` // in MB
	Empty bool   `json:"empty"`
}

// defineVolumeSettings defines the flags for a new generation, and returns a function that checks their values.
func defineVolumeSettings(set *flags.Set, way marathonAddress, defaultHost, defaultSize string) func(context.Context) (VolumeSettings, error) {
	host := set.FlagSet.String("host", "", "host for the volume, or the ID of its agent (default: "+defaultHost+")")
	size := set.FlagSet.String("size", "", "disk space to reserve, such as 2GB (default: "+defaultSize+")")
	return func(ctx context.Context) (settings VolumeSettings, err error) {
		if *size != "" {
			if settings.Size, err = volumeflag.ParseMegabytes(*size); err != nil {
				return settings, cli.UsageError{Err: fmt.Errorf("flag --size: %w", err)}
			}
		}
		settings.Host = *host
		return settings, way.checkHost(ctx, *host)
	}
}

// checkHost returns an error for a host without an agent. If the agents are unknown, Marathon waits for the host instead.
func (p marathonAddress) checkHost(ctx context.Context, host string) error {
	var found struct {
		Agents []struct{ ID, Hostname string } `json:"slaves"`
	}
	if host == "" {
		return nil
	}
	if leader, err := p.leader(ctx); err != nil || leader.Get(ctx, "/master/slaves", &found) != nil || len(found.Agents) == 0 {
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

func newVolumeCreateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create a named volume",
		Long:    "Create a named volume, for a job or to choose its host. The volumes of apps are created when they are needed.",
		Example: `  troupe volume create shop/dumps --host=host2`,
		Args:    cli.Arguments(1, 1, "a volume name"),
	}
	set := flags.On(command.Flags())
	way := defineMarathonPlace(set)
	read := defineVolumeSettings(set, way, "the one with the most free disk space", "no limit")
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		settings, err := read(ctx)
		if err != nil {
			return cli.ForScripts(err)
		}
		volume, err := way.volume(ctx, "PUT", args[0], "", settings)
		if err == nil {
			volume, err = way.awaitVolume(ctx, volume, func(v Volume) bool { return v.State != "creating" })
		}
		if err == nil {
			_, err = fmt.Fprintln(command.OutOrStdout(), volume)
		}
		return cli.ForScripts(err)
	}
	return command
}

func newVolumeDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delete NAME[@GENERATION]",
		Short: "Delete a named volume and its data",
		Long: `Delete one generation of a named volume and its data. This is refused while a task uses it, or apps or jobs name it. On a
terminal, the command asks for confirmation.`,
		Args: cli.Arguments(1, 1, "a volume name"),
	}
	set := flags.On(command.Flags())
	way, yes := defineMarathonPlace(set), defineYes(command)
	command.ValidArgsFunction = way.completeVolume
	command.RunE = func(command *cobra.Command, args []string) error {
		return cli.ForScripts(way.deleteVolume(command.Context(), command.OutOrStdout(), command.ErrOrStderr(), args[0], *yes))
	}
	return command
}

func defineYes(command *cobra.Command) *bool {
	return command.Flags().BoolP("yes", "y", false, "delete volumes without asking for confirmation")
}

func (p marathonAddress) deleteVolume(ctx context.Context, out, errorOutput io.Writer, id string, yes bool) error {
	volume, err := p.volume(ctx, "GET", id, "", nil)
	if err != nil {
		return err
	}
	if volume.State == "ready" && len(volume.Apps) == 0 && volume.Problem != "" { // An app may need it later.
		fmt.Fprintln(errorOutput, cli.Printable("warning: "+volume.Problem))
	}
	if len(volume.Apps) == 0 && !yes { // Otherwise Marathon refuses.
		if err := terminal.Confirm("Delete " + cli.Printable(volume.ID+" on "+cmp.Or(volume.Host, "its host")) + " and all its data?"); err != nil {
			return err
		}
	}
	if err := p.destroyVolume(ctx, out, volume); err != nil {
		return err
	}
	return p.printKept(ctx, out, volume.Name)
}

// destroyVolume deletes a volume, and waits for that if its agent is connected.
func (p marathonAddress) destroyVolume(ctx context.Context, out io.Writer, volume Volume) error {
	deleting, err := p.volume(ctx, "DELETE", volume.ID, "", nil)
	if err != nil {
		return err
	}
	deleting, err = p.awaitVolume(ctx, deleting, func(v Volume) bool { return v.State != "deleting" || !deleting.Available })
	isSame := deleting.PersistenceID != "" && deleting.PersistenceID == volume.PersistenceID && deleting.AgentID == volume.AgentID
	switch {
	case err == nil && isSame && deleting.State != "deleting" && deleting.State != "deleted":
		return errors.New(cli.Printable(volume.ID + " is still listed, probably because its host has reported further writes; check `troupe volume list`, and repeat the command"))
	case cli.IsNotFound(err) || err == nil && deleting.State != "deleting":
		result := ": deleted"
		if !volume.Available && volume.State != "creating" && volume.State != "restoring" && volume.Host != "" {
			result += " from the list; its files were not found, and are deleted if they return to " + volume.Host + " within seven days"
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
func (p marathonAddress) printKept(ctx context.Context, out io.Writer, name string) error {
	volumes, err := VolumesOf(ctx, p.Service)
	for _, v := range volumes {
		switch {
		case v.Name != name || !v.isKept():
		case !v.Available && v.Problem != "":
			fmt.Fprintln(out, cli.Printable(v.Problem))
		case v.State == "abandoned":
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("%s on %s is from an unfinished restore, and is kept until `troupe volume delete %[1]s`", v.ID, v.Host)))
		default:
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("%s on %s is kept until `troupe volume delete %[1]s`", v.ID, v.Host)))
		}
	}
	return err
}

// listedJob contains the fields of a job that relate it to a group.
type listedJob struct {
	Name                 string
	EnvironmentVariables []*chronos.Variable
}

func (j listedJob) group() string {
	return (&chronos.Job{EnvironmentVariables: j.EnvironmentVariables}).Group()
}

// jobs returns the jobs of the cluster's Chronos; none if it has no Chronos.
func (p marathonAddress) jobs(ctx context.Context) (jobs []listedJob, err error) {
	leader, _ := p.Cluster.Leader(ctx)
	if leader == nil {
		return nil, nil
	}
	if found, err := leader.ServiceURLs(ctx, "chronos"); err != nil || len(found) == 0 {
		return nil, nil
	}
	service := builtin.Chronos
	service.Cluster, service.Credential = p.Cluster, cli.CredentialIn("CHRONOS_CREDENTIAL")
	answer, err := service.Send(ctx, "GET", "/v1/scheduler/jobs", nil)
	if err == nil {
		err = json.Unmarshal(answer, &jobs)
	}
	return jobs, err
}
