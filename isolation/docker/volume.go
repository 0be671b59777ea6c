package docker

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/paths"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

// addVolumes mounts the sandbox, persistent volumes and the container's volumes.
func (ct *dockerContainer) addVolumes(r *request) error {
	inside := ct.containerizer.options.SandboxDirectory
	// Use a mount instead of a bind string. Sandbox paths contain executor IDs, which can contain colons.
	r.host.Mounts = append(r.host.Mounts, mount.Mount{Type: mount.TypeBind, Source: ct.order.GetSandbox(), Target: inside})
	var persistent []mount.Mount
	for held := range resources.New(ct.order.GetResources()...).Filter(resources.PersistentVolumes).All() {
		if resources.FromProvider(held) {
			continue
		}
		info := held.Disk().GetVolume()
		source, err := resources.VolumeDirectory(ct.containerizer.options.WorkDir, held)
		if err == nil && !filepath.IsLocal(info.GetContainerPath()) {
			err = errors.New("container_path must be a relative path inside the sandbox")
		}
		if err != nil {
			return fmt.Errorf("persistent volume '%s': %w", held.PersistenceID(), err)
		}
		persistent = append(persistent, mount.Mount{Type: mount.TypeBind, Source: source,
			Target: filepath.Join(inside, info.GetContainerPath()), ReadOnly: info.GetMode() == mesos.Volume_RO})
	}
	r.host.Mounts = append(r.host.Mounts, persistent...)
	volumes, err := ct.resolveVolumes()
	if err != nil {
		return err
	}
	for _, wanted := range volumes {
		resolved, err := followVolumes(wanted, volumes)
		if err == nil {
			err = ct.addVolume(r, resolved, persistent)
		}
		if err != nil {
			return fmt.Errorf("volume '%s': %w", wanted.GetContainerPath(), err)
		}
	}
	return nil
}

// followVolumes replaces a relative host path by the source of the volume that is mounted at this place in the sandbox.
func followVolumes(wanted *mesos.Volume, all []*mesos.Volume) (*mesos.Volume, error) {
	if !filepath.IsLocal(hostPath(wanted)) {
		return wanted, nil
	}
	for _, outer := range all {
		rest, covered := paths.Below(outer.GetContainerPath(), hostPath(wanted))
		if !covered || outer == wanted {
			continue
		}
		resolved := &mesos.Volume{ContainerPath: wanted.ContainerPath, Mode: wanted.Mode, Source: outer.Source}
		if outer.GetMode() == mesos.Volume_RO {
			resolved.Mode = outer.Mode
		}
		if filepath.IsAbs(hostPath(outer)) {
			if err := checkInside(hostPath(outer), rest); err != nil {
				return nil, err
			}
		}
		if hostPath(outer) != "" {
			resolved.HostPath, resolved.Source = new(filepath.Join(hostPath(outer), rest)), nil
		} else if rest != "." {
			return nil, fmt.Errorf("only the whole volume can be mounted again; use '%s' as host_path", outer.GetContainerPath())
		}
		return resolved, nil
	}
	return wanted, nil
}

func hostPath(v *mesos.Volume) string {
	return cmp.Or(v.GetHostPath(), v.GetSource().GetHostPath().GetPath())
}

