package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/moby/moby/api/pkg/authconfig"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/internal/imageaccess"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file applies the rules of package imageaccess to the images of the engine.

// imageName returns the full name of a container's image.
func imageName(order *local.LaunchContainer) (reference.Named, error) {
	named, err := reference.ParseNormalizedNamed(order.GetContainer().GetDocker().GetImage())
	if err != nil {
		return nil, err
	}
	return reference.TagNameOnly(named), nil
}

// admit returns an error unless the container may use an image that the engine has.
func (ct *dockerContainer) admit(ctx context.Context, stored client.ImageInspectResult) (decided bool, err error) {
	if !secrets.IsConfined(ct.order.GetLabels()) {
		return true, nil
	}
	named, err := imageName(ct.order)
	if err != nil {
		return true, err
	}
	if images.IsPushed(reference.FamiliarName(named)) { // The engine also finds a pushed image as docker.io/troupe.internal/….
		return true, fmt.Errorf("the name of a pushed image must begin with %s/", images.Host)
	}
	// The engine also finds an image by a prefix of its ID.
	if !slices.ContainsFunc(slices.Concat(stored.RepoTags, stored.RepoDigests), func(other string) bool {
		parsed, err := reference.ParseNormalizedNamed(other)
		return err == nil && parsed.Name() == named.Name()
	}) {
		return true, errors.New("a confined app or job must select its image by name, not by ID")
	}
	if len(stored.RepoDigests) == 0 {
		return true, nil // It is from no registry: the operator has built or loaded it.
	}
	if err := ct.containerizer.registries.Check(reference.Domain(named)); err != nil {
		return true, err
	}
	use, err := ct.use(named, stored.ID)
	if err != nil {
		return true, err
	}
	return ct.containerizer.ledger.Admit(ctx, use)
}

// denial matches the errors of registries that the engine passes on without their status.
var denial = pattern.Of(`(?i)unauthorized|denied|no basic auth credentials|403 Forbidden|authorization failed`)

// use describes the container's use of a stored image. The engine asks the registry, because it knows its certificates.
func (ct *dockerContainer) use(named reference.Named, id string) (imageaccess.Use, error) {
	credentials, err := ct.credentials(named.String())
	use := imageaccess.Use{Image: named.String(), ID: id, Login: credentials}
	if secrets.IsConfined(ct.order.GetLabels()) {
		use.Group = secrets.GroupOf(ct.order.GetLabels())
	}
	if shared, _ := ct.agentCredentials(named); credentials != "" && credentials == shared {
		use.Login = imageaccess.AgentLogin
	}
	use.Ask = func(ctx context.Context, anonymous bool) error {
		options := client.DistributionInspectOptions{EncodedRegistryAuth: credentials}
		if anonymous {
			options.EncodedRegistryAuth = ""
		}
		if err := ct.rehearse(ctx, options.EncodedRegistryAuth); err != nil {
			return err
		}
		return ct.containerizer.engine.do(ctx, func(ctx context.Context, api *client.Client) error {
			_, err := api.DistributionInspect(ctx, named.String(), options)
			if isDenial(err) {
				return fmt.Errorf("%w by %s", images.ErrDenied, reference.Domain(named))
			}
			return err
		})
	}
	return use, err
}

// notePull records the digest of the container's image, and which credentials have pulled it.
func (ct *dockerContainer) notePull() error {
	named, err := imageName(ct.order)
	if err != nil {
		return err
	}
	stored, err := ct.inspectImage()
	if err != nil {
		return err
	}
	use, err := ct.use(named, stored.ID)
	if err != nil {
		return err
	}
	err = ct.containerizer.ledger.Pulled(ct.ctx, use)
	ct.digest = ct.digestOf(stored)
	return err
}

// rehearsalTimeout leaves the engine time for its own request.
const rehearsalTimeout = 5 * time.Second

