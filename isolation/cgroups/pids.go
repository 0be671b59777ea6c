package cgroups

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// NewPIDs returns the isolator cgroups/pids, which counts and limits processes and threads.
func NewPIDs(options Options) (container.Isolator, error) {
	if options.MaxProcessesPercent == 0 {
		return newIsolator("cgroups/pids", options, pids{}, "pids")
	}
	total, err := hostProcessLimit()
	if err != nil {
		return nil, fmt.Errorf("find the host's limit of processes: %w", err)
	}
	made, err := newIsolator("cgroups/pids", options, pids{total * uint64(options.MaxProcessesPercent) / 100}, "pids")
	if err != nil {
		return nil, err
	}
	return made, limitProcesses(made.(*isolator).hierarchies[0].directory, total*allContainersPercent/100)
}

// allContainersPercent is the share of the host's processes and threads for all containers together. The rest remains
// for the agent, the shims and the host's services.
const allContainersPercent = 85

// hostProcessLimit returns the number of processes and threads that the kernel supports.
func hostProcessLimit() (uint64, error) {
	ids, errIDs := read("/proc/sys/kernel", "pid_max")
	threads, errThreads := read("/proc/sys/kernel", "threads-max")
	return min(ids, threads), errors.Join(errIDs, errThreads)
}

// limitProcesses sets the limit of a group, unless the operator or the container has chosen one.
func limitProcesses(group string, limit uint64) error {
	current, err := content(group, "pids.max")
	if err != nil || string(bytes.TrimSpace(current)) != "max" {
		return err
	}
	return write(group, "pids.max", strconv.FormatUint(limit, 10))
}

// pids limits each container to max processes and threads; 0: no limit.
type pids struct{ max uint64 }

func (p pids) limit(g groups, _ resources.Resources, _ map[string]float64) error {
	if p.max == 0 {
		return nil
	}
	return limitProcesses(g.paths[0], p.max)
}

func (pids) measure(g groups, statistics *mesos.ResourceStatistics) error {
	return count(g, statistics)
}

// noStatistics is embedded by subsystems without limits or statistics in the Mesos API.
type noStatistics struct{}

func (noStatistics) limit(groups, resources.Resources, map[string]float64) error { return nil }
func (noStatistics) measure(groups, *mesos.ResourceStatistics) error             { return nil }

// count fills in the number of processes and threads in a group and its children.
func count(g groups, statistics *mesos.ResourceStatistics) error {
	var processes, threads uint32
	err := walkGroups(g.paths[0], func(group string) error {
		for file, sum := range map[string]*uint32{"cgroup.procs": &processes, g.name("tasks", "cgroup.threads"): &threads} { // any order: sums
			members, err := content(group, file)
			if ignoreMissing(err) != nil {
				return err
			}
			*sum += uint32(bytes.Count(members, []byte{'\n'}))
		}
		return nil
	})
	statistics.Processes, statistics.Threads = proto.Uint32(processes), proto.Uint32(threads)
	return err
}

// walkGroups calls do for a group and all its children. Most groups have no children, which the link count shows
// without reading the directory.
func walkGroups(group string, do func(group string) error) error {
	if err := do(group); err != nil {
		return err
	}
	var status syscall.Stat_t
	const alone = 2 // the directory's name and its entry "."
	if err := syscall.Stat(group, &status); err != nil || status.Nlink == alone {
		return ignoreMissing(err)
	}
	entries, err := os.ReadDir(group)
	if ignoreMissing(err) != nil {
		return err
	}
	for _, entry := range entries {
		if entry.IsDir() {
			if err := walkGroups(filepath.Join(group, entry.Name()), do); err != nil {
				return err
			}
		}
	}
	return nil
}

// ignoreMissing ignores missing files, such as those of a group whose container has exited.
func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
