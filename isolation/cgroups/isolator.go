package cgroups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/lowmemory"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Options contains the settings of all cgroup isolators, mostly the flags --cgroups_….
type Options struct {
	// Hierarchy is the directory where cgroups are mounted. Root is the agent's root group in each hierarchy.
	Hierarchy, Root string
	// EnableCFS limits every container to the CPUs that it requested. Otherwise only explicit limits are enforced.
	EnableCFS bool
	// RevocableLowPriority reduces the CPU weight of containers with revocable CPUs.
	RevocableLowPriority bool
	// CountProcesses makes cgroups/cpu report the number of processes and threads, like cgroups/pids.
	CountProcesses bool
	// LimitSwap limits the sum of memory and swap to the memory limit.
	LimitSwap bool
	// MaxProcessesPercent limits each container to this share of the host's processes and threads; 0: no limit.
	MaxProcessesPercent uint16
	// AllowedDevices are allowed for all containers, in addition to the default devices.
	AllowedDevices []*mesos.DeviceAccess
	// Granted contains additional devices of individual containers.
	Granted *Grants
	NetCls  NetClsHandles
	Perf    PerfOptions
	Log     zerolog.Logger
}

// subsystem implements the part of an isolator that differs between cgroup subsystems.
type subsystem interface {
	// limit writes the limits of a container to its group.
	limit(g groups, requests resources.Resources, limits map[string]float64) error
	// measure fills in the statistics of the subsystem.
	measure(g groups, statistics *mesos.ResourceStatistics) error
}

// groupWatcher is implemented by subsystems that run in the background while a container exists.
type groupWatcher interface {
	// watch starts watching a group, also for recovered containers. Call end to stop. A value on exceeded means that
	// the container must be destroyed. The channel can be nil.
	watch(g groups) (exceeded <-chan *container.Limitation, end func(), err error)
}

// groupMarker is implemented by subsystems that add information to the container's status.
type groupMarker interface {
	marks(g groups) *mesos.CgroupInfo
}

// groups contains the groups of one container, one for each hierarchy of the isolator. In v2 there is only one.
type groups struct {
	id      *mesos.ContainerID
	paths   []string
	unified bool
	// dockerRules is the result of lowmemory.HasDockerRules.
	dockerRules bool
}

// name returns the name of a file or field, which depends on the cgroup version.
func (g groups) name(v1, v2 string) string {
	if g.unified {
		return v2
	}
	return v1
}

// isolator implements container.Isolator for one subsystem.
type isolator struct {
	container.Defaults
	name, place string
	subsystem
	// hierarchies of the isolator's subsystems. Limits apply to the first. In v2 there is only one.
	hierarchies []hierarchy

	mu       sync.Mutex
	watches  map[string]watch
	ownGroup map[string]bool // keys of containers with their own group
	// dockerRules contains the result of lowmemory.HasDockerRules for these containers.
	dockerRules map[string]bool
}

// watch is the result of groupWatcher.watch for one container.
type watch struct {
	exceeded <-chan *container.Limitation
	end      func()
}

func newIsolator(name string, options Options, s subsystem, subsystems ...string) (container.Isolator, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("creating cgroups requires root")
	}
	i := &isolator{
		name: name, place: options.Hierarchy + "\t" + options.Root, subsystem: s, watches: map[string]watch{}, ownGroup: map[string]bool{},
		dockerRules: map[string]bool{},
	}
	for _, subsystem := range subsystems {
		h, err := open(options.Hierarchy, options.Root, subsystem)
		if err != nil {
			return nil, err
		}
		i.hierarchies = append(i.hierarchies, h)
		if h.unified {
			break
		}
	}
	return i, nil
}

func (i *isolator) Name() string { return i.name }

// Location implements container.Located. Options.At parses the result.
func (i *isolator) Location() string { return i.place }

// At returns options for the groups of an isolator with the given Location.
func (o Options) At(place string) Options {
	o.Hierarchy, o.Root, _ = strings.Cut(place, "\t")
	return o
}

// Shape implements container.Shaper. The first process joins the group before it executes the command.
func (i *isolator) Shape(_ context.Context, launch *container.Launch) error {
	id := launch.Order.GetContainerId()
	linux := launch.Order.GetContainer().GetLinuxInfo()
	if id.GetParent() != nil && (linux == nil || linux.ShareCgroups == nil || linux.GetShareCgroups()) {
		for _, h := range i.hierarchies {
			processes, err := i.join(h, id)
			if err != nil {
				return fmt.Errorf("join the cgroup of the parent container: %w", err)
			}
			i.enter(launch, processes)
		}
		return nil
	}
	for _, h := range i.hierarchies {
		makeGroup := h.make
		if container.IsDocker(launch.Order) {
			makeGroup = h.makeFlat
		}
		processes, err := makeGroup(id)
		if err != nil {
			return err
		}
		i.enter(launch, processes)
	}
	i.mu.Lock()
	i.ownGroup[container.Key(id)], i.dockerRules[container.Key(id)] = true, lowmemory.HasDockerRules(launch.Order)
	i.mu.Unlock()
	if err := i.applyParameters(launch.Order); err != nil {
		return err
	}
	if err := i.limit(i.groups(id), resources.New(launch.Order.GetResources()...), launch.Order.GetLimits()); err != nil {
		return err
	}
	if _, ok := i.subsystem.(memory); ok {
		launch.Spec.OOMScoreAdj = container.OOMScoreAdj(launch.Order)
	}
	return i.startWatch(id)
}

