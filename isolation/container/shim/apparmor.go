package shim

import (
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/apparmor"
)

// selectProfile makes the command of an image, or one that joins such a container, start with the profile for images. It writes to
// the host's /proc. The write fails if the host has no AppArmor or lacks the profile, and the command then runs without it.
func (s *Spec) selectProfile() error {
	if s.Root != "" || s.joinsProfile() {
		writeFile("/proc/thread-self/attr/apparmor/exec", "exec "+apparmor.Profile)
	}
	return nil
}

// joinsProfile reports whether the command enters the mount namespace of a process with the profile.
func (s *Spec) joinsProfile() bool {
	const suffix, label = "/ns/mnt", apparmor.Profile + " (enforce)\n"
	for _, namespace := range s.Enter {
		if end := len(namespace) - len(suffix); end > 0 && namespace[end:] == suffix {
			fd, err := syscall.Open(namespace[:end]+"/attr/apparmor/current", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
			if err != nil {
				return false
			}
			defer syscall.Close(fd)
			return view(readAll(fd)) == label
		}
	}
	return false
}
