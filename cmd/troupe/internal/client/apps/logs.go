package apps

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/messages/text"
)

// PrintLogs prints the output of an app, or of all apps of a group, as the flags of taskoutput select it.
func (m Marathon) PrintLogs(command *cobra.Command, leader cli.Endpoint, logs *taskoutput.Logs, id string, isGroup bool) error {
	app := instanceLogs{way: m, leader: leader, id: id, isGroup: isGroup, logs: logs, options: taskoutput.Of(command)}
	current := func() error {
		if logs.Follow() {
			return app.follow(command.Context(), command)
		}
		return app.print(command.Context())
	}
	switch {
	case !app.options.Searches():
		return current()
	case isGroup:
		return app.options.Search(command.Context(), leader, tasklogs.Query{Group: id}, current)
	}
	return app.options.Search(command.Context(), leader, tasklogs.Query{App: id}, current)
}

// instanceLogs prints the logs of all instances of an app.
type instanceLogs struct {
	way     Marathon
	leader  cli.Endpoint
	id      string
	isGroup bool
	logs    *taskoutput.Logs
	options taskoutput.Options
}

// logSource is a task with readable output.
type logSource struct {
	app, task, agent string
	// label is a prefix to distinguish it from the others; empty: there is only one.
	label string
	// failure is the message with which it has ended.
	failure string
}

// find returns the apps and their tasks with readable output: those that run and, if one is missing, the last one that
// ended.
func (l instanceLogs) find(ctx context.Context) (apps []marathonapi.App, sources []logSource, err error) {
	if apps, err = ReadMembers(ctx, l.way.API, l.id, l.isGroup); err != nil {
		return nil, nil, err
	}
	for _, app := range apps {
		first := len(sources)
		for _, task := range app.Tasks {
			if task.GetState() == "TASK_RUNNING" || task.GetState() == "TASK_KILLING" {
				sources = append(sources, logSource{app.GetId(), task.GetId(), task.GetSlaveId(), l.labelOf(app, task.GetId()), ""})
			}
		}
		if last := app.LastFailure; len(sources)-first < int(app.GetInstances()) && last.GetTaskId() != "" {
			sources = append(sources, logSource{app.GetId(), last.GetTaskId(), "", l.labelOf(app, last.GetTaskId()), last.GetMessage()})
		}
	}
	return apps, sources, nil
}

func (l instanceLogs) labelOf(app marathonapi.App, task string) string {
	switch {
	case app.GetInstances() > 1:
		return task + " | "
	case l.isGroup:
		return app.GetId() + " | "
	}
	return ""
}

func (l instanceLogs) print(ctx context.Context) error {
	index := sandbox.NewIndex(ctx, l.leader)
	found, sources, err := l.find(ctx)
	if cli.IsNotFound(err) {
		return fmt.Errorf("%w; for the output of deleted apps, add --since=1d", err)
	} else if err != nil {
		return err
	}
	printed := len(sources) > 0
	unread := l.printSources(ctx, index, sources) // An instance that can't be read must not prevent the output of the others.
	var absent error                              // the hosts that may have the output of an app that waits
	for _, app := range found {
		if len(app.Tasks) == 0 && (app.GetInstances() == 0 || app.LastFailure.GetTaskId() == "") {
			exist, err := l.options.PrintLast(ctx, l.leader, app.GetId(), l.isGroup, l.logs.Print)
			if printed = printed || exist; exist || app.GetInstances() == 0 {
				unread = errors.Join(unread, err)
			} else {
				absent = err
			}
		}
	}
	if printed || unread != nil {
		return unread
	}
	for _, app := range found {
		if app.GetInstances() == 0 {
			err = errors.Join(err, fmt.Errorf("%s has no instances, and no host has output of earlier ones", app.GetId()))
			continue
		}
		if current, failure := l.way.App(ctx, app.GetId(), marathonapi.EmbedDiagnosis); failure == nil {
			app = current
		}
		err = errors.Join(err, fmt.Errorf("no connected host has output of %s (%s); see `troupe why %[1]s`", app.GetId(), app.StatusAndCount()))
	}
	return cli.NotFound(errors.Join(err, absent))
}

func (l instanceLogs) printSources(ctx context.Context, index *sandbox.Index, sources []logSource) error {
	agents := map[string]bool{}
	for _, source := range sources {
		if source.agent != "" {
			agents[source.agent] = true
		}
	}
	query := tasklogs.Query{App: l.id, Running: true}
	if l.isGroup {
		query.App, query.Group = "", l.id
	}
	index.Load(ctx, query, agents)
	return l.logs.InOrder(ctx, index, len(sources), func(i int, logs *taskoutput.Logs) error {
		source := sources[i]
		err := logs.Print(ctx, l.leader, "", source.task, source.label)
		if cli.IsNotFound(err) && source.failure != "" { // It never started.
			err = cli.NotFound(fmt.Errorf("%s has no output: %s", cli.Printable(source.task), cli.Printable(text.FirstLine(source.failure))))
		}
		return err
	})
}

// lookForInstances is the interval at which a followed app is checked for new instances.
const lookForInstances = time.Second

// follow prints output until the app is deleted, even while no Marathon instance leads.
func (l instanceLogs) follow(ctx context.Context, command *cobra.Command) error {
	var reading errgroup.Group
	defer reading.Wait()
	var known []string
	for found := false; ; found = true {
		_, sources, err := l.find(ctx)
		switch gone := cli.StatusOf(cli.ForScripts(err)) == cli.StatusNotFound; {
		case ctx.Err() != nil, found && gone:
			return nil // an interrupt is the normal way to stop following
		case err != nil && !found:
			return err
		}
		for _, source := range sources {
			if slices.Contains(known, source.task) {
				continue
			}
			known = append(known, source.task)
			if !found && source.failure != "" && l.options.Searches() {
				continue // The search has printed the finished tasks.
			}
			reading.Go(func() error {
				if err := l.logs.Print(ctx, l.leader, "", source.task, source.label); err != nil {
					fmt.Fprintf(os.Stderr, "%s: %v\n", command.CommandPath(), err)
				}
				return nil
			})
		}
		if !sleep.For(ctx, lookForInstances) {
			return nil
		}
	}
}
