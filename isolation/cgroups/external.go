package cgroups

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// ExternalGroups provides the memory and CPU cgroups of a container that another program created, such as Docker. They
// are only read and never changed.
type ExternalGroups struct {
	processor, memory groups
	subsystem         memory
}

// FindExternalGroups returns the cgroups of a process. The hierarchy is the directory where cgroups are mounted
// (--cgroups_hierarchy).
func FindExternalGroups(hierarchy string, pid uint32) (*ExternalGroups, error) {
	own, err := host.Cgroups(fmt.Sprintf("/proc/%d", pid))
	if err != nil {
		return nil, err
	}
	var failures [2]error
	f := &ExternalGroups{subsystem: newMemory(Options{})}
	f.processor, failures[0] = findGroups(hierarchy, own, "cpu", "cpuacct")
	f.memory, failures[1] = findGroups(hierarchy, own, "memory")
	if err := errors.Join(failures[:]...); err != nil {
		return nil, fmt.Errorf("cgroups of process %d: %w", pid, err)
	}
	return f, nil
}

// findGroups returns the groups of the given subsystems. The map all contains the groups of a process by hierarchy.
func findGroups(mounted string, all map[string]string, subsystems ...string) (g groups, err error) {
	for _, subsystem := range subsystems {
		h, err := find(mounted, "", subsystem)
		if err != nil {
			return g, err
		}
		if g.unified = h.unified; h.unified {
			subsystem = "" // v2 has a single line for all subsystems.
		}
		own := findGroup(all, subsystem)
		if len(own) <= len("/") {
			return g, fmt.Errorf("no separate cgroup for %s", subsystems[0])
		}
		g.paths = append(g.paths, filepath.Join(h.directory, own))
		if h.unified {
			break
		}
	}
	_, err = os.Stat(g.paths[0])
	return g, err
}

// findGroup returns the group of a subsystem. Several subsystems can share one hierarchy, such as "cpu,cpuacct".
func findGroup(groups map[string]string, subsystem string) string {
	for controllers, group := range groups { // any order: each subsystem is in one hierarchy only
		if slices.Contains(strings.Split(controllers, ","), subsystem) {
			return group
		}
	}
	return ""
}

// MemoryGroup returns the memory cgroup of a container's process, relative to the hierarchy, and the bytes of its
// inactive file cache.
func MemoryGroup(hierarchy string, pid uint32) (group string, inactiveFile uint64, err error) {
	own, err := host.Cgroups(fmt.Sprintf("/proc/%d", pid))
	if err != nil {
		return "", 0, err
	}
	g, err := findGroups(hierarchy, own, "memory")
	if err != nil {
		return "", 0, err
	}
	g.paths[0] = strings.TrimSuffix(g.paths[0], "/"+leaf)
	inactiveFile, err = inactiveFiles(g)
	group = strings.TrimPrefix(g.paths[0], hierarchy)
	if !g.unified {
		group = strings.TrimPrefix(group, "/memory")
	}
	return group, inactiveFile, err
}

// Measure fills in the usage of processors and memory.
func (f *ExternalGroups) Measure(statistics *mesos.ResourceStatistics) error {
	return errors.Join(cpu{Options{CountProcesses: true}}.measure(f.processor, statistics), f.subsystem.measure(f.memory, statistics))
}

// Watch reports when the container exceeds its memory limit. Call end to stop watching.
func (f *ExternalGroups) Watch() (exceeded <-chan *container.Limitation, end func(), err error) {
	return f.subsystem.watch(f.memory)
}