func (ct *dockerContainer) addVolume(r *request, wanted *mesos.Volume, persistent []mount.Mount) error {
	target, source, mode := wanted.GetContainerPath(), wanted.GetSource(), strings.ToLower(wanted.GetMode().String())
	if !filepath.IsAbs(target) {
		if !filepath.IsLocal(target) {
			return errors.New("a relative container_path must stay inside the sandbox")
		}
		target = filepath.Join(ct.containerizer.options.SandboxDirectory, target)
	}
	from := wanted.GetHostPath()
	switch fileSystem, isFileSystem := namedvolume.FileSystemOf(wanted); {
	case isFileSystem:
		r.host.Mounts = append(r.host.Mounts, fileSystemMount(fileSystem, target, mode == "ro"))
		return nil
	case source.GetType() == mesos.Volume_Source_DOCKER_VOLUME:
		docker := source.GetDockerVolume()
		options := map[string]string{}
		for _, option := range docker.GetDriverOptions().GetParameter() {
			options[option.GetKey()] = option.GetValue()
		}
		r.host.Mounts = append(r.host.Mounts, mount.Mount{Type: mount.TypeVolume, Source: docker.GetName(), Target: target, ReadOnly: mode == "ro",
			VolumeOptions: &mount.VolumeOptions{DriverConfig: &mount.Driver{Name: docker.GetDriver(), Options: options}}})
		return nil
	case source.GetType() == mesos.Volume_Source_SECRET:
		return ct.mountSecret(r, wanted, target)
	case source.GetType() == mesos.Volume_Source_HOST_PATH:
		from = source.GetHostPath().GetPath()
	case source.GetType() == mesos.Volume_Source_SANDBOX_PATH && source.GetSandboxPath().GetType() == mesos.Volume_Source_SandboxPath_SELF:
		from = source.GetSandboxPath().GetPath()
	case source != nil:
		return errors.New("unsupported type of volume; use a path on the host or in the sandbox, or a Docker volume")
	}
	if from == "" {
		if r.config.Volumes == nil {
			r.config.Volumes = map[string]struct{}{}
		}
		r.config.Volumes[target] = struct{}{}
		return nil
	}
	if driver := ct.volumeDriver(); driver != "" && !filepath.IsAbs(from) { // Otherwise the data would be deleted with the sandbox.
		r.host.Mounts = append(r.host.Mounts, mount.Mount{Type: mount.TypeVolume, Source: from, Target: target, ReadOnly: mode == "ro",
			VolumeOptions: &mount.VolumeOptions{DriverConfig: &mount.Driver{Name: driver}}})
		return nil
	}
	if !filepath.IsAbs(from) {
		if !filepath.IsLocal(from) {
			return errors.New("a relative host_path must stay inside the sandbox")
		}
		if strings.Contains(from, "/") && secrets.IsConfined(ct.order.GetLabels()) { // Another task could add a link after checkInside.
			return errors.New("with a Docker engine, a confined task can't mount a part of a volume; mount all of it, or add :ro to a file of a Compose project")
		}
		folder, rest, readOnly := ct.sandboxSource(from, persistent)
		if err := checkInside(folder, rest); err != nil {
			return err
		}
		if from = filepath.Join(folder, rest); readOnly {
			mode = "ro"
		}
	}
	if strings.ContainsRune(from, ':') || strings.ContainsRune(target, ':') {
		r.host.Mounts = append(r.host.Mounts, mount.Mount{Type: mount.TypeBind, Source: from, Target: target, ReadOnly: mode == "ro"})
		return nil
	}
	r.host.Binds = append(r.host.Binds, from+":"+target+":"+mode) // Unlike a mount, this creates a missing directory on the host.
	return nil
}

// sandboxSource returns the directory of the host that the container sees at a path in its sandbox. On the host, the
// sandbox contains only the mount points of persistent volumes.
func (ct *dockerContainer) sandboxSource(path string, persistent []mount.Mount) (folder, rest string, readOnly bool) {
	for _, outer := range persistent {
		if rest, covered := paths.Below(outer.Target, filepath.Join(ct.containerizer.options.SandboxDirectory, path)); covered {
			return outer.Source, rest, outer.ReadOnly
		}
	}
	return ct.order.GetSandbox(), path, false
}

// checkInside checks the source of a mount in a sandbox or a volume. The engine accepts only a path, and follows its links on
// the host. It reports other errors itself, and creates missing directories.
func checkInside(folder, path string) error {
	found, err := taskfiles.Find(folder, path, inroot.How{Links: inroot.Beneath})
	if errors.Is(err, inroot.ErrOutside) {
		return fmt.Errorf("'%s' contains a symbolic link that is absolute or leaves its folder, which the engine would follow on the host", path)
	}
	if err == nil {
		found.Close()
	}
	return nil
}

// volumeDriver returns the driver of volumes whose host_path is a name. Old versions of Marathon request external volumes
// this way.
func (ct *dockerContainer) volumeDriver() string {
	return cmp.Or(ct.parameter("volume-driver"), ct.order.GetContainer().GetDocker().GetVolumeDriver())
}
