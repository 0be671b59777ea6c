package compose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/compose-spec/compose-go/v2/tree"
)

// This file classifies every key of Compose's schema. A key in none of the three lists is refused, and fails a test. In
// the lists, ~ stands for a service, and * for a name. A final ** includes all keys below.

// mappedKeys are converted, or resolved by the loader. Some of their values can be refused.
const mappedKeys = `
	name include.** services
	~image ~command ~entrypoint ~environment.** ~env_file.** ~extends.** ~profiles ~labels.** ~label_file ~user ~working_dir ~tty ~init
	~platform ~build ~build.context ~build.dockerfile ~build.dockerfile_inline ~build.target ~build.platforms ~build.args.** ~build.labels.**
	~build.network ~build.cache_from ~build.cache_to ~build.no_cache ~build.no_cache_filter ~build.pull ~build.entitlements ~build.privileged
	~build.tags ~build.extra_hosts.** ~build.shm_size ~build.ulimits.** ~build.ssh.** ~build.additional_contexts.** ~build.secrets.**
	~pull_policy ~restart ~scale ~stop_grace_period ~stop_signal ~depends_on ~depends_on.*.condition ~depends_on.*.required
	~healthcheck ~healthcheck.disable ~healthcheck.test ~healthcheck.interval ~healthcheck.timeout ~healthcheck.start_period
	~healthcheck.retries ~healthcheck.start_interval ~stdin_open ~oom_score_adj ~domainname ~deploy.restart_policy.max_attempts
	~cap_add ~cap_drop ~privileged ~security_opt ~read_only ~group_add ~pid ~ipc ~devices ~devices.source ~devices.target
	~devices.permissions ~device_cgroup_rules ~sysctls.** ~ulimits.** ~shm_size ~tmpfs
	~cpus ~cpuset ~cpu_quota ~cpu_period ~mem_limit ~mem_reservation ~pids_limit
	~runtime ~gpus ~gpus.capabilities ~gpus.count ~gpus.device_ids ~gpus.driver ~deploy.resources.reservations.devices
	~deploy.resources.reservations.devices.capabilities ~deploy.resources.reservations.devices.count
	~deploy.resources.reservations.devices.device_ids ~deploy.resources.reservations.devices.driver
	~network_mode ~networks ~networks.*.aliases ~networks.*.ipv4_address ~container_name ~hostname ~links ~extra_hosts.**
	~dns ~dns_opt ~dns_search ~expose ~ports ~ports.target ~ports.published ~ports.protocol ~ports.host_ip
	~volumes ~volumes.type ~volumes.source ~volumes.target ~volumes.read_only ~volumes.bind ~volumes.bind.propagation ~volumes.volume
	~volumes.volume.nocopy ~volumes.volume.subpath ~volumes.tmpfs ~volumes.tmpfs.size ~volumes.tmpfs.mode
	~secrets ~secrets.source ~secrets.target ~secrets.mode ~configs ~configs.source ~configs.target ~configs.mode
	~secrets.uid ~secrets.gid ~configs.uid ~configs.gid
	~deploy ~deploy.mode ~deploy.replicas ~deploy.labels.** ~deploy.update_config ~deploy.update_config.order
	~deploy.update_config.parallelism ~deploy.resources ~deploy.resources.limits ~deploy.resources.limits.cpus
	~deploy.resources.limits.memory ~deploy.resources.limits.pids ~deploy.resources.reservations ~deploy.resources.reservations.cpus
	~deploy.resources.reservations.memory ~deploy.restart_policy ~deploy.restart_policy.condition ~deploy.restart_policy.delay
	~deploy.placement ~deploy.placement.constraints ~deploy.placement.preferences ~deploy.placement.preferences.spread
	~deploy.placement.max_replicas_per_node
	networks.*.ipam networks.*.ipam.config networks.*.ipam.config.subnet networks.*.ipam.config.gateway networks.*.ipam.config.ip_range
	networks networks.*.name networks.*.external.** networks.*.driver networks.*.internal
	volumes volumes.*.name volumes.*.external.** volumes.*.driver volumes.*.driver_opts.**
	secrets secrets.*.name secrets.*.external.** secrets.*.file secrets.*.environment secrets.*.content
	configs configs.*.name configs.*.file configs.*.environment configs.*.content`

