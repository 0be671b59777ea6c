package cgroups

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Sampler returns a function that measures the CPU time and the working set of a container, in bytes. It reads only
// the files for these values, and takes a fifth of the time of a complete measurement. pid is the container's first process.
// The result is nil unless this process is in the groups that the isolators have created for the container.
func Sampler(hierarchy string, id *mesos.ContainerID, pid uint32) func() (*mesos.ResourceStatistics, uint64, error) {
	found, err := FindExternalGroups(hierarchy, pid)
	if err != nil {
		return nil
	}
	for _, paths := range [][]string{found.processor.paths, found.memory.paths} {
		for i := range paths {
			paths[i] = strings.TrimSuffix(paths[i], "/"+leaf)
		}
		if slices.ContainsFunc(paths, func(path string) bool { return filepath.Base(path) != id.GetValue() }) {
			return nil
		}
	}
	return found.sample
}

func (f *ExternalGroups) sample() (statistics *mesos.ResourceStatistics, workingSet uint64, err error) {
	statistics = &mesos.ResourceStatistics{Timestamp: new(float64(time.Now().UnixMicro()) / 1e6)}
	if err := (cpu{}).measure(f.processor, statistics); err != nil {
		return nil, 0, err
	}
	total, err := read(f.memory.paths[0], f.memory.name("memory.usage_in_bytes", "memory.current"))
	if err != nil {
		return nil, 0, err
	}
	inactive, err := inactiveFiles(f.memory)
	return statistics, total - min(inactive, total), err
}

// inactiveFiles returns the bytes of a group's file cache that the kernel can easily reclaim.
func inactiveFiles(g groups) (uint64, error) {
	text, err := content(g.paths[0], "memory.stat")
	if err != nil {
		return 0, err
	}
	_, rest, found := strings.Cut("\n"+string(text), "\n"+g.name("total_inactive_file", "inactive_file")+" ")
	if !found {
		return 0, nil
	}
	number, _, _ := strings.Cut(rest, "\n")
	return parse(number)
}
