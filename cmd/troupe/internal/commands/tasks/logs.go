package tasks

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newLogsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "logs [FRAMEWORK] NAME",
		Short: "Print the output of an app, a job, a project or a task",
		Long: `Print the output of all instances of an app, of all apps of a Compose project or group, of the last run of a job, or of one task.
Standard output goes to standard output, and standard error to standard error.

With --since, --until or --grep, also search finished tasks. A project then includes its jobs.`,
		Example: `  troupe logs shop/web --since=10m
  troupe logs shop/web --previous --tail=20
  troupe logs shop --follow
  troupe logs shop/report
  troupe logs web.88 -f`,
		Args: cli.Arguments(1, 2, "the name of an app, a job, a project or a task"),
	})
	set := flags.On(command.Flags())
	logs := taskoutput.DefineLogs(command)
	marathon := apps.ClientOf(apps.MarathonService.DefineAddress(set))
	marathon.Cluster = cli.AtLeader(command, set, taskIDs, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		framework, id := taskIn(args)
		ctx, options := command.Context(), taskoutput.Of(command)
		index := sandbox.NewIndex(ctx, leader)
		tasks, err := leader.FindTasks(ctx, framework, id)
		if framework == "" && mayNameProject(id, tasks, err) {
			isGroup, job, failure := findProjectOrJob(ctx, leader, id)
			switch {
			case failure != nil:
				return failure
			case isGroup:
				return marathon.PrintLogs(command, leader, logs, id, true)
			case job != "":
				id = job
				tasks, err = leader.FindTasks(ctx, "", id)
			}
		}
		several, isSeveral := errors.AsType[*cli.SeveralTasks](err)
		isName := isSeveral && several.SameName
		current := func() error {
			if isName && !options.Previous {
				return logs.PrintAll(ctx, leader, index, several.All())
			}
			return logs.Print(ctx, leader, framework, id, "")
		}
		isID := err == nil && tasks[0].ID == id
		if options.Searches() && !logs.Follow() && !isID && (err == nil || isName || cli.IsNotFound(err)) {
			return options.Search(ctx, leader, tasklogs.Query{Task: id, Framework: framework}, current)
		}
		return current()
	})
	return command
}

// mayNameProject reports whether the result of FindTasks has no task with exactly this ID or name. The name of a project is also the
// beginning of the IDs of its tasks.
func mayNameProject(name string, found []cli.TaskState, err error) bool {
	several, isSeveral := errors.AsType[*cli.SeveralTasks](err)
	switch {
	case strings.Trim(name, ". ") == "": // often an unset variable, which must not select the root group
		return false
	case isSeveral:
		return !several.SameName
	case err != nil:
		return cli.IsNotFound(err)
	}
	return found[0].ID != name && !slices.Contains(cli.ServiceNames(found[0].Name), name)
}

// findProjectOrJob reports whether the master knows tasks of apps in the group with this ID. It also returns the name of the job of the
// scheduled Compose service with this ID, if that has run.
func findProjectOrJob(ctx context.Context, leader cli.Endpoint, id string) (isGroup bool, job string, err error) {
	id = appid.Absolute(id)
	name := compose.JobName(id)
	err = leader.EachTask(ctx, "", func(task cli.TaskState) error {
		if app := tasklogs.AppOf(task.ID); app != "" && app != id && appid.Inside(app, id) {
			isGroup = true
		} else if task.Name == chronos.TaskPrefix+name {
			job = name
		}
		return nil
	})
	return isGroup, job, err
}
