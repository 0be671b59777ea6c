package imageapi

import (
	"context"
	"slices"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/messages/images"
)

// An engine knows its layers by the digests of their plain content, and a registry by those of the compressed files. The images in
// the cluster relate the two. So a layer that the cluster has isn't even compressed, also on a new machine of a CI pipeline.

// storedImage is an image in the cluster.
type storedImage struct {
	rawManifest []byte
	manifest    v1.Manifest
	config      v1.ConfigFile
}

// maxRelated limits the images that are searched for layers.
const maxRelated = 8

// related returns the images that probably share layers with a new one, the most likely first. They only save work, so errors
// are ignored.
func (r Repository) related(ctx context.Context, tag string) []storedImage {
	all, _ := List(ctx, r.Leader)
	var own, others []images.Image
	for i, one := range all.Images {
		switch isNewest := i == 0 || all.Images[i-1].Repository != one.Repository; {
		case one.Repository == r.Name && slices.Contains(one.Tags, tag):
			own = slices.Insert(own, 0, one)
		case one.Repository == r.Name && len(own) < maxRelated/2:
			own = append(own, one)
		case isNewest && images.Group(one.Repository) == images.Group(r.Name):
			others = append(others, one)
		}
	}
	slices.SortFunc(others, func(a, b images.Image) int { return b.Pushed.Compare(a.Pushed) })
	candidates := append(own, others...)
	found := make([]storedImage, min(len(candidates), maxRelated))
	var reading sync.WaitGroup
	for i := range found {
		reading.Go(func() { found[i] = Repository{r.Leader, candidates[i].Repository}.image(ctx, candidates[i].Digest) })
	}
	reading.Wait()
	return slices.DeleteFunc(found, func(one storedImage) bool { return one.rawManifest == nil })
}

// image returns the zero value for an index, and after an error.
func (r Repository) image(ctx context.Context, digest string) (one storedImage) {
	raw, err := r.read(ctx, "manifests", digest, &one.manifest)
	if err != nil || !one.manifest.Config.MediaType.IsConfig() {
		return storedImage{}
	}
	if _, err := r.read(ctx, "blobs", one.manifest.Config.Digest.String(), &one.config); err != nil || len(one.config.RootFS.DiffIDs) != len(one.manifest.Layers) {
		return storedImage{}
	}
	one.rawManifest = raw
	return one
}

// findImage returns the complete image whose configuration has a digest. That covers the layers, but no attestation.
func (p *push) findImage(ctx context.Context, config string) (storedImage, bool) {
	isMissing := func(layer v1.Descriptor) bool { return !p.has(ctx, layer.Digest) }
	for _, one := range p.stored {
		if one.manifest.Config.Digest.String() == config && runsOn(&one.config, p.platform) && !slices.ContainsFunc(one.manifest.Layers, isMissing) {
			return one, true
		}
	}
	return storedImage{}, false
}

// findLayer returns the stored form of a layer.
func (p *push) findLayer(ctx context.Context, diffID v1.Hash) (v1.Descriptor, bool) {
	for _, one := range p.stored {
		if at := slices.Index(one.config.RootFS.DiffIDs, diffID); at >= 0 && p.has(ctx, one.manifest.Layers[at].Digest) {
			layer := one.manifest.Layers[at]
			if layer.MediaType == types.DockerLayer {
				layer.MediaType = types.OCILayer
			}
			return v1.Descriptor{MediaType: layer.MediaType, Digest: layer.Digest, Size: layer.Size}, true
		}
	}
	return v1.Descriptor{}, false
}
