package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newAppVersionsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "versions ID",
		Short: "List the versions of an app, what changed in each, and whether it worked",
		Args:  cli.Arguments(1, 1, "an app id"),
	})
	set := flags.On(command.Flags())
	way, listing := apps.DefineMarathon(set), cli.DefineListing(set)
	isGroup := defineGroup(command, "list the revisions of the Compose project with this ID")
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			if *isGroup {
				return listRevisions(ctx, way, command.ErrOrStderr(), appid.Absolute(args[0]))
			}
			app, err := way.App(ctx, args[0])
			if err != nil {
				return cli.Listed{}, err
			}
			found, err := apps.ReadVersions(ctx, way.API, args[0])
			all := found.Described(len(app.Deployments) > 0)
			return cli.Listed{Objects: all, Names: found.Versions, Table: func(out io.Writer) error { return printVersions(out, all) }}, err
		})
	}
	return command
}

func printVersions(out io.Writer, all []apps.ShownVersion) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	header := "VERSION\tRESULT\tCHANGES"
	hasAuthors := slices.ContainsFunc(all, func(version apps.ShownVersion) bool { return version.Author != "" })
	if hasAuthors {
		header += "\tAUTHOR"
	}
	hasImages := slices.ContainsFunc(all, func(version apps.ShownVersion) bool { return version.Images != nil })
	if hasImages {
		header += "\tIMAGE"
	}
	fmt.Fprintln(table, header)
	for i, version := range all {
		if version.Stopped {
			version.Result = "stopped"
		}
		var changes []string
		for _, difference := range version.Changes {
			changes = append(changes, difference.String())
		}
		switch {
		case i == len(all)-1:
			changes = []string{"created"}
		case changes == nil && version.Images != nil && all[i+1].Images != nil && !slices.Equal(version.Images, all[i+1].Images):
			changes = []string{"other image"}
		case changes == nil:
			changes = []string{"restarted"}
		}
		for _, change := range changes {
			if change = cli.Printable(change); hasAuthors {
				change += "\t" + cli.Printable(version.Author)
			}
			if hasImages {
				change += "\t" + cli.Printable(shortDigests(version.Images))
			}
			fmt.Fprintf(table, "%s\t%s\t%s\n", version.Version, version.Result, change)
			version.Version, version.Result, version.Author, version.Images = "", "", "", nil
		}
	}
	return table.Flush()
}

func newAppRollbackCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rollback ID [VERSION]",
		Short: "Restore the last version of an app that worked, or a specific one",
		Args:  cli.Arguments(1, 2, "an app id"),
	}
	way := defineRollouts(flags.On(command.Flags()))
	isGroup := defineGroup(command, "restore the apps and jobs of the Compose project with this ID")
	revision := command.Flags().Int("revision", 0, "with --group, the number of the revision (default: the former one)")
	yes := command.Flags().BoolP("yes", "y", false, "with --group, don't ask for confirmation")
	prune := command.Flags().Bool("prune", false, "with --group, remove the apps and jobs that later revisions have added")
	command.Flag("force").Usage += ", and accept the consequences for files that delete none"
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		switch {
		case command.Flags().Changed("revision") && (!*isGroup || *revision < 1):
			return cli.UsageError{Err: errors.New("--revision needs --group, and a number from `troupe app versions --group`")}
		case *prune && !*isGroup:
			return cli.UsageError{Err: errors.New("--prune needs --group")}
		case *isGroup && len(args) > 1:
			return cli.UsageError{Err: errors.New("with --group, name the revision with --revision=N")}
		case *isGroup:
			return cli.ForScripts(rollBackProject(command, way, appid.Absolute(args[0]), *revision, *prune, *yes))
		}
		defer watchInterruptions(command, way.Marathon)()
		return rollBack(command, way, args[0], strings.Join(args[1:], ""), len(args) == 1)
	}
	return command
}

