package containerizers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A version of an app keeps its image when the tag moves, and registries delete images without a tag. The agent checks the
// images of its running tasks, so that the loss is known before another agent needs the image.

const (
	// digestInterval is the time between two checks of an image.
	digestInterval = 24 * time.Hour
	// digestRetryInterval replaces it for an image that is lost, or for which the registry hasn't answered.
	digestRetryInterval = time.Hour
	digestTimeout       = 15 * time.Second
)

// digestWatch contains the containers with local.ImageLabel.
type digestWatch struct {
	mu         sync.Mutex
	containers map[string]*watchedImage // by container key
}

type watchedImage struct {
	order *local.LaunchContainer
	image string // NAME@DIGEST
	// Guarded by digestWatch.mu:
	next time.Time
	lost bool
}

// engineOf returns the order of a container, and the engine that has its image; nil if there is none.
func (s *Composing) engineOf(id *mesos.ContainerID) (*local.LaunchContainer, imageEngine) {
	switch {
	case s.docker.Has(id):
		return s.docker.Order(id), s.docker
	case s.Images != nil:
		return s.Order(id), s.Images
	}
	return nil, nil
}

// watchImage starts to check the image of a container with local.ImageLabel, if it is from a registry.
func (s *Composing) watchImage(id *mesos.ContainerID, first time.Time) {
	order, engine := s.engineOf(id)
	labels := order.GetLabels().GetLabels()
	at := slices.IndexFunc(labels, func(label *mesos.Label) bool { return label.GetKey() == local.ImageLabel })
	if at < 0 {
		return
	}
	digest := engine.ImageDigest(id)
	if digest == "" {
		return
	}
	s.digests.mu.Lock()
	defer s.digests.mu.Unlock()
	if s.digests.containers == nil {
		s.digests.containers = map[string]*watchedImage{}
	}
	s.digests.containers[container.Key(id)] = &watchedImage{order: order, image: labels[at].GetValue() + "@" + digest, next: first}
}

// LaunchedImage returns the image of a container with local.ImageLabel, as NAME@DIGEST; empty if it has no digest.
func (s *Composing) LaunchedImage(id *mesos.ContainerID) string {
	s.digests.mu.Lock()
	defer s.digests.mu.Unlock()
	if entry := s.digests.containers[container.Key(id)]; entry != nil {
		return entry.image
	}
	return ""
}

// watchedImages returns the entries of the containers that still run.
func (s *Composing) watchedImages() (entries []*watchedImage) {
	s.digests.mu.Lock()
	defer s.digests.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(s.digests.containers)) {
		if entry := s.digests.containers[key]; s.Exists(entry.order.GetContainerId()) {
			entries = append(entries, entry)
		} else {
			delete(s.digests.containers, key)
		}
	}
	return entries
}

// lookUpFor asks the registry for an image with the credentials and labels of a container.
func (s *Composing) lookUpFor(ctx context.Context, running *local.LaunchContainer, image string) (digest string, err error) {
	id, order := running.GetContainerId(), proto.CloneOf(running)
	_, engine := s.engineOf(id)
	if engine == nil {
		return "", container.ErrUnknownContainer
	}
	if order.Container.Mesos, err = secret.Fill(s.of(id).SecretContext(ctx, id), s.secrets, order.Container.Mesos); err != nil {
		return "", fmt.Errorf("%w: %v", errNoSecret, err)
	}
	if docker := order.Container.Docker; docker != nil {
		docker.Image = &image
	}
	if docker := order.Container.GetMesos().GetImage().GetDocker(); docker != nil {
		docker.Name = &image
	}
	return engine.LookUpDigest(ctx, order)
}

var errNoSecret = errors.New("the secret in pullConfig is not available")

// LookUpDigest returns the digest that the registry has for the image of a Docker container's order. If a container of the
// order's group has this image, its credentials are used. The error wraps fs.ErrNotExist if the registry lacks the image.
func (s *Composing) LookUpDigest(ctx context.Context, order *local.LaunchContainer) (string, error) {
	image := imageOf(order)
	for _, entry := range s.watchedImages() {
		if strings.HasPrefix(entry.image, image+"@") && secrets.GroupOf(entry.order.GetLabels()) == secrets.GroupOf(order.GetLabels()) &&
			(secrets.IsConfined(entry.order.GetLabels()) || !secrets.IsConfined(order.GetLabels())) {
			return s.lookUpFor(ctx, entry.order, image)
		}
	}
	switch {
	case s.docker != nil:
		return s.docker.LookUpDigest(ctx, order)
	case s.Images != nil:
		order = proto.CloneOf(order)
		login := order.Container.GetMesos().GetImage().GetDocker().GetConfig()
		order.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Docker: &mesos.Image_Docker{Name: &image, Config: login}}}
		return s.Images.LookUpDigest(ctx, order)
	}
	return "", errors.New("this agent can't run container images")
}

// checkDigests asks the registries for the images that are due, once for all instances of an app.
func (s *Composing) checkDigests(ctx context.Context) {
	results := map[string]error{}
	for _, entry := range s.watchedImages() {
		if time.Now().Before(entry.next) {
			continue
		}
		object, _ := definitionOf(entry.order.GetTaskId())
		err, checked := results[object+entry.image]
		if !checked {
			limited, cancel := context.WithTimeout(ctx, digestTimeout)
			_, err = s.lookUpFor(limited, entry.order, entry.image)
			cancel()
			results[object+entry.image] = err
		}
		s.digests.mu.Lock()
		switch {
		case err == nil:
			entry.next, entry.lost = time.Now().Add(digestInterval), false
		case errors.Is(err, errNoSecret): // The masters provide secrets after the agent has registered.
			entry.next = time.Now().Add(auditInterval)
		default:
			entry.next, entry.lost = time.Now().Add(digestRetryInterval), entry.lost || errors.Is(err, fs.ErrNotExist)
		}
		s.digests.mu.Unlock()
	}
}

// lostImages returns the results of checkDigests, once for each app.
func (s *Composing) lostImages() (found []*trouble.Trouble) {
	entries := s.watchedImages()
	s.digests.mu.Lock()
	defer s.digests.mu.Unlock()
	for _, entry := range entries {
		object, next := definitionOf(entry.order.GetTaskId())
		if !entry.lost || slices.ContainsFunc(found, func(t *trouble.Trouble) bool { return t.Affected[0] == object }) {
			continue
		}
		if id, isApp := strings.CutPrefix(object, "app "); isApp {
			next = text.ShellLine("troupe", "app", "restart", "--pull", id)
		}
		found = append(found, &trouble.Trouble{
			Kind: "image_lost", Next: next, Affected: []string{object}, AffectedCount: 1,
			Text: fmt.Sprintf("the registry no longer has the image '%s' of %s, so other hosts can't start it; push it again, or deploy the current image of the tag", entry.image, object),
		})
	}
	return found
}
