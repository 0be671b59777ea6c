package cgroups

import (
	"os"
	"path/filepath"
	"time"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/lowmemory"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// The containers of a pod share its memory limit. Each container has its own group without limits below the group of
// the pod. There the kernel counts the processes that it killed when the pod ran out of memory.

// guestsFolder is the name of the parent directory of these groups.
const guestsFolder = "guests"

// processGroup returns the group with the processes of a container.
func (i *isolator) processGroup(h hierarchy, id *mesos.ContainerID) string {
	if id.GetParent() == nil || i.hasGroup(id) {
		return h.group(id)
	}
	return filepath.Join(i.processGroup(h, id.GetParent()), guestsFolder, id.GetValue())
}

// join returns the group for the processes of a container that shares the group of its parent.
func (i *isolator) join(h hierarchy, id *mesos.ContainerID) (processes string, err error) {
	owner, processGroup := i.owner(id.GetParent()), i.processGroup(h, id)
	if !h.unified {
		// Before Linux 5.11, memory.use_hierarchy can disable the accounting of child groups.
		if counts, err := read(h.group(owner), "memory.use_hierarchy"); err != nil || counts == 0 {
			return h.processes(owner), nil // also for other subsystems, which don't have this file
		}
		return processGroup, os.MkdirAll(processGroup, 0o755)
	}
	if _, err := os.Stat(h.processes(owner)); err != nil {
		return h.group(owner), nil // See makeFlat.
	}
	if err := os.MkdirAll(processGroup, 0o755); err != nil {
		return "", err
	}
	// If the parent also shares a group, that group has processes and can't delegate. The kernel then counts there.
	if h.controller == "memory" && i.hasGroup(id.GetParent()) {
		for _, above := range []string{h.group(owner), filepath.Dir(processGroup)} {
			if err := h.delegate(above); err != nil {
				return "", err
			}
		}
	}
	return processGroup, nil
}

// SharedLimitation implements container.SharedLimiter.
func (i *isolator) SharedLimitation(id *mesos.ContainerID) *container.Limitation {
	h := i.hierarchies[0]
	if _, isMemory := i.subsystem.(memory); !isMemory || countOOMKills(groups{paths: []string{i.processGroup(h, id)}, unified: h.unified}) == 0 {
		return nil
	}
	// This doesn't use hasGroup, which is false for a container that has ended while no agent was running.
	for ancestor := id; ancestor != nil; ancestor = ancestor.GetParent() {
		if g := i.groups(ancestor); reachedLimit(g) {
			return limitation(g)
		}
	}
	return &container.Limitation{Message: lowmemory.HostMessage, Cause: termination.HostMemory}
}

// reachedLimit reports whether the group reached its own limit. Otherwise the whole host was out of memory.
func reachedLimit(g groups) bool {
	if g.unified {
		events, err := table(g.paths[0], localEventsFile)
		return err == nil && events["oom"] > 0
	}
	const batch = megabyte // The kernel charges memory in advance, and later returns the unused part.
	limit, err := read(g.paths[0], "memory.limit_in_bytes")
	used, failed := read(g.paths[0], "memory.max_usage_in_bytes")
	return err == nil && failed == nil && used+batch >= limit
}

// countOOMKills returns the number of processes in a group and its children that the kernel killed because of low
// memory.
func countOOMKills(g groups) (sum uint64) {
	if g.unified { // The counter includes child groups.
		events, _ := table(g.paths[0], "memory.events")
		return events["oom_kill"]
	}
	walkGroups(g.paths[0], func(group string) error {
		control, _ := table(group, "memory.oom_control") // The group may have been removed.
		sum += control["oom_kill"]
		return nil
	})
	return sum
}

// awaitOOMKill waits up to a second until the kernel has killed a process, which happens after the event. If the
// container were destroyed before that, the container that caused the event couldn't be identified.
func awaitOOMKill(g groups) {
	for deadline := time.Now().Add(time.Second); countOOMKills(g) == 0 && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}
