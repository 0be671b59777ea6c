package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// digestOf returns the digest of the container's image in its registry. It is empty unless this agent has pulled the image:
// some engines also have digests for local builds, which other hosts couldn't pull.
func (ct *dockerContainer) digestOf(stored client.ImageInspectResult) string {
	named, err := imageName(ct.order)
	if err != nil {
		return ""
	}
	if pinned, ok := named.(reference.Digested); ok {
		return pinned.Digest().String()
	}
	if pulled, _ := ct.containerizer.ledger.Lookup(named.String(), stored.ID); !pulled {
		return ""
	}
	for _, text := range stored.RepoDigests {
		other, _ := reference.ParseNormalizedNamed(text)
		if canonical, ok := other.(reference.Canonical); ok && canonical.Name() == named.Name() {
			return canonical.Digest().String()
		}
	}
	return ""
}

// advanceTag stores the image that was just pulled as NAME:TAG@DIGEST under its tag, so that later containers with only the tag
// get no older image, and need no registry. The registry must confirm the digest, because a rollback or any user can name another one.
func (ct *dockerContainer) advanceTag() error {
	c, image := ct.containerizer, ct.order.GetContainer().GetDocker().GetImage()
	text, digest, hasDigest := strings.Cut(image, "@")
	if !hasDigest || ct.parameter("platform") != "" {
		return nil
	}
	pulled, err1 := imageName(ct.order)
	named, err2 := reference.ParseNormalizedNamed(text)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	tag := reference.TagNameOnly(named).String()
	credentials, err := ct.credentials(tag)
	if err != nil {
		return err
	}
	return c.engine.do(ct.ctx, func(ctx context.Context, api *client.Client) error {
		stored, err := api.ImageInspect(ctx, tag)
		if err != nil && !errdefs.IsNotFound(err) {
			return err
		}
		if known, _ := c.ledger.Lookup(tag, stored.ID); err == nil && !known { // The operator may have built it.
			return nil
		}
		found, err := api.DistributionInspect(ctx, tag, client.DistributionInspectOptions{EncodedRegistryAuth: credentials})
		if err != nil || found.Descriptor.Digest.String() != digest {
			return err
		}
		if _, err := api.ImageTag(ctx, client.ImageTagOptions{Source: image, Target: tag}); err != nil {
			return err
		}
		return c.ledger.Copy(pulled.String(), tag)
	})
}

// ImageDigest returns the digest of a container's image in its registry; empty if it is unknown.
func (c *Containerizer) ImageDigest(id *mesos.ContainerID) string {
	ct := c.find(id)
	if ct == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.state.Digest
}

// LookUpDigest returns the digest that the registry has for the image of an order, which must contain the values of its
// secrets. The error wraps fs.ErrNotExist if the registry doesn't have the image.
func (c *Containerizer) LookUpDigest(ctx context.Context, order *local.LaunchContainer) (digest string, err error) {
	if hasPushedImage(order) {
		name, err := pushedName(order)
		if err != nil {
			return "", err
		}
		return c.masters.Digest(ctx, name)
	}
	next := c.newContainer(order)
	defer next.cancel()
	named, err := imageName(order)
	if err != nil {
		return "", err
	}
	credentials, err := next.credentials(named.String())
	if err != nil {
		return "", err
	}
	if err := next.rehearse(ctx, credentials); err != nil {
		return "", err
	}
	err = c.engine.do(ctx, func(ctx context.Context, api *client.Client) error {
		found, err := api.DistributionInspect(ctx, named.String(), client.DistributionInspectOptions{EncodedRegistryAuth: credentials})
		digest = found.Descriptor.Digest.String()
		return err
	})
	if err != nil && (errdefs.IsNotFound(err) || strings.Contains(err.Error(), "manifest unknown")) {
		return "", fmt.Errorf("%s doesn't have the image: %w", reference.Domain(named), fs.ErrNotExist)
	}
	if isDenial(err) {
		return "", fmt.Errorf("%w by %s: %w", images.ErrDenied, reference.Domain(named), err)
	}
	return digest, err
}
