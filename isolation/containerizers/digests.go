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

	"github.com/distribution/reference"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A version of an app keeps its image when the tag moves, and registries delete images without a tag. The agent checks the
// images of its running tasks, so that the loss is known before another agent needs the image. So is a login that has expired.

const (
	// digestInterval is the time between two checks of an image.
	digestInterval = 24 * time.Hour
	// digestRetryInterval replaces it for an image that is lost, or for which the registry hasn't answered.
	digestRetryInterval = time.Hour
	// loginInterval replaces it for an image with a login, which can expire within hours. A refused one is checked at each auditInterval.
	loginInterval = 10 * time.Minute
	digestTimeout = 15 * time.Second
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
	// denied means that the registry refuses the current value of the container's login.
	denied bool
}

// loginOf returns the name of the secret with which the image of a container is pulled; empty if there is none.
func loginOf(order *local.LaunchContainer) string {
	return secrets.Name(order.GetContainer().GetMesos().GetImage().GetDocker().GetConfig().GetReference().GetName())
}

// checkInterval returns the time between two successful checks of a container's image.
func checkInterval(order *local.LaunchContainer) time.Duration {
	if loginOf(order) != "" {
		return loginInterval
	}
	return digestInterval
}

// withCurrentLogin returns a copy of a container's order with the value that its login has now, unlike its other secrets.
func (s *Composing) withCurrentLogin(ctx context.Context, running *local.LaunchContainer) (order *local.LaunchContainer, err error) {
	order = proto.CloneOf(running)
	order.Container.Mesos, err = secret.Fill(new(secret.Container).Context(ctx, running), s.secrets, order.Container.Mesos)
	return order, err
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
	_, engine := s.engineOf(running.GetContainerId())
	if engine == nil {
		return "", container.ErrUnknownContainer
	}
	order, err := s.withCurrentLogin(ctx, running)
	if err != nil {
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
		entry.record(err, time.Now())
		s.digests.mu.Unlock()
	}
}

// record notes the result of a check, and schedules the next one.
func (w *watchedImage) record(err error, now time.Time) {
	switch {
	case err == nil:
		w.next, w.lost, w.denied = now.Add(checkInterval(w.order)), false, false
	case errors.Is(err, errNoSecret): // The masters provide secrets after the agent has registered.
		w.next = now.Add(auditInterval)
	case errors.Is(err, images.ErrDenied) && loginOf(w.order) != "":
		w.next, w.denied = now.Add(auditInterval), true
	case errors.Is(err, fs.ErrNotExist):
		w.next, w.lost, w.denied = now.Add(digestRetryInterval), true, false
	default:
		w.next = now.Add(min(digestRetryInterval, checkInterval(w.order)))
	}
}

// trouble returns why other hosts can't pull the image; nil if no reason is known.
func (w *watchedImage) trouble() *trouble.Trouble {
	object, next := definitionOf(w.order.GetTaskId())
	found := &trouble.Trouble{Step: next, Affected: []string{object}, AffectedCount: 1}
	switch {
	case w.denied:
		registry := ""
		if named, err := reference.ParseNormalizedNamed(w.image); err == nil {
			registry = reference.Domain(named)
		}
		found.Kind, found.Next = "login_refused", text.ShellLine("troupe", "secret", "set", loginOf(w.order), "--registry="+registry, "--user=USER")
		found.Text = fmt.Sprintf("the registry %s refuses the login in the secret %s, so other hosts can't start %s; store a new one",
			registry, loginOf(w.order), object)
	case w.lost:
		if id, isApp := strings.CutPrefix(object, "app "); isApp {
			found.Step = reason.Do(reason.RestartPulling, id)
		}
		found.Kind = "image_lost"
		found.Text = fmt.Sprintf("the registry no longer has the image '%s' of %s, so other hosts can't start it; "+
			"push it again, or deploy the current image of the tag", w.image, object)
	default:
		return nil
	}
	return found
}

// unavailableImages returns the results of checkDigests, once for each app.
func (s *Composing) unavailableImages() (found []*trouble.Trouble) {
	entries := s.watchedImages()
	s.digests.mu.Lock()
	defer s.digests.mu.Unlock()
	for _, entry := range entries {
		one := entry.trouble()
		if one != nil && !slices.ContainsFunc(found, func(t *trouble.Trouble) bool { return t.Affected[0] == one.Affected[0] }) {
			found = append(found, one)
		}
	}
	return found
}
