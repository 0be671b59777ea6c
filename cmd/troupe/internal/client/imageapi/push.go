package imageapi

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/units"
)

// concurrentLayers limits the layers that are compressed or sent at the same time.
const concurrentLayers = 4

// push sends one image to a repository.
type push struct {
	Repository
	platform v1.Platform
	stored   []storedImage
	progress progress
}

// PushImage stores an image in the repository of name. If movesTag is false, the image gets no tag yet, and only its digest names it.
func PushImage(ctx context.Context, leader cli.Endpoint, log io.Writer, from Source, platform v1.Platform, name images.Name,
	movesTag bool) (Pushed, error) {
	p := &push{Repository: Repository{leader, name.Repository}, platform: platform}
	end := cli.ShowActivity(func() string { return fmt.Sprintf("pushing %s: %s", name.Repository, &p.progress) })
	p.stored = p.related(ctx, name.Reference())
	image, err := p.putBlobs(ctx, from, name.Reference())
	pushed := Pushed{p.Repository, name.Reference(), cmp.Or(image.manifest.MediaType, types.OCIManifestSchema1), image.rawManifest}
	if err == nil {
		reference := pushed.Digest()
		if movesTag {
			reference = pushed.tag
		}
		err = p.putManifest(ctx, reference, pushed.mediaType, pushed.manifest)
	}
	if end(); err != nil {
		return Pushed{}, fmt.Errorf("push %s: %w", name, err)
	}
	size := image.manifest.Config.Size
	for _, layer := range image.manifest.Layers {
		size += layer.Size
	}
	outcome := "the cluster already had all"
	if sent, _, _ := p.progress.sums(); sent > 0 {
		outcome = "sent " + units.FormatSize(min(sent, size)) + " of"
	}
	fmt.Fprintf(log, "pushed %s for %s: %s %s\n", name, platform, outcome, units.FormatSize(size))
	return pushed, nil
}

// putBlobs sends the missing layers and the configuration, and returns the image with its manifest.
func (p *push) putBlobs(ctx context.Context, from Source, tag string) (image storedImage, err error) {
	if same, found := p.findImage(ctx, from.id); found {
		return same, nil
	}
	files, err := from.open(func(diffID v1.Hash) bool {
		_, found := p.findLayer(ctx, diffID)
		return found
	})
	if err != nil {
		return image, err
	}
	saved, err := files.image(p.platform, p.Repository.Name+":"+tag)
	if err != nil {
		return image, err
	}
	config := v1.Descriptor{MediaType: types.OCIConfigJSON, Digest: digestOf(saved.rawConfig), Size: int64(len(saved.rawConfig))}
	if same, found := p.findImage(ctx, config.Digest.String()); found {
		return same, nil
	}
	layers, diffIDs := make([]v1.Descriptor, len(saved.Layers)), saved.config.RootFS.DiffIDs
	sending, ctx := errgroup.WithContext(ctx)
	sending.SetLimit(concurrentLayers)
	sending.Go(func() error {
		return p.putBlob(ctx, config.Digest, sectionOf(saved.rawConfig), &p.progress)
	})
	for i, diffID := range diffIDs {
		if slices.Index(diffIDs, diffID) < i {
			continue
		}
		sending.Go(func() (err error) {
			if layers[i], err = p.putLayer(ctx, files, saved.Layers[i], diffID); err != nil {
				return fmt.Errorf("layer %d: %w", i+1, err)
			}
			return nil
		})
	}
	if err := sending.Wait(); err != nil {
		return image, err
	}
	for i, diffID := range diffIDs { // An image can have a layer twice.
		layers[i] = layers[slices.Index(diffIDs, diffID)]
	}
	image.config = saved.config
	image.manifest = v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Config: config, Layers: layers}
	image.rawManifest, err = json.Marshal(image.manifest)
	return image, err
}

func (p *push) putLayer(ctx context.Context, files archive, name string, diffID v1.Hash) (layer v1.Descriptor, err error) {
	if stored, found := p.findLayer(ctx, diffID); found {
		return stored, nil
	}
	content, err := files.open(name)
	if err != nil {
		return layer, err
	}
	plain, mediaType, err := decompress(cancelable{ctx, content})
	if err != nil {
		return layer, err
	}
	defer plain.Close()
	digest, isNamed := digestInName(name) // The master verifies it.
	if mediaType == types.OCIUncompressedLayer || !isNamed {
		var temporary Scratch
		defer temporary.Close()
		p.progress.compressing.Add(1)
		content, digest, err = compress(plain, diffID, &temporary)
		if p.progress.compressing.Add(-1); err != nil {
			return layer, err
		}
		mediaType = types.OCILayer
	}
	return v1.Descriptor{MediaType: mediaType, Digest: digest, Size: content.Size()}, p.putBlob(ctx, digest, content, &p.progress)
}

// compress verifies and compresses a layer. The result is always the same, so that another command can continue its upload.
func compress(plain io.Reader, diffID v1.Hash, temporary *Scratch) (content *io.SectionReader, digest v1.Hash, err error) {
	file, err := temporary.create()
	if err != nil {
		return nil, digest, err
	}
	buffered := bufio.NewWriterSize(file, 256<<10)
	compressor := gzip.NewWriter(buffered)
	found, _, err := v1.SHA256(io.TeeReader(plain, compressor))
	if err := cmp.Or(err, compressor.Close(), buffered.Flush()); err != nil {
		return nil, digest, err
	}
	if found != diffID {
		return nil, digest, errDamaged
	}
	digest, size, err := v1.SHA256(io.NewSectionReader(file, 0, math.MaxInt64))
	return io.NewSectionReader(file, 0, size), digest, err
}

// cancelable is a reader that fails when its context ends.
type cancelable struct {
	ctx  context.Context
	from io.Reader
}

func (c cancelable) Read(p []byte) (int, error) {
	if err := context.Cause(c.ctx); err != nil {
		return 0, err
	}
	return c.from.Read(p)
}