// rollBack restores a version of an app, or the last one that worked.
func rollBack(command *cobra.Command, f apps.Rollouts, id, version string, last bool) error {
	ctx := command.Context()
	found, _ := apps.ReadVersions(ctx, f.API, id) // The rollback reports errors.
	request := requestFor("rollback", id, false)
	if !last {
		request.Version = cmp.Or(version, " ") // An empty argument names no version.
	}
	c, err := f.Start(ctx, command.ErrOrStderr(), request)
	if cli.IsNotFound(err) || last && rest.StatusOf(err) == http.StatusUnprocessableEntity {
		return fmt.Errorf("%w%s", err, mentionPrune(ctx, f.API, id))
	} else if err != nil {
		return err
	}
	restored := c.Op.Parts[0].Targets[0]
	if version = restored.RestoredVersion; last && !*f.Quiet && slices.Contains(found.Versions, version) {
		keepsSize := restored.Change.GetKind() == pb.AppChange_RESTORE // The app was scaled after its failed update.
		fmt.Fprintf(c.Out, "%s: restoring version %s%s\n", cli.Printable(id), cli.Printable(version), cli.Printable(found.ChangesTo(version, keepsSize)))
		if earlier := found.History.BeforeScaling(version); earlier != "" {
			fmt.Fprintf(c.Out, "%s: this only undoes the scaling; to undo the last update: troupe app rollback %[1]s %s\n", cli.Printable(id), cli.Printable(earlier))
		}
	}
	app := c.Before[request.Apps[0]]
	if len(app.Secrets) > 0 && app.Labels[pb.SecretsLabel] > version { // Both are times.
		found, _ := apps.ReadRevisions(ctx, f.API, appid.Parent(app.GetId()), "") // It only decides about a note.
		if r := apps.RevisionWithKey(found, app.Labels[pb.SecretsLabel]); r == nil || r.State == pb.Revision_COMMITTED {
			fmt.Fprintf(c.Out, "%s: its secrets keep their new values; to restore one: troupe secret rollback NAME\n", cli.Printable(id))
		}
	}
	printIncluded(c, app.GetId())
	all := []error{followAndReport(command, c)}
	if all[0] == nil {
		return reportDomains(command, f, id)
	}
	for _, name := range slices.Sorted(maps.Keys(app.Secrets)) {
		if cli.StatusOf(all[0]) == cli.StatusNotRunning {
			all = append(all, fmt.Errorf("this rollback keeps the value of the secret %s; if that is the cause: troupe secret rollback %[1]s", cli.Printable(app.Secrets[name].GetSource())))
		}
	}
	return errors.Join(all...)
}

// printIncluded names the other apps that the rollback of the app id affects.
func printIncluded(c *apps.Change, id string) {
	const port = ", because a published port returns to its former service"
	for _, part := range c.Op.Parts {
		for _, t := range part.Targets {
			switch {
			case t.Goal == pb.Target_STOPPED:
				fmt.Fprintln(c.Out, cli.Printable(t.Id+": stopping"+port+"; to start it with the next apply, add --instances=file"))
			case t.Id == id:
			case t.Goal == pb.Target_REMOVED:
				fmt.Fprintln(c.Out, cli.Printable(t.Id+": deleting it, because the same change has created it"))
			case t.RestoredVersion == "":
				fmt.Fprintln(c.Out, cli.Printable(t.Id+": creating it again, because the same change has deleted it"))
			case t.Reason == pb.Target_RELATED:
				fmt.Fprintln(c.Out, cli.Printable(t.Id+": restoring version "+t.RestoredVersion+port))
			case t.Reason == pb.Target_INCOMPLETE:
				fmt.Fprintln(c.Out, cli.Printable(t.Id+": restoring version "+t.RestoredVersion+", because its update with "+id+" is incomplete"))
			default:
				fmt.Fprintln(c.Out, cli.Printable(t.Id+": restoring version "+t.RestoredVersion+", because it was changed together with "+id))
			}
		}
	}
	for _, other := range c.Notes(pb.Note_NEW_IMAGE_ON_VOLUME) {
		fmt.Fprintf(c.Out, "%s: %s\n", cli.Printable(other), apps.KeepsNewImage)
	}
	for _, other := range c.Notes(pb.Note_HOLDS_PORT) {
		fmt.Fprintf(c.Out, "warning: %s publishes a port of this version, so %s needs another host; to free the port: troupe app stop %[1]s\n", cli.Printable(other), cli.Printable(id))
	}
}
