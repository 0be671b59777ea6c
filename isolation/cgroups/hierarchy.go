package cgroups

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// hierarchy locates the groups of one subsystem.
type hierarchy struct {
	// directory is the agent's root group: --cgroups_root in the mounted hierarchy.
	directory string
	// controller is the kernel's name for the subsystem. In v2 it is empty if the subsystem doesn't need a controller.
	controller string
	unified    bool
}

// v2Controllers contains the subsystems whose controller has another name in v2, or no controller ("").
var v2Controllers = map[string]string{"blkio": "io", "devices": "", "perf_event": ""}

// open finds the hierarchy of a subsystem and creates the agent's root group, which can be several levels deep.
func open(mounted, root, subsystem string) (hierarchy, error) {
	h, err := find(mounted, root, subsystem)
	if err != nil {
		return hierarchy{}, err
	}
	if h.unified && h.controller != "" {
		err = h.enable(mounted)
	}
	if err == nil {
		err = h.mkdir(h.directory)
	}
	if err != nil {
		return hierarchy{}, fmt.Errorf("create the agent's cgroup: %w", err)
	}
	return h, nil
}

// find locates the hierarchy of a subsystem. It returns an error if the host doesn't support the subsystem.
func find(mounted, root, subsystem string) (hierarchy, error) {
	var kind unix.Statfs_t
	if err := unix.Statfs(mounted, &kind); err != nil {
		return hierarchy{}, fmt.Errorf("--cgroups_hierarchy=%s: %w", mounted, err)
	}
	if kind.Type != unix.CGROUP2_SUPER_MAGIC {
		if err := unix.Statfs(filepath.Join(mounted, subsystem), &kind); err != nil || kind.Type != unix.CGROUP_SUPER_MAGIC {
			return hierarchy{}, fmt.Errorf("cgroup subsystem %s is not mounted below --cgroups_hierarchy=%s (mount -t cgroup -o %s %s %s)",
				subsystem, mounted, subsystem, subsystem, filepath.Join(mounted, subsystem))
		}
		return hierarchy{directory: filepath.Join(mounted, subsystem, root), controller: subsystem}, nil
	}
	h := hierarchy{directory: filepath.Join(mounted, root), controller: subsystem, unified: true}
	if name, other := v2Controllers[subsystem]; other {
		h.controller = name
	}
	available, err := os.ReadFile(filepath.Join(mounted, "cgroup.controllers"))
	if err != nil {
		return hierarchy{}, err
	}
	if h.controller != "" && !slices.Contains(strings.Fields(string(available)), h.controller) {
		return hierarchy{}, fmt.Errorf("the cgroup v2 hierarchy %s has no controller %s", mounted, h.controller)
	}
	return h, nil
}

// enable delegates the controller from the root of the v2 hierarchy down to the agent's root group.
func (h hierarchy) enable(mounted string) error {
	below, err := filepath.Rel(mounted, h.directory)
	if err != nil {
		return err
	}
	at := mounted
	for _, folder := range append(strings.Split(below, "/"), "") {
		if err := os.MkdirAll(at, 0o755); err != nil {
			return err
		}
		if err := h.delegateWithAgent(at); err != nil {
			return err
		}
		at = filepath.Join(at, folder)
	}
	return nil
}

// delegate enables the controller for the children of a group.
func (h hierarchy) delegate(directory string) error {
	if h.controller == "" {
		return nil
	}
	if err := write(directory, "cgroup.subtree_control", "+"+h.controller); err != nil {
		return fmt.Errorf("delegate cgroup controller %s: %w", h.controller, err)
	}
	return nil
}

// mkdir creates a group and its parents.
func (h hierarchy) mkdir(group string) error {
	if err := os.MkdirAll(group, 0o755); err != nil || h.unified || h.controller != "cpuset" {
		return err
	}
	for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
		if _, err := inherit(group, file); err != nil {
			return err
		}
	}
	return nil
}

