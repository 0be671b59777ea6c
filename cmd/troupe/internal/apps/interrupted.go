package apps

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// A change with --force ends the deployment in progress. Its other apps can then have new definitions and old instances.

const interruptedUpdate = "its update was interrupted, so instances of an earlier version still run"

func resumeAdvice(id string) string {
	return "To complete it, apply its file again, or run: troupe app restart " + cli.Printable(id)
}

// isInterrupted reports whether an app has outdated instances that no deployment replaces. Updates of an app with everyAgent
// leave some on deactivated agents.
func (a shownApp) isInterrupted() bool {
	return len(a.Deployments) == 0 && a.Instances > 0 && !a.EveryAgent && a.hasOutdatedInstances()
}

// watchInterruptions is called before a change. The result warns of the updates that were interrupted since.
func (p marathonAddress) watchInterruptions(command *cobra.Command) (warn func()) {
	if !*p.force {
		return func() {}
	}
	ctx := command.Context()
	before, _ := p.Deployments(ctx) // The change reports errors.
	return func() {
		for _, d := range before {
			for _, id := range d.AffectedApps {
				if app, err := p.app(ctx, id); err == nil && app.isInterrupted() {
					fmt.Fprintf(command.ErrOrStderr(), "warning: %s: %s. %s\n", cli.Printable(id), interruptedUpdate, resumeAdvice(id))
				}
			}
		}
	}
}

// watchReversals is called before an app is deleted. The result warns of the other apps in its deployment that have lost their new
// definitions since, because they were still waiting for a release, canaries or a dependency.
func (p marathonAddress) watchReversals(command *cobra.Command, id string) (warn func()) {
	if !*p.force {
		return func() {}
	}
	ctx, id := command.Context(), appid.Absolute(id)
	deployments, _ := p.Deployments(ctx) // The change reports errors.
	var others []shownApp
	for _, d := range deployments {
		for _, other := range d.AffectedApps {
			if other == id || !d.Affects(id) {
				continue
			}
			if app, err := p.app(ctx, other); err == nil {
				others = append(others, app)
			}
		}
	}
	return func() {
		for _, before := range others {
			app, err := p.app(ctx, before.ID)
			if cli.IsNotFound(err) || err == nil && app.VersionInfo.LastConfigChangeAt < before.VersionInfo.LastConfigChangeAt { // Versions are times.
				effect := "its change was undone"
				if before.Release != nil {
					effect += ", and its release may have done part of its work"
				}
				fmt.Fprintf(command.ErrOrStderr(), "warning: %s: %s. To repeat the change, apply its file again.\n", cli.Printable(before.ID), effect)
			}
		}
	}
}

// outcomeOfEnded is like outcome for a deployment that has ended, and whose instances were not watched.
func (r *rollout) outcomeOfEnded(ctx context.Context) (done bool, err error) {
	app, err := r.read(ctx)
	switch {
	case cli.IsNotFound(err):
		return true, &rolloutFailure{reason: "it was deleted meanwhile", over: true}
	case err != nil:
		return true, err
	case app.Version > r.begun.Version: // Versions are times.
		return r.outcomeOfReplaced(ctx, app)
	case app.Version == r.begun.Version && len(app.Deployments) > 0 && !app.has(r.begun.DeploymentID): // It may continue the change.
		r.begun.DeploymentID = app.Deployments[0].ID
		return false, nil
	case app.VersionInfo.LastConfigChangeAt == r.begun.Version && app.isInterrupted():
		return true, &rolloutFailure{reason: interruptedUpdate + ". " + resumeAdvice(r.id), over: true}
	}
	return true, nil
}

// outcomeOfReplaced is like outcome for an app that has a later version. If a deployment only scales or restarts the version of
// the rollout, the rollout waits for that one.
func (r *rollout) outcomeOfReplaced(ctx context.Context, app shownApp) (done bool, err error) {
	found, err := r.versions(ctx, r.id)
	if err != nil || !slices.Contains(found.Failed, r.begun.Version) {
		return true, err
	}
	own, latest := slices.Index(found.Versions, r.begun.Version), slices.Index(found.Versions, app.Version)
	if own < 0 || latest < 0 || !found.isComplete(latest) || found.isStopped(latest) || !found.haveSameConfiguration(own, latest) ||
		app.VersionInfo.LastConfigChangeAt < r.begun.Version { // Versions are times.
		return true, &rolloutFailure{reason: "another change has replaced this one before it was complete", over: true}
	}
	r.begun.Version = app.Version
	if len(app.Deployments) > 0 {
		r.begun.DeploymentID = app.Deployments[0].ID
	}
	return false, nil
}
