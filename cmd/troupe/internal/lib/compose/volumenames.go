package compose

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

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file decides which named volume has the files of each volume and each path of a project. Different sources get
// different volumes, and each keeps its own while that exists in the cluster.

// volumeSource is a volume of the project, or a file or folder on this machine.
type volumeSource struct {
	volume, path string // one of them is empty
}

// nameVolumes fills volumeNames.
func (p *Project) nameVolumes() error {
	p.unifyLinks()
	p.mountWrittenParts()
	if err := p.keepFolders(); err != nil {
		return err
	}
	p.volumeNames = map[volumeSource]string{}
	var sources []volumeSource
	for _, name := range sortedKeys(p.model.Volumes) {
		sources = append(sources, volumeSource{volume: name})
	}
	taken := map[string]bool{}
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		for i, volume := range service.Volumes {
			source := p.sourceOf(service, i)
			if source == (volumeSource{}) {
				continue
			}
			sources = append(sources, source)
			if stored, _ := p.storedMount(name, volume.Target); slices.Contains(p.namesFor(source), stored) {
				p.volumeNames[source], taken[stored] = stored, true
			}
		}
	}
	assign := func(choose func(source volumeSource, names []string) string) {
		for _, source := range sources {
			if p.volumeNames[source] != "" {
				continue
			}
			if name := choose(source, p.namesFor(source)); name != "" && !taken[name] {
				p.volumeNames[source], taken[name] = name, true
			}
		}
	}
	ifExisting := func(name string) string {
		if p.existing.hasVolume(appid.Under(p.Group, name)) {
			return name
		}
		return ""
	}
	// A volume with a suffix shows whose it is, also after its service was deleted.
	assign(func(_ volumeSource, names []string) string { return ifExisting(names[len(names)-1]) })
	assign(func(source volumeSource, names []string) string {
		if source.path == "" || slices.ContainsFunc(sources, func(other volumeSource) bool {
			return other != source && p.volumeNames[other] == "" && p.namesFor(other)[0] == names[1]
		}) {
			return ""
		}
		return ifExisting(names[1])
	})
	if err := p.refuseRivals(sources, taken); err != nil {
		return err
	}
	assign(func(_ volumeSource, names []string) string { return names[0] })
	// The suffix -folder or -file only distinguishes a path from a volume. Two paths would both claim it later.
	assign(func(source volumeSource, names []string) string {
		if source.path != "" && slices.ContainsFunc(sources, func(other volumeSource) bool { return other.volume != "" && p.volumeNames[other] == names[0] }) {
			return names[1]
		}
		return ""
	})
	for _, source := range sources {
		names := p.namesFor(source)
		p.volumeNames[source] = cmp.Or(p.volumeNames[source], names[len(names)-1])
	}
	return nil
}

// refuseRivals returns an error if several sources could own an existing volume, and nothing in the cluster shows which one does.
func (p *Project) refuseRivals(sources []volumeSource, taken map[string]bool) error {
	describe := func(source volumeSource) string {
		if source.path != "" {
			return p.relative(source.path)
		}
		return "the volume " + source.volume
	}
	claims := map[string]volumeSource{}
	for _, source := range sources {
		name := p.namesFor(source)[0]
		if p.volumeNames[source] != "" || taken[name] || !p.existing.hasVolume(appid.Under(p.Group, name)) || bool(p.model.Volumes[source.volume].External) {
			continue
		}
		if rival, isClaimed := claims[name]; isClaimed && rival != source {
			return fmt.Errorf("the data in %s may belong to %s or to %s, and no app shows to which; rename the one that is new, "+
				"or first apply the file without it", appid.Under(p.Group, name), describe(rival), describe(source))
		}
		claims[name] = source
	}
	return nil
}

// mayBeOfRival reports whether a volume of the project gets an existing one that another spelling of its name may have left, such as
// pg_data for pg-data. The cluster doesn't store the source.
func (p *Project) mayBeOfRival(volume string) bool {
	name := p.volumeNames[volumeSource{volume: volume}]
	return name == ValidName(volume) && (name != volume || strings.Contains(name, "-")) && p.existing.hasVolume(appid.Under(p.Group, name)) && !p.isMounted(name)
}

