package imagestore

import (
	"context"

	"github.com/troupe-project/troupe/messages/images"
)

// MoveTag gives the stored image with a name's digest the name's tag. checkTag is like that of a Caller.
func (s *Store) MoveTag(ctx context.Context, name images.Name, checkTag func(name string) (status int, reason string)) error {
	if err := s.readMajority(ctx); err != nil {
		return err
	}
	image := s.catalog.get(imageKind, name.Repository, name.Digest)
	if image == nil {
		return unknownImage(name.Repository, name.Digest)
	}
	c := &call{Store: s, Caller: Caller{Principal: image.Pusher, CheckTag: checkTag}, repository: name.Repository, name: name.Tag}
	if err := c.checkTag(image); err != nil {
		return err
	}
	defer s.catalog.hold(image.Files)()
	// As in a push, the new versions of the image and its parts override a concurrent removal.
	records := []*record{c.pushed(record{key: key{Kind: tagKind, Name: name.Tag}, Target: image.Name})}
	for _, digest := range append([]string{image.Name}, image.Parts...) {
		part := s.catalog.get(imageKind, name.Repository, digest)
		if part == nil {
			return unknownPart(digest)
		}
		records = append(records, c.pushed(record{key: part.key, Files: part.Files, MediaType: part.MediaType, Parts: part.Parts}))
	}
	return s.commit(ctx, records...)
}
