// Package batch contains the commands of `troupe batch`.
package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// NewCommand returns `troupe batch`, with further subcommands.
func NewCommand(more ...*cobra.Command) *cobra.Command {
	command := &cobra.Command{
		Use:   "batch",
		Short: "Run batch jobs, arrays and gangs on idle resources",
		Long:  "Run batch jobs on the resources that apps leave free. An ID is that of a job, such as 7, or of items of an array, such as 7_3 or 7_1-4.",
	}
	command.AddCommand(newSubmitCommand(), newListCommand(), newShowCommand(), newLogsCommand(), newFetchCommand(), newWaitCommand(),
		newChangeCommand("cancel", "Stop jobs or items, and remove them from the queue", pb.ChangeJob_CANCEL),
		newChangeCommand("retry", "Run the failed and canceled items of jobs again", pb.ChangeJob_RETRY))
	command.AddCommand(more...)
	return command
}

func withClient(command *cobra.Command, set *flags.Set, run func(c batchjobs.Client, args []string) error) {
	cli.AtLeader(command, set, nil, func(_ *cobra.Command, leader cli.Endpoint, args []string) error {
		return run(batchjobs.Client{Leader: leader}, args)
	})
}

func newChangeCommand(name, short string, action pb.ChangeJob_Action) *cobra.Command {
	command := &cobra.Command{Use: name + " ID...", Short: short, Args: cli.Arguments(1, cli.Any, "the ID of a job")}
	withClient(command, flags.On(command.Flags()), func(c batchjobs.Client, args []string) error {
		err := c.ChangeEach(command.Context(), command.OutOrStdout(), args, action)
		if err == nil && action == pb.ChangeJob_RETRY {
			jobs, _ := c.Jobs(command.Context(), false, false) // The retry has succeeded, even without the note.
			if ids := canceledDependents(jobs, args); len(ids) > 0 {
				fmt.Fprintf(command.ErrOrStderr(), "note: dependent jobs stay canceled; `troupe batch retry %s` runs them\n", strings.Join(ids, " "))
			}
		}
		return err
	})
	return command
}

// canceledDependents returns the canceled jobs that have waited for the retried ones, directly or not. Jobs are ordered by ID.
func canceledDependents(jobs []*pb.Status, retried []string) (ids []string) {
	parents := map[uint32]bool{}
	for _, id := range retried {
		selection, _ := batchjobs.ParseSelection(id) // ChangeEach has validated it.
		parents[selection.ID] = true
	}
	for _, job := range jobs {
		if job.State == pb.State_CANCELED && slices.ContainsFunc(job.Progress.GetAwaited(), func(d *pb.Dependency) bool { return parents[d.Job] }) {
			parents[job.Id], ids = true, append(ids, fmt.Sprint(job.Id))
		}
	}
	return ids
}

func newWaitCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "wait ID...", Short: "Wait for the end of jobs, and fail unless they succeed", Args: cli.Arguments(1, cli.Any, "the ID of a job")})
	withClient(command, flags.On(command.Flags()), func(c batchjobs.Client, args []string) (all error) {
		for _, arg := range args {
			id, err := batchjobs.ParseID(arg)
			if err != nil {
				return cli.UsageError{Err: err}
			}
			all = errors.Join(all, awaitSuccess(command.Context(), c, id))
		}
		return all
	})
	return command
}

func awaitSuccess(ctx context.Context, c batchjobs.Client, id uint32) error {
	defer cli.ShowActivity(func() string { return fmt.Sprint("waiting for job ", id) })()
	status, err := c.Wait(ctx, id)
	if err != nil || status.State == pb.State_SUCCEEDED {
		return err
	}
	detail := cmp.Or(status.Reason, "see `troupe batch show "+fmt.Sprint(id)+"`")
	if item := batchjobs.FirstFailure(status); item != nil {
		detail = fmt.Sprintf("%s: %s; see `troupe batch logs %d --failed`", batchjobs.ItemName(status, item), item.Message, id)
	}
	return cli.NotRunning(fmt.Errorf("job %d: %s; %s", id, batchjobs.Summary(status), cli.Printable(detail)))
}
