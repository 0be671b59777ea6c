package imageapi

import (
	"context"
	"fmt"
	"net/http"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// CopyTo makes a master fetch all pushed images that it lacks, except incomplete ones. It requests each file from that master, because a
// master fetches a missing file before it responds.
func CopyTo(ctx context.Context, leader, master cli.Endpoint) error {
	all, err := List(ctx, leader)
	if err != nil {
		return err
	}
	for _, image := range all.Images {
		if image.Incomplete {
			continue
		}
		at := Repository{master, image.Repository}
		if err := retry(ctx, func() (bool, error) { return false, at.requestFiles(ctx, image.Digest) }); err != nil {
			return fmt.Errorf("copy the image %s to the master at %s: %w", cli.Printable(image.Repository), master.Address, err)
		}
	}
	return nil
}

// requestFiles requests a manifest or an index, and the headers of all files that it names.
func (r Repository) requestFiles(ctx context.Context, digest string) error {
	var document struct {
		Config            *v1.Descriptor
		Layers, Manifests []v1.Descriptor
	}
	if _, err := r.read(ctx, "manifests", digest, &document); err != nil {
		return err
	}
	for _, part := range document.Manifests {
		if err := r.requestFiles(ctx, part.Digest.String()); err != nil {
			return err
		}
	}
	if document.Config != nil {
		document.Layers = append(document.Layers, *document.Config)
	}
	for _, blob := range document.Layers {
		if _, err := r.send(ctx, http.MethodHead, r.path("blobs", blob.Digest.String()), nil, nil); err != nil {
			return err
		}
	}
	return nil
}
