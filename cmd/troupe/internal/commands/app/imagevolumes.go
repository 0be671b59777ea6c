package app

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
)

// refreshedImages returns the image, as NAME@DIGEST, that a restart gives an app with a writable mount, if it has a RefreshedTag.
func refreshedImages(ctx context.Context, p apps.Marathon, app marathonapi.App) (images []string) {
	if tag := apps.RefreshedTag(app.Spec); tag != "" && !apps.FollowsPushes(tag, "") && app.HasWritableMount() {
		one := apps.Definition{ID: app.ID, Fields: app.Fields()}
		// The launch reports errors.
		images, _ = apps.Declared{Rollouts: p.Awaiting()}.CurrentImages(ctx, preflight.ListAgents(ctx, p.Service), one)
	}
	return images
}

// warnOfEmptiedFolders prints the result of EmptiedFolders after a change.
func warnOfEmptiedFolders(command *cobra.Command, f apps.Rollouts, id string) {
	ctx := command.Context()
	app, _ := f.App(ctx, id) // The change has succeeded, and `troupe why` has the same warning.
	if _, _, found := apps.HasRunningImage(app); !found {
		return
	}
	if leader := preflight.Leader(ctx, f.Service); leader != nil {
		if problem, advice := apps.EmptiedFolders(ctx, app, *leader); problem != "" {
			fmt.Fprintln(command.ErrOrStderr(), cli.Printable("warning: "+problem+". "+advice))
		}
	}
}
