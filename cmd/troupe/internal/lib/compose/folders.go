package compose

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// This file compares the folders of a project with their existing volumes, so that no service silently gets other files.

// folderUse describes how the services mount a file or folder that has a volume.
type folderUse struct {
	root    string
	written bool
	parts   []string // paths in it that have their own mounts
	// switching is an app that has the files as configuration files in the cluster; empty if there is none.
	switching string
	apps      []string // that mount it
}

// useFolder records that the service mounts a file or folder, or a part of it, from a volume.
func (s *composeService) useFolder(volume, root string, at types.ServiceVolumeConfig) {
	use := s.folderUses[volume]
	use.root, use.written = root, use.written || !at.ReadOnly || slices.Contains(s.inactiveFolders(), root)
	if stored, _ := s.storedMount(s.Name, at.Target); stored == "" && s.hasConfigurationAt(s.Name, at.Target) {
		use.switching = s.idOf(s.Name)
	}
	if at.Source != root {
		use.parts = append(use.parts, at.Source)
	}
	use.apps = append(use.apps, s.idOf(s.Name))
	s.folderUses[volume] = use
}

// hasConfigurationAt reports whether a service's app in the cluster has content at a path or below it.
func (p *Project) hasConfigurationAt(service, target string) bool {
	return slices.ContainsFunc(listAt(p.stored(service), "container", "volumes"), func(mount any) bool {
		return hasContent(mount) && strings.HasPrefix(fmt.Sprint(field(mount, "containerPath"))+"/", target+"/")
	})
}

// warnOfCopy warns if a mount gets a copy of local files, although they are also in a volume to which services write or have
// written. The project's own folder doesn't count, because it contains all configuration files.
func (s *composeService) warnOfCopy(at types.ServiceVolumeConfig, source volumeSource) {
	if s.hasConfigurationAt(s.Name, at.Target) && s.writtenAround(s.Name, at.Source) == "" || s.isNamedAsContent(at.Source) {
		return
	}
	for folder := at.Source; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		if _, hasProject := below(folder, s.folder); hasProject {
			return
		}
		name := s.volumeNames[volumeSource{path: folder}]
		if folder == source.path || name != "" && !s.hasWriter(folder) {
			continue
		}
		if name = cmp.Or(name, s.existingVolume(folder)); name != "" {
			s.warnOnce(fmt.Sprintf("service %s gets a separate copy of %s, without what services write to the volume %s; if it needs that data, mount %s without :ro",
				s.Name, s.relative(at.Source), appid.Under(s.Group, name), s.relative(folder)))
			return
		}
	}
}

// hasWriter reports whether a service of any profile can write to a folder, or to a part of it.
func (p *Project) hasWriter(folder string) bool {
	for _, service := range p.model.AllServices() {
		for _, volume := range service.Volumes {
			if _, isInside := below(folder, volume.Source); isInside && !volume.ReadOnly {
				return true
			}
		}
	}
	return false
}

// checkFolder warns if an existing volume lacks changes of its folder. It returns an error if a service would lose files
// by moving to such a volume.
func (p *Project) checkFolder(volume Volume) error {
	use := p.folderUses[volume.ID]
	filled, err := time.Parse(time.RFC3339, volume.CreatedAt)
	if err != nil {
		return nil
	}
	folder, hasFiles := p.relative(use.root), p.folders[volume.ID] != ""
	edited, isChanged := changedSince(use.root, filled)
	isOutdated := isChanged || hasFiles && !volume.Restored
	refill := fmt.Sprintf("%s | troupe volume restore %s -", packCommand(use.root), volume.ID)
	if !hasFiles {
		refill = "troupe volume restore " + volume.ID + " --empty"
	}
	if len(volume.Apps) > 0 && use.switching == "" || len(volume.Apps) > 1 || len(volume.Apps) == 1 && volume.Apps[0] != use.switching {
		refill = fmt.Sprintf("troupe app stop --group %s && %s", p.Group, refill)
		if steps := p.stepsReading(use); len(steps) > 0 { // `app start` would start the new files without them.
			refill += "; then apply the file with --instances=file, which runs " + steps[0].ID + " and starts the services"
		} else {
			refill += " && troupe app start --group " + p.Group
		}
	}
	switch {
	case use.switching != "" && (isOutdated || !hasFiles && volume.Restored):
		return Refusal{fmt.Errorf("%s can't have %s as configuration files any more, and would get the older files in the volume %s instead; "+
			"first replace them, which keeps a copy: %s", use.switching, folder, volume.ID, refill)}
	case hasFiles && p.checkFiles(use.root) == nil && use.written && !slices.ContainsFunc(edited, func(path string) bool { return slices.Contains(use.parts, path) }):
		for _, path := range edited {
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s was edited after the volume %s was filled from it, so the change is not deployed; "+
				"if the service only reads %s, add :ro to its mount", p.relative(path), volume.ID, folder))
		}
	case use.written && hasFiles && !volume.Restored && len(use.parts) == 0:
		p.Warnings = append(p.Warnings, fmt.Sprintf("the volume %s was created without the files that %s has now, so the services don't get them; "+
			"only if they should replace its present data, of which a copy is kept: %s", volume.ID, folder, refill))
	case use.written:
		for _, path := range edited {
			if slices.Contains(use.parts, path) {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s was added or edited after the volume %s was created, so the change is not deployed; "+
					"to deploy this file, move it out of %s", p.relative(path), volume.ID, folder))
			}
		}
		if texts := p.editedTexts(use, edited); texts != "" {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the volume %s lacks the edits of %s, because it is filled only once; "+
				"if the services only read %s, add :ro to its mounts", volume.ID, texts, folder))
		}
	case isOutdated && p.kinds[use.root].keepsVolume:
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s has changed since the volume %s was created, so the services have other files%s",
			folder, volume.ID, p.explainVolume(use.root)))
	case isOutdated && (hasFiles || volume.Restored):
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s has changed since the volume %s was created, so the services have other files; "+
			"to deploy it, which keeps a copy of the volume: %s", folder, volume.ID, refill))
	}
	return nil
}

