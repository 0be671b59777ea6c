package shim

import (
	"errors"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
)

// The container's file systems are mounted while this process still has the host's root directory. Package inroot resolves
// each target in the container's root, and the mount uses the resulting descriptor. The root is changed last.

// withoutLinks resolves paths of the host and of sandboxes, in which tasks and downloads can have created links.
var withoutLinks = inroot.How{Links: inroot.Refuse}

// enginePaths are the paths in an image that belong to the engine. As in Docker, a link there is removed. It could otherwise
// move /proc away from the mounts that protect it.
var enginePaths = [...]struct{ parent, name string }{
	{"/", "proc"}, {"/", "sys"}, {"/", "dev"}, {"/etc", "hosts"}, {"/etc", "hostname"}, {"/etc", "resolv.conf"},
}

// prepareRoot separates the container's mounts from the host's, and mounts Root.
func (s *Spec) prepareRoot() error {
	if err := s.cloneShared(); err != nil {
		return err
	}
	if s.Namespaces&syscall.CLONE_NEWNS != 0 {
		// Hide the container's mounts from the host, but receive later mounts of the host.
		if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_SLAVE, ""); err != nil {
			return errors.New("/: " + err.Error())
		}
	}
	if s.Root == "" {
		return nil
	}
	if err := s.mountRoot(); err != nil {
		return err
	}
	for _, path := range enginePaths {
		if err := s.removeLink(path.parent, path.name); err != nil {
			return errors.New("remove the link " + path.name + " in " + path.parent + ": " + err.Error())
		}
	}
	return nil
}

// mountRoot turns Root into a mount point, as pivot_root(2) requires.
func (s *Spec) mountRoot() error {
	if err := syscall.Chdir(s.Root); err != nil {
		return err
	}
	if s.Overlay != "" {
		return mountOverlay(s.Overlay)
	}
	if err := syscall.Mount(".", ".", "", syscall.MS_BIND|syscall.MS_REC, ""); err != nil {
		return err
	}
	return syscall.Mount("", s.Root, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_NODEV, "")
}

// removeLink removes a name in a directory of the container if it is a symbolic link.
func (s *Spec) removeLink(parent, name string) error {
	directory, err := s.resolve(parent, inroot.Nothing)
	if err != nil {
		return nil // A mount below it reports the error.
	}
	defer syscall.Close(directory)
	file, err := inroot.Open(directory, name, withoutLinks)
	if err == inroot.ErrLink {
		return syscall.Unlinkat(directory, name)
	}
	if err == nil {
		syscall.Close(file)
	}
	return nil
}

// resolve opens a path in the format of Mount.Target. It creates missing files, except among those of the host.
func (s *Spec) resolve(path string, create inroot.Kind) (int, error) {
	isAbsolute, inSandbox := path != "" && path[0] == '/', inroot.How{Links: inroot.Refuse, Create: create}
	switch {
	case isAbsolute && s.Root == "":
		return inroot.OpenIn("/", path, inroot.How{})
	case isAbsolute:
		return inroot.OpenIn(s.Root, path, inroot.How{Create: create})
	case s.Root == "": // The sandbox of a nested container is in a directory that tasks can modify.
		return inroot.OpenIn("/", s.Sandbox+"/"+path, inSandbox)
	}
	sandbox, err := inroot.OpenIn(s.Root, s.Sandbox, inroot.How{})
	if err != nil {
		return -1, err
	}
	defer syscall.Close(sandbox)
	return inroot.Open(sandbox, path, inSandbox)
}

// openTarget opens or creates the target of a mount.
func (s *Spec) openTarget(path string, create inroot.Kind) (int, error) {
	target, err := s.resolve(path, create)
	if err != nil || s.Root == "" {
		return target, err
	}
	var root syscall.Stat_t
	if syscall.Stat(s.Root, &root) == nil && isFile(target, &root) {
		syscall.Close(target)
		return -1, errors.New("the path leads to the container's root directory, which a mount can't replace")
	}
	return target, nil
}

// isFile reports whether a descriptor refers to the file with this status.
func isFile(fd int, other *syscall.Stat_t) bool {
	var status syscall.Stat_t
	return syscall.Fstat(fd, &status) == nil && status.Dev == other.Dev && status.Ino == other.Ino
}

// makeDirectories creates the working directory and the Directories if the container has its own root. Images can specify
// missing ones. enterWorkingDirectory or the program reports errors.
func (s *Spec) makeDirectories() error {
	if s.Root == "" {
		return nil
	}
	defer syscall.Umask(syscall.Umask(0))
	for _, name := range append([]string{s.WorkingDirectory}, s.Directories...) {
		if directory, err := s.resolve("/"+name, inroot.Directory); err == nil {
			syscall.Close(directory)
		}
	}
	return nil
}

// changeRoot makes Root the container's root directory, and unmounts the host's.
func (s *Spec) changeRoot() error {
	if s.Root != "" {
		if err := syscall.Chdir(s.Root); err != nil {
			return err
		}
		// With equal arguments, the old root is mounted on top of the new one, where ".." would lead into it.
		if err := syscall.PivotRoot(".", "."); err != nil {
			return err
		}
		if err := syscall.Unmount(".", syscall.MNT_DETACH); err != nil {
			return err
		}
	}
	return syscall.Chdir("/")
}

func (s *Spec) protectRoot() error {
	if !s.ReadOnlyRoot || s.Root == "" {
		return nil
	}
	return syscall.Mount("", "/", "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY|syscall.MS_NODEV, "")
}

// enterWorkingDirectory is called after changeRoot. With chdir(2), a path such as /proc/self/fd/7 would lead to a directory
// that the shim has opened on the host.
func (s *Spec) enterWorkingDirectory() error {
	directory, err := inroot.OpenIn("/", s.WorkingDirectory, inroot.How{})
	if err != nil {
		return err
	}
	defer syscall.Close(directory)
	return syscall.Fchdir(directory)
}
