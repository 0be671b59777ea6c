package filesystem

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/internal/upload"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Options are the agent flags for container file systems.
type Options struct {
	// Images is the image store; nil if the agent doesn't support images.
	Images *image.Store
	// SandboxDirectory is --sandbox_directory: the path of the sandbox in containers with an image.
	SandboxDirectory string
	// IgnoreRuntime is --docker_ignore_runtime: the configuration of images has no effect on containers of type MESOS.
	IgnoreRuntime bool
	// OwnDockerVolumes is --docker_volume_chown: the user of a container owns the mount points of its Docker volumes.
	OwnDockerVolumes bool
	// CSIPlugins is --csi_plugin_config_dir: the directory with the configurations of CSI plugins.
	CSIPlugins string
	// AgentID returns the agent's ID for CSI plugins. Place moves their processes out of the agent's systemd service.
	AgentID func() string
	Place   func(pid int) error
}

// linux is the isolator filesystem/linux.
type linux struct {
	container.Defaults
	Options
}

// NewLinux creates the isolator filesystem/linux, which mounts volumes and images.
func NewLinux(options Options) (container.Isolator, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("mounting requires root")
	}
	return linux{Options: options}, nil
}

func (linux) Name() string { return "filesystem/linux" }

// Recover implements container.Isolator.
func (l linux) Recover(_ context.Context, running []container.Processes) error {
	if l.Images == nil {
		return nil
	}
	var ids []*mesos.ContainerID
	for _, processes := range running {
		ids = append(ids, processes.ID)
	}
	return l.Images.KeepRoots(ids)
}

// Shape implements container.Shaper.
func (l linux) Shape(ctx context.Context, launch *container.Launch) error {
	if launch.Order.GetCommand() == nil { // a pod
		return nil
	}
	ctx = image.ForContainer(ctx, launch.Order.GetLabels())
	if err := l.mountImages(ctx, launch); err != nil {
		return err
	}
	wanted := launch.Order.GetContainer().GetMesos().GetImage()
	if wanted == nil {
		return nil
	}
	if container.IsDocker(launch.Order) && wanted.GetCached() && l.Images != nil {
		l.Images.Refresh(ctx, wanted, func(line string) { container.WriteMessage(launch.Order, line) })
	}
	root, err := l.makeRoot(ctx, launch, image.MainRoot, wanted)
	if err == nil && upload.IsKept(launch.Order.GetLabels()) {
		err = l.Images.KeepUpload(launch.Order.GetContainerId(), launch.Order.GetSandbox())
	}
	if err != nil {
		return err
	}
	if err := loadProfile(ctx); err != nil {
		container.WriteMessage(launch.Order, "AppArmor's profiles for the host may restrict this image, because apparmor_parser failed: "+err.Error())
	}
	// These mounts come first, so that volumes and other isolators can replace them.
	spec := launch.Spec
	spec.Root, spec.Overlay = root.Directory, root.Overlay
	launch.ReadImageFile = func(name string) []byte { return l.Images.ReadFile(launch.Order.GetContainerId(), name) }
	sandbox := shim.Mount{Source: spec.Sandbox, Target: l.SandboxDirectory, Flags: syscall.MS_BIND}
	// A /proc mounted for a PID namespace would cover the protected one of kernelMounts, which shows the same
	// processes.
	others := slices.DeleteFunc(spec.Mounts, func(m shim.Mount) bool { return m.Type == "proc" && m.Target == "/proc" })
	spec.Mounts = slices.Concat(kernelMounts(), hostMounts(), []shim.Mount{sandbox}, others)
	spec.Sandbox, spec.WorkingDirectory = l.SandboxDirectory, l.SandboxDirectory
	launch.SetVariable("MESOS_SANDBOX", l.SandboxDirectory)
	return nil
}

// mountImages adds the mounts of image volumes.
func (l linux) mountImages(ctx context.Context, launch *container.Launch) error {
	for i, volume := range launch.Order.GetContainer().GetVolumes() {
		if volume.GetImage() == nil {
			continue
		}
		target, err := container.VolumeTarget(launch.Order, volume)
		if err != nil {
			return fmt.Errorf("volume '%s': %w", volume.GetContainerPath(), err)
		}
		root, err := l.makeRoot(ctx, launch, fmt.Sprint("volume", i), volume.GetImage())
		if err != nil {
			return fmt.Errorf("volume '%s': %w", volume.GetContainerPath(), err)
		}
		mount := shim.Mount{Source: root.Directory, Target: target, Type: shim.Overlay, Options: root.Overlay}
		if root.IsContent {
			mount.Source, mount.Type = filepath.Join(root.Directory, images.ContentPath), shim.OverlayEntry
		}
		if root.Overlay == "" {
			mount.Type, mount.Flags = "", syscall.MS_BIND
		}
		if volume.GetMode() == mesos.Volume_RO {
			mount.Flags |= syscall.MS_RDONLY
		}
		at := slices.IndexFunc(launch.Spec.Mounts, func(m shim.Mount) bool { return strings.HasPrefix(m.Target, target+"/") })
		if at < 0 || !root.IsContent { // Only a content image has mount points for the volumes below it.
			at = len(launch.Spec.Mounts)
		}
		launch.Spec.Mounts = slices.Insert(launch.Spec.Mounts, at, mount)
	}
	return nil
}