// editedTexts names the first small text files among the edited files of a folder. It leaves out those with their own
// mounts, the Compose files, and hidden ones such as .git and .env.
func (p *Project) editedTexts(use folderUse, edited []string) string {
	const limit = 3
	var names []string
	for _, path := range edited {
		rest, _ := below(use.root, path)
		isDocument := slices.ContainsFunc(p.documents, func(doc document.Source) bool { return document.Contains(doc.Path, path) })
		if isDocument || strings.Contains("/"+rest, "/.") || slices.Contains(use.parts, path) || p.checkFiles(path) != nil {
			continue
		}
		if len(names) == limit {
			return strings.Join(names, ", ") + " and other files"
		}
		names = append(names, p.relative(path))
	}
	return strings.Join(names, ", ")
}

// stepsReading returns the release steps that mount a folder to which no service writes.
func (p *Project) stepsReading(use folderUse) []App {
	return slices.DeleteFunc(slices.Clone(p.Apps), func(one App) bool {
		return use.written || !isReleaseStep(one.Fields) || !slices.Contains(use.apps, one.ID)
	})
}

// labelSteps makes new files in the volume of a folder a change of the release steps that read it, so that they run.
func (p *Project) labelSteps(volumes []Volume) {
	generations := map[string][]string{}
	for _, volume := range volumes {
		for _, step := range p.stepsReading(p.folderUses[volume.ID]) {
			if labels, _ := step.Fields["labels"].(object); labels != nil && volume.Generation > 1 {
				generations[step.ID] = append(generations[step.ID], fmt.Sprint(volume.Name, "@", volume.Generation))
				labels[marathon.RefilledLabel] = strings.Join(distinct(generations[step.ID]), ",")
			}
		}
	}
}

// changedSince returns the files below a path that were modified after a time. isChanged is also true if files were added,
// renamed or removed.
func changedSince(root string, since time.Time) (files []string, isChanged bool) {
	if isFolder(root) { // WalkDir then follows a link.
		root += string(filepath.Separator)
	}
	filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(since) && time.Until(info.ModTime()) <= 0 { // A wrong date would count permanently.
			if isChanged = true; !info.IsDir() {
				files = append(files, path)
			}
		}
		return nil
	})
	return files, isChanged
}

// packCommand returns the command that writes a folder, or one file, as the archive for a volume.
func packCommand(path string) string {
	directory, member := path, "."
	if exists(path) && !isFolder(path) {
		directory, member = filepath.Dir(path), "./"+filepath.Base(path)
	}
	return "tar -cf - -C " + text.Quote(directory) + " " + text.Quote(member)
}

// emptyFolders returns the folders below a folder that have no entries, relative to it.
func emptyFolders(root string) (empty []string) {
	files := os.DirFS(root)
	fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && name != "." {
			if entries, _ := fs.ReadDir(files, name); len(entries) == 0 {
				empty = append(empty, name)
			}
		}
		return nil
	})
	return empty
}
