package container

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
)

// specForCommand returns the settings for a command that joins this running container.
func (ct *container) specForCommand(first int) (*shim.Spec, error) {
	spec, err := copySpec(first)
	if err == nil {
		err = ct.restrictCommand(spec, first)
	}
	if err != nil {
		return nil, err
	}
	if docker := ct.dockerRecord(); docker != nil {
		spec.Environment = strings.Split(string(docker.Environment), "\x00")
		spec.Rights.Filter, spec.Subreaper = docker.Filter, docker.FirstIsInit
		return spec, nil
	}
	// The filter can't be copied from the running process, because the kernel only shows that it exists.
	for _, isolator := range ct.isolators() {
		if shaper, ok := isolator.(Shaper); ok && isolator.Name() == "linux/seccomp" {
			return spec, shaper.Shape(ct.ctx, &Launch{Order: ct.order, Spec: spec})
		}
	}
	return spec, nil
}

// copySpec returns the settings for a command that joins the container of another process. The command sees the same
// files, processes and networks, and has the same permissions and limits. All settings are read from the process, so
// that this also works for containers of previous agents with other isolators. Settings that the process shares with
// the agent are omitted, because an agent without root privileges couldn't apply them.
func copySpec(pid int) (*shim.Spec, error) {
	home := filepath.Join("/proc", strconv.Itoa(pid))
	environment, err := environmentOf(home)
	if err != nil {
		return nil, err
	}
	spec := &shim.Spec{Environment: strings.FieldsFunc(string(environment), func(r rune) bool { return r == 0 })}
	if spec.WorkingDirectory, err = os.Readlink(filepath.Join(home, "cwd")); err != nil {
		return nil, err
	}
	for _, name := range []string{"ipc", "mnt", "net", "pid", "uts", "cgroup"} {
		theirs, err := os.Readlink(filepath.Join(home, "ns", name))
		if err != nil {
			return nil, err
		}
		if ours, err := os.Readlink(filepath.Join("/proc/self/ns", name)); err == nil && ours != theirs {
			spec.Enter = append(spec.Enter, filepath.Join(home, "ns", name))
		}
	}
	if err := copyRights(spec, home); err != nil {
		return nil, fmt.Errorf("rights of process %d: %w", pid, err)
	}
	if spec.Cgroups, err = cgroupsOf(home); err != nil {
		return nil, err
	}
	spec.Limits, err = limitsOfProcess(home)
	return spec, err
}

// environmentOf reads the initial environment of a process. The shim reports that the command was executed slightly
// before the kernel shows its credentials and environment. The environment of commands in containers is never empty.
func environmentOf(home string) ([]byte, error) {
	const attempts = 100
	for range attempts {
		if environment, err := os.ReadFile(filepath.Join(home, "environ")); err != nil || len(environment) > 0 {
			return environment, err
		}
		time.Sleep(time.Millisecond)
	}
	return nil, nil // The process has overwritten its environment.
}

// copyRights copies the user and the capabilities.
func copyRights(spec *shim.Spec, home string) error {
	theirs, err := host.ReadStatus(home)
	if err != nil {
		return err
	}
	ours, err := host.ReadStatus("/proc/self")
	if err != nil {
		return err
	}
	account, err1 := theirs.Account(host.RealID) // The others are equal unless the process has changed them.
	bounding, err2 := capabilitiesOf(theirs, "CapBnd")
	effective, err3 := capabilitiesOf(theirs, "CapEff")
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	if os.Geteuid() == 0 {
		spec.SwitchUser, spec.UID, spec.GID, spec.Groups = true, account.UID, account.GID, account.Groups
		usual := uint64(0) // the kernel's default for the user
		if account.UID == 0 {
			usual = bounding
		}
		if !slices.Equal(theirs["CapBnd"], ours["CapBnd"]) || effective != usual {
			spec.Rights.Bounding = &bounding
		}
		if effective != usual {
			spec.Rights.Effective = &effective
		}
	}
	spec.Rights.NoNewPrivileges = slices.Equal(theirs["NoNewPrivs"], []string{"1"})
	return nil
}

func capabilitiesOf(status host.Status, set string) (uint64, error) {
	if len(status[set]) != 1 {
		return 0, fmt.Errorf("missing field %s", set)
	}
	return strconv.ParseUint(status[set][0], 16, 64)
}

// cgroupsOf returns the directories of the process's cgroups.
func cgroupsOf(home string) ([]string, error) {
	theirs, err := host.Cgroups(home)
	if err != nil {
		return nil, err
	}
	ours, err := host.Cgroups("/proc/self")
	if err != nil {
		return nil, err
	}
	mounts, err := mountinfo.GetMounts(func(mount *mountinfo.Info) (skip, stop bool) { return mount.Root != "/", false })
	if err != nil {
		return nil, err
	}
	var directories []string
	for _, controllers := range slices.Sorted(maps.Keys(theirs)) {
		path := theirs[controllers]
		if path == ours[controllers] {
			continue
		}
		root := host.CgroupMount(mounts, controllers)
		if root == "" {
			return nil, fmt.Errorf("cgroup hierarchy '%s' is not mounted", controllers)
		}
		directories = append(directories, filepath.Join(root, path))
	}
	return directories, nil
}

// limitsOfProcess returns the resource limits that differ from the agent's. It doesn't use prlimit(2), which would
// require more privileges.
func limitsOfProcess(home string) ([]shim.Limit, error) {
	theirs, err := os.ReadFile(filepath.Join(home, "limits"))
	if err != nil {
		return nil, err
	}
	ours, err := os.ReadFile("/proc/self/limits")
	if err != nil {
		return nil, err
	}
	own := strings.Split(string(ours), "\n")
	var limits []shim.Limit
	for i, line := range strings.Split(string(theirs), "\n") { // a header, and the limits in the order of their numbers
		const nameWidth = 26
		if i == 0 || len(line) < nameWidth || i < len(own) && line == own[i] {
			continue
		}
		values := append(strings.Fields(line[nameWidth:]), "", "")
		soft, err1 := parseLimit(values[0])
		hard, err2 := parseLimit(values[1])
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		limits = append(limits, shim.Limit{Resource: i - 1, Soft: soft, Hard: hard})
	}
	return limits, nil
}

func parseLimit(text string) (uint64, error) {
	if text == "unlimited" {
		return unix.RLIM_INFINITY, nil
	}
	return strconv.ParseUint(text, 10, 64)
}
