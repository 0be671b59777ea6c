package container

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// An app gets an anonymous volume for a VOLUME of its image that has no other mount. Only the agent sees the image's links, through
// which another mount can have the same folder. The anonymous volume must not hide that one.

func (ct *container) isAnonymous(volume *mesos.Volume) bool {
	mount, ok := namedvolume.MountOf(volume)
	if !ok {
		return false
	}
	name, err := ct.containerizer.options.Volumes.Name(ct.ctx, mount.ID) // Attach reports the error.
	return err == nil && filepath.Base(name) == namedvolume.AnonymousName(cmp.Or(mount.Exclusive, mount.Sole), volume.GetContainerPath())
}

// redundantVolumes maps the paths of anonymous volumes to those of other volumes that lead to the same folder of the image.
func (ct *container) redundantVolumes() (map[string]string, error) {
	var anonymous, others []string
	for _, volume := range ct.order.GetContainer().GetVolumes() {
		if path := volume.GetContainerPath(); ct.isAnonymous(volume) {
			anonymous = append(anonymous, path)
		} else if filepath.IsAbs(path) {
			others = append(others, path)
		}
	}
	if ct.spec.Root == "" || len(anonymous) == 0 || len(others) == 0 {
		return nil, nil
	}
	redundant := map[string]string{}
	return redundant, withImage(ct.spec, func() error {
		for _, path := range anonymous {
			folder := resolveIn(ct.spec.Root, path)
			if i := slices.IndexFunc(others, func(other string) bool { return other != path && resolveIn(ct.spec.Root, other) == folder }); i >= 0 && folder != "" {
				redundant[path] = others[i]
			}
		}
		return nil
	})
}

// resolveIn returns a path without links for a file below a root; empty if it doesn't exist.
func resolveIn(root, path string) string {
	fd, err := inroot.OpenIn(root, path, inroot.How{Links: inroot.Follow})
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	resolved, _ := os.Readlink(inroot.Path(fd))
	return resolved
}

// omitIfEmpty removes the mount of a redundant volume. One with files stays, because the app would start without them.
func (ct *container) omitIfEmpty(mount namedvolume.Mount, path, other string) error {
	base, below, err := ct.mountSource(mount)
	if err != nil {
		return err
	}
	root, err := taskfiles.OpenRoot(base, below, inroot.Refuse)
	if err != nil {
		return err
	}
	defer root.Close()
	folder, err := root.Open(".")
	if err != nil {
		return err
	}
	defer folder.Close()
	switch _, err := folder.Readdirnames(1); {
	case errors.Is(err, io.EOF):
		ct.spec.Mounts = slices.DeleteFunc(ct.spec.Mounts, func(m shim.Mount) bool { return m.Target == path })
	case err != nil:
		return err
	default:
		WriteMessage(ct.order, "Warning: "+other+" and "+path+" are the same folder in the image, so one of their volumes is hidden. "+
			"Back up both, restore the right archive to your own volume, and mount that at "+path)
	}
	return nil
}
