package daemon

import (
	"cmp"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/units"
)

// agentFlags are the flags of mesos-agent with the same names and defaults. Each one sets an option of the node, which
// contains its default (node.DefaultAgent). Only flags that need further processing have a field here.
type agentFlags struct {
	set *flags.Set
	*listenFlags
	*loggingFlags
	*traceFlags
	*metricsFlags
	*imageFlags
	*isolationFlags
	*dockerFlags
	*loggerFlags
	*oversubscriptionFlags
	modules        *moduleFlags
	auth           *agentAuthFlags
	options        node.AgentOptions
	master         string
	sessionTimeout time.Duration
}

func newAgentFlags(set *flags.Set) *agentFlags {
	defer set.Section("")()
	f := &agentFlags{
		set: set, options: node.DefaultAgent(cli.WorkDir),
		listenFlags: defineListenFlags(set, 5051), loggingFlags: defineLoggingFlags(set), traceFlags: defineTraceFlags(set),
		metricsFlags: defineMetricsFlags(set),
		auth:         defineAgentAuthFlags(set),
	}
	options, agent := &f.options, f.options.Agent
	options.Heartbeat = 30 * time.Second
	options.Systemd = true // only for the service, not for programs that embed an agent
	*agent.ReconfigurationPolicy = "equal"
	f.imageFlags = defineImageFlags(set, options)
	f.isolationFlags = defineIsolationFlags(set, options)
	f.dockerFlags = defineDockerFlags(set)
	defineRightsFlags(set, &options.Rights)
	defineNetworkFlags(set, &options.Network)
	defineSessionTimeout(set, &f.sessionTimeout)
	set.TextVar(&f.master, "master", cli.MasterForms)
	set.NanosVar(agent.RegistrationBackoffFactorNanos, "registration_backoff_factor", "maximum random delay before registration with a master; doubles with each attempt")
	set.TextVar(&agent.WorkDir, "work_dir", "directory for sandboxes and checkpoints; must survive a reboot")
	set.TextVar(&options.RuntimeDir, "runtime_dir", "directory for the state of running containers (default: run/ in --work_dir)")
	set.TextVar(&options.Resources, "resources", "resources to offer, name(role):value;… or JSON (default: detected cpus, mem, disk and ports)")
	set.TextVar(&options.DefaultRole, "default_role", "role of resources without one")
	set.TextVar(&options.Attributes, "attributes", "attributes of this agent that frameworks see: name:value;…")
	set.JSONFunc("domain", "fault domain of the agent, in JSON: {\"fault_domain\":{\"region\":{\"name\":…},\"zone\":{\"name\":…}}}", flags.Into(&agent.Info.Domain, parseDomain))
	set.TextVar(agent.ReconfigurationPolicy, "reconfiguration_policy", "allowed changes of resources and attributes across restarts: equal (none), additive, or resize (also smaller amounts)")
	set.TextVar(agent.Recover, "recover", "reconnect to running executors, stop them and exit, or cleanup: also give up the agent ID")
	set.BoolVar(&agent.Strict, "strict", "exit if any checkpointed state can't be read")
	agent.DisplayName = joinedName()
	set.BoolVar(&agent.StayGone, "stay_gone", "exit with status 5 at each start after being marked as gone while connected, until troupe join")
	set.TextFunc("hooks", "", "names of compiled-in hooks that receive container events, comma-separated", flags.Into(&options.Hooks, container.NewHooks))
	set.BoolVar(&options.Systemd, "systemd_enable_support", "run containers outside the agent's systemd service, so that stopping it leaves them running")

	set.Section("Executors and tasks")
	set.NanosVar(agent.ExecutorRegistrationTimeoutNanos, "executor_registration_timeout", "timeout for an executor to register after its container starts")
	set.NanosVar(agent.ExecutorReregistrationTimeoutNanos, "executor_reregistration_timeout", "timeout for executors to re-register after an agent restart; at most 15secs")
	set.NanosVar(agent.ExecutorShutdownGracePeriodNanos, "executor_shutdown_grace_period", "time for an executor to shut down before it is killed")
	set.NanosVar(agent.RecoveryTimeoutNanos, "recovery_timeout", "how long executors wait for a restarting agent before they exit")
	set.BoolVar(&agent.SwitchUser, "switch_user", "run tasks as the user that the framework or task specifies")
	set.DurationVar(&options.Heartbeat, "http_heartbeat_interval", "interval of heartbeats in the output streams of containers")
	set.JSONFunc("executor_environment_variables", "environment variables for all executors, as a JSON object", flags.Into(&agent.ExecutorEnvironmentVariables, flags.Variables))
	flags.MessageVar(set, &agent.DefaultContainerInfo, "default_container_info", "ContainerInfo in JSON for executors without one")
	set.Uint32Var(agent.MaxCompletedExecutorsPerFramework, "max_completed_executors_per_framework", "number of completed executors to keep per framework")
	f.modules = defineModuleFlags(set, "modules of Mesos, in JSON; only settings of container loggers and oversubscription are used")
	f.loggerFlags = defineLoggerFlags(set, f.modules)
	set.TextVar(&options.TaskLogLinks, "task_log_links", "directory for links to the output of tasks, for log collectors (see docs/operations/monitoring.md)")
	options.BalancerDir = defaultServiceDir("lb")
	set.TextVar(&options.BalancerDir, "balancer_dir", "--work_dir of the load balancer on this host, whose history the agent serves; empty: none")
	set.TextFunc("secret_resolver", "", "first source of secrets for tasks: "+secret.Help(), flags.Into(&options.Secrets, secret.New))

	set.Section("Isolation")
	set.TextVar(&options.Isolation, "isolation", "isolators for containers, comma-separated (see docs/mesos/isolators.md); auto: all that the host supports")
	set.BoolVar(&options.IPC.Alone, "disallow_sharing_agent_ipc_namespace", "reject tasks that request the host's IPC namespace (with namespaces/ipc)")
	set.BytesVar(&options.IPC.ShmSize, "default_container_shm_size", "size of /dev/shm in containers with their own IPC namespace (with namespaces/ipc; default: half of the memory)")
	set.BoolVar(&options.PID.Alone, "disallow_sharing_agent_pid_namespace", "reject tasks that request the host's PID namespace (with namespaces/pid)")
	set.Text("launcher", "posix", "task launcher: posix or linux; they differ only if cgroups are used")

	f.oversubscriptionFlags = defineOversubscriptionFlags(set, agent, f.modules)

	set.Section("Volumes")
	set.TextVar(&options.Files.CSIPlugins, "csi_plugin_config_dir", "directory with the configurations of CSI plugins in the format of Mesos (with volume/csi)")
	set.TextVar(&options.VolumeGroups, "volume_gid_range", "range of group IDs, such as [10000-20000], for volumes that tasks of different users in a pod share")
	set.BoolVar(&options.PrivateTaskFiles, "private_task_files", "close sandboxes and volumes on disk to all users but root and the task's user")
	set.TextFunc("host_path_volume_force_creation", "", "directories, colon-separated, below which missing host paths of volumes are created", folders(&options.CreateHostPaths))

	set.Section("Downloads and disk space")
	set.TextVar(&options.FetcherCacheDir, "fetcher_cache_dir", "directory for cached downloads (default: fetch/ in --work_dir)")
	set.BytesVar(&options.FetcherCacheSize, "fetcher_cache_size", "maximum size of the download cache; 0B disables it")
	set.DurationVar(&options.FetcherStallTimeout, "fetcher_stall_timeout", "fail a download after this long without progress")
	set.TextVar(&options.FrameworksHome, "frameworks_home", "base directory for relative paths in URIs")
	set.TextVar(&options.HadoopHome, "hadoop_home", "directory of the Hadoop client, which downloads URIs such as hdfs:// (default: HADOOP_HOME, or found in PATH)")
	set.NanosVar(agent.GcDelayNanos, "gc_delay", "how long to keep sandboxes of finished executors, disk space permitting")
	set.BoolVar(&options.CollectNestedSandboxes, "gc_non_executor_container_sandboxes", "also delete sandboxes of finished nested containers after --gc_delay, while their executor is running")
	set.Float64Var(&agent.GcDiskHeadroom, "gc_disk_headroom", "fraction of the disk to keep free, 0 to 1")
	set.NanosVar(agent.DiskWatchIntervalNanos, "disk_watch_interval", "interval between checks of disk usage")

	set.Optional("default_container_shm_size")
	set.Secret("docker_config", "executor_environment_variables")
	set.Alias("allowed_capabilities", "effective_capabilities")
	set.Alias("executor_secret_key", "jwt_secret_key")
	set.Alias("slave_subsystems", "agent_subsystems")
	unusedByAgent.Define(set)
	set.Gather(f.check)
	useSafeDefaults(set, "agent")
	return f
}

