package daemon

import (
	"errors"
	"fmt"
	"time"

	"github.com/troupe-project/troupe/cluster/hooks"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/units"
)

// masterFlags are the flags of mesos-master with the same names and defaults. Each one sets an option of the node,
// which contains its default (node.DefaultMaster). Only flags that need further processing have a field here.
type masterFlags struct {
	set *flags.Set
	*listenFlags
	*loggingFlags
	*traceFlags
	*metricsFlags
	*electionFlags
	auth     *masterAuthFlags
	options  node.MasterOptions
	modules  *moduleFlags
	registry string
}

func newMasterFlags(set *flags.Set) *masterFlags {
	defer set.Section("")()
	f := &masterFlags{
		set: set, options: node.DefaultMaster(), registry: "replicated_log",
		listenFlags: defineListenFlags(set, 5050), loggingFlags: defineLoggingFlags(set), traceFlags: defineTraceFlags(set),
		metricsFlags:  defineMetricsFlags(set),
		electionFlags: defineElectionFlags(set), auth: defineMasterAuthFlags(set),
	}
	master, allocator, registrar := f.options.Master, f.options.Allocator, f.options.Registrar

	set.TextVar(&f.options.WorkDir, "work_dir", "directory for the masters' state; required unless --registry=in_memory (with --masters: "+workDirOfMembers+")")
	set.BoolVar(master.RootSubmissions, "root_submissions", "allow frameworks to run tasks as root")
	set.TextFunc("hooks", "", "names of compiled-in hooks for task launches and lost agents, comma-separated", flags.Into(&f.options.Hooks, hooks.New))
	set.JSONFunc("domain", "fault domain of the master, in JSON: {\"fault_domain\":{\"region\":{\"name\":…},\"zone\":{\"name\":…}}}", flags.Into(&master.Info.Domain, parseDomain))

	f.modules = defineModuleFlags(set, "modules of Mesos, in JSON; they are not loaded")

	set.Section("State")
	set.TextVar(&f.registry, "registry", "storage of the masters' state: replicated_log (a file in --work_dir) or in_memory")
	set.Uint32Var(&f.options.DailyBackups, "daily_backups", "number of daily backups of the masters' state to keep in the folder backups of --work_dir")
	set.BytesVar(&f.options.ImageDiskReserve, "image_disk_reserve", "space that pushed images leave free on the disk of --work_dir")
	set.BytesVar(&f.options.ImageGroupLimit, "image_group_limit", "maximum size of the images that deployers push to a top-level group; 0B: unlimited")
	set.NanosVar(&registrar.FetchTimeoutNanos, "registry_fetch_timeout", "timeout for reading the masters' state at startup")
	set.NanosVar(&registrar.StoreTimeoutNanos, "registry_store_timeout", "timeout for writing the masters' state")
	set.NanosVar(master.RegistryGcIntervalNanos, "registry_gc_interval", "interval between removals of old unreachable and gone agents from the masters' state")
	set.NanosVar(master.RegistryMaxAgentAgeNanos, "registry_max_agent_age", "maximum age of unreachable and gone agents in the masters' state")
	set.Uint32Var(master.RegistryMaxAgentCount, "registry_max_agent_count", "maximum number of unreachable agents, and of gone agents, in the masters' state")

	set.Section("Roles and offers")
	set.TextFunc("roles", "", "allowed framework roles in addition to *, comma-separated", flags.Into(&master.Roles, parseRoles))
	set.TextFunc("weights", "", "role weights: role=weight,…", flags.Into(&master.Weights, parseWeights))
	set.TextVar(&allocator.RoleSorter, "role_sorter", "order in which roles get resources: drf (fair shares) or random")
	set.TextVar(&allocator.FrameworkSorter, "framework_sorter", "order in which frameworks of a role get resources: drf (fair shares) or random")
	set.TextFunc("fair_sharing_excluded_resource_names", "", "resources that don't count towards fair shares, comma-separated",
		flags.Into(&allocator.FairSharingExcludedResourceNames, parseNames))
	set.NanosVar(&allocator.AllocationIntervalNanos, "allocation_interval", "interval between allocations over all agents; returned resources are offered sooner")
	set.TextFunc("min_allocatable_resources", formatAmounts(allocator.MinAllocatableResources),
		"minimum resources of an offer, as alternatives: name:amount;…|…", flags.Into(&allocator.MinAllocatableResources, parseAmounts))
	set.BoolVar(&allocator.FilterGpuResources, "filter_gpu_resources", "offer agents with GPUs only to frameworks with the capability GPU_RESOURCES")
	set.PathVar(&f.options.Whitelist, "whitelist", "file with the hostnames of agents to make offers for, one per line, reread every 5secs; *: all")
	set.NanosVar(&master.OfferTimeoutNanos, "offer_timeout", "time until unanswered offers are rescinded; 0ns: never")
	set.NanosVar(&master.ContendedOfferTimeoutNanos, "contended_offer_timeout", "time until unanswered offers are rescinded if another framework waits; 0ns: never")

	set.Section("Agents")
	set.NanosVar(master.AgentPingTimeoutNanos, "agent_ping_timeout", "timeout for an agent to answer a ping")
	set.Uint32Var(master.MaxAgentPingTimeouts, "max_agent_ping_timeouts", "consecutive missed pings after which an agent is unreachable")
	set.NanosVar(master.AgentReregisterTimeoutNanos, "agent_reregister_timeout", "timeout for agents to re-register after a disconnection or a master failover")
	set.NanosVar(&master.AgentOutageTimeoutNanos, "agent_outage_timeout", "how long to mark no agent unreachable while more than half of them are missing; 0ns: don't wait")
	set.TextFunc("agent_removal_rate_limit", "", "maximum rate of marking agents unreachable: count/duration", func(text string) (err error) {
		master.AgentRemovalRatePermits, master.AgentRemovalRateNanos, err = parseRate(text)
		return err
	})
	set.PercentageVar(master.RecoveryAgentRemovalLimit, "recovery_agent_removal_limit", "maximum share of agents missing after a failover; the master exits if it is exceeded")
	set.BoolVar(&master.RequireAgentDomain, "require_agent_domain", "reject agents without a fault domain")

	set.TextFunc("network_range", "", "addresses of the network troupe, on which apps reach each other by name: auto, or a /14 to /10; empty: no such network",
		flags.Into(&master.NetworkRange, parseNetworkRange))

	set.Section("Limits")
	set.TextFunc("max_executors_per_agent", "", "number of executors on an agent from which it gets no more offers; each command task has its own executor",
		flags.Into(&master.MaxExecutorsPerAgent, parseExecutorLimit))
	set.Bool("publish_per_framework_metrics", true, "include metrics of each framework")
	set.Uint32Var(&f.options.MaxSubscribers, "max_operator_event_stream_subscribers", "maximum number of event stream subscribers, beyond which the oldest is disconnected")
	set.Uint32Var(master.MaxCompletedFrameworks, "max_completed_frameworks", "number of completed frameworks to keep")
	set.Uint32Var(master.MaxCompletedTasksPerFramework, "max_completed_tasks_per_framework", "number of completed tasks to keep per framework")
	set.Uint32Var(master.MaxUnreachableTasksPerFramework, "max_unreachable_tasks_per_framework", "number of unreachable tasks to keep per framework")

	for old, current := range map[string]string{
		"slave_reregister_timeout": "agent_reregister_timeout", "slave_ping_timeout": "agent_ping_timeout",
		"max_slave_ping_timeouts": "max_agent_ping_timeouts", "slave_removal_rate_limit": "agent_removal_rate_limit",
		"recovery_slave_removal_limit": "recovery_agent_removal_limit", "user_sorter": "role_sorter",
		"authenticate": "authenticate_frameworks", "authenticate_slaves": "authenticate_agents",
		"authenticate_http": "authenticate_http_readwrite", "log_storage": "registry", "max_executors_per_slave": "max_executors_per_agent",
	} {
		set.Alias(old, current)
	}
	set.Optional("offer_timeout", "quorum")
	unusedByMaster.Define(set)
	set.Gather(f.check)
	useSafeDefaults(set, "master")
	return f
}

