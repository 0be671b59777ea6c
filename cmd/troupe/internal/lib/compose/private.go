package compose

import (
	"archive/tar"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// This file handles the files of a project that not all users can read. Programs such as PostgreSQL refuse a key with another
// owner or mode. Configuration files keep neither, and volumes keep both.

// needsVolume reports whether a file or folder that services only read can't be part of their definitions. Files with a special
// owner remain copies if a service already has them as such, or if a volume would keep several instances on one host.
func (p *Project) needsVolume(source string) bool {
	if kind := p.kindOf(source); kind.isContent || kind.keepsVolume {
		return kind.keepsVolume
	}
	if p.checkFiles(source) != nil {
		return true
	}
	if !p.hasOwnedFile(source) {
		return false
	}
	keepsCopy := false
	for name, service := range p.model.Services {
		for _, at := range service.Volumes {
			if at.Source != source {
				continue
			}
			if stored, _ := p.storedMount(name, at.Target); stored != "" {
				return true
			}
			keepsCopy = keepsCopy || service.GetScale() > 1 || isGlobal(service) || p.hasConfigurationAt(name, path.Join("/", at.Target))
		}
	}
	return !keepsCopy
}

// hasOwnedFile reports whether a private file at or below a path was given to a user or group of a container: one that is
// neither root nor that of the project's folder.
func (p *Project) hasOwnedFile(source string) bool {
	project := headerOf(p.folder)
	return project != nil && slices.ContainsFunc(privateFiles(source), func(file *tar.Header) bool {
		return file.Uid != 0 && file.Uid != project.Uid || file.Mode&0o040 != 0 && file.Gid != 0 && file.Gid != project.Gid
	})
}

// notePrivateCopies names a private file that all users can read as a configuration file.
func (s *composeService) notePrivateCopies(key, source string) {
	if files := privateFiles(source); len(files) > 0 {
		s.remark(key, "all users of the container can read %s; if the program refuses that, list it in configs or secrets with mode: 0400, "+
			"and set user to that of the program", s.relative(files[0].Name))
	}
}

// privateFiles returns the files at or below a path that only their owner or group can read.
func privateFiles(root string) (files []*tar.Header) {
	if isFolder(root) { // WalkDir then follows a link.
		root += string(filepath.Separator)
	}
	filepath.WalkDir(root, func(name string, _ fs.DirEntry, _ error) error {
		if file := headerOf(name); file != nil && file.Typeflag == tar.TypeReg && file.Mode&0o004 == 0 {
			files = append(files, file)
		}
		return nil
	})
	return files
}

// headerOf returns the path, mode and owner of a file in a form that exists on all systems; nil if they can't be read.
func headerOf(name string) *tar.Header {
	info, err := os.Stat(name)
	if err != nil {
		return nil
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return nil
	}
	header.Name = name
	return header
}
