package imageapi

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/images"
)

// UploadPath is the path of an added folder.
const UploadPath = "/upload"

// uploads is the repository for the results of AddFolder in each group.
const uploads = "batch-uploads"

// AddFolder stores an image with a folder as a further layer, and returns the name and the entrypoint of the result. That belongs to
// the group, and has no tag, so it is removed after its last use.
func AddFolder(ctx context.Context, leader cli.Endpoint, base string, folder Folder, group string) (name string, entrypoint []string, err error) {
	group = path.Join("/", group)
	p := &push{Repository: Repository{leader, path.Join(group, uploads)[1:]}}
	if err := cmp.Or(images.CheckRepository(p.Name), images.CheckUse(base, group)); err != nil {
		return "", nil, err
	}
	if p.platform, err = ChoosePlatform(ctx, leader, ""); err == nil {
		err = p.CheckPush(ctx)
	}
	if err != nil {
		return "", nil, err
	}
	defer cli.ShowActivity(func() string { return fmt.Sprintf("uploading %s: %s", cli.Printable(folder.Path), &p.progress) })()
	var temporary Scratch
	defer temporary.Close()
	layer, digest, diffID, err := folderLayer(ctx, folder, &temporary)
	if err != nil {
		return "", nil, fmt.Errorf("read %s: %w", folder.Path, err)
	}
	image, err := p.putBase(ctx, base, &temporary)
	if err != nil {
		return "", nil, err
	}
	config, manifest, err := image.withLayer(v1.Descriptor{Digest: digest, Size: layer.Size()}, diffID)
	if err == nil {
		err = p.putBlob(ctx, digest, layer, &p.progress)
	}
	if err == nil {
		err = p.putBlob(ctx, digestOf(config), io.NewSectionReader(bytes.NewReader(config), 0, int64(len(config))), &p.progress)
	}
	result := images.Name{Repository: p.Name, Digest: digestOf(manifest).String()}
	if err == nil {
		err = p.putManifest(ctx, result.Digest, cmp.Or(image.manifest.MediaType, types.OCIManifestSchema1), manifest)
	}
	return result.String(), image.entrypoint(), err
}

// entrypoint returns the image's entrypoint in a form that works in every directory.
func (image storedImage) entrypoint() []string {
	words := slices.Clone(image.config.Config.Entrypoint)
	if len(words) > 0 && strings.Contains(words[0], "/") && !path.IsAbs(words[0]) {
		words[0] = path.Join("/", image.config.Config.WorkingDir, words[0])
	}
	return words
}

// withLayer returns the documents of the image with an uploaded folder.
func (image storedImage) withLayer(layer v1.Descriptor, diffID v1.Hash) (config, manifest []byte, err error) {
	if layer.MediaType = types.OCILayer; image.manifest.MediaType == types.DockerManifestSchema2 {
		layer.MediaType = types.DockerLayer
	}
	image.config.RootFS.DiffIDs = append(image.config.RootFS.DiffIDs, diffID)
	image.config.History = nil
	if config, err = json.Marshal(image.config); err != nil {
		return nil, nil, err
	}
	image.manifest.Config = v1.Descriptor{MediaType: image.manifest.Config.MediaType, Digest: digestOf(config), Size: int64(len(config))}
	image.manifest.Layers = append(image.manifest.Layers, layer)
	manifest, err = json.Marshal(image.manifest)
	return config, manifest, err
}

func folderLayer(ctx context.Context, folder Folder, temporary *Scratch) (layer *io.SectionReader, digest, diffID v1.Hash, err error) {
	plain, err := temporary.create()
	if err == nil {
		err = folder.write(ctx, tar.NewWriter(plain))
	}
	if err == nil {
		diffID, _, err = v1.SHA256(io.NewSectionReader(plain, 0, math.MaxInt64))
	}
	if err == nil {
		layer, digest, err = compress(cancelable{ctx, io.NewSectionReader(plain, 0, math.MaxInt64)}, diffID, temporary)
	}
	return layer, digest, diffID, err
}
