package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	_ "github.com/troupe-project/troupe/cluster/api" // These packages define the tables of routes.
	_ "github.com/troupe-project/troupe/cluster/api/chronos"
	_ "github.com/troupe-project/troupe/cluster/api/marathon"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/rights"
)

// teamACLs let ops do everything. guest may neither run nor enter tasks, web may run tasks only as one user, keeper may
// not kill the tasks of the services, and stranger may not use the services.
const teamACLs = `{
	"run_tasks": [{"principals": {"values": ["web"]}, "users": {"values": ["www"]}},
		{"principals": {"values": ["guest", "web", "stranger"]}, "users": {"type": "NONE"}}],
	"teardown_frameworks": [{"principals": {"values": ["ops"]}, "framework_principals": {"values": ["service"]}},
		{"principals": {"values": ["guest", "web"]}, "framework_principals": {"type": "ANY"}},
		{"principals": {"values": ["keeper"]}, "framework_principals": {"values": ["other"]}},
		{"principals": {"type": "NONE"}, "framework_principals": {"type": "ANY"}}],
	"get_endpoints": [{"principals": {"values": ["stranger"]}, "paths": {"values": ["/metrics/snapshot"]}},
		{"principals": {"values": ["stranger"]}, "paths": {"type": "NONE"}},
		{"principals": {"values": ["guest"]}, "paths": {"values": ["/services/marathon", "/services/chronos"]}}],
	"view_tasks": [{"principals": {"values": ["stranger"]}, "users": {"type": "NONE"}}],
	"launch_standalone_containers": [{"principals": {"values": ["guest"]}, "users": {"type": "NONE"}}]}`

// teamViewers may read from the services, but not change them. reader is in --readonly_credentials.
var teamViewers = []string{"reader", "guest", "web", "keeper"}

// teamFiles contain a password in every place for variables.
const teamFiles = `
id: /shop
apps:
  - {id: db, cmd: exec sleep 1000, cpus: 0.1, mem: 32, env: {DB_PASSWORD: "${var.value}", COLOR: "${var.value}"}}
  - {id: waiting, cmd: "true", cpus: 1000, env: {DB_PASSWORD: "${var.value}"}}
  - id: image
    instances: 0
    container: {type: DOCKER, docker: {image: db, parameters: [{key: env, value: "DB_PASSWORD=${var.value}"}]}}
pods:
  - id: pair
    environment: {DB_PASSWORD: "${var.value}"}
    scaling: {instances: 0}
    containers:
      - {name: a, exec: {command: {shell: "true"}}, resources: {cpus: 0.1, mem: 32}, environment: {DB_PASSWORD: "a${var.value}"}}
jobs:
  - {name: report, command: "true", schedule: "0 0 1 1 *", environmentVariables: [{name: DB_PASSWORD, value: "${var.value}"}]}
`

const teamPassword = "only-for-ops"

// team is a cluster whose daemons accept the credentials of the master. Only the master has ACLs.
type team struct {
	dir, files                       string
	master, agent, marathon, chronos *daemon
}