// sourceOf returns the source of the named volume for a service's nth mount; the zero value if it needs none.
func (p *Project) sourceOf(service types.ServiceConfig, n int) volumeSource {
	volume := service.Volumes[n]
	if volume.Type == types.VolumeTypeVolume {
		return volumeSource{volume: volume.Source}
	}
	if !p.isOfProject(service, n) || p.kindOf(volume.Source).isContent {
		return volumeSource{}
	}
	switch info, err := os.Stat(volume.Source); {
	case err != nil || info.IsDir():
		return volumeSource{path: p.outermostVolume(volume.Source)}
	case info.Mode().IsRegular() && (p.needsVolume(volume.Source) || p.isWritten(volume.Source) || p.readsWritten(service, volume) ||
		slices.Contains(p.inactiveFolders(), volume.Source)):
		own := volumeSource{path: volume.Source}
		if stored, _ := p.storedMount(service.Name, volume.Target); slices.Contains(p.namesFor(own), cmp.Or(stored, p.existingVolume(own.path))) {
			return own // The volume of a folder around it would lack what was written to it.
		}
		if _, err := os.Readlink(own.path); err == nil {
			return own // That volume would have only the link.
		}
		return volumeSource{path: cmp.Or(p.outermostVolume(own.path), own.path)}
	}
	return volumeSource{}
}

// isWritten reports whether a text file of the project needs a volume, because a service mounts it writable. It stays a
// configuration file if a service has it as one in the cluster, if a volume would keep several instances on one host, or
// if the result is only printed.
func (p *Project) isWritten(file string) (written bool) {
	for name, service := range p.model.Services {
		for _, volume := range service.Volumes {
			if volume.Type != types.VolumeTypeBind || volume.Source != file {
				continue
			}
			if stored, _ := p.storedMount(name, volume.Target); stored != "" && !volume.ReadOnly {
				return true
			}
		}
	}
	for name, service := range p.model.Services {
		for _, volume := range service.Volumes {
			if volume.Type != types.VolumeTypeBind || volume.Source != file {
				continue
			}
			isStored := slices.ContainsFunc(listAt(p.stored(name), "container", "volumes"), func(stored any) bool {
				return field(stored, "containerPath") == path.Join("/", volume.Target) && field(stored, "content") != nil
			})
			if isStored && !volume.ReadOnly || service.GetScale() > 1 || isGlobal(service) {
				return false
			}
			written = written || !volume.ReadOnly
		}
	}
	return written && !p.options.Importing
}

// namesFor returns the possible names of the volume for a source, the preferred one first. No other source has the last one.
func (p *Project) namesFor(source volumeSource) []string {
	unique := func(name, text string) string { return fmt.Sprintf("%s-%.3x", name, sha256.Sum256([]byte(text))) }
	if source.path == "" {
		return []string{ValidName(source.volume), unique(ValidName(source.volume), source.volume)}
	}
	relative, suffix := p.relative(source.path), "-folder"
	if info, err := os.Stat(source.path); err == nil && !info.IsDir() {
		suffix = "-file"
	}
	name := cmp.Or(ValidName(strings.ReplaceAll(relative, "../", "")), "project")
	return []string{name, name + suffix, unique(name, relative)}
}

