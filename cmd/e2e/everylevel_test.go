package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
)

// audience is the lowest of the users in audiences that a route admits.
type audience int

const (
	everybody audience = iota
	groupViewers
	groupDeployers
	groupAdmins
	// rootViewers doesn't include the deployers and admins of a group, nor does groupDeployers include it.
	rootViewers
	rootAdmins
	nobody
)

// audiences contains a principal for each level; see testFirstGrant. Except for the last two, they have it in /shop.
var audiences = map[string]audience{
	"former": everybody, "token:viewer": groupViewers, "token:ci": groupDeployers, "ann": groupAdmins, "token:monitor": rootViewers, "token:root": rootAdmins,
}

func (a audience) admits(user audience) bool {
	return user >= a && (user != rootViewers || a <= groupViewers || a == rootViewers)
}

// routeLevels contains the audiences that may read from a route and change something there.
type routeLevels struct{ reads, changes audience }

// levelsOfRoutes lists the routes and calls that admit users other than the admins of /. A route without a row must refuse
// all of them. Add one only if the handler checks groups; testRoutes then checks that it reveals nothing of other groups.
var levelsOfRoutes = map[access.Group]map[routeLevels]string{
	access.MasterEndpoints: {
		{everybody, everybody}:           "/session /login-code /rights",
		{groupViewers, groupViewers}:     "/api/v1 /image-platforms /kill-task /teardown /state /state-summary /state-rows /frameworks /slaves /host-names /host-records /tasks /roles /explain /trouble /agent-files /task-logs /task-usage /usage-history /disk-usage /host-usage /history /services /terminal /task-file /network/state /network/explain /network/ports /quota /weights",
		{groupDeployers, groupDeployers}: "/api/v1/scheduler /framework-troubles /framework-actors /instances /node-proof",
		{groupDeployers, groupViewers}:   "/request-log", // Other methods are refused as such.
		{groupViewers, groupAdmins}:      "/access /tokens /alerts /silences",
		{groupViewers, groupDeployers}:   "/secrets /snapshots /v2 /images /prune-images",
		{groupViewers, rootAdmins}:       "/secrets-key",
		{rootViewers, rootViewers}:       "/metrics /metrics/snapshot /scrape-targets",
	},
	access.AgentEndpoints: {
		{groupViewers, groupViewers}:   "/api/v1 /state /containers /monitor/statistics /task-logs /task-usage /usage-history /disk-usage /host-usage /samples /metrics/tasks /metrics/app /files/browse /files/read /files/download /forward /container-file /volume-archive /image-volumes /image-digest /service-ports",
		{rootViewers, rootViewers}:     "/metrics /metrics/snapshot /metrics/balancer",
		{groupDeployers, groupViewers}: "/request-log", // Other methods are refused as such.
	},
	access.MasterCalls: {
		{groupViewers, groupViewers}: "GET_HEALTH GET_VERSION GET_MASTER GET_STATE GET_AGENTS GET_FRAMEWORKS GET_EXECUTORS GET_TASKS GET_ROLES GET_QUOTA GET_WEIGHTS",
		{rootViewers, rootViewers}:   "GET_METRICS",
	},
	access.AgentCalls: {
		{groupViewers, groupViewers}: "GET_HEALTH GET_VERSION GET_STATE GET_AGENT GET_FRAMEWORKS GET_EXECUTORS GET_TASKS GET_CONTAINERS LIST_FILES READ_FILE",
		{rootViewers, rootViewers}:   "GET_METRICS",
	},
	access.MarathonEndpoints: {
		{groupViewers, groupDeployers}: "/v2/apps /v2/apply /v2/deployments /v2/events /v2/groups /v2/history /v2/info /v2/moves /v2/operations /v2/overview /v2/plan /v2/plugins /v2/pods /v2/queue /v2/revisions /v2/runs /v2/tasks /v2/volumes",
		{rootViewers, rootAdmins}:      "/config /logging /metrics /v2/artifacts /v2/balancers /v2/images /v2/leader",
		{nobody, nobody}:               "/v2/routes",
	},
	access.ChronosEndpoints: {
		{groupViewers, groupDeployers}: "/calendar /dependency /edit /graph /group /history /iso8601 /job /jobs /overview /plan /revisions /runs /schedule /stats /task",
		{rootViewers, rootAdmins}:      "/leader /metrics",
	},
}

