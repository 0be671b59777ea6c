package disk

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Options contains the settings of both isolators.
type Options struct {
	// WorkDir is the agent's work directory, which contains persistent volumes.
	WorkDir string
	// Enforce limits the disk usage. Otherwise it is only measured.
	Enforce bool
	// Projects is the range of project IDs for disk/xfs. With Kill, disk/xfs destroys containers that exceed their
	// limit. Otherwise their writes fail.
	Projects resources.Range
	Kill     bool
	// Headroom is the disk space in bytes beyond the limit that a container can use with Kill, so that its usage can
	// exceed the limit and is noticed. The default is DefaultHeadroom.
	Headroom int64
	// Interval is the time between two measurements of a container. The default is 15 seconds.
	Interval time.Duration
	// Changes returns the directories with a container's changes to its images. It is nil if images aren't supported.
	Changes func(*mesos.ContainerID) []string
	// Mounted returns the persistent volumes with a limit that a container uses without holding them. It is optional.
	Mounted func(*mesos.ContainerInfo) []*mesos.Resource
	Log     zerolog.Logger
}

// DefaultHeadroom is the same as in Mesos.
const DefaultHeadroom = 10 * megabyte

// isolator contains the common part of both isolators.
type isolator struct {
	container.Defaults
	Options

	mu         sync.Mutex
	containers map[string]*usage // by key
}

func newIsolator(options Options) isolator {
	if options.Interval <= 0 {
		options.Interval = 15 * time.Second
	}
	if options.Mounted == nil {
		options.Mounted = func(*mesos.ContainerInfo) []*mesos.Resource { return nil }
	}
	return isolator{Options: options, containers: map[string]*usage{}}
}

// Watch implements container.Isolator.
func (i *isolator) Watch(id *mesos.ContainerID) <-chan *container.Limitation {
	i.mu.Lock()
	defer i.mu.Unlock()
	if u := i.containers[container.Key(id)]; u != nil {
		return u.exceeded
	}
	return nil
}

// du is the isolator disk/du.
type du struct {
	isolator
	// measuring is locked during a measurement. Only one runs at a time, to reduce the load on disks.
	measuring sync.Mutex
}

// NewDU returns the isolator disk/du. Nested containers share the limit of their top-level container.
func NewDU(options Options) (container.Isolator, error) {
	if options.Changes == nil {
		options.Changes = func(*mesos.ContainerID) []string { return nil }
	}
	return &du{isolator: newIsolator(options)}, nil
}

func (d *du) Name() string { return "disk/du" }

// usage contains the limits and the measured disk usage of a container.
type usage struct {
	exceeded chan *container.Limitation
	changed  chan struct{} // signals new limits; only for disk/du
	cancel   context.CancelFunc
	mounted  []*mesos.Resource // see Options.Mounted

	// Guarded by isolator.mu:
	sandbox     string
	directories []*limitedDirectory
	// members contains, for disk/du, the container and its nested containers. Their changes to images count as usage.
	members []*mesos.ContainerID
}

// Prepare implements container.Isolator.
func (d *du) Prepare(_ context.Context, order *local.LaunchContainer) error { return d.begin(order) }

// Restore implements container.Restorer.
func (d *du) Restore(order *local.LaunchContainer) error { return d.begin(order) }

func (d *du) begin(order *local.LaunchContainer) error {
	id, mounted := order.GetContainerId(), d.Mounted(order.GetContainer())
	d.mu.Lock()
	defer d.mu.Unlock()
	if id.GetParent() != nil {
		if parent := d.containers[container.Key(container.Outermost(id))]; parent != nil {
			parent.members = append(parent.members, id)
		}
		return nil
	}
	directories, err := findLimitedDirectories(d.WorkDir, order.GetSandbox(), slices.Concat(order.GetResources(), mounted))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	u := &usage{
		exceeded: make(chan *container.Limitation, 1), changed: make(chan struct{}, 1), cancel: cancel, mounted: mounted,
		sandbox: order.GetSandbox(), members: []*mesos.ContainerID{id}, directories: directories,
	}
	d.containers[container.Key(id)] = u
	go d.monitor(ctx, u)
	return nil
}

// Update implements container.Isolator.
func (d *du) Update(_ context.Context, id *mesos.ContainerID, resources []*mesos.Resource, _ map[string]float64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	u := d.containers[container.Key(id)]
	if u == nil {
		return nil
	}
	directories, err := findLimitedDirectories(d.WorkDir, u.sandbox, slices.Concat(resources, u.mounted))
	if err != nil {
		return err
	}
	for _, now := range directories {
		for _, before := range u.directories {
			if before.path == now.path {
				now.used = before.used
			}
		}
	}
	u.directories = directories
	select {
	case u.changed <- struct{}{}:
	default:
	}
	return nil
}

// monitor measures the files of a container until it is removed.
func (d *du) monitor(ctx context.Context, u *usage) {
	again := time.NewTicker(d.Interval)
	defer again.Stop()
	for {
		d.measure(ctx, u)
		select {
		case <-ctx.Done():
			return
		case <-u.changed:
		case <-again.C:
		}
	}
}

func (d *du) measure(ctx context.Context, u *usage) {
	d.mu.Lock()
	directories, members := u.directories, u.members
	d.mu.Unlock()
	for _, p := range directories {
		paths := []string{p.path}
		if p.volume == nil {
			for _, member := range members {
				paths = append(paths, d.Changes(member)...)
			}
		}
		d.measuring.Lock()
		used, err := diskusage.Of(ctx, paths)
		d.measuring.Unlock()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			d.Log.Error().Err(err).Str("path", p.path).Msg("failed to measure the disk space of a container")
			continue
		}
		d.mu.Lock()
		p.used = &used
		d.mu.Unlock()
		if d.Enforce && !p.enforced() && used > p.limit {
			select {
			case u.exceeded <- p.limitation(used):
			default:
			}
		}
	}
}

// Usage implements container.Isolator.
func (d *du) Usage(_ context.Context, id *mesos.ContainerID, statistics *mesos.ResourceStatistics) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	u := d.containers[container.Key(id)]
	if u == nil {
		return nil
	}
	report(u.directories, statistics)
	return nil
}

// Cleanup implements container.Isolator.
func (d *du) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if u := d.containers[container.Key(id)]; u != nil {
		u.cancel()
		delete(d.containers, container.Key(id))
	}
	if parent := d.containers[container.Key(container.Outermost(id))]; parent != nil {
		parent.members = slices.DeleteFunc(slices.Clone(parent.members), // A running measurement uses the old slice.
			func(member *mesos.ContainerID) bool { return container.Key(member) == container.Key(id) })
	}
	return nil
}
