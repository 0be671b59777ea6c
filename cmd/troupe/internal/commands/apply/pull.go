package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// concurrentLookups limits the requests to registries.
const concurrentLookups = 8

// imageLookup is the result of Declared.CurrentImages.
type imageLookup struct {
	images []string
	err    error
}

// lookUpImages asks the registries for the tags of all services with --pull, and otherwise for those with the pull policy
// always or a pushed image. It returns the images, as NAME@DIGEST, and a note for each failure that doesn't stop the command:
// the first launch of a new service pulls its image anyway, and agents have its credentials only while it runs.
func (p planner) lookUpImages(ctx context.Context, services []definition) (all, notes []string, err error) {
	images, notes := make([][]string, len(services)), make([]string, len(services))
	var earlier map[string]imageLookup
	if p.project != nil {
		earlier = p.project.lookups
	}
	results := make([]*imageLookup, len(services))
	failures := make([]error, len(services))
	var agents *preflight.Agents
	var lookups errgroup.Group
	lookups.SetLimit(concurrentLookups)
	for i, one := range services {
		service := apps.Definition{ID: one.id, Pod: one.kind == pod, Fields: one.fields}
		isWanted := p.pull || field(one.fields, "labels", pb.PullPolicyLabel) == "always"
		if !isWanted && !p.unpinned {
			service, isWanted = service.PushedTags()
		}
		if p.withoutCluster || !isWanted || one.awaitsBuild(p.plannedBuilds) {
			continue
		}
		if agents == nil {
			agents = new(preflight.ListAgents(ctx, p.marathon.Service))
		}
		lookups.Go(func() error {
			result, isKnown := earlier[one.id]
			if !isKnown {
				result.images, result.err = p.marathon.CurrentImages(ctx, *agents, service)
			}
			results[i], images[i], failures[i] = &result, result.images, result.err
			switch {
			case failures[i] == nil:
			case !p.pull && errors.Is(failures[i], apps.ErrNotPinned): // forcePullImage applies.
				failures[i] = nil
			case !p.pull || one.kind == app && cli.IsNotFound(p.marathon.AddHosts(ctx, one.id, map[string]string{})):
				notes[i], failures[i] = "failed to "+failures[i].Error(), nil
			}
			return nil
		})
	}
	lookups.Wait()
	for i, result := range results {
		if result != nil && earlier != nil {
			earlier[services[i].id] = *result
		}
	}
	return distinct(slices.Concat(images...)), notes, errors.Join(failures...)
}

// sharesImage reports whether another service of a Compose project has the same image. A launch then pulls no new one.
func sharesImage(one definition, services []definition) bool {
	image := func(of definition) any { return field(of.fields, "container", "docker", "image") }
	return one.fromCompose && slices.ContainsFunc(services, func(other definition) bool {
		return other.fromCompose && other.id != one.id && image(other) == image(one)
	})
}

// describeImages returns the note for the new images of a service.
func describeImages(images []string) string {
	if len(images) == 0 {
		return ""
	}
	return "new image " + strings.Join(images, ", ")
}

// reportUnchecked returns an error for the services with the pull policy always that may still run an outdated image.
func reportUnchecked(changes []change) (err error) {
	for _, c := range changes {
		if c.unchecked {
			err = errors.Join(err, errors.New(c.title()+": keeps its image, because the lookup of its tag failed; run the command again, or set pull_policy to missing"))
		}
	}
	return err
}

// chosenImages returns the images that the translation has chosen for the new tags of a project. It omits a tag that an app outside the
// project also names, because that app would get the image too. c can be nil.
func (c *composeProject) chosenImages(services []definition) []string {
	if c == nil {
		return nil
	}
	images := c.Images
	for _, one := range services {
		if !one.fromCompose {
			images = without(images, apps.ImagesFor(apps.Definition{Fields: one.fields}, images))
		}
	}
	return images
}
