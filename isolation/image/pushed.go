package image

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/images"
)

// Masters is the registry of the images that were pushed to the cluster.
//
// Its transport can read the images of all groups, so no pull from another registry may use it, not even after a redirect.
type Masters struct{ registry registry }

// NewMasters returns the registry behind a transport for images.Host. Without a transport, all requests fail.
func NewMasters(transport http.RoundTripper, log zerolog.Logger) Masters {
	if transport == nil {
		transport = noMasters{}
	}
	return Masters{registry{host: name.DefaultRegistry, transport: transport, guarded: transport, resumeDelay: time.Second, paused: &sync.Map{}, log: log}}
}

type noMasters struct{}

func (noMasters) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("this agent has no access to the images of its masters")
}

// isPushed uses the name as it was written, like the admission of tasks.
func isPushed(reference name.Reference) bool { return images.IsPushed(reference.String()) }

// reference returns the full name of an image.
func (s *Store) reference(image string) (name.Reference, error) {
	if images.IsPushed(image) {
		return s.masters.registry.reference(image)
	}
	reference, err := s.source.reference(image)
	if err == nil && reference.Context().RegistryStr() == images.Host {
		return nil, fmt.Errorf("the name of a pushed image must begin with %s/", images.Host)
	}
	return reference, err
}

func (s *Store) sourceOf(reference name.Reference) source {
	if isPushed(reference) {
		return s.masters.registry
	}
	return s.source
}

// notPushed is the error for an image that the masters don't have.
type notPushed struct{}

func (notPushed) Error() string {
	return "the masters don't have this image; see `troupe image list`, and push it with `troupe image push`"
}

func (notPushed) Is(target error) bool { return target == fs.ErrNotExist }

// Digest returns the digest of an image. The error wraps fs.ErrNotExist if the masters don't have it.
func (m Masters) Digest(ctx context.Context, image images.Name) (string, error) {
	reference, err := m.registry.reference(image.String())
	if err != nil {
		return "", err
	}
	return m.registry.digest(ctx, reference, keychain{})
}

// Find returns an image for the platform of this host. Its layers are downloaded when they are read.
func (m Masters) Find(ctx context.Context, image images.Name) (v1.Image, error) {
	reference, err := m.registry.reference(image.String())
	if err != nil {
		return nil, err
	}
	return m.registry.find(ctx, reference, keychain{})
}

// WriteArchive writes an image in the format of `docker save`, with a tag. It omits the lowest layers as far as they are those
// in present, which has the digests of their uncompressed content.
//
// An engine doesn't read a layer whose digest it knows, so an image could claim the layers of another group. The archive
// is therefore only completed after all its layers were verified.
func (m Masters) WriteArchive(ctx context.Context, to io.Writer, wanted images.Name, tag string, present []string) error {
	image, err := m.Find(ctx, wanted)
	if err != nil {
		return err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return err
	}
	layers, err := image.Layers()
	if err != nil {
		return err
	}
	if len(config.RootFS.DiffIDs) != len(layers) {
		return fmt.Errorf("the image has %d layers, but %d digests", len(layers), len(config.RootFS.DiffIDs))
	}
	archive, entry := tar.NewWriter(to), tarball.Descriptor{Config: "config.json", RepoTags: []string{tag}}
	var lowest []string
	for i, digest := range config.RootFS.DiffIDs {
		entry.Layers, lowest = append(entry.Layers, fmt.Sprintf("layer-%d", i)), append(lowest, digest.String())
		if i < len(present) && slices.Equal(lowest, present[:i+1]) {
			continue
		}
		if err := addLayer(archive, entry.Layers[i], layers[i].(remoteLayer), digest); err != nil {
			return fmt.Errorf("layer %s: %w", digest, err)
		}
	}
	rawConfig, err1 := image.RawConfigFile()
	manifest, err2 := json.Marshal(tarball.Manifest{entry})
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	return errors.Join(addFile(archive, entry.Config, rawConfig), addFile(archive, "manifest.json", manifest), archive.Close())
}

func addFile(archive *tar.Writer, path string, content []byte) error {
	if err := archive.WriteHeader(&tar.Header{Name: path, Mode: 0o600, Size: int64(len(content))}); err != nil {
		return err
	}
	_, err := archive.Write(content)
	return err
}

// addLayer adds a compressed layer, and compares its uncompressed content with a digest.
func addLayer(archive *tar.Writer, path string, layer remoteLayer, digest v1.Hash) error {
	if err := archive.WriteHeader(&tar.Header{Name: path, Mode: 0o600, Size: layer.size}); err != nil {
		return err
	}
	body, err := layer.Compressed()
	if err != nil {
		return err
	}
	blob := &blobReader{layer: layer, body: body}
	defer blob.Close()
	content, err := decompress(io.NopCloser(io.TeeReader(blob, archive)))
	if err != nil {
		return err
	}
	defer content.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, content); err != nil {
		return err
	}
	return compareDigest(sum.Sum(nil), digest)
}