func levelsOf(group access.Group, route string) routeLevels {
	route = strings.TrimPrefix(strings.TrimPrefix(route, "/v1/scheduler"), "/scheduler")
	for levels, routes := range levelsOfRoutes[group] {
		if slices.Contains(strings.Fields(routes), route) {
			return levels
		}
	}
	return routeLevels{rootAdmins, rootAdmins}
}

// leaks reports whether a text names something of the groups in which the users of /shop have no grant.
func leaks(text string) bool {
	return strings.Contains(text, "blog") || strings.Contains(text, "shop2")
}

// try makes a request as every user, and checks the decision and the content of the response.
func (c *shared) try(t *testing.T, least audience, method, address, body string) {
	t.Helper()
	for name, user := range audiences {
		if user == rootAdmins && method != "GET" && !strings.Contains(body, `"GET_`) {
			continue // Its changes would succeed.
		}
		status, text := c.ask(t, name, method, address, body)
		address, _, _ := strings.Cut(address, "?")
		switch refused := status == http.StatusForbidden; {
		case !least.admits(user) && !refused, least.admits(user) && refused, status == http.StatusUnauthorized:
			t.Errorf("%s %s %s as %s: %d %.200s", method, address, body, name, status, text)
		case user < rootViewers && leaks(text):
			t.Errorf("%s %s %s shows another group to %s: %s", method, address, body, name, text)
		case !groupDeployers.admits(user) && strings.Contains(text, "-password"):
			t.Errorf("%s %s %s shows a value to %s: %s", method, address, body, name, text)
		}
	}
}

