package dockerrun

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/docker/go-units"
	"github.com/moby/sys/mountinfo"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/pattern"
)

// restricted are the flags of file systems that contain no programs and devices.
const restricted = syscall.MS_NOSUID | syscall.MS_NODEV | syscall.MS_NOEXEC

// mountFlags contains the options of a tmpfs that set or clear a flag of mount(2).
var mountFlags = map[string]struct{ set, clear uintptr }{
	"ro": {set: syscall.MS_RDONLY}, "rw": {clear: syscall.MS_RDONLY},
	"noexec": {set: syscall.MS_NOEXEC}, "exec": {clear: syscall.MS_NOEXEC},
	"nosuid": {set: syscall.MS_NOSUID}, "suid": {clear: syscall.MS_NOSUID},
	"nodev": {set: syscall.MS_NODEV}, "dev": {clear: syscall.MS_NODEV},
	"noatime": {set: syscall.MS_NOATIME}, "atime": {clear: syscall.MS_NOATIME}, "relatime": {}, "defaults": {}, "": {},
}

func (o *Options) addTmpfs(value string) error {
	target, options, _ := strings.Cut(value, ":")
	mount := shim.Mount{Source: "tmpfs", Target: path.Clean(target), Type: "tmpfs", Flags: restricted}
	if !path.IsAbs(target) || mount.Target == "/" {
		return errors.New("expected PATH[:OPTIONS] with an absolute path other than /")
	}
	var data []string
	for option := range strings.SplitSeq(options, ",") {
		name, _, _ := strings.Cut(option, "=")
		if flag, ok := mountFlags[option]; ok {
			mount.Flags = mount.Flags&^flag.clear | flag.set
		} else if slices.Contains([]string{"size", "mode", "uid", "gid", "nr_inodes", "nr_blocks"}, name) {
			data = append(data, option)
		} else {
			return fmt.Errorf("unknown option '%s'; expected options such as size=64m,mode=1777,exec", option)
		}
	}
	mount.Options = strings.Join(data, ",")
	o.tmpfs = append(o.tmpfs, mount)
	return nil
}

func (o *Options) setShmSize(value string) error {
	size, err := units.RAMInBytes(value)
	if err != nil || size <= 0 {
		return errors.New("expected a size such as 256m")
	}
	return o.addTmpfs(fmt.Sprint("/dev/shm:mode=1777,size=", size))
}

// Device is a device of the host in a container.
type Device struct {
	Host, Container string
	// Access is a combination of the letters r, w and m.
	Access string
}

func (o *Options) addDevice(value string) error {
	parts := strings.Split(value, ":")
	device := Device{Host: parts[0], Container: parts[0], Access: "rwm"}
	if last := parts[len(parts)-1]; len(parts) > 1 && last != "" && strings.Trim(last, "rwm") == "" {
		device.Access = sortAccess(last)
		parts = parts[:len(parts)-1]
	}
	if device.Container = parts[len(parts)-1]; len(parts) > 2 || !path.IsAbs(device.Host) || !path.IsAbs(device.Container) {
		return errors.New("expected HOST_PATH[:PATH][:ACCESS], such as /dev/fuse or /dev/sdb:/dev/disk:r")
	}
	o.Devices = append(o.Devices, device)
	return nil
}

// sortAccess returns the letters r, w and m of a text in the order in which the kernel lists them.
func sortAccess(access string) string {
	return strings.Map(func(letter rune) rune {
		if !strings.ContainsRune(access, letter) {
			return -1
		}
		return letter
	}, "rwm")
}

// DeviceRule has the fields of cgroups.DeviceRule.
type DeviceRule struct {
	Kind         byte
	Major, Minor int64
	Access       string
}

var deviceRule = pattern.Of(`^([abc]) (\d{1,7}|\*):(\d{1,7}|\*) ([rwm]{1,3})$`)

func (o *Options) addDeviceRule(value string) error {
	parts := deviceRule().FindStringSubmatch(value)
	if parts == nil {
		return errors.New("expected TYPE MAJOR:MINOR ACCESS, such as c 189:* rwm")
	}
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(strings.Replace(text, "*", "-1", 1), 10, 64)
		return n
	}
	for _, kind := range []byte(strings.Replace(parts[1], "a", "bc", 1)) {
		o.DeviceRules = append(o.DeviceRules, DeviceRule{kind, number(parts[2]), number(parts[3]), sortAccess(parts[4])})
	}
	return nil
}

// DeviceFiles returns Devices with the links on the host resolved, and directories replaced by the devices in them.
func (o *Options) DeviceFiles() ([]Device, error) {
	var files []Device
	if o.isPrivileged() {
		files = hostDevices()
	}
	for _, device := range o.Devices {
		before := len(files)
		root, err := filepath.EvalSymlinks(device.Host)
		if err == nil {
			err = filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
				if err == nil && entry.Type()&fs.ModeDevice != 0 {
					files = append(files, Device{file, path.Join(device.Container, strings.TrimPrefix(file, root)), device.Access})
				}
				return err
			})
		}
		if err == nil && len(files) == before {
			err = errors.New("not a device")
		}
		if err != nil {
			return nil, fmt.Errorf("the container parameter device=%s: %w", device.Host, err)
		}
	}
	return files, nil
}

