package compose

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/internal/content"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// Content is a file or folder of the project that overlaps no writable mount. It is part of a service's definition, as configuration files
// or as an image. Other paths fill a volume once. This file decides the kind of each path, and converts content to images.

// Content is an image that must be pushed before the apps and jobs are deployed.
type Content struct {
	content.Image
	Repository string
	// Source is the path as in a Compose file.
	Source string
	// Deployed means that a service in the cluster already has this image.
	Deployed bool
}

// ReadsFiles reports whether a service mounts a path of the project read-only. Translate then needs Existing.LacksContent.
func (p *Project) ReadsFiles() bool {
	for _, service := range p.model.Services {
		for i, at := range service.Volumes {
			if at.ReadOnly && p.isOfProject(service, i) {
				return true
			}
		}
	}
	return false
}

// pathKind is the decision for a path of the project.
type pathKind struct {
	isContent bool
	// keepsVolume means that the path could be content, but is deployed as a volume.
	keepsVolume bool
	// obstacle is the reason why a path without writers isn't content, such as "it has no files".
	obstacle string
}

func (p *Project) kindOf(source string) pathKind {
	if _, isKnown := p.kinds[source]; !isKnown {
		p.kinds[source] = p.chooseKind(source)
	}
	return p.kinds[source]
}

// chooseKind looks at the files only for a path that isn't deployed as content, so no change of them changes its kind.
func (p *Project) chooseKind(source string) pathKind {
	if p.options.Importing || p.overlapsWritable(source) {
		return pathKind{}
	}
	asContent, asVolume := p.deployedAs(source)
	if asContent {
		return pathKind{isContent: true}
	}
	if p.checkFiles(source) != nil {
		if _, err := content.List(source); err != nil {
			return pathKind{obstacle: "it " + err.Error()}
		}
		if p.existing.LacksContent {
			return pathKind{obstacle: lacksContent}
		}
	}
	switch {
	case p.hasOwnedFile(source):
		return pathKind{obstacle: "it has a private file of another user"}
	case asVolume && !p.isNamedAsContent(source):
		return pathKind{keepsVolume: true}
	}
	return pathKind{isContent: true}
}

const lacksContent = "large and binary content needs access to the masters, and the current version on all hosts"

func (p *Project) isNamedAsContent(source string) bool {
	return slices.ContainsFunc(p.options.Content, func(given string) bool { return p.absolute(given) == source })
}

func (p *Project) absolute(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(p.folder, name)
}

// checkContentFlag reports the paths in Options.Content that haven't become content.
func (p *Project) checkContentFlag() {
	for _, given := range p.options.Content {
		if kind, isMounted := p.kinds[p.absolute(given)]; !isMounted {
			p.reject("--content="+given, "no service mounts this path; write it as in the Compose file")
		} else if !kind.isContent {
			p.reject("--content="+given, "it needs a volume, because %s", cmp.Or(kind.obstacle, "it overlaps a mount without :ro"))
		} else if volume := p.existingVolume(p.absolute(given)); volume != "" && p.checkFiles(p.absolute(given)) != nil { // as in deployedAs
			p.note("--content="+given, "afterwards, run `troupe volume delete %s`, or the project returns to that volume after `app delete`", path.Join(p.Group, volume))
		}
	}
}

// overlapsWritable reports whether a service of any profile can write to a path, or to a part of it.
func (p *Project) overlapsWritable(source string) bool {
	source = withoutLinks(source)
	for _, service := range p.model.AllServices() {
		for i, at := range service.Volumes {
			if driver := p.model.Volumes[at.Source].DriverOpts; at.Type == types.VolumeTypeVolume && isBind(driver) {
				at.Source = driver["device"]
			} else if !p.isOfProject(service, i) {
				continue
			}
			_, isAround := below(withoutLinks(at.Source), source)
			if _, isInside := below(source, withoutLinks(at.Source)); !at.ReadOnly && (isAround || isInside) {
				return true
			}
		}
	}
	return false
}

// deployedAs returns how the services in the cluster have a path that they now mount read-only. A volume doesn't count if the user has
// just added :ro to its mount.
func (p *Project) deployedAs(source string) (asContent, asVolume bool) {
	wasWritable := false
	for name, service := range p.model.Services {
		for _, at := range service.Volumes {
			if at.Source != source {
				continue
			}
			target := path.Join("/", at.Target)
			volume, subpath := p.storedMount(name, target)
			root := strings.TrimSuffix(source, filepath.FromSlash("/"+subpath))
			if volume == "" {
				asContent = asContent || (&composeService{Project: p, ServiceConfig: service}).hasStoredFiles(target)
			} else if slices.Contains(append(p.namesFor(volumeSource{path: source}), p.namesFor(volumeSource{path: root})...), volume) {
				asVolume, wasWritable = true, wasWritable || field(p.storedAt(name, target), "mode") == "RW"
			}
		}
	}
	if _, outer := p.leftFolder(source, source); cmp.Or(p.existingVolume(source), outer) != "" && p.checkFiles(source) != nil {
		asVolume = true // Deleted services may have written to it.
	}
	return asContent, asVolume && !wasWritable
}

