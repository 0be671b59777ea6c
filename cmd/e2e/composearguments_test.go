package e2e

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// composeDefinitions have the marks of Compose services, but need no image.
const composeDefinitions = `
id: /cache
apps:
  - id: redis
    labels: {TROUPE_COMPOSE: "2"}
    cmd: ": hush-cmd; exec sleep 1000"
    cpus: 0.1
    mem: 32
    healthChecks: [{protocol: COMMAND, command: {argv: ["true", "hush-check"]}, intervalSeconds: 2, timeoutSeconds: 1}]
    release: {args: ["true", "hush-release"]}
  - {id: waiting, labels: {TROUPE_COMPOSE: "2"}, args: [redis, --requirepass, hush-args], cpus: 1000, release: {cmd: ": hush-release"}}
jobs:
  - name: dump
    shell: false
    command: "true"
    arguments: [hush-job]
    schedule: 0 0 1 1 *
    cpus: 0.1
    mem: 32
    disk: 1
    environmentVariables: [{name: TROUPE_SERVICE, value: /cache/dump}]
`

// No route shows the commands of Compose services to a viewer.
func TestViewersSeeNoComposeArguments(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	viewer, file := c.token(t, "ops", "viewer", "--viewer=/"), c.dir+"/cache.yaml"
	running, _, _ := strings.Cut(composeDefinitions, "  - {id: waiting")
	c.must(t, "ops", "app", "delete", "--group", "/blog", "--yes") // Its resources are needed.
	for _, step := range []struct{ content, flag string }{{running, "--detach=false"}, {composeDefinitions, "--detach"}} {
		write(t, file, step.content)
		c.must(t, "ops", "apply", step.flag, file)
	}
	c.must(t, "ops", "job", "run", "dump")
	var state struct {
		Tasks []struct {
			ID, Name    string
			FrameworkID string `json:"framework_id"`
		}
	}
	eventually(t, "the job has run", func() error {
		_, text := c.ask(t, "ops", "GET", c.agent.address+"/state", "")
		return errorUnless(strings.Contains(text, "ChronosTask:dump") && c.master.get("/tasks", &state) == nil, text)
	})

	type request struct{ method, address, body string }
	var all []request
	for service, group := range c.services() {
		for _, path := range serviceRoutes(group, "/cache", "/cache/redis", "/cache/waiting", "/cache/*", "/cache/redis/versions", "/dump") {
			all = append(all, request{"GET", service.address + path, ""}, request{"GET", service.address + path + "?embed=definitions&embed=app.rollout", ""})
		}
	}
	for node, groups := range map[*daemon][2]access.Group{
		c.master: {access.MasterEndpoints, access.MasterCalls}, c.agent: {access.AgentEndpoints, access.AgentCalls},
	} {
		for _, path := range access.Entrances(groups[0]) {
			all = append(all, request{"GET", node.address + path, ""})
		}
		for _, call := range access.Entrances(groups[1]) {
			if strings.HasPrefix(call, "GET_") {
				all = append(all, request{"POST", node.address + "/api/v1", `{"type": "` + call + `"}`})
			}
		}
	}
	for _, task := range state.Tasks {
		all = append(all, request{"GET", c.agent.address + "/task-usage?framework_id=" + task.FrameworkID + "&task_id=" + task.ID, ""})
		for _, name := range []string{"/stdout", "/stderr"} {
			all = append(all, request{"GET", c.agent.address + "/files/download?path=" + sharedTask{id: task.ID, framework: task.FrameworkID}.sandbox() + name, ""})
		}
	}
	var complete strings.Builder
	for _, one := range all {
		if _, text := c.ask(t, "ops", one.method, one.address, one.body); strings.Contains(text, "hush") {
			complete.WriteString(text)
			if _, text := c.ask(t, viewer, one.method, one.address, one.body); strings.Contains(text, "hush") {
				t.Errorf("%v: %.300s", one, text[max(0, strings.Index(text, "hush")-200):])
			}
		}
	}
	for _, part := range []string{"hush-cmd", "hush-check", "hush-release", "hush-args", "hush-job", "true hush-job"} {
		if !strings.Contains(complete.String(), part) {
			t.Errorf("no response shows %s to an admin", part)
		}
	}

	right := c.troupe(t, viewer, "plan", file)
	write(t, file, strings.ReplaceAll(composeDefinitions, "hush", "guess"))
	if wrong := c.troupe(t, viewer, "plan", file); right != wrong || !strings.Contains(right.stdout, "not compared") {
		t.Errorf("plan with the right arguments: %v\nwith wrong ones: %v", right, wrong)
	}
}