// addMounts adds the file systems in which Docker's containers differ from those of the type MESOS.
func (o *Options) addMounts(spec *shim.Spec, image Image) error {
	cgroups, err := cgroupMounts()
	if err != nil {
		return fmt.Errorf("find the host's cgroups: %w", err)
	}
	if at := slices.IndexFunc(spec.Mounts, func(m shim.Mount) bool { return m.Target == cgroupRoot }); at >= 0 {
		spec.Mounts = slices.Replace(spec.Mounts, at, at+1, cgroups...)
		spec.Namespaces |= syscall.CLONE_NEWCGROUP
	}
	if at := slices.IndexFunc(spec.Mounts, func(m shim.Mount) bool { return m.Target == "/dev" }); at >= 0 {
		spec.Mounts[at].Flags &^= syscall.MS_NOEXEC
	}
	if o.isPrivileged() {
		o.unprotect(spec)
	}
	if at := slices.IndexFunc(spec.Mounts, func(m shim.Mount) bool { return m.Target == "/dev/shm" }); at >= 0 && o.hostIPC {
		spec.Mounts[at] = shim.Mount{Source: "/dev/shm", Target: "/dev/shm", Flags: syscall.MS_BIND}
	}
	if hasMessageQueues() {
		spec.Mounts = append(spec.Mounts, shim.Mount{Source: "mqueue", Target: "/dev/mqueue", Type: "mqueue", Flags: restricted})
	}
	devices, err := o.DeviceFiles()
	if err != nil {
		return err
	}
	for _, device := range devices {
		spec.Mounts = append(spec.Mounts, shim.Mount{Source: device.Host, Target: device.Container, Flags: syscall.MS_BIND})
	}
	for _, tmpfs := range o.tmpfs { // A tmpfs must not cover the volumes below it.
		at := slices.IndexFunc(spec.Mounts, func(m shim.Mount) bool { return strings.HasPrefix(m.Target, tmpfs.Target+"/") })
		if at < 0 {
			at = len(spec.Mounts)
		}
		spec.Mounts = slices.Insert(spec.Mounts, at, tmpfs)
	}
	if spec.ReadOnlyRoot = o.readOnly; o.readOnly {
		var volumes []shim.Mount
		for _, volume := range slices.Sorted(maps.Keys(image.Config.Volumes)) {
			volumes = append(volumes, shim.Mount{Target: path.Join("/", volume), Type: shim.Writable})
		}
		spec.Mounts = slices.Concat(volumes, spec.Mounts)
	}
	return nil
}

var hasMessageQueues = sync.OnceValue(func() bool {
	_, err := os.Stat("/proc/sys/fs/mqueue")
	return err == nil
})

const cgroupRoot = "/sys/fs/cgroup"

// cgroupMounts returns read-only mounts of the host's cgroup hierarchies. In a new cgroup namespace, they show only the
// container's own groups, so that programs find their limits at the top.
var cgroupMounts = sync.OnceValues(func() ([]shim.Mount, error) {
	mounted, err := mountinfo.GetMounts(mountinfo.PrefixFilter(cgroupRoot))
	if err != nil {
		return nil, err
	}
	groups, err := host.Cgroups("/proc/self")
	if err != nil {
		return nil, err
	}
	const flags = restricted | syscall.MS_RDONLY
	if host.CgroupMount(mounted, "") == cgroupRoot {
		return []shim.Mount{{Source: "cgroup", Target: cgroupRoot, Type: "cgroup2", Flags: flags}}, nil
	}
	mounts := []shim.Mount{{Source: "tmpfs", Target: cgroupRoot, Type: "tmpfs", Flags: restricted, Options: "mode=755"}}
	for _, controllers := range slices.Sorted(maps.Keys(groups)) {
		target := host.CgroupMount(mounted, controllers)
		if target == "" || controllers == "" { // With version 1, the hierarchy of version 2 has no limits.
			continue
		}
		mounts = append(mounts, shim.Mount{Source: "cgroup", Target: target, Type: "cgroup", Flags: flags, Options: controllers})
		if name := path.Base(target); strings.Contains(name, ",") { // such as cpu,cpuacct
			for controller := range strings.SplitSeq(name, ",") {
				mounts = append(mounts, shim.Mount{Source: name, Target: path.Join(cgroupRoot, controller), Type: shim.Symlink})
			}
		}
	}
	return append(mounts, shim.Mount{Source: "tmpfs", Target: cgroupRoot, Type: "tmpfs", Flags: flags | syscall.MS_REMOUNT}), nil
})
