package shim

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// Types of a Mount that are not file systems of the kernel.
const (
	// Symlink replaces Target with a symbolic link to Source. Nothing is mounted.
	Symlink = "symlink"
	// Secret mounts a file in memory. Source is its content in hexadecimal, and Options is MODE or MODE:UID:GID. The mode is octal;
	// empty: 400. By default, the file belongs to the container's user.
	Secret = "secret"
	// Overlay mounts an overlay at the directory Source, like Spec.Overlay, and then binds it to Target.
	Overlay = "overlay"
	// OverlayEntry is like Overlay, but Source is a file or directory in the root of the overlay. It stays visible like a Volume.
	OverlayEntry = "overlay-entry"
	// Shared is like a bind mount, but later mounts below Target are also visible on the host below Source.
	Shared = "shared"
	// Detached moves a mount that is attached nowhere to Target. Source is its file descriptor in the host's /proc.
	Detached = "detached"
	// Mask hides Target behind an empty file or directory. A missing Target is ignored.
	Mask = "mask"
	// Device gives the container its own copy of the device file Source.
	Device = "device"
	// Writable binds the directory Target to itself, so that it stays writable with Spec.ReadOnlyRoot.
	Writable = "writable"
	// Volume is a bind mount that a tmpfs, or a later volume at a parent directory, doesn't hide.
	Volume = "volume"
)

// Mount describes a mount in the container's mount namespace.
type Mount struct {
	// Source is the source argument of mount(2). For a bind mount, it is a path on the host, and symbolic links in it
	// are not followed.
	Source string
	// Target is a path in the container. Absolute paths are resolved as the container would. Relative paths start at the
	// sandbox, and symbolic links in them are not followed. Otherwise tasks or downloads could redirect the mount. Missing
	// directories and files are created in the sandbox and in the container's own root file system.
	Target        string
	Type, Options string
	Flags         uintptr
}

// unmountFromHost removes the HostMounts. It ignores errors, because the next agent can have removed some of them.
func (s *Spec) unmountFromHost(agentLost bool) {
	const noFollow = 8 // UMOUNT_NOFOLLOW
	for _, m := range s.HostMounts {
		if agentLost || !m.OfParent {
			syscall.Unmount(m.Path, syscall.MNT_DETACH|noFollow)
		}
	}
}

func (s *Spec) mount() error {
	defer syscall.Umask(syscall.Umask(0)) // The container's user needs access to the created directories.
	var masks masks
	defer masks.close()
	var volumes volumes
	defer volumes.close()
	for i, m := range s.Mounts {
		err := error(nil)
		switch m.Type {
		case Symlink:
			err = s.makeLink(m)
		case Secret:
			err = s.mountSecret(m)
		case Shared:
			err = s.attachShared(i)
		case Detached:
			err = s.attachDetached(m)
		case Mask:
			err = masks.cover(s, m.Target)
		case Device:
			err = s.copyDevice(m)
		case Writable:
			err = s.bindToItself(m.Target)
		case "tmpfs":
			err = s.mountOne(s.withModeOfTarget(m))
		case Overlay:
			err = s.bindFromOverlay(m.Source, m)
		case OverlayEntry:
			err = s.bindFromOverlay(m.Source[:startOfName(m.Source)-1], m)
		default:
			err = s.mountOne(m)
		}
		if err == nil {
			err = volumes.keepVisible(s, m)
		}
		if err != nil {
			return errors.New(m.Target + ": " + err.Error())
		}
	}
	return nil
}

// bindFromOverlay mounts an overlay at a directory, and then binds the source of a mount.
func (s *Spec) bindFromOverlay(directory string, m Mount) error {
	if err := inDirectory(directory, func() error { return mountOverlay(m.Options) }); err != nil {
		return err
	}
	return s.mountOne(Mount{Source: m.Source, Target: m.Target, Flags: m.Flags | syscall.MS_BIND})
}

// startOfName returns the index of the last element of a path.
func startOfName(path string) int {
	start := len(path)
	for start > 0 && path[start-1] != '/' {
		start--
	}
	return start
}

// resolveParent opens the directory that contains a target, and returns the target's name in it.
func (s *Spec) resolveParent(target string) (parent int, name string, err error) {
	start := startOfName(target)
	parent, err = s.resolve(target[:start], inroot.Nothing)
	return parent, target[start:], err
}

func (s *Spec) makeLink(m Mount) error {
	parent, name, err := s.resolveParent(m.Target)
	if err != nil {
		return err
	}
	defer syscall.Close(parent)
	link := inroot.Path(parent) + "/" + name // Neither call follows the last name.
	syscall.Unlink(link)
	return syscall.Symlink(m.Source, link)
}

func (s *Spec) bindToItself(path string) error {
	target, err := s.openTarget(path, inroot.Directory)
	if err != nil {
		return err
	}
	defer syscall.Close(target)
	return syscall.Mount(inroot.Path(target), inroot.Path(target), "", syscall.MS_BIND, "")
}

