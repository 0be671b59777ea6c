package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/isolation/network"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/units"
)

// isolationFlags configure isolators. Security-related flags are rejected if --isolation doesn't contain their
// isolator.
type isolationFlags struct {
	netClsPrimary, netClsSecondary string
	devices                        *mesos.DeviceWhitelist
}

func defineIsolationFlags(set *flags.Set, options *node.AgentOptions) *isolationFlags {
	defer set.Section("Isolation")()
	f := &isolationFlags{}
	groups := &options.Cgroups
	set.TextVar(&groups.Hierarchy, "cgroups_hierarchy", "mount point of the cgroup hierarchies")
	set.TextVar(&groups.Root, "cgroups_root", "parent cgroup of all tasks")
	set.BoolVar(&groups.EnableCFS, "cgroups_enable_cfs", "enforce CPU limits with CFS quotas (with cgroups/cpu)")
	set.BoolVar(&groups.RevocableLowPriority, "revocable_cpu_low_priority", "run tasks with revocable CPUs at low priority (with cgroups/cpu)")
	set.BoolVar(&groups.CountProcesses, "cgroups_cpu_enable_pids_and_tids_count", "include the number of processes and threads in statistics (with cgroups/cpu)")
	set.BoolVar(&groups.LimitSwap, "cgroups_limit_swap", "limit memory and swap together to the memory of the task (with cgroups/mem)")
	set.Uint16Var(&groups.MaxProcessesPercent, "cgroups_max_processes_percent", "share of the host's processes and threads that one task may use (with cgroups/pids; 0: no limit)")
	set.TextVar(&f.netClsPrimary, "cgroups_net_cls_primary_handle", "upper 16 bits of the class ID of tasks' packets, such as 0x0012 (with cgroups/net_cls)")
	set.TextVar(&f.netClsSecondary, "cgroups_net_cls_secondary_handles", "range of the lower 16 bits, unique per task: 0x0001,0xffff (with cgroups/net_cls)")
	flags.MessageVar(set, &f.devices, "allowed_devices", `additional devices for tasks, in JSON: {"allowed_devices":[{"device":{"path":…},"access":{"read":true}}]}`)
	set.TextFunc("perf_events", "", "perf events to sample for each task, comma-separated (with cgroups/perf_event)",
		flags.Into(&groups.Perf.Events, cgroups.ParseEvents))
	set.DurationVar(&groups.Perf.Interval, "perf_interval", "interval between perf samples")
	set.DurationVar(&groups.Perf.Duration, "perf_duration", "duration of a perf sample")
	set.Section("Downloads and disk space")
	set.BoolVar(&options.Disk.Enforce, "enforce_container_disk_quota", "enforce disk limits of tasks (with disk/du or disk/xfs)")
	set.TextFunc("xfs_project_range", "[5000-10000]", "range of XFS project IDs for sandboxes and persistent volumes (with disk/xfs)",
		flags.Into(&options.Disk.Projects, disk.ParseProjects))
	set.BoolVar(&options.Disk.Kill, "xfs_kill_containers", "kill tasks that exceed their disk limit instead of failing their writes (with disk/xfs)")
	options.Disk.Headroom = disk.DefaultHeadroom
	set.BytesVar(&options.Disk.Headroom, "xfs_quota_headroom", "disk space beyond the limit in which --xfs_kill_containers notices that a task exceeds it")
	set.DurationVar(&options.Disk.Interval, "container_disk_watch_interval", "interval between checks of a task's disk usage")
	set.Section("Isolation")
	set.TextFunc("nvidia_gpu_devices", "", "indices of the GPUs for tasks, such as 0,1 (with gpu/nvidia; default: all)",
		flags.Into(&options.GPU.Devices, gpu.ParseDevices))
	return f
}

