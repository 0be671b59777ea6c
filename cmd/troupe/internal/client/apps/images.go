package apps

import (
	"context"
	"errors"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// ErrNotPinned means that Marathon doesn't know the digests of running images.
var ErrNotPinned = errors.New("marathon doesn't record the digests of images; start it with --pin_images")

// CurrentImages returns the images to which the tags in the definition of an app or pod refer now, as NAME@DIGEST.
func (d Declared) CurrentImages(ctx context.Context, agents preflight.Agents, service Definition) (images []string, err error) {
	tags := service.Tags()
	if len(tags) == 0 || service.neverPulls() {
		return nil, nil
	}
	var hosts []string // They have the app's credentials.
	if !service.Pod {
		app, err := d.App(ctx, service.ID, marathonapi.EmbedImages)
		if err != nil && !cli.IsNotFound(err) {
			return nil, err
		} else if err == nil && app.Images == nil {
			return nil, ErrNotPinned
		}
		for _, task := range app.Tasks {
			hosts = append(hosts, task.GetSlaveId())
		}
	}
	for _, tag := range tags {
		image, err := d.nextImage(ctx, agents, service.ID, tag, hosts)
		if err != nil {
			return nil, err
		}
		images = append(images, image)
	}
	return images, nil
}

// FirstImage returns the image, as NAME@DIGEST, for Compose services that all name the same new tag. It prefers the image in the registry
// to one that an agent has stored. The result is empty if the tasks have to resolve the tag themselves.
func (d Declared) FirstImage(ctx context.Context, agents preflight.Agents, services []Definition) string {
	id, tag := services[0].ID, services[0].Tags()[0]
	stored, isStored := agents.StoredImage(ctx, tag, appid.Parent(id))
	switch {
	case isStored && stored.Digest == "" && !isLatest(tag): // A local build must not give way to an image of the registry.
		return ""
	case !isStored || !slices.ContainsFunc(services, Definition.neverPulls):
		if image, err := d.nextImage(ctx, agents, id, tag, nil); err == nil {
			return image
		}
	}
	// The launch may have credentials that the lookup lacks.
	pullsItself := func(s Definition) bool {
		docker := s.Spec().GetContainer().GetDocker()
		return docker.GetPullConfig() != nil || docker.GetForcePullImage()
	}
	if stored.Digest == "" || slices.ContainsFunc(services, pullsItself) {
		return ""
	}
	return tag + "@" + stored.Digest
}

func isLatest(tag string) bool {
	_, version, _ := strings.Cut(path.Base(tag), ":")
	return version == "" || version == "latest"
}

// ProjectImages contains the images that new services of a Compose project get.
type ProjectImages struct {
	// Images are the pulled ones, as NAME@DIGEST; nil if Marathon doesn't record digests.
	Images []string
	// Built contains the results of builds, by their names in the Compose file without the tag latest.
	Built map[string]string
}

// ProjectImages returns the images of the project with this group.
func (d Declared) ProjectImages(ctx context.Context, group string) (found ProjectImages, err error) {
	err = d.Get(ctx, "/v2/apps?"+url.Values{"project": {group}, "id": {group}}.Encode(), &found) // The id limits the original Marathon's list.
	return found, err
}

// Spec returns the typed fields of the definition.
func (s Definition) Spec() *pb.App { return marathonapi.SpecOf(s.Fields) }

// Tags returns the images that the definition names by a tag.
func (s Definition) Tags() []string { return marathonapi.Tags(s.Spec()) }

func (s Definition) neverPulls() bool { return s.Spec().Labels[pb.PullPolicyLabel] == "never" }

// IsComposeService reports whether the definition comes from a Compose file.
func (s Definition) IsComposeService() bool { return s.Spec().IsComposeService() }

// ImagesFor returns the images, as NAME@DIGEST, that a service gets from a request with the given ones. A Compose service also
// gets those that were looked up for other services, whatever its pull policy is.
func ImagesFor(service Definition, images []string) (own []string) {
	if len(images) == 0 || service.neverPulls() && !service.IsComposeService() {
		return nil
	}
	for _, tag := range service.Tags() {
		if image := document.ImageWithTag(images, tag); image != "" {
			own = append(own, image)
		}
	}
	return own
}

// WithImages returns a Declared whose plans and changes give apps these images, as NAME@DIGEST.
func (d Declared) WithImages(images []string) Declared {
	d.Images = images
	return d
}

// ImagesOf returns the known images of an app's latest definition, as NAME@DIGEST.
func (d Declared) ImagesOf(ctx context.Context, id string) ([]string, error) {
	app, err := d.App(ctx, id, marathonapi.EmbedImages)
	return app.Images.GetNames(), err
}