// check returns all invalid values in a single error.
func (f *masterFlags) check() error {
	durable := f.registry == "replicated_log"
	required := f.set.Required("work_dir")
	master, allocator, registrar := f.options.Master, f.options.Allocator, f.options.Registrar
	ping, reregistration := time.Duration(master.GetAgentPingTimeoutNanos()), time.Duration(master.GetAgentReregisterTimeoutNanos())
	return errors.Join(
		unusedByMaster.Check(f.set), f.modules.check(),
		f.set.OneOf("registry", "replicated_log", "in_memory"),
		f.set.OneOf("role_sorter", "drf", "random"),
		f.set.OneOf("framework_sorter", "drf", "random"),
		checkSessionTimeout(f.candidacy.SessionTimeout),
		when(durable && f.zk != "" && f.quorum == 0, "flag --quorum (more than half of all masters) is required with --zk, unless --registry=in_memory"),
		when(f.masters != "" && f.zk != "", "flags --masters and --zk can't be used together"),
		when(f.masters != "" && !durable, "flag --masters requires a persistent state, not --registry=%s", f.registry),
		when(f.quorum > 1 && f.zk == "", "flag --quorum=%d requires --zk", f.quorum),
		when(durable && required != nil && f.masters == "", "%w (or --registry=in_memory)", required),
		when(ping < time.Second || ping > 15*time.Minute, "flag --agent_ping_timeout=%s: expected 1secs to 15mins", units.FormatDuration(ping)),
		when(master.GetMaxAgentPingTimeouts() < 1, "flag --max_agent_ping_timeouts=0: expected at least 1"),
		when(reregistration < 10*time.Second, "flag --agent_reregister_timeout=%s: expected at least 10secs", units.FormatDuration(reregistration)),
		when(f.set.Changed("offer_timeout") && master.OfferTimeoutNanos == 0, "flag --offer_timeout: must be greater than zero"),
		when(allocator.AllocationIntervalNanos == 0, "flag --allocation_interval: must be greater than zero"),
		when(master.GetRegistryGcIntervalNanos() == 0, "flag --registry_gc_interval: must be greater than zero"),
		when(registrar.FetchTimeoutNanos == 0 || registrar.StoreTimeoutNanos == 0,
			"flags --registry_fetch_timeout and --registry_store_timeout: must be greater than zero"),
		f.traceFlags.check(), f.metricsFlags.check(),
	)
}

// when returns an error if the condition is true.
func when(wrong bool, format string, values ...any) error {
	if !wrong {
		return nil
	}
	return fmt.Errorf(format, values...)
}

// inFlag adds the name of the flag to an error.
func inFlag(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("flag --%s: %w", name, err)
}

func parseNetworkRange(text string) (_ string, err error) {
	if text != "" && text != routing.Auto {
		_, err = routing.ParseRange(text)
	}
	return text, err
}
