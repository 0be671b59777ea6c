package apply

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/compose"
	"github.com/troupe-project/troupe/cmd/troupe/internal/images"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/secret"
)

// This file finds out where the images of a Compose project come from, and pushes those with its files.

// addImageSources adds what only the masters and the registries know.
func (p planner) addImageSources(ctx context.Context, project *compose.Project, existing *compose.Existing) error {
	leader := preflight.Leader(ctx, p.marathon.Service)
	if leader == nil { // The user has named only Marathon.
		existing.LacksContent = true
		return nil
	}
	if project.ReadsFiles() {
		supported, err := images.SupportsContent(ctx, *leader)
		if existing.LacksContent = !supported; cli.StatusOf(cli.ForScripts(err)) == cli.StatusUnreachable {
			return fmt.Errorf("query the image store: %w", err) // A folder would permanently get a volume.
		}
	}
	existing.Logins, _ = secret.Logins(ctx, *leader) // After an error, services keep their logins.
	if buildable := project.BuildableImages(*existing); len(buildable) > 0 {
		agents := preflight.AgentsAt(ctx, *leader)
		existing.Unpublished = slices.DeleteFunc(buildable, func(image string) bool { return !agents.IsUnpublished(ctx, image, project.Group) })
	}
	return nil
}

// checkJobImages refuses a revision, which can be nil, that gives a job a missing image. The job would fail only at its next run, after the
// commit. Images that one of the changed apps names need no check, because their failure holds back the jobs.
func (p planner) checkJobImages(ctx context.Context, r *revision, changedApps []change) error {
	if r == nil {
		return nil
	}
	for _, c := range r.deferred {
		image := newJobTag(c)
		isOfApp := slices.ContainsFunc(changedApps, func(a change) bool { return field(a.definition.fields, "container", "docker", "image") == image })
		if image == "" || isOfApp || slices.ContainsFunc(p.tags, func(built pendingTag) bool { return built.HasTag(image) }) {
			continue
		}
		leader := preflight.Leader(ctx, p.marathon.Service)
		if leader != nil && preflight.PushedDigest(ctx, *leader, image) == "" && preflight.AgentsAt(ctx, *leader).IsUnpublished(ctx, image, r.Group) {
			return cli.Refused(fmt.Errorf("%s: its registry doesn't provide the image %s, so no service was changed; "+
				"correct the name, push the image, or store a login for the registry", c.title(), cli.Printable(image)))
		}
	}
	return nil
}

// newJobTag returns the image that a change gives to a job; empty if it has a digest, or a login that a lookup would lack.
func newJobTag(c change) string {
	container := c.definition.fields["container"]
	image, _ := field(container, "image").(string)
	if c.Kind != job || image == field(c.before, "container", "image") || strings.Contains(image, "@") || field(container, "pullConfig") != nil {
		return ""
	}
	return image
}

// pushContents stores the images with the files of the project, which have no effect until a definition names them. A plan lists the new
// ones like builds.
func (c *common) pushContents(ctx context.Context, log io.Writer) error {
	for _, name := range sortedKeys(c.project.Contents) {
		content := c.project.Contents[name]
		if c.builder.dryRun {
			if !content.Deployed {
				c.builder.planned = append(c.builder.planned, change{Kind: builtImage, ID: images.FullName(content.Repository), Action: build,
					Note: "has the files of " + content.Source, definition: definition{fromCompose: true}})
			}
			continue
		}
		leader, err := c.leader(ctx)
		if err == nil {
			err = images.PushContent(ctx, leader, log, content.Repository, content.Image)
		}
		if err != nil {
			return fmt.Errorf("push the files of %s: %w", cli.Printable(content.Source), err)
		}
	}
	return nil
}
