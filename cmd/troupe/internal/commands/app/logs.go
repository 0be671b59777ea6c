package app

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
)

func newAppLogsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "logs ID [TASK]",
		Short: "Print the output of the instances of an app",
		Long: `Print the output of all instances of an app, or of one. If an instance is missing, also print the output of the last one that failed.
For an app without instances or a release step, print the output of its last instances. With --follow, continue, and include instances that start later.

With --since, --until or --grep, search all instances whose output is still on a host, also finished ones and those of deleted apps. A group
includes its jobs. Lines are printed in the order of time. If a host doesn't respond, the command names it and exits with status 1.

With --requests, print the requests that have failed with a status of 500 or more, or have waited for over a second at a load balancer.
This requires the level deployer.

--marathon is the address of the app's Marathon, and --master that of the cluster, whose agents have the files. --credential is for the
cluster; the credentials for Marathon come from MARATHON_CREDENTIAL, or from its address.`,
		Example: `  troupe app logs web --lines=10
  troupe app logs web --follow
  troupe app logs shop/web --since=1d --grep=ERROR
  troupe app logs shop/web --requests --since=12h
  troupe app logs --group shop --follow`,
		Args: cli.Arguments(1, 2, "an app id"),
	})
	set := flags.On(command.Flags())
	way := apps.ClientOf(apps.MarathonService.DefineAddress(set)) // --credential is the cluster's.
	logs := taskoutput.DefineLogs(command)
	isGroup := defineGroup(command, "print the output of all apps of the group with this ID")
	requests := set.Bool("requests", false, "print the failed and slow requests instead of the output")
	way.Cluster = cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		switch {
		case *requests && len(args) > 1:
			return cli.UsageError{Err: errors.New("--requests and a task can't be used together")}
		case *requests:
			return printRequests(command, leader, args[0], *isGroup, func() error {
				_, err := apps.ReadMembers(command.Context(), way.API, args[0], *isGroup)
				return err
			})
		case len(args) == 1:
			return way.PrintLogs(command, leader, logs, args[0], *isGroup)
		case *isGroup:
			return cli.UsageError{Err: errors.New("--group and a task can't be used together")}
		case !isTaskOf(args[1], args[0]):
			return cli.UsageError{Err: fmt.Errorf("%q is not a task of app %s; `troupe app show %[2]s` lists them", args[1], args[0])}
		}
		return logs.Print(command.Context(), leader, "", args[1], "")
	})
	command.ValidArgsFunction = way.Complete
	return command
}

func isTaskOf(task, app string) bool {
	return strings.HasPrefix(task, strings.ReplaceAll(strings.Trim(app, "/"), "/", "_")+".")
}
