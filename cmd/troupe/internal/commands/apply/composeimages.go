package apply

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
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
		supported, err := p.facts.supportsContent()
		if existing.LacksContent = !supported; cli.StatusOf(cli.ForScripts(err)) == cli.StatusUnreachable {
			return fmt.Errorf("query the image store: %w", err) // A folder would permanently get a volume.
		}
	}
	existing.Logins, _ = p.facts.logins() // After an error, services keep their logins.
	if buildable := project.BuildableImages(*existing); len(buildable) > 0 {
		agents, _ := p.facts.agents() // adaptProject reports the error.
		existing.Unpublished = slices.DeleteFunc(buildable, func(image string) bool { return !agents.IsUnpublished(ctx, image, project.Group) })
	}
	return nil
}

// pushContents stores the images with the files of the project, which have no effect until a definition names them. A plan lists the new
// ones like builds.
func (c *common) pushContents(ctx context.Context, log io.Writer) error {
	for _, name := range sortedKeys(c.project.Contents) {
		content := c.project.Contents[name]
		if c.builder.dryRun {
			if !content.Deployed {
				c.builder.planned = append(c.builder.planned,
					change{Kind: builtImage, ID: imageapi.FullName(content.Repository), Action: build,
						Note: "has the files of " + content.Source, definition: definition{fromCompose: true}})
			}
			continue
		}
		leader, err := c.leader(ctx)
		if err == nil {
			err = imageapi.PushContent(ctx, leader, log, content.Repository, content.Image)
		}
		if err != nil {
			return fmt.Errorf("push the files of %s: %w", cli.Printable(content.Source), err)
		}
	}
	return nil
}