// rehearse returns an error if the pull of a confined container would lead the engine to a forbidden address. The agent
// can't watch the engine's connections, so it requests the manifest and configuration itself first. It ignores other
// errors, because only the engine may be able to reach the registry.
func (ct *dockerContainer) rehearse(ctx context.Context, credentials string) error {
	if !secrets.IsConfined(ct.order.GetLabels()) {
		return nil
	}
	named, err := imageName(ct.order)
	if err != nil {
		return err
	}
	registries, host := ct.containerizer.registries, reference.Domain(named)
	if host == "docker.io" {
		return nil // Docker Hub would count this as a second pull.
	}
	ctx, cancel := context.WithTimeout(ctx, rehearsalTimeout)
	defer cancel()
	if err := registries.CheckHost(ctx, host); err != nil {
		return err
	}
	urls, err := ct.containerizer.foreignURLs(ctx, named, credentials)
	if errors.Is(err, egress.ErrForbidden) {
		return err
	}
	for _, text := range urls {
		if parsed, err := url.Parse(text); err == nil {
			if err := registries.CheckHost(ctx, parsed.Host); err != nil {
				return fmt.Errorf("foreign layer: %w", err)
			}
		}
	}
	return nil
}

// findImage looks up an image without the engine. It connects only to addresses that confined containers may use.
func (c *Containerizer) findImage(ctx context.Context, named reference.Named, credentials string) (v1.Image, error) {
	wanted, err := name.ParseReference(named.String(), name.Insecure) // The engine may allow plain HTTP.
	if err != nil {
		return nil, err
	}
	login := authn.Anonymous
	if own, err := authconfig.Decode(credentials); err == nil && credentials != "" {
		wanted, _ = name.ParseReference(named.String()) // The agent doesn't send a password where the engine may refuse to.
		login = authn.FromConfig(authn.AuthConfig{
			Username: own.Username, Password: own.Password, Auth: own.Auth, IdentityToken: own.IdentityToken, RegistryToken: own.RegistryToken,
		})
	}
	transport := c.registries.Transport(&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true})
	return remote.Image(wanted, remote.WithContext(ctx), remote.WithAuth(login), remote.WithTransport(transport),
		remote.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}))
}

// foreignURLs returns the addresses of an image's layers outside of its registry.
func (c *Containerizer) foreignURLs(ctx context.Context, named reference.Named, credentials string) (urls []string, err error) {
	image, err := c.findImage(ctx, named, credentials)
	if err != nil {
		return nil, err
	}
	manifest, err := image.Manifest()
	if err != nil {
		return nil, err
	}
	for _, layer := range manifest.Layers {
		urls = append(urls, layer.URLs...)
	}
	_, err = image.RawConfigFile() // Blobs are often redirected.
	return urls, err
}

// Order returns the order of a container; nil if it is unknown.
func (c *Containerizer) Order(id *mesos.ContainerID) *local.LaunchContainer {
	ct := c.find(id)
	if ct == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.order
}

// InheritImage lets the group of a recovered container use its image until the registry decides. Earlier versions didn't
// record who may use an image.
func (c *Containerizer) InheritImage(order *local.LaunchContainer) error {
	named, err := imageName(order)
	if err != nil {
		return err
	}
	return c.ledger.Inherit(named.String(), secrets.GroupOf(order.GetLabels()))
}

// CheckImage returns the error with which the image would prevent the next launch of a container. The order must contain
// the values of its secrets. decided is false if the engine or the registry gave no answer.
func (c *Containerizer) CheckImage(ctx context.Context, order *local.LaunchContainer) (decided bool, err error) {
	if hasPushedImage(order) {
		_, err := pushedName(order)
		return true, err
	}
	next := c.newContainer(order)
	defer next.cancel()
	defer context.AfterFunc(ctx, next.cancel)()
	stored, err := next.inspectImage()
	if err != nil {
		return errdefs.IsNotFound(err), nil
	}
	return next.admit(ctx, stored)
}

// isDenial reports whether a registry has refused the credentials of the engine, or demanded some.
func isDenial(err error) bool {
	return err != nil && (errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) || denial().MatchString(err.Error()))
}