// testRoutes tries every route and call of every daemon with every level.
func (c *shared) testRoutes(t *testing.T) {
	if status, text := c.ask(t, "ops", "PUT", c.master.address+"/secrets/blog/db", "blog-password"); status != ok {
		t.Fatal(status, text)
	}
	c.must(t, "ops", "alert", "add", "blog", "--group=/blog", "--webhook="+newInbox(t).URL+"/blog-password")
	defer c.must(t, "ops", "alert", "delete", "blog")
	own := c.tasks["shop"]
	query := "?framework_id=" + own.framework + "&task_id=" + own.id + "&task=" + own.id + "&embed=apps.tasks&embed=lastUnusedOffers&limit=-1&grants=true"
	for node, group := range map[*daemon]access.Group{c.master: access.MasterEndpoints, c.agent: access.AgentEndpoints} {
		for _, route := range access.Entrances(group) {
			if rule, _ := access.Find(group, route); rule.Realm == access.Open && !rule.Identify || rule.Realm == access.Executor {
				continue // These don't depend on the user. TestEveryEndpoint lists them.
			}
			levels := levelsOf(group, route)
			if route == "/framework-actors" { // The framework in the query isn't confined; see TestDeployerObservesFramework.
				c.try(t, levels.reads, "GET", node.address+route, "")
			} else {
				c.try(t, levels.reads, "GET", node.address+route+query, "")
			}
			switch route {
			case "/secrets":
				c.try(t, levels.changes, "PUT", node.address+route+"/shop/db", "value")
			case "/v2":
				c.try(t, levels.changes, "POST", node.address+route+"/shop/web/blobs/uploads/", "")
			case "/images":
				c.try(t, levels.changes, "DELETE", node.address+route+"/shop/none", "")
			case "/prune-images":
				c.try(t, levels.changes, "POST", node.address+route, "{}")
			case "/alerts", "/snapshots":
				c.try(t, levels.changes, "POST", node.address+route+"/none", "")
			case "/session", "/terminal": // They refuse the empty request, and testObjects has one for a task.
			default:
				c.try(t, levels.changes, "POST", node.address+route, "")
			}
		}
	}
	c.try(t, groupViewers, "GET", c.agent.address+"/image-volumes?image=none&group=/shop", "")
	c.try(t, rootViewers, "GET", c.agent.address+"/image-volumes?image=none&group=/other", "")
	c.try(t, groupDeployers, "GET", c.agent.address+"/image-digest?image=in%20valid&group=/shop", "") // No registry is asked for an invalid name.
	// Invalid calls are rejected first, so these are the valid ones of TestEveryCall.
	ids := strings.NewReplacer("<agent>", own.agent, "<spare>", own.agent, "<framework>", own.framework, "<container>", own.container, "<new>", "new", "<user>", "root")
	for node, of := range map[*daemon]struct {
		group access.Group
		calls []operatorCall
	}{c.master: {access.MasterCalls, masterCalls}, c.agent: {access.AgentCalls, agentCalls}} {
		for _, call := range of.calls {
			var kind struct{ Type string }
			json.Unmarshal([]byte(call.body), &kind)
			c.try(t, levelsOf(of.group, kind.Type).reads, "POST", node.address+"/api/v1", ids.Replace(call.body))
		}
	}
	for service, group := range c.services() {
		for _, route := range serviceRoutes(group) {
			levels := levelsOf(group, route)
			if strings.HasSuffix(route, "/revisions") || strings.HasSuffix(route, "/history") { // Without a project, the path means the group /.
				route += "/shop"
			} else if strings.HasSuffix(route, "/group") { // The jobs of /shop must stay.
				route += "/shop/none"
			}
			for _, port := range c.ports(service) {
				c.try(t, levels.reads, "GET", port+route+query, "")
				for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
					least := levels.changes
					if method == "POST" && strings.HasSuffix(route, "/plan") {
						least = levels.reads
					}
					if method == "DELETE" && route == "/v2/groups" { // This is the group /.
						least = rootAdmins
					}
					c.try(t, least, method, port+route, "")
				}
			}
		}
	}
	// Subpaths of the lists.
	for _, port := range c.ports(c.marathon) {
		for _, path := range []string{"/v2/apps/*", "/v2/groups/apps", "/v2/pods/::status", "/v2/groups/shop/versions", "/v2/groups/versions/2100-01-01T00:00:00.000Z",
			"/v2/apps/shop/web", "/v2/apps/shop/web/tasks", "/v2/apps/shop/web/versions?embed=definitions", "/v2/pods/shop/pair::status"} {
			c.try(t, groupViewers, "GET", port+path, "")
		}
	}
	for _, path := range []string{"/jobs/search?any=report", "/jobs/summary", "/graph/dot", "/graph/csv", "/stats/median", "/job/shop-report", "/job/stat/shop-report"} {
		c.try(t, groupViewers, "GET", c.chronos.address+"/v1/scheduler"+path, "")
	}
	// The filters leave the user's own group.
	for _, address := range []string{c.master.address + "/state", c.master.address + "/tasks", c.master.address + "/state-rows", c.agent.address + "/state",
		c.agent.address + "/metrics/tasks", c.agent.address + "/containers", c.marathon.address + "/v2/tasks"} {
		if _, text := c.ask(t, "token:viewer", "GET", address, ""); !strings.Contains(text, own.id) {
			t.Errorf("%s lacks the viewer's task: %s", address, text)
		}
	}
	if _, text := c.ask(t, "token:ci", "GET", c.marathon.address+"/v2/apps", ""); !strings.Contains(text, "shop-password") {
		t.Errorf("a deployer doesn't see the values: %s", text)
	}
}

