package freeze

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
)

// cgroup is the path of the file that freezes a cgroup with its children.
type cgroup string

// The names of this file in cgroup v1 and v2.
const (
	fileV1 = "freezer.state"
	fileV2 = "cgroup.freeze"
)

// findCgroup returns the cgroup with a name that contains a process, if the caller may freeze it.
func findCgroup(pid int, name string) (cgroup, bool) {
	groups, err := host.Cgroups(fmt.Sprintf("/proc/%d", pid))
	if err != nil || name == "" {
		return "", false
	}
	mounts, _ := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup", "cgroup2"))
	for _, version := range []struct{ hierarchy, file string }{{"freezer", fileV1}, {"", fileV2}} {
		root, parts := host.CgroupMount(mounts, version.hierarchy), strings.Split(groups[version.hierarchy], "/")
		own := slices.IndexFunc(parts, func(part string) bool { return part == name || strings.HasSuffix(part, "-"+name+".scope") })
		if file := filepath.Join(root, filepath.Join(parts[:own+1]...), version.file); root != "" && own >= 0 && unix.Access(file, unix.W_OK) == nil {
			return cgroup(file), true
		}
	}
	return "", false
}

// isRemoved reports whether an error means that the container has terminated.
func isRemoved(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENODEV)
}

func (c cgroup) set(frozen bool) error {
	value := map[bool]string{true: "1", false: "0"}[frozen]
	if filepath.Base(string(c)) == fileV1 {
		value = map[bool]string{true: "FROZEN", false: "THAWED"}[frozen]
	}
	file, err := os.OpenFile(string(c), os.O_WRONLY, 0)
	if err == nil {
		_, err = file.WriteString(value)
		file.Close()
	}
	if isRemoved(err) {
		return nil
	}
	return err
}

func (c cgroup) isFrozen() bool {
	file, frozen := string(c), "FROZEN"
	if filepath.Base(file) == fileV2 {
		file, frozen = filepath.Join(filepath.Dir(file), "cgroup.events"), "frozen 1"
	}
	content, err := os.ReadFile(file)
	return isRemoved(err) || strings.Contains(string(content), frozen)
}

func (c cgroup) freeze(ctx context.Context, record *os.File) (err error) {
	if c.isFrozen() {
		return nil
	}
	if _, err := fmt.Fprintf(record, cgroupLine, string(c)); err != nil {
		return err
	}
	// In v1, a process that forks at that moment can be missed until the state is written again.
	expired := await(ctx, func() bool {
		err = c.set(true)
		return err != nil || c.isFrozen()
	})
	return errors.Join(expired, err)
}
