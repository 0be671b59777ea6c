package image

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// digestLink is a symbolic link in the main root of a container, whose text is the digest of the image.
const digestLink = "digest"

// ImageDigest returns the digest of a container's image in its registry; empty if it is unknown.
func (s *Store) ImageDigest(id *mesos.ContainerID) string {
	digest, _ := os.Readlink(filepath.Join(s.rootsOf(id), MainRoot, digestLink))
	return digest
}

// LookUpDigest returns the digest that the registry has for the image of an order, which must contain the values of its
// secrets. The error wraps fs.ErrNotExist if the registry doesn't have the image.
func (s *Store) LookUpDigest(ctx context.Context, order *local.LaunchContainer) (string, error) {
	ctx = ForContainer(ctx, order.GetLabels())
	wanted := order.GetContainer().GetMesos().GetImage()
	reference, err := s.reference(wanted.GetDocker().GetName())
	if err != nil {
		return "", err
	}
	source, isRegistry := s.sourceOf(reference).(registry)
	if !isRegistry {
		return "", errors.New("images from a folder have no digests (--docker_registry)")
	}
	if _, err := s.admit(ctx, wanted, reference, nil); err != nil {
		return "", err
	}
	credentials, err := s.credentials(wanted.GetDocker())
	if err != nil {
		return "", err
	}
	digest, err := source.digest(ctx, reference, credentials)
	if isMissing(err) {
		return "", fmt.Errorf("%s doesn't have the image: %w", reference.Context().RegistryStr(), fs.ErrNotExist)
	}
	return digest, err
}

// advanceTag stores an image that was requested as NAME:TAG@DIGEST under its tag, so that later containers with only the tag
// get no older image, and need no registry. The registry must confirm the digest, because a rollback or any user can name another one.
func (s *Store) advanceTag(ctx context.Context, wanted *mesos.Image, image *record) {
	text, _, hasDigest := strings.Cut(wanted.GetDocker().GetName(), "@")
	tag, err := s.reference(text)
	if !hasDigest || err != nil || image.Digest == "" || isPushed(tag) {
		return
	}
	if stored, err := s.recorded(tag); err == nil && stored.Digest == image.Digest {
		return
	}
	if _, again := s.compared.LoadOrStore(wanted.GetDocker().GetName(), true); again { // A registry that is down delays only one launch.
		return
	}
	credentials, err := s.credentials(wanted.GetDocker())
	if err != nil {
		return
	}
	if current, err := s.isCurrent(ctx, image, tag, credentials); err != nil || !current {
		return
	}
	tagged := *image
	tagged.Name = tag.Name()
	if err = s.keepFormer(tag, &tagged); err == nil {
		err = errors.Join(s.ledger.Copy(image.Name, tagged.Name), s.write(&tagged))
	}
	if err != nil {
		s.options.Log.Warn().Err(err).Str("image", tagged.Name).Msg("failed to update the stored image of a tag")
	}
}

// isMissing reports whether a registry has responded that it doesn't have an image.
func isMissing(err error) bool {
	status, ok := errors.AsType[*transport.Error](err)
	return ok && status.StatusCode == http.StatusNotFound
}
