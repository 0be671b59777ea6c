package isolators

import (
	"strings"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/linux"
	"github.com/troupe-project/troupe/isolation/namespaces"
	networks "github.com/troupe-project/troupe/isolation/network"
)

// posix isolators only measure, and work for any user.
var posix = []Kind{
	{Name: "posix/cpu", About: "measures CPU usage without limits",
		New: func(Options) (container.Isolator, error) { return container.NewPosixCPU(), nil }},
	{Name: "posix/mem", About: "measures memory usage without limits",
		New: func(Options) (container.Isolator, error) { return container.NewPosixMem(), nil }},
}

// cgroupKinds are the isolators that use cgroups.
var cgroupKinds = []Kind{
	{Name: "cgroups/cpu", About: "distributes CPU time by the requested CPUs and enforces limits", Leaves: true, New: newCgroup(cgroups.NewCPU)},
	{Name: "cgroups/mem", About: "kills containers that exceed their memory limit", Leaves: true, New: newCgroup(cgroups.NewMem)},
	{Name: "cgroups/pids", About: "counts processes and threads", Leaves: true, New: newCgroup(cgroups.NewPIDs)},
	{Name: "cgroups/blkio", About: "counts disk reads and writes", Leaves: true, New: newCgroup(cgroups.NewBlkIO)},
	{Name: "cgroups/devices", About: "allows only the usual devices and those of --allowed_devices", Leaves: true, New: newCgroup(cgroups.NewDevices)},
	{Name: "cgroups/cpuset", About: "creates groups in which CPUs and memory nodes can be assigned", Leaves: true, New: newCgroup(cgroups.NewCPUSet)},
	{Name: "cgroups/hugetlb", About: "creates groups in which huge pages can be limited", Leaves: true, New: newCgroup(cgroups.NewHugeTLB)},
	{Name: "cgroups/net_cls", About: "marks the packets of each container for filters of the host", Needs: "cgroups of version 1", Leaves: true, New: newCgroup(cgroups.NewNetCls)},
	{Name: "cgroups/perf_event", About: "samples the events of --perf_events", Leaves: true, New: newCgroup(cgroups.NewPerfEvent)},
	{Name: allCgroups, About: "all of the above that the host supports", New: included(allCgroups)},
}

const allCgroups = "cgroups/all"

// cgroupsOf returns the names of the cgroup isolators that the host supports.
func cgroupsOf(options cgroups.Options) []string {
	var names []string
	for _, kind := range cgroupKinds {
		subsystem := strings.TrimPrefix(kind.Name, "cgroups/")
		if subsystem == "mem" {
			subsystem = "memory"
		}
		if kind.Name != allCgroups && options.Has(subsystem) {
			names = append(names, kind.Name)
		}
	}
	return names
}

func newCgroup(make func(cgroups.Options) (container.Isolator, error)) func(Options) (container.Isolator, error) {
	return func(options Options) (container.Isolator, error) {
		options.Cgroups.Log = options.Log
		return make(options.Cgroups)
	}
}

// namespaces are the isolators for namespaces and privileges. linux/seccomp follows linux/capabilities because its
// profiles depend on the capabilities.
var namespaceKinds = []Kind{
	{Name: "namespaces/pid", About: "hides the processes of other containers", Needs: "root",
		New: func(options Options) (container.Isolator, error) { return namespaces.NewPID(options.PID) }},
	{Name: "namespaces/ipc", About: "separates shared memory, semaphores and message queues", Needs: "root", Leaves: true,
		New: func(options Options) (container.Isolator, error) { return options.IPC.New(options.RuntimeDir) }},
	{Name: "linux/capabilities", About: "limits the privileges of root in a container, or grants some of them to other users", Needs: "root",
		New: func(options Options) (container.Isolator, error) { return linux.NewCapabilities(options.Linux) }},
	{Name: "linux/seccomp", About: "filters system calls with profiles in Docker's format", Needs: "root and --seccomp_config_dir",
		New: func(options Options) (container.Isolator, error) { return linux.NewSeccomp(options.Linux) }},
	{Name: "linux/nnp", About: "prevents programs such as sudo from gaining privileges",
		New: func(Options) (container.Isolator, error) { return linux.NewNNP() }},
	{Name: "posix/rlimits", About: "sets resource limits that containers request; always enabled", New: included("posix/rlimits")},
}

