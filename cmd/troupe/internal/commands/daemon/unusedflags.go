package daemon

import (
	"maps"
	"slices"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/isolators"
)

// The following tables contain all flags of the original programs that Troupe doesn't use. docs/mesos/compatibility.md lists
// the rejected ones; update it with `task rewrite`. When a feature is implemented, move its flags from here to the daemon's
// definitions. Security-related flags must be listed even without a default, since unknown environment variables are
// ignored.

// unusedByNodes are flags of both masters and agents.
var unusedByNodes = flags.AllUnused{
	{Reason: "Troupe has its own logging library", Defaults: map[string]string{"initialize_driver_logging": "true", "logbufsecs": "0"}},
	{Reason: "memory profiles of Mesos require jemalloc", Defaults: map[string]string{"memory_profiling": "false"}},
}

var unusedByMaster = append(flags.AllUnused{
	{Reason: "the allocator is built in", Rejected: true, Defaults: map[string]string{
		"allocator": "hierarchical", "allocator_agent_recovery_factor": "0.8", "allocator_recovery_timeout": "10mins",
	}},
	{Reason: "regular expressions of offer constraints always run in linear time", Rejected: true, Defaults: map[string]string{
		"offer_constraints_re2_max_mem": "4KB", "offer_constraints_re2_max_program_size": "100",
	}},
	{Reason: "masters are elected with --zk or --masters", Rejected: true, Defaults: map[string]string{"master_contender": "", "master_detector": ""}},
	{Reason: "the masters' state is always created if it doesn't exist", Rejected: true, Defaults: map[string]string{"log_auto_initialize": "true"}},
	{Reason: "Mesos doesn't support it either", Rejected: true, Defaults: map[string]string{"registry_strict": "false"}},
	{Reason: "the web UI is part of the program", Defaults: map[string]string{"webui_dir": ""}},
}, unusedByNodes...)

var unusedByAgent = append(flags.AllUnused{
	{Reason: "the leading master is found with --master", Rejected: true, Defaults: map[string]string{"master_detector": ""}},
	{Reason: "storage resource providers are not supported; use the isolator volume/csi for existing volumes", Rejected: true, Defaults: map[string]string{
		"disk_profile_adaptor": "", "resource_provider_config_dir": "",
	}},
	{Reason: "the isolator network/port_mapping is not supported; " + isolators.PortMappingAdvice, Rejected: true, Defaults: map[string]string{
		"egress_burst": "", "egress_ceil_limit": "", "egress_flow_classifier_parent": "root", "egress_rate_limit_per_container": "",
		"egress_rate_per_cpu": "", "egress_unique_flow_per_container": "false", "ephemeral_ports_per_container": "1024", "eth0_name": "",
		"ingress_burst": "", "ingress_ceil_limit": "", "ingress_isolate_existing_containers": "true", "ingress_rate_limit_per_container": "",
		"ingress_rate_per_cpu": "", "lo_name": "", "maximum_egress_rate_limit": "", "maximum_ingress_rate_limit": "",
		"minimum_egress_rate_limit": "", "minimum_ingress_rate_limit": "", "network_enable_rate_statistics": "false",
		"network_enable_snmp_statistics": "false", "network_enable_socket_statistics_details": "false",
		"network_enable_socket_statistics_summary": "false", "network_link_speed": "", "network_rate_statistics_interval": "",
		"network_rate_statistics_window": "",
	}},
	{Reason: "App Container images are not supported", Defaults: map[string]string{
		"appc_simple_discovery_uri_prefix": "http://", "appc_store_dir": "/tmp/mesos/store/appc",
	}},
	{Reason: "the agent uses the API of the Docker engine", Defaults: map[string]string{"docker": "docker", "docker_mesos_image": ""}},
	{Reason: "the state of volumes is below --runtime_dir", Defaults: map[string]string{"docker_volume_checkpoint_dir": "/var/run/mesos/isolators/docker/volume"}},
	{Reason: "the agent itself runs commands, and executors connect over TCP", Defaults: map[string]string{
		"domain_socket_location": "", "http_command_executor": "false", "http_executor_domain_sockets": "false", "launcher_dir": "",
	}},
	{Reason: "the agent waits for executors until --executor_reregistration_timeout", Defaults: map[string]string{"executor_reregistration_retry_interval": ""}},
	{Reason: "cgroups are removed without a timeout, and the agent has none of its own", Defaults: map[string]string{
		"agent_subsystems": "", "cgroups_destroy_timeout": "1mins",
	}},
	{Reason: "all capabilities of agents are always enabled", Defaults: map[string]string{"agent_features": ""}},
	{Reason: "IPv6 addresses of hosts are not announced", Defaults: map[string]string{"ip6": "", "ip6_discovery_command": ""}},
	{Reason: "systemd is detected", Defaults: map[string]string{"systemd_runtime_directory": "/run/systemd/system"}},
}, unusedByNodes...)

