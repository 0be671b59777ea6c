package app

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A tag on the masters moves only when its team pushes it. So commands deploy its current image without --pull.

// newPush returns the image, as NAME@DIGEST, that has replaced the one of an app under its tag; empty if there is none.
// If tags are given, the app's tag must be among them.
func newPush(ctx context.Context, client marathonapi.Client, id string, tags ...string) (string, error) {
	app, _ := client.App(ctx, id, marathonapi.EmbedImages) // The following change reports errors.
	tag := app.GetContainer().GetDocker().GetImage()
	known := app.Images.GetNames()
	if len(known) == 0 || !apps.FollowsPushes(tag, app.Labels[pb.PullPolicyLabel]) || tags != nil && !slices.Contains(tags, tag) {
		return "", nil
	}
	image, err := apps.CurrentImage(ctx, client, preflight.ListAgents(ctx, client.Service), app.GetId(), tag, nil)
	if slices.Contains(known, image) {
		return "", nil
	}
	return image, err
}

func noteNewPush(command *cobra.Command, id, image string) {
	fmt.Fprintf(command.ErrOrStderr(), "%s: deploying the new image %s\n", cli.Printable(id), cli.Printable(image))
}

// rollOutFlags deploys the change of `app run` or `app update`. A command that doesn't name the image keeps it, because
// it would otherwise undo a rollback.
func rollOutFlags(command *cobra.Command, f apps.Rollouts, given appFlags, kind, id string, app map[string]any) error {
	ctx := command.Context()
	tags := apps.Definition{Fields: app}.Tags()
	if slices.ContainsFunc(tags, images.IsPushed) && (*given.image != "" || *given.file != "") {
		image, err := newPush(ctx, f.API, id, tags...)
		if err != nil {
			return err
		}
		if image == "" {
			return rollOut(command, f, id, changeOf(kind, id, app))
		}
		noteNewPush(command, id, image)
		request := changeOf(kind, id, app, image)
		// The other services of its project get the image in the same deployment, with their release steps.
		others, err := pulledApps(ctx, f.API, id, false)
		if err != nil {
			return err
		}
		if err := checkStoppedForRelease(others, others[0].shown, nil); err != nil {
			return err
		}
		for _, other := range others[1:] {
			request.Definitions = append(request.Definitions, map[string]any{"id": other.ID})
		}
		if len(others) > 1 {
			request.Kind = "update"
		}
		return rollOut(command, f, id, request)
	}
	if err := given.rollOut(command, f, id, changeOf(kind, id, app)); err != nil {
		return err
	}
	if *given.image == "" {
		if image, _ := newPush(ctx, f.API, id); image != "" { // The change has succeeded.
			fmt.Fprintf(command.ErrOrStderr(), "note: %s keeps its image, although its tag has another one; `troupe app restart %[1]s` deploys that\n", cli.Printable(id))
		}
	}
	return nil
}

// adviceForBuilt tells how an app that names a pushed image by its digest gets a new one. It is empty for other apps.
func adviceForBuilt(ctx context.Context, client marathonapi.Client, app apps.Definition) string {
	image := app.Spec().GetContainer().GetDocker().GetImage()
	tag, own, hasDigest := strings.Cut(image, "@")
	if !hasDigest || !images.IsPushed(image) {
		return ""
	}
	if digest := apps.PushedDigest(ctx, client, tag); digest != "" && digest != own {
		return fmt.Sprintf(", because the app names a digest; to deploy the last push: troupe app update %s --image=%s@%s", app.ID, tag, digest)
	}
	return ", because the app names a digest; to build it again, use `troupe apply --build` or `troupe app update --build`"
}

// mentionPrune returns a possible reason why an app lacks a version, as the end of an error.
func mentionPrune(ctx context.Context, client marathonapi.Client, id string) string {
	if app, err := client.App(ctx, id); err != nil || !images.IsPushed(app.GetContainer().GetDocker().GetImage()) {
		return ""
	}
	return "; if `troupe image prune` has removed the version with its image, build or push the earlier code again"
}