// storedMount returns the named volume that the app of a service has at a path in the cluster, and the folder in it that
// is mounted there. The name is empty if there is none.
func (p *Project) storedMount(service, target string) (name, subpath string) {
	for _, volume := range listAt(p.stored(service), "container", "volumes") {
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
// The volume of an outer folder stays when its own mount is removed, and a new outer folder is refused. This also applies after
// the services were deleted.
func (p *Project) keepFolders() error {
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		for i, volume := range service.Volumes {
			stored, subpath := p.storedMount(name, volume.Target)
			root, isSame := strings.CutSuffix(volume.Source, filepath.FromSlash(strings.TrimSuffix("/"+subpath, "/")))
			if !p.isOfProject(service, i) {
				continue
			}
			if !isSame || !slices.Contains(p.namesFor(volumeSource{path: root}), stored) { // The service is new, or has another source.
				if root, stored = p.leftFolder(volume.Source, p.sourceOf(service, i).path); stored == "" {
					continue
				}
			}
			switch outer := p.sourceOf(service, i).path; {
			case outer == "" || outer == root:
			case len(root) < len(outer):
				p.keptFolders = append(p.keptFolders, root)
			default:
				return fmt.Errorf("%s: service %s: the files of %s are in the volume %s, and a mount of %s would move the service "+
					"to a volume without them; mount %[3]s itself in the other service", p.place(fmt.Sprint("services.", name, ".volumes.", i)),
					name, p.relative(root), path.Join(p.Group, stored), p.relative(outer))
			}
		}
	}
	return nil
}

// leftFolder returns the nearest folder around a path whose volume a deleted service has left, and that volume. They are empty if
// there is none, or if the volume of outer exists, which the path would get.
func (p *Project) leftFolder(source, outer string) (folder, name string) {
	if outer == "" || p.existingVolume(outer) != "" {
		return "", ""
	}
	for folder = source; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		if name = p.existingVolume(folder); name != "" && !p.isMounted(name) {
			return folder, name
		}
		if _, isInside := below(p.folder, filepath.Dir(folder)); !isInside {
			break
		}
	}
	return "", ""
}

// existingVolume returns the volume that a file or folder has in the cluster; empty if there is none.
func (p *Project) existingVolume(source string) string {
	for _, name := range slices.Backward(p.namesFor(volumeSource{path: source})) {
		if p.existing.hasVolume(appid.Under(p.Group, name)) && !slices.ContainsFunc(sortedKeys(p.model.Volumes), func(other string) bool { return ValidName(other) == name }) {
			return name
		}
	}
	return ""
}

// inactiveFolders returns the paths of the project whose volumes exist, and to which services of inactive profiles write.
func (p *Project) inactiveFolders() (folders []string) {
	for _, service := range p.model.DisabledServices {
		for i, volume := range service.Volumes {
			if p.isOfProject(service, i) && !volume.ReadOnly && p.existingVolume(volume.Source) != "" {
				folders = append(folders, volume.Source)
			}
		}
	}
	return folders
}

// isMounted reports whether an app or a job in the cluster writes to a volume of the project's group.
func (p *Project) isMounted(name string) bool {
	writes := func(id string, fields object) bool {
		_, found := document.WrittenVolumes(id, fields)[appid.Under(p.Group, name)]
		return found
	}
	return slices.ContainsFunc(sortedKeys(p.existing.Apps), func(id string) bool { return writes(id, p.existing.Apps[id]) }) ||
		slices.ContainsFunc(sortedKeys(p.model.Services), func(service string) bool { return writes(p.idOf(service), p.stored(service)) })
}

// outermostVolume returns the folder whose volume contains a path of the project, so that services see each other's
// files. It is empty if the folder consists of configuration files.
func (p *Project) outermostVolume(folder string) (outermost string) {
	isFartherOut := func(other string) bool {
		_, contains := below(other, folder)
		return contains && (outermost == "" || len(other) < len(outermost))
	}
	for _, service := range p.model.Services {
		for i, other := range service.Volumes {
			if isFartherOut(other.Source) && p.isOfProject(service, i) && (!other.ReadOnly || p.needsVolume(other.Source)) {
				outermost = other.Source
			}
		}
	}
	for _, inactive := range p.inactiveFolders() {
		if isFartherOut(inactive) && (outermost == "" || p.existingVolume(outermost) == "") {
			outermost = inactive
		}
	}
	for _, kept := range p.keptFolders {
		if outermost != "" && isFartherOut(kept) {
			outermost = kept
		}
	}
	return outermost
}

// fixedName returns the name by which Docker would find a volume of the project in other projects too; empty if it has none.
func (p *Project) fixedName(volume string) string {
	if config := p.model.Volumes[volume]; !config.External && config.Name != p.model.Name+"_"+volume {
		return config.Name
	}
	return ""
}

// fixedNameOf is like fixedName for the full name of a volume in the cluster.
func (p *Project) fixedNameOf(name string) string {
	for source, relative := range p.volumeNames {
		if source.volume != "" && appid.Under(p.Group, relative) == name {
			return p.fixedName(source.volume)
		}
	}
	return ""
}
