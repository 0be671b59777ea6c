package world

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Disk is a small disk in memory.
type Disk struct{ Dir string }

// MountDisk mounts a disk of the given size at dir.
func MountDisk(dir string, megabytes int) (Disk, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Disk{}, err
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm,mode=755", megabytes)); err != nil {
		return Disk{}, fmt.Errorf("mount a disk at %s: %w", dir, err)
	}
	return Disk{dir}, nil
}

func (d Disk) filling() string { return filepath.Join(d.Dir, "filling") }

// Fill uses all free space. It returns an error if the disk is already filled.
func (d Disk) Fill() error {
	file, err := os.OpenFile(d.filling(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("fill the disk: %w", err)
	}
	defer file.Close()
	for size := 1 << 20; size > 0; {
		if _, err := file.Write(make([]byte, size)); err != nil {
			if !errors.Is(err, syscall.ENOSPC) {
				return fmt.Errorf("fill the disk: %w", err)
			}
			size /= 2
		}
	}
	return nil
}

// Free releases the space that Fill used.
func (d Disk) Free() error { return os.Remove(d.filling()) }

// Unmount removes the disk as soon as it is not in use.
func (d Disk) Unmount() error { return syscall.Unmount(d.Dir, syscall.MNT_DETACH) }