func (l linux) makeRoot(ctx context.Context, launch *container.Launch, name string, wanted *mesos.Image) (*image.Root, error) {
	if l.Images == nil {
		return nil, errors.New("the container has an image, which requires --image_providers=docker")
	}
	say := func(line string) { container.WriteMessage(launch.Order, line) }
	return l.Images.MakeRoot(ctx, launch.Order.GetContainerId(), name, wanted, say)
}

// Cleanup implements container.Isolator.
func (l linux) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	if l.Images == nil {
		return nil
	}
	return l.Images.RemoveRoots(id)
}

const private = syscall.MS_NOSUID | syscall.MS_NOEXEC

// kernelMounts returns the mounts of /proc, /sys and /dev, as in Docker containers. Files in /proc that could change
// the host are read-only. So are the cgroups, where programs read their memory limit. Files that reveal the host's
// memory, keys, timers and hardware are hidden.
var kernelMounts = sync.OnceValue(func() []shim.Mount {
	mounts := []shim.Mount{{Source: "proc", Target: "/proc", Type: "proc", Flags: private | syscall.MS_NODEV}}
	for _, path := range []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"} {
		mounts = appendBind(mounts, path, syscall.MS_RDONLY)
	}
	mounts = append(mounts, shim.Mount{Source: "sysfs", Target: "/sys", Type: "sysfs", Flags: private | syscall.MS_NODEV | syscall.MS_RDONLY})
	mounts = appendBind(mounts, "/sys/fs/cgroup", syscall.MS_RDONLY|syscall.MS_REC)
	for _, path := range hiddenPaths() {
		mounts = append(mounts, shim.Mount{Target: path, Type: shim.Mask})
	}
	mounts = append(mounts, shim.Mount{Source: "tmpfs", Target: "/dev", Type: "tmpfs", Flags: private, Options: "mode=755,size=64k"})
	for _, path := range []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"} {
		if source, err := filepath.EvalSymlinks(path); err == nil {
			mounts = append(mounts, shim.Mount{Source: source, Target: path, Type: shim.Device})
		}
	}
	return append(mounts,
		shim.Mount{Source: "devpts", Target: "/dev/pts", Type: "devpts", Flags: private, Options: "newinstance,ptmxmode=0666,gid=5,mode=620"},
		shim.Mount{Source: "tmpfs", Target: "/dev/shm", Type: "tmpfs", Flags: private | syscall.MS_NODEV, Options: "mode=1777"},
		shim.Mount{Source: "pts/ptmx", Target: "/dev/ptmx", Type: shim.Symlink},
		shim.Mount{Source: "/proc/self/fd", Target: "/dev/fd", Type: shim.Symlink},
		shim.Mount{Source: "/proc/self/fd/0", Target: "/dev/stdin", Type: shim.Symlink},
		shim.Mount{Source: "/proc/self/fd/1", Target: "/dev/stdout", Type: shim.Symlink},
		shim.Mount{Source: "/proc/self/fd/2", Target: "/dev/stderr", Type: shim.Symlink})
})

// hiddenPaths returns the paths that Mesos or Docker hides; see
// src/slave/containerizer/mesos/isolators/filesystem/linux.cpp and daemon/pkg/oci/defaults.go.
func hiddenPaths() []string {
	paths := []string{
		"/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/key-users", "/proc/keys", "/proc/latency_stats",
		"/proc/sched_debug", "/proc/scsi", "/proc/timer_list", "/proc/timer_stats", "/sys/devices/virtual/powercap", "/sys/firmware",
	}
	throttled, _ := filepath.Glob("/sys/devices/system/cpu/cpu*/thermal_throttle")
	return append(paths, throttled...)
}

// hostMounts returns the mounts of the host's files for name resolution, for containers on the host's network.
func hostMounts() []shim.Mount {
	var mounts []shim.Mount
	for _, path := range []string{"/etc/resolv.conf", "/etc/hosts", "/etc/hostname"} {
		mounts = appendBind(mounts, path, syscall.MS_RDONLY)
	}
	return mounts
}

// appendBind adds a bind mount of a host file at the same path in the container, if the file exists.
func appendBind(mounts []shim.Mount, path string, flags uintptr) []shim.Mount {
	source, err := filepath.EvalSymlinks(path)
	if err != nil {
		return mounts
	}
	return append(mounts, shim.Mount{Source: source, Target: path, Flags: syscall.MS_BIND | flags})
}
