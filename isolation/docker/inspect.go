package docker

import (
	"context"
	"io/fs"

	"github.com/containerd/errdefs"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// ImageVolumes returns the paths at which the image of a container keeps its data. It downloads no layers. Without lookUp,
// the error for an image that the engine lacks is fs.ErrNotExist.
func (c *Containerizer) ImageVolumes(ctx context.Context, order *local.LaunchContainer, lookUp bool) (*namedvolume.ImagePaths, error) {
	if hasPushedImage(order) {
		return c.pushedVolumes(ctx, order)
	}
	next := c.newContainer(order)
	defer next.cancel()
	defer context.AfterFunc(ctx, next.cancel)()
	switch stored, err := next.inspectImage(); {
	case err == nil:
		if _, err := next.admit(ctx, stored); err != nil || stored.Config == nil {
			return namedvolume.PathsOfImage(nil, nil), err
		}
		paths := namedvolume.PathsOfImage(stored.Config.Volumes, stored.Config.Env).WithPorts(stored.Config.ExposedPorts)
		paths.Digest = next.digestOf(stored)
		return paths, nil
	case !errdefs.IsNotFound(err):
		return nil, err
	case !lookUp:
		return nil, fs.ErrNotExist
	}
	named, err := imageName(order) // The engine can't return the configuration of an image without pulling it.
	if err != nil {
		return nil, err
	}
	credentials, err := next.credentials(named.String())
	if err != nil {
		return nil, err
	}
	image, err := c.findImage(ctx, named, credentials)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	return namedvolume.PathsOfImage(config.Config.Volumes, config.Config.Env).WithPorts(config.Config.ExposedPorts), nil
}
