package namespaces

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// ipc is the isolator namespaces/ipc. It mounts the namespace and /dev/shm of each container in a host directory, where
// the tasks of a group find them even if their executor has no process, and where a restarted agent finds them.
type ipc struct {
	container.Defaults
	IPCOptions
	directory string
}

// IPCOptions are the agent flags for IPC namespaces.
type IPCOptions struct {
	// Alone is --disallow_sharing_agent_ipc_namespace: top-level containers can't use the namespace of the host.
	Alone bool
	// ShmSize is --default_container_shm_size in bytes; 0: the default of the kernel.
	ShmSize int64
}

const (
	namespaceFile = "ns"  // the namespace
	shmFolder     = "shm" // what the container sees as /dev/shm
)

// New creates the isolator namespaces/ipc, which stores its mounts below the agent's runtime directory.
func (o IPCOptions) New(runtimeDir string) (container.Isolator, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("creating namespaces requires root")
	}
	directory := filepath.Join(runtimeDir, "ipc")
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return nil, err
	}
	directory, err := filepath.EvalSymlinks(directory)
	return ipc{IPCOptions: o, directory: directory}, err
}

func (ipc) Name() string { return "namespaces/ipc" }

// containerDir returns the directory of a container. It contains those of the nested containers.
func (i ipc) containerDir(id *mesos.ContainerID) string {
	if id == nil {
		return i.directory
	}
	return filepath.Join(i.containerDir(id.GetParent()), "containers", id.GetValue())
}

// Shape implements container.Shaper.
func (i ipc) Shape(_ context.Context, launch *container.Launch) error {
	id, linux := launch.Order.GetContainerId(), launch.Order.GetContainer().GetLinuxInfo()
	mode := linux.GetIpcMode()
	if linux != nil && linux.ShmSize != nil && mode != mesos.LinuxInfo_PRIVATE {
		return errors.New("shm_size: only a container with ipc_mode PRIVATE has a /dev/shm of its own")
	}
	if mode == mesos.LinuxInfo_SHARE_PARENT && id.GetParent() == nil && i.Alone {
		return errors.New("ipc_mode SHARE_PARENT: this agent does not share its IPC namespace (--disallow_sharing_agent_ipc_namespace)")
	}
	if mode == mesos.LinuxInfo_PRIVATE || mode == mesos.LinuxInfo_UNKNOWN && id.GetParent() == nil {
		if err := i.create(i.containerDir(id), i.shmSize(linux)); err != nil {
			return err
		}
	}
	for ; id != nil; id = id.GetParent() {
		space := filepath.Join(i.containerDir(id), namespaceFile)
		if _, err := os.Stat(space); err == nil {
			spec, shm, ofParent := launch.Spec, filepath.Join(i.containerDir(id), shmFolder), id != launch.Order.GetContainerId()
			spec.Enter = append(spec.Enter, space)
			spec.Mounts = append(spec.Mounts, shim.Mount{Source: shm, Target: "/dev/shm", Flags: syscall.MS_BIND})
			spec.HostMounts = append(spec.HostMounts, shim.HostMount{Path: space, OfParent: ofParent}, shim.HostMount{Path: shm, OfParent: ofParent})
			return nil
		}
	}
	return nil
}

// shmSize returns the size limit of a container's /dev/shm in bytes; 0 for the default of the kernel.
func (i ipc) shmSize(linux *mesos.LinuxInfo) int64 {
	if linux.GetShmSize() > 0 {
		return int64(linux.GetShmSize()) << 20
	}
	return i.ShmSize
}

// create creates a namespace and a /dev/shm with the given size limit.
func (i ipc) create(containerDir string, size int64) error {
	shm := filepath.Join(containerDir, shmFolder)
	if err := os.MkdirAll(shm, 0o700); err != nil {
		return err
	}
	options := "mode=1777"
	if size > 0 {
		options += fmt.Sprintf(",size=%d", size)
	}
	if err := unix.Mount("shm", shm, "tmpfs", unix.MS_NOSUID|unix.MS_NOEXEC|unix.MS_NODEV, options); err != nil {
		return fmt.Errorf("mount a /dev/shm: %w", err)
	}
	space := filepath.Join(containerDir, namespaceFile)
	if err := host.WriteFile(space, nil, 0o600); err != nil {
		return err
	}
	if err := createIPC(space); err != nil {
		return fmt.Errorf("create an IPC namespace: %w", err)
	}
	return nil
}

// createIPC creates an IPC namespace and mounts it on a file.
func createIPC(file string) error {
	return host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWIPC); err != nil {
			return err
		}
		return unix.Mount("/proc/thread-self/ns/ipc", file, "", unix.MS_BIND, "")
	})
}

// Cleanup implements container.Isolator.
func (i ipc) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	containerDir := i.containerDir(id)
	var errs []error
	for _, name := range []string{namespaceFile, shmFolder, "containers", ""} {
		path := filepath.Join(containerDir, name)
		unix.Unmount(path, unix.MNT_DETACH) // It can fail if nothing is mounted, after a reboot or an incomplete launch.
		if name == shmFolder || name == "" {
			defer host.Pin(path)() // After the unmount, because the files in /dev/shm must be freed now.
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
