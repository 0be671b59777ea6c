package apply

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file finds the mounts that show the same files of the project under different paths, so that they get the same volume.

// mountedFolders returns the folders of the project that services mount, also missing ones, if a function accepts the mount. The
// project's own folder doesn't count, because it contains all configuration files.
func (c *compose) mountedFolders(accept func(service string, at types.ServiceVolumeConfig) bool) (folders []string) {
	for name, service := range c.project.Services {
		for i, at := range service.Volumes {
			if _, hasProject := below(at.Source, c.folder); c.isOfProject(service, i) && !hasProject && accept(name, at) && (isFolder(at.Source) || !exists(at.Source)) {
				folders = append(folders, at.Source)
			}
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// writtenByOthers returns the folders to which other services write, outer ones first.
func (c *compose) writtenByOthers(reader string) []string {
	return c.mountedFolders(func(service string, at types.ServiceVolumeConfig) bool { return service != reader && !at.ReadOnly })
}

// writtenAround returns the outermost folder around a file to which another service writes; empty if there is none.
func (c *compose) writtenAround(reader, file string) string {
	for _, folder := range append(c.writtenByOthers(reader), c.inactiveFolders()...) {
		if _, isInside := below(folder, file); isInside {
			return folder
		}
	}
	return ""
}

// keepsCopy reports whether a service gets configuration files at a target, although the volume of a folder has these files. That
// volume would keep several instances on one host, or may lack the edits that the service already has.
func (c *compose) keepsCopy(service types.ServiceConfig, target, folder string) bool {
	return service.GetScale() > 1 || isGlobal(service) || c.hasConfigurationAt(service.Name, path.Join("/", target)) && c.existingVolume(folder) != ""
}

// readsWritten reports whether a text file comes from the volume of a folder to which another service writes.
func (c *compose) readsWritten(service types.ServiceConfig, at types.ServiceVolumeConfig) bool {
	folder := c.writtenAround(service.Name, at.Source)
	rest, _ := below(folder, at.Source)
	return folder != "" && withoutLinks(at.Source) == filepath.Join(withoutLinks(folder), rest) && !c.keepsCopy(service, at.Target, folder)
}

// mountWrittenParts adds mounts for the parts of a folder of configuration files to which other services write.
func (c *compose) mountWrittenParts() {
	for _, name := range sortedKeys(c.project.Services) {
		service := c.project.Services[name]
		for i, at := range service.Volumes {
			if _, hasProject := below(at.Source, c.folder); hasProject || !c.isOfProject(service, i) || c.sourceOf(service, i).path != "" {
				continue
			}
			for _, folder := range c.writtenByOthers(name) {
				rest, isInside := below(at.Source, folder)
				part := types.ServiceVolumeConfig{Type: types.VolumeTypeBind, Source: folder, Target: path.Join("/", at.Target, rest), ReadOnly: true}
				if !isInside || (&composeService{ServiceConfig: service}).isCovered(part.Target, path.Join("/", at.Target)) {
					continue
				}
				stored, _ := c.storedMount(name, part.Target)
				if _, isInProject := below(c.folder, folder); isInProject && (stored != "" || !c.keepsCopy(service, at.Target, folder)) {
					service.Volumes = append(service.Volumes, part)
				} else {
					c.warnOnce(fmt.Sprintf("service %s gets a separate copy of %s, without what services write there; if it needs that data, add the mount %[2]s:%s:ro",
						name, c.relative(folder), part.Target))
				}
			}
		}
		c.project.Services[name] = service
	}
}

// withoutLinks resolves the links in the part of a path that exists.
func withoutLinks(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	if name == filepath.Dir(name) {
		return name
	}
	return filepath.Join(withoutLinks(filepath.Dir(name)), filepath.Base(name))
}

// unifyLinks gives the mounts that reach a written folder through links the same path. A path keeps a volume that it already has.
func (c *compose) unifyLinks() {
	folders := c.mountedFolders(func(_ string, at types.ServiceVolumeConfig) bool { return !at.ReadOnly })
	rank := func(folder string) int { // Outer folders come first, and of equal ones, that with a volume.
		if c.existingVolume(folder) != "" {
			return 2 * len(withoutLinks(folder))
		}
		return 2*len(withoutLinks(folder)) + 1
	}
	slices.SortStableFunc(folders, func(a, b string) int { return rank(a) - rank(b) })
	for _, name := range sortedKeys(c.project.Services) {
		for i := range c.project.Services[name].Volumes {
			if service := c.project.Services[name]; c.isOfProject(service, i) {
				c.unifyMount(service, i, folders)
			}
		}
	}
}

// unifyMount changes the source of a service's nth mount to its path in the first of the folders that contains it.
func (c *compose) unifyMount(service types.ServiceConfig, n int, folders []string) {
	at := &service.Volumes[n]
	source := at.Source
	for _, folder := range folders {
		rest, isInside := below(withoutLinks(folder), withoutLinks(source))
		if !isInside {
			continue
		}
		if at.Source = filepath.Join(folder, rest); at.Source == source {
			return
		}
		stored, _ := c.storedMount(service.Name, at.Target)
		shared := c.existingVolume(folder)
		isSeparate := func(volume string) bool { return volume != "" && volume != shared }
		if isSeparate(stored) || stored == "" && isSeparate(c.existingVolume(source)) || !c.isOfProject(service, n) ||
			shared != "" && c.hasConfigurationAt(service.Name, path.Join("/", at.Target)) {
			c.warnOnce(fmt.Sprintf("service %s keeps separate files for %s, although a link makes it the same as %s", service.Name, c.relative(source), c.relative(at.Source)))
			at.Source = source
		}
		return
	}
}
