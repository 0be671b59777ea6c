package app

import (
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
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

func newAppShowCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "show ID", Short: "Show the instances of an app, and what it is waiting for", Args: cli.Arguments(1, 1, "an app id")})
	set := flags.On(command.Flags())
	way, listing := apps.DefineMarathon(set), cli.DefineListing(set)
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			found, err := way.App(ctx, args[0], marathonapi.EmbedScaling, marathonapi.EmbedImages, marathonapi.EmbedNames,
				marathonapi.EmbedRollout, marathonapi.EmbedDomains, marathonapi.EmbedUnusedVolumes, marathonapi.EmbedDiagnosis)
			if err != nil {
				return cli.Listed{}, err
			}
			app := apps.ShownApp{App: found, OneOffs: oneOffs(ctx, way.API, found.GetId()), Ports: apps.PortsOf(ctx, way.API, found)}
			app.Volumes, err = apps.NamedVolumes(ctx, way.API, found)
			table := func(out io.Writer) error { return printApp(out, app) }
			return cli.Listed{Objects: app, Names: []string{app.GetId()}, Table: table}, err
		})
	}
	return command
}

func printApp(out io.Writer, a apps.ShownApp) error {
	title := fmt.Sprintf("%s: %d of %d instances running, %s", cli.Printable(a.GetId()), a.Running, a.GetInstances(), a.Status())
	fmt.Fprintln(out, strings.TrimSuffix(title, ", "))
	for _, image := range a.Images.GetNames() {
		fmt.Fprintln(out, "image", cli.Printable(image))
	}
	printNames(out, a.Names)
	printScaling(out, a.Scaling)
	printDomains(out, a.Domains...)
	if failure := a.LastFailure; failure.GetState() == "TASK_FINISHED" && a.Finished > 0 {
		fmt.Fprintf(out, "finished at %s on %s\n", failure.GetTimestamp(), cli.Printable(target.Host(failure.GetHost())))
	} else if failure.GetState() != "" {
		fmt.Fprintf(out, "last failure, at %s on %s: %s %s\n", failure.GetTimestamp(), cli.Printable(target.Host(failure.GetHost())),
			failure.GetState(), cli.Printable(text.FirstLine(failure.GetMessage())))
	}
	printHosts(out, a)
	printRollout(out, a)
	for _, volume := range a.Volumes {
		fmt.Fprintln(out, "volume", volume)
	}
	for _, problem := range a.UnusedVolumes {
		fmt.Fprintln(out, "warning:", cli.Printable(problem))
	}
	if err := printMembers(out, a); err != nil || len(a.Tasks) == 0 {
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "TASK\tSTATE\tHOST\tPORTS\tVERSION\tOPEN TO")
	for _, task := range a.Tasks {
		ports := strings.Trim(fmt.Sprint(task.Ports), "[]")
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", cli.Printable(task.GetId()), task.GetState(), cli.Printable(task.GetHost()), ports, task.GetVersion(),
			a.Ports.Column(task.GetId(), task.Ports))
	}
	return table.Flush()
}

// printHosts names the hosts that the tables list by their addresses.
func printHosts(out io.Writer, a apps.ShownApp) {
	var hosts []string
	for _, task := range a.Tasks {
		if named := target.Host(task.GetHost()); named != task.GetHost() {
			hosts = append(hosts, named)
		}
	}
	if slices.SortFunc(hosts, cli.Natural); len(hosts) > 0 {
		fmt.Fprintln(out, "on", cli.Printable(strings.Join(slices.Compact(hosts), ", ")))
	}
}

func printScaling(out io.Writer, notes []*pb.ScalingNote) {
	for _, note := range notes {
		fmt.Fprintln(out, cli.Printable(note.GetText()))
	}
}
