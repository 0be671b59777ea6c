package container

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/moby/sys/mountinfo"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/paths"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// With the isolator filesystem/linux, each container has its own mounts, and volumes are mounted. Without it, volumes
// are symbolic links in the sandbox.
const filesystemLinux = "filesystem/linux"

// mountedBy contains the volumes that another isolator mounts in addition.
var mountedBy = map[mesos.Volume_Source_Type]struct{ isolator, what string }{
	mesos.Volume_Source_SECRET:        {"volume/secret", "a secret"},
	mesos.Volume_Source_DOCKER_VOLUME: {"docker/volume", "a Docker volume"},
	mesos.Volume_Source_CSI_VOLUME:    {"volume/csi", "a CSI volume"},
}

var errNotLocal = errors.New("without the filesystem/linux isolator, container_path must be a relative path inside the sandbox")

// mounts reports whether the container's volumes are mounted. A pod has no process that could see mounts.
func (ct *container) mounts() bool { return ct.containerizer.has(filesystemLinux) && !ct.isPod() }

// volumes returns the mounts for the container's volumes, including persistent ones.
func (ct *container) volumes() ([]shim.Mount, error) {
	persistent, err := ct.containerizer.persistentLinks(ct.order.GetResources())
	if err != nil {
		return nil, err
	}
	var mounts []shim.Mount
	for _, volume := range persistent {
		source, err := filepath.EvalSymlinks(volume.target)
		if err := cmp.Or(ct.ownPersistent(volume), err); err != nil {
			return nil, fmt.Errorf("persistent volume at '%s': %w", volume.path, err)
		}
		mounts = append(mounts, Bind(source, volume.path, volume.readOnly))
	}
	for _, volume := range ct.order.GetContainer().GetVolumes() {
		if !namedvolume.IsBuiltIn(volume) && (volume.GetImage() != nil || ct.containerizer.has(mountedBy[volume.GetSource().GetType()].isolator)) {
			continue // mounted by an isolator
		}
		if IsDocker(ct.order) && isMissingDockerSocket(volume.GetHostPath()) {
			WriteMessage(ct.order, fmt.Sprintf("Not mounting %s, because this host has no Docker engine", volume.GetHostPath()))
			continue
		}
		mount, err := ct.volumeMount(volume)
		if err != nil {
			return nil, fmt.Errorf("volume '%s': %w", volume.GetContainerPath(), err)
		}
		mounts = append(mounts, mount)
	}
	return mounts, nil
}

