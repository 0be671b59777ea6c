package apply

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"go.yaml.in/yaml/v3"
)

// composeFields convert the settings of a service.
var composeFields = map[string]func(s *composeService, node *yaml.Node){
	"command":           func(s *composeService, node *yaml.Node) { s.command = s.program(node) },
	"entrypoint":        func(s *composeService, node *yaml.Node) { s.entrypoint = s.program(node) },
	"cpus":              func(s *composeService, node *yaml.Node) { s.resource(s.limit, "cpus", node) },
	"mem_limit":         func(s *composeService, node *yaml.Node) { s.resource(s.limit, "mem", node) },
	"mem_reservation":   func(s *composeService, node *yaml.Node) { s.resource(s.request, "mem", node) },
	"depends_on":        (*composeService).dependsOn,
	"deploy":            (*composeService).deploy,
	"expose":            (*composeService).expose,
	"healthcheck":       (*composeService).healthcheck,
	"labels":            func(s *composeService, node *yaml.Node) { s.app["labels"] = s.texts(node) },
	"network_mode":      (*composeService).networkMode,
	"ports":             (*composeService).ports,
	"privileged":        func(s *composeService, node *yaml.Node) { s.docker("privileged", node) },
	"pull_policy":       (*composeService).pullPolicy,
	"restart":           (*composeService).restart,
	"stop_grace_period": func(s *composeService, node *yaml.Node) { s.app["taskKillGracePeriodSeconds"] = s.seconds(node) },
	"tty":               func(s *composeService, node *yaml.Node) { s.app["tty"] = node.Value == "true" },
	"user":              func(s *composeService, node *yaml.Node) { s.app["user"] = node.Value },
	"volumes":           (*composeService).mounts,
}

// ignoredFields have no effect here, or are read elsewhere.
var ignoredFields = []string{"annotations", "attach", "build", "container_name", "env_file", "environment", "image", "init", "logging", "networks", "platform", "profiles", "scale", "stdin_open"}

// refusedFields are known to Compose. The value is what to do instead.
var refusedFields = map[string]string{
	"cap_add": "", "cap_drop": "", "cgroup": "", "cgroup_parent": "", "configs": "fetch files from a URL (field fetch of apps)", "cpuset": "",
	"device_cgroup_rules": "", "devices": "", "dns": "", "dns_opt": "", "dns_search": "", "domainname": "", "extends": "copy the settings", "external_links": "",
	"extra_hosts": "", "gpus": "", "group_add": "", "hostname": "", "ipc": "", "isolation": "", "links": "use depends_on and the DNS name of the app",
	"mac_address": "", "memswap_limit": "", "oom_kill_disable": "", "oom_score_adj": "", "pid": "", "pids_limit": "", "post_start": "", "pre_stop": "", "read_only": "",
	"runtime": "", "secrets": "use secrets of apps", "security_opt": "", "shm_size": "", "stop_signal": "", "storage_opt": "", "sysctls": "", "tmpfs": "",
	"ulimits": "", "userns_mode": "", "uts": "", "volumes_from": "", "working_dir": "set it in the image",
}

// pairs iterates over the names and values of a mapping.
func pairs(node *yaml.Node) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(name, value *yaml.Node) bool) {
		if node == nil || node.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(node.Content); i += 2 {
			if !yield(node.Content[i], node.Content[i+1]) {
				return
			}
		}
	}
}

// invalid reports a value of the wrong type. --skip doesn't hide it.
func (s *composeService) invalid(node *yaml.Node, format string, args ...any) {
	s.wrong = append(s.wrong, s.source.errorf(node, "service %s: %w", s.name, fmt.Errorf(format, args...)))
}

func (s *composeService) without(node *yaml.Node, format string, args ...any) {
	s.refuse(node, "service %s: %w", s.name, fmt.Errorf(format, args...))
}

func (s *composeService) number(node *yaml.Node) float64 {
	n, err := strconv.ParseFloat(node.Value, 64)
	if err != nil || n < 0 || n > math.MaxInt32 {
		s.invalid(node, "expected a number, got %q", node.Value)
		return 0
	}
	return n
}

// seconds reads a duration. Apps have only whole seconds.
func (s *composeService) seconds(node *yaml.Node) float64 {
	d, err := time.ParseDuration(node.Value)
	if err != nil {
		s.invalid(node, "expected a duration such as 1m30s, got %q", node.Value)
	}
	return math.Ceil(d.Seconds())
}