func startTeam(t *testing.T) *team {
	dir := processtest.TempDir(t)
	c := &team{dir: dir, files: filepath.Join(dir, "shop.yaml")}
	all := ""
	for _, name := range []string{"ops", "service", "guest", "web", "keeper", "stranger"} {
		write(t, filepath.Join(dir, name), name+" secret\n")
		all += name + " secret\n"
	}
	write(t, filepath.Join(dir, "credentials"), all)
	write(t, filepath.Join(dir, "reader"), "reader secret\n")
	write(t, filepath.Join(dir, "acls"), teamACLs)
	write(t, c.files, teamFiles)
	run := func(name string, args ...string) *daemon {
		return startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, name, append(args, "--work_dir="+filepath.Join(dir, name))...)
	}
	c.master = run("master", "--credentials="+dir+"/credentials", "--readonly_credentials="+dir+"/reader", "--acls="+dir+"/acls", "--allocation_interval=10ms",
		"--admins=ops,guest,web,keeper,stranger",
		"--service_principals=service", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks")
	master := "--master=" + c.master.address
	c.agent = run("agent", master, "--resources=cpus:1;mem:256;disk:64", "--registration_backoff_factor=10ms", "--http_authenticators=master",
		"--authenticate_http_readonly", "--authenticate_http_readwrite")
	service := []string{master, "--mesos_authentication_principal=service", "--mesos_authentication_secret=secret", "--http_master_credentials"}
	c.marathon, c.chronos = run("marathon", append(service, "--mesos_user="+hosttest.User())...), run("chronos", service...)
	eventually(t, "both services are registered", func() error {
		if _, text := askAs(t, "ops", "GET", c.master.address+"/services", ""); !strings.Contains(text, "/services/marathon/") || !strings.Contains(text, "/services/chronos/") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	return c
}

// troupe runs a command with the credential of a user.
func (c *team) troupe(t *testing.T, name string, args ...string) result {
	t.Helper()
	return troupe(t, []string{"MESOS_MASTER=" + c.master.address}, append(args, "--credential="+filepath.Join(c.dir, name))...)
}

func (c *team) services() map[*daemon]access.Group {
	return map[*daemon]access.Group{c.marathon: access.MarathonEndpoints, c.chronos: access.ChronosEndpoints}
}

// ports returns both addresses of a service.
func (c *team) ports(service *daemon) []string {
	return []string{c.master.address + "/services/" + service.name, service.address}
}

// openAs sends a request, without credentials if the name is empty.
func openAs(t *testing.T, name, method, address, body, accept string) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", accept)
	if name != "" {
		request.SetBasicAuth(name, "secret")
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

func askAs(t *testing.T, name, method, address, body string) (status int, text string) {
	t.Helper()
	response := openAs(t, name, method, address, body, "application/json")
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(content)
}

// The permissions of a user are the same at the ports of the master, the agent, Marathon and Chronos.
func TestAccessAtEveryPort(t *testing.T) {
	hosttest.Slow(t, "access")
	t.Parallel()
	c := startTeam(t)
	streams := map[string]io.ReadCloser{}
	for _, name := range []string{"ops", "guest"} {
		for _, port := range c.ports(c.marathon) {
			events := openAs(t, name, "GET", port+"/v2/events", "", "text/event-stream").Body
			defer events.Close()
			streams[name+" at "+port] = events
		}
	}
	c.marathon.request("POST", "/v2/apps", `{"id": "/shop/image", "cmd": "true", "instances": 0, "env": {"DB_PASSWORD": "`+teamPassword+`-old"}}`, http.StatusCreated, nil)
	if got := c.troupe(t, "ops", "apply", "--detach", "--force", "--var=value="+teamPassword, c.files); got.status != 0 {
		t.Fatal(got)
	}
	eventually(t, "the database runs", func() error {
		if _, text := askAs(t, "ops", "GET", c.marathon.address+"/v2/deployments", ""); strings.Contains(text, "/shop/db") || strings.Contains(text, "/shop/image") || strings.Contains(text, "/shop/pair") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	t.Run("events", func(t *testing.T) {
		for name, events := range streams {
			lines := bufio.NewScanner(events)
			for lines.Scan() && !strings.Contains(lines.Text(), "DB_PASSWORD") {
			}
			if !strings.Contains(lines.Text(), "DB_PASSWORD") || strings.Contains(lines.Text(), teamPassword) != strings.HasPrefix(name, "ops") {
				t.Errorf("%s: %s %v", name, lines.Text(), lines.Err())
			}
		}
	})
	t.Run("values", c.testValues)
	t.Run("commands", c.testCommands)
	t.Run("agent", c.testAgent)
	t.Run("decisions", c.testDecisions) // It removes the apps.
}

// serviceRoutes returns all routes of a service that require authentication, alone and with each of the subpaths.
func serviceRoutes(group access.Group, subpaths ...string) (paths []string) {
	for _, route := range access.Entrances(group) {
		if rule, _ := access.Find(group, route); rule.Realm == access.Open {
			continue
		}
		paths = append(paths, route)
		if strings.Count(route, "/") == 1 { // such as /metrics, which has no subpaths
			continue
		}
		for _, below := range subpaths {
			paths = append(paths, route+below)
		}
	}
	return paths
}

// Users who may not change an app or a job see the names of its variables in all responses, but never their values.
func (c *team) testValues(t *testing.T) {
	type request struct{ method, address, body string }
	var all []request
	for service, group := range c.services() {
		for _, port := range c.ports(service) {
			for _, path := range serviceRoutes(group,
				"/shop", "/shop/db", "/shop/*", "/shop/db/versions?embed=definitions", "/shop/db/tasks", "/shop/apps", "/shop/pair", "/shop/pair::status", "/report", "/search") {
				all = append(all, request{"GET", port + path, ""})
			}
		}
	}
	for _, versions := range []string{"/v2/apps/shop/image/versions", "/v2/pods/shop/pair::versions", "/v2/groups/versions"} {
		_, text := askAs(t, "ops", "GET", c.marathon.address+versions, "")
		for _, version := range strings.Split(text, `"`) {
			if strings.HasSuffix(version, "Z") {
				all = append(all, request{"GET", c.marathon.address + versions + "/" + version, ""})
			}
		}
	}
	all = append(all, request{"POST", c.marathon.address + "/v2/plan", `[{"id": "/shop/db", "cmd": "true"}]`},
		request{"POST", c.chronos.address + "/v1/scheduler/plan", `[{"name": "report", "command": "true"}]`})
	for node, groups := range map[*daemon][2]access.Group{c.master: {access.MasterEndpoints, access.MasterCalls}, c.agent: {access.AgentEndpoints, access.AgentCalls}} {
		for _, path := range access.Entrances(groups[0]) {
			all = append(all, request{"GET", node.address + path, ""})
		}
		for _, call := range access.Entrances(groups[1]) {
			if strings.HasPrefix(call, "GET_") {
				all = append(all, request{"POST", node.address + "/api/v1", `{"type": "` + call + `"}`})
			}
		}
	}
	telling := map[string]int{}
	for _, one := range all {
		_, complete := askAs(t, "ops", one.method, one.address, one.body)
		if strings.Contains(complete, rights.HiddenValue) {
			t.Errorf("%v: values are hidden from ops: %s", one, complete)
		}
		if !strings.Contains(complete, teamPassword) {
			continue
		}
		port, _, _ := strings.Cut(one.address, "/")
		telling[port]++
		for _, name := range append([]string{"", "stranger"}, teamViewers...) {
			status, text := askAs(t, name, one.method, one.address, one.body)
			if strings.Contains(text, teamPassword) || slices.Contains(teamViewers, name) && !strings.Contains(text, "DB_PASSWORD") {
				t.Errorf("%v as %q: %d %s", one, name, status, text)
			}
		}
	}
	if status, _ := askAs(t, "guest", "GET", c.master.address+"/registry/backup", ""); status != http.StatusForbidden {
		t.Errorf("a backup for guest: %d", status)
	}
	for daemon, least := range map[*daemon]int{c.master: 20, c.marathon: 20, c.chronos: 8, c.agent: 2} {
		if telling[daemon.address] < least {
			t.Errorf("only %d responses of the %s contain the password for ops", telling[daemon.address], daemon.name)
		}
	}
	_, definition := askAs(t, "guest", "GET", c.marathon.address+"/v2/pods/shop/pair", "")
	if status, text := askAs(t, "ops", "PUT", c.marathon.address+"/v2/pods/shop/pair", definition); status != http.StatusUnprocessableEntity || !strings.Contains(text, "real value") {
		t.Errorf("a definition with hidden values: %d %s", status, text)
	}
}

// A viewer's plan is the same for right and wrong values. Nothing is written from hidden values.
func (c *team) testCommands(t *testing.T) {
	right, wrong := c.troupe(t, "reader", "plan", "--var=value="+teamPassword, c.files), c.troupe(t, "reader", "plan", "--var=value=guess", c.files)
	if right.status != 0 || right != wrong || !strings.Contains(right.stdout, "nothing to change") || strings.Count(right.stdout, "were not compared") != 5 {
		t.Errorf("plan with the right value: %v\nwith a wrong one: %v", right, wrong)
	}
	written := filepath.Join(c.dir, "written")
	for _, args := range [][]string{{"export", "--dir=" + written}, {"plan", "--save=" + written, "--var=value=new", c.files}, {"apply", "--var=value=new", c.files}} {
		got := c.troupe(t, "guest", args...)
		if _, err := os.Stat(written); got.status != 5 || !strings.Contains(got.stderr, "are hidden") || err == nil {
			t.Errorf("%v: %v", args, got)
		}
	}
	// --credential is for the master, too, and takes precedence over the environment.
	for _, command := range []string{"app", "job"} {
		if got := c.troupe(t, "reader", command, "list"); got.status != 0 {
			t.Errorf("troupe %s: %v", command, got)
		}
	}
	asReader := []string{"MESOS_MASTER=" + c.master.address, "MESOS_PRINCIPAL=reader", "MESOS_SECRET=secret"}
	if got := troupe(t, asReader, "app", "run", "new", "--command=true", "--instances=0", "--credential="+filepath.Join(c.dir, "ops")); got.status != 0 {
		t.Errorf("troupe app run: %v", got)
	}
}

// An agent that accepts the credentials of the master also applies its ACLs.
func (c *team) testAgent(t *testing.T) {
	launch := `{"type": "LAUNCH_CONTAINER", "launch_container": {"container_id": {"value": "own"}, "command": {"value": "true"},
		"resources": [{"name": "cpus", "type": "SCALAR", "scalar": {"value": 0.1}}, {"name": "mem", "type": "SCALAR", "scalar": {"value": 32}}]}}`
	if status, text := askAs(t, "guest", "POST", c.agent.address+"/api/v1", launch); status != http.StatusForbidden {
		t.Errorf("guest launches a container: %d %s", status, text)
	}
	for name, sees := range map[string]bool{"guest": true, "stranger": false} {
		if status, text := askAs(t, name, "POST", c.agent.address+"/api/v1", `{"type": "GET_TASKS"}`); status != ok || strings.Contains(text, "shop_db") != sees {
			t.Errorf("the tasks for %s: %d %s", name, status, text)
		}
		if status, text := askAs(t, name, "GET", c.agent.address+"/metrics/tasks", ""); status != ok || strings.Contains(text, "shop_db") != sees {
			t.Errorf("the metrics for %s: %d %s", name, status, text)
		}
	}
}

// Every request for a service gets the same decision at both of its ports.
func (c *team) testDecisions(t *testing.T) {
	want := func(name, method, path string) int { // 0: any status of the service itself
		reads := method == "GET" || method == "HEAD" || method == "POST" && strings.HasSuffix(path, "/plan")
		switch {
		case name == "":
			return http.StatusUnauthorized
		case name == "stranger", strings.HasPrefix(path, "/v2/routes"), name != "ops" && (!reads || path == "/actors" || strings.Contains(path, "/backup")):
			return http.StatusForbidden
		}
		return 0
	}
	for service, group := range c.services() {
		for _, path := range serviceRoutes(group, "/shop/db") {
			for _, name := range append([]string{"", "stranger", "ops"}, teamViewers...) {
				for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"} {
					for _, port := range c.ports(service) {
						status, text := askAs(t, name, method, port+path, "")
						if status != http.StatusUnauthorized && status != http.StatusForbidden && status < http.StatusInternalServerError {
							status = 0
						}
						if status != want(name, method, path) {
							t.Fatalf("%s %s as %q: %d %s, want %d", method, port+path, name, status, text, want(name, method, path))
						}
					}
				}
			}
		}
	}
}
