package container

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/gate"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// With Options.CloseTaskFiles, sandboxes and volumes are below directories that only the agent can pass. Mounts don't depend
// on these gates. The user of a container is admitted only where it needs a path of the host: to its sandbox if it has no
// image, and to the volumes that are links there. The user of an image is never admitted, because an unrelated user of the
// host can have its number.

// admitUser lets the container's user pass the gates above its sandbox and its linked volumes.
func (ct *container) admitUser() error {
	if ct.isPod() || ct.inDocker || ct.order.GetSandbox() == "" || ct.order.GetContainer().GetMesos().GetImage() != nil {
		return nil
	}
	account, err := host.LookUp(ct.order.GetUser())
	if account == nil {
		return err
	}
	for _, directory := range append(ct.gatesOfLinks(), filepath.Dir(ct.outermostSandbox())) {
		if ct.containerizer.options.CloseTaskFiles != nil || gate.IsClosed(directory) {
			err = errors.Join(err, gate.Admit(directory, account))
		}
	}
	return err
}

// gatesOfLinks returns the gates of the volumes that are links in the container's sandbox. An earlier agent can have created
// the links with other isolators. Their targets are ignored, because the task can have changed them.
func (ct *container) gatesOfLinks() (gates []string) {
	c := ct.containerizer
	c.mu.Lock()
	held := ct.resources
	var ofParent []*mesos.Resource
	if parent := c.containers[Key(ct.id.GetParent())]; parent != nil {
		ofParent = parent.resources
	}
	c.mu.Unlock()
	sandbox, err := taskfiles.OpenSandbox(ct.order.GetSandbox())
	if err != nil {
		return nil // Without a sandbox, there are no links.
	}
	defer sandbox.Close()
	isLink := func(path string) bool {
		info, err := sandbox.Lstat(path)
		return err == nil && info.Mode()&os.ModeSymlink != 0
	}
	own, _ := c.persistentLinks(held) // The launch reports invalid volumes.
	for _, link := range own {
		if isLink(link.path) {
			gates = append(gates, c.gatesOf(held, link.target)...)
		}
	}
	for _, wanted := range ct.order.GetContainer().GetVolumes() {
		if !isLink(wanted.GetContainerPath()) {
			continue
		}
		if mount, ok := namedvolume.MountOf(wanted); ok {
			if directory, r, err := c.options.Volumes.Find(ct.ctx, mount.ID); err == nil {
				gates = append(gates, gate.OfVolume(directory, r)...)
			}
		} else if source := wanted.GetSource().GetSandboxPath(); source.GetType() == mesos.Volume_Source_SandboxPath_PARENT {
			directory, _, _ := ct.parentVolume("", filepath.Clean(source.GetPath()))
			gates = append(gates, c.gatesOf(ofParent, directory)...)
		}
	}
	return gates
}

// gatesOf returns the gates of the held volume with this directory.
func (c *Containerizer) gatesOf(held []*mesos.Resource, directory string) []string {
	volumes, _ := volume.OfResources(c.options.WorkDir, resources.New(held...))
	if r := volumes[directory]; r != nil {
		return gate.OfVolume(directory, r)
	}
	return nil
}

// closeTaskFiles calls Options.CloseTaskFiles after the users of the recovered containers were admitted, so that these never
// lose their access. The agent must start despite errors.
func (c *Containerizer) closeTaskFiles(recovered []*container) {
	if c.options.CloseTaskFiles == nil {
		return
	}
	var errs []error
	for _, ct := range recovered {
		if !ct.hasEnded() {
			errs = append(errs, ct.admitUser())
		}
	}
	if err := errors.Join(append(errs, c.options.CloseTaskFiles())...); err != nil {
		c.options.Log.Error().Err(err).Msg("failed to limit the access to sandboxes and volumes")
	}
}