func (s *composeService) resource(of map[string]float64, name string, node *yaml.Node) {
	if name == "cpus" {
		of[name] = s.number(node)
		return
	}
	size, err := units.RAMInBytes(node.Value)
	if err != nil {
		s.invalid(node, "expected a size such as 512m, got %q", node.Value)
		return
	}
	of[name] = math.Ceil(float64(size) / (1 << 20))
}

// program reads a command, which is a list or a line that is split into words. It is not nil, even if it is empty.
func (s *composeService) program(node *yaml.Node) []string {
	program := []string{}
	switch {
	case node.Tag == "!!null":
		return nil
	case node.Kind == yaml.ScalarNode:
		split, err := words(node.Value)
		if err != nil {
			s.invalid(node, "%w", err)
		}
		return append(program, split...)
	}
	for _, word := range node.Content {
		program = append(program, word.Value)
	}
	return program
}

// texts reads a mapping, or a list of NAME=VALUE. Variables without a value have that of the command.
func (s *composeService) texts(node *yaml.Node) map[string]any {
	found := map[string]any{}
	add := func(name, value string, hasValue bool) {
		if !hasValue {
			if value, hasValue = s.variables[name]; !hasValue {
				return
			}
		}
		found[name] = value
	}
	for name, value := range pairs(node) {
		if value.Kind != yaml.ScalarNode {
			s.invalid(value, "expected a text for %s", name.Value)
		}
		add(name.Value, value.Value, value.Tag != "!!null")
	}
	if node.Kind == yaml.SequenceNode {
		for _, one := range node.Content {
			name, value, hasValue := strings.Cut(one.Value, "=")
			add(name, value, hasValue)
		}
	}
	return found
}

// environment reads env_file and environment, which has precedence.
func (s *composeService) environment(service *yaml.Node) {
	env := map[string]any{}
	if files := member(service, "env_file"); files != nil {
		list := []*yaml.Node{files}
		if files.Kind == yaml.SequenceNode {
			list = files.Content
		}
		for _, one := range list {
			name, required := one, true
			if one.Kind == yaml.MappingNode {
				name = member(one, "path")
				if given := member(one, "required"); given != nil {
					required = given.Value != "false"
				}
			}
			if name == nil {
				s.invalid(one, "expected the path of a file")
				continue
			}
			found, err := s.readEnvFile(s.path(name.Value))
			if err != nil && required {
				s.invalid(name, "%w", err)
			}
			for name, value := range found {
				env[name] = value
			}
		}
	}
	if given := member(service, "environment"); given != nil {
		maps.Copy(env, s.texts(given))
	}
	if len(env) > 0 {
		s.app["env"] = env
	}
}

// path returns the absolute path of a file that is relative to that of the Compose file.
func (s *composeService) path(given string) string {
	if filepath.IsAbs(given) {
		return given
	}
	if rest, isHome := strings.CutPrefix(given, "~/"); isHome {
		return filepath.Join(s.variables["HOME"], rest)
	}
	return filepath.Join(s.folder, given)
}

func (s *composeService) docker(name string, node *yaml.Node) {
	if node.Value == "true" || node.Value == "always" {
		s.container["docker"].(map[string]any)[name] = true
	}
}

func (s *composeService) pullPolicy(node *yaml.Node) { s.docker("forcePullImage", node) }

func (s *composeService) restart(node *yaml.Node) {
	if node.Value == "no" || node.Value == "false" || node.Value == "none" {
		s.without(node, "an app is always restarted; use `troupe execute` or `troupe job add` for tasks that end")
	}
}

func (s *composeService) dependsOn(node *yaml.Node) {
	dependencies := []any{}
	add := func(name *yaml.Node) {
		if member(s.services, name.Value) == nil {
			s.invalid(name, "depends on unknown service %s", name.Value)
		}
		dependencies = append(dependencies, appName(name.Value))
	}
	if node.Kind == yaml.SequenceNode {
		for _, name := range node.Content {
			add(name)
		}
	}
	for name, options := range pairs(node) {
		if condition := member(options, "condition"); condition != nil && condition.Value == "service_completed_successfully" {
			s.without(condition, "an app can't wait for the end of %s; run it before by `troupe execute`, or as a job", name.Value)
			continue
		}
		add(name)
	}
	if len(dependencies) > 0 {
		s.app["dependencies"] = dependencies
	}
}

