package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/messages/text"
)

func newWhyCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "why FRAMEWORK|TASK|AGENT|APP|JOB",
		Short: "Explain why a framework, task, app, job or agent is idle or waiting",
		Long: "Explain why a framework gets no offers, why a task does not start or keeps failing, why resources of an agent are unused, or what a\n" +
			"Marathon app or Chronos job is waiting for. The argument is an id, a name, a hostname or a domain; everything that matches is explained.",
		Example: "  troupe why /shop/web\n  troupe why /shop/web --to=db:5432",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return cli.UsageError{Err: errors.New("expected one argument: the id or name of a framework, task, agent, app or job")}
			}
			return nil
		},
	})
	set := flags.On(command.Flags())
	marathons, chronos := apps.DefineMarathons(set), jobs.DefineChronos(set)
	format := defineFormat(set)
	to := set.Text("to", "", "explain why the app can't reach this NAME:PORT on the network troupe")
	var cluster *cli.Cluster
	cluster = cli.WithLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		asJSON, err := format()
		if err != nil {
			return err
		}
		var found []*explain.Explanation
		if set.Changed("to") {
			found, err = explainConnection(command.Context(), leader, args[0], *to)
		} else {
			found, err = explainName(command.Context(), leader, marathons.In(cluster), chronos.In(cluster), args[0])
		}
		if err != nil {
			return err
		}
		if asJSON {
			out := json.NewEncoder(command.OutOrStdout())
			out.SetIndent("", "  ")
			return out.Encode(explain.Answer{Explanations: found})
		}
		for i, one := range found {
			if i > 0 {
				fmt.Fprintln(command.OutOrStdout())
			}
			if err := printExplanation(command.OutOrStdout(), one, lastErrorLines(command.Context(), leader)); err != nil {
				return err
			}
		}
		return nil
	})
	return command
}

// explainName explains everything with this name: a framework, a task, an agent or an app, or otherwise a job or the task
// whose ID begins with it.
func explainName(ctx context.Context, leader cli.Endpoint, marathons apps.Marathons, chronos jobs.Chronos, name string) ([]*explain.Explanation, error) {
	if job := batchjobs.Explain(ctx, leader, name); job != nil {
		return []*explain.Explanation{job}, nil
	}
	var answer explain.Answer
	err := leader.Get(ctx, "/explain?"+url.Values{"framework": {name}, "task": {name}, "agent": {name}}.Encode(), &answer)
	// The tasks of the app /web have the name web.
	if slices.ContainsFunc(answer.Explanations, func(e *explain.Explanation) bool { return e.About == "task" && e.ID == "" }) {
		if app, _ := marathons.Explain(ctx, leader, name); app != nil {
			answer.Explanations = append(answer.Explanations, app)
		}
	}
	if rest.StatusOf(err) != http.StatusNotFound {
		return answer.Explanations, err
	}
	app, without := marathons.Explain(ctx, leader, name)
	if app != nil {
		return []*explain.Explanation{app}, nil
	}
	if apps.IsUnrouted(without) {
		return nil, without
	}
	job, withoutJob := chronos.Explain(ctx, name)
	if job != nil {
		return []*explain.Explanation{job}, nil
	}
	found, err := leader.FindTasks(ctx, "", name)
	if several, is := errors.AsType[*cli.SeveralTasks](err); is && !several.SameName {
		return nil, err
	}
	if len(found) > 0 && found[0].BeginsWith(name) && leader.Get(ctx, "/explain?"+url.Values{"task": {found[0].ID}}.Encode(), &answer) == nil {
		return answer.Explanations, nil
	}
	if strings.Contains(name, "/") { // The IDs of apps look like this, and notifications name them.
		isTask := len(found) > 0 && !strings.Contains(found[0].ID, ".instance-") // not the task of a deleted app
		if isTask && leader.Get(ctx, "/explain?"+url.Values{"task": {found[0].Name}}.Encode(), &answer) == nil {
			return answer.Explanations, nil
		}
		return nil, cli.NotFound(fmt.Errorf("can't explain the app %s: %w. Show its output, even if it was deleted: %s", cli.Printable(name), without,
			text.ShellLine("troupe", "app", "logs", name, "--since=1d")))
	}
	return nil, cli.NotFound(fmt.Errorf("%s has no framework, task or agent %s, or its version does not support this command; "+
		"tasks are known from their launch, so check the framework for earlier ones. For apps: %w. For jobs: %w", leader.Name(), name, without, withoutJob))
}

// explainConnection names the first step that fails between an app and a name on the network "troupe".
func explainConnection(ctx context.Context, leader cli.Endpoint, app, to string) ([]*explain.Explanation, error) {
	if _, err := explain.ParseConnection(app, to); err != nil {
		return nil, cli.UsageError{Err: fmt.Errorf("flag --to: %w", err)}
	}
	var answer explain.Answer
	err := leader.Get(ctx, "/network/explain?"+url.Values{"app": {app}, "to": {to}}.Encode(), &answer)
	if refused, is := errors.AsType[*cli.HTTPError](err); is && refused.Status == http.StatusNotFound {
		err = fmt.Errorf("%s has no network troupe, because it isn't a master of Troupe", leader.Name())
	}
	return answer.Explanations, err
}

// lastErrorLines returns the last lines of a failed task's error output, which usually contain the cause.
func lastErrorLines(ctx context.Context, leader cli.Endpoint) func(*explain.Reason) []string {
	return func(reason *explain.Reason) []string {
		if reason.Cause != "failed" || reason.Task == "" {
			return nil
		}
		return taskoutput.LastWords(ctx, leader, reason.Framework, reason.Task, 3)
	}
}

func printExplanation(out io.Writer, e *explain.Explanation, details func(*explain.Reason) []string) error {
	title := e.About + " " + e.Name
	if e.About == "agent" {
		title = "agent " + target.Host(e.Name)
	}
	switch {
	case e.Name == "":
		title += e.ID
	case e.ID != "" && e.ID != e.Name:
		title += " (" + e.ID + ")"
	}
	lines := []string{title + ": " + e.Summary}
	for _, reason := range e.Reasons {
		lines = append(lines, "- "+target.Advise(reason.Text))
		for _, detail := range details(reason) {
			lines = append(lines, "  > "+detail)
		}
		if reason.Advice != "" {
			lines = append(lines, "  "+target.Advise(reason.Advice))
		}
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(out, cli.Printable(line)); err != nil {
			return err
		}
	}
	return nil
}
