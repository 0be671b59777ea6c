package shim

import (
	"syscall"
)

// ImageProfile is the name of the AppArmor profile for the processes of images; package filesystem loads it. The kernel chooses the
// profile of an unconfined process by the path of its program, so the host's profile for /usr/sbin/mysqld would also restrict an image
// that has this path. A process that already has a profile keeps it.
const ImageProfile = "troupe-image"

// selectProfile makes the command of an image, or one that joins such a container, start with the profile for images. It writes to
// the host's /proc. The write fails if the host has no AppArmor or lacks the profile, and the command then runs without it.
func (s *Spec) selectProfile() error {
	if s.Root != "" || s.joinsProfile() {
		writeFile("/proc/thread-self/attr/apparmor/exec", "exec "+ImageProfile)
	}
	return nil
}

// joinsProfile reports whether the command enters the mount namespace of a process with the profile.
func (s *Spec) joinsProfile() bool {
	const suffix, label = "/ns/mnt", ImageProfile + " (enforce)\n"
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