// check returns all invalid values in a single error.
func (f *agentFlags) check() error {
	options, agent := f.options, f.options.Agent
	_, wrongAttributes := resources.ParseAttributes(options.Attributes)
	given, wrongResources := resources.ParseList(options.Resources, options.DefaultRole)
	_, wrongLogger := f.loggerFlags.apply()
	reregistration := time.Duration(agent.GetExecutorReregistrationTimeoutNanos())
	return errors.Join(
		unusedByAgent.Check(f.set),
		f.dockerFlags.check(f.set), wrongLogger, f.modules.check(), f.oversubscriptionFlags.apply(agent),
		isolators.Check(options.Isolation), f.isolationFlags.check(&f.options), f.imageFlags.check(f.set, options), checkRights(f.set, options.Isolation), checkNetwork(options.Network),
		f.set.OneOf("launcher", "posix", "linux"),
		f.set.Required("master"),
		f.set.OneOf("recover", "reconnect", "cleanup", recoverStop),
		f.set.OneOf("reconfiguration_policy", "equal", "additive", "resize"),
		checkSessionTimeout(f.sessionTimeout),
		when(agent.WorkDir != "" && !filepath.IsAbs(agent.WorkDir), "flag --work_dir=%s: expected an absolute path", agent.WorkDir),
		when(options.TaskLogLinks != "" && !filepath.IsAbs(options.TaskLogLinks), "flag --task_log_links=%s: expected an absolute path", options.TaskLogLinks),
		when(reregistration > 15*time.Second,
			"flag --executor_reregistration_timeout=%s: expected at most 15secs", units.FormatDuration(reregistration)),
		when(slices.ContainsFunc(options.CreateHostPaths, func(path string) bool { return !filepath.IsAbs(path) }),
			"flag --host_path_volume_force_creation: expected absolute paths"),
		when(options.Heartbeat <= 0, "flag --http_heartbeat_interval=0ns: must be greater than zero"),
		// A delay of zero would cause an endless loop.
		when(agent.GetRegistrationBackoffFactorNanos() == 0, "flag --registration_backoff_factor=0ns: must be greater than zero"),
		when(agent.GetDiskWatchIntervalNanos() == 0, "flag --disk_watch_interval=0ns: must be greater than zero"),
		when(!(agent.GcDiskHeadroom >= 0 && agent.GcDiskHeadroom <= 1), // includes NaN
			"flag --gc_disk_headroom=%v: expected 0 to 1", agent.GcDiskHeadroom),
		inFlag("resources", wrongResources), inFlag("resources", resources.CheckNames(given)),
		inFlag("attributes", wrongAttributes), inFlag("attributes", resources.CheckSeparators(options.Attributes)), f.traceFlags.check(), f.metricsFlags.check(),
	)
}

