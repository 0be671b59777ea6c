package imageapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/content"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/units"
)

// SupportsContent reports whether the masters can store content images, and all nodes can use them.
func SupportsContent(ctx context.Context, leader cli.Endpoint) (bool, error) {
	var platforms images.Platforms
	err := Call(ctx, leader, http.MethodGet, images.PlatformPath+"?content=true", nil, &platforms)
	return platforms.Content, err
}

// PushContent stores a content image, unless the repository has it. It gets no tag, so it expires after its last use.
func PushContent(ctx context.Context, leader cli.Endpoint, log io.Writer, repositoryName string, image content.Image) error {
	p := &push{Repository: Repository{leader, repositoryName}}
	layer, err := v1.NewHash(image.LayerDigest)
	if err != nil || p.has(ctx, layer) && p.image(ctx, image.Digest()).rawManifest != nil {
		return err
	}
	end := cli.ShowActivity(func() string { return fmt.Sprintf("pushing %s: %s", p.Name, &p.progress) })
	err = p.putContent(ctx, image, layer)
	if end(); err == nil {
		fmt.Fprintf(log, "pushed %s: %s\n", FullName(p.Name), units.FormatSize(image.LayerSize))
	}
	return err
}

func (p *push) putContent(ctx context.Context, image content.Image, layer v1.Hash) error {
	var temporary Scratch
	defer temporary.Close()
	file, err := temporary.create()
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(file, 256<<10)
	if err := cmp.Or(image.WriteLayer(buffered), buffered.Flush()); err != nil {
		return err
	}
	if err := p.putBlob(ctx, layer, io.NewSectionReader(file, 0, image.LayerSize), &p.progress); err != nil {
		return err
	}
	if err := p.putBlob(ctx, digestOf(image.Config), io.NewSectionReader(bytes.NewReader(image.Config), 0, int64(len(image.Config))), &p.progress); err != nil {
		return err
	}
	return p.putManifest(ctx, image.Digest(), types.OCIManifestSchema1, image.Manifest)
}
