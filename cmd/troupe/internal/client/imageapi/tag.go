package imageapi

import (
	"cmp"
	"context"
	"fmt"

	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/images"
)

// Jobs run the image that has their tag. A command that deploys its build therefore pushes the image by digest, and its operation moves
// the tag after the deployment has succeeded. If the command is refused or fails, the tag still names the former image. A repeated
// command finds the image already stored.

// Pushed is an image in the cluster, with the tag that MoveTag gives it.
type Pushed struct {
	repository Repository
	tag        string
	mediaType  types.MediaType
	manifest   []byte
}

// Digest returns the digest of the image's manifest.
func (p Pushed) Digest() string { return digestOf(p.manifest).String() }

// String returns the name with the digest.
func (p Pushed) String() string {
	return images.Name{Repository: p.repository.Name, Digest: p.Digest()}.String()
}

// WithTag returns the name with the tag and the digest.
func (p Pushed) WithTag() string {
	return images.Name{Repository: p.repository.Name, Tag: p.tag, Digest: p.Digest()}.String()
}

// Group returns the group of the image's repository.
func (p Pushed) Group() string { return images.Group(p.repository.Name) }

// HasTag reports whether an image in a definition names the tag.
func (p Pushed) HasTag(image string) bool {
	name, err := images.Parse(image)
	return err == nil && images.IsPushed(image) && name.Repository == p.repository.Name && name.Reference() == p.tag
}

// MoveTag gives the image its tag.
func (p Pushed) MoveTag(ctx context.Context) error {
	return p.ExplainMove(p.repository.putManifest(ctx, p.tag, p.mediaType, p.manifest))
}

// ExplainMove adds the tag to the error of its move, which can be nil.
func (p Pushed) ExplainMove(err error) error {
	if err != nil {
		return fmt.Errorf("failed to move the tag %s:%s to %s; to complete that, repeat the command: %w", p.repository.Name, p.tag, p.Digest(), err)
	}
	return nil
}

// Tagged returns the image that has the tag now; nil if there is none.
func (p Pushed) Tagged(ctx context.Context) (*Pushed, error) {
	var header struct{ MediaType types.MediaType }
	manifest, err := p.repository.read(ctx, "manifests", p.tag, &header)
	if cli.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the tag %s:%s: %w", p.repository.Name, p.tag, err)
	}
	return &Pushed{p.repository, p.tag, cmp.Or(header.MediaType, types.OCIManifestSchema1), manifest}, nil
}
