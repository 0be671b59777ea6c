package apply

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file determines the digest that each service will run, so that its volumes are read from that image. A tag can refer to
// another image on each agent, and to yet another one in the registry.

func imageIn(app object) string {
	image, _ := field(app, "container", "docker", "image").(string)
	return image
}

// withTag returns the first of the images, as NAME@DIGEST, that has this name; empty if there is none.
func withTag(images []string, tag string) string {
	if at := slices.IndexFunc(images, func(image string) bool { return strings.HasPrefix(image, tag+"@") }); at >= 0 {
		return images[at]
	}
	return ""
}

// settleImages returns the image of each service, by ID. It has the first of these digests, as in Marathon: the one that the command
// pulls, that of the service, that of its project, or the one that chooseImages finds. An image without any is named by its tag.
func (c *compose) settleImages(ctx context.Context, p planner, agents preflight.Agents) (map[string]string, error) {
	c.lookups = map[string]imageLookup{}
	p.project, p.plannedBuilds = c, c.plannedBuilds
	pulled, _, err := p.lookUpImages(ctx, c.apps)
	if err != nil {
		return nil, err
	}
	project, err := c.deployed()
	if err != nil {
		return nil, err
	}
	deployed, isPinned := project.Images, project.Images != nil
	if isPinned {
		c.chooseImages(ctx, p.marathon, agents, slices.Concat(pulled, deployed))
	}
	images := map[string]string{}
	for _, one := range c.apps {
		tag := imageIn(one.fields)
		var own []string
		if isPinned && imageIn(c.stored[one.id]) == tag {
			if own, err = p.marathon.ImagesOf(ctx, one.id); err != nil {
				return nil, err
			}
		}
		images[one.id] = cmp.Or(withTag(slices.Concat(pulled, own, deployed, c.chosen), tag), tag)
	}
	return images, nil
}

// chooseImages finds the digests of the tags that are new in the project and not among the known images.
func (c *compose) chooseImages(ctx context.Context, marathon apps.Declared, agents preflight.Agents, known []string) {
	users := map[string][]apps.Definition{} // by tag
	for _, one := range c.apps {
		if tag := imageIn(one.fields); tag != "" && !strings.Contains(tag, "@") && withTag(known, tag) == "" && !one.awaitsBuild(c.plannedBuilds) {
			users[tag] = append(users[tag], apps.Definition{ID: one.id, Fields: one.fields})
		}
	}
	for id, stored := range c.stored {
		if appid.Parent(id) == c.group { // It runs an image without a digest, which only a pull may replace.
			delete(users, imageIn(stored))
		}
	}
	c.chosen = make([]string, len(users))
	var lookups errgroup.Group
	lookups.SetLimit(concurrentLookups)
	for i, tag := range sortedKeys(users) {
		lookups.Go(func() error {
			c.chosen[i] = marathon.FirstImage(ctx, agents, users[tag])
			return nil
		})
	}
	lookups.Wait()
	c.chosen = without(c.chosen, []string{""})
}

// chosenImages returns the results of chooseImages, except those that would also replace the image of an app in another file. c can be nil.
func (c *compose) chosenImages(services []definition) []string {
	if c == nil {
		return nil
	}
	images := c.chosen
	for _, one := range services {
		if !one.fromCompose {
			images = without(images, apps.ImagesFor(apps.Definition{Fields: one.fields}, images))
		}
	}
	return images
}