// withModeOfTarget gives a tmpfs the permissions of the directory that it covers, unless its options contain a mode.
func (s *Spec) withModeOfTarget(m Mount) Mount {
	if m.Target == "" || m.Target[0] != '/' || m.Flags&syscall.MS_REMOUNT != 0 {
		return m
	}
	target, err := s.resolve(m.Target, inroot.Nothing)
	if err != nil {
		return m
	}
	defer syscall.Close(target)
	var status syscall.Stat_t
	if syscall.Fstat(target, &status) != nil {
		return m
	}
	mode := []byte("mode=")
	for shift := 9; shift >= 0; shift -= 3 {
		mode = append(mode, '0'+byte(status.Mode>>shift&7))
	}
	if m.Options != "" {
		mode = append(mode, ',')
	}
	m.Options = string(mode) + m.Options // The last mode counts.
	return m
}

// cloneShared clones the sources of the mounts of type Shared, before the container's mounts are hidden from the host.
// The clones still propagate mounts to it.
func (s *Spec) cloneShared() error {
	for i, m := range s.Mounts {
		if m.Type != Shared {
			continue
		}
		source, err := inroot.OpenIn("/", m.Source, withoutLinks)
		if err != nil {
			return errors.New(m.Source + ": " + err.Error())
		}
		const openTree, cloneAll = 428, 0x1 | syscall.O_CLOEXEC | 0x1000 | 0x8000 // OPEN_TREE_CLONE, AT_EMPTY_PATH, AT_RECURSIVE
		empty := [1]byte{}
		clone, _, errno := syscall.Syscall(openTree, uintptr(source), uintptr(unsafe.Pointer(&empty)), cloneAll)
		syscall.Close(source)
		if errno != 0 {
			return errors.New(m.Source + ": clone the mount: " + errno.Error())
		}
		s.clones = append(s.clones, sharedClone{i, int(clone)})
	}
	return nil
}

// sharedClone is the clone of a mount's source.
type sharedClone struct{ mount, fd int }

func (s *Spec) attachShared(mount int) error {
	for _, clone := range s.clones {
		if clone.mount == mount {
			return s.attachClone(clone.fd, s.Mounts[mount])
		}
	}
	return syscall.EINVAL
}

