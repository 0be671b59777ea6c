package docker

import (
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/client"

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
	return digest, err
}
