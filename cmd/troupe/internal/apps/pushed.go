package apps

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// A tag on the masters moves only when its team pushes it. So commands deploy its current image without --pull.

// followsPushes reports whether an image is such a tag, and the pull policy allows a lookup.
func followsPushes(image, policy string) bool {
	return images.IsPushed(image) && !strings.Contains(image, "@") && policy != "never" && policy != "missing"
}

// PushedTags returns the definition with only those images that are looked up without --pull.
func (s Definition) PushedTags() (reduced Definition, found bool) {
	var containers []any
	spec := s.spec()
	for _, tag := range spec.Tags() {
		if followsPushes(tag, spec.Labels[pb.PullPolicyLabel]) {
			containers = append(containers, map[string]any{"image": map[string]any{"id": tag}})
		}
	}
	s.Fields = map[string]any{"containers": containers}
	return s, containers != nil
}

// pushedDigest asks the leading master for the digest of an image. It returns an empty text if that fails.
func pushedDigest(ctx context.Context, client marathonapi.Client, image string) string {
	if !images.IsPushed(image) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	leader := preflight.Leader(ctx, client.Service)
	if leader == nil {
		return ""
	}
	return preflight.PushedDigest(ctx, *leader, image)
}

// currentImage returns the image of a tag, as NAME@DIGEST. Agents look up those that the user can't read from the masters.
func currentImage(ctx context.Context, client marathonapi.Client, agents preflight.Agents, id, tag string, hosts []string) (image string, err error) {
	digest := pushedDigest(ctx, client, tag)
	if digest == "" {
		if digest, err = agents.ImageDigest(ctx, tag, appid.Parent(appid.Absolute(id)), hosts); err != nil {
			return "", fmt.Errorf("look up the image '%s' of %s: %w", cli.Printable(tag), cli.Printable(id), err)
		}
	}
	return tag + "@" + digest, nil
}

// newPush returns the image, as NAME@DIGEST, that has replaced the one of an app under its tag; empty if there is none.
// If tags are given, the app's tag must be among them.
func newPush(ctx context.Context, client marathonapi.Client, id string, tags ...string) (string, error) {
	app, _ := client.App(ctx, id, marathonapi.EmbedImages) // The following change reports errors.
	tag := app.Container.Docker.Image
	if len(app.Images) == 0 || !followsPushes(tag, app.Labels[pb.PullPolicyLabel]) || tags != nil && !slices.Contains(tags, tag) {
		return "", nil
	}
	image, err := currentImage(ctx, client, preflight.ListAgents(ctx, client.Service), app.ID, tag, nil)
	if slices.Contains(app.Images, image) {
		return "", nil
	}
	return image, err
}

func noteNewPush(command *cobra.Command, id, image string) {
	fmt.Fprintf(command.ErrOrStderr(), "%s: deploying the new image %s\n", cli.Printable(id), cli.Printable(image))
}

// rollOutFlags deploys the change of `app run` or `app update`. A command that doesn't name the image keeps it, because
// it would otherwise undo a rollback.
func (f rollouts) rollOutFlags(command *cobra.Command, given appFlags, kind, id string, app map[string]any) error {
	ctx := command.Context()
	if tags := (Definition{Fields: app}).tags(); slices.ContainsFunc(tags, images.IsPushed) && (*given.image != "" || *given.file != "") {
		image, err := newPush(ctx, f.api, id, tags...)
		if err != nil {
			return err
		}
		if image == "" {
			return f.rollOut(command, id, changeOf(kind, id, app))
		}
		noteNewPush(command, id, image)
		request := changeOf(kind, id, app, image)
		// The other services of its project get the image in the same deployment, with their release steps.
		others, err := pulledApps(ctx, f.api, id, false)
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
		return f.rollOut(command, id, request)
	}
	if err := f.rollOut(command, id, changeOf(kind, id, app)); err != nil {
		return err
	}
	if *given.image == "" {
		if image, _ := newPush(ctx, f.api, id); image != "" { // The change has succeeded.
			fmt.Fprintf(command.ErrOrStderr(), "note: %s keeps its image, although its tag has another one; `troupe app restart %[1]s` deploys that\n", cli.Printable(id))
		}
	}
	return given.moveTag(ctx)
}

// adviceForBuilt tells how an app that names a pushed image by its digest gets a new one. It is empty for other apps.
func adviceForBuilt(ctx context.Context, client marathonapi.Client, app Definition) string {
	image := app.spec().Container.Docker.Image
	tag, own, hasDigest := strings.Cut(image, "@")
	if !hasDigest || !images.IsPushed(image) {
		return ""
	}
	if digest := pushedDigest(ctx, client, tag); digest != "" && digest != own {
		return fmt.Sprintf(", because the app names a digest; to deploy the last push: troupe app update %s --image=%s@%s", app.ID, tag, digest)
	}
	return ", because the app names a digest; to build it again, use `troupe apply --build` or `troupe app update --build`"
}

// suggestPushed returns a line with the name under which the masters have an image that an app expects in another registry.
func suggestPushed(ctx context.Context, client marathonapi.Client, image string) string {
	if image == "" || images.IsPushed(image) {
		return ""
	}
	if host, rest, found := strings.Cut(image, "/"); found && strings.ContainsAny(host, ".:") {
		image = rest
	}
	if image = images.Host + "/" + image; pushedDigest(ctx, client, image) == "" {
		return ""
	}
	return "\nIf you mean the image that was pushed to the masters, name it " + image + "."
}

// mentionPrune returns a possible reason why an app lacks a version, as the end of an error.
func mentionPrune(ctx context.Context, client marathonapi.Client, id string) string {
	if app, err := client.App(ctx, id); err != nil || !images.IsPushed(app.Container.Docker.Image) {
		return ""
	}
	return "; if `troupe image prune` has removed the version with its image, build or push the earlier code again"
}
