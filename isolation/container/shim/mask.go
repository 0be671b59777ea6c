package shim

import (
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
)

// masks hides files and directories from the container. It mounts empty, read-only files and directories over them.
type masks struct {
	// folder is a file descriptor of the empty directory, or 0. It is shared, because separate file systems would take
	// twice as long.
	folder int
}

// cover hides a file or directory. It ignores missing files, because the files in /proc depend on the configuration of
// the kernel.
func (m *masks) cover(s *Spec, path string) error {
	target, err := s.resolve(path, inroot.Nothing)
	if err == syscall.ENOENT {
		return nil
	}
	if err != nil {
		return err
	}
	defer syscall.Close(target)
	var status syscall.Stat_t
	if err := syscall.Fstat(target, &status); err != nil {
		return err
	}
	switch {
	case status.Mode&syscall.S_IFMT != syscall.S_IFDIR:
		return s.bindDevice("/dev/null", path) // the host's, which no container can replace
	case m.folder != 0:
		return syscall.Mount(inroot.Path(m.folder), inroot.Path(target), "", syscall.MS_BIND, "")
	}
	if err := syscall.Mount("tmpfs", inroot.Path(target), "tmpfs", syscall.MS_RDONLY, "size=0"); err != nil {
		return err
	}
	m.folder, err = s.resolve(path, inroot.Nothing)
	return err
}

func (m *masks) close() {
	if m.folder != 0 {
		syscall.Close(m.folder)
	}
}