// isMissingDockerSocket reports whether a path of the host is that of a Docker engine that doesn't run. A directory at this
// path would prevent the engine from starting.
func isMissingDockerSocket(path string) bool {
	if !filepath.IsAbs(path) || filepath.Base(path) != "docker.sock" {
		return false
	}
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

func (ct *container) volumeMount(volume *mesos.Volume) (shim.Mount, error) {
	if _, isFileSystem := namedvolume.FileSystemOf(volume); isFileSystem { // mountFileSystems adds the source.
		if !filepath.IsAbs(volume.GetContainerPath()) {
			return shim.Mount{}, errors.New("a file system requires an absolute container_path")
		}
		target, err := VolumeTarget(ct.order, volume)
		return shim.Mount{Type: shim.Detached, Target: target, Flags: Bind("", "", volume.GetMode() == mesos.Volume_RO).Flags & syscall.MS_RDONLY}, err
	}
	base, below, err := ct.volumeSource(volume)
	if err != nil {
		return shim.Mount{}, err
	}
	if base, err = ct.resolve(base); err != nil {
		return shim.Mount{}, err
	}
	target, err := VolumeTarget(ct.order, volume)
	mount := Bind(filepath.Join(base, below), target, volume.GetMode() == mesos.Volume_RO)
	if err == nil && isBidirectional(volume) {
		mount.Type, err = shim.Shared, checkShared(mount.Source)
	}
	return mount, err
}

// followMounts lets a volume with a source in the sandbox show the volume that is mounted at this place. This is how
// Marathon puts a persistent volume at a path of an image. The shim opens sources on the host, where it would find only
// the mount point, and the data would be deleted with the sandbox.
func followMounts(mounts []shim.Mount, sandbox string, account *host.Account) error {
	for i := range mounts {
		mount := &mounts[i]
		path, inSandbox := paths.Below(sandbox, mount.Source)
		if !inSandbox || mount.Flags&syscall.MS_BIND == 0 {
			continue
		}
		for j, outer := range slices.Backward(mounts) { // Later mounts cover earlier ones.
			rest, covered := paths.Below(outer.Target, path)
			if !covered || j == i || outer.Flags&syscall.MS_BIND == 0 {
				continue
			}
			mount.Source = filepath.Join(outer.Source, rest)
			mount.Flags |= outer.Flags & syscall.MS_RDONLY
			if err := makeBelow(outer, rest, account); err != nil {
				return fmt.Errorf("volume '%s': directory in the volume at '%s': %w", mount.Target, outer.Target, err)
			}
			break
		}
	}
	return nil
}

// makeBelow creates a missing directory in a mount's source, if the container's user could do so, too.
func makeBelow(mount shim.Mount, path string, account *host.Account) error {
	if path == "." { // The source can be a file.
		return nil
	}
	source, err := taskfiles.Find("/", mount.Source, inroot.How{Links: inroot.Refuse})
	if err != nil {
		return err
	}
	defer source.Close()
	find := func(create inroot.Kind) error {
		found, err := taskfiles.Find(taskfiles.Path(source), path, inroot.How{Links: inroot.Refuse, Create: create})
		if err != nil {
			return err
		}
		return found.Close()
	}
	if err := find(inroot.Nothing); !errors.Is(err, os.ErrNotExist) || mount.Flags&syscall.MS_RDONLY != 0 {
		return err
	}
	return account.Do(func() error { return find(inroot.Directory) })
}

// isBidirectional reports whether mounts of the container below the volume must be visible on the host.
func isBidirectional(volume *mesos.Volume) bool {
	return volume.GetSource().GetHostPath().GetMountPropagation().GetMode() == mesos.MountPropagation_BIDIRECTIONAL
}

// checkShared returns an error unless the mount that contains a path of the host is shared. The text is the same as in
// Mesos.
func checkShared(path string) error {
	mounts, err := mountinfo.GetMounts(mountinfo.ParentsFilter(path))
	if err != nil {
		return err
	}
	closest := &mountinfo.Info{}
	for _, mount := range mounts {
		if len(mount.Mountpoint) >= len(closest.Mountpoint) { // The last one covers the others.
			closest = mount
		}
	}
	if !strings.Contains(closest.Optional, "shared:") {
		//lint:ignore ST1005 Mesos uses the same text.
		return fmt.Errorf("Cannot setup bidirectional mount propagation for host path '%s' because it is not under a shared mount", path)
	}
	return nil
}

// VolumeTarget returns the path of a volume in the container, in the format of shim.Mount.
func VolumeTarget(order *local.LaunchContainer, volume *mesos.Volume) (string, error) {
	path := volume.GetContainerPath()
	if !filepath.IsAbs(path) && (!filepath.IsLocal(path) || filepath.Clean(path) == ".") {
		return "", errors.New("a relative container_path must stay inside the sandbox")
	}
	if filepath.IsAbs(path) && order.GetContainer().GetMesos().GetImage() == nil {
		if _, err := os.Stat(path); err != nil {
			return "", fmt.Errorf("without an image, an absolute container_path must exist on the host: %w", err)
		}
	}
	return filepath.Clean(path), nil
}

// resolve resolves the symbolic links in a path, except links inside the sandbox of the outermost container, which
// tasks can change.
func (ct *container) resolve(path string) (string, error) {
	outermost := ct.outermostSandbox()
	below, inside := paths.Below(outermost, path)
	if !inside {
		return filepath.EvalSymlinks(path)
	}
	outermost, err := host.Resolve(outermost)
	return filepath.Join(outermost, below), err
}

// Bind returns a bind mount of a host directory or file, with all mounts below it.
func Bind(source, target string, readOnly bool) shim.Mount {
	mount := shim.Mount{Source: source, Target: target, Type: shim.Volume, Flags: syscall.MS_BIND | syscall.MS_REC}
	if readOnly {
		mount.Flags |= syscall.MS_RDONLY
	}
	return mount
}

// linkVolumes creates volumes as symbolic links in the sandbox, for containers that share the host's mounts.
func (ct *container) linkVolumes() error {
	volumes := ct.order.GetContainer().GetVolumes()
	if len(volumes) == 0 {
		return nil
	}
	root, err := taskfiles.OpenSandbox(ct.order.GetSandbox())
	if err != nil {
		return fmt.Errorf("open the sandbox: %w", err)
	}
	defer root.Close()
	for _, volume := range volumes {
		if err := ct.linkVolume(root, volume); err != nil {
			return fmt.Errorf("volume '%s': %w", volume.GetContainerPath(), err)
		}
	}
	return nil
}

func (ct *container) linkVolume(root *os.Root, volume *mesos.Volume) error {
	path := volume.GetContainerPath()
	if !filepath.IsLocal(path) {
		return errNotLocal
	}
	if volume.GetMode() == mesos.Volume_RO {
		return errors.New("a read-only volume requires the filesystem/linux isolator")
	}
	base, below, err := ct.volumeSource(volume)
	if err != nil {
		return err
	}
	return link(root, filepath.Join(base, below), path)
}

// link creates a symbolic link if it doesn't exist.
func link(root *os.Root, target, path string) error {
	if existing, err := root.Readlink(path); err == nil && existing == target {
		return nil
	}
	if err := root.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return root.Symlink(target, path)
}

// volumeSource returns the file or directory of a volume on the host. Tasks can control the part below base.
func (ct *container) volumeSource(volume *mesos.Volume) (base, below string, err error) {
	source := volume.GetSource()
	if isBidirectional(volume) && !ct.mounts() {
		return "", "", errors.New("mount propagation BIDIRECTIONAL requires the filesystem/linux isolator")
	}
	hostPath := volume.GetHostPath()
	if source.GetType() == mesos.Volume_Source_HOST_PATH {
		hostPath = source.GetHostPath().GetPath()
	}
	mount, isPersistent := namedvolume.MountOf(volume)
	switch {
	case isPersistent:
		return ct.mountSource(mount)
	case volume.GetImage() != nil:
	case source.GetType() == mesos.Volume_Source_SANDBOX_PATH:
		return ct.sandboxSource(source.GetSandboxPath())
	case filepath.IsAbs(hostPath):
		err := ct.containerizer.requireHostPath(hostPath)
		if errors.Is(err, os.ErrNotExist) && IsDocker(ct.order) { // as with `docker run --volume`
			err = os.MkdirAll(hostPath, 0o755)
		}
		return hostPath, "", err
	case hostPath != "" && ct.mounts():
		return ct.privateSource(hostPath, volume.GetContainerPath())
	case mountedBy[source.GetType()].isolator != "":
		other := mountedBy[source.GetType()]
		return "", "", fmt.Errorf("%s requires the isolators filesystem/linux and %s", other.what, other.isolator)
	case ct.mounts():
		return "", "", errors.New("unsupported type of volume; use a path on the host or in a sandbox, an image, or a secret")
	}
	return "", "", errors.New("unsupported type of volume; without the filesystem/linux isolator, " +
		"use an absolute path on the host or a path in a sandbox")
}

// requireHostPath returns an error if a path of the host doesn't exist. It creates missing directories below
// Options.CreateHostPaths.
func (c *Containerizer) requireHostPath(path string) error {
	_, missing := os.Stat(path)
	if !errors.Is(missing, os.ErrNotExist) {
		return missing
	}
	for _, parent := range c.options.CreateHostPaths {
		below, inside := paths.Below(parent, path)
		if !inside {
			continue
		}
		if err := os.MkdirAll(parent, 0o755); err != nil || below == "." {
			return err
		}
		created, err := taskfiles.Find(parent, below, inroot.How{Links: inroot.Beneath, Create: inroot.Directory}) // Tasks can have created links.
		if err != nil {
			return err
		}
		return created.Close()
	}
	return missing
}

// privateSource returns a directory in the container's sandbox that replaces a directory of the host, such as /tmp, with
// the same permissions. They let other users than the container's write to it.
func (ct *container) privateSource(source, replaced string) (base, path string, err error) {
	base, path, err = ct.sandboxSource(&mesos.Volume_Source_SandboxPath{Path: &source})
	if err != nil || path == "" || !filepath.IsAbs(replaced) || ct.order.GetContainer().GetMesos().GetImage() != nil {
		return base, path, err
	}
	info, err := os.Stat(replaced)
	if err != nil {
		return base, path, nil // VolumeTarget reports the error.
	}
	root, err := taskfiles.OpenSandbox(base)
	if err != nil {
		return "", "", err
	}
	defer root.Close()
	return base, path, root.Chmod(path, 0o700|info.Mode()&(os.ModePerm|os.ModeSticky))
}

// sandboxSource returns a directory in the sandbox of the container or its parent. It creates missing directories.
func (ct *container) sandboxSource(source *mesos.Volume_Source_SandboxPath) (base, path string, err error) {
	base, path = ct.order.GetSandbox(), filepath.Clean(source.GetPath())
	if source.GetType() == mesos.Volume_Source_SandboxPath_PARENT {
		above, nested := ct.parentSandbox()
		if !nested {
			return "", "", errors.New("the container has no parent whose sandbox could be used")
		}
		if base, path, err = ct.parentVolume(above, path); err != nil {
			return "", "", err
		}
	}
	if path == "." {
		return base, "", nil
	}
	root, err := taskfiles.OpenSandbox(base)
	if err != nil {
		return "", "", err
	}
	defer root.Close()
	if err := root.MkdirAll(path, 0o755); err != nil {
		return "", "", err
	}
	account, err := host.LookUp(ct.order.GetUser())
	if err != nil {
		return "", "", err
	}
	if groups := ct.containerizer.options.VolumeGroups; groups != nil && account != nil && ct.mounts() &&
		source.GetType() == mesos.Volume_Source_SandboxPath_PARENT {
		if volume.OwnedBy(root, path, account.UID) {
			return base, path, nil
		}
		group, err := groups.Share(root, path)
		ct.volumeGroups = append(ct.volumeGroups, group)
		return base, path, err
	}
	return base, path, account.OwnIn(root, path)
}

// parentVolume returns the directory for a path in the parent's sandbox that belongs to a persistent volume. It doesn't
// follow the volume's link, because the parent's user could have changed it.
func (ct *container) parentVolume(sandbox, path string) (base, rest string, err error) {
	c := ct.containerizer
	c.mu.Lock()
	var held []*mesos.Resource
	if parent := c.containers[Key(ct.id.GetParent())]; parent != nil {
		held = parent.resources
	}
	c.mu.Unlock()
	links, err := c.persistentLinks(held)
	if err != nil {
		return "", "", err
	}
	for _, volume := range links {
		if rest, inside := paths.Below(volume.path, path); inside {
			return volume.target, rest, nil
		}
	}
	return sandbox, path, nil
}

// Each persistent volume of a container is a symbolic link in its sandbox, at the volume's container_path. The tasks of
// a task group access the volumes of their executor's container through volumes of the type SANDBOX_PATH, which the
// default executor adds. As in Mesos, links can't be read-only
// (src/slave/containerizer/mesos/isolators/filesystem/posix.cpp). With the isolator filesystem/linux, new containers
// have mounts instead (volume.go).

// persistentLink is a link to a persistent volume.
type persistentLink struct {
	// path is the link, relative to the sandbox. target is the directory of the volume.
	path, target     string
	shared, readOnly bool
}

func (c *Containerizer) persistentLinks(held []*mesos.Resource) ([]persistentLink, error) {
	var links []persistentLink
	for r := range resources.New(held...).Filter(resources.PersistentVolumes).All() {
		if resources.FromProvider(r) {
			continue
		}
		path := r.Disk().GetVolume().GetContainerPath()
		target, err := resources.VolumeDirectory(c.options.WorkDir, r)
		if err == nil && !filepath.IsLocal(path) {
			err = errors.New("container_path must be a relative path inside the sandbox")
		}
		if err != nil {
			return nil, fmt.Errorf("persistent volume '%s': %w", r.PersistenceID(), err)
		}
		links = append(links, persistentLink{filepath.Clean(path), target, resources.Shared(r), r.Disk().GetVolume().GetMode() == mesos.Volume_RO})
	}
	return links, nil
}

// relinkPersistent removes links to volumes that the container no longer has, and creates links to new volumes.
func (ct *container) relinkPersistent(former, now []*mesos.Resource) error {
	if ct.id.GetParent() != nil || ct.order.GetSandbox() == "" { // The sandbox is unknown if the container's files were lost.
		return nil
	}
	old, err := ct.containerizer.persistentLinks(former)
	if err != nil {
		return err
	}
	wanted, err := ct.containerizer.persistentLinks(now)
	if err != nil || len(old)+len(wanted) == 0 {
		return err
	}
	root, err := taskfiles.OpenSandbox(ct.order.GetSandbox())
	if err != nil {
		return fmt.Errorf("open the sandbox: %w", err)
	}
	defer root.Close()
	for _, gone := range old {
		if target, err := root.Readlink(gone.path); err == nil && target == gone.target && !slices.Contains(wanted, gone) {
			if err := root.Remove(gone.path); err != nil {
				return fmt.Errorf("persistent volume at '%s': %w", gone.path, err)
			}
		}
	}
	for _, added := range wanted {
		if slices.Contains(old, added) || added.isMounted(root) {
			continue
		}
		if err := cmp.Or(ct.ownPersistent(added), link(root, added.target, added.path)); err != nil {
			return fmt.Errorf("persistent volume at '%s': %w", added.path, err)
		}
	}
	return ct.admitUser()
}

// isMounted reports whether the volume is mounted in the sandbox, as in containers that mesos-agent has started.
func (l persistentLink) isMounted(sandbox *os.Root) bool {
	inside, err := sandbox.Lstat(l.path)
	if err != nil {
		return false
	}
	volume, err := os.Stat(l.target)
	return err == nil && os.SameFile(inside, volume)
}

// ownPersistent makes the container's user the owner of a volume, because the previous container can have had another
// user. A shared volume that is in use keeps its owner.
func (ct *container) ownPersistent(added persistentLink) error {
	account, err := host.LookUp(ct.order.GetUser())
	if err != nil {
		return err
	}
	directory, err := os.Open(added.target)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("its folder is missing; mount the disk that has it: %w", err)
	}
	if err != nil {
		return err
	}
	defer directory.Close()
	if added.shared && ct.containerizer.inUse(added, ct) {
		return nil
	}
	return account.Own(directory)
}

// inUse reports whether another container uses the volume.
func (c *Containerizer) inUse(link persistentLink, but *container) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range c.containers {
		links, err := c.persistentLinks(other.resources)
		if err == nil && other != but && slices.ContainsFunc(links, func(l persistentLink) bool { return l.target == link.target }) {
			return true
		}
	}
	return false
}
