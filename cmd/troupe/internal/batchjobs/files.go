package batchjobs

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/sandbox"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// task is a task of an item's latest attempt.
type task struct {
	status *pb.Status
	item   *pb.Item
	rank   int
}

// name is unique within the job, such as 7_3 or, in a gang, 7.1.
func (t task) name() string {
	if ranksOf(t.status.Job) == 1 {
		return ItemName(t.status, t.item)
	}
	return fmt.Sprintf("%s.%d", ItemName(t.status, t.item), t.rank)
}

// ranksOf returns the number of an item's tasks that run the command.
func ranksOf(job *pb.Job) int {
	if job.GetFirstOnly() {
		return 1
	}
	return int(job.GetTasks())
}

// eachTask visits the sandboxes of the selected items that have started. It continues after an error.
func (c Client) eachTask(command *cobra.Command, id string, onlyFailed bool, visit func(t task, box sandbox.Sandbox, several bool) error) error {
	ctx := command.Context()
	selection, status, err := c.selected(ctx, id)
	if err != nil {
		return err
	}
	several := ranksOf(status.Job) > 1 || status.Job.GetArray() != "" && (selection.text == "" || selection.items.Len() > 1)
	visited, failed := 0, 0
	for item := range status.AllItems() {
		if item.Attempts == 0 || !selection.Contains(item) || onlyFailed && item.State != pb.State_FAILED {
			continue
		}
		for rank := range ranksOf(status.Job) {
			t := task{status, item, rank}
			box, err := sandbox.Find(ctx, c.Leader, status.FrameworkId, pb.TaskID(pb.AttemptID(status.Id, item), rank))
			if visited++; err == nil {
				err = visit(t, box, several)
			}
			if !several || ctx.Err() != nil {
				return cmp.Or(err, ctx.Err())
			}
			if err != nil {
				failed++
				fmt.Fprintf(command.ErrOrStderr(), "%s: %v\n", t.name(), err)
			}
		}
	}
	switch {
	case failed > 0:
		return fmt.Errorf("can't read the files of %d of %d tasks", failed, visited)
	case visited == 0 && !onlyFailed:
		return cli.NotFound(fmt.Errorf("no selected item of job %d has started: %s", status.Id, summary(status)))
	}
	return nil
}

func newLogsCommand() *cobra.Command {
	command := &cobra.Command{Use: "logs ID", Short: "Print the output of the latest attempts of a job's items", Args: cli.Arguments(1, 1, "the ID of a job")}
	set := flags.On(command.Flags())
	onlyFailed := set.Bool("failed", false, "print only the output of failed items")
	withClient(command, set, func(c Client, args []string) error {
		return c.eachTask(command, args[0], *onlyFailed, func(t task, box sandbox.Sandbox, several bool) error {
			if several {
				fmt.Fprintf(command.OutOrStdout(), "==> %s (%s) <==\n", t.name(), itemState(t.item))
			}
			if job := t.status.Job; job.Output != "" {
				file, _ := pb.Expand(job.Output, pb.Placeholders(t.status.Id, job, t.item, t.rank)) // The queue has validated it.
				if !path.IsAbs(file) {
					file = path.Join(job.Directory, file)
				}
				fmt.Fprintf(command.ErrOrStderr(), "%s writes its output to %s\n", t.name(), cli.Printable(file))
			}
			copyFile := func(name string, out io.Writer) error {
				return (&sandbox.Output{Agent: box.Agent, File: path.Join(box.Directory, name), Lines: -1}).CopyTo(command.Context(), out)
			}
			return cmp.Or(copyFile("stdout", command.OutOrStdout()), copyFile("stderr", command.ErrOrStderr()))
		})
	})
	return command
}

func newFetchCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "fetch ID PATH [DIRECTORY]",
		Short: "Copy results from the sandboxes of a job",
		Long: `Copy a file or directory that a job has written below $MESOS_SANDBOX into DIRECTORY (default: the current one). Each task of an array
or a gang gets its own subdirectory, such as 7_3. Existing files are replaced.`,
		Args: cli.Arguments(2, 3, "the ID of a job and a path in its sandbox"),
	}
	withClient(command, flags.On(command.Flags()), func(c Client, args []string) error {
		return c.eachTask(command, args[0], false, func(t task, box sandbox.Sandbox, several bool) error {
			to := cmp.Or(filepath.Join(args[2:]...), ".")
			if several {
				to = filepath.Join(to, t.name())
			}
			if err := os.MkdirAll(to, 0o777); err != nil {
				return err
			}
			fetching := sandbox.Fetching{Agent: box.Agent, To: []string{to}}
			if inside := path.Clean("/" + args[1]); inside != "/" {
				return fetching.Named(command.Context(), path.Join(box.Directory, inside))
			}
			return fetching.Folder(command.Context(), box.Directory, ".", 0o755)
		})
	})
	return command
}
