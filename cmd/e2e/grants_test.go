package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/rights"
)

// groupFile describes a group with every kind of definition. Each text in it contains the name of the group.
const groupFile = `
id: /NAME
apps:
  - {id: web, cmd: "echo NAME-output; echo NAME-data > data; exec sleep 1000", cpus: 0.1, mem: 32, env: {PASSWORD: NAME-password}}
  - {id: waiting, cmd: "true", cpus: 1000, role: NAME, env: {PASSWORD: NAME-password}}
pods:
  - id: pair
    environment: {PASSWORD: NAME-password}
    scaling: {instances: 0}
    containers: [{name: a, exec: {command: {shell: "true"}}, resources: {cpus: 0.1, mem: 32}}]
jobs:
  - {name: NAME-report, command: "true", schedule: "0 0 1 1 *", environmentVariables: [{name: PASSWORD, value: NAME-password}]}
`

// confinedApp is an app that a deployer may create.
const confinedApp = `{"id": %q, "instances": 0, "container": {"docker": {"image": %q}}, "networks": [{"mode": "container/bridge"}]}`

const confinedJob = `{"name": %q, "schedule": "0 0 1 1 *", "container": {"image": "a", "network": "BRIDGE"}, "environmentVariables": [{"name": "TROUPE_GROUP", "value": %q}]}`

// shared is a cluster without ACLs in which three teams have the groups /shop, /shop2 and /blog.
type shared struct {
	team
	// secrets contains those of tokens by principal. All credentials have the secret "secret".
	secrets map[string]string
	// tasks contains the task of the app web by group.
	tasks map[string]sharedTask
}

type sharedTask struct{ id, framework, agent, container string }

func (task sharedTask) sandbox() string {
	return "/frameworks/" + task.framework + "/executors/" + task.id + "/runs/latest"
}

func startShared(t *testing.T) *shared {
	dir := processtest.TempDir(t)
	c := &shared{team: team{dir: dir}, secrets: map[string]string{}, tasks: map[string]sharedTask{}}
	all := ""
	for _, name := range []string{"ops", "service", "ann", "bob", "former"} {
		write(t, filepath.Join(dir, name), name+" secret\n")
		all += name + " secret\n"
	}
	write(t, filepath.Join(dir, "credentials"), all)
	run := func(name string, args ...string) *daemon {
		return startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, name, append(args, "--work_dir="+filepath.Join(dir, name+".d"))...)
	}
	c.master = run("master", "--credentials="+dir+"/credentials", "--allocation_interval=10ms", "--service_principals=service", "--authenticate_agents",
		"--admins=ops", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks")
	master := "--master=" + c.master.address
	c.agent = run("agent", master, "--resources=cpus:1;mem:256;disk:64", "--registration_backoff_factor=10ms", "--http_authenticators=master",
		"--credential="+dir+"/service", "--authenticate_http_readonly", "--authenticate_http_readwrite")
	service := []string{master, "--mesos_authentication_principal=service", "--mesos_authentication_secret=secret", "--http_master_credentials"}
	c.marathon, c.chronos = run("marathon", append(service, "--mesos_user="+hosttest.User())...), run("chronos", service...)
	c.awaitServices(t)
	apply := []string{"apply", "--detach"}
	for _, name := range []string{"shop", "shop2", "blog"} {
		apply = append(apply, filepath.Join(dir, name+".yaml"))
		write(t, apply[len(apply)-1], strings.ReplaceAll(groupFile, "NAME", name))
	}
	c.must(t, "ops", apply...)
	eventually(t, "the apps run", func() error {
		var state struct {
			Tasks []struct {
				ID, State   string
				FrameworkID string `json:"framework_id"`
				SlaveID     string `json:"slave_id"`
				Statuses    []struct {
					Container struct {
						ID struct{ Value string } `json:"container_id"`
					} `json:"container_status"`
				}
			}
		}
		err := c.master.get("/tasks", &state)
		for _, task := range state.Tasks {
			if group, _, _ := strings.Cut(task.ID, "_"); task.State == "TASK_RUNNING" {
				c.tasks[group] = sharedTask{task.ID, task.FrameworkID, task.SlaveID, task.Statuses[len(task.Statuses)-1].Container.ID.Value}
			}
		}
		if len(c.tasks) < 3 {
			return fmt.Errorf("%v, %v", state, err)
		}
		return nil
	})
	return c
}

