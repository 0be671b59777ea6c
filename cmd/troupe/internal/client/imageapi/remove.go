package imageapi

import (
	"context"
	"net/http"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/images"
)

// TaggedNames returns the names of the pushed images that have a tag.
func TaggedNames(ctx context.Context, leader cli.Endpoint) (names []string, err error) {
	all, err := List(ctx, leader)
	for _, one := range all.Images {
		for _, tag := range one.Tags {
			names = append(names, one.Repository+":"+tag)
		}
	}
	return names, err
}

// DeleteUnused deletes the images in and below a repository that no current definition or task uses.
func DeleteUnused(ctx context.Context, leader cli.Endpoint, repository string) error {
	return Call(ctx, leader, http.MethodPost, images.PrunePath, images.Prune{Below: repository, Keep: new(0)}, &images.Removal{})
}
