package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/freeze"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// mountSource is volumeSource for a reference to a persistent volume. Its files may not exist before attachVolumes.
func (ct *container) mountSource(mount namedvolume.Mount) (base, below string, err error) {
	base, _, err = ct.containerizer.options.Volumes.Find(ct.ctx, mount.ID)
	return base, volume.Data, err
}

// attachVolumes makes the persistent volumes to which the container refers ready for its start. The isolators must have
// provided its image and its user.
func (ct *container) attachVolumes() error {
	redundant, err := ct.redundantVolumes()
	if err != nil {
		return err
	}
	for _, wanted := range ct.order.GetContainer().GetVolumes() {
		mount, ok := namedvolume.MountOf(wanted)
		if !ok {
			continue
		}
		other := redundant[wanted.GetContainerPath()]
		if other != "" && mount.Content == namedvolume.FromImage {
			mount.Content = namedvolume.Empty
		}
		say := func(line string) { WriteMessage(ct.order, line) }
		err := ct.containerizer.options.Volumes.Attach(ct.ctx, ct.id, mount, say, func(root *os.Root) error {
			if path := wanted.GetContainerPath(); mount.Content == namedvolume.FromImage && ct.spec.Root != "" && filepath.IsAbs(path) {
				source, err := openInImage(ct.spec, path)
				if err == nil {
					defer source.Close()
					return copyFiles(root, source)
				}
				if !errors.Is(err, unix.ENOENT) {
					return fmt.Errorf("open the path in the image: %w", err)
				}
			}
			if !ct.spec.SwitchUser {
				return nil
			}
			return root.Chown(".", int(ct.spec.UID), int(ct.spec.GID))
		})
		if err == nil && other != "" {
			err = ct.omitIfEmpty(mount, wanted.GetContainerPath(), other)
		}
		if err != nil {
			return fmt.Errorf("volume '%s': %w", wanted.GetContainerPath(), err)
		}
	}
	return nil
}

// Processes returns a container and its nested ones, as far as they are running.
func (c *Containerizer) Processes(id *mesos.ContainerID) (found []freeze.Container) {
	c.mu.Lock()
	all := append(c.nested(Key(id)), c.containers[Key(id)])
	c.mu.Unlock()
	add := func(r *running) {
		if r != nil {
			found = append(found, freeze.Container{ID: id.GetValue(), Cgroup: id.GetValue(), First: r.FirstPID, Shim: r.ShimPID, ShimStart: r.ShimStart})
		}
	}
	for _, ct := range all {
		if ct == nil {
			continue
		}
		ct.pauseLock.Lock()
		add(ct.pause) // It inherits the orphans of a pod.
		ct.pauseLock.Unlock()
		c.mu.Lock()
		if ct.end == nil && ct.outcome == nil { // Afterwards, its shim can run another container.
			add(ct.running)
		}
		c.mu.Unlock()
	}
	return found
}

// openInImage opens a directory in the root file system of a container that hasn't started.
func openInImage(spec *shim.Spec, path string) (directory *os.Root, err error) {
	err = withImage(spec, func() error {
		directory, err = taskfiles.OpenRoot(spec.Root, path, inroot.Follow)
		return err
	})
	return directory, err
}

// withImage calls a function while spec.Root has the files of the image. Only the shim mounts the overlay, so withImage mounts
// it in a namespace that ends with the thread.
func withImage(spec *shim.Spec, use func() error) error {
	return host.RunInThread(func() error {
		if spec.Overlay != "" {
			if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
				return err
			}
			if err := errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""), unix.Chdir(spec.Root)); err != nil {
				return fmt.Errorf("prepare the mount of the image: %v", err)
			}
			options := strings.TrimSuffix(spec.Overlay, ",volatile") // The kernel refuses to mount a volatile overlay again.
			if err := unix.Mount("overlay", ".", "overlay", unix.MS_NODEV|unix.MS_RDONLY, options); err != nil {
				return fmt.Errorf("mount the image: %v", err) // not wrapped: ENOENT would mean that the path is missing
			}
			defer unix.Unmount(spec.Root, unix.MNT_DETACH)
		}
		return use()
	})
}

func copyFiles(to, from *os.Root) error {
	reader, writer := io.Pipe()
	defer reader.Close()
	go func() { writer.CloseWithError(volume.Pack(writer, from)) }()
	return volume.Unpack(to, reader, false)
}
