package compose

import (
	"slices"
	"strings"

	"github.com/distribution/reference"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file handles the images that registries don't provide to everyone: private ones, and those that were never published.

// loginSecret is the name of the login among the secrets of an app.
const loginSecret = "registry-login"

// repositoryOf returns the name of an image with its registry, and without its tag; empty if it is invalid.
func repositoryOf(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return named.Name()
}

// loginFor returns the secret with a login for the registry of an image, from the group or the nearest one above it; empty if there is none.
func (p *Project) loginFor(image string, confined bool) string {
	return secretstore.LoginFor(p.existing.Logins, image, p.Group, confined)
}

// login returns the secret for the image of the service's new app or job. former is the one that it has in the cluster.
func (s *composeService) login(definition object, image, former string) string {
	confined := s.existing.Confined || definition["confined"] == true || s.stored(s.Name)["confined"] == true
	login := s.loginFor(image, confined)
	if login == "" && image != "" && s.existing.Logins[former] == nil && (s.existing.Logins == nil || s.existing.Confined && secrets.Owner(former) != s.Group) {
		return former // This user can't see that secret.
	}
	return login
}

// setLogin gives an app the login of its group. An app that has pulled its image without one gets it with its next image, to avoid a
// restart.
func (s *composeService) setLogin() {
	image, stored := imageIn(s.app), s.stored(s.Name)
	former, _ := field(stored, "secrets", loginSecret, "source").(string)
	needsNone := former == "" && imageIn(stored) == image && document.ImageWithTag(s.existing.Images, image) != ""
	docker, _ := field(s.app, "container", "docker").(object)
	if login := s.login(s.app, image, former); login != "" && !needsNone && docker["pullConfig"] == nil {
		docker["pullConfig"], s.app["secrets"] = object{"secret": loginSecret}, with(s.app["secrets"], loginSecret, object{"source": login})
	}
}

func (s *composeService) setJobLogin(job object) {
	image, _ := s.docker["image"].(string)
	former, _ := field(s.stored(s.Name), "container", "pullConfig", "secret").(string)
	if login := s.login(job, image, former); login != "" {
		s.docker["pullConfig"] = object{"secret": login}
	}
}

// BuildableImages returns the images that Translate builds if they are in Existing.Unpublished. Their services have the key build, and the
// project has pulled no image of their repositories. It omits those with a login, which a lookup lacks.
func (p *Project) BuildableImages(existing Existing) (images []string) {
	p.existing = existing
	pulled := slices.Clone(existing.Images)
	for name := range p.model.Services {
		ofJob, _ := field(p.stored(name), "container", "image").(string)
		if pulled = append(pulled, ofJob); existing.Images == nil { // Without digests, any app may have pulled its image.
			pulled = append(pulled, imageIn(p.stored(name)))
		}
	}
	repositories := map[string]bool{}
	for _, image := range distinct(pulled) {
		repositories[repositoryOf(image)] = true
	}
	for _, service := range p.model.Services {
		isPulled := repositories[repositoryOf(service.Image)]
		hasLogin := p.loginFor(service.Image, existing.Confined) != "" || field(service.Extensions["x-troupe"], "container", "docker", "pullConfig") != nil
		if _, isBuilt := p.builderOf(service); service.Build != nil && !isBuilt && !isPulled && !hasLogin && !strings.Contains(service.Image, "@") {
			images = append(images, service.Image)
		}
	}
	return distinct(images)
}