// storedAt returns the volume that a service has at a path in the cluster; nil if there is none.
func (p *Project) storedAt(service, target string) any {
	for _, volume := range listAt(p.stored(service), "container", "volumes") {
		if field(volume, "containerPath") == target {
			return volume
		}
	}
	return nil
}

// hasContent reports whether a stored volume is a configuration file or an image.
func hasContent(volume any) bool {
	return field(volume, "content") != nil || field(volume, "image") != nil
}

// explainVolume returns the end of the note for a path that gets a volume.
func (p *Project) explainVolume(source string) string {
	switch kind := p.kinds[source]; {
	case kind.keepsVolume:
		return ". To deploy it whenever it changes, apply once with --content=" + text.Quote(p.relative(source))
	case kind.obstacle != "":
		return ". It isn't deployed with the service, because " + kind.obstacle
	}
	return ""
}

// needsImage reports whether content can't become configuration files, whose limit applies to all mounts of a service together.
func (s *composeService) needsImage(at types.ServiceVolumeConfig) bool {
	switch {
	case s.checkFiles(at.Source) != nil, field(s.storedAt(s.Name, at.Target), "image") != nil:
		return true
	case s.existing.LacksContent, s.hasStoredFiles(at.Target):
		return false
	}
	all := append(slices.Clone(listAt(s.container, "volumes")), object{"file": at.Source})
	_, err := s.result(nil).Source.InlineFiles(object{"volumes": all}, false)
	return err != nil
}

var notInRepositories = pattern.Of(`[^a-z0-9]+`)

// mountImage mounts a file or folder from a content image.
func (s *composeService) mountImage(key, source, target string) {
	files, err := content.List(source)
	if err != nil {
		s.invalid(key, "%s %v, so it can't replace the files at %s; restore it, or mount it without :ro to fill a volume from it once", s.relative(source), err, target)
		return
	}
	image, err := files.Pack(s.mountPointsIn(target))
	if err != nil {
		s.invalid(key, "%v", err)
		return
	}
	if files.OmitsGit {
		s.remark(key, "%s is deployed without .git", s.relative(source))
	}
	s.notePrivateCopies(key, source)
	// No app, pod or job has a repository with two underscores.
	name := strings.Trim(fmt.Sprintf("%.60s", notInRepositories().ReplaceAllString(strings.ToLower(s.relative(source)), "-")), "-")
	repository := path.Join(s.Group, cmp.Or(name, "project")+"__files")[1:]
	full := images.Name{Repository: repository, Digest: image.Digest()}.String()
	s.Contents[full] = Content{image, repository, s.relative(source), s.Contents[full].Deployed || field(s.storedAt(s.Name, target), "image") == full}
	s.mount(types.ServiceVolumeConfig{Target: target, ReadOnly: true}, object{"image": full})
}

// mountPointsIn returns the other mounts of the service below a folder.
func (s *composeService) mountPointsIn(folder string) (points []content.MountPoint) {
	isFile := map[string]bool{}
	for _, target := range s.mountTargets() {
		isFile[target] = false
	}
	for i, at := range s.Volumes {
		isFile[path.Join("/", at.Target)] = s.isOfProject(s.ServiceConfig, i) && exists(at.Source) && !isFolder(at.Source)
	}
	for _, config := range s.Configs {
		isFile[path.Join("/", cmp.Or(config.Target, config.Source))] = !isFolder(s.model.Configs[config.Source].File)
	}
	for _, secret := range s.Secrets {
		isFile[path.Clean(secretTarget(secret))] = true
	}
	for _, target := range sortedKeys(isFile) {
		if rest, isInside := strings.CutPrefix(target, folder+"/"); isInside {
			points = append(points, content.MountPoint{Path: rest, IsFile: isFile[target]})
		}
	}
	return points
}

// mountConfig mounts the file of a config. Only a configuration file can have its own mode and owner.
func (s *composeService) mountConfig(key, source, target string, access object) {
	if _, err := content.List(source); err == nil && s.checkFiles(source) != nil && access["permissions"] == readableByAll && !s.options.Importing {
		if access["owner"] != nil {
			s.remark(key, "%s belongs to root, because it is large or binary; all users can read it", s.relative(source))
		}
		s.mountImage(key, source, target)
	} else {
		s.mountFile(key, source, target, access)
	}
}
