package gpu

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// isolator is the isolator gpu/nvidia.
type isolator struct {
	container.Defaults
	pool *Pool
	// grants passes the device rules of containers to cgroups/devices.
	grants *cgroups.Grants
}

// New creates the isolator gpu/nvidia. It requires cgroups/devices, which denies containers access to other GPUs.
func New(pool *Pool, grants *cgroups.Grants) container.Isolator {
	return &isolator{pool: pool, grants: grants}
}

func (i *isolator) Name() string { return "gpu/nvidia" }

// Prepare implements container.Isolator.
func (i *isolator) Prepare(ctx context.Context, order *local.LaunchContainer) error {
	return i.Update(ctx, order.GetContainerId(), order.GetResources(), nil)
}

// Update implements container.Isolator.
func (i *isolator) Update(_ context.Context, id *mesos.ContainerID, held []*mesos.Resource, _ map[string]float64) error {
	if id.GetParent() != nil {
		return nil
	}
	assigned, err := i.pool.Take(id, held)
	if err != nil {
		return err
	}
	return i.grant(id, assigned)
}

// grant gives a container access to its GPUs.
func (i *isolator) grant(id *mesos.ContainerID, assigned []Device) error {
	var rules []cgroups.DeviceRule
	for _, file := range i.pool.Files(assigned) {
		rule, err := cgroups.DeviceAt(file.Host, "rw")
		if err != nil {
			return err
		}
		rules = append(rules, rule)
	}
	return i.grants.Set(id, rules)
}

// Restore implements container.Restorer.
func (i *isolator) Restore(order *local.LaunchContainer) error {
	if order.GetContainerId().GetParent() != nil {
		return nil
	}
	assigned, err := i.pool.Restore(order.GetContainerId())
	if err != nil {
		return err
	}
	return i.grant(order.GetContainerId(), assigned)
}

// Cleanup implements container.Isolator.
func (i *isolator) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	if id.GetParent() != nil {
		return nil
	}
	i.grants.Remove(id)
	return i.pool.Return(id)
}

// Options are the agent flags for GPUs.
type Options struct {
	// Devices are the numbers of the GPUs that containers may use, as shown by nvidia-smi; nil for all.
	Devices []int
	// Root is the folder that contains the host's /dev, /etc and /proc; empty for /.
	Root string
	// Program is the path of troupe-gpus; empty for the result of nvml.Find.
	Program string
	// Host lists the GPUs of the host, as returned by Find.
	Host []Device
	// Failure is the error of Find. The GPUs of the host are then unknown.
	Failure error
}

// ParseDevices parses --nvidia_gpu_devices, a comma-separated list of numbers.
func ParseDevices(text string) ([]int, error) {
	var devices []int
	for number := range strings.SplitSeq(text, ",") {
		if text == "" {
			break
		}
		device, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
		if err != nil || slices.Contains(devices, int(device)) {
			return nil, errors.New("expected a list of different GPU numbers, such as 0,1, as shown by nvidia-smi")
		}
		devices = append(devices, int(device))
	}
	return devices, nil
}

// selected returns the GPUs that containers may use.
func (o Options) selected() ([]Device, error) {
	if o.Devices == nil || o.Failure != nil {
		return o.Host, nil
	}
	var selected []Device
	for _, number := range o.Devices {
		if number >= len(o.Host) {
			return nil, fmt.Errorf("--nvidia_gpu_devices: there is no GPU %d; this host has %d", number, len(o.Host))
		}
		selected = append(selected, o.Host[number])
	}
	return selected, nil
}

// Count returns the number of GPUs that an agent offers. asked is the number in --resources, or nil without one.
func (o Options) Count(asked *float64) (int, error) {
	found, err := o.selected()
	if err != nil || asked == nil {
		return len(found), err
	}
	if *asked != float64(int(*asked)) || *asked < 0 || int(*asked) > len(found) && o.Failure == nil {
		return 0, fmt.Errorf("--resources: gpus is %v, and containers may have %d (--nvidia_gpu_devices selects GPUs of the host)", *asked, len(found))
	}
	return int(*asked), nil
}
