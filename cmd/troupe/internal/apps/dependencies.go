package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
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

// awaitedApps lists the apps that the deployment updates before this one; empty if it has reached this one.
func (r *rollout) awaitedApps(ctx context.Context) string {
	if len(r.app.Dependencies) == 0 {
		return ""
	}
	d, _ := r.deployment(ctx, r.begun.DeploymentID) // The next request reports errors.
	var ids []string
	for _, action := range d.CurrentActions {
		if action.App != "" && d.StepOf(r.id) > d.CurrentStep {
			ids = append(ids, action.App)
		}
	}
	return strings.Join(ids, ", ")
}

// networkOwner returns the app whose network this one uses; empty if there is none.
func (a shownApp) networkOwner() string {
	for _, network := range a.Networks {
		if id, isShared := strings.CutPrefix(network.Name, routing.SharedPrefix); isShared {
			return id
		}
	}
	return ""
}

// lacksNetwork reports whether an app uses the network of one that doesn't run.
func (p marathonAddress) lacksNetwork(ctx context.Context, app shownApp) bool {
	if app.networkOwner() == "" {
		return false
	}
	owner, err := p.app(ctx, app.networkOwner())
	return err == nil && owner.TasksRunning == 0
}

// rejoinTime limits the wait for the services that restart with the owner of their network.
const rejoinTime = 30 * time.Second

// awaitSharers waits until the services that use the networks of changed ones run again, and warns of those that don't.
func awaitSharers(ctx context.Context, changed []*rollout) {
	owners := slices.DeleteFunc(slices.Clone(changed), func(r *rollout) bool { return r.app.Labels[ComposeLabel] == "" || r.app.TasksRunning == 0 })
	if len(owners) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rejoinTime)
	defer cancel()
	first := owners[0]
	services, _ := first.members(ctx, appid.Parent(first.id), true) // The change itself has succeeded.
	for _, app := range services {
		if !slices.ContainsFunc(owners, func(r *rollout) bool { return r.app.ID == app.networkOwner() }) {
			continue
		}
		for id := app.ID; app.TasksRunning+app.TasksFinished < app.Instances && len(app.Deployments) == 0; {
			var err error
			sleep.For(ctx, lookAgain)
			if app, err = first.rolloutOf(ctx, id); err != nil || app.Rollout.Failures >= tolerated {
				fmt.Fprintf(first.out, "warning: %s hasn't started again with the service whose network it uses. Show the cause: troupe why %[1]s\n", cli.Printable(id))
				break
			}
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