// testObjects makes valid requests for the objects of another group, which must fail and change nothing.
func (c *shared) testObjects(t *testing.T) {
	state := func() string {
		_, apps := c.ask(t, "ops", "GET", c.marathon.address+"/v2/groups/versions", "")
		_, tasks := c.ask(t, "ops", "GET", c.marathon.address+"/v2/tasks", "")
		_, jobs := c.ask(t, "ops", "GET", c.chronos.address+"/v1/scheduler/jobs", "")
		return apps + tasks + jobs
	}
	before, own, other := state(), c.tasks["shop"], c.tasks["blog"]
	var blog struct {
		App struct{ Deployments []struct{ ID string } }
	}
	c.marathon.request("GET", "/v2/apps/blog/waiting", "", ok, &blog)
	app := func(id string) string { return fmt.Sprintf(confinedApp, id, "image") }
	job := func(name, group string) string { return fmt.Sprintf(confinedJob, name, group) }
	const forbidden, notFound, noSuchJob = http.StatusForbidden, http.StatusNotFound, http.StatusBadRequest
	usage := "?framework_id=" + other.framework + "&task_id=" + other.id
	inside := func(task sharedTask) string { return `{"value": "new", "parent": {"value": "` + task.container + `"}}` }
	type request struct {
		method, path, body string
		status             int
	}
	for node, requests := range map[*daemon][]request{
		c.marathon: {
			{"GET", "/v2/apps/blog/web", "", forbidden}, {"GET", "/v2/apps/blog/none", "", forbidden}, {"GET", "/v2/apps/shop2/web/versions", "", forbidden},
			{"GET", "/v2/apps/blog/web/tasks", "", forbidden}, {"GET", "/v2/pods/blog/pair", "", forbidden}, {"GET", "/v2/groups/blog", "", notFound},
			{"GET", "/v2/apps?project=/blog", "", forbidden}, {"GET", "/v2/apps?project=shop/../blog", "", forbidden},
			{"GET", "/v2/groups/blog/versions", "", forbidden}, {"POST", "/v2/plan", "[" + app("/blog/web") + "]", forbidden},
			{"POST", "/v2/apps", app("/blog/new"), forbidden}, {"POST", "/v2/apps", app("/shop/../blog/new"), forbidden}, {"POST", "/v2/apps", app("/shop"), forbidden},
			{"PUT", "/v2/apps", "[" + app("/shop/new") + "," + app("/blog/new") + "]", forbidden},
			{"POST", "/v2/apply", "[" + app("/shop/new") + "," + app("/shop2/new") + "]", forbidden},
			{"POST", "/v2/operations", `{"kind": "apply", "definitions": [` + app("/blog/new") + `]}`, forbidden},
			{"POST", "/v2/operations", `{"kind": "apply", "definitions": [` + app("/shop/new") + `], "remove": ["/blog/web"]}`, forbidden},
			{"POST", "/v2/operations", `{"kind": "stop", "group": "shop/../blog"}`, forbidden}, {"POST", "/v2/operations", `{"kind": "stop", "group": "/"}`, forbidden},
			{"POST", "/v2/operations", `{"kind": "apply", "revision": {"group": "shop/../blog"}}`, forbidden}, {"GET", "/v2/revisions/blog", "", forbidden},
			{"GET", "/v2/history/blog", "", forbidden}, {"DELETE", "/v2/history/blog", "", forbidden}, {"DELETE", "/v2/history", "", forbidden},
			{"POST", "/v2/operations", `{"kind": "delete", "group": "shop/../blog"}`, forbidden},
			{"POST", "/v2/operations", `{"kind": "apply", "steps": [{"step": {"kind": "DELETE_JOBS", "group": "shop/../blog"}}]}`, forbidden},
			{"POST", "/v2/operations", `{"kind": "apply", "steps": [{"step": {"kind": "MOVE_TAG", "group": "/shop",
				"subject": "blog/web:1@sha256:` + strings.Repeat("0", 64) + `"}}]}`, forbidden},
			{"POST", "/v2/operations", `{"kind": "restart", "apps": ["/blog/none"]}`, forbidden}, {"DELETE", "/v2/operations/none", "", notFound},
			{"PUT", "/v2/groups/shop", `{"apps": [` + app("/blog/new") + `]}`, forbidden}, {"PUT", "/v2/groups/shop", `{"groups": [{"id": "/blog", "apps": []}]}`, forbidden},
			{"POST", "/v2/groups/shop", `{"id": "../new"}`, forbidden}, {"PUT", "/v2/groups", `{"groups": [{"id": "/shop"}]}`, forbidden},
			{"PUT", "/v2/groups/blog", `{"scaleBy": 2}`, forbidden}, {"DELETE", "/v2/groups/blog?force=true", "", forbidden},
			{"PATCH", "/v2/groups/shop", `{"enforceRole": false}`, forbidden},
			{"DELETE", "/v2/apps/blog/web", "", forbidden}, {"POST", "/v2/apps/blog/web/restart", "", forbidden}, {"DELETE", "/v2/pods/blog/pair", "", forbidden},
			{"DELETE", "/v2/apps/blog/web/tasks", "", forbidden}, {"POST", "/v2/tasks/delete", `{"ids": ["` + own.id + `", "` + other.id + `"]}`, forbidden},
			{"POST", "/v2/apps/blog/web/renew", "", forbidden},
			{"DELETE", "/v2/queue/blog/waiting/delay", "", forbidden}, {"DELETE", "/v2/deployments/" + blog.App.Deployments[0].ID, "", forbidden},
		},
		c.chronos: {
			{"GET", "/v1/scheduler/job/blog-report", "", noSuchJob}, {"PUT", "/v1/scheduler/job/blog-report", "", noSuchJob},
			{"DELETE", "/v1/scheduler/job/blog-report", "", noSuchJob}, {"DELETE", "/v1/scheduler/task/kill/blog-report", "", noSuchJob},
			{"PUT", "/v1/scheduler/job/success/blog-report", "", noSuchJob},
			{"POST", "/v1/scheduler/iso8601", job("new", "/blog"), forbidden}, {"POST", "/v1/scheduler/iso8601", job("new", "/shop/.."), forbidden},
			{"POST", "/v1/scheduler/iso8601", job("blog-report", "/shop"), forbidden}, {"POST", "/v1/scheduler/iso8601", job("shop-report", "/blog"), forbidden},
		},
		c.master: {
			{"GET", "/task-usage" + usage, "", notFound}, {"GET", "/explain?task=" + other.id, "", notFound},
			{"POST", "/terminal" + usage, "", notFound}, {"POST", "/terminal?task_id=" + own.id, "", forbidden},
			{"GET", "/task-file" + usage + "&path=stdout", "", notFound}, {"GET", "/task-file?path=stdout&task_id=" + own.id, "", forbidden},
			{"GET", "/agent-files/read?offset=0&agent=" + other.agent + "&path=" + other.sandbox() + "/stdout", "", forbidden},
			{"GET", "/agent-files/read?offset=0&agent=" + own.agent + "&path=" + own.sandbox() + "/stdout", "", ok},
			{"POST", "/access", `[{"principal": "group:a", "level": "viewer", "group": "/shop"}, {"principal": "group:a", "level": "viewer", "group": "/blog"}]`, forbidden},
			{"PUT", "/secrets/blog/db", "value", forbidden}, {"DELETE", "/secrets/blog/db", "", forbidden},
			{"POST", "/silences", `{"target": "/blog", "seconds": 60}`, forbidden},
			{"POST", "/quota", `{"role": "shop", "guarantee": [{"name": "cpus", "type": "SCALAR", "scalar": {"value": 1}}]}`, forbidden},
			{"PUT", "/weights", `[{"role": "shop", "weight": 9}]`, forbidden},
		},
		c.agent: {
			{"GET", "/task-usage" + usage, "", notFound}, {"GET", "/files/download?path=" + other.sandbox() + "/stdout", "", forbidden},
			{"GET", "/files/browse?path=" + own.sandbox(), "", ok}, {"GET", "/files/download?path=" + own.sandbox() + "/stdout", "", ok},
			{"GET", "/files/download?path=" + own.sandbox() + "/data", "", forbidden}, // The task is not confined.
			{"GET", "/container-file?path=data&container_id=" + own.container, "", forbidden},
			{"POST", "/api/v1", launch("LAUNCH_NESTED_CONTAINER_SESSION", inside(other), "", "true"), forbidden},
			{"POST", "/api/v1", aboutContainer("ATTACH_CONTAINER_OUTPUT", `{"value": "`+other.container+`"}`), forbidden},
			{"POST", "/api/v1", `{"type": "READ_FILE", "read_file": {"offset": 0, "path": "` + other.sandbox() + `/stdout"}}`, forbidden},
		},
	} {
		ports := []string{node.address}
		if c.services()[node] != "" {
			ports = c.ports(node)
		}
		for _, r := range requests {
			for _, port := range ports {
				if status, text := c.ask(t, "ann", r.method, port+r.path, r.body); status != r.status || strings.Contains(text, "blog-password") {
					t.Errorf("%s %s %s: %d %s, want %d", r.method, port+r.path, r.body, status, text, r.status)
				}
			}
		}
	}
	if _, grants := c.ask(t, "ops", "GET", c.master.address+"/access", ""); state() != before || strings.Contains(grants, "group:a") {
		t.Errorf("refused requests have changed something:\n%s\n%s\n%s", before, state(), grants)
	}
}
