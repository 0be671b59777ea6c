package imageapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/troupe-project/troupe/messages/images"
)

// putBase gives the repository the layers of an image from the masters, from this computer's engine, or else from its registry.
func (p *push) putBase(ctx context.Context, base string, temporary *Scratch) (storedImage, error) {
	if images.IsPushed(base) {
		return p.mountImage(ctx, base)
	}
	if local, err := EngineSource(ctx, base, temporary); err == nil {
		p.stored = p.related(ctx, "")
		return p.putBlobs(ctx, local, "")
	}
	from, image, err := findInRegistry(ctx, base, p.platform)
	if err != nil {
		return image, fmt.Errorf("can't find %s in Docker or Podman on this computer, or in its registry: %w; "+
			"you can also store it with `troupe image push`, and use --image=%s/NAME", base, err, images.Host)
	}
	for i, layer := range image.manifest.Layers {
		if err := p.copyLayer(ctx, from, layer.Digest); err != nil {
			return image, fmt.Errorf("copy layer %d of %s: %w", i+1, base, err)
		}
	}
	return image, nil
}

// mountImage shares the layers of a pushed image, which can belong to a parent group.
func (p *push) mountImage(ctx context.Context, base string) (image storedImage, err error) {
	parsed, err := images.Parse(base)
	if err != nil {
		return image, err
	}
	if image = (Repository{p.Leader, parsed.Repository}).image(ctx, parsed.Reference()); image.rawManifest == nil {
		return image, fmt.Errorf("can't read %s: it must be an image for one platform, and you a deployer of %s; see `troupe image list`",
			parsed, images.Group(parsed.Repository))
	}
	for _, layer := range image.manifest.Layers {
		if err == nil && !p.has(ctx, layer.Digest) {
			query := url.Values{"mount": {layer.Digest.String()}, "from": {parsed.Repository}}
			_, err = p.send(ctx, http.MethodPost, p.path("blobs/uploads", "?"+query.Encode()), nil, nil)
		}
	}
	return image, err
}

// findInRegistry reads the documents of an image, with the user's logins of Docker or Podman.
func findInRegistry(ctx context.Context, base string, platform v1.Platform) (v1.Image, storedImage, error) {
	reference, err := name.ParseReference(base)
	if err != nil {
		return nil, storedImage{}, err
	}
	platform.OS, platform.Architecture = cmp.Or(platform.OS, "linux"), cmp.Or(platform.Architecture, "amd64")
	image, err := remote.Image(reference, remote.WithContext(ctx), remote.WithPlatform(platform), remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if err != nil {
		return nil, storedImage{}, err
	}
	manifest, manifestErr := image.Manifest()
	config, configErr := image.ConfigFile()
	if err := cmp.Or(manifestErr, configErr); err != nil {
		return nil, storedImage{}, err
	}
	return image, storedImage{manifest: *manifest, config: *config}, nil
}

// copyLayer downloads and sends a layer, unless the repository has it.
func (p *push) copyLayer(ctx context.Context, from v1.Image, digest v1.Hash) error {
	if p.has(ctx, digest) {
		return nil
	}
	var temporary Scratch
	defer temporary.Close()
	file, fileErr := temporary.create()
	layer, layerErr := from.LayerByDigest(digest)
	if err := cmp.Or(fileErr, layerErr); err != nil {
		return err
	}
	content, err := layer.Compressed()
	if err != nil {
		return err
	}
	defer content.Close()
	size, err := io.Copy(file, content)
	if err != nil {
		return err
	}
	return p.putBlob(ctx, digest, io.NewSectionReader(file, 0, size), &p.progress)
}