func (s *composeService) deploy(node *yaml.Node) {
	for field, value := range pairs(node) {
		switch field.Value {
		case "replicas", "labels", "endpoint_mode", "update_config", "rollback_config":
		case "mode":
			if value.Value != "replicated" {
				s.without(value, "mode %s has no equivalent; use replicas and the constraint [\"@hostname\", \"UNIQUE\"]", value.Value)
			}
		case "restart_policy":
			if condition := member(value, "condition"); condition != nil {
				s.restart(condition)
			}
		case "resources":
			for kind, resources := range pairs(value) {
				of := map[string]map[string]float64{"limits": s.limit, "reservations": s.request}[kind.Value]
				for name, amount := range pairs(resources) {
					switch {
					case of == nil:
					case name.Value == "cpus":
						s.resource(of, "cpus", amount)
					case name.Value == "memory":
						s.resource(of, "mem", amount)
					default:
						s.without(name, "%s has no equivalent", name.Value)
					}
				}
			}
		default:
			s.without(field, "%s has no equivalent", field.Value)
		}
	}
}

func (s *composeService) healthcheck(node *yaml.Node) {
	check := map[string]any{"protocol": "COMMAND", "delaySeconds": 0, "gracePeriodSeconds": 0, "intervalSeconds": 30, "timeoutSeconds": 30, "maxConsecutiveFailures": 3}
	command, ofImage, times := "", imageCheck(), map[string]bool{}
	for field, value := range pairs(node) {
		switch field.Value {
		case "test":
			ofImage = nil
			command = value.Value
			if program := s.program(value); value.Kind == yaml.SequenceNode && len(program) > 0 {
				command = map[string]string{"CMD": shellOf(program[1:]), "CMD-SHELL": strings.Join(program[1:], " ")}[program[0]]
			}
		case "interval", "timeout":
			check[field.Value+"Seconds"], times[field.Value+"Seconds"] = s.seconds(value), true
		case "start_period":
			check["gracePeriodSeconds"], times["gracePeriodSeconds"] = s.seconds(value), true
		case "retries":
			check["maxConsecutiveFailures"] = int(s.number(value))
		case "disable":
			if value.Value == "true" {
				return
			}
		}
	}
	if command != "" {
		check["command"] = map[string]any{"value": command}
		s.app["healthChecks"] = []any{check}
	} else if ofImage != nil {
		for name := range times { // any order: the result is a map
			ofImage[name] = check[name]
		}
		s.app["healthChecks"] = []any{ofImage}
	}
}

// imageCheck returns the health check that the image contains, if any. As with Docker, it never kills an instance.
func imageCheck() map[string]any {
	return map[string]any{"protocol": "IMAGE", "maxConsecutiveFailures": 0}
}

func (s *composeService) networkMode(node *yaml.Node) {
	switch node.Value {
	case "host":
		s.app["networks"] = []any{map[string]any{"mode": "host"}}
	case "bridge":
	default:
		s.without(node, "network mode %s has no equivalent", node.Value)
	}
}

// isOnHost reports whether the service uses the network of the host, where it has no port mappings.
func (s *composeService) isOnHost() bool {
	mode := member(s.node, "network_mode")
	return mode != nil && mode.Value == "host"
}

// firstPort and lastPort are the ports that agents offer by default.
const firstPort, lastPort = 31000, 32000

// publish adds a port. Several instances on a host can't share a host port, so the load balancer has it instead.
func (s *composeService) publish(at *yaml.Node, target, published int, protocol string) {
	mapping := map[string]any{"containerPort": target, "hostPort": published}
	if protocol != "" && protocol != "tcp" {
		mapping["protocol"] = protocol
	}
	if s.replicas > 1 && published != 0 {
		mapping["hostPort"], mapping["servicePort"] = 0, published
		s.note(at, "service %s: port %d is that of the load balancer, because there are several instances", s.name, published)
	}
	if port := mapping["hostPort"]; port != 0 && (published < firstPort || published > lastPort) {
		s.note(at, "service %s: an agent must offer port %d, as with --resources='ports:[%[2]d-%[2]d,%d-%d]'", s.name, published, firstPort, lastPort)
	}
	mappings, _ := s.container["portMappings"].([]any)
	for _, existing := range mappings {
		if existing := existing.(map[string]any); existing["containerPort"] == target && existing["protocol"] == mapping["protocol"] && published == 0 {
			return // It is also exposed.
		}
	}
	s.container["portMappings"] = append(mappings, mapping)
}

