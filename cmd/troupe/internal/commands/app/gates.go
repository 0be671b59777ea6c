package app

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/text"
)

// printRollout prints the verdict and the last abort of an app, and its runs, canaries and leaving instances.
func printRollout(out io.Writer, a apps.ShownApp) {
	if abort := a.Rollout.GetAbort(); abort != nil {
		fmt.Fprintf(out, "last deployment aborted at %s: %s\n", abort.GetTimestamp(), cli.Printable(text.FirstLine(abort.GetReason())))
	}
	for _, release := range a.Rollout.GetReleases() {
		if release.TaskId != "" {
			fmt.Fprintf(out, "release: %s on %s\n", cli.Printable(release.TaskId), cli.Printable(target.Host(release.Host)))
		}
	}
	for _, line := range a.OneOffs {
		fmt.Fprintln(out, cli.Printable(line))
	}
	for _, task := range a.Tasks {
		if task.GetCanary() {
			fmt.Fprintf(out, "canary: %s on %s\n", cli.Printable(task.GetId()), cli.Printable(target.Host(task.GetHost())))
		}
		if task.GetLeaving() {
			fmt.Fprintf(out, "leaving: %s on %s\n", cli.Printable(task.GetId()), cli.Printable(target.Host(task.GetHost())))
		}
	}
	for _, one := range a.Diagnosis.GetReasons() {
		if one.Code == appstate.RolloutFailed || one.Code == appstate.CanaryTraffic {
			fmt.Fprintln(out, cli.Printable(one.Text))
		}
	}
}

// OneOffs returns a line for each unfinished one-off command of an app. Other versions of Marathon have none.
func oneOffs(ctx context.Context, client marathonapi.Client, id string) (lines []string) {
	runs, _ := client.Runs(ctx, id)
	for _, run := range runs {
		switch {
		case run.DeploymentId != "" || run.EndedAt != "":
		case run.TaskId == "":
			lines = append(lines, "one-off command: "+run.Id+" is waiting: "+run.Message)
		default:
			lines = append(lines, "one-off command: "+run.TaskId+" on "+target.Host(run.Host))
		}
	}
	return lines
}

func newAppPromoteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "promote ID",
		Short: "Continue a deployment whose canaries are ready",
		Long: `Continue the deployment of an app whose canaries are ready, and wait until it is complete. The canaries become regular instances. This
also promotes the canaries of other apps in the same step of the deployment. To abort instead, use troupe app cancel.`,
		Args: cli.Arguments(1, 1, "an app id"),
	}
	set := flags.On(command.Flags())
	way := defineRollouts(set)
	set.Lookup("force").Usage = "promote the canaries even if they aren't ready"
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		app, err := way.App(ctx, args[0], marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis)
		switch {
		case err != nil:
			return err
		case len(app.Rollout.GetCanaries()) == 0:
			return cli.ForScripts(cli.Refused(fmt.Errorf("%s has no canaries to promote (%s)", app.GetId(), app.StatusAndCount())))
		case slices.ContainsFunc(app.Rollout.GetCanaries(), (*pb.CanaryStatus).IsIncomplete) && !*way.Force:
			return cli.ForScripts(cli.Refused(fmt.Errorf("%s: not all canaries are ready (%s); wait, or use --force", app.GetId(), app.StatusAndCount())))
		}
		return rollOut(command, way, app.GetId(), requestFor("promote", app.GetId(), false))
	}
	return command
}
