package compose

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file determines the digest that each service will run, so that its volumes are read from that image. A tag can refer to
// another image on each agent, and to yet another one in the registry.

// concurrentLookups limits the requests to registries.
const concurrentLookups = 8

func imageIn(app object) string {
	image, _ := field(app, "container", "docker", "image").(string)
	return image
}

// settleImages returns the image of each service, by ID. Like Marathon, it uses the first digest that is known, in this order: the digest
// that the command pulls, that the service runs, that its project runs, or that chooseImages finds. If none is known, it returns the tag.
func (p *Project) settleImages(ctx context.Context, cluster Cluster) (map[string]string, error) {
	pulled, err := cluster.PulledImages(ctx)
	if err != nil {
		return nil, err
	}
	deployed, isPinned := p.existing.Images, p.existing.Images != nil
	if isPinned {
		p.chooseImages(ctx, cluster, slices.Concat(pulled, deployed))
	}
	images := map[string]string{}
	for _, one := range p.Apps {
		tag := imageIn(one.Fields)
		var own []string
		if isPinned && imageIn(p.existing.Apps[one.ID]) == tag {
			if own, err = cluster.ImagesOf(ctx, one.ID); err != nil {
				return nil, err
			}
		}
		images[one.ID] = cmp.Or(document.ImageWithTag(slices.Concat(pulled, own, deployed, p.Images), tag), tag)
	}
	return images, nil
}

// chooseImages finds the digests of the tags that are new in the project and not among the known images.
func (p *Project) chooseImages(ctx context.Context, cluster Cluster, known []string) {
	users := map[string][]App{} // by tag
	for _, one := range p.Apps {
		if tag := imageIn(one.Fields); tag != "" && !strings.Contains(tag, "@") && document.ImageWithTag(known, tag) == "" && !p.awaitsBuild(one) {
			users[tag] = append(users[tag], one)
		}
	}
	for id, stored := range p.existing.Apps {
		if appid.Parent(id) == p.Group { // It runs an image without a digest, which only a pull may replace.
			delete(users, imageIn(stored))
		}
	}
	p.Images = make([]string, len(users))
	var lookups errgroup.Group
	lookups.SetLimit(concurrentLookups)
	for i, tag := range sortedKeys(users) {
		lookups.Go(func() error {
			p.Images[i] = cluster.FirstImage(ctx, users[tag])
			return nil
		})
	}
	lookups.Wait()
	p.Images = without(p.Images, []string{""})
}
