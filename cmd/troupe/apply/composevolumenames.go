package apply

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file decides which named volume has the files of each volume and each path of a project. Different sources get
// different volumes, and a service that exists in the cluster keeps its own.

// volumeSource is a volume of the project, or a file or folder on this machine.
type volumeSource struct {
	volume, path string // one of them is empty
}

// nameVolumes fills volumeNames.
func (c *compose) nameVolumes() error {
	if err := c.keepFolders(); err != nil {
		return err
	}
	c.volumeNames = map[volumeSource]string{}
	var sources []volumeSource
	for _, name := range sortedKeys(c.project.Volumes) {
		sources = append(sources, volumeSource{volume: name})
	}
	taken := map[string]bool{}
	for _, name := range sortedKeys(c.project.Services) {
		service := c.project.Services[name]
		for i, volume := range service.Volumes {
			source := c.sourceOf(service, i)
			if source == (volumeSource{}) {
				continue
			}
			sources = append(sources, source)
			if stored, _ := c.storedMount(name, volume.Target); slices.Contains(c.namesFor(source), stored) {
				c.volumeNames[source], taken[stored] = stored, true
			}
		}
	}
	for _, source := range sources {
		if c.volumeNames[source] == "" {
			names := c.namesFor(source)
			name := names[slices.IndexFunc(names, func(name string) bool { return !taken[name] || name == names[len(names)-1] })]
			c.volumeNames[source], taken[name] = name, true
		}
	}
	return nil
}

// sourceOf returns the source of the named volume for a service's nth mount; the zero value if it needs none.
func (c *compose) sourceOf(service types.ServiceConfig, n int) volumeSource {
	volume := service.Volumes[n]
	if volume.Type == types.VolumeTypeVolume {
		return volumeSource{volume: volume.Source}
	}
	if !c.isOfProject(service, n) {
		return volumeSource{}
	}
	switch info, err := os.Stat(volume.Source); {
	case err != nil || info.IsDir():
		return volumeSource{path: c.outermostVolume(volume.Source)}
	case info.Mode().IsRegular() && (c.checkFiles(volume.Source) != nil || c.isWritten(volume.Source)):
		return volumeSource{path: volume.Source}
	}
	return volumeSource{}
}

// isWritten reports whether a text file of the project needs a volume, because a service mounts it writable. It stays a
// configuration file if a service has it as one in the cluster, if a volume would keep several instances on one host, or
// if the result is only printed.
func (c *compose) isWritten(file string) (written bool) {
	for name, service := range c.project.Services {
		for _, volume := range service.Volumes {
			if volume.Type != types.VolumeTypeBind || volume.Source != file {
				continue
			}
			if stored, _ := c.storedMount(name, volume.Target); stored != "" && !volume.ReadOnly {
				return true
			}
		}
	}
	for name, service := range c.project.Services {
		for _, volume := range service.Volumes {
			if volume.Type != types.VolumeTypeBind || volume.Source != file {
				continue
			}
			isStored := slices.ContainsFunc(listAt(c.stored[c.idOf(name)], "container", "volumes"), func(stored any) bool {
				return field(stored, "containerPath") == path.Join("/", volume.Target) && field(stored, "content") != nil
			})
			if isStored && !volume.ReadOnly || service.GetScale() > 1 || isGlobal(service) {
				return false
			}
			written = written || !volume.ReadOnly
		}
	}
	return written && !c.importing
}

// namesFor returns the possible names of the volume for a source, the preferred one first. No other source has the last one.
func (c *compose) namesFor(source volumeSource) []string {
	unique := func(name, text string) string { return fmt.Sprintf("%s-%.3x", name, sha256.Sum256([]byte(text))) }
	if source.path == "" {
		return []string{appName(source.volume), unique(appName(source.volume), source.volume)}
	}
	relative, suffix := c.relative(source.path), "-folder"
	if info, err := os.Stat(source.path); err == nil && !info.IsDir() {
		suffix = "-file"
	}
	name := cmp.Or(appName(strings.ReplaceAll(relative, "../", "")), "project")
	return []string{name, name + suffix, unique(name, relative)}
}

// storedMount returns the named volume that the app of a service has at a path in the cluster, and the folder in it that
// is mounted there. The name is empty if there is none.
func (c *compose) storedMount(service, target string) (name, subpath string) {
	for _, volume := range listAt(c.stored[c.idOf(service)], "container", "volumes") {
		if field(volume, "containerPath") != path.Join("/", target) {
			continue
		}
		hostPath, _ := field(volume, "hostPath").(string)
		if rest, isInVolume := strings.CutPrefix(hostPath, wholeVolumePrefix); isInVolume {
			name, subpath, _ = strings.Cut(rest, "/")
		} else {
			name, _ = field(volume, "persistent", "name").(string)
		}
	}
	return name, subpath
}

// keepFolders prevents that the mounts of other services move a folder to another volume, which wouldn't have its files.
// The volume of an outer folder stays when its own mount is removed, and a new outer folder is refused.
func (c *compose) keepFolders() error {
	for _, name := range sortedKeys(c.project.Services) {
		service := c.project.Services[name]
		for i, volume := range service.Volumes {
			stored, subpath := c.storedMount(name, volume.Target)
			root, isSame := strings.CutSuffix(volume.Source, filepath.FromSlash(strings.TrimSuffix("/"+subpath, "/")))
			if !isSame || !c.isOfProject(service, i) || !slices.Contains(c.namesFor(volumeSource{path: root}), stored) {
				continue // The service is new, or has another source.
			}
			switch outer := c.sourceOf(service, i).path; {
			case outer == "" || outer == root:
			case len(root) < len(outer):
				c.keptFolders = append(c.keptFolders, root)
			default:
				return fmt.Errorf("%s: service %s: the files of %s are in the volume %s, and a mount of %s would move the service "+
					"to a volume without them; mount %[3]s itself in the other service", c.place(fmt.Sprint("services.", name, ".volumes.", i)),
					name, c.relative(root), path.Join(c.group, stored), c.relative(outer))
			}
		}
	}
	return nil
}

// outermostVolume returns the folder whose volume contains a folder of the project, so that services see each other's
// files. It is empty if the folder consists of configuration files.
func (c *compose) outermostVolume(folder string) (outermost string) {
	isFartherOut := func(other string) bool {
		_, contains := below(other, folder)
		return contains && (outermost == "" || len(other) < len(outermost))
	}
	for _, service := range c.project.Services {
		for i, other := range service.Volumes {
			if c.isOfProject(service, i) && isFartherOut(other.Source) && (!other.ReadOnly || c.checkFiles(other.Source) != nil) {
				outermost = other.Source
			}
		}
	}
	for _, kept := range c.keptFolders {
		if outermost != "" && isFartherOut(kept) {
			outermost = kept
		}
	}
	return outermost
}

// fixedName returns the name by which Docker would find a volume of the project in other projects too; empty if it has none.
func (c *compose) fixedName(volume string) string {
	if config := c.project.Volumes[volume]; !config.External && config.Name != c.project.Name+"_"+volume {
		return config.Name
	}
	return ""
}

// fixedNameOf is like fixedName for the full name of a volume in the cluster.
func (c *compose) fixedNameOf(name string) string {
	for source, relative := range c.volumeNames {
		if source.volume != "" && appid.Under(c.group, relative) == name {
			return c.fixedName(source.volume)
		}
	}
	return ""
}
