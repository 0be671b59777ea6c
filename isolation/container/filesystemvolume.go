package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/moby/sys/mount"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file mounts volumes that are file systems, such as those of NFS servers. The agent creates a mount that is
// attached nowhere, and the shim moves it into the container. It is never visible on the host, so removing a sandbox
// can't delete its files, and the kernel unmounts it with the container, even if no agent is running. Unlike a mount by
// the shim, it uses the host's network and devices.

// mountTimeout limits the wait for the server of a file system.
var mountTimeout = time.Minute

// mounting contains a lock for each device that was mounted. A mount can block its thread for long, so retries wait for
// the earlier attempt. The lock also keeps two containers from filling one volume.
var mounting sync.Map

// mountFileSystems completes the mounts of type shim.Detached. The secrets of the order must be resolved, and the
// isolators must have provided the image.
func (ct *container) mountFileSystems(order *local.LaunchContainer) error {
	for _, wanted := range order.GetContainer().GetVolumes() {
		fileSystem, ok := namedvolume.FileSystemOf(wanted)
		if !ok || !ct.mounts() {
			continue
		}
		target := &ct.spec.Mounts[slices.IndexFunc(ct.spec.Mounts, func(m shim.Mount) bool { return m.Type == shim.Detached && m.Source == "" })]
		tree, err := mountInTime(ct.ctx, fileSystem, *ct.spec, target.Target)
		if err != nil {
			return fmt.Errorf("volume '%s': mount %s of type %s: %w", wanted.GetContainerPath(), fileSystem.Device, fileSystem.Type, err)
		}
		ct.fileSystems = append(ct.fileSystems, tree)
		process, err := os.Readlink("/proc/self")
		if err != nil {
			return err
		}
		target.Source = fmt.Sprintf("/proc/%s/fd/%d", process, tree.Fd())
	}
	return nil
}

// releaseFileSystems ends the agent's use of the mounts. It doesn't wait, because the last user writes back changes.
func (ct *container) releaseFileSystems() {
	for _, tree := range ct.fileSystems {
		go tree.Close()
	}
	ct.fileSystems = nil
}