// filesystem are the isolators for files. Mesos has an isolator for each kind of volume and adds them to
// filesystem/linux automatically.
var filesystemKinds = []Kind{
	{Name: "filesystem/posix", About: "provides volumes as links in the sandbox", New: included("filesystem/posix")},
	{Name: "filesystem/linux", About: "provides volumes as mounts that only the container sees; enables container images", Needs: "root", Leaves: true,
		New: func(options Options) (container.Isolator, error) { return filesystem.NewLinux(options.Files) }},
	{Name: "linux/devices", About: "adds the devices of --allowed_devices to containers with an image", Needs: "filesystem/linux",
		New: func(options Options) (container.Isolator, error) {
			return filesystem.NewDevices(options.Cgroups.AllowedDevices)
		}},
	{Name: "docker/runtime", About: "uses the image's program, environment and working directory as defaults",
		Needs: "filesystem/linux",
		New:   func(options Options) (container.Isolator, error) { return filesystem.NewDockerRuntime(options.Files) }},
	{Name: "volume/host_path", About: "volumes from the host; part of filesystem/linux", New: included("volume/host_path")},
	{Name: "volume/image", About: "volumes from an image; part of filesystem/linux", New: included("volume/image")},
	{Name: "volume/sandbox_path", About: "volumes from the sandbox of the container or its parent; part of filesystem/linux", New: included("volume/sandbox_path")},
	{Name: "environment_secret", About: "provides secrets as environment variables; always enabled", New: included("environment_secret")},
	{Name: "volume/secret", About: "provides secrets as files in memory", Needs: "filesystem/linux",
		New: func(Options) (container.Isolator, error) { return filesystem.NewSecret(), nil }},
	{Name: "docker/volume", About: "mounts volumes of Docker plugins", Needs: "filesystem/linux and the program dvdcli", Leaves: true,
		New: func(options Options) (container.Isolator, error) {
			return options.Files.NewDockerVolumes(options.RuntimeDir, options.Log)
		}},
	{Name: "volume/csi", About: "mounts volumes of CSI plugins", Needs: "filesystem/linux and --csi_plugin_config_dir", Leaves: true,
		New: func(options Options) (container.Isolator, error) {
			return options.Files.NewCSIVolumes(options.WorkDir, options.Log)
		}},
}

// included creates an isolator that does nothing, because the containerizer or another isolator includes its function.
func included(name string) func(Options) (container.Isolator, error) {
	return func(Options) (container.Isolator, error) { return noop{name: name}, nil }
}

type noop struct {
	container.Defaults
	name string
}

func (n noop) Name() string { return n.name }

// disks are the isolators for disk space.
var disks = []Kind{
	{Name: "disk/du", About: "measures disk usage; with --enforce_container_disk_quota, kills containers that exceed their limit",
		New: func(options Options) (container.Isolator, error) {
			options.Disk.WorkDir, options.Disk.Log = options.WorkDir, options.Log
			if options.Files.Images != nil {
				options.Disk.Changes = options.Files.Images.Changes
			}
			return disk.NewDU(options.Disk)
		}},
	{Name: "disk/xfs", About: "measures disk usage with XFS quotas; with --enforce_container_disk_quota, writes beyond the limit fail",
		Needs: "root, --work_dir on XFS with pquota", Leaves: true, New: func(options Options) (container.Isolator, error) {
			options.Disk.WorkDir, options.Disk.Log = options.WorkDir, options.Log
			return disk.NewXFS(options.Disk)
		}},
}

// gpus are the isolators for GPUs.
var gpus = []Kind{
	{Name: "gpu/nvidia", About: "assigns whole Nvidia GPUs to containers", Needs: "cgroups/devices",
		New: func(options Options) (container.Isolator, error) {
			return gpu.New(options.GPU, options.Cgroups.Granted), nil
		}},
}

// network are the isolators for networks. They follow filesystem because they replace files that it mounts from the
// host.
var network = []Kind{
	{Name: "network/cni", About: "connects containers to a built-in bridge and to CNI networks", Needs: "root", Leaves: true,
		New: func(options Options) (container.Isolator, error) {
			directory := options.RuntimeDir
			if options.Network.Persist {
				directory = options.WorkDir
			}
			options.Network.Log = options.Log
			return networks.NewCNI(directory, options.Network)
		}},
	{Name: "network/ports", About: "reports containers on the host's network that listen on unassigned ports",
		New: func(options Options) (container.Isolator, error) {
			return networks.NewPorts(options.Network.Ports, options.Resources, options.Log)
		}},
}