func (s *composeService) expose(node *yaml.Node) {
	if member(s.node, "ports") != nil || s.isOnHost() {
		return
	}
	for _, port := range node.Content {
		s.mapPorts(port, port.Value)
	}
}

func (s *composeService) ports(node *yaml.Node) {
	if s.isOnHost() {
		return // as in Compose
	}
	for _, port := range node.Content {
		if port.Kind == yaml.MappingNode {
			text := func(name string) string {
				if value := member(port, name); value != nil {
					return value.Value
				}
				return ""
			}
			if text("host_ip") != "" {
				s.without(member(port, "host_ip"), "a port can't be limited to the address %s", text("host_ip"))
			}
			s.mapPorts(port, strings.TrimPrefix(text("published")+":"+text("target")+"/"+text("protocol"), ":"))
			continue
		}
		given := port.Value
		if parts := strings.Split(given, ":"); len(parts) > 2 {
			s.without(port, "a port can't be limited to the address %s", strings.Join(parts[:len(parts)-2], ":"))
			given = strings.Join(parts[len(parts)-2:], ":")
		}
		s.mapPorts(port, given)
	}
}

// mapPorts reads the short form of ports: 80, 8080:80, 8080-8082:80-82 or 53:53/udp.
func (s *composeService) mapPorts(at *yaml.Node, given string) {
	ports, protocol, _ := strings.Cut(given, "/")
	published, target, hasBoth := strings.Cut(ports, ":")
	if !hasBoth {
		published, target = "", ports
	}
	to, ok := portRange(target)
	from, fromOK := portRange(published)
	if !ok || len(to) == 0 || !fromOK || len(from) > 0 && len(from) != len(to) {
		s.invalid(at, "invalid port %q; expected 80 or 8080:80", given)
		return
	}
	for i, port := range to {
		host := 0
		if len(from) > 0 {
			host = from[i]
		}
		s.publish(at, port, host, protocol)
	}
}

func portRange(given string) (ports []int, ok bool) {
	if given == "" {
		return nil, true
	}
	first, last, isRange := strings.Cut(given, "-")
	if !isRange {
		last = first
	}
	from, err := strconv.ParseUint(first, 10, 16)
	to, err2 := strconv.ParseUint(last, 10, 16)
	if err != nil || err2 != nil || from == 0 || to < from || to-from > 1000 {
		return nil, false
	}
	for port := from; port <= to; port++ {
		ports = append(ports, int(port))
	}
	return ports, true
}

func (s *composeService) mounts(node *yaml.Node) {
	var volumes []any
	for _, one := range node.Content {
		kind, from, to, mode := "", "", one.Value, "RW"
		if one.Kind == yaml.MappingNode {
			for field, value := range pairs(one) {
				switch field.Value {
				case "type":
					kind = value.Value
				case "source":
					from = value.Value
				case "target":
					to = value.Value
				case "read_only":
					mode = map[bool]string{true: "RO", false: "RW"}[value.Value == "true"]
				}
			}
		} else if parts := strings.Split(one.Value, ":"); len(parts) > 1 {
			from, to = parts[0], parts[1]
			if len(parts) > 2 && slices.Contains(strings.Split(parts[2], ","), "ro") {
				mode = "RO"
			}
		}
		isPath := strings.HasPrefix(from, "/") || strings.HasPrefix(from, ".") || strings.HasPrefix(from, "~")
		switch {
		case kind != "" && kind != "bind" && kind != "volume":
			s.without(one, "a volume of the type %s has no equivalent", kind)
		case !path.IsAbs(to):
			s.invalid(one, "expected an absolute path in the container, got %q", to)
		case from == "": // An anonymous volume is a directory that ends with the container.
		case isPath:
			volumes = append(volumes, map[string]any{"hostPath": s.path(from), "containerPath": to, "mode": mode})
		case s.volumes[from] != "" && s.volumes[from] != s.name:
			s.without(one, "the volume %s belongs to the service %s; a persistent volume can't be shared", from, s.volumes[from])
		default:
			s.volumes[from] = s.name
			s.app["role"], _, _ = strings.Cut(strings.Trim(s.group, "/"), "/") // Persistent volumes are reserved for a role.
			name := appName(from)
			volumes = append(volumes, map[string]any{"containerPath": name, "mode": "RW", "persistent": map[string]any{"size": s.volumeSize}},
				map[string]any{"hostPath": name, "containerPath": to, "mode": mode})
		}
	}
	if volumes != nil {
		s.container["volumes"] = volumes
	}
}