// mountInTime returns the mount for a path of a container. It abandons the attempt when the container is destroyed, or
// when the server doesn't respond.
func mountInTime(ctx context.Context, fileSystem namedvolume.FileSystem, spec shim.Spec, path string) (*os.File, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(mountTimeout, func() {
		cancel(fmt.Errorf("no response within %v; check that this host reaches the server", mountTimeout))
	})
	defer timer.Stop()
	stored, _ := mounting.LoadOrStore([2]string{fileSystem.Device, fileSystem.Options}, make(chan struct{}, 1))
	lock := stored.(chan struct{})
	select {
	case lock <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	mounted := make(chan *os.File)
	go func() {
		defer func() { <-lock }()
		tree, err := mountDetached(ctx, fileSystem, spec.Directory)
		if err != nil {
			cancel(err)
			return
		}
		if !fileSystem.NoCopy && fileSystem.Subpath == "" && spec.Root != "" {
			if err := fillIfEmpty(tree, &spec, path, func() bool { return timer.Stop() && ctx.Err() == nil }); err != nil {
				cancel(fmt.Errorf("copy the files of the image (noCopy prevents this): %w", err))
				tree.Close()
				return
			}
		}
		select {
		case mounted <- tree:
		case <-ctx.Done():
			tree.Close()
		}
	}()
	select {
	case tree := <-mounted:
		return tree, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// mountDetached mounts a file system at a directory, in a namespace that ends with its thread, and returns a clone.
func mountDetached(ctx context.Context, fileSystem namedvolume.FileSystem, directory string) (tree *os.File, err error) {
	if fileSystem, err = resolveServer(ctx, fileSystem); err != nil {
		return nil, err
	}
	err = host.RunInThread(func() error {
		covered, err := os.Stat(directory)
		if err := cmp.Or(err, unix.Unshare(unix.CLONE_NEWNS)); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return err
		}
		if err := mount.Mount(fileSystem.Device, directory, fileSystem.Type, fileSystem.AllOptions()); err != nil {
			return explainMount(err)
		}
		defer unix.Unmount(directory, unix.MNT_DETACH)
		root, err := os.OpenFile(directory, unix.O_PATH, 0)
		if err != nil {
			return err
		}
		defer root.Close()
		if info, err := root.Stat(); err != nil || os.SameFile(info, covered) {
			return cmp.Or(err, errors.New("this device and these options mount nothing"))
		}
		part := int(root.Fd())
		if fileSystem.Subpath != "" { // With root_squash, the agent may lack the permission to open even ".".
			if part, err = inroot.Open(part, fileSystem.Subpath, inroot.How{Links: inroot.Beneath}); err != nil {
				return fmt.Errorf("open the subpath '%s': %w", fileSystem.Subpath, err)
			}
			defer unix.Close(part)
		}
		clone, err := unix.OpenTree(part, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH|unix.AT_RECURSIVE)
		if err == nil {
			tree = os.NewFile(uintptr(clone), fileSystem.Name)
		}
		return err
	})
	return tree, err
}

// explainMount returns the kernel's error without the options, which can contain a password.
func explainMount(err error) error {
	switch number, _ := errors.AsType[unix.Errno](err); number {
	case unix.ENODEV:
		return errors.New("the kernel of this host doesn't support the type; install its module")
	case unix.EINVAL:
		return fmt.Errorf("%w; check the device and the options, and see `dmesg` on the host", number)
	default:
		return number
	}
}

// resolveServer replaces the server's name by its address, because the kernel doesn't resolve names. As in Docker, it is
// in the option addr or, for CIFS, in the device.
func resolveServer(ctx context.Context, f namedvolume.FileSystem) (_ namedvolume.FileSystem, err error) {
	if !slices.Contains(networkTypes, f.Type) {
		return f, nil
	}
	options := strings.Split(f.Options, ",")
	for i, option := range options {
		if name, isServer := strings.CutPrefix(option, "addr="); isServer {
			name, err = addressOf(ctx, name)
			options[i] = "addr=" + name
			f.Options = strings.Join(options, ",")
			return f, err
		}
	}
	if rest, isShare := strings.CutPrefix(f.Device, "//"); isShare {
		name, share, _ := strings.Cut(rest, "/")
		name, err = addressOf(ctx, name)
		f.Device = "//" + name + "/" + share
	}
	return f, err
}

// addressOf returns an address of a host, preferably one of IPv4.
func addressOf(ctx context.Context, name string) (string, error) {
	if address, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		return address.String(), nil
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return "", err
	}
	return found[max(0, slices.IndexFunc(found, func(a netip.Addr) bool { return a.Unmap().Is4() }))].Unmap().String(), nil
}

// fillIfEmpty copies the files at a path of the image to a writable file system without files, if begin agrees.
func fillIfEmpty(tree *os.File, spec *shim.Spec, path string, begin func() bool) error {
	root, err := taskfiles.OpenRoot(taskfiles.Path(tree), ".", inroot.Refuse)
	if err != nil {
		return nil // It can be readable only for the container's user.
	}
	defer root.Close()
	directory, err := root.Open(".")
	if err != nil {
		return nil
	}
	defer directory.Close()
	var status unix.Statfs_t
	if _, err := directory.Readdirnames(1); !errors.Is(err, io.EOF) || unix.Fstatfs(int(directory.Fd()), &status) != nil || status.Flags&unix.ST_RDONLY != 0 || !begin() {
		return nil
	}
	source, err := openInImage(spec, path)
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	if err != nil {
		return err
	}
	defer source.Close()
	// A server with root_squash doesn't let root set owners. This is tested before the copy, because the next launch would use an
	// incomplete one.
	info, err := source.Stat(".")
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if err := directory.Chown(int(owner.Uid), int(owner.Gid)); !errors.Is(err, fs.ErrPermission) {
		return copyFiles(root, source)
	}
	if files, err := fs.ReadDir(source.FS(), "."); err != nil || len(files) == 0 {
		return err
	}
	return errors.New("the server doesn't let root set the owners of files, as with root_squash; put the files on it yourself")
}
