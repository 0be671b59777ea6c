package imageapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/images"
)

// Restore pushes the images of a snapshot with their digests and tags. dump writes a tar file, in which folder is an OCI layout.
// With keepTags, the tags that the cluster has are not moved. An image that fails doesn't stop the others.
func Restore(ctx context.Context, leader cli.Endpoint, dump func(io.Writer) error, folder string, keepTags bool) (failed error) {
	var shown progress
	defer cli.ShowActivity(func() string { return "restoring images: " + shown.String() })()
	var files Scratch
	defer files.Close()
	dumped, err := files.archive(dump)
	if err != nil {
		return err
	}
	layout := archive{}
	for name, file := range dumped {
		layout[strings.TrimPrefix(path.Join("/", name), "/"+folder+"/")] = file
	}
	var index v1.IndexManifest
	if _, err := layout.decode("index.json", &index); err != nil {
		return err
	}
	var existing []string
	if keepTags {
		if existing, err = TaggedNames(ctx, leader); err != nil {
			return err
		}
	}
	for _, manifest := range index.Manifests {
		name, err := images.Parse(manifest.Annotations["org.opencontainers.image.ref.name"])
		if slices.Contains(existing, name.Repository+":"+name.Tag) {
			name.Tag = ""
		}
		if err == nil {
			err = Repository{leader, name.Repository}.copyFrom(ctx, layout, manifest, name.Tag, &shown)
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err))
		}
		if isTemporary(err) || ctx.Err() != nil {
			break
		}
	}
	return failed
}

// copyFrom pushes a manifest or an index unchanged, after everything that it names. tag can be empty.
func (r Repository) copyFrom(ctx context.Context, layout archive, manifest v1.Descriptor, tag string, shown *progress) error {
	var parts struct {
		Config            *v1.Descriptor
		Manifests, Layers []v1.Descriptor
	}
	raw, err := layout.decode(blobNames(manifest)[0], &parts)
	if err != nil {
		return err
	}
	for _, child := range parts.Manifests {
		if err := r.copyFrom(ctx, layout, child, "", shown); err != nil {
			return err
		}
	}
	if parts.Config != nil {
		parts.Layers = append(parts.Layers, *parts.Config)
	}
	for _, blob := range parts.Layers {
		content, err := layout.open(blobNames(blob)[0])
		if err == nil {
			err = r.putBlob(ctx, blob.Digest, content, shown)
		}
		if err != nil {
			return err
		}
	}
	return r.putManifest(ctx, cmp.Or(tag, manifest.Digest.String()), manifest.MediaType, raw)
}
