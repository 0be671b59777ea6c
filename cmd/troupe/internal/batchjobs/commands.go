package batchjobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/explain"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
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

func withClient(command *cobra.Command, set *flags.Set, run func(c Client, args []string) error) {
	cli.AtLeader(command, set, nil, func(_ *cobra.Command, leader cli.Endpoint, args []string) error { return run(Client{leader}, args) })
}

func newChangeCommand(name, short string, action pb.ChangeJob_Action) *cobra.Command {
	command := &cobra.Command{Use: name + " ID...", Short: short, Args: cli.Arguments(1, cli.Any, "the ID of a job")}
	withClient(command, flags.On(command.Flags()), func(c Client, args []string) error {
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
		selection, _ := ParseSelection(id) // ChangeEach has validated it.
		parents[selection.ID] = true
	}
	for _, job := range jobs {
		if job.State == pb.State_CANCELED && slices.ContainsFunc(job.Progress.GetAwaited(), func(d *pb.Dependency) bool { return parents[d.Job] }) {
			parents[job.Id], ids = true, append(ids, fmt.Sprint(job.Id))
		}
	}
	return ids
}

// ChangeEach changes the jobs or items with the IDs, and prints their states. It continues after an error.
func (c Client) ChangeEach(ctx context.Context, out io.Writer, ids []string, action pb.ChangeJob_Action) (all error) {
	if action == pb.ChangeJob_RETRY { // A job can only be retried after the earlier ones on which it depends.
		ids = slices.SortedStableFunc(slices.Values(ids), cli.Natural)
	}
	for _, id := range ids {
		selection, err := ParseSelection(id)
		if err == nil {
			var status *pb.Status
			if status, err = c.Change(ctx, selection, action); err == nil {
				_, err = fmt.Fprintf(out, "job %d: %s\n", status.Id, summary(status))
			}
		}
		all = errors.Join(all, err)
	}
	return all
}

func newWaitCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "wait ID...", Short: "Wait for the end of jobs, and fail unless they succeed", Args: cli.Arguments(1, cli.Any, "the ID of a job")})
	withClient(command, flags.On(command.Flags()), func(c Client, args []string) (all error) {
		for _, arg := range args {
			id, err := parseID(arg)
			if err != nil {
				return cli.UsageError{Err: err}
			}
			all = errors.Join(all, c.awaitSuccess(command.Context(), id))
		}
		return all
	})
	return command
}

func (c Client) awaitSuccess(ctx context.Context, id uint32) error {
	defer cli.ShowActivity(func() string { return fmt.Sprint("waiting for job ", id) })()
	status, err := c.Wait(ctx, id)
	if err != nil || status.State == pb.State_SUCCEEDED {
		return err
	}
	detail := cmp.Or(status.Reason, "see `troupe batch show "+fmt.Sprint(id)+"`")
	if item := firstFailure(status); item != nil {
		detail = fmt.Sprintf("%s: %s; see `troupe batch logs %d --failed`", ItemName(status, item), item.Message, id)
	}
	return cli.NotRunning(fmt.Errorf("job %d: %s; %s", id, summary(status), cli.Printable(detail)))
}

func firstFailure(status *pb.Status) *pb.Item {
	return ordered.First(status.Items, func(item *pb.Item) bool { return item.State == pb.State_FAILED })
}

// Explain returns the answer of `troupe why` for a name such as batch-7; nil for other names and unknown jobs.
func Explain(ctx context.Context, leader cli.Endpoint, name string) *explain.Explanation {
	digits, isJob := strings.CutPrefix(name, "batch-")
	id, err := parseID(digits)
	status := &pb.Status{}
	if !isJob || err != nil || (Client{leader}).callOnce(ctx, http.MethodGet, fmt.Sprintf("/%d?items=true", id), nil, status) != nil {
		return nil
	}
	e := &explain.Explanation{About: "job", ID: name, Name: status.Job.GetName(), Summary: summary(status), Reasons: []*explain.Reason{}}
	if status.Waiting > 0 {
		e.Because("waits", status.Reason, "troupe roles shows the share and the quota of each group.")
	} else if status.Reason != "" {
		e.Because("canceled", status.Reason, "Run it again: troupe batch retry "+digits)
	}
	if item := firstFailure(status); item != nil {
		e.Because("failed", ItemName(status, item)+" has failed: "+item.Message, "Show the output: troupe batch logs "+digits+" --failed")
	}
	return e
}