func (c *shared) awaitServices(t *testing.T) {
	eventually(t, "both services are registered", func() error {
		if _, text := c.ask(t, "ops", "GET", c.master.address+"/services", ""); !strings.Contains(text, "/services/marathon/") || !strings.Contains(text, "/services/chronos/") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
}

// must runs a command that has to succeed, and returns its output.
func (c *shared) must(t *testing.T, name string, args ...string) string {
	t.Helper()
	got := c.troupe(t, name, args...)
	if got.status != 0 {
		t.Fatalf("%v as %s: %v", args, name, got)
	}
	return got.stdout
}

// fails runs a command that has to fail with this status and text.
func (c *shared) fails(t *testing.T, name string, status int, text string, args ...string) {
	t.Helper()
	if got := c.troupe(t, name, args...); got.status != status || !strings.Contains(got.stderr, text) {
		t.Errorf("%v as %s: %v\nwant status %d and %q", args, name, got, status, text)
	}
}

// token creates a token, and stores its credential in the file with the name of its principal.
func (c *shared) token(t *testing.T, by, name string, flags ...string) (principal string) {
	t.Helper()
	line := c.must(t, by, append([]string{"token", "create", name}, flags...)...)
	principal, secret, _ := strings.Cut(strings.TrimSpace(line), " ")
	if err := os.WriteFile(filepath.Join(c.dir, principal), []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`^troupe_[a-z2-7]{26}$`).MatchString(secret) {
		t.Errorf("the secret %s has a new format, which `troupe batch submit --upload` must recognize", secret)
	}
	c.secrets[principal] = secret
	return principal
}

func (c *shared) open(t *testing.T, name, method, address, body, accept string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", accept)
	if secret := c.secrets[name]; secret != "" {
		request.Header.Set("Authorization", "Bearer "+secret)
	} else {
		request.SetBasicAuth(name, "secret")
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

func (c *shared) ask(t *testing.T, name, method, address, body string) (status int, text string) {
	t.Helper()
	response := c.open(t, name, method, address, body, "application/json")
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(content)
}

// Teams share a cluster: each of them sees and changes only its own groups.
func TestGrants(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	t.Run("no grant", c.testNoGrant)
	t.Run("reservations", c.testReservations)
	t.Run("pushed images", c.testPushedImages)
	t.Run("routes", c.testRoutes)
	t.Run("objects", c.testObjects)
	t.Run("several levels", c.testSeveralLevels)
	t.Run("events", c.testEvents)
	t.Run("commands", c.testGrantCommands)
	t.Run("created tokens", c.testCreatedTokens)
	t.Run("files", c.testAccessFiles)
	t.Run("audit", c.testAudit)
	t.Run("web UI", c.testPages)
	t.Run("volumes", c.testVolumes)
	t.Run("refusals", c.testRefusals)
	t.Run("subgroup", c.testSubgroup)
	t.Run("halt", c.testHalt)
	t.Run("frameworks", c.testFrameworks)
	t.Run("admission", c.testAdmission)
	t.Run("revocation", c.testRevocation)
	t.Run("restart", c.testRestart)
}

// With a quorum and with ZooKeeper, the next leading master enforces the grants and tokens.
func TestGrantsAfterFailover(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	for name, startMasters := range electorates {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := processtest.TempDir(t)
			write(t, dir+"/ops", "ops secret\n")
			write(t, dir+"/ann", "ann secret\n")
			write(t, dir+"/credentials", "ops secret\nann secret\n")
			e := startMasters(t, dir, "--credentials="+dir+"/credentials", "--credential="+dir+"/ops", "--admins=ops",
				"--authenticate_http_readonly", "--authenticate_http_readwrite")
			for _, master := range e.masters {
				master.client = &http.Client{Transport: user{"ops", "secret"}}
			}
			c := &shared{team: team{dir: dir, master: e.leader()}, secrets: map[string]string{}}
			eventually(t, "the masters accept a grant", func() error { // when they know each other's versions
				got := c.troupe(t, "ops", "access", "grant", "ann", "viewer", "/shop")
				return errorUnless(got.status == 0, "result", got)
			})
			kept, revoked := c.token(t, "ops", "kept", "--deployer=/blog"), c.token(t, "ops", "revoked", "--viewer=/")
			c.must(t, "ops", "token", "revoke", "revoked")

			c.master.kill(syscall.SIGKILL)
			c.master = e.leader()
			for principal, want := range map[string]string{"ann": "/shop", kept: "/blog"} {
				if got := c.must(t, principal, "access", "whoami"); !strings.Contains(got, want) {
					t.Errorf("%s has the grants %s, want one for %s", principal, got, want)
				}
			}
			for principal, want := range map[string]int{"ops": http.StatusOK, "ann": http.StatusForbidden, kept: http.StatusForbidden, revoked: http.StatusUnauthorized} {
				if got, text := c.ask(t, principal, "GET", c.master.address+"/flags", ""); got != want {
					t.Errorf("/flags for %s: status %d, want %d: %s", principal, got, want, text)
				}
			}
		})
	}
}

// A credential has no permissions without a grant, also in a cluster that has none.
func (c *shared) testNoGrant(t *testing.T) {
	c.fails(t, "former", 5, "troupe access grant former viewer GROUP", "app", "list")
	c.fails(t, "former", 5, "has no grant", "access", "grant", "former", "admin", "/")
	c.fails(t, "ops", 1, "in --admins", "access", "grant", "ops", "viewer", "/shop")
	c.fails(t, "ops", 1, "a host, a service", "access", "grant", "service", "viewer", "/shop")
	c.must(t, "ops", "access", "grant", "ann", "admin", "/shop")
	c.must(t, "ann", "access", "grant", "former", "viewer", "/shop")
	c.must(t, "former", "app", "list")
	c.must(t, "ops", "access", "revoke", "former", "/shop")
	c.fails(t, "former", 5, "has no grant", "app", "list")
	const misspelled = "no credential for Bob; check the spelling\n"
	file := filepath.Join(c.dir, "misspelled.yaml")
	write(t, file, "id: /lab\naccess: {Bob: viewer}\n")
	if plan := c.must(t, "ops", "plan", file); !strings.Contains(plan, misspelled) {
		t.Errorf("the plan for a misspelled user: %s", plan)
	}
	if got := c.troupe(t, "ops", "access", "grant", "Bob", "viewer", "/shop"); got.status != 0 || !strings.Contains(got.stderr, misspelled) {
		t.Errorf("a grant for a misspelled user: %v", got)
	}
	if got := c.troupe(t, "ann", "access", "grant", "Bob", "deployer", "/shop"); got.status != 0 || strings.Contains(got.stderr, "no credential") {
		t.Errorf("the admin of a group learns about credentials: %v", got)
	}
	c.fails(t, "bob", 5, "has no grant", "app", "list")
	c.must(t, "ops", "access", "revoke", "Bob", "/shop")
	c.token(t, "ann", "viewer", "--viewer=/shop")
	c.token(t, "ann", "ci", "--deployer=/shop", "--expires=90days")
	c.token(t, "ops", "monitor", "--viewer=/")
	c.token(t, "ops", "root", "--admin=/", "--expires=never")
}

// A revocation names the tokens that the principal has created, because they stay valid.
func (c *shared) testCreatedTokens(t *testing.T) {
	creator := c.token(t, "ops", "creator", "--admin=/lab,/lab2")
	c.token(t, creator, "created", "--admin=/lab")
	for _, args := range [][]string{{"access", "revoke", creator, "/lab"}, {"token", "revoke", "creator"}} {
		if got := c.troupe(t, "ops", args...); got.status != 0 || !strings.Contains(got.stderr, "token:creator has created stay valid: created;") {
			t.Errorf("%v: %v", args, got)
		}
	}
	if got := c.troupe(t, "ops", "token", "revoke", "created"); got.status != 0 || strings.Contains(got.stderr, "stay valid") {
		t.Errorf("a token that has created none: %v", got)
	}
}

// A user has the permissions of each group separately.
func (c *shared) testSeveralLevels(t *testing.T) {
	name := c.token(t, "ops", "mixed", "--deployer=/shop,/shop2", "--viewer=/blog")
	for _, address := range []string{c.marathon.address + "/v2/apps", c.marathon.address + "/v2/queue", c.marathon.address + "/v2/pods", c.chronos.address + "/v1/scheduler/jobs"} {
		if _, text := c.ask(t, name, "GET", address, ""); !strings.Contains(text, "shop-password") || !strings.Contains(text, "blog") || strings.Contains(text, "blog-password") {
			t.Errorf("%s: %s", address, text)
		}
	}
	guess := filepath.Join(c.dir, "guess.yaml")
	write(t, guess, strings.ReplaceAll(strings.ReplaceAll(groupFile, "NAME-password", "guess"), "NAME", "blog"))
	if right, wrong := c.troupe(t, name, "plan", filepath.Join(c.dir, "blog.yaml")), c.troupe(t, name, "plan", guess); right != wrong || !strings.Contains(right.stdout, "not compared") {
		t.Errorf("plan with the right values: %v\nwith wrong ones: %v", right, wrong)
	}
	for _, step := range []struct {
		name, group string
		status      int
	}{
		{name, "/shop", http.StatusNoContent}, {name, "/blog", http.StatusForbidden}, {"token:ci", "/shop2", http.StatusForbidden},
		{name, "/shop2", http.StatusNoContent}, {"token:ci", "/shop", http.StatusForbidden},
	} {
		if status, text := c.ask(t, step.name, "POST", c.chronos.address+"/v1/scheduler/iso8601", fmt.Sprintf(confinedJob, "moving", step.group)); status != step.status {
			t.Errorf("%s moves a job to %s: %d %s", step.name, step.group, status, text)
		}
	}
	c.marathon.request("PATCH", "/v2/groups/shop2", `{"enforceRole": true}`, ok, nil)
	for method, body := range map[string]string{"PUT": `{"enforceRole": false}`, "DELETE": ""} {
		if status, text := c.ask(t, name, method, c.marathon.address+"/v2/groups/shop2?force=true", body); status != http.StatusForbidden {
			t.Errorf("%s of a group with enforceRole: %d %s", method, status, text)
		}
	}
	c.must(t, "ops", "token", "revoke", "mixed")
}

func (c *shared) testGrantCommands(t *testing.T) {
	for _, name := range []string{"token:viewer", "token:ci"} {
		for want, args := range map[string][]string{
			"/shop/web": {"app", "list"}, "shop-report": {"job", "list"}, "web.shop": {"ps"}, "shop-output": {"app", "logs", "/shop/web"},
			"too few CPUs": {"why", "/shop/waiting"}, name: {"access", "whoami"}, "ann": {"access", "list"}, "1 of 1": {"app", "show", "/shop/web"},
		} {
			got := c.troupe(t, name, args...)
			if got.status != 0 || !strings.Contains(got.stdout, want) || leaks(got.stdout+got.stderr) {
				t.Errorf("%v as %s: %v", args, name, got)
			}
		}
	}
	eventually(t, "the waiting apps are reported", func() error {
		all, own := c.troupe(t, "ops", "trouble"), c.troupe(t, "token:viewer", "trouble")
		if !strings.Contains(all.stdout, "/blog/waiting") || !strings.Contains(own.stdout, "/shop/waiting") {
			return fmt.Errorf("%v\n%v", all, own)
		}
		if leaks(own.stdout) || strings.Contains(all.stdout, "enforce") {
			t.Errorf("%v\n%v", all, own)
		}
		return nil
	})
	if got := c.troupe(t, "token:ci", "exec", c.tasks["shop"].id, "true"); got.status == 0 || !strings.Contains(got.stderr, "not confined") {
		t.Errorf("exec in an unconfined task: %v", got)
	}
	c.must(t, "token:ci", "export", "--dir="+filepath.Join(c.dir, "exported"))
	if exported, err := os.ReadFile(filepath.Join(c.dir, "exported", "apps", "shop", "web.yaml")); !strings.Contains(string(exported), "shop-password") {
		t.Errorf("export: %s %v", exported, err)
	}
	c.fails(t, "ann", 5, "admin for /blog", "token", "create", "spy", "--viewer=/blog")
	c.fails(t, "ann", 5, "already exists", "token", "create", "ci", "--viewer=/shop")
	c.fails(t, "ann", 3, "token root not found", "token", "revoke", "root")
	c.fails(t, "ann", 3, "has no grant", "access", "revoke", "anne", "/shop")
	c.fails(t, "token:ci", 5, "only admins", "access", "grant", "token:ci", "admin", "/shop")
	c.fails(t, "ops", 1, "unknown level", "access", "grant", "bob", "owner", "/shop")
	c.fails(t, "ops", 1, "invalid group", "access", "grant", "bob", "admin", "")
	if list := c.must(t, "ann", "token", "list"); !strings.Contains(list, "deployer=/shop") || strings.Contains(list, "monitor") {
		t.Errorf("the tokens of an admin of /shop: %s", list)
	}
	c.token(t, "ops", "brief", "--viewer=/shop", "--expires=1secs")
	eventually(t, "the token expires", func() error {
		if status, text := c.ask(t, "token:brief", "GET", c.master.address+"/state", ""); status != http.StatusUnauthorized {
			return fmt.Errorf("%d %s", status, text)
		}
		return nil
	})
	const expired = "the token brief expired at 2"
	for _, address := range []string{c.master.address + "/state", c.master.address + "/v2/", c.master.address + "/services/marathon/v2/apps",
		c.agent.address + "/state", c.marathon.address + "/v2/apps", c.chronos.address + "/v1/scheduler/jobs"} {
		if status, text := c.ask(t, "token:brief", "GET", address, ""); status != http.StatusUnauthorized || !strings.Contains(text, expired) {
			t.Errorf("an expired token at %s: %d %s", address, status, text)
		}
	}
	for _, command := range []string{"agents", "app list", "job list", "image list"} {
		if got := c.troupe(t, "token:brief", strings.Fields(command)...); got.status == 0 || !strings.Contains(got.stderr, expired) {
			t.Errorf("troupe %s with an expired token: %v", command, got)
		}
	}
	isReported := func(user string) bool {
		return strings.Contains(c.troupe(t, user, "trouble").stdout, "the token brief for /shop expired")
	}
	eventually(t, "the admin of its group sees the problem", func() error { return errorUnless(isReported("ann")) })
	if isReported(c.token(t, "ops", "blog-admin", "--admin=/blog")) {
		t.Error("a user of another group sees the token")
	}
	c.must(t, "ops", "token", "revoke", "blog-admin")
	if c.must(t, "ann", "token", "revoke", "brief"); isReported("ops") {
		t.Error("a revoked token is reported")
	}
}

func (c *shared) testAccessFiles(t *testing.T) {
	file := filepath.Join(c.dir, "access.yaml")
	write(t, file, "id: /shop\naccess:\n  ann: admin\n  group:dev: deployer\n")
	if plan := c.troupe(t, "token:viewer", "plan", file); !strings.Contains(plan.stdout, "group:dev") || !strings.Contains(plan.stdout, "you can't apply this") {
		t.Errorf("a viewer's plan: %v", plan)
	}
	c.fails(t, "token:ci", 5, "only admins", "apply", file)
	c.must(t, "ann", "apply", "--prune", file)
	if list := c.must(t, "ann", "access", "list"); !strings.Contains(list, "group:dev") || !strings.Contains(list, "token:ci") {
		t.Errorf("after apply: %s", list)
	}
	if again := c.must(t, "token:ci", "apply", file); !strings.Contains(again, "nothing to change") {
		t.Errorf("a deployer applies the same file: %s", again)
	}
	write(t, file, "id: /shop\naccess:\n  ann: admin\n")
	c.must(t, "ann", "apply", file)
	if list := c.must(t, "ann", "access", "list") + c.must(t, "ann", "app", "list"); strings.Contains(list, "group:dev") || !strings.Contains(list, "/shop/web") {
		t.Errorf("after removing a line: %s", list)
	}
	write(t, file, "id: /shop\naccess: {ann: admin, token:viewer: deployer}\n")
	if plan := c.must(t, "ann", "plan", file); !strings.Contains(plan, "viewer → deployer") {
		t.Errorf("the plan for a token's grant: %s", plan)
	}
	write(t, file, "id: /shop\naccess:\n  ann: owner\n")
	c.fails(t, "ann", 1, "access.yaml:3", "plan", "--offline", file)
	write(t, file, "id: /shop\naccess: {ann: admin, token:none: viewer}\n")
	c.fails(t, "ann", 1, "troupe token create none", "plan", file)
}

// audited returns the lines of a daemon's audit trail that contain all the parts.
func audited(d *daemon, parts ...string) (lines []string) {
next:
	for line := range strings.Lines(d.log.String()) {
		for _, part := range append(parts, "audit") {
			if !strings.Contains(line, part) {
				continue next
			}
		}
		lines = append(lines, line)
	}
	return lines
}

func (c *shared) testAudit(t *testing.T) {
	file := filepath.Join(c.dir, "api.json")
	write(t, file, strings.Replace(fmt.Sprintf(confinedApp, "/shop/api", "api:1"), "{", `{"env": {"KEY": "api-key"}, `, 1))
	c.must(t, "token:ci", "apply", file)
	if versions := c.must(t, "token:viewer", "app", "versions", "/shop/api"); !strings.Contains(versions, "token:ci") {
		t.Errorf("versions: %s", versions)
	}
	c.token(t, "ops", "once", "--admin=/")
	if got := troupe(t, []string{"MESOS_MASTER=" + c.master.address, "MESOS_PRINCIPAL=token:once", "MESOS_SECRET=" + c.secrets["token:once"]},
		"exec", c.tasks["blog"].id, "echo", "typed-argument"); got.status != 0 {
		t.Errorf("exec: %v", got)
	}
	c.must(t, "token:once", "weights", "set", "audited=2")
	c.ask(t, "token:ci", "PUT", c.master.address+"/secrets/shop/audited", "secret-value")
	c.ask(t, "token:ci", "DELETE", c.marathon.address+"/v2/apps/blog/audited?force=query-value", "")
	for _, test := range []struct {
		*daemon
		parts []string
	}{
		{c.master, []string{"token:ci", "127.0.0.1:", "POST", "/services/marathon/v2/operations", `"status":201`}},
		{c.marathon, []string{"token:ci", "/v2/operations /shop/api", `"status":201`}},
		{c.master, []string{"ops", "token:once admin /"}},
		{c.master, []string{"token:once", "UPDATE_WEIGHTS", "role=audited"}},
		{c.master, []string{"token:ci", "PUT", "/secrets/shop/audited", `"status":200`}},
		{c.agent, []string{"token:once"}},
		{c.agent, []string{"token:once", "LAUNCH_NESTED_CONTAINER_SESSION", c.tasks["blog"].id}},
		{c.marathon, []string{"token:ci", "DELETE", "/blog/audited", `"status":403`}},
	} {
		eventually(t, "the request is logged once", func() error {
			if lines := audited(test.daemon, test.parts...); len(lines) != 1 {
				return fmt.Errorf("lines of the %s with %q: %q", test.name, test.parts, lines)
			}
			return nil
		})
	}
	for _, d := range []*daemon{c.master, c.agent, c.marathon, c.chronos} {
		for _, value := range []string{"api-key", "-password", "typed-argument", "query-value", "secret-value", "troupe_"} {
			if lines := audited(d, value); lines != nil {
				t.Errorf("the audit trail of the %s contains %s: %q", d.name, value, lines)
			}
		}
	}
}

// The streams of a viewer contain the events of its group, and no others.
func (c *shared) testEvents(t *testing.T) {
	var streams []io.ReadCloser
	for _, port := range c.ports(c.marathon) {
		streams = append(streams, c.open(t, "token:viewer", "GET", port+"/v2/events", "", "text/event-stream").Body)
	}
	streams = append(streams, c.open(t, "token:viewer", "POST", c.master.address+"/api/v1", `{"type": "SUBSCRIBE"}`, "application/json").Body)
	app := `{"id": "/%s/short", "cmd": "sleep 1000", "cpus": 0.01, "mem": 32, "role": "%[1]s", "env": {"PASSWORD": "%[1]s-password"}}`
	c.marathon.request("PUT", "/v2/apps", "["+fmt.Sprintf(app, "blog")+","+fmt.Sprintf(app, "shop")+"]", ok, nil)
	eventually(t, "both apps run", func() error {
		if _, text := c.ask(t, "ops", "GET", c.marathon.address+"/v2/deployments", ""); strings.Contains(text, "/short") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	c.marathon.request("DELETE", "/v2/apps/blog/short", "", ok, nil)
	c.marathon.request("DELETE", "/v2/apps/shop/short", "", ok, nil)
	for i, stream := range streams {
		timer := time.AfterFunc(patience, func() { stream.Close() })
		text, lines := "", bufio.NewReader(stream)
		for !strings.Contains(text, "TASK_KILLED") {
			part, err := lines.ReadString('}')
			if text += part; err != nil {
				t.Fatalf("stream %d: %v\n%s", i, err, text)
			}
		}
		timer.Stop()
		stream.Close()
		if leaks(text) || strings.Contains(text, "shop-password") || !strings.Contains(text, "shop_short") || i < 2 && !strings.Contains(text, rights.HiddenValue) {
			t.Errorf("stream %d: %s", i, text)
		}
	}
}

// Revocations take effect at all ports, and end streams and commands.
func (c *shared) testRevocation(t *testing.T) {
	c.token(t, "ops", "leaving", "--admin=/")
	c.must(t, "ops", "access", "grant", "former", "viewer", "/shop")
	ended := map[string]chan struct{}{}
	drain := func(what string, stream io.Reader) {
		done := make(chan struct{})
		ended[what] = done
		go func() { io.Copy(io.Discard, stream); close(done) }()
	}
	addresses := append(c.ports(c.marathon), c.master.address, c.agent.address)
	admitted := func(name string, i int) bool {
		status, _ := c.ask(t, name, "GET", addresses[i]+[]string{"/v2/apps", "/v2/apps", "/state", "/state"}[i], "")
		return status == ok
	}
	for _, name := range []string{"token:leaving", "former"} {
		for i := range addresses {
			eventually(t, "the grant is in effect", func() error { return errorUnless(admitted(name, i), name, addresses[i]) })
		}
		for _, port := range c.ports(c.marathon) {
			drain(name+" at "+port, c.open(t, name, "GET", port+"/v2/events", "", "text/event-stream").Body)
		}
		drain(name+" at the master", c.open(t, name, "POST", c.master.address+"/api/v1", `{"type": "SUBSCRIBE"}`, "application/json").Body)
	}
	command := exec.Command(binary, "exec", "--master="+c.master.address, "--credential="+filepath.Join(c.dir, "token:leaving"), c.tasks["shop"].id, "--", "sh", "-c", "echo in; sleep 1000")
	output, _ := command.StdoutPipe()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { command.Process.Kill(); command.Wait() }()
	if line, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatalf("exec: %q %v", line, err)
	}
	drain("exec", output)
	kept := c.open(t, "token:viewer", "GET", c.marathon.address+"/v2/events", "", "text/event-stream").Body
	defer kept.Close()
	keptEnded := make(chan struct{})
	go func() { io.Copy(io.Discard, kept); close(keptEnded) }()

	c.must(t, "ops", "token", "revoke", "leaving")
	c.must(t, "ops", "access", "revoke", "former", "/shop")
	revoked := time.Now() // TestRevocationWithinFiveSeconds in cluster/access checks the time on a virtual clock.
	for what, done := range ended {
		select {
		case <-done:
		case <-time.After(patience):
			t.Errorf("the stream of %s continues", what)
		}
	}
	t.Logf("all streams have ended after %v", time.Since(revoked))
	for _, name := range []string{"token:leaving", "former"} {
		for i := range addresses {
			eventually(t, "the revocation is in effect", func() error { return errorUnless(!admitted(name, i), name, addresses[i]) })
		}
	}
	select {
	case <-keptEnded:
		t.Error("the stream of another user has ended")
	default:
	}
}

func errorUnless(condition bool, what ...any) error {
	if condition {
		return nil
	}
	return fmt.Errorf("%v", what)
}

// Grants and tokens survive a restart, without the secrets. An agent that doesn't ask the master is reported.
func (c *shared) testRestart(t *testing.T) {
	_, backup := c.ask(t, "ops", "GET", c.master.address+"/registry/backup", "")
	if !strings.Contains(backup, "token:ci") || strings.Contains(backup, c.secrets["token:ci"]) {
		t.Error("the backup lacks the token, or contains its secret")
	}
	c.master.kill(syscall.SIGKILL)
	c.master.restart()
	c.awaitServices(t)
	if apps := c.must(t, "token:ci", "app", "list"); !strings.Contains(apps, "/shop/web") || leaks(apps) {
		t.Errorf("after a restart: %s", apps)
	}
	c.fails(t, "former", 5, "has no grant", "app", "list")
	start(t, "agent", "--master="+c.master.address, "--credential="+c.dir+"/service", "--work_dir="+filepath.Join(c.dir, "open"), "--resources=cpus:0.1;mem:32", "--registration_backoff_factor=10ms")
	start(t, "chronos", "--master="+c.master.address, "--mesos_authentication_principal=service", "--mesos_authentication_secret=secret",
		"--mesos_framework_name=open-chronos", "--work_dir="+filepath.Join(c.dir, "open-chronos"))
	eventually(t, "the open daemons are reported", func() error {
		got := c.troupe(t, "ops", "trouble", "-o", "json")
		return errorUnless(strings.Count(strings.Join(strings.Fields(got.stdout), " "), `"kind": "grants_unenforced"`) == 2 && strings.Contains(got.stdout, "agent 127.0.0.1 doesn't enforce grants") &&
			strings.Contains(got.stdout, "open-chronos doesn't enforce grants"), got)
	})
}

// A reservation has the caller's principal by default.
func (c *shared) testReservations(t *testing.T) {
	agent := c.tasks["shop"].agent
	if got := c.must(t, "ops", "reserve", "--role=eng", agent, "mem:1"); !strings.Contains(got, "(DYNAMIC,eng,ops)") {
		t.Errorf("got %s", got)
	}
	if got := c.must(t, "ops", "unreserve", "--role=eng", agent, "mem:1"); !strings.HasSuffix(got, ": nothing\n") {
		t.Errorf("got %s", got)
	}
}
