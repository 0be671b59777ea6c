package shim

import (
	"errors"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
)

// volumes keeps the mounted volumes of a container visible. The agent orders mounts by their paths, but through a link in the
// image, a mount at /var/run covers a volume at /run/app. The container would then write its data to the wrong place.
type volumes []mountedVolume

type mountedVolume struct {
	target string
	root   int // file descriptor
	status syscall.Stat_t
}

// keepVisible undoes what the latest mount has hidden, and adds it if it is a volume.
func (v *volumes) keepVisible(s *Spec, latest Mount) (err error) {
	isVolume := latest.Type == Volume || latest.Type == Shared || latest.Type == Detached || latest.Type == OverlayEntry
	if s.Root == "" || !isVolume && (latest.Type != "tmpfs" || len(*v) == 0) {
		return nil
	}
	added := mountedVolume{target: latest.Target}
	if added.root, err = s.resolve(latest.Target, inroot.Nothing); err != nil {
		return err
	}
	if !isVolume {
		defer syscall.Close(added.root)
	}
	if err := syscall.Fstat(added.root, &added.status); err != nil {
		return err
	}
	for i, earlier := range *v {
		if !s.leadsTo(earlier.target, &added.status) {
			continue
		}
		if !isVolume { // A tmpfs at the same path is omitted, but a volume replaces the earlier one.
			return syscall.Unmount(inroot.Path(added.root), syscall.MNT_DETACH)
		}
		syscall.Close(earlier.root)
		*v = append((*v)[:i], (*v)[i+1:]...)
		break
	}
	if isVolume {
		*v = append(*v, added)
	}
	for range *v { // A moved volume can hide another one.
		if moved, err := v.moveHidden(s); err != nil || !moved {
			return err
		}
	}
	return nil
}

// leadsTo reports whether a path of the container refers to the file with this status.
func (s *Spec) leadsTo(path string, status *syscall.Stat_t) bool {
	found, err := s.resolve(path, inroot.Nothing)
	if err != nil {
		return false
	}
	defer syscall.Close(found)
	return isFile(found, status)
}

// moveHidden moves each hidden volume, with all mounts in it, to the place to which its path leads now.
func (v volumes) moveHidden(s *Spec) (moved bool, err error) {
	for _, volume := range v {
		if s.leadsTo(volume.target, &volume.status) {
			continue
		}
		target, err := s.openTarget(volume.target, kindOf(&volume.status))
		if err == syscall.EROFS { // The container can't write to the wrong place either.
			continue
		}
		if err == nil {
			err = attach(volume.root, target)
			syscall.Close(target)
		}
		if err != nil {
			return false, errors.New("the mount hides the volume at " + volume.target + ": " + err.Error())
		}
		moved = true
	}
	return moved, nil
}

func (v *volumes) close() {
	for _, volume := range *v {
		syscall.Close(volume.root)
	}
}
