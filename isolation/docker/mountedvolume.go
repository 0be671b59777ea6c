package docker

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/freeze"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// resolveVolumes returns the container's volumes, with paths of the host instead of references to persistent volumes and images.
func (ct *dockerContainer) resolveVolumes() ([]*mesos.Volume, error) {
	all := slices.Clone(ct.order.GetContainer().GetVolumes())
	for i, wanted := range all {
		if mount, ok := namedvolume.MountOf(wanted); ok {
			directory, _, err := ct.containerizer.options.Volumes.Find(ct.ctx, mount.ID)
			if err != nil {
				return nil, fmt.Errorf("volume '%s': %w", wanted.GetContainerPath(), err)
			}
			all[i] = &mesos.Volume{ContainerPath: wanted.ContainerPath, Mode: wanted.Mode, HostPath: new(filepath.Join(directory, volume.Data))}
		} else if wanted.Image != nil {
			all[i] = &mesos.Volume{ContainerPath: wanted.ContainerPath, Mode: wanted.Mode, HostPath: new(filepath.Join(ct.containerizer.contentOf(wanted), images.ContentPath))}
		}
	}
	return all, nil
}

// attachVolumes makes the persistent volumes to which the container refers ready for its start.
func (ct *dockerContainer) attachVolumes(options *client.ContainerCreateOptions) error {
	for _, wanted := range ct.order.GetContainer().GetVolumes() {
		mount, ok := namedvolume.MountOf(wanted)
		if !ok {
			continue
		}
		path := wanted.GetContainerPath()
		if mount.Content != namedvolume.FromImage || !filepath.IsAbs(path) {
			path = ""
		}
		say := func(line string) { container.WriteMessage(ct.order, line) }
		err := ct.containerizer.options.Volumes.Attach(ct.ctx, ct.id, mount, say, func(root *os.Root) error { return ct.fill(root, path, options) })
		if err != nil {
			return fmt.Errorf("volume '%s': %w", wanted.GetContainerPath(), err)
		}
	}
	return nil
}

// fill copies a directory of the image. Without one, it gives root to the container's user.
//
// The engine only returns files of containers, so fill creates one without mounts, and never starts it. It has the name
// and labels of the real one, so that it is removed in the same way if the launch or the agent fails.
func (ct *dockerContainer) fill(root *os.Root, path string, options *client.ContainerCreateOptions) error {
	err := ct.callWithRetry("create a container", func(ctx context.Context, api *client.Client) error {
		config := &types.Config{Image: options.Config.Image, Labels: options.Config.Labels, User: options.Config.User, Entrypoint: []string{"true"}}
		_, err := api.ContainerCreate(ctx, client.ContainerCreateOptions{Name: ct.name(), Config: config, Platform: options.Platform})
		if errdefs.IsConflict(err) {
			return nil // An earlier attempt has created it.
		}
		return err
	})
	if err != nil {
		return err
	}
	// The copy takes as long as its size requires, so it has no timeout.
	err = ct.containerizer.engine.do(ct.ctx, func(ctx context.Context, api *client.Client) error {
		if path != "" {
			copied, err := api.CopyFromContainer(ctx, ct.name(), client.CopyFromContainerOptions{SourcePath: filepath.Clean(path) + "/."})
			if err == nil {
				defer copied.Content.Close()
				return volume.Unpack(root, copied.Content, true)
			}
			if !errdefs.IsNotFound(err) {
				return err
			}
		}
		if os.Geteuid() != 0 {
			return root.Chmod(".", 0o777) // Only root can give it to the container's user.
		}
		owner, err := ct.findUser(ctx, api)
		if owner == nil {
			return err
		}
		return root.Chown(".", owner.Uid, owner.Gid)
	})
	// If the container remained, the launch would take it for the real one.
	return cmp.Or(err, ct.callWithRetry("remove a container", func(ctx context.Context, api *client.Client) error {
		_, err := api.ContainerRemove(ctx, ct.name(), client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
		if errdefs.IsNotFound(err) {
			return nil
		}
		return err
	}))
}

// Processes returns a container if it is running.
func (c *Containerizer) Processes(id *mesos.ContainerID) []freeze.Container {
	ct := c.find(id)
	if ct == nil || !ct.isRunning() || ct.state.PID == 0 {
		return nil
	}
	return []freeze.Container{{ID: id.GetValue(), Cgroup: ct.state.ID, First: int(ct.state.PID)}}
}

// Exists reports whether a container is starting or hasn't terminated yet.
func (c *Containerizer) Exists(id *mesos.ContainerID) bool {
	ct := c.find(id)
	if ct == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.outcome == nil && ct.end == nil
}
