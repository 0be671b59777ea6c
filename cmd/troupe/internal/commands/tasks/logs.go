package tasks

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
)

func newLogsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "logs [FRAMEWORK] TASK",
		Short: "Print the output of a task, running or finished",
		Long: `Print the output of a task, running or finished: its standard output to standard output, and its standard error to standard error. For the
name of an app, print the output of all its instances. With --since, --until or --grep, also search its finished instances.`,
		Example: `  troupe logs web --since=10m
  troupe logs web --previous --tail=20
  troupe logs web.88 -f`,
		Args: cli.Arguments(1, 2, "a task id, or a framework id and a task id"),
	})
	set := flags.On(command.Flags())
	logs := taskoutput.DefineLogs(command)
	cli.AtLeader(command, set, taskIDs, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		framework, id := taskIn(args)
		ctx, options := command.Context(), taskoutput.Of(command)
		tasks, err := leader.FindTasks(ctx, framework, id)
		several, isSeveral := errors.AsType[*cli.SeveralTasks](err)
		isName := isSeveral && several.SameName
		current := func() error {
			if isName && !options.Previous {
				return logs.PrintAll(ctx, leader, several.All())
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
