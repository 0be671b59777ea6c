package job

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
)

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List jobs with their next run and last result", Args: cli.NoArguments})
	set := flags.On(command.Flags())
	way, listing := jobs.Client{Flags: jobs.ChronosService.Define(set)}, cli.DefineListing(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		return cli.ForScripts(listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			found, err := way.Find(ctx, "")
			listed := cli.Listed{Table: func(out io.Writer) error { return printJobs(out, found) }}
			objects := make([]json.RawMessage, len(found))
			for i, status := range found {
				if objects[i], err = protojson.Marshal(status); err != nil {
					return listed, err
				}
				listed.Names = append(listed.Names, status.Job.Name)
			}
			listed.Objects = objects
			return listed, err
		}))
	}
	return command
}

func printJobs(out io.Writer, found []*pb.JobStatus) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "JOB\tNEXT\tSTATE\tLAST\tSCHEDULE")
	for _, status := range found {
		job := status.Job
		when := cli.Printable(strings.TrimSpace(job.Schedule + " " + job.ScheduleTimeZone))
		if len(job.Parents) > 0 {
			when = "after " + strings.Join(job.Parents, ", ")
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", job.Name, jobs.Clock(status.Next), state(status), last(status), when)
	}
	return table.Flush()
}

// state returns the state of a job with its main reason.
func state(status *pb.JobStatus) string {
	if obstacle := reason.Obstacle(status.Reasons); obstacle != nil {
		return cli.Printable(status.State + ": " + jobs.LocalText(obstacle))
	}
	return cli.Printable(cmp.Or(status.State, "-"))
}

// last describes the result of the last run, even if it will be retried and doesn't count as a failure yet.
func last(status *pb.JobStatus) string {
	job, run := status.Job, jobs.LastRun(status)
	switch {
	case job.ErrorsSinceLastSuccess > 0 && (run == nil || jobs.HasFailed(run)):
		return fmt.Sprintf("failed (%d in a row)", job.ErrorsSinceLastSuccess)
	case run != nil && jobs.HasFailed(run):
		return strings.ToLower(strings.TrimPrefix(run.State, "TASK_"))
	case run != nil || job.LastSuccess != "":
		return "succeeded"
	}
	return "-"
}

func newHistoryCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "history NAME", Short: "List recent runs of a job, newest first", Args: cli.Arguments(1, 1, aName)})
	way := jobs.Client{Flags: jobs.ChronosService.Define(flags.On(command.Flags()))}
	command.ValidArgsFunction = way.Complete
	command.RunE = func(command *cobra.Command, args []string) error {
		job, err := way.Status(command.Context(), args[0])
		if err != nil {
			return cli.ForScripts(err)
		}
		table := tabwriter.NewWriter(command.OutOrStdout(), 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "DUE\tBEGAN\tTOOK\tTRY\tMISSED\tHOST\tSTATE")
		for _, run := range slices.Backward(slices.Concat(job.Past, job.Runs)) {
			took, begun := "-", cmp.Or(run.Started, run.Launched)
			if run.Ended != 0 {
				took = (time.Duration(run.Ended-begun) * time.Millisecond).Round(100 * time.Millisecond).String()
			}
			outcome := strings.ToLower(strings.TrimPrefix(run.State, "TASK_"))
			if run.Message != "" && outcome != "finished" && outcome != "running" {
				outcome += ": " + cli.Printable(text.FirstLine(run.Message))
			}
			fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\t%s\t%s\n",
				jobs.Clock(run.Wish.GetDue()), jobs.Clock(begun), took, run.Wish.GetAttempt()+1, run.Missed,
				cli.Printable(run.Host), outcome)
		}
		return table.Flush()
	}
	return command
}
