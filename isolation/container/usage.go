package container

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/lowmemory"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const megabyte = 1 << 20

// Usage measures the resource usage of a container and its nested containers. It reads /proc and can block for some
// milliseconds. The parent of nested containers may be unknown itself.
func (c *Containerizer) Usage(ctx context.Context, id *mesos.ContainerID) (*mesos.ResourceStatistics, error) {
	c.mu.Lock()
	ct := c.containers[Key(id)]
	known := ct != nil || len(c.nested(Key(id))) > 0
	isolators := c.options.Isolators
	statistics := &mesos.ResourceStatistics{Timestamp: proto.Float64(float64(time.Now().UnixMicro()) / 1e6)}
	if ct != nil {
		isolators = ct.isolators()
		if ct.inDocker {
			isolators = nil // They would measure the executor instead of the task.
		}
		Allocate(statistics, ct.resources, ct.limits)
	}
	c.mu.Unlock()
	if !known {
		return nil, fmt.Errorf("%w: %s", ErrUnknownContainer, Key(id))
	}
	for _, isolator := range isolators {
		if err := isolator.Usage(ctx, id, statistics); err != nil {
			return nil, fmt.Errorf("isolator %s: usage of %s: %w", isolator.Name(), Key(id), err)
		}
	}
	return statistics, nil
}

// hostCPUs returns the number of the host's processors.
var hostCPUs = sync.OnceValue(host.Processors)

// Allocate fills in the requested resources and the limits. As in Mesos, memory without a limit is limited to the
// request, and CPU isn't limited. An infinite limit is reported as what the host has.
func Allocate(statistics *mesos.ResourceStatistics, requests []*mesos.Resource, limits map[string]float64) {
	promised := resources.New(requests...)
	if cpus := promised.CPUs(); cpus > 0 {
		statistics.CpusSoftLimit = proto.Float64(cpus.Float())
	}
	if cpus, limited := limits["cpus"]; limited {
		if math.IsInf(cpus, 0) {
			cpus = float64(hostCPUs())
		}
		statistics.CpusLimit = proto.Float64(cpus)
	}
	if mem := promised.Mem(); mem > 0 {
		statistics.MemSoftLimitBytes = proto.Uint64(uint64(mem.Float() * megabyte))
		statistics.MemLimitBytes = statistics.MemSoftLimitBytes
	}
	if mem, limited := limits["mem"]; limited {
		statistics.MemLimitBytes = nil
		if !math.IsInf(mem, 0) {
			statistics.MemLimitBytes = proto.Uint64(uint64(mem * megabyte))
		} else if total, err := host.Memory(); err == nil {
			statistics.MemLimitBytes = &total
		}
	}
}

// MinMemory is the minimum memory of a container, as in Mesos (src/slave/constants.hpp).
const MinMemory = 32 * megabyte

// OOMScoreAdj returns the oom_score_adj of a container's processes. If the host runs out of memory, the kernel first
// kills tasks that may use more than they requested, and among them those with small requests. Executors, containers
// without a higher limit, and tasks with the rules of Docker have 0.
func OOMScoreAdj(order *local.LaunchContainer) int {
	total, err := host.Memory()
	if err != nil || lowmemory.HasDockerRules(order) || order.GetTaskId() == nil && order.GetContainerId().GetParent() == nil {
		return 0
	}
	return oomScoreAdj(resources.New(order.GetResources()...).Mem().Float(), order.GetLimits()["mem"], total)
}

// oomScoreAdj calculates the value from the request and the limit in megabytes, and the host's memory in bytes.
func oomScoreAdj(request, limit float64, total uint64) int {
	soft := max(MinMemory, uint64(request*megabyte))
	if limit*megabyte <= float64(soft) {
		return 0
	}
	return 1000 - int(min(1000, 1000*soft/total))
}

// Status returns the first process, the networks and the marks of a container. It returns false for unknown containers.
func (c *Containerizer) Status(id *mesos.ContainerID) (*mesos.ContainerStatus, bool) {
	c.mu.Lock()
	ct := c.containers[Key(id)]
	if ct == nil || ct.end != nil {
		c.mu.Unlock()
		return nil, false
	}
	status := ct.status()
	c.mu.Unlock()
	status.CgroupInfo = c.marks(id)
	return status, true
}

// marks returns the marks that the isolators report for a container.
func (c *Containerizer) marks(id *mesos.ContainerID) *mesos.CgroupInfo {
	for _, isolator := range c.options.Isolators {
		if marker, ok := isolator.(Marker); ok {
			if marks := marker.Marks(id); marks != nil {
				return marks
			}
		}
	}
	return nil
}

// NetworkOf returns the file of the network namespace of a container's first process. It is empty for the host network.
func (c *Containerizer) NetworkOf(id *mesos.ContainerID) string {
	status, _ := c.Status(id)
	if len(status.GetNetworkInfos()) == 0 || status.GetExecutorPid() == 0 {
		return ""
	}
	return fmt.Sprintf("/proc/%d/ns/net", status.GetExecutorPid())
}

// cpuTimeFile exists in the directory of a container if its shim ran other containers before.
const cpuTimeFile = "spent"

// cpuTime is the CPU time, in clock ticks, of all children that a shim had waited for when the container was started.
// The kernel includes it in the shim's statistics.
type cpuTime struct{ user, system uint64 }

func cpuTimeOf(shim int) cpuTime {
	stat, _ := process.ReadStat(shim)
	return cpuTime{stat.ChildrenUser, stat.ChildrenSystem}
}

// write stores the CPU time for the next agent.
func (s cpuTime) write(in directory) error {
	if s == (cpuTime{}) {
		return nil
	}
	return os.WriteFile(in.file(cpuTimeFile), fmt.Appendln(nil, s.user, s.system), 0o600)
}

func (d directory) cpuTimeBefore() (s cpuTime, err error) {
	content, err := os.ReadFile(d.file(cpuTimeFile))
	if errors.Is(err, os.ErrNotExist) {
		return cpuTime{}, nil
	}
	if err == nil {
		_, err = fmt.Sscan(string(content), &s.user, &s.system)
	}
	return s, err
}

// subtractFrom returns the statistics of a shim without the CPU time of previous containers.
func (s cpuTime) subtractFrom(shim process.Stat) process.Stat {
	shim.ChildrenUser -= min(s.user, shim.ChildrenUser)
	shim.ChildrenSystem -= min(s.system, shim.ChildrenSystem)
	return shim
}
