package docker

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/internal/lowmemory"
	"github.com/troupe-project/troupe/isolation/internal/paths"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	megabyte    = 1 << 20
	minMemory   = container.MinMemory
	sharesOfCPU = 1024
	minShares   = 2
	// period is the period of CPU quotas, and minQuota the minimum quota, in microseconds.
	period   = 100_000
	minQuota = 1_000
)

// limitsOf converts resources and limits to the engine's format.
func (ct *dockerContainer) limitsOf(held []*mesos.Resource, limits map[string]float64) types.Resources {
	requested := resources.New(held...)
	cpus, limited := limits["cpus"]
	if !limited {
		cpus, limited = requested.CPUs().Float(), ct.containerizer.options.EnableCFS
	}
	var to types.Resources
	to.CPUShares = max(int64(requested.CPUs().Float()*sharesOfCPU), minShares)
	if limited && !math.IsInf(cpus, 0) {
		to.CPUPeriod, to.CPUQuota = period, max(int64(cpus*period), minQuota)
	}
	if to.Memory = ct.memoryLimit(held, limits); to.Memory > 0 {
		to.MemorySwap = 2 * to.Memory // The engine's default, which it doesn't update with the memory limit.
	}
	if request := memoryRequest(held); to.Memory > request || to.Memory == 0 {
		to.MemoryReservation = request
	}
	return to
}

func memoryRequest(held []*mesos.Resource) int64 {
	return max(int64(resources.New(held...).Mem().Float()*megabyte), minMemory)
}

// memoryLimit returns the limit in bytes, or 0 if there is none.
func (ct *dockerContainer) memoryLimit(held []*mesos.Resource, limits map[string]float64) int64 {
	limit, given := limits["mem"]
	switch {
	case !given:
		return memoryRequest(held)
	case math.IsInf(limit, 0):
		return 0
	case lowmemory.HasDockerRules(ct.order):
		return max(int64(limit*megabyte), lowmemory.MinDockerLimit)
	}
	return max(int64(limit*megabyte), minMemory)
}

// BeginUpdate changes the limits of a container. If the engine refuses a lower memory limit because the memory is in
// use, the container continues with the previous one.
func (c *Containerizer) BeginUpdate(update *local.UpdateContainer) (finish func(context.Context) error, err error) {
	ct := c.find(update.GetContainerId())
	if ct == nil {
		return nil, fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(update.GetContainerId()))
	}
	c.mu.Lock()
	ct.resources, ct.limits = update.GetResources(), update.GetLimits()
	c.mu.Unlock()
	return func(ctx context.Context) error {
		// Concurrent updates can arrive here in any order. The latest values apply.
		ct.updateLock.Lock()
		defer ct.updateLock.Unlock()
		c.mu.Lock()
		running, to := ct.running, ct.limitsOf(ct.resources, ct.limits)
		c.mu.Unlock()
		if !running {
			return nil // The container starts with the limits of its order, and gets these with the next update.
		}
		return c.call(ctx, "update a container", func(ctx context.Context, api *client.Client) error {
			_, err := api.ContainerUpdate(ctx, ct.name(), client.ContainerUpdateOptions{Resources: &to})
			return err
		})
	}, nil
}

// addGPUs assigns GPUs according to the container's resources, and mounts the files of the host's driver.
func (ct *dockerContainer) addGPUs(r *request) error {
	pool := ct.containerizer.options.GPUs
	if pool == nil {
		return nil
	}
	owned, err := pool.Take(ct.id, ct.order.GetResources())
	if err != nil || len(owned) == 0 {
		return err
	}
	for _, file := range pool.Files(owned) {
		r.host.Devices = append(r.host.Devices, types.DeviceMapping{PathOnHost: file.Host, PathInContainer: file.Container, CgroupPermissions: "rw"})
	}
	driver := gpu.Driver(ct.ctx)
	inVolume := func(file gpu.File) bool { // The engine would create the mount point there.
		return slices.ContainsFunc(ct.order.GetContainer().GetVolumes(), func(volume *mesos.Volume) bool {
			_, covered := paths.Below(volume.GetContainerPath(), file.Container)
			return covered
		})
	}
	for _, file := range slices.Concat(driver, slices.DeleteFunc(gpu.InSystemFolders(driver), inVolume)) {
		r.host.Mounts = append(r.host.Mounts, mount.Mount{Type: mount.TypeBind, Source: file.Host, Target: file.Container, ReadOnly: true})
	}
	return ct.addDriverPaths(r)
}

// addDriverPaths appends the folders of the GPU driver to the search paths of the task or its image.
func (ct *dockerContainer) addDriverPaths(r *request) error {
	var image client.ImageInspectResult
	err := ct.callWithRetry("inspect an image", func(ctx context.Context, api *client.Client) (err error) {
		image, err = api.ImageInspect(ctx, r.config.Image)
		return err
	})
	if err != nil {
		return err
	}
	variables := []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"} // the engine's default
	if image.Config != nil {
		variables = append(variables, image.Config.Env...)
	}
	for name, value := range gpu.SearchPaths(append(variables, r.config.Env...)) {
		r.config.Env = append(slices.DeleteFunc(r.config.Env, func(v string) bool { return strings.HasPrefix(v, name+"=") }), name+"="+value)
	}
	return nil
}

// restoreGPUs restores the GPU assignment of a recovered container.
func (c *Containerizer) restoreGPUs(id *mesos.ContainerID) {
	if c.options.GPUs == nil {
		return
	}
	if _, err := c.options.GPUs.Restore(id); err != nil {
		c.options.Log.Error().Err(err).Str("container", id.GetValue()).Msg("failed to restore the GPUs of a container; other containers may get the same GPUs")
	}
}

// returnGPUs releases the GPUs of a terminated container.
func (c *Containerizer) returnGPUs(id *mesos.ContainerID) {
	if c.options.GPUs == nil {
		return
	}
	if err := c.options.GPUs.Return(id); err != nil {
		c.options.Log.Error().Err(err).Str("container", id.GetValue()).Msg("failed to release the GPUs of a container")
	}
}

// Status returns the first process and the addresses of a container. It returns false for unknown containers.
func (c *Containerizer) Status(id *mesos.ContainerID) (*mesos.ContainerStatus, bool) {
	if c.session(id) != nil {
		return &mesos.ContainerStatus{ContainerId: id}, true
	}
	ct := c.find(id)
	if ct == nil || !ct.isRunning() {
		return nil, false
	}
	status := &mesos.ContainerStatus{ContainerId: id, NetworkInfos: ct.state.networks()}
	if ct.state.PID != 0 {
		status.ExecutorPid = &ct.state.PID
	}
	return status, true
}

func (s state) networks() []*mesos.NetworkInfo {
	if len(s.Addresses) == 0 {
		return nil
	}
	info := &mesos.NetworkInfo{Name: &s.Network}
	for _, address := range s.Addresses {
		info.IpAddresses = append(info.IpAddresses, &mesos.NetworkInfo_IPAddress{IpAddress: &address})
	}
	return []*mesos.NetworkInfo{info}
}