// warnOfUnused logs the flags that were set without effect, once for each reason.
func warnOfUnused(log zerolog.Logger, ignored map[string]string) {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(ignored)) {
		names[ignored[name]] = append(names[ignored[name]], name)
	}
	for _, reason := range slices.Sorted(maps.Keys(names)) {
		log.Warn().Strs("flags", names[reason]).Msg("flags without effect: " + reason)
	}
}

// Unsupported returns the flags of a Mesos master or agent whose values prevent Troupe's daemon from starting.
func Unsupported(daemon string, values map[string]string) (names []string) {
	set, unused := flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError)), unusedByMaster
	if daemon == "master" {
		newMasterFlags(set)
	} else {
		newAgentFlags(set)
		unused = unusedByAgent
	}
	rejected := map[string]string{}
	for _, group := range unused {
		if group.Rejected {
			maps.Copy(rejected, group.Defaults)
		}
	}
	replaced := map[string]string{"resource_estimator": fixedEstimator, "qos_controller": loadController}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		usual, isRejected := rejected[name]
		isMeta := name == "help" || name == "version"
		_, wrongModules := parseModules(values["modules"])
		module, isReplaced := replaced[name]
		if !isMeta && (set.Lookup(name) == nil || isRejected && values[name] != usual || name == "modules" && wrongModules != nil ||
			isReplaced && values[name] != "" && values[name] != module) {
			names = append(names, name)
		}
	}
	return names
}

var unusedByMarathon = flags.AllUnused{
	{Reason: "plugins of Marathon are Java programs", Rejected: true, Defaults: map[string]string{"plugin_conf": "", "plugin_dir": ""}},
	{Reason: "metrics are available at /metrics", Rejected: true, Defaults: map[string]string{
		"metrics_datadog": "false", "metrics_datadog_api_key": "", "metrics_datadog_host": "", "metrics_datadog_port": "",
		"metrics_datadog_protocol": "udp", "metrics_datadog_transmission_interval_ms": "10000", "metrics_name_prefix": "marathon",
		"metrics_statsd": "false", "metrics_statsd_host": "", "metrics_statsd_port": "", "metrics_statsd_transmission_interval_ms": "10000",
	}},
	{Reason: "log to a file or to standard error instead", Rejected: true, Defaults: map[string]string{"logstash": "", "sentry": "", "sentry_tags": ""}},
	{Reason: "use `troupe backup`", Rejected: true, Defaults: map[string]string{"backup_location": ""}},
	{Reason: "agents in maintenance never get new tasks", Rejected: true, Defaults: map[string]string{"disable_maintenance_mode": "false", "maintenance_mode": "true"}},
	{Reason: "set acceptedResourceRoles in the apps, or --accepted_resource_roles_default_behavior", Rejected: true, Defaults: map[string]string{"default_accepted_resource_roles": ""}},
	{Reason: "deprecated features of Marathon were removed", Rejected: true, Defaults: map[string]string{"deprecated_features": ""}},
	{Reason: "the storage is ZooKeeper, the masters or --work_dir", Rejected: true, Defaults: map[string]string{"internal_store_backend": "zk"}},

	{Reason: "tasks that don't start are not replaced after a timeout; add a health check", Defaults: map[string]string{
		"task_launch_confirm_timeout": "300000", "task_launch_timeout": "300000",
	}},
	{Reason: "the number of deployments is not limited", Defaults: map[string]string{"max_running_deployments": "100"}},
	{Reason: "the features are always enabled", Defaults: map[string]string{
		"disable_ha": "false", "disable_http_compression": "false", "disable_metrics_prometheus": "false", "disable_suppress_offers": "false",
		"enable_features": "", "ha": "true", "http_compression": "true", "metrics": "false", "metrics_prometheus": "true", "suppress_offers": "true",
	}},
	{Reason: "instances of an app are launched as soon as suitable offers arrive", Defaults: map[string]string{
		"disable_mesos_offer_constraints": "false", "disable_revive_offers_for_new_apps": "false", "launch_token_refresh_interval": "30000",
		"launch_tokens": "100", "max_parallel_offers": "8", "max_queued_offers": "", "mesos_offer_constraints": "false",
		"min_mesos_offer_constraints_update_interval": "", "min_revive_offers_interval": "5000", "offer_matching_timeout": "3000",
		"revive_offers_repetitions": "3", "task_reservation_timeout": "20000",
	}},
	{Reason: "tasks are killed, reconciled and replaced without a delay", Defaults: map[string]string{
		"kill_chunk_size": "100", "kill_retry_timeout": "30000", "reconciliation_initial_delay": "15000", "reconciliation_interval": "600000",
		"scale_apps_initial_delay": "15000", "scale_apps_interval": "300000", "task_lost_expunge_initial_delay": "300000",
		"task_lost_expunge_interval": "30000",
	}},
	{Reason: "requests and status updates are processed in order, without queues and timeouts between components", Defaults: map[string]string{
		"app_info_module_execution_context_size": "", "default_info_service_execution_context_size": "", "deployment_manager_request_timeout": "1000",
		"event_stream_max_outstanding_messages": "1024", "graceful_shutdown_timeout": "45000", "group_manager_execution_context_size": "",
		"group_manager_request_timeout": "10000", "instance_tracker_num_parallel_loads": "16", "instance_tracker_num_parallel_updates": "16",
		"instance_tracker_update_queue_size": "", "launch_queue_request_timeout": "3000", "max_actor_startup_time": "10000",
		"max_concurrent_marathon_health_checks": "256", "max_parallel_status_updates": "20", "max_queued_root_group_updates": "500",
		"max_queued_status_updates": "", "on_elected_prepare_timeout": "180000", "save_tasks_to_launch_timeout": "3000",
		"scheduler_actions_execution_context_size": "", "task_operation_notification_timeout": "30000", "task_tracker_request_timeout": "10000",
		"task_update_request_timeout": "10000",
	}},
	{Reason: "credentials alone enable authentication to the master", Defaults: map[string]string{"disable_mesos_authentication": "false", "mesos_authentication": "false"}},
	{Reason: "the master is found with --master, and its heartbeats determine the interval", Defaults: map[string]string{
		"mesos_heartbeat_failure_threshold": "5", "mesos_heartbeat_interval": "15000", "mesos_leader_ui_url": "",
	}},
	{Reason: "the leader is elected and reached in another way", Defaults: map[string]string{
		"leader_election_backend": "curator", "leader_proxy_connection_timeout": "5000", "leader_proxy_max_open_connections": "64",
		"leader_proxy_read_timeout": "10000", "leader_proxy_ssl_ignore_hostname": "",
	}},
	{Reason: "the storage in ZooKeeper has another format", Defaults: map[string]string{
		"disable_store_cache": "false", "disable_zk_compression": "false", "marathon_store_timeout": "", "store_cache": "true", "zk_compression": "true",
		"zk_compression_threshold": "65536", "zk_connection_timeout": "10000", "zk_max_node_size": "1024000", "zk_max_versions": "50",
		"zk_operation_base_retry_sleep_ms": "10", "zk_operation_max_retries": "5", "zk_timeout": "10000",
	}},
	{Reason: "histograms have fixed intervals", Defaults: map[string]string{
		"disable_metrics_histogram_reservoir_reset_periodically": "false", "metrics_histogram_reservoir_highest_trackable_value": "",
		"metrics_histogram_reservoir_reset_periodically": "true", "metrics_histogram_reservoir_resetting_chunks": "0",
		"metrics_histogram_reservoir_resetting_interval_ms": "5000", "metrics_histogram_reservoir_significant_digits": "3",
	}},
	{Reason: "the web UI is part of the program", Defaults: map[string]string{"assets_path": ""}},
}

