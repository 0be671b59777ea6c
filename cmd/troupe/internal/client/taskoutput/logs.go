package taskoutput

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
)

// Logs prints the output of tasks on the command's standard output and standard error.
type Logs struct {
	command *cobra.Command
	mu      sync.Mutex // prevents mixed output
	// These are set for the steps of InOrder.
	stdout, stderr io.Writer
	index          *sandbox.Index
}

// DefineLogs defines the flags for the amount of output.
func DefineLogs(command *cobra.Command) *Logs {
	DefineFlags(command)
	return &Logs{command: command}
}

// PrintAll prints the output of several tasks of the same name, with labels.
func (l *Logs) PrintAll(ctx context.Context, leader cli.Endpoint, index *sandbox.Index, tasks []cli.TaskState) error {
	printTask := func(i int, logs *Logs) error {
		return logs.Print(ctx, leader, tasks[i].FrameworkID, tasks[i].ID, cli.Printable(tasks[i].ID)+" | ")
	}
	if l.Follow() {
		var all errgroup.Group
		for i := range tasks {
			all.Go(func() error { return printTask(i, l) })
		}
		return all.Wait()
	}
	agents := map[string]bool{}
	for _, task := range tasks {
		agents[task.AgentID] = true
	}
	index.Load(ctx, tasklogs.Query{Task: tasks[0].Name, Running: true}, agents)
	return l.InOrder(ctx, index, len(tasks), printTask)
}

// InOrder runs steps that print output at the same time, and keeps their order. The index has their tasks. It continues after an error.
func (l *Logs) InOrder(ctx context.Context, index *sandbox.Index, steps int, run func(step int, logs *Logs) error) error {
	limit, errs := cli.Parallel, make([]error, steps)
	if Of(l.command).NeedsSearch() { // A search writes directly to the command's output.
		limit = 1
	}
	err := cli.InOrder(steps, limit, l.command.OutOrStdout(), l.command.ErrOrStderr(), func(step int, stdout, stderr io.Writer) {
		if ctx.Err() == nil {
			errs[step] = run(step, &Logs{command: l.command, stdout: stdout, stderr: stderr, index: index})
		}
	})
	if ctx.Err() != nil {
		return nil // interrupting the command is not an error
	}
	return errors.Join(append(errs, err)...)
}

// find returns the sandbox of a task, or with --previous that of its predecessor.
func (l *Logs) find(ctx context.Context, leader cli.Endpoint, framework, id string) (sandbox.Sandbox, error) {
	switch {
	case Of(l.command).Previous:
		return sandbox.Previous(ctx, leader, framework, id)
	case l.index != nil:
		return l.index.Find(ctx, framework, id)
	}
	return sandbox.Find(ctx, leader, framework, id)
}

// Follow reports whether to continue until a task has ended.
func (l *Logs) Follow() bool { return Of(l.command).Follow }

// Print prints the output of a task. The framework can be empty. The label is printed before every line, to distinguish
// several tasks.
func (l *Logs) Print(ctx context.Context, leader cli.Endpoint, framework, id, label string) error {
	options := Of(l.command)
	if err := options.Check(); err != nil {
		return err
	}
	box, err := l.find(ctx, leader, framework, id)
	if err != nil {
		return err
	}
	if options.NeedsSearch() && !options.Follow && options.Lines != 0 {
		return options.Search(ctx, leader, tasklogs.Query{Task: box.Task.ID, Framework: box.Task.FrameworkID}, nil)
	}
	since := time.Time{}
	if options.Since > 0 {
		since = time.Now().Add(-options.Since)
	}
	ended := make(chan struct{})
	both, reading := errgroup.WithContext(ctx)
	stdout, stderr := cmp.Or(l.stdout, l.command.OutOrStdout()), cmp.Or(l.stderr, l.command.ErrOrStderr())
	for name, out := range map[string]io.Writer{"stdout": stdout, "stderr": stderr} {
		both.Go(func() error {
			out = Exclusive{&l.mu, out}
			if label != "" {
				lines := &LabeledLines{Out: out, Label: label}
				defer lines.End()
				out = lines
			}
			if options.Grep != "" {
				filter, _ := tasklogs.NewFilter(options.Grep) // It was checked.
				lines := &LabeledLines{Out: matchingLines{out, filter}}
				defer lines.End()
				out = lines
			}
			log := sandbox.Output{Agent: box.Agent, File: path.Join(box.Directory, name), Lines: options.Lines, Since: since}
			log.Warnings = sandbox.Warnings{Out: Exclusive{&l.mu, stderr}, Task: box.Task.ID}
			return log.Print(reading, out, options.Follow, ended)
		})
	}
	if options.Follow {
		both.Go(func() error {
			defer close(ended)
			return awaitOutput(reading, leader, box.Task)
		})
	}
	err = both.Wait()
	if ctx.Err() != nil {
		return nil // interrupting the command is not an error
	}
	if cli.IsNotFound(err) && box.Task.Ended() { // It never started, or its files were removed.
		return cli.NotFound(fmt.Errorf("task %s has no output; `troupe why %[1]s` shows why it ended", cli.Printable(box.Task.ID)))
	} else if cli.IsNotFound(err) && box.Task.State != "TASK_RUNNING" {
		return cli.NotFound(fmt.Errorf("task %s is starting, and has no output yet; add --follow to wait for it", cli.Printable(box.Task.ID)))
	}
	return err
}

// LastWords returns the last lines of a task's error output, as far as they are still available.
func LastWords(ctx context.Context, leader cli.Endpoint, framework, id string, lines int) []string {
	return sandbox.LastLines(ctx, leader, framework, id, lines, "stderr")
}

// Exclusive is one of several writers for the same terminal.
type Exclusive struct {
	Mutex *sync.Mutex
	Out   io.Writer
}

func (e Exclusive) Write(p []byte) (int, error) {
	e.Mutex.Lock()
	defer e.Mutex.Unlock()
	return e.Out.Write(p)
}

// awaitOutput waits for the end of a followed task.
func awaitOutput(ctx context.Context, leader cli.Endpoint, task cli.TaskState) error {
	if task.Ended() {
		return nil
	}
	_, err := AwaitEnd(ctx, leader, task, nil, nil)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// matchingLines writes the lines that match a filter. It must get complete lines.
type matchingLines struct {
	out    io.Writer
	filter *tasklogs.Filter
}

func (m matchingLines) Write(p []byte) (int, error) {
	var text []byte
	m.filter.Each(p, func(begin, end int) { text = append(text, p[begin:end]...) })
	_, err := m.out.Write(text)
	return len(p), err
}
