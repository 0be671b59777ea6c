// Package taskoutput prints and searches the output of tasks, and defines the flags of the commands that do so.
package taskoutput

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
)

// Searches reports whether the flags select lines of all tasks of a period, and not only of the current ones.
func (o Options) Searches() bool {
	return (o.Since > 0 || o.NeedsSearch()) && !o.Previous && o.Lines != 0
}

// NeedsSearch reports whether there are flags that agents of Mesos don't support.
func (o Options) NeedsSearch() bool { return o.Until > 0 || o.Grep != "" || o.Timestamps }

// Check returns an error for invalid flags.
func (o Options) Check() error {
	if o.Follow && (o.Until > 0 || o.Timestamps) {
		return cli.UsageError{Err: errors.New("--follow can't be used together with --until or --timestamps")}
	}
	if _, err := tasklogs.NewFilter(o.Grep); err != nil {
		return cli.UsageError{Err: fmt.Errorf("flag --grep: %w", err)}
	}
	return nil
}

// Search prints the matching lines of the running and finished tasks that a query selects, in the order of time. It calls
// current to print the output of the running tasks instead, if agents of Mesos can't search, or after the finished tasks
// with --follow.
func (o Options) Search(ctx context.Context, leader cli.Endpoint, query tasklogs.Query, current func() error) error {
	query.Grep, query.Lines, query.Finished = o.Grep, int64(max(0, o.Lines)), o.Follow
	if o.Since > 0 {
		query.Since = time.Now().Add(-o.Since).Unix()
	}
	if o.Until > 0 {
		query.Until = time.Now().Add(-o.Until).Unix()
	}
	if err := o.Check(); err != nil {
		return err
	} else if err := query.Check(); err != nil {
		return cli.UsageError{Err: err}
	}
	found, err := sandbox.Stored(ctx, leader, query)
	if err != nil {
		return err
	}
	if !o.NeedsSearch() && errors.Is(errors.Join(found.Failures...), tasklogs.ErrUnsupported) {
		fmt.Fprintln(o.command.ErrOrStderr(), "finished tasks are omitted until all masters and agents are upgraded")
		return current()
	}
	if len(found.Tasks) > 0 && found.Tasks[0].ID == query.Task {
		found.Failures = nil // The task is on none of the other hosts.
	}
	if len(found.Tasks) == 0 && len(found.Failures) == 0 && !o.Follow {
		name := cmp.Or(query.App, query.Group, query.Job, query.Task)
		return cli.NotFound(fmt.Errorf("no host has output of %s; check the name with `troupe app list`, `troupe job list` or `troupe ps --all`", cli.Printable(name)))
	}
	if err := o.printFound(ctx, found, query); err != nil || ctx.Err() != nil {
		return err
	}
	if err = sandbox.Incomplete(found); !o.Follow {
		return err
	} else if err != nil {
		fmt.Fprintln(o.command.ErrOrStderr(), err)
	}
	return current()
}

// printFound labels the lines with their task, unless it is the only one of its app or job.
func (o Options) printFound(ctx context.Context, found *tasklogs.Found, query tasklogs.Query) error {
	nameOf := func(t *tasklogs.Task) string { return cmp.Or(t.App, t.Job, t.Name) }
	counts := map[string]int{}
	for _, task := range found.Tasks {
		if query.Covers(*task) {
			counts[nameOf(task)]++
		}
	}
	var text []byte
	for lines := range found.Search(ctx) {
		label := ""
		if name := nameOf(lines.Task); counts[name] > 1 {
			label = cli.Printable(lines.Task.ID) + " | "
		} else if len(counts) > 1 || query.Group != "" {
			label = cli.Printable(name) + " | "
		}
		if o.Timestamps {
			label = time.Unix(lines.Time, 0).Format(time.RFC3339) + " " + label
		}
		text = text[:0]
		for line := range bytes.Lines(lines.Text) {
			text = append(append(text, label...), line...)
		}
		out := o.command.OutOrStdout()
		if lines.Stream == "stderr" {
			out = o.command.ErrOrStderr()
		}
		if _, err := out.Write(text); err != nil {
			return err
		}
	}
	return nil
}

// PrintLast prints the output of the last tasks of an app that has no running ones: the task that started last, and those
// that still wrote output then. It reports whether there are any.
func (o Options) PrintLast(ctx context.Context, leader cli.Endpoint, app string, withLabel bool,
	printTask func(ctx context.Context, leader cli.Endpoint, framework, id, label string) error) (exist bool, err error) {
	found, err := sandbox.Stored(ctx, leader, tasklogs.Query{App: app, Finished: true})
	if err != nil {
		return false, err
	} else if len(found.Tasks) == 0 {
		return false, sandbox.Incomplete(found)
	}
	last := found.Tasks[len(found.Tasks)-1]
	tasks := slices.DeleteFunc(found.Tasks, func(t *tasklogs.Task) bool { return t != last && t.Written < last.Started })
	for _, task := range tasks {
		label := ""
		if len(tasks) > 1 {
			label = cli.Printable(task.ID) + " | "
		} else if withLabel {
			label = cli.Printable(app) + " | "
		}
		err = errors.Join(err, printTask(ctx, leader, task.Framework, task.ID, label))
	}
	return true, err
}
