// Package app implements `troupe app` and `troupe marathon import`.
package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	parent := &cobra.Command{
		Use:   "app",
		Short: "Manage apps on Marathon",
		Long: `Manage apps, which Marathon keeps running (see troupe marathon).

Commands that change an app wait until the change is deployed, and show what it is waiting for.`,
	}
	parent.AddCommand(
		newAppRunCommand(), newAppListCommand(), newAppShowCommand(), newAppScaleCommand(),
		newAppUpdateCommand(), newAppVersionsCommand(), newAppRollbackCommand(), newAppCancelCommand(), newAppLogsCommand(), newAppBlueGreenCommand(),
		newAppPromoteCommand(), newAppRebalanceCommand(), newAppRenewCommand(), newAppWipeCommand(),
		newAppRestartCommand(), newAppStopCommand(), newAppStartCommand(), newAppDeleteCommand(),
	)
	for _, command := range parent.Commands() {
		exitWithRefusals(command)
		acceptGroupID(command)
	}
	return []*cobra.Command{parent}
}

// exitWithRefusals gives a command the exit status for a missing permission. Its other errors keep their status, which
// is 1 for a missing app.
func exitWithRefusals(command *cobra.Command) {
	run := command.RunE
	if run == nil {
		return
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		err := run(command, args)
		if status := rest.StatusOf(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
			return cli.ForScripts(err)
		}
		return err
	}
}

func newAppRunCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "run ID --command=COMMAND | run --file=APP.json",
		Short: "Create an app, or change an existing one",
		Example: `  troupe app run web --command='python3 -m http.server $PORT0' --instances=2 --cpus=0.1 --mem=64
  troupe app run shop --image=nginx --port=80 --domain=shop.example.com
  troupe app run shop/web --build=. --port=8000 --domain=shop.example.com
  troupe app run --file=web.json`,
		Args: cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	way, given := defineRollouts(set), defineApp(set, 1, 1, 128)
	command.RunE = func(command *cobra.Command, args []string) error {
		id, app, err := given.read(command, args, way.Marathon, "container")
		if err != nil {
			return err
		}
		checked, err := given.addImageDefaults(command, app, way.Marathon)
		if err != nil {
			return err
		}
		if err := given.keepImageVolumes(command, way.Marathon, id, app); err != nil {
			return err
		}
		if err := confirmFlags(command, way, given, id, app); err != nil {
			return err
		}
		err = rollOutFlags(command, way, given, "put", id, app)
		if builtin.RefusesField(err, "container.portMappings."+privateField) && (*given.port != 0 || *given.file == "") { // Nothing was changed.
			fmt.Fprintln(command.ErrOrStderr(), "warning: the app's port bypasses the firewall of its host, because this cluster doesn't support private ports yet")
			for _, mapping := range portMappings(app) {
				delete(mapping, privateField)
			}
			err = rollOutFlags(command, way, given, "put", id, app)
		}
		if checked && builtin.RefusesField(err, "healthChecks") { // Nothing was changed.
			fmt.Fprintln(command.ErrOrStderr(), "warning: the HEALTHCHECK of the image is ignored, because this cluster doesn't support it yet")
			delete(app, "healthChecks")
			err = rollOutFlags(command, way, given, "put", id, app)
		}
		if err == nil {
			reportPorts(command, way, id)
			warnOfEmptiedFolders(command, way, id)
		}
		return err
	}
	return command
}

func newAppUpdateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "update ID --command=COMMAND | update --file=APP.json",
		Short: "Change settings of an app; the others stay as they are",
		Example: `  troupe app update web --mem=128
  troupe app update shop/web --build=.
  troupe app update --file=web.json`,
		Args: cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	way, given := defineRollouts(set), defineApp(set, 0, 0, 0)
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		given.mustExist = true
		id, app, err := given.read(command, args, way.Marathon, "container", "env")
		if err != nil {
			return err
		}
		if len(app) == 1 {
			return cli.UsageError{Err: errors.New("nothing to change; set --file, --command, --instances, --cpus, --mem, --env, --env_secret, --image, --build, --volume, --network, --domain, --port or --health")}
		}
		if err := given.keepImageVolumes(command, way.Marathon, id, app); err != nil {
			return err
		}
		if err := confirmFlags(command, way, given, id, app); err != nil {
			return err
		}
		return rollOutFlags(command, way, given, "update", id, app)
	}
	return command
}

func newAppListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List apps with their running instances", Args: cli.NoArguments})
	set := flags.On(command.Flags())
	way, listing := apps.DefineMarathon(set), cli.DefineListing(set)
	group := command.Flags().String("group", "", "list only the apps of this group")
	command.RunE = func(command *cobra.Command, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			found, err := way.Summaries(ctx, marathonapi.EmbedLastFailure, marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis)
			if err != nil {
				return cli.Listed{}, err
			}
			if *group != "" {
				if found, err = apps.InGroup(found, *group); err != nil {
					return cli.Listed{}, err
				}
			}
			listed := cli.Listed{Objects: found, Table: func(out io.Writer) error {
				table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
				fmt.Fprintln(table, "APP\tRUNNING\tHEALTHY\tSTATUS")
				for _, app := range found {
					healthy := "-"
					if len(app.HealthChecks) > 0 {
						healthy = fmt.Sprint(app.Healthy)
					}
					fmt.Fprintf(table, "%s\t%d/%d\t%s\t%s\n", cli.Printable(app.GetId()), app.Running, app.GetInstances(), healthy,
						cmp.Or(app.Status(), "-"))
				}
				return table.Flush()
			}}
			for _, app := range found {
				listed.Names = append(listed.Names, app.GetId())
			}
			return listed, nil
		})
	}
	return command
}

func newAppScaleCommand() *cobra.Command {
	command := &cobra.Command{Use: "scale ID INSTANCES", Short: "Set the number of instances of an app", Args: cli.Arguments(2, 2, "an app id and the number of instances")}
	way := apps.DefineMarathonChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		instances, err := strconv.ParseUint(args[1], 10, 31)
		if err != nil {
			return cli.UsageError{Err: fmt.Errorf("%q: expected a number of instances", args[1])}
		}
		if err := confirmEffects(command, apps.Rollouts{Marathon: way}, map[string]any{"id": args[0], "instances": instances}); err != nil {
			return err
		}
		defer watchInterruptions(command, way)()
		scaling := way.Awaiting()
		scaling.Timeout = new(time.Duration)
		return runAndReport(command, scaling, changeOf("update", args[0], map[string]any{"instances": instances}))
	}
	return command
}

func newAppCancelCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cancel ID",
		Short: "Cancel the deployment of an app and roll it back",
		Args:  cli.Arguments(1, 1, "an app id"),
	}
	way := apps.DefineMarathonChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.Complete
	yes := cli.DefineYesForVolumes(command)
	command.RunE = func(command *cobra.Command, args []string) error {
		app, err := way.App(command.Context(), args[0])
		if len(app.Deployments) == 0 { // Its change may be waiting for those of other apps.
			id := appid.Absolute(args[0])
			if canceled, err := cancelOperations(command.Context(), way.API, id); err != nil {
				return err
			} else if canceled {
				_, err = fmt.Fprintf(command.OutOrStdout(), "%s: canceled the changes that had not begun\n", cli.Printable(id))
				return err
			}
		}
		if err != nil {
			return err
		}
		if len(app.Deployments) == 0 {
			return cli.NotFound(fmt.Errorf("no deployment of %s in progress", app.GetId()))
		}
		if *yes {
			way.Consent.AcceptDeletion(app.GetId())
		}
		defer watchInterruptions(command, way)()
		request := apps.Request{Kind: "rollback", Deployment: app.Deployments[0]}
		request.Restored = way.Deployment(command.Context(), request.Deployment).GetAffectedApps()
		c, err := way.Awaiting().Start(command.Context(), command.ErrOrStderr(), request)
		if err != nil {
			return err
		}
		printIncluded(c, app.GetId())
		return followAndReport(command, c)
	}
	return command
}

func newAppDeleteCommand() *cobra.Command {
	var yes, purge *bool
	command := newStackCommand("delete", "Delete an app and stop its instances", func(command *cobra.Command, way apps.Marathon, id string, isGroup bool) error {
		if *yes {
			way.Consent.AcceptDeletion(appid.Absolute(id))
		}
		if isGroup {
			return deleteGroup(command, way, id, *purge, *yes)
		} else if *purge {
			return cli.UsageError{Err: errors.New("flag --purge requires --group")}
		}
		defer watchReversals(command, way, id)()
		if err := way.ChangeAndWait(command.Context(), http.MethodDelete, builtin.AppPath(id, ""), nil); err != nil {
			return err
		}
		return reportState(command, way, id)
	})
	yes = cli.DefineYesForVolumes(command)
	command.Flag("group").Usage = "delete the group with this ID, and all its apps and pods"
	purge = command.Flags().Bool("purge", false, "with --group, also delete its history, jobs, secrets, volumes and images; scripts need --yes")
	command.Example = "  troupe app delete shop/web\n  troupe app delete --group shop-pr-7 --purge"
	return command
}
