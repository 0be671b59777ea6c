package apps

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
)

// WithBuilds returns a Declared that resolves the tags of these builds to their new images, although the tags haven't moved yet.
func (d Declared) WithBuilds(builds ...imageapi.Pushed) Declared {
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
	return CurrentImage(ctx, d.API, agents, id, tag, hosts)
}
