package snapshotapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/images"
)

// imagesToSave returns snapshots.Order.Images, and adds them to the digest of a state. It is called after the state was read, so
// that it has all images that the state names.
func (s *Server) imagesToSave(ctx context.Context, stateDigest string) (names []string, digest string, err error) {
	var all []images.Image
	if s.Images != nil {
		if all, err = s.Images.All(ctx); err != nil {
			return nil, "", fmt.Errorf("list the pushed images: %w", err)
		}
	}
	if len(all) == 0 {
		return nil, stateDigest, nil
	}
	for _, one := range slices.Backward(all) {
		if len(one.Tags) == 0 {
			one.Tags = []string{""}
		}
		for _, tag := range one.Tags {
			names = append(names, images.Name{Repository: one.Repository, Tag: tag, Digest: one.Digest}.String())
		}
	}
	sum := sha256.Sum256([]byte(stateDigest + strings.Join(names, " ")))
	return names, hex.EncodeToString(sum[:16]), nil
}
