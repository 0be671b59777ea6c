package filesystem

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/csi"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// csiVolumes is the isolator volume/csi. Plugins mount each volume once on the host. Containers get bind mounts of it.
type csiVolumes struct {
	*hostVolumes[csiVolume]
	manager          *csi.Manager
	plugins, workDir string
}

type csiVolume struct{ Plugin, ID string }

// NewCSIVolumes creates the isolator volume/csi.
func (o Options) NewCSIVolumes(workDir string, log zerolog.Logger) (container.Isolator, error) {
	if o.CSIPlugins == "" {
		return nil, errors.New("requires --csi_plugin_config_dir")
	}
	if _, err := csi.Read(o.CSIPlugins, log); err != nil {
		return nil, fmt.Errorf("flag --csi_plugin_config_dir: %w", err)
	}
	directory := filepath.Join(workDir, "csi")
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return nil, err
	}
	c := &csiVolumes{plugins: o.CSIPlugins, workDir: workDir}
	c.manager = &csi.Manager{WorkDir: workDir, AgentID: o.AgentID, Place: o.Place, Log: log}
	var err error
	c.hostVolumes, err = newHostVolumes(filepath.Join(directory, "volumes.json"), log, c.unpublish)
	return c, err
}

func (*csiVolumes) Name() string { return "volume/csi" }

// Shape implements container.Shaper.
func (c *csiVolumes) Shape(ctx context.Context, launch *container.Launch) error {
	mounted := map[csiVolume]bool{}
	return mountVolumes(launch, mesos.Volume_Source_CSI_VOLUME, func(volume *mesos.Volume, target string) (mount shim.Mount, err error) {
		wanted := volume.GetSource().GetCsiVolume()
		id := csiVolume{wanted.GetPluginName(), wanted.GetStaticProvisioning().GetVolumeId()}
		switch {
		case id.ID == "" || id.ID == "." || id.ID == "..": // It becomes the name of a directory.
			return mount, fmt.Errorf("invalid ID '%s' of a CSI volume", id.ID)
		case mounted[id]:
			return mount, fmt.Errorf("the container requests the CSI volume '%s' more than once", id.ID)
		case volume.GetMode() == mesos.Volume_RW && csi.IsReadOnly(wanted.GetStaticProvisioning()):
			//lint:ignore ST1005 Mesos uses the same text.
			return mount, fmt.Errorf("Cannot use the read-only volume '%s' in read-write mode", id.ID)
		}
		mounted[id] = true
		source, err := c.publish(ctx, launch, id, wanted.GetStaticProvisioning())
		return container.Bind(source, target, volume.GetMode() == mesos.Volume_RO), err
	})
}

// publish mounts a volume for a container and returns its path on the host.
func (c *csiVolumes) publish(ctx context.Context, launch *container.Launch, id csiVolume, wanted *mesos.Volume_Source_CSIVolume_StaticProvisioning) (source string, err error) {
	c.mu.Lock()
	isIdle := !c.isUsed(func(volume csiVolume) bool { return volume.Plugin == id.Plugin })
	c.mu.Unlock()
	plugin, err := c.manager.Find(ctx, c.plugins, id.Plugin, isIdle)
	if err != nil {
		return "", err
	}
	defer c.lock(id)()
	key := container.Key(launch.Order.GetContainerId())
	inUse, err := c.hold(key, id)
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil { // Otherwise the next container would use the directory without the volume.
			err = errors.Join(err, c.releaseLocked(context.WithoutCancel(ctx), key, id))
		}
	}()
	volume := plugin.Volume(c.workDir, id.ID)
	if inUse {
		return filepath.EvalSymlinks(volume.Target)
	}
	if err := plugin.Publish(ctx, volume, wanted); err != nil {
		return "", err
	}
	if spec := launch.Spec; spec.SwitchUser && !csi.IsReadOnly(wanted) {
		if err := os.Lchown(volume.Target, int(spec.UID), int(spec.GID)); err != nil {
			return "", err
		}
	}
	return filepath.EvalSymlinks(volume.Target)
}

func (c *csiVolumes) unpublish(ctx context.Context, id csiVolume) error {
	plugin, err := c.manager.Find(ctx, c.plugins, id.Plugin, false)
	if err != nil {
		return err
	}
	return plugin.Unpublish(ctx, plugin.Volume(c.workDir, id.ID))
}
