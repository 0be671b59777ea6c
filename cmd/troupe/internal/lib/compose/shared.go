package compose

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file finds the mounts that show the same files of the project under different paths, so that they get the same volume.

// writtenFolder is a folder of the project that a service mounts writable. It can be missing.
type writtenFolder struct{ service, path string }

// writtenByOthers returns the folders to which other services write, outer ones first. The project's own folder doesn't count, because it
// contains all configuration files.
func (p *Project) writtenByOthers(reader string) (folders []string) {
	if p.writers == nil {
		p.writers = []writtenFolder{}
		for name, service := range p.model.Services {
			for i, at := range service.Volumes {
				_, hasProject := below(at.Source, p.folder)
				isWritten := !at.ReadOnly && !hasProject && p.isOfProject(service, i)
				if isWritten && (isFolder(at.Source) || !exists(at.Source)) {
					p.writers = append(p.writers, writtenFolder{name, at.Source})
				}
			}
		}
		slices.SortFunc(p.writers, func(a, b writtenFolder) int { return strings.Compare(a.path, b.path) })
	}
	for _, one := range p.writers {
		if one.service != reader {
			folders = append(folders, one.path)
		}
	}
	return slices.Compact(folders)
}

// writtenAround returns the outermost folder around a file to which another service writes; empty if there is none.
func (p *Project) writtenAround(reader, file string) string {
	for _, folder := range append(p.writtenByOthers(reader), p.inactiveFolders()...) {
		if _, isInside := below(folder, file); isInside {
			return folder
		}
	}
	return ""
}

// keepsCopy reports whether a service gets configuration files at a target, although the volume of a folder has these files. That
// volume would keep several instances on one host, or may lack the edits that the service already has.
func (p *Project) keepsCopy(service types.ServiceConfig, target, folder string) bool {
	return service.GetScale() > 1 || isGlobal(service) || p.hasConfigurationAt(service.Name, path.Join("/", target)) && p.existingVolume(folder) != ""
}

// readsWritten reports whether a text file comes from the volume of a folder to which another service writes.
func (p *Project) readsWritten(service types.ServiceConfig, at types.ServiceVolumeConfig) bool {
	folder := p.writtenAround(service.Name, at.Source)
	rest, _ := below(folder, at.Source)
	return folder != "" && withoutLinks(at.Source) == filepath.Join(withoutLinks(folder), rest) && !p.keepsCopy(service, at.Target, folder)
}

// mountWrittenParts adds mounts for the parts of a folder of configuration files to which other services write.
func (p *Project) mountWrittenParts() {
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		for i, at := range service.Volumes {
			if _, hasProject := below(at.Source, p.folder); hasProject || !p.isOfProject(service, i) || p.sourceOf(service, i).path != "" {
				continue
			}
			for _, folder := range p.writtenByOthers(name) {
				rest, isInside := below(at.Source, folder)
				part := types.ServiceVolumeConfig{Type: types.VolumeTypeBind, Source: folder, Target: path.Join("/", at.Target, rest), ReadOnly: true}
				if !isInside || (&composeService{ServiceConfig: service}).isCovered(part.Target, path.Join("/", at.Target)) {
					continue
				}
				stored, _ := p.storedMount(name, part.Target)
				if _, isInProject := below(p.folder, folder); isInProject && (stored != "" || !p.keepsCopy(service, at.Target, folder)) {
					service.Volumes = append(service.Volumes, part)
				} else {
					p.warnOnce(fmt.Sprintf("service %s gets a separate copy of %s, without what services write there; if it needs that data, add the mount %[2]s:%s:ro",
						name, p.relative(folder), part.Target))
				}
			}
		}
		p.model.Services[name] = service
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
func (p *Project) unifyLinks() {
	folders, resolved := p.writtenByOthers(""), map[string]string{}
	defer func() { p.writers = nil }() // Their paths can change.
	for _, folder := range folders {
		resolved[folder] = withoutLinks(folder)
	}
	rank := func(folder string) int { // Outer folders come first, and of equal ones, that with a volume.
		if p.existingVolume(folder) != "" {
			return 2 * len(resolved[folder])
		}
		return 2*len(resolved[folder]) + 1
	}
	slices.SortStableFunc(folders, func(a, b string) int { return rank(a) - rank(b) })
	for _, name := range sortedKeys(p.model.Services) {
		for i := range p.model.Services[name].Volumes {
			if service := p.model.Services[name]; p.isOfProject(service, i) {
				p.unifyMount(service, i, folders, resolved)
			}
		}
	}
}

// unifyMount changes the source of a service's nth mount to its path in the first of the folders that contains it. resolved has their
// paths without links.
func (p *Project) unifyMount(service types.ServiceConfig, n int, folders []string, resolved map[string]string) {
	at := &service.Volumes[n]
	source, actual := at.Source, withoutLinks(at.Source)
	for _, folder := range folders {
		rest, isInside := below(resolved[folder], actual)
		if !isInside {
			continue
		}
		if at.Source = filepath.Join(folder, rest); at.Source == source {
			return
		}
		stored, _ := p.storedMount(service.Name, at.Target)
		shared := p.existingVolume(folder)
		isSeparate := func(volume string) bool { return volume != "" && volume != shared }
		if isSeparate(stored) || stored == "" && isSeparate(p.existingVolume(source)) || !p.isOfProject(service, n) ||
			shared != "" && p.hasConfigurationAt(service.Name, path.Join("/", at.Target)) {
			p.warnOnce(fmt.Sprintf("service %s keeps separate files for %s, although a link makes it the same as %s", service.Name, p.relative(source), p.relative(at.Source)))
			at.Source = source
		}
		return
	}
}
