package app

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
)

// A change with --force ends the deployment in progress. Its other apps can then have new definitions and old instances.

// watchInterruptions is called before a change. The result warns of the updates that were interrupted since.
func watchInterruptions(command *cobra.Command, p apps.Marathon) (warn func()) {
	if !*p.Force {
		return func() {}
	}
	ctx := command.Context()
	before, _ := p.Deployments(ctx) // The change reports errors.
	return func() {
		for _, d := range before {
			for _, id := range d.AffectedApps {
				app, _ := p.App(ctx, id, marathonapi.EmbedDiagnosis) // A deleted app needs no warning.
				if interrupted := app.Reason(appstate.Interrupted); interrupted != nil {
					fmt.Fprintf(command.ErrOrStderr(), "warning: %s: %s\n", cli.Printable(id), marathonapi.Describe(interrupted))
				}
			}
		}
	}
}

// watchReversals is called before an app is deleted. The result warns of the other apps in its deployment that have lost their new
// definitions since, because they were still waiting for a release, canaries or a dependency.
func watchReversals(command *cobra.Command, p apps.Marathon, id string) (warn func()) {
	if !*p.Force {
		return func() {}
	}
	ctx, id := command.Context(), appid.Absolute(id)
	deployments, _ := p.Deployments(ctx) // The change reports errors.
	var others []marathonapi.App
	for _, d := range deployments {
		for _, other := range d.AffectedApps {
			if other == id || !slices.Contains(d.AffectedApps, id) {
				continue
			}
			if app, err := p.App(ctx, other); err == nil {
				others = append(others, app)
			}
		}
	}
	return func() {
		for _, before := range others {
			app, err := p.App(ctx, before.GetId())
			isOlder := app.VersionInfo.GetLastConfigChangeAt() < before.VersionInfo.GetLastConfigChangeAt() // Versions are times.
			if cli.IsNotFound(err) || err == nil && isOlder {
				effect := "its change was undone"
				if before.Release != nil {
					effect += ", and its release may have done part of its work"
				}
				fmt.Fprintf(command.ErrOrStderr(), "warning: %s: %s. To repeat the change, apply its file again.\n", cli.Printable(before.GetId()), effect)
			}
		}
	}
}
