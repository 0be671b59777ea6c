package filesystem

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/secrets"
)

// secret is the isolator volume/secret.
type secret struct{ container.Defaults }

// NewSecret creates the isolator volume/secret, which provides secrets as files that exist only in memory.
func NewSecret() container.Isolator { return secret{} }

func (secret) Name() string { return "volume/secret" }

// Shape implements container.Shaper.
func (secret) Shape(_ context.Context, launch *container.Launch) error {
	return mountVolumes(launch, mesos.Volume_Source_SECRET, func(volume *mesos.Volume, target string) (shim.Mount, error) {
		content := hex.EncodeToString(volume.GetSource().GetSecret().GetValue().GetData())
		mode, owner, err := secrets.Mode(launch.Order.GetLabels(), launch.Order.GetContainer(), volume)
		options := fmt.Sprintf("%03o", uint32(mode))
		if owner != nil {
			options += fmt.Sprintf(":%d:%d", owner.UID, owner.GID)
		}
		return shim.Mount{Source: content, Target: target, Type: shim.Secret, Options: options}, err
	})
}

// mountVolumes adds the mounts for the volumes of one type to a launch.
func mountVolumes(launch *container.Launch, kind mesos.Volume_Source_Type, mount func(volume *mesos.Volume, target string) (shim.Mount, error)) error {
	if launch.Order.GetCommand() == nil { // a pod
		return nil
	}
	for _, volume := range launch.Order.GetContainer().GetVolumes() {
		if namedvolume.IsBuiltIn(volume) || volume.GetSource().GetType() != kind {
			continue
		}
		var mounted shim.Mount
		target, err := container.VolumeTarget(launch.Order, volume)
		if err == nil {
			mounted, err = mount(volume, target)
		}
		if err != nil {
			return fmt.Errorf("volume '%s': %w", volume.GetContainerPath(), err)
		}
		launch.Spec.Mounts = append(launch.Spec.Mounts, mounted)
	}
	return nil
}
