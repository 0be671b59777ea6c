package apps

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/images"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// buildImage implements --build. It pushes the image by its digest, and sets --image to the result. The tag moves later, in moveTag.
func (f appFlags) buildImage(command *cobra.Command, id string, marathon marathonAddress) error {
	ctx, repository := command.Context(), strings.TrimPrefix(appid.Absolute(id), "/")
	build, err := f.build.Read(repository)
	switch {
	case err != nil:
		return err
	case build == nil && f.set.Changed("platform"):
		return cli.UsageError{Err: errors.New("flag --platform requires --build")}
	case build == nil:
		return nil
	case *f.image != "":
		return cli.UsageError{Err: errors.New("--build and --image can't be used together")}
	}
	if _, err := marathon.App(ctx, id); err != nil && (f.mustExist || !cli.IsNotFound(err)) {
		return err
	}
	leader := preflight.Leader(ctx, marathon.Service)
	if leader == nil {
		return errors.New("flag --build: found no leading master to store the image; set --master or --context")
	}
	if *f.built, err = build.Run(ctx, *leader, command.ErrOrStderr(), repository, false); err == nil {
		*f.image = f.built.String()
	}
	return err
}

// moveTag gives the tag latest to the result of --build, after its deployment has succeeded.
func (f appFlags) moveTag(ctx context.Context) error {
	if !f.set.Changed("build") {
		return nil
	}
	return f.built.MoveTag(ctx)
}

// WithBuilds returns a Declared that resolves the tags of these builds to their new images, although the tags haven't moved yet.
func (d Declared) WithBuilds(builds ...images.Pushed) Declared {
	d.builds = slices.Concat(d.builds, builds)
	return d
}

// nextImage returns the image that a tag will have after the tags of the builds have moved, as NAME@DIGEST.
func (d Declared) nextImage(ctx context.Context, agents preflight.Agents, id, tag string, hosts []string) (string, error) {
	for _, built := range d.builds {
		if built.HasTag(tag) {
			return tag + "@" + built.Digest(), nil
		}
	}
	return currentImage(ctx, d.api, agents, id, tag, hosts)
}