func (f *isolationFlags) check(options *node.AgentOptions) (err error) {
	if percent := options.Cgroups.MaxProcessesPercent; percent > 100 {
		return fmt.Errorf("flag --cgroups_max_processes_percent=%d: expected 0 to 100", percent)
	}
	options.Cgroups.NetCls, err = cgroups.ParseNetCls(f.netClsPrimary, f.netClsSecondary)
	options.Cgroups.AllowedDevices = f.devices.GetAllowedDevices()
	perf := options.Cgroups.Perf
	return errors.Join(err,
		when(f.devices != nil && !isolators.Has(options.Isolation, "cgroups/devices") && !isolators.Has(options.Isolation, "linux/devices"),
			"flag --allowed_devices requires cgroups/devices or linux/devices in --isolation"),
		when(options.Disk.Enforce && !isolators.Has(options.Isolation, "disk/du") && !isolators.Has(options.Isolation, "disk/xfs"),
			"flag --enforce_container_disk_quota requires disk/du or disk/xfs in --isolation"),
		when(options.Disk.Kill && !(options.Disk.Enforce && isolators.Has(options.Isolation, "disk/xfs")),
			"flag --xfs_kill_containers requires --enforce_container_disk_quota, and disk/xfs in --isolation"),
		when(options.GPU.Devices != nil && !isolators.Has(options.Isolation, "gpu/nvidia"),
			"flag --nvidia_gpu_devices requires gpu/nvidia in --isolation"),
		when(options.Disk.Interval == 0, "flag --container_disk_watch_interval=0ns: must be greater than zero"),
		when(perf.Duration < time.Millisecond || perf.Duration > perf.Interval,
			"flag --perf_duration=%s: expected at least 1ms, and at most --perf_interval", units.FormatDuration(perf.Duration)),
	)
}

// defineNetworkFlags defines the flags for container networks and for the host ports that containers may use.
func defineNetworkFlags(set *flags.Set, options *network.Options) {
	defer set.Section("Container networks")()
	set.TextFunc("network_cni_config_dir", "", "directories with CNI network configurations, colon-separated; enables network/cni", folders(&options.ConfigDirs))
	set.TextFunc("network_cni_plugins_dir", "", "directories with CNI plugins, colon-separated (with network/cni)", folders(&options.PluginDirs))
	set.JSONFunc("default_container_dns", "DNS settings for containers in networks whose plugins provide none, in JSON", func(text string) (err error) {
		if options.DNS, err = network.ParseDNS(text); err == nil {
			options.DockerDNS, err = network.ParseDockerDNS(text)
		}
		return err
	})
	set.BoolVar(&options.HostPorts.Named, "named_ports", "give ports outside --resources, such as 80, to containers that name them, unless the host needs them")
	// `troupe host add` of 0.4.0 has stored this setting. Without it, the upgrade would open ports.
	set.BoolVar(&options.HostPorts.ClosePrivate, "close_private_ports", "close the private ports of app versions from before 0.5.0 without a firewall")
	set.Lookup("close_private_ports").Hidden = true
	options.HostPorts.Reserved = func() map[routing.HostPort]string { return enabledPorts("/") }
	set.Uint16Var(&options.TunnelPort, "network_port", "UDP port of the tunnel for the network troupe; 0: the one after --port")
	set.BoolVar(&options.Persist, "network_cni_root_dir_persist", "keep the network state of containers across reboots")
	set.BoolVar(&options.Metrics, "network_cni_metrics", "collect metrics of containers' network interfaces")
	set.BoolVar(&options.Ports.Enforce, "enforce_container_ports", "kill tasks that listen on unassigned ports, instead of only logging them (with network/ports)")
	set.DurationVar(&options.Ports.Interval, "container_ports_watch_interval", "interval between checks of listening ports (with network/ports)")
	set.TextFunc("container_ports_isolated_range", "", "ports to check, such as [0-35000] (with network/ports; default: all)",
		flags.Into(&options.Ports.Watched, network.ParsePorts))
	set.BoolVar(&options.Ports.Offered, "check_agent_port_range_only", "check only ports that the agent offers (with network/ports)")
}

// withNetworks adds network/cni to --isolation if a folder of CNI is set, as in Mesos. The isolator requires both.
func withNetworks(isolation string, options network.Options) string {
	if len(options.ConfigDirs)+len(options.PluginDirs) == 0 || isolators.Has(isolation, "network/cni") {
		return isolation
	}
	return cmp.Or(isolation, isolators.Default) + ",network/cni"
}

// folders parses a search path.
func folders(into *[]string) func(string) error {
	return func(path string) error {
		*into = strings.FieldsFunc(path, func(r rune) bool { return r == ':' })
		return nil
	}
}

func checkNetwork(options network.Options) error {
	return errors.Join(
		when(options.Ports.Interval <= 0, "flag --container_ports_watch_interval=0ns: must be greater than zero"),
		when(options.Ports.Offered && options.Ports.Watched != nil, "flags --check_agent_port_range_only and --container_ports_isolated_range can't be used together"),
	)
}