func (s *Spec) attachDetached(m Mount) error {
	const openPath = 0x200000 // O_PATH
	clone, err := syscall.Open(m.Source, openPath|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return s.attachClone(clone, m)
}

// attachClone moves the result of open_tree(2) to the target of a mount, and closes it.
func (s *Spec) attachClone(clone int, m Mount) error {
	defer syscall.Close(clone)
	var status syscall.Stat_t
	if err := syscall.Fstat(clone, &status); err != nil {
		return err
	}
	target, err := s.openTarget(m.Target, kindOf(&status))
	if err != nil {
		return err
	}
	defer syscall.Close(target)
	if err := attach(clone, target); err != nil || m.Flags&syscall.MS_RDONLY == 0 {
		return err
	}
	return makeReadOnly(clone)
}

// kindOf returns the kind of target that the source of a mount needs.
func kindOf(source *syscall.Stat_t) inroot.Kind {
	if source.Mode&syscall.S_IFMT == syscall.S_IFDIR {
		return inroot.Directory
	}
	return inroot.File
}

// inDirectory changes the working directory to a path of the host, and calls do.
func inDirectory(path string, do func() error) error {
	directory, err := inroot.OpenIn("/", path, withoutLinks)
	if err != nil {
		return errors.New(path + ": " + err.Error())
	}
	defer syscall.Close(directory)
	if err := syscall.Fchdir(directory); err != nil {
		return err
	}
	return do()
}

// mountOverlay mounts an overlay at the working directory. Device files of images have no effect in it.
func mountOverlay(options string) error {
	if err := syscall.Mount("overlay", ".", "overlay", syscall.MS_NODEV, options); err != nil {
		return errors.New("overlay: " + err.Error())
	}
	return nil
}

// mountSecret creates the file in a ramfs, which is never swapped to disk. The ramfs is temporarily mounted over the
// container's runtime directory, which this process doesn't need.
func (s *Spec) mountSecret(m Mount) error {
	content, err := decodeHex(m.Source)
	if err != nil {
		return err
	}
	if err := inDirectory(s.Directory, func() error { return syscall.Mount("ramfs", ".", "ramfs", 0, "mode=700") }); err != nil {
		return err
	}
	const name = "secret"
	permissions, owner := cut(m.Options, ':')
	mode, _ := plain.ParseUint(permissions, 8)
	if m.Options == "" {
		mode = 0o400
	}
	err = inDirectory(s.Directory, func() error {
		file, err := syscall.Open(name, syscall.O_CREAT|syscall.O_EXCL|syscall.O_WRONLY|syscall.O_CLOEXEC, uint32(mode)&0o777)
		if err != nil {
			return err
		}
		defer syscall.Close(file)
		if err := writeAll(file, content); err != nil {
			return err
		}
		if owner != "" {
			return chownFile(file, owner)
		}
		if s.SwitchUser {
			return syscall.Fchown(file, int(s.UID), int(s.GID))
		}
		return nil
	})
	if err == nil {
		err = s.mountOne(Mount{Source: s.Directory + "/" + name, Target: m.Target, Flags: syscall.MS_BIND | syscall.MS_RDONLY})
	}
	if left := syscall.Unmount(s.Directory, syscall.MNT_DETACH); err == nil {
		err = left
	}
	return err
}

// chownFile gives a file to UID:GID.
func chownFile(file int, owner string) error {
	user, group := cut(owner, ':')
	uid, err := plain.ParseUint(user, 10)
	if err != nil {
		return err
	}
	gid, err := plain.ParseUint(group, 10)
	if err != nil {
		return err
	}
	return syscall.Fchown(file, int(uid), int(gid))
}

func (s *Spec) mountOne(m Mount) error {
	source, kind := m.Source, inroot.Directory
	var status syscall.Stat_t
	if m.Flags&syscall.MS_BIND != 0 {
		fd, err := inroot.OpenIn("/", m.Source, withoutLinks)
		if err != nil {
			return errors.New(m.Source + ": " + err.Error())
		}
		defer syscall.Close(fd)
		if err := syscall.Fstat(fd, &status); err != nil {
			return err
		}
		source, kind = inroot.Path(fd), kindOf(&status)
	}
	const readOnlyBind = syscall.MS_BIND | syscall.MS_RDONLY
	readOnly := m.Flags&readOnlyBind == readOnlyBind
	if readOnly && m.Flags&syscall.MS_REC != 0 && !hasMountSetattr() {
		m.Flags &^= syscall.MS_REC // Older kernels can only make a single mount read-only.
	}
	target, err := s.openTarget(m.Target, kind)
	if err != nil {
		return err
	}
	if m.Type == "proc" && s.pids.proc != 0 {
		err = attach(s.pids.proc, target)
	} else {
		err = syscall.Mount(source, inroot.Path(target), m.Type, m.Flags, m.Options)
	}
	syscall.Close(target)
	if err != nil || !readOnly {
		return err
	}
	// The kernel ignores the read-only flag when it creates a bind mount. Open the target again, because it now refers
	// to the mount.
	if target, err = s.resolve(m.Target, inroot.Nothing); err != nil {
		return err
	}
	defer syscall.Close(target)
	if !isFile(target, &status) { // The mount would stay writable.
		return errors.New("the path has changed during the mount")
	}
	if err := makeReadOnly(target); err != nil {
		return errors.New("read-only: " + err.Error())
	}
	return nil
}

// attach mounts a file system that was created with fsmount.
func attach(made, target int) error {
	const bothAreDescriptors = 0x4 | 0x40 // MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH
	empty := [1]byte{}
	_, _, errno := syscall.Syscall6(moveMount, uintptr(made), uintptr(unsafe.Pointer(&empty)), uintptr(target),
		uintptr(unsafe.Pointer(&empty)), bothAreDescriptors, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// mountAttributes is the kernel's struct mount_attr.
type mountAttributes struct{ set, clear, propagation, userns uint64 }

// mountSetattr changes the attributes of a mount and all mounts below it.
func mountSetattr(target int, attributes *mountAttributes) syscall.Errno {
	const number, atEmptyPath, atRecursive = 442, 0x1000, 0x8000
	empty := [1]byte{}
	_, _, errno := syscall.Syscall6(number, uintptr(target), uintptr(unsafe.Pointer(&empty)), atEmptyPath|atRecursive,
		uintptr(unsafe.Pointer(attributes)), unsafe.Sizeof(*attributes), 0)
	return errno
}

// hasMountSetattr reports whether the kernel supports mount_setattr(2), which exists since Linux 5.12.
func hasMountSetattr() bool { return mountSetattr(-1, &mountAttributes{}) != syscall.ENOSYS }

func makeReadOnly(target int) error {
	const readOnly = 1 // MOUNT_ATTR_RDONLY
	errno := mountSetattr(target, &mountAttributes{set: readOnly})
	if errno == 0 {
		return nil
	}
	if errno != syscall.ENOSYS {
		return errno
	}
	var status syscall.Statfs_t
	if err := syscall.Fstatfs(target, &status); err != nil {
		return err
	}
	kept := uintptr(status.Flags) & (syscall.MS_NOSUID | syscall.MS_NODEV | syscall.MS_NOEXEC)
	return syscall.Mount("", inroot.Path(target), "", kept|syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
}

// cut splits text at the first occurrence of a byte.
func cut(text string, at byte) (first, rest string) {
	if i := plain.Index(text, at); i >= 0 {
		return text[:i], text[i+1:]
	}
	return text, ""
}

// decodeHex decodes hexadecimal text.
func decodeHex(text string) ([]byte, error) {
	content := make([]byte, len(text)/2)
	for i := range content {
		n, err := plain.ParseUint(text[2*i:2*i+2], 16)
		if err != nil {
			return nil, err
		}
		content[i] = byte(n)
	}
	return content, nil
}
