package image

import (
	"context"
	"io/fs"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// ImageVolumes returns the paths at which the image of a Docker container keeps its data. It downloads no layers. Without
// lookUp, the error for an image that isn't stored is fs.ErrNotExist.
func (s *Store) ImageVolumes(ctx context.Context, order *local.LaunchContainer, lookUp bool) (*namedvolume.ImagePaths, error) {
	ctx = ForContainer(ctx, order.GetLabels())
	reference, err := s.reference(order.GetContainer().GetDocker().GetImage())
	if err != nil {
		return nil, err
	}
	stored, err := s.recorded(reference)
	if err != nil && !lookUp {
		return nil, fs.ErrNotExist
	} else if err != nil {
		stored = nil
	}
	wanted := order.GetContainer().GetMesos().GetImage()
	if _, err := s.admit(ctx, wanted, reference, stored); err != nil {
		return nil, err
	}
	if stored != nil {
		paths := namedvolume.PathsOfImage(stored.Config.Volumes, stored.Config.Env).WithPorts(stored.Config.ExposedPorts)
		paths.Digest = stored.Digest
		return paths, nil
	}
	credentials, err := s.credentials(wanted.GetDocker())
	if err != nil {
		return nil, err
	}
	image, err := s.sourceOf(reference).find(ctx, reference, credentials)
	if err != nil {
		return nil, err
	}
	defer closeImage(image)
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	return namedvolume.PathsOfImage(config.Config.Volumes, config.Config.Env).WithPorts(config.Config.ExposedPorts), nil
}
