package filesystem

import (
	"context"
	"fmt"
	"os"
	"syscall"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// devices is the isolator linux/devices.
type devices struct {
	container.Defaults
	paths []string
}

// NewDevices creates the isolator linux/devices, which adds the devices of --allowed_devices to the /dev of containers
// with an image. File permissions and cgroups/devices control the access to them.
func NewDevices(allowed []*mesos.DeviceAccess) (container.Isolator, error) {
	d := devices{}
	for _, one := range allowed {
		path := one.GetDevice().GetPath()
		if status, err := os.Stat(path); err != nil {
			return nil, fmt.Errorf("--allowed_devices: %w", err)
		} else if status.Mode()&os.ModeDevice == 0 {
			return nil, fmt.Errorf("--allowed_devices: %s is not a device", path)
		}
		d.paths = append(d.paths, path)
	}
	return d, nil
}

func (devices) Name() string { return "linux/devices" }

// Shape implements container.Shaper.
func (d devices) Shape(_ context.Context, launch *container.Launch) error {
	if launch.Spec.Root == "" {
		return nil
	}
	for _, path := range d.paths {
		launch.Spec.Mounts = append(launch.Spec.Mounts, shim.Mount{Source: path, Target: path, Flags: syscall.MS_BIND | syscall.MS_RDONLY})
	}
	return nil
}
