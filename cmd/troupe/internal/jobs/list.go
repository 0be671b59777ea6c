package jobs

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

	"github.com/troupe-project/troupe/cluster/api/explain"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/target"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List jobs with their next run and last result", Args: cli.NoArguments})
	set := flags.On(command.Flags())
	way, listing := chronosAddress{chronos.Define(set)}, cli.DefineListing(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		return cli.ForScripts(listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			jobs, err := way.find(ctx, "")
			listed := cli.Listed{Table: func(out io.Writer) error { return printJobs(out, jobs) }}
			objects := make([]json.RawMessage, len(jobs))
			for i, status := range jobs {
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

func printJobs(out io.Writer, jobs []*pb.JobStatus) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "JOB\tNEXT\tSTATE\tLAST\tSCHEDULE")
	for _, status := range jobs {
		job := status.Job
		when := cli.Printable(strings.TrimSpace(job.Schedule + " " + job.ScheduleTimeZone))
		if len(job.Parents) > 0 {
			when = "after " + strings.Join(job.Parents, ", ")
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", job.Name, clock(status.Next), state(status), last(status), when)
	}
	return table.Flush()
}

// state describes the current state of a job, or why it isn't running.
func state(status *pb.JobStatus) string {
	switch {
	case len(status.Runs) > 0:
		return fmt.Sprintf("%d running", len(status.Runs))
	case status.Queued && status.Unused != "":
		return "waiting: " + status.Unused
	case status.Queued:
		return "waiting for offers"
	case status.Job.Disabled:
		return "disabled"
	case status.Retry != 0:
		return "retry at " + time.UnixMilli(status.Retry).Format(time.TimeOnly)
	}
	return "idle"
}

// last describes the result of the last run, even if it will be retried and doesn't count as a failure yet.
func last(status *pb.JobStatus) string {
	job, run := status.Job, lastRun(status)
	switch {
	case job.ErrorsSinceLastSuccess > 0 && (run == nil || hasFailed(run)):
		return fmt.Sprintf("failed (%d in a row)", job.ErrorsSinceLastSuccess)
	case run != nil && hasFailed(run):
		return strings.ToLower(strings.TrimPrefix(run.State, "TASK_"))
	case run != nil || job.LastSuccess != "":
		return "succeeded"
	}
	return "-"
}

// lastRun returns the last finished run, or nil if none is stored.
func lastRun(status *pb.JobStatus) *pb.Run {
	if len(status.Past) == 0 {
		return nil
	}
	return status.Past[len(status.Past)-1]
}

func hasFailed(run *pb.Run) bool { return run.State != mesos.TaskState_TASK_FINISHED.String() }

// clock formats a time in the local time zone; empty for 0.
func clock(at int64) string {
	if at == 0 {
		return "-"
	}
	return time.UnixMilli(at).Format("2006-01-02 15:04:05")
}

func newHistoryCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "history NAME", Short: "List recent runs of a job, newest first", Args: cli.Arguments(1, 1, aName)})
	way := chronosAddress{chronos.Define(flags.On(command.Flags()))}
	command.ValidArgsFunction = way.complete
	command.RunE = func(command *cobra.Command, args []string) error {
		job, err := way.job(command.Context(), args[0])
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
				clock(run.Wish.GetDue()), clock(begun), took, run.Wish.GetAttempt()+1, run.Missed, cli.Printable(run.Host), outcome)
		}
		return table.Flush()
	}
	return command
}

// Chronos is the Chronos instance with the job.
type Chronos struct{ chronosAddress }

// DefineChronos defines the flag --chronos for commands whose --credential belongs to the cluster.
func DefineChronos(set *flags.Set) Chronos {
	return Chronos{chronosAddress{chronos.DefineAddress(set)}}
}

// HasAddress reports whether the user has named a Chronos instance.
func (c Chronos) HasAddress() bool { return c.configured.Configured().Address != "" }

// In returns the Chronos of a cluster, unless the user has named another one.
func (c Chronos) In(cluster *cli.Cluster) Chronos {
	c.configured.Cluster = cluster
	return c
}

// Explain explains why a job is not running, or why it fails.
func (c Chronos) Explain(ctx context.Context, name string) (*explain.Explanation, error) {
	job, err := c.job(ctx, name)
	if err != nil {
		return nil, err
	}
	e := explainJob(job)
	if leader, _ := c.configured.Cluster.Leader(ctx); leader != nil {
		allows := func(host string) bool {
			return len(job.Hosts) == 0 && job.Obstacle != "volume" || slices.Contains(job.Hosts, host)
		}
		preflight.ExplainShortage(ctx, *leader, e, preflight.Demand{Role: job.Role, CPUs: job.Job.Cpus, Mem: job.Job.Mem, Disk: job.Job.Disk}, allows, job.Hosts...)
	}
	return e, nil
}

func explainJob(status *pb.JobStatus) *explain.Explanation {
	job := status.Job
	e := &explain.Explanation{About: "job", ID: job.Name, Name: job.Name, Summary: nextRun(status), Reasons: []*explain.Reason{}}
	named := text.ShellLine(job.Name)
	switch {
	case status.Queued && status.Unused != "":
		explainObstacle(status, e)
	case status.Queued:
		e.Because("no_offers", "it is due and waits for an offer", "Run troupe why chronos, or use the name under which it is registered.")
	case job.Disabled:
		e.Because("disabled", "it is disabled", "troupe job run "+named+" runs it anyway, and troupe job add replaces it.")
	case status.Retry != 0:
		e.Because("retry", "it failed, and is retried at "+clock(status.Retry), "").Until = time.UnixMilli(status.Retry).UTC().Format(time.RFC3339)
	case len(status.Awaited) > 0:
		e.Because("awaits", "it waits until "+strings.Join(status.Awaited, ", ")+" succeeds", "")
	}
	if run := lastRun(status); run != nil && hasFailed(run) {
		e.Because("failed", fmt.Sprintf("its last run, on %s, ended as %s: %s", target.Host(run.Host), run.State, text.FirstLine(run.Message)),
			"Show its output: troupe job logs "+named).Task = run.TaskId
	}
	return e
}

// explainObstacle adds why a job can't use its offers.
func explainObstacle(status *pb.JobStatus, e *explain.Explanation) {
	subject, advice := "", ""
	switch status.Obstacle {
	case "volume":
		subject, advice = " for its volumes", "troupe volume list shows their hosts and problems."
	case "cpus", "mem", "disk":
		if subject, advice = " for resources", explain.AddRoom; len(status.Hosts) > 0 {
			advice = "" // Other agents wouldn't help. The master knows whether its hosts are too small or full.
		}
	case "constraints":
		advice = "Compare its constraints with the attributes of the agents."
	case "host_not_offered":
		advice = "troupe agents shows the state of each host."
	case "outdated_agent":
		advice = "troupe agents shows the version of each host."
	}
	e.Because("no_room", "it is due, and waits"+subject+": "+status.Unused, advice)
}

func nextRun(status *pb.JobStatus) string {
	switch {
	case len(status.Runs) > 0:
		return "It is running."
	case len(status.Job.Parents) > 0:
		return "It runs after " + strings.Join(status.Job.Parents, ", ") + "."
	case status.Next != 0:
		return "It runs next at " + clock(status.Next) + "."
	}
	return "No run is scheduled."
}
