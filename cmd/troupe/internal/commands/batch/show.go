package batch

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

func asJSON(status *pb.Status) json.RawMessage {
	encoded, _ := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(status) // It was decoded from JSON.
	return encoded
}

// jobList is encoded only if the user asks for JSON.
type jobList []*pb.Status

func (l jobList) MarshalJSON() ([]byte, error) {
	objects := make([]json.RawMessage, len(l))
	for i, status := range l {
		objects[i] = asJSON(status)
	}
	return json.Marshal(objects)
}

// latestJobs is the number of jobs that a table has in addition to the running ones.
const latestJobs = 200

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List jobs with their progress", Args: cli.NoArguments})
	set := flags.On(command.Flags())
	listing, active := cli.DefineListing(set), set.Bool("active", false, "omit jobs that have ended")
	all := set.Bool("all", false, fmt.Sprintf("show all jobs in the table, instead of the running ones and the latest %d", latestJobs))
	columns := []cli.Column[*pb.Status]{
		{Name: "ID", Text: func(s *pb.Status) string { return fmt.Sprint(s.Id) }},
		{Name: "NAME", Text: func(s *pb.Status) string { return s.Job.GetName() }},
		{Name: "GROUP", Text: func(s *pb.Status) string { return s.Job.GetGroup() }},
		{Name: "STATE", Text: func(s *pb.Status) string { return batchjobs.StateName(s.State) }},
		{Name: "AGE", Text: func(s *pb.Status) string { return cli.Age(s.Submitted) }},
		{Name: "ITEMS", Text: batchjobs.Summary},
		{Name: "REASON", Text: (*pb.Status).GetReason},
	}
	withClient(command, set, func(c batchjobs.Client, _ []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			query := fmt.Sprint("active=", *active)
			if !*all && set.Lookup("output").Value.String() == "table" {
				query += fmt.Sprint("&latest=", latestJobs)
			}
			jobs, omitted, err := c.Find(ctx, query)
			listed := cli.Listed{Objects: jobList(jobs), Table: func(out io.Writer) error {
				err := cli.WriteTable(out, columns, jobs, false)
				if err == nil && omitted > 0 {
					_, err = fmt.Fprintf(out, "\nearlier jobs that aren't running: %d; --all shows them\n", omitted)
				}
				return err
			}}
			for _, status := range jobs {
				listed.Names = append(listed.Names, fmt.Sprint(status.Id))
			}
			return listed, err
		})
	})
	return command
}

func newShowCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "show ID", Short: "Show a job, and its running and failed items", Args: cli.Arguments(1, 1, "the ID of a job")})
	set := flags.On(command.Flags())
	listing := cli.DefineListing(set)
	withClient(command, set, func(c batchjobs.Client, args []string) error {
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			selection, status, err := selectedJobs(ctx, c, args[0])
			if err != nil {
				return cli.Listed{}, err
			}
			if selection.Text != "" {
				var items []*pb.Item
				for item := range status.AllItems() {
					if selection.Contains(item) {
						items = append(items, item)
					}
				}
				status.Items = items
			}
			return cli.Listed{Objects: asJSON(status), Names: args, Table: func(out io.Writer) error { return writeJob(out, status) }}, nil
		})
	})
	return command
}

// selectedJobs returns the job in an argument, with its items.
func selectedJobs(ctx context.Context, c batchjobs.Client, id string) (batchjobs.Selection, *pb.Status, error) {
	selection, err := batchjobs.ParseSelection(id)
	if err != nil {
		return selection, nil, err
	}
	status, err := c.Job(ctx, selection.ID, true)
	if err != nil || selection.Text == "" || selection.Matches(status) {
		return selection, status, err
	}
	return selection, nil, cli.NotFound(fmt.Errorf("job %d has no item %s", status.Id, selection.Text))
}

func writeJob(out io.Writer, status *pb.Status) error {
	job, limit := status.Job, ""
	if job.GetTimeSeconds() > 0 {
		limit = units.FormatDuration(time.Duration(job.TimeSeconds) * time.Second)
	}
	for _, field := range [][2]string{
		{"Job", fmt.Sprintf("%d (%s) in %s", status.Id, job.GetName(), job.GetGroup())}, {"Items", batchjobs.Summary(status)}, {"Reason", status.Reason},
		{"Submitted", time.Unix(int64(status.Submitted), 0).Format(time.DateTime)}, {"By", status.Principal}, {"Array", job.GetArray()},
		{"Command", text.ShellLine(job.GetCommand()...)}, {"Image", job.GetImage()}, {"User", job.GetUser()}, {"Directory", job.GetDirectory()},
		{"Output", job.GetOutput()}, {"Time limit", limit},
		{"Tasks", fmt.Sprintf("%d with %s CPUs, %s and %d GPUs", job.GetTasks(), cli.Number(job.GetCpus()), cli.Megabytes(job.GetMem()), job.GetGpus())},
	} {
		if field[1] != "" {
			fmt.Fprintf(out, "%-12s%s\n", field[0]+":", cli.Printable(field[1]))
		}
	}
	if len(status.Items) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	return cli.WriteTable(out, []cli.Column[*pb.Item]{
		{Name: "ITEM", Text: func(item *pb.Item) string { return batchjobs.ItemName(status, item) }},
		{Name: "STATE", Text: itemState},
		{Name: "ATTEMPTS", Right: true, Text: func(item *pb.Item) string { return fmt.Sprint(item.Attempts) }},
		{Name: "TIME", Right: true, Text: func(item *pb.Item) string { return batchjobs.Elapsed(item).String() }},
		{Name: "HOSTS", Text: batchjobs.Hosts},
		{Name: "MESSAGE", Text: (*pb.Item).GetMessage},
	}, status.Items, false)
}

func itemState(item *pb.Item) string {
	switch {
	case item.State != pb.State_RUNNING:
	case slices.ContainsFunc(item.Tasks, (*pb.Task).GetUnreachable):
		return "unreachable"
	case item.Outcome != pb.Outcome_UNDECIDED:
		return "stopping"
	}
	return batchjobs.StateName(item.State)
}
