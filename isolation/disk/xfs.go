package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// xfs is the isolator disk/xfs. Each sandbox and each persistent volume is a project while a container uses it.
type xfs struct {
	isolator
	projects projects
	used     map[uint32]string // directory of each project in use; guarded by mu
}

// ParseProjects parses --xfs_project_range, such as [5000-10000].
func ParseProjects(text string) (resources.Range, error) {
	var projects resources.Range
	_, err := fmt.Sscanf(strings.ReplaceAll(text, " ", ""), "[%d-%d]", &projects.Begin, &projects.End)
	if err != nil || projects.Begin == 0 || projects.End < projects.Begin || projects.End >= 1<<32 {
		return resources.Range{}, fmt.Errorf("invalid project range %q; expected the first and last project ID, such as [5000-10000]", text)
	}
	return projects, nil
}

// NewXFS returns the isolator disk/xfs.
func NewXFS(options Options) (container.Isolator, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("project quotas require root")
	}
	found, err := findProjects(options.WorkDir)
	if err != nil {
		return nil, err
	}
	return &xfs{isolator: newIsolator(options), projects: found, used: map[uint32]string{}}, nil
}

func (x *xfs) Name() string { return "disk/xfs" }

// Gauges reports the total number of project IDs and the number of free ones. Each container and volume uses one.
func (x *xfs) Gauges(add func(name string, value float64)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	total := float64(x.Projects.End - x.Projects.Begin + 1)
	add("containerizer/mesos/disk/project_ids_total", total)
	add("containerizer/mesos/disk/project_ids_free", total-float64(len(x.used)))
}

// Prepare implements container.Isolator.
func (x *xfs) Prepare(_ context.Context, order *local.LaunchContainer) error { return x.begin(order) }

// Restore implements container.Restorer. Directories keep their project IDs.
func (x *xfs) Restore(order *local.LaunchContainer) error { return x.begin(order) }

func (x *xfs) begin(order *local.LaunchContainer) error {
	if order.GetContainerId().GetParent() != nil {
		return nil // It uses the sandbox of its parent.
	}
	ctx, cancel := context.WithCancel(context.Background())
	q := &usage{sandbox: order.GetSandbox(), exceeded: make(chan *container.Limitation, 1), cancel: cancel, mounted: x.Mounted(order.GetContainer())}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.containers[container.Key(order.GetContainerId())] = q
	if err := x.change(q, order.GetResources()); err != nil {
		return err
	}
	if x.Kill {
		go x.monitor(ctx, q)
	}
	return nil
}

// change applies new disk resources to a container. The caller holds x.mu.
func (x *xfs) change(q *usage, held []*mesos.Resource) error {
	directories, err := findLimitedDirectories(x.WorkDir, q.sandbox, slices.Concat(held, q.mounted))
	if err != nil {
		return err
	}
	former := q.directories
	q.directories = directories
	for _, p := range directories {
		if p.enforced() {
			continue
		}
		project, err := x.projectFor(p.path)
		if err != nil {
			return fmt.Errorf("limit the disk space of %s: %w", p.path, err)
		}
		limit := p.limit
		switch {
		case !x.Enforce:
			limit = 0
		case x.Kill:
			limit += uint64(cmp.Or(x.Headroom, DefaultHeadroom))
		}
		if err := x.projects.limit(project, limit); err != nil {
			return fmt.Errorf("limit the disk space of %s: %w", p.path, err)
		}
	}
	return x.releaseProjects(former)
}

// projectFor returns the project of a directory. If necessary, it assigns one.
func (x *xfs) projectFor(path string) (uint32, error) {
	present, err := projectOf(path)
	if err != nil {
		return 0, err
	}
	mine := uint64(present) >= x.Projects.Begin && uint64(present) <= x.Projects.End
	if owner, taken := x.used[present]; mine && (!taken || owner == path) {
		x.used[present] = path
		return present, nil
	}
	for project := x.Projects.Begin; project <= x.Projects.End; project++ {
		if _, taken := x.used[uint32(project)]; taken {
			continue
		}
		if left, err := x.projects.used(uint32(project)); err != nil || left > 0 {
			continue // The project still contains files of a container that exited while no agent was running.
		}
		x.used[uint32(project)] = path
		return uint32(project), assign(path, uint32(project))
	}
	return 0, fmt.Errorf("all projects of --xfs_project_range=[%d-%d] are in use", x.Projects.Begin, x.Projects.End)
}

// releaseProjects removes directories without a container from their projects. Otherwise the files would count for the
// next container.
func (x *xfs) releaseProjects(directories []*limitedDirectory) error {
	needed := map[string]bool{}
	for _, q := range x.containers { // any order: a set
		for _, p := range q.directories {
			needed[p.path] = true
		}
	}
	var errs []error
	for project, path := range x.used { // any order: each project has its own directory
		for _, p := range directories {
			if p.path != path || needed[path] {
				continue
			}
			if err := assign(path, 0); err != nil && !errors.Is(err, os.ErrNotExist) {
				errs = append(errs, err) // The project remains in use.
				continue
			}
			errs = append(errs, x.projects.limit(project, 0))
			delete(x.used, project)
		}
	}
	return errors.Join(errs...)
}

// Update implements container.Isolator.
func (x *xfs) Update(_ context.Context, id *mesos.ContainerID, held []*mesos.Resource, _ map[string]float64) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if q := x.containers[container.Key(id)]; q != nil {
		return x.change(q, held)
	}
	return nil
}

// monitor reports when a container exceeds its limit.
func (x *xfs) monitor(ctx context.Context, q *usage) {
	again := time.NewTicker(x.Interval)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		}
		x.mu.Lock()
		x.measure(q)
		for _, p := range q.directories {
			if p.used != nil && *p.used > p.limit {
				select {
				case q.exceeded <- p.limitation(*p.used):
				default:
				}
			}
		}
		x.mu.Unlock()
	}
}

// measure reads the usage from the kernel. The caller holds x.mu.
func (x *xfs) measure(q *usage) {
	for _, p := range q.directories {
		for project, path := range x.used { // any order: each directory has one project
			if path != p.path {
				continue
			}
			if used, err := x.projects.used(project); err == nil {
				p.used = &used
			}
		}
	}
}

// Usage implements container.Isolator.
func (x *xfs) Usage(_ context.Context, id *mesos.ContainerID, statistics *mesos.ResourceStatistics) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if q := x.containers[container.Key(id)]; q != nil {
		x.measure(q)
		report(q.directories, statistics)
	}
	return nil
}

// report fills in the limits and the measured usage.
func report(directories []*limitedDirectory, statistics *mesos.ResourceStatistics) {
	for _, p := range directories {
		one := &mesos.DiskStatistics{LimitBytes: proto.Uint64(p.limit), UsedBytes: p.used}
		if p.volume == nil {
			statistics.DiskLimitBytes, statistics.DiskUsedBytes = one.LimitBytes, one.UsedBytes
		} else {
			one.Source, one.Persistence = p.volume.GetSource(), p.volume.GetPersistence()
		}
		statistics.DiskStatistics = append(statistics.DiskStatistics, one)
	}
}

// Cleanup implements container.Isolator.
func (x *xfs) Cleanup(_ context.Context, id *mesos.ContainerID) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	q := x.containers[container.Key(id)]
	if q == nil {
		return nil
	}
	q.cancel()
	delete(x.containers, container.Key(id))
	return x.releaseProjects(q.directories)
}