// inherit copies a setting from the parent group if it is empty. In v1, groups with empty settings accept no processes.
func inherit(group, file string) (string, error) {
	content, err := os.ReadFile(filepath.Join(group, file))
	if value := strings.TrimSpace(string(content)); err != nil || value != "" {
		return value, err
	}
	value, err := inherit(filepath.Dir(group), file)
	if err != nil {
		return "", err
	}
	return value, write(group, file, value)
}

// group returns the path of a container's group, which has its limits and statistics.
func (h hierarchy) group(id *mesos.ContainerID) string {
	if id.GetParent() == nil {
		return filepath.Join(h.directory, id.GetValue())
	}
	return filepath.Join(h.group(id.GetParent()), "mesos", id.GetValue())
}

// make creates a container's group, and returns the group for its processes.
func (h hierarchy) make(id *mesos.ContainerID) (processes string, err error) {
	group := h.group(id)
	if err := h.mkdir(group); err != nil {
		return "", fmt.Errorf("create the container's cgroup: %w", err)
	}
	if !h.unified {
		return group, nil
	}
	if id.GetParent() != nil {
		for _, parent := range []string{h.group(id.GetParent()), filepath.Dir(group)} {
			if err := h.delegate(parent); err != nil {
				return "", err
			}
		}
	}
	return h.processes(id), os.MkdirAll(h.processes(id), 0o755)
}

// makeFlat is like make, but the processes are in the group that has the limits. Programs in images look for their limits
// there. In v2, the group can't have nested groups with limits.
func (h hierarchy) makeFlat(id *mesos.ContainerID) (processes string, err error) {
	if err := h.mkdir(h.group(id)); err != nil {
		return "", fmt.Errorf("create the container's cgroup: %w", err)
	}
	return h.group(id), nil
}

// leaf is the group for the processes of a container in v2.
const leaf = "leaf"

// processes returns the group for a container's processes. In v2, only leaf groups can have processes.
func (h hierarchy) processes(id *mesos.ContainerID) string {
	if h.unified {
		return filepath.Join(h.group(id), leaf)
	}
	return h.group(id)
}

// remove kills all processes in a group and its children, and removes these groups. Forked processes stay in the group,
// so that none can escape.
func remove(group string) error {
	if syscall.Rmdir(group) == nil { // Most groups are empty.
		return nil
	}
	entries, err := os.ReadDir(group)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, remove(filepath.Join(group, entry.Name())))
		}
	}
	return errors.Join(err, removeGroup(group))
}

// cgroup v2 passes controllers only to the children of groups without processes. The root group of the machine is the
// only exception. In a container with its own cgroup namespace, the agent and other processes are in the group that
// appears as the root. They are moved to a child group before controllers are delegated.

// initGroup is the name of the child group. Docker in Docker uses the same name.
const initGroup = "init"

// delegateWithAgent is like delegate, but works also for a group that contains the agent.
func (h hierarchy) delegateWithAgent(directory string) error {
	const tries = 10 // Other processes can be started in the group at the same time.
	err := h.delegate(directory)
	for range tries {
		if !errors.Is(err, syscall.EBUSY) || !moveToInitGroup(directory) {
			break
		}
		err = h.delegate(directory)
	}
	return err
}

// moveToInitGroup moves all processes from the agent's own group to a child group. It returns false if group is not the
// agent's.
func moveToInitGroup(directory string) bool {
	content, err := os.ReadFile(filepath.Join(directory, "cgroup.procs"))
	members := strings.Fields(string(content))
	if err != nil || !slices.Contains(members, strconv.Itoa(os.Getpid())) {
		return false
	}
	group := filepath.Join(directory, initGroup)
	if err := os.MkdirAll(group, 0o755); err != nil {
		return false
	}
	for _, member := range members {
		if member != "0" { // A process outside this PID namespace. Writing 0 would move the agent itself.
			write(group, "cgroup.procs", member) // Fails if the process has exited.
		}
	}
	return true
}