// tellAddress passes the agent's configured IP address to executors. Programs built for Mesos read this variable, and
// may be unable to determine the address without DNS.
func (f *agentFlags) tellAddress(config *local.AgentConfig, place node.Place) {
	const name = "LIBPROCESS_IP"
	ip, _, err := net.SplitHostPort(place.Bind)
	if _, given := config.ExecutorEnvironmentVariables[name]; given || err != nil || f.ip == "" && f.ipDiscoveryCommand == "" {
		return
	}
	if config.ExecutorEnvironmentVariables == nil {
		config.ExecutorEnvironmentVariables = map[string]string{}
	}
	config.ExecutorEnvironmentVariables[name] = ip
}

// libmesosFolders are the folders that can contain libmesos: the one for a copy that remains when the package mesos is
// replaced, and those of Mesos packages.
var libmesosFolders = []string{"/usr/local/lib/mesos", "/usr/lib", "/usr/lib64", "/usr/local/lib"}

// installedLibmesos returns the path of libmesos; empty: it isn't installed.
func installedLibmesos() string {
	for _, folder := range libmesosFolders {
		path := filepath.Join(folder, "libmesos.so")
		if _, err := os.Stat(path); err == nil {
			return path
		}
		if versions, _ := filepath.Glob(filepath.Join(folder, "libmesos-*.so")); len(versions) > 0 {
			return versions[len(versions)-1]
		}
	}
	return ""
}

// passLibmesos passes the path of libmesos to executors, since those in Java and Python load it. As in Mesos, it comes
// from the agent's environment or from an installed package.
func passLibmesos(config *local.AgentConfig) {
	installed := installedLibmesos()
	for _, name := range []string{"MESOS_NATIVE_JAVA_LIBRARY", "MESOS_NATIVE_LIBRARY"} {
		path := cmp.Or(os.Getenv(name), installed)
		if _, given := config.ExecutorEnvironmentVariables[name]; given || path == "" {
			continue
		}
		if config.ExecutorEnvironmentVariables == nil {
			config.ExecutorEnvironmentVariables = map[string]string{}
		}
		config.ExecutorEnvironmentVariables[name] = path
	}
}