var unusedByChronos = flags.AllUnused{
	{Reason: "the history of jobs is kept with the jobs", Rejected: true, Defaults: map[string]string{
		"cassandra_consistency": "ANY", "cassandra_contact_points": "", "cassandra_keyspace": "metrics", "cassandra_password": "",
		"cassandra_port": "9042", "cassandra_stat_count_table": "chronos_stat_count", "cassandra_table": "chronos", "cassandra_ttl": "31536000",
		"cassandra_user": "",
	}},
	{Reason: "metrics are available at /metrics", Rejected: true, Defaults: map[string]string{
		"graphite_host_port": "", "graphite_group_prefix": "", "graphite_reporting_interval": "60",
	}},
	{Reason: "log to a file or to standard error instead", Rejected: true, Defaults: map[string]string{"raven_dsn": ""}},
	{Reason: "due jobs are launched immediately, and offers are requested when jobs are waiting", Defaults: map[string]string{
		"leader_max_idle_time": "5000", "min_revive_offers_interval": "5000", "reconciliation_interval": "600",
		"revive_offers_for_new_jobs": "false", "schedule_horizon": "60", "task_epsilon": "60",
	}},
}

var unusedByBalancer = flags.AllUnused{
	{Reason: "use `troupe lb --help`", Rejected: true, Defaults: map[string]string{"longhelp": "false"}},
	{Reason: "only the latest configuration is kept, and it is always checked", Rejected: true, Defaults: map[string]string{
		"archive_versions": "5", "skip_validation": "false",
	}},
	{Reason: "use --auth_credentials", Rejected: true, Defaults: map[string]string{"dcos_auth_credentials": ""}},
	{Reason: "each virtual host has its own rules", Rejected: true, Defaults: map[string]string{"group_https_by_vhost": "false"}},
	{Reason: "the log goes to standard error or --log_dir", Rejected: true, Defaults: map[string]string{"log_format": "", "syslog_socket": "/dev/log"}},
	{Reason: "HAProxy is reloaded once for all changes, and Marathon assigns service ports to containers", Defaults: map[string]string{
		"haproxy_map": "false", "lru_cache_capacity": "1000", "max_backoff": "300", "max_reload_retries": "10",
		"max_serv_port_ip_per_task": "10100", "min_serv_port_ip_per_task": "10050", "reload_interval": "10", "skip_config_cleanup": "false",
	}},
}
