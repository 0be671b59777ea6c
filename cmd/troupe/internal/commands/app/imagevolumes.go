package app

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/anonymous"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// keepImageVolumes gives a new app with --image the anonymous volumes of that image. An app that has such volumes keeps them, and gets
// those of a new image. Other apps don't change, because a volume would hide their present files.
// A definition that sets the label itself decides.
func (f appFlags) keepImageVolumes(command *cobra.Command, marathon apps.Marathon, id string, app map[string]any) error {
	ctx, id := command.Context(), appid.Absolute(id)
	if app["labels"] == nil && *f.image == "" { // Marathon keeps the labels.
		return nil
	}
	existing, err := marathon.App(ctx, id)
	isNew := cli.IsNotFound(err)
	if isNew && f.mustExist { // The change reports it.
		return nil
	} else if err != nil && !isNew {
		return err
	}
	next := map[string]any{}
	if !isNew {
		next = existing.Fields()
	}
	former, formerLabel := anonymous.Paths(next), document.Field(next, "labels", pb.AnonymousVolumesLabel)
	maps.Copy(next, app)
	label := document.Field(app, "labels", pb.AnonymousVolumesLabel)
	switch {
	case label != nil && label != formerLabel, document.Field(next, "container", "docker") == nil:
		return nil
	case !isNew && (len(former) == 0 || existing.Labels[pb.ComposeLabel] != ""):
		return nil
	}
	var declared []string
	if *f.image != "" {
		found, err := preflight.ListAgents(ctx, marathon.Service).ImageVolumes(ctx, *f.image, appid.Parent(id), nil)
		if err != nil && isNew {
			return startWithUnknownImage(command, marathon, id, err)
		}
		declared = anonymous.Unmounted(next, found.Volumes)
	}
	anonymous.Add(next, slices.Concat(former, declared)) // warnOfEmptiedFolders reports the folders that get no volume.
	if next["labels"] != nil {
		app["labels"] = next["labels"]
	}
	return nil
}

// startWithUnknownImage prints a note for a new app. It returns an error instead if a deleted app with its ID has left an
// anonymous volume.
func startWithUnknownImage(command *cobra.Command, marathon apps.Marathon, id string, failure error) error {
	volumes, err := marathon.API.Volumes(command.Context())
	if err != nil && !cli.IsNotFound(err) {
		return err
	}
	for _, volume := range volumes {
		if len(volume.Apps) == 0 && anonymous.Lacks(id, nil, volume.ID) {
			return cli.Refused(fmt.Errorf("%s would start without the volume %s; make its image available. Failed to look up the image: %w",
				id, volume.ID, failure))
		}
	}
	if !*marathon.Quiet {
		fmt.Fprintln(command.ErrOrStderr(), cli.Printable(fmt.Sprintf(
			"note: %s gets no volume for a VOLUME of its image; failed to look up the image: %v", id, failure)))
	}
	return nil
}

// refreshedImages returns the image, as NAME@DIGEST, that a restart gives an app with a writable mount, if it has a RefreshedTag.
func refreshedImages(ctx context.Context, p apps.Marathon, app marathonapi.App) (images []string) {
	if tag := apps.RefreshedTag(app.App); tag != "" && !apps.FollowsPushes(tag, "") && marathonapi.HasWritableMount(app.App) {
		one := apps.Definition{ID: app.GetId(), Fields: app.Fields()}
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
