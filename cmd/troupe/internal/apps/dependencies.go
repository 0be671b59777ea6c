package apps

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/text"
)

// This file contains what commands do for the conditions with which services of Compose depend on others.

// AwaitHealthy waits until an app that no change replaces has a healthy instance, or has finished after it was healthy.
func (d Declared) AwaitHealthy(ctx context.Context, out io.Writer, id string) error {
	fail := func(format string, args ...any) error {
		return cli.NotRunning(fmt.Errorf("its dependency %s %s", id, cli.Printable(fmt.Sprintf(format, args...))))
	}
	for since, first := time.Now(), true; ; first = false {
		app, err := d.rolloutOf(ctx, id)
		switch {
		case err != nil:
			return err
		case app.TasksHealthy > 0, app.Rollout.Ready > 0 && !app.Rollout.NeverHealthy, app.Instances == 0:
			return nil
		case app.Rollout.NeverHealthy && len(app.Tasks) == 0:
			return fail("has exited with status 0 and was never healthy; fix it, or change the condition. Show its output: troupe app logs %s", id)
		case app.Rollout.Failures >= tolerated:
			return fail("has failed %d times: %s. Show the cause: troupe why %s", app.Rollout.Failures, text.FirstLine(app.LastTaskFailure.Message), id)
		case *d.timeout > 0 && time.Since(since) > *d.timeout:
			return fail("isn't healthy after %v. Show the cause: troupe why %s", *d.timeout, id)
		case first:
			fmt.Fprintf(out, "app %s: waiting until it is healthy\n", id)
		}
		if !sleep.For(ctx, lookAgain) {
			return context.Cause(ctx)
		}
	}
}

// FailedSteps returns the optional release steps that have failed in a complete change, with the reasons, by ID.
func (d Declared) FailedSteps(ctx context.Context, change *Change) (map[string]string, error) {
	runs, err := d.runs(ctx)
	failed := map[string]string{}
	for _, run := range runs {
		if run.DeploymentID == change.begun.DeploymentID && run.State == "failed" {
			failed[run.AppID] = cli.Printable(text.FirstLine(run.Message))
		}
	}
	return failed, err
}

// listedRun is a release or a one-off command.
type listedRun struct {
	AppID, DeploymentID, State, Message string
	Active                              bool
}

func (p marathonAddress) runs(ctx context.Context) ([]listedRun, error) {
	var listed struct{ Runs []listedRun }
	err := p.Get(ctx, "/v2/runs", &listed)
	return listed.Runs, err
}