// ineffectiveKeys are accepted and have no effect. docs/reference/compose.md lists them.
const ineffectiveKeys = `
	version ~build.isolation ~build.provenance ~build.sbom ~develop.** ~annotations.** ~attach ~isolation ~logging.** ~pull_refresh_after
	~cpu_count ~cpu_percent ~cpu_shares ~memswap_limit ~mem_swappiness ~external_links
	~depends_on.*.restart ~ports.name ~ports.mode ~ports.app_protocol
	~networks.*.priority ~networks.*.gw_priority ~networks.*.ipv6_address ~networks.*.driver_opts.**
	~volumes.consistency ~volumes.bind.create_host_path ~volumes.bind.selinux ~volumes.volume.labels.**
	~deploy.endpoint_mode ~deploy.rollback_config.** ~deploy.update_config.delay ~deploy.update_config.failure_action
	~deploy.update_config.monitor ~deploy.update_config.max_failure_ratio ~deploy.restart_policy.window
	networks.*.attachable networks.*.labels.** networks.*.ipam.driver networks.*.ipam.options.** networks.*.ipam.config.aux_addresses.**
	networks.*.enable_ipv4 networks.*.enable_ipv6 networks.*.driver_opts.**
	volumes.*.labels.** secrets.*.labels.** configs.*.labels.**`

// refusedKeys have no equivalent. The value says what to do instead.
var refusedKeys = map[string]string{
	`~blkio_config.** ~cgroup ~cgroup_parent ~cpu_rt_period ~cpu_rt_runtime ~credential_spec.** ~mac_address
		~oom_kill_disable ~storage_opt.** ~umask ~use_api_socket ~userns_mode ~uts ~provider.** ~models.** models.**
		~networks.*.interface_name ~networks.*.link_local_ips ~networks.*.mac_address ~networks.*.use_service_name_alias
		~volumes.bind.recursive ~volumes.image.** ~deploy.resources.reservations.generic_resources.**
		~gpus.options.** ~deploy.resources.reservations.devices.options.**`: "",
	"~volumes_from":               "name the volumes in both services",
	"~post_start.** ~pre_stop.**": "run the command in the entrypoint",
	"~pre_start.**":               "use a service that this one depends on, with the condition service_completed_successfully",
	"jobs.**":                     "use a service with x-troupe: {schedule: …}",
	"configs.*.external.**":       "use file or content",
	"secrets.*.driver secrets.*.driver_opts.** secrets.*.template_driver configs.*.template_driver": "",
}

// lists reports whether a list contains a key of the schema.
func lists(list, key string) bool {
	key = strings.ReplaceAll(key, ".[]", "")
	return slices.ContainsFunc(strings.Fields(list), func(entry string) bool {
		entry, withChildren := strings.CutSuffix(strings.Replace(entry, "~", "services.*.", 1), ".**")
		return key == entry || key == entry+".*" || withChildren && strings.HasPrefix(key, entry+".")
	})
}

// acceptedKeys returns the keys of the schema that are mapped or have no effect.
func acceptedKeys() []tree.Path {
	accepted := slices.DeleteFunc(slices.Clone(schema.AttributePaths()), func(key tree.Path) bool {
		return !lists(mappedKeys, string(key)) && !lists(ineffectiveKeys, string(key))
	})
	return append(accepted, "secrets.*.content") // The loader adds the value of a variable.
}

// keysBelow returns the names that the schema allows after a prefix such as services.*.
func keysBelow(prefix string) (names []string) {
	for _, key := range schema.AttributePaths() {
		if name, isBelow := strings.CutPrefix(string(key), prefix); isBelow && !strings.Contains(name, ".") {
			names = append(names, name)
		}
	}
	return names
}

// refuseKey reports a key that the loader has found, unless its value has no effect, or its service doesn't run.
func (p *Project) refuseKey(found loader.UnsupportedAttribute) {
	parts := found.Path.Parts()
	prefix, key := "", strings.ReplaceAll(found.Path.String(), ".[]", "")
	if parts[0] == "services" && len(parts) > 2 {
		name := tree.Path(parts[1]).String()
		if _, runs := p.model.Services[name]; !runs {
			return
		}
		prefix = "service " + name + ": "
	}
	if found.Value == nil || found.Value == false {
		return
	}
	advice := ""
	for _, known := range schema.AttributePaths() {
		for list, text := range refusedKeys {
			if found.Path.Matches(known) && lists(list, string(known)) {
				advice = cmp.Or(advice, text)
			}
		}
	}
	shown := key
	if prefix != "" {
		shown = strings.ReplaceAll(strings.Join(parts[2:], "."), ".[]", "")
	}
	p.refuse(p.place(key), "%s", strings.TrimSuffix(prefix+shown+" has no equivalent; "+advice, "; "))
}
