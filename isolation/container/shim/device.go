package shim

import (
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
)

// The container's root can change the mode and the owner of every file that it reaches on a writable mount, also through an
// open descriptor. It must therefore not reach the host's device files in this way.

// copyDevice creates a device file like the source. If that isn't possible, as in a user namespace, it binds the source.
func (s *Spec) copyDevice(m Mount) error {
	if s.makeDevice(m) {
		return nil
	}
	return s.bindDevice(m.Source, m.Target)
}

func (s *Spec) makeDevice(m Mount) (created bool) {
	parent, name, err := s.resolveParent(m.Target)
	if err != nil {
		return false
	}
	defer syscall.Close(parent)
	var source syscall.Stat_t
	var system syscall.Statfs_t
	if syscall.Stat(m.Source, &source) != nil || syscall.Fstatfs(parent, &system) != nil || system.Flags&syscall.MS_NODEV != 0 {
		return false
	}
	return syscall.Mknodat(parent, name, source.Mode, int(source.Rdev)) == nil
}

// bindDevice mounts a device file of the host read-only. Programs can still write to the device.
func (s *Spec) bindDevice(source, target string) error {
	return s.mountOne(Mount{Source: source, Target: target, Flags: syscall.MS_BIND | syscall.MS_RDONLY})
}

// reopenNull replaces the host's /dev/null in the standard streams. It is called after changeRoot.
func (s *Spec) reopenNull() error {
	if s.Root == "" && len(s.Enter) == 0 {
		return nil
	}
	for _, stream := range s.standard {
		if !isNull(stream) {
			continue
		}
		own, err := openNull()
		if err != nil {
			return err
		}
		flags := 0
		if stream > syscall.Stderr { // The command gets a copy with another number.
			flags = syscall.O_CLOEXEC
		}
		err = syscall.Dup3(own, stream, flags)
		syscall.Close(own)
		if err != nil {
			return err
		}
	}
	return nil
}

// openNull opens the container's /dev/null. If the container has removed or replaced it, the result is an empty pipe.
func openNull() (int, error) {
	if devices, err := inroot.OpenIn("/", "/dev", withoutLinks); err == nil {
		defer syscall.Close(devices)
		const flags = syscall.O_RDWR | syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_NOCTTY | syscall.O_CLOEXEC
		if fd, err := syscall.Openat(devices, "null", flags, 0); err == nil {
			if isNull(fd) && syscall.SetNonblock(fd, false) == nil {
				return fd, nil
			}
			syscall.Close(fd)
		}
	}
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		return -1, err
	}
	syscall.Close(pipe[1])
	return pipe[0], nil
}

func isNull(fd int) bool {
	const major, minor = 1, 3
	var status syscall.Stat_t
	return syscall.Fstat(fd, &status) == nil && status.Mode&syscall.S_IFMT == syscall.S_IFCHR && status.Rdev == major<<8|minor
}
