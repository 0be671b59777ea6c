package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

var errNoFile = errors.New("not in the sandbox, which keeps what the latest attempt has written below $MESOS_SANDBOX, or into its copy of an uploaded folder")

// task is a task of an item's latest attempt.
type task struct {
	status *pb.Status
	item   *pb.Item
	rank   int
	// stdout and stderr keep the output of the tasks in order.
	stdout, stderr io.Writer
}

// name is unique within the job, such as 7_3 or, in a gang, 7.1.
func (t task) name() string {
	if ranksOf(t.status.Job) == 1 {
		return batchjobs.ItemName(t.status, t.item)
	}
	return fmt.Sprintf("%s.%d", batchjobs.ItemName(t.status, t.item), t.rank)
}

func (t task) warnings() sandbox.Warnings {
	advice := "write results to a file below $MESOS_SANDBOX"
	if t.status.Job.GetImage() == "" {
		advice = "write results to a file, or submit the job with --output_file"
	}
	return sandbox.Warnings{Out: t.stderr, Task: t.name(), Advice: advice}
}

// ranksOf returns the number of an item's tasks that run the command.
func ranksOf(job *pb.Job) int {
	if job.GetFirstOnly() {
		return 1
	}
	return int(job.GetTasks())
}

// selectedTasks are the tasks of the selected items that have started.
type selectedTasks struct {
	status    *pb.Status
	selection batchjobs.Selection
	items     []*pb.Item
	sandboxes *sandbox.Index
	// several means that the selection can have several tasks.
	several bool
}

func selectTasks(ctx context.Context, c batchjobs.Client, id string, onlyFailed bool) (s selectedTasks, err error) {
	s.sandboxes = sandbox.NewIndex(ctx, c.Leader)
	if s.selection, s.status, err = selectedJobs(ctx, c, id); err != nil {
		return s, err
	}
	s.several = ranksOf(s.status.Job) > 1 || s.status.Job.GetArray() != "" && (s.selection.Text == "" || s.selection.Items.Len() > 1)
	agents, knowsAgents := map[string]bool{}, true
	for item := range s.status.AllItems() {
		if item.Attempts == 0 || !s.selection.Contains(item) || onlyFailed && item.State != pb.State_FAILED {
			continue
		}
		s.items = append(s.items, item)
		for _, t := range item.Tasks {
			agents[t.AgentId] = true
		}
		knowsAgents = knowsAgents && len(item.Tasks) > 0 // The queue doesn't store the succeeded items of a large array.
	}
	if !knowsAgents {
		agents = nil
	}
	if len(s.items) == 0 && !onlyFailed {
		return s, cli.NotFound(fmt.Errorf("no selected item of job %d has started: %s", s.status.Id, batchjobs.Summary(s.status)))
	}
	if s.several {
		prefix := fmt.Sprintf("batch-%d-", s.status.Id) // of each pb.AttemptID
		s.sandboxes.Load(ctx, tasklogs.Query{Task: prefix, Framework: s.status.FrameworkId}, agents)
	}
	return s, nil
}

// each visits the sandboxes, several items at a time. It continues after an error.
func (s selectedTasks) each(command *cobra.Command, visit func(task, sandbox.Sandbox) error) error {
	ctx, ranks := command.Context(), ranksOf(s.status.Job)
	visitTask := func(t task) error {
		box, err := s.sandboxes.Find(ctx, s.status.FrameworkId, pb.TaskID(pb.AttemptID(s.status.Id, t.item), t.rank))
		if err == nil {
			err = visit(t, box)
		}
		return explainRefusal(s.status, err)
	}
	if !s.several && len(s.items) == 1 {
		return cmp.Or(visitTask(task{s.status, s.items[0], 0, command.OutOrStdout(), command.ErrOrStderr()}), ctx.Err())
	}
	var failed atomic.Int64
	err := cli.InOrder(len(s.items), cli.Parallel, command.OutOrStdout(), command.ErrOrStderr(), func(i int, stdout, stderr io.Writer) {
		missing := 0 // Usually only one task of a gang writes a result.
		for rank := 0; rank < ranks && ctx.Err() == nil; rank++ {
			t := task{s.status, s.items[i], rank, stdout, stderr}
			switch err := visitTask(t); {
			case err == nil, ctx.Err() != nil:
			case !errors.Is(err, errNoFile):
				failed.Add(1)
				fmt.Fprintf(stderr, "%s: %v\n", t.name(), err)
			default:
				if missing++; missing == ranks {
					failed.Add(int64(ranks))
					fmt.Fprintf(stderr, "%s: %v\n", batchjobs.ItemName(s.status, t.item), err)
				}
			}
		}
	})
	if err = cmp.Or(ctx.Err(), err); err == nil && failed.Load() > 0 {
		return fmt.Errorf("can't read the files of %d of %d tasks", failed.Load(), len(s.items)*ranks)
	}
	return err
}

// explainRefusal names the permission that the files of a job require, because agents give no reason.
func explainRefusal(status *pb.Status, err error) error {
	switch {
	case rest.StatusOf(err) != http.StatusForbidden:
		return err
	case status.Job.GetImage() == "":
		return cli.Refused(fmt.Errorf("not authorized: job %d runs on the hosts' file system, so its files are open only to its submitter and admins of /; "+
			"the ACLs can also forbid it", status.Id))
	}
	return cli.Refused(fmt.Errorf("not authorized: the output of job %d requires the level viewer for its group, and other files require deployer, "+
		"or admin for / if the job is not confined; the ACLs can also forbid it", status.Id))
}

func newLogsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "logs ID", Short: "Print the output of the latest attempts of a job's items", Args: cli.Arguments(1, 1, "the ID of a job")})
	set := flags.On(command.Flags())
	onlyFailed := set.Bool("failed", false, "print only the output of failed items")
	withClient(command, set, func(c batchjobs.Client, args []string) error {
		tasks, err := selectTasks(command.Context(), c, args[0], *onlyFailed)
		if err != nil {
			return err
		}
		return tasks.each(command, func(t task, box sandbox.Sandbox) error {
			if tasks.several {
				fmt.Fprintf(t.stdout, "==> %s (%s) <==\n", t.name(), itemState(t.item))
			}
			if job := t.status.Job; job.Output != "" {
				fmt.Fprintf(t.stderr, "%s writes its output to %s\n", t.name(), cli.Printable(t.status.File(job.Output, t.item, t.rank)))
			}
			copyFile := func(name string, out io.Writer) error {
				output := sandbox.Output{Agent: box.Agent, File: path.Join(box.Directory, name), Lines: -1, Warnings: t.warnings()}
				return output.CopyTo(command.Context(), out)
			}
			err := cmp.Or(copyFile("stdout", t.stdout), copyFile("stderr", t.stderr))
			if cli.IsNotFound(err) && t.item.Message != "" { // The message tells why a task has never started.
				return cli.NotFound(fmt.Errorf("%s has no output; its attempt ended with: %s", t.name(), cli.Printable(t.item.Message)))
			}
			return err
		})
	})
	return command
}

func newFetchCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "fetch ID PATH [DIRECTORY]",
		Short: "Copy results from the sandboxes of a job",
		Long: `Copy a file or directory that a job has written below $MESOS_SANDBOX, or into its uploaded folder, to DIRECTORY (default: the
current one). Each task of an array or a gang gets its own subdirectory, such as 7_3. Existing files are replaced.`,
		Args: cli.Arguments(2, 3, "the ID of a job and a path in its sandbox"),
	})
	withClient(command, flags.On(command.Flags()), func(c batchjobs.Client, args []string) error {
		tasks, err := selectTasks(command.Context(), c, args[0], false)
		if err != nil {
			return err
		}
		defer warnOfUnfinished(command.ErrOrStderr(), tasks.status, tasks.selection)
		return tasks.each(command, func(t task, box sandbox.Sandbox) error {
			to := cmp.Or(filepath.Join(args[2:]...), ".")
			if tasks.several {
				to = filepath.Join(to, t.name())
			}
			if err := os.MkdirAll(to, 0o777); err != nil {
				return err
			}
			fetching := sandbox.Fetching{Agent: box.Agent, To: []string{to}, Sandbox: box.Directory, Warnings: t.warnings()}
			inside := path.Clean("/" + args[1])
			if inside == "/" {
				return fetching.Folder(command.Context(), box.Directory, ".", 0o755)
			}
			err := fetching.Named(command.Context(), path.Join(box.Directory, inside))
			if uploaded := path.Join(pb.UploadCopy, inside); t.status.Job.GetUpload() != "" || t.status.Job.RunsInUpload() {
				if cli.IsNotFound(err) {
					err = fetching.Named(command.Context(), path.Join(box.Directory, uploaded))
				} else if err == nil && exists(command.Context(), box, uploaded) {
					fmt.Fprintf(t.stderr, "warning: %s: copied %q from $MESOS_SANDBOX; for the one in the uploaded folder, fetch %q\n",
						t.name(), args[1], uploaded)
				}
			}
			if cli.IsNotFound(err) && t.status.Job.RunsInUpload() {
				return cli.NotFound(fmt.Errorf("%q: %w; upgraded agents add its changes to /upload when it has ended", args[1], errNoFile))
			}
			if cli.IsNotFound(err) {
				return cli.NotFound(fmt.Errorf("%q: %w", args[1], errNoFile))
			}
			return err
		})
	})
	return command
}

// exists reports whether a sandbox is known to contain a file.
func exists(ctx context.Context, box sandbox.Sandbox, name string) bool {
	siblings, _ := sandbox.ListFolder(ctx, box.Agent, path.Join(box.Directory, path.Dir(name)))
	return slices.ContainsFunc(siblings, func(file *mesos.FileInfo) bool { return path.Base(file.GetPath()) == path.Base(name) })
}

// warnOfUnfinished reports the selected items that have not succeeded.
func warnOfUnfinished(out io.Writer, status *pb.Status, selection batchjobs.Selection) {
	selected, unfinished := 0, 0
	for item := range status.AllItems() {
		if selection.Contains(item) {
			if selected++; item.State != pb.State_SUCCEEDED {
				unfinished++
			}
		}
	}
	if unfinished > 0 {
		fmt.Fprintf(out, "warning: %d of %d items have not succeeded, so their files may be incomplete or missing; see `troupe batch show %d`\n",
			unfinished, selected, status.Id)
	}
}
