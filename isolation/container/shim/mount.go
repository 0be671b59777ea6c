package shim

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/process/plain"
)

// While the container's file systems are mounted, this process uses two roots. The root directory is the container's,
// and the working directory is the host's root. Targets are therefore resolved as in the container, so that its
// symbolic links can't lead out of it. Sources are resolved on the host.

// Types of a Mount that are not file systems of the kernel.
const (
	// Symlink replaces Target with a symbolic link to Source. Nothing is mounted.
	Symlink = "symlink"
	// Secret mounts a file in memory that belongs to the container's user. Source is its content in hexadecimal, and
	// Options its mode in octal; empty: 400.
	Secret = "secret"
	// Overlay mounts an overlay at the directory Source, like Spec.Overlay, and then binds it to Target.
	Overlay = "overlay"
	// Shared is like a bind mount, but later mounts below Target are also visible on the host below Source.
	Shared = "shared"
	// Detached moves a mount that is attached nowhere to Target. Source is its file descriptor in the host's /proc.
	Detached = "detached"
	// Mask hides Target behind an empty file or directory. A missing Target is ignored.
	Mask = "mask"
	// Writable binds the directory Target to itself, so that it stays writable with Spec.ReadOnlyRoot.
	Writable = "writable"
)

// Mount describes a mount in the container's mount namespace.
type Mount struct {
	// Source is the source argument of mount(2). For a bind mount, it is a path on the host, and symbolic links in it
	// are not followed.
	Source string
	// Target is a path in the container. Relative paths start at the sandbox, and symbolic links in them are not
	// followed. Otherwise tasks or downloads could redirect the mount. Missing directories and files are created in the
	// sandbox and in the container's own root file system.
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

// changeRoot makes Root the container's root directory. The host's root becomes the working directory.
func (s *Spec) changeRoot() error {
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
		return syscall.Chdir("/")
	}
	if err := s.mountRoot(); err != nil {
		return err
	}
	host, err := syscall.Open("/", syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(host)
	if err := syscall.Chdir(s.Root); err != nil {
		return err
	}
	// With equal arguments, the old root is mounted on top of the new one. unmountHostRoot unmounts it.
	if err := syscall.PivotRoot(".", "."); err != nil {
		return err
	}
	return syscall.Fchdir(host)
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

// unmountHostRoot unmounts the host's root.
func (s *Spec) unmountHostRoot() error {
	if s.Root == "" {
		return nil
	}
	if err := syscall.Unmount(".", syscall.MNT_DETACH); err != nil {
		return err
	}
	return syscall.Chdir("/")
}

// makeWorkingDirectory creates the working directory if the container has its own root. Images can specify a missing
// directory.
func (s *Spec) makeWorkingDirectory() error {
	if s.Root != "" {
		defer syscall.Umask(syscall.Umask(0))
		create(s.WorkingDirectory, true)
	}
	return nil
}

func (s *Spec) protectRoot() error {
	if !s.ReadOnlyRoot || s.Root == "" {
		return nil
	}
	return syscall.Mount("", "/", "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY|syscall.MS_NODEV, "")
}

func (s *Spec) mount() error {
	defer syscall.Umask(syscall.Umask(0)) // The container's user needs access to the created directories.
	var masks masks
	defer masks.close()
	for i, m := range s.Mounts {
		err := error(nil)
		switch m.Type {
		case Symlink:
			syscall.Unlink(m.Target)
			err = syscall.Symlink(m.Source, m.Target)
		case Secret:
			err = s.mountSecret(m)
		case Shared:
			err = s.attachShared(i)
		case Detached:
			err = s.attachDetached(m)
		case Mask:
			err = masks.cover(m.Target)
		case Writable:
			create(m.Target, true)
			err = syscall.Mount(m.Target, m.Target, "", syscall.MS_BIND, "")
		case "tmpfs":
			err = s.mountOne(withModeOfTarget(m))
		case Overlay:
			if err = inDirectory(m.Source, func() error { return mountOverlay(m.Options) }); err == nil {
				err = s.mountOne(Mount{Source: m.Source, Target: m.Target, Flags: m.Flags | syscall.MS_BIND})
			}
		default:
			err = s.mountOne(m)
		}
		if err != nil {
			return errors.New(m.Target + ": " + err.Error())
		}
	}
	return nil
}

// withModeOfTarget gives a tmpfs the permissions of the directory that it covers, unless its options contain a mode.
func withModeOfTarget(m Mount) Mount {
	var status syscall.Stat_t
	if m.Target == "" || m.Target[0] != '/' || m.Flags&syscall.MS_REMOUNT != 0 || syscall.Stat(m.Target, &status) != nil {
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
		source, _, err := walk("/", m.Source, nil)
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
	clone, err := syscall.Open("."+m.Source, openPath|syscall.O_CLOEXEC, 0)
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
	target, err := s.open(m.Target, status.Mode&syscall.S_IFMT == syscall.S_IFDIR)
	if err != nil {
		return err
	}
	defer syscall.Close(target)
	if err := attach(clone, target); err != nil || m.Flags&syscall.MS_RDONLY == 0 {
		return err
	}
	return makeReadOnly(clone)
}

// inDirectory calls do in another working directory.
func inDirectory(path string, do func() error) error {
	host, err := syscall.Open(".", openPath|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(host)
	directory, _, err := walk(".", path, nil)
	if err != nil {
		return errors.New(path + ": " + err.Error())
	}
	defer syscall.Close(directory)
	if err := syscall.Fchdir(directory); err != nil {
		return err
	}
	err = do()
	if back := syscall.Fchdir(host); err == nil {
		err = back
	}
	return err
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
	mode := uint32(0)
	for _, digit := range []byte(m.Options) {
		mode = mode<<3 | uint32(digit-'0')
	}
	if m.Options == "" {
		mode = 0o400
	}
	err = inDirectory(s.Directory, func() error {
		file, err := syscall.Open(name, syscall.O_CREAT|syscall.O_EXCL|syscall.O_WRONLY|syscall.O_CLOEXEC, mode&0o777)
		if err != nil {
			return err
		}
		defer syscall.Close(file)
		if err := writeAll(file, content); err != nil {
			return err
		}
		if s.SwitchUser {
			return syscall.Fchown(file, int(s.UID), int(s.GID))
		}
		return nil
	})
	if err == nil {
		err = s.mountOne(Mount{Source: s.Directory + "/" + name, Target: m.Target, Flags: syscall.MS_BIND | syscall.MS_RDONLY})
	}
	if left := syscall.Unmount("."+s.Directory, syscall.MNT_DETACH); err == nil {
		err = left
	}
	return err
}

func (s *Spec) mountOne(m Mount) error {
	source, directory := m.Source, true
	if m.Flags&syscall.MS_BIND != 0 {
		fd, mode, err := walk(".", m.Source, nil)
		if err != nil {
			return errors.New(m.Source + ": " + err.Error())
		}
		defer syscall.Close(fd)
		source, directory = descriptor(fd), mode == syscall.S_IFDIR
	}
	const readOnlyBind = syscall.MS_BIND | syscall.MS_RDONLY
	readOnly := m.Flags&readOnlyBind == readOnlyBind
	if readOnly && m.Flags&syscall.MS_REC != 0 && !hasMountSetattr() {
		m.Flags &^= syscall.MS_REC // Older kernels can only make a single mount read-only.
	}
	target, err := s.open(m.Target, directory)
	if err != nil {
		return err
	}
	if m.Type == "proc" && s.pids.proc != 0 {
		err = attach(s.pids.proc, target)
	} else {
		err = syscall.Mount(source, descriptor(target), m.Type, m.Flags, m.Options)
	}
	syscall.Close(target)
	if err != nil || !readOnly {
		return err
	}
	// The kernel ignores the read-only flag when it creates a bind mount. Open the target again, because it now refers
	// to the mount.
	if target, err = s.open(m.Target, directory); err != nil {
		return err
	}
	defer syscall.Close(target)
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

// descriptor returns a path for an open file in the host's /proc.
func descriptor(fd int) string { return "proc/self/fd/" + plain.Int(fd) }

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
	return syscall.Mount("", descriptor(target), "", kept|syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
}

const openPath = 0x200000 // O_PATH: a descriptor that only identifies the file

// open opens the target of a mount. If it is missing, open creates it.
func (s *Spec) open(target string, directory bool) (int, error) {
	if target != "" && target[0] == '/' {
		if fd, err := syscall.Open(target, openPath|syscall.O_CLOEXEC, 0); err == nil || s.Root == "" {
			return fd, err
		}
		create(target, directory)
		return syscall.Open(target, openPath|syscall.O_CLOEXEC, 0)
	}
	from := s.Sandbox
	if s.Root == "" { // The sandbox of a nested container is in a directory that tasks can modify.
		from, target = ".", s.Sandbox+"/"+target
	}
	fd, _, err := walk(from, target, func(at int, name string, last bool) {
		if directory || !last {
			syscall.Mkdirat(at, name, 0o755)
		} else if made, err := syscall.Openat(at, name, syscall.O_CREAT|syscall.O_EXCL|syscall.O_CLOEXEC, 0o644); err == nil {
			syscall.Close(made)
		}
	})
	return fd, err
}

// walk opens a path below the directory from, and returns the file type. It follows no symbolic links below from.
// Before each step, it calls prepare, which can create missing files.
func walk(from, path string, prepare func(at int, name string, last bool)) (fd int, mode uint32, err error) {
	at, err := syscall.Open(from, openPath|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err == nil && prepare == nil {
		if fd, ok := openWithoutLinks(at, path); ok {
			syscall.Close(at)
			at, path = fd, ""
		}
	}
	for err == nil && path != "" {
		var name string
		if name, path = cut(path, '/'); name == "" {
			continue
		}
		if prepare != nil {
			prepare(at, name, path == "")
		}
		next := 0
		next, err = syscall.Openat(at, name, openPath|syscall.O_NOFOLLOW|syscall.O_CLOEXEC, 0)
		syscall.Close(at)
		at = next
	}
	if err != nil {
		return 0, 0, err
	}
	var status syscall.Stat_t
	if err := syscall.Fstat(at, &status); err != nil {
		return 0, 0, err
	}
	if mode = status.Mode & syscall.S_IFMT; mode == syscall.S_IFLNK {
		syscall.Close(at)
		return 0, 0, syscall.ELOOP
	}
	return at, mode, nil
}

// openWithoutLinks does the steps of walk with one call of openat2(2), which exists since Linux 5.6.
func openWithoutLinks(at int, path string) (fd int, ok bool) {
	for path != "" && path[0] == '/' {
		path = path[1:]
	}
	name, err := syscall.BytePtrFromString(path)
	if err != nil {
		return 0, false
	}
	const openat2, noSymlinks = 437, 4 // RESOLVE_NO_SYMLINKS
	how := struct{ flags, mode, resolve uint64 }{flags: openPath | syscall.O_CLOEXEC, resolve: noSymlinks}
	opened, _, errno := syscall.Syscall6(openat2, uintptr(at), uintptr(unsafe.Pointer(name)), uintptr(unsafe.Pointer(&how)), unsafe.Sizeof(how), 0, 0)
	return int(opened), errno == 0
}

// create creates an empty file or directory and its parents if they are missing. It ignores errors, because opening the
// file reports them.
func create(path string, directory bool) {
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			syscall.Mkdir(path[:i], 0o755)
		}
	}
	if directory {
		syscall.Mkdir(path, 0o755)
		return
	}
	const flags = syscall.O_CREAT | syscall.O_NONBLOCK | syscall.O_CLOEXEC
	fd, err := syscall.Open(path, flags, 0o644)
	if err == syscall.ENOENT { // A dangling symbolic link, like /etc/resolv.conf in many images.
		syscall.Unlink(path)
		fd, err = syscall.Open(path, flags, 0o644)
	}
	if err == nil {
		syscall.Close(fd)
	}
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
