package image

import (
	"os"
	"path/filepath"
)

// The lowest layer of each main root contains the directories and files on which all containers have mounts. Creating and
// removing them for each container would take about 2 ms of CPU time. Files of the image take precedence.

// mountPointsLayer returns the path of the layer in the store. It depends on the content, because a layer must not change
// while containers of a previous agent use it.
func (s *Store) mountPointsLayer() string {
	return filepath.Join(mountPointsFolder, hash(s.options.Sandbox)[:8])
}

// makeMountPoints creates the layer unless it exists.
func (s *Store) makeMountPoints() error {
	if _, err := os.Stat(s.path(s.mountPointsLayer())); err == nil {
		return nil
	}
	staged := s.path(stagingFolder, mountPointsFolder)
	for _, folder := range []string{"/dev", "/etc", "/proc", "/sys", filepath.Join("/", s.options.Sandbox)} {
		err := os.MkdirAll(staged+folder, 0o755)
		for ; err == nil && folder != "/"; folder = filepath.Dir(folder) {
			err = os.Chmod(staged+folder, 0o755) // regardless of the umask
		}
		if err != nil {
			return err
		}
	}
	for _, file := range []string{"/etc/hostname", "/etc/hosts", "/etc/resolv.conf"} {
		if err := os.WriteFile(staged+file, nil, 0o644); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(s.path(mountPointsFolder), 0o700); err != nil {
		return err
	}
	return os.Rename(staged, s.path(s.mountPointsLayer()))
}