func (i *isolator) groups(id *mesos.ContainerID) groups {
	i.mu.Lock()
	defer i.mu.Unlock()
	g := groups{id: id, unified: i.hierarchies[0].unified, dockerRules: i.dockerRules[container.Key(id)]}
	for _, h := range i.hierarchies {
		g.paths = append(g.paths, h.group(id))
	}
	return g
}

// enter adds a group that the container's first process joins. In v2, all subsystems use the same group.
func (i *isolator) enter(launch *container.Launch, group string) {
	if !slices.Contains(launch.Spec.Cgroups, group) {
		launch.Spec.Cgroups = append(launch.Spec.Cgroups, group)
	}
}

// owner returns the container whose group id uses: id itself or one of its parents.
func (i *isolator) owner(id *mesos.ContainerID) *mesos.ContainerID {
	i.mu.Lock()
	defer i.mu.Unlock()
	for id.GetParent() != nil && !i.ownGroup[container.Key(id)] {
		id = id.GetParent()
	}
	return id
}

// Recover implements container.Isolator. Containers that were started without this isolator stay without a group.
func (i *isolator) Recover(_ context.Context, running []container.Processes) error {
	for _, processes := range running {
		for id := processes.ID; id != nil; id = id.GetParent() {
			if _, err := os.Stat(i.hierarchies[0].group(id)); err != nil {
				continue
			}
			i.mu.Lock()
			known := i.ownGroup[container.Key(id)]
			i.ownGroup[container.Key(id)] = true
			i.mu.Unlock()
			if known {
				continue
			}
			if err := i.startWatch(id); err != nil {
				return fmt.Errorf("container %s: %w", container.Key(id), err)
			}
		}
	}
	return nil
}

// Restore implements container.Restorer.
func (i *isolator) Restore(order *local.LaunchContainer) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.dockerRules[container.Key(order.GetContainerId())] = lowmemory.HasDockerRules(order)
	return nil
}

// startWatch starts watching a container's group if the subsystem supports it.
func (i *isolator) startWatch(id *mesos.ContainerID) error {
	watcher, ok := i.subsystem.(groupWatcher)
	if !ok {
		return nil
	}
	exceeded, end, err := watcher.watch(i.groups(id))
	if err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.watches[container.Key(id)] = watch{exceeded, end}
	return nil
}

// Watch implements container.Isolator.
func (i *isolator) Watch(id *mesos.ContainerID) <-chan *container.Limitation {
	i.mu.Lock()
	defer i.mu.Unlock()
	if _, isMemory := i.subsystem.(memory); isMemory && i.dockerRules[container.Key(id)] {
		return nil // If the kernel kills the first process, SharedLimitation reports why.
	}
	return i.watches[container.Key(id)].exceeded
}

// Update implements container.Isolator.
func (i *isolator) Update(_ context.Context, id *mesos.ContainerID, requests []*mesos.Resource, limits map[string]float64) error {
	if !i.hasGroup(id) {
		return nil
	}
	return i.limit(i.groups(id), resources.New(requests...), limits)
}

// Usage implements container.Isolator. Containers that share a group are included in the usage of its owner.
func (i *isolator) Usage(_ context.Context, id *mesos.ContainerID, statistics *mesos.ResourceStatistics) error {
	if !i.hasGroup(id) {
		return nil
	}
	return i.measure(i.groups(id), statistics)
}

// Marks implements container.Marker. Containers that share a group have the same marks.
func (i *isolator) Marks(id *mesos.ContainerID) *mesos.CgroupInfo {
	id = i.owner(id)
	if marker, ok := i.subsystem.(groupMarker); ok && i.hasGroup(id) {
		return marker.marks(i.groups(id))
	}
	return nil
}

func (i *isolator) hasGroup(id *mesos.ContainerID) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.ownGroup[container.Key(id)]
}

// Cleanup implements container.Isolator.
func (i *isolator) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	key := container.Key(id)
	processGroups := make([]string, len(i.hierarchies))
	for n, h := range i.hierarchies {
		processGroups[n] = i.processGroup(h, id)
	}
	i.mu.Lock()
	watched := i.watches[key]
	delete(i.watches, key)
	delete(i.ownGroup, key)
	delete(i.dockerRules, key)
	i.mu.Unlock()
	if d, ok := i.subsystem.(devices); ok {
		d.requested.Remove(id)
	}
	if watched.end != nil {
		watched.end()
	}
	// The group can exist even without an entry in ownGroup, if the agent exited right after creating it.
	var errs []error
	for _, processGroup := range processGroups {
		errs = append(errs, remove(processGroup))
	}
	return errors.Join(errs...)
}

// NewCPUSet returns the isolator cgroups/cpuset. It creates groups in which operators can bind containers to processors
// and memory nodes.
func NewCPUSet(options Options) (container.Isolator, error) {
	return newIsolator("cgroups/cpuset", options, noStatistics{}, "cpuset")
}

// NewHugeTLB returns the isolator cgroups/hugetlb. It creates groups in which operators can limit huge pages.
func NewHugeTLB(options Options) (container.Isolator, error) {
	return newIsolator("cgroups/hugetlb", options, noStatistics{}, "hugetlb")
}

// Has reports whether the host supports a subsystem. The name is the one of v1.
func (o Options) Has(subsystem string) bool {
	_, err := find(o.Hierarchy, o.Root, subsystem)
	return err == nil
}
