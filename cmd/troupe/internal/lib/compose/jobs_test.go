package compose

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/messages/chronos"
)

// jobSettings has an example for each mapped key of a service, except those that choose the image or that the loader resolves.
const jobSettings = `command: [a]; entrypoint: [a]; environment: {A: b}; user: a; working_dir: /a; tty: true; init: true; labels: {a: b}
	pull_policy: always; pull_policy: never; scale: 0; scale: 2; stop_grace_period: 1s; stop_signal: SIGINT; depends_on: [web]
	healthcheck: {test: [CMD, a]}; cap_add: [NET_ADMIN]; cap_drop: [ALL]; privileged: true; security_opt: [no-new-privileges]; read_only: true
	group_add: [a]; pid: host; ipc: host; devices: [/dev/fuse]; device_cgroup_rules: ["c 1:3 r"]; sysctls: {a.b: 1}; ulimits: {nofile: 9}
	shm_size: 1m; tmpfs: [/a]; cpus: 2; cpuset: "0"; cpu_quota: 50000; cpu_period: 50000, cpu_quota: 50000; mem_limit: 1g; mem_reservation: 1g
	pids_limit: 9; runtime: nvidia; gpus: all; network_mode: host; networks: [back]; networks: {default: {aliases: [a]}}; container_name: aa
	hostname: a; links: [web]; extra_hosts: ["a=10.0.0.1"]; dns: [10.0.0.1]; dns_opt: [rotate]; dns_search: [a]; expose: [80]; ports: ["80:80"]
	volumes: ["data:/a"]; secrets: [key]; configs: [motd]; deploy: {mode: global}; deploy: {mode: global-job}
	deploy: {replicas: 2}; deploy: {labels: {a: b}}; deploy: {update_config: {order: stop-first}}; deploy: {resources: {limits: {pids: 9}}}
	domainname: a; oom_score_adj: 1; stdin_open: true; restart: on-failure; deploy: {restart_policy: {condition: on-failure}}
	deploy: {restart_policy: {delay: 5s}}; deploy: {placement: {constraints: [node.hostname==a]}}
	deploy: {placement: {preferences: [{spread: node.labels.a}]}}; deploy: {placement: {max_replicas_per_node: 1}}`

// Each mapped key of a service changes its job in a field that Chronos knows, is refused, or is listed in the manual as having no effect.
func TestKeysOfJobs(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	_, ineffective, _ := strings.Cut(string(page), "\n| no effect | ")
	ineffective, _, _ = strings.Cut(ineffective, "\n")
	file := filepath.Join(t.TempDir(), "compose.yaml")
	translate := func(setting string) (definition string, err error) {
		content := `{name: shop, networks: {back: {}}, volumes: {data: {}}, secrets: {key: {external: true}}, configs: {motd: {content: a}},
  services: {web: {image: a}, report: {image: a, x-troupe: {schedule: "@daily"}, ` + setting + `}}}`
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		documents, err := ReadFiles([]string{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		p, err := Load(t.Context(), documents, Options{})
		if err != nil {
			t.Fatalf("%s: %v", setting, err)
		}
		if err := p.Translate(Existing{}); err != nil {
			return "", err
		}
		job, _ := json.Marshal(p.Jobs[0].Fields)
		if err := protojson.Unmarshal(job, &chronos.Job{}); err != nil {
			t.Errorf("%s: %v", setting, err)
		}
		return string(job), nil
	}
	plain, err := translate("")
	if err != nil {
		t.Fatal(err)
	}
	if never, err := translate(`restart: "no"`); err != nil || never != plain || !strings.Contains(plain, `"retries":0`) {
		t.Errorf("a job must run once by default: %s; with restart no: %s, %v", plain, never, err)
	}
	covered := map[string]bool{"image": true, "build": true, "platform": true, "env_file": true, "label_file": true, "extends": true, "profiles": true}
	for _, setting := range strings.FieldsFunc(jobSettings, func(r rune) bool { return r == ';' || r == '\n' }) {
		setting = strings.TrimSpace(setting)
		keys := strings.Split(setting, ": ")
		covered[keys[0]] = true
		innermost := strings.TrimPrefix(keys[len(keys)-2], "{")
		if innermost == "a" { // a name in a map
			innermost = strings.TrimPrefix(keys[len(keys)-3], "{")
		}
		if job, err := translate(setting); err == nil && job == plain && !strings.Contains(ineffective, "`"+innermost+"`") {
			t.Errorf("%s has no effect on a job; convert it, refuse it, or list it in docs/reference/compose.md", setting)
		}
	}
	for _, key := range keysBelow("services.*.") {
		if lists(mappedKeys, "services.*."+key) && !covered[key] {
			t.Errorf("jobSettings lacks %s", key)
		}
	}
}
