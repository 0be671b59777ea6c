package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/consequence"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

var repetitions = flag.Int("repetitions", 2, "number of times that TestLargestRequests repeats each request; with more than 2, it uses three masters")

// memoryBounds are the peaks in MB that the daemons may reach. One that kept a request of 1 MB each time would need more after
// 1,000 repetitions, because the garbage collector of a master lets its heap double, or grow by 512 MB.
var memoryBounds = map[string]int{"master": 1500, "agent": 200, "marathon": 600, "chronos": 600}

// largeRequest is the largest request of one kind that a deployer of /shop may make. NUMBER is replaced by the number of the
// repetition. The first one must succeed. Later ones may be refused because of a limit.
type largeRequest struct{ method, path, body string }

func padding(size int) string { return strings.Repeat("x", size) }

// largestRequests returns requests for the routes that store something or have a body, in the order in which they are made.
// The other routes of deployers have an empty list.
func largestRequests() map[string][]largeRequest {
	const nearLimit = 1<<20 - 4<<10
	app := func(id string) string {
		return `{"id": "` + id + `", "instances": 0, "cpus": 1000, "container": {"docker": {"image": "a"}}, "networks": [{"mode": "container/bridge"}],
			"labels": {"note": "NUMBER` + padding(nearLimit) + `"}}`
	}
	apps := func(prefix string) string {
		return "[" + app(prefix+"a") + "," + app(prefix+"b") + "," + app(prefix+"c") + "]"
	}
	job := func(name, when string) string {
		return `{"name": "` + name + `", ` + when + `, "cpus": 1000, "container": {"image": "a", "network": "BRIDGE"}, "description": "NUMBER` + padding(nearLimit) + `",
			"environmentVariables": [{"name": "TROUPE_GROUP", "value": "/shop"}]}`
	}
	const yearly = `"schedule": "0 0 1 1 *"`
	small := fmt.Sprintf(confinedJob, "small", "/shop")
	manyParts := `{"id": "/shop/parts-NUMBER", "instances": 0, "container": {"docker": {"image": "a"}}, "networks": [{"mode": "container/bridge"}],
		"args": [` + strings.Repeat(`"",`, 15_000) + `""]}`
	return map[string][]largeRequest{
		"/secrets": {{"PUT", "/shop/same", "NUMBER" + padding(64<<10-10)}, {"PUT", "/shop/secret-NUMBER", padding(64 << 10)}},
		"/v2/apps": {
			{"PUT", "/shop/same?force=true", app("/shop/same")}, {"POST", "", app("/shop/app-NUMBER")}, {"POST", "", manyParts},
			{"POST", "/shop/small/restart?force=true", ""}, {"PUT", "/shop/small?force=true", `{"instances": 1NUMBER}`},
		},
		"/v2/apply":      {{"POST", "?force=true", apps("/shop/applied-NUMBER")}},
		"/v2/operations": {{"POST", "?force=true", `{"kind": "apply", "definitions": ` + apps("/shop/operated-NUMBER") + `}`}},
		"/v2/plan":       {{"POST", "", apps("/shop/planned-")}},
		"/v2/groups": {
			{"PUT", "/shop/tree?force=true", `{"apps": ` + apps("") + `}`},
			{"PUT", "/shop/group-NUMBER", `{"dependencies": [` + strings.Repeat(`"/shop/`+padding(1500)+`",`, 1900) + `"/shop/small"]}`},
		},
		"/v2/runs":      {{"POST", "", `{"appId": "/shop/small", "detached": true, "cmd": "` + padding(nearLimit) + `"}`}},
		"/v2/volumes":   {{"PUT", "/shop/volume-NUMBER", `{"host": "` + padding(1000) + `"}`}, {"POST", "/shop/restored::restore", `{"host": "` + padding(1000) + `"}`}},
		"/v2/tasks":     {{"POST", "/delete", `{"ids": [` + strings.Repeat(`"shop_small.instance-`+padding(36)+`._app.1",`, 45_000) + `"shop_small.instance-a._app.1"]}`}},
		"/v2/moves":     {{"POST", "/rebalance/shop/small", ""}},
		"/iso8601":      {{"POST", "", job("same", yearly)}, {"POST", "", job("job-NUMBER", yearly)}},
		"/dependency":   {{"POST", "", job("child-NUMBER", `"parents": ["small"]`)}},
		"/job":          {{"PUT", "/small?arguments=" + padding(8<<10), ""}, {"PUT", "/success/small", ""}},
		"/plan":         {{"POST", "", "[" + job("a", yearly) + "," + job("b", yearly) + "," + job("c", yearly) + "]"}},
		"/revisions":    {{"PUT", "/shop?key=2026-01-01T00:00:00.000Z", `{"jobs": [` + job("a", yearly) + "," + job("b", yearly) + "," + job("c", yearly) + "]}"}},
		"/edit":         {{"POST", "", `{"base": ` + small + `, "job": {"description": "` + padding(nearLimit) + `", ` + small[1:] + "}"}},
		"/task":         {{"DELETE", "/kill/small", ""}},
		"/api/v1":       {{"POST", "", `{"type": "GET_STATE"` + strings.Repeat(" ", 255<<10) + `}`}},
		"/v2":           {{"POST", "/shop/web/blobs/uploads/", padding(1 << 20)}},
		"/prune-images": {{"POST", "", `{"keep": NUMBER}`}},
		// It only deletes.
		"/images": {},
		// These need a subscription; see testFrameworks.
		"/api/v1/scheduler": {}, "/framework-troubles": {}, "/instances": {}, "/node-proof": {},
		"/framework-actors": {}, // A recording has no body, and stores nothing.
		// Its requests name a volume or a snapshot, and need a repository. The invalid ones have the largest size.
		"/snapshots": {},
		// Deployers can't apply pods. Deployments result from the changes above.
		"/v2/pods": {}, "/v2/deployments": {}, "/v2/queue": {}, "/v2/events": {}, "/v2/info": {}, "/v2/plugins": {}, "/v2/overview": {}, "/v2/revisions": {},
		"/v2/history": {}, "/history": {}, "/group": {},
		"/calendar": {}, "/graph": {}, "/jobs": {}, "/overview": {}, "/runs": {}, "/schedule": {}, "/stats": {},
	}
}

// flooded is a cluster with a deployer of /shop.
type flooded struct {
	shared
	daemons []*daemon
}

// The largest requests of a deployer, however often they are repeated, leave the leader in place and the memory of the daemons
// bounded. The test isn't parallel, because it loads the machine.
func TestLargestRequests(t *testing.T) {
	hosttest.Slow(t, "access")
	c, largest := startFlooded(t), largestRequests()
	epochs := c.epochs(t)
	for _, node := range []struct {
		*daemon
		group access.Group
	}{{c.master, access.MasterEndpoints}, {c.agent, access.AgentEndpoints}, {c.marathon, access.MarathonEndpoints}, {c.chronos, access.ChronosEndpoints}} {
		for _, route := range access.Entrances(node.group) {
			levels, name := levelsOf(node.group, route), strings.TrimPrefix(route, "/v1/scheduler")
			if !levels.reads.admits(groupDeployers) || strings.HasPrefix(route, "/scheduler") { // That is another name of the same routes.
				continue
			}
			t.Run(node.name+strings.ReplaceAll(route, "/", " "), func(t *testing.T) {
				requests, listed := largest[name]
				if !listed && levels.changes == groupDeployers {
					t.Fatal("deployers can change something at this route; add its largest requests to largestRequests")
				}
				address := node.address + route
				for _, request := range requests {
					c.reset(t)
					c.repeat(t, address, request, true)
				}
				c.repeat(t, address, largeRequest{"GET", "?unknown=NUMBER" + padding(30<<10), ""}, false)
				c.repeat(t, address, largeRequest{"POST", "", `{"unknown": "NUMBER` + padding(200<<10) + `"}`}, false)
				if route == "/volume-archive" {
					c.reset(t)
					c.restoreArchives(t, address)
				}
				c.checkMemory(t)
			})
		}
	}
	t.Run("frameworks", c.testFrameworks)
	t.Run("larger requests", c.testLargerRequests)
	t.Run("streams", c.testStreams)
	if now := c.epochs(t); now != epochs {
		t.Errorf("the leaders have changed from %s to %s", epochs, now)
	}
	c.checkMemory(t)
}

func startFlooded(t *testing.T) *flooded {
	dir := processtest.TempDir(t)
	c := &flooded{shared: shared{team: team{dir: dir}, secrets: map[string]string{}}}
	write(t, dir+"/ops", "ops secret\n")
	write(t, dir+"/service", "service secret\n")
	write(t, dir+"/credentials", "ops secret\nservice secret\n")
	write(t, dir+"/key", strings.Repeat("random", 8))
	ports := []string{freePort(t)}
	if *repetitions > 2 { // Several masters can lose their leader on a busy machine, whatever the requests.
		ports = append(ports, freePort(t), freePort(t))
	}
	client := &http.Client{Transport: user{"ops", "secret"}}
	e := &electorate{t: t, zk: "127.0.0.1:" + strings.Join(ports, ",127.0.0.1:")}
	for _, port := range ports {
		d := asDaemon(t, "master", []string{
			"master", "--masters=" + e.zk, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port, "--work_dir=" + filepath.Join(dir, "master-"+port),
			"--admins=ops",
			"--credentials=" + dir + "/credentials", "--credential=" + dir + "/service", "--service_principals=service", "--secrets_key=" + dir + "/key",
			"--authenticate_agents", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks",
			notRecorded,
		})
		d.address, d.client = "127.0.0.1:"+port, client
		d.restart()
		e.masters = append(e.masters, d)
	}
	c.master = e.leader()
	run := func(name string, args ...string) *daemon {
		return startAt(t, "http", client, name, append(args, "--master="+e.zk, notRecorded)...)
	}
	c.agent = run("agent", "--work_dir="+dir+"/agent", "--resources=cpus:1;mem:256;disk:64", "--registration_backoff_factor=10ms", "--http_authenticators=master",
		"--credential="+dir+"/service", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--isolation=posix/cpu,posix/mem,disk/du", "--enforce_container_disk_quota")
	service := func(name string) *daemon {
		args := []string{"--mesos_authentication_principal=service", "--mesos_authentication_secret=secret", "--http_master_credentials"}
		if len(e.masters) == 1 { // It doesn't store the state of services.
			return run(name, append(args, "--work_dir="+filepath.Join(dir, name))...)
		}
		d := run(name, args...)
		eventually(t, "the masters store the state", func() error {
			return errorUnless(strings.Contains(d.log.String(), "state is stored by the masters"), d.log)
		})
		return d
	}
	c.marathon, c.chronos = service("marathon"), service("chronos")
	c.daemons = append(e.masters, c.agent, c.marathon, c.chronos)
	c.awaitServices(t)
	eventually(t, "the masters accept a grant", func() error { // when they know each other's versions
		got := c.troupe(t, "ops", "access", "grant", "group:shop", "viewer", "/shop")
		return errorUnless(got.status == 0, got)
	})
	c.token(t, "ops", "ci", "--deployer=/shop")
	return c
}

// reset replaces the apps, jobs and secrets of the group by a small app and a small job, so that the next request is accepted.
func (c *flooded) reset(t *testing.T) {
	var jobs []struct{ Name string }
	var volumes struct{ Volumes []struct{ ID string } }
	c.chronos.request("GET", "/v1/scheduler/jobs", "", ok, &jobs)
	for _, job := range jobs {
		c.chronos.request("DELETE", "/v1/scheduler/job/"+job.Name, "", http.StatusNoContent, nil)
	}
	c.marathon.request("GET", "/v2/volumes", "", ok, &volumes)
	for _, volume := range volumes.Volumes {
		deleting := rest.Accepting(t.Context(), &consequence.Acceptance{Keys: []string{consequence.DeleteData + ":" + volume.ID}})
		rest.Client{HTTP: c.marathon.client, URL: "http://" + c.marathon.address}.Call(deleting, "DELETE", "/v2/volumes"+volume.ID, nil, nil)
	}
	c.ask(t, "ops", "DELETE", c.marathon.address+"/v2/groups/shop?force=true", "")
	small := strings.Replace(fmt.Sprintf(confinedApp, "/shop/small", "a"), "{", `{"cpus": 1000, `, 1)
	eventually(t, "the deployer can create an app and a job", func() error {
		status, text := c.ask(t, "token:ci", "PUT", c.marathon.address+"/v2/apps/shop/small?force=true", small)
		if status < http.StatusBadRequest {
			status, text = c.ask(t, "token:ci", "POST", c.chronos.address+"/v1/scheduler/iso8601",
				strings.Replace(fmt.Sprintf(confinedJob, "small", "/shop"), "{", `{"cpus": 1000, `, 1))
		}
		return errorUnless(status < http.StatusBadRequest, status, text)
	})
}

// repeat makes a request many times. A valid one must succeed until it reaches a limit.
func (c *flooded) repeat(t *testing.T, address string, r largeRequest, valid bool) {
	began, accepted := time.Now(), 0
	for n := range *repetitions {
		number := fmt.Sprint(n)
		status, text := c.ask(t, "token:ci", r.method, address+strings.ReplaceAll(r.path, "NUMBER", number), strings.ReplaceAll(r.body, "NUMBER", number))
		atLimit := n > 0 && status < http.StatusInternalServerError && (strings.Contains(text, "limit") || strings.Contains(text, "can have"))
		switch {
		case status < http.StatusBadRequest:
			accepted++
		case valid && !atLimit, status == http.StatusInternalServerError, status == http.StatusServiceUnavailable:
			t.Fatalf("repetition %d of %s %s%.50s: %d %.300s", n, r.method, address, r.path, status, text)
		}
	}
	if valid {
		t.Logf("%s %.40s with %d KB: %d of %d accepted in %v", r.method, r.path, len(r.body)>>10, accepted, *repetitions, time.Since(began).Round(time.Millisecond))
	}
}

// Each framework of the deployer has a large description, makes its largest calls, and stays after it has disconnected. At the limit
// of the group, subscriptions are refused.
func (c *flooded) testFrameworks(t *testing.T) {
	const limit = 100
	master := "http://" + c.master.address
	credential := []string{"Authorization", "Bearer " + c.secrets["token:ci"]}
	subscription := `{"type": "SUBSCRIBE", "subscribe": {"framework_info": {"name": "large", "user": "root", "failover_timeout": 3600,
		"labels": {"labels": [{"key": "note", "value": "` + padding(15<<10) + `"}]}}}}`
	list := func(n int, item string) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	calls := map[string]string{
		"/api/v1/scheduler": `{"type": "RECONCILE", "framework_id": {"value": "ID"}, "reconcile": {"tasks": ` +
			list(4000, `{"task_id": {"value": "`+padding(200)+`"}}`) + `}}`,
		"/framework-troubles": `{"framework_id": {"value": "ID"}, "troubles": ` + list(500, `{"kind": "a", "text": "`+padding(2000)+`"}`) + `}`,
		"/instances": `{"sync_volumes": {"framework_id": "ID", "claims": ` +
			list(100, `{"name": "/shop/data", "jobs": ["`+padding(2500)+`"]}`) + `}}`,
	}
	for n := range *repetitions {
		response := c.open(t, "token:ci", "POST", c.master.address+"/api/v1/scheduler", subscription, inJSON)
		record, err := codec.NewRecordReader(response.Body, 1<<20).Next()
		event := &schedulerv1.Event{}
		if err != nil || decode(inJSON, record, event) != nil {
			t.Fatalf("subscription %d: %s %.300s, %v", n, response.Status, record, err)
		}
		if atLimit := strings.Contains(event.GetError().GetMessage(), "limit"); atLimit != (n >= limit) || !atLimit && event.Subscribed == nil {
			t.Fatalf("subscription %d: %s", n, record)
		}
		if id := event.GetSubscribed().GetFrameworkId().GetValue(); id != "" {
			headers := append([]string{"Mesos-Stream-Id", response.Header.Get("Mesos-Stream-Id")}, credential...)
			for route, call := range calls {
				status, text := post(t, master+route, inJSON, []byte(strings.Replace(call, "ID", id, 1)), headers...)
				if status >= http.StatusBadRequest || strings.Contains(text, `"error"`) {
					t.Fatalf("%s of framework %d: %d %.300s", route, n, status, text)
				}
			}
		}
		response.Body.Close()
	}
	c.checkMemory(t)
}

// restoreArchives sends an archive that is much larger than its volume.
func (c *flooded) restoreArchives(t *testing.T, address string) {
	var archive bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	files, content := tar.NewWriter(compressed), []byte(padding(20<<20))
	files.WriteHeader(&tar.Header{Name: "large", Size: int64(len(content))})
	files.Write(content)
	files.Close()
	compressed.Close()
	c.must(t, "token:ci", "volume", "create", "shop/data", "--size=1MB")
	var created struct {
		Volume struct{ PersistenceID string }
	}
	c.marathon.request("GET", "/v2/volumes/shop/data", "", ok, &created)
	for range *repetitions {
		status, text := c.ask(t, "token:ci", "PUT", address+"?id="+url.QueryEscape(created.Volume.PersistenceID), archive.String())
		if status != http.StatusBadRequest || !strings.Contains(text, "size of 1 MB") {
			t.Fatal(status, text)
		}
	}
}

// Beyond the sizes in largestRequests, a deployer's requests are refused before they are decoded.
func (c *flooded) testLargerRequests(t *testing.T) {
	for _, r := range []struct{ address, body string }{
		{c.marathon.address + "/v2/apps", "{}" + strings.Repeat(" ", 4<<20)},
		{c.marathon.address + "/v2/plan", "[" + strings.Repeat("{},", 30_000) + "{}]"},
		{c.marathon.address + "/v2/plan", strings.Repeat("[", 41) + strings.Repeat("]", 41)},
		{c.chronos.address + "/v1/scheduler/iso8601", `{"arguments": [` + strings.Repeat(`"",`, 50_000) + `""]}`},
		{c.master.address + "/api/v1", `{"type": "GET_STATE"` + strings.Repeat(" ", 256<<10) + `}`},
		{c.master.address + "/api/v1/scheduler", `{}` + strings.Repeat(" ", 1<<20)},
		{c.master.address + "/framework-troubles", `{}` + strings.Repeat(" ", 1<<20)},
		{c.master.address + "/instances", `{}` + strings.Repeat(" ", 256<<10)},
		{c.agent.address + "/api/v1", `{"type": "GET_STATE"` + strings.Repeat(" ", 256<<10) + `}`},
	} {
		for name, refused := range map[string]bool{"token:ci": true, "ops": false} {
			if status, text := c.ask(t, name, "POST", r.address, r.body); refused != (status == http.StatusRequestEntityTooLarge) {
				t.Errorf("%s as %s: %d %.200s", r.address, name, status, text)
			}
		}
	}
}

// A deployer's streams are limited, and don't keep those of others from opening.
func (c *flooded) testStreams(t *testing.T) {
	for _, stream := range []struct{ method, address, body, accept string }{
		{"GET", c.marathon.address + "/v2/events", "", "text/event-stream"},
		{"POST", c.master.address + "/api/v1", `{"type": "SUBSCRIBE"}`, "application/json"},
	} {
		var statuses []int
		for range max(*repetitions, 201) {
			response := c.open(t, "token:ci", stream.method, stream.address, stream.body, stream.accept)
			defer response.Body.Close()
			statuses = append(statuses, response.StatusCode)
		}
		other := c.open(t, "ops", stream.method, stream.address, stream.body, stream.accept)
		other.Body.Close()
		if slices.Index(statuses, http.StatusTooManyRequests) != 200 || other.StatusCode != ok {
			t.Errorf("%s: the deployer got %v, and an admin %d", stream.address, statuses, other.StatusCode)
		}
	}
}

// epochs identifies the term of the leading master, and those of the services.
func (c *flooded) epochs(t *testing.T) string {
	type framework struct {
		Name             string
		ReregisteredTime float64 `json:"reregistered_time"`
	}
	var state struct {
		ElectedTime float64 `json:"elected_time"`
		Leader      string
		Frameworks  []framework
	}
	if err := c.master.get("/state", &state); err != nil {
		t.Fatal(err)
	}
	state.Frameworks = slices.DeleteFunc(state.Frameworks, func(f framework) bool { return f.Name == "large" }) // of testFrameworks
	return fmt.Sprint(state)
}

func (c *flooded) checkMemory(t *testing.T) {
	var peaks []string
	for _, d := range c.daemons {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.command.Process.Pid))
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		var kB int
		if _, err := fmt.Sscan(line, &kB); err != nil {
			t.Fatalf("the %s has exited", d.name)
		}
		if kB>>10 > memoryBounds[d.name] {
			t.Errorf("the %s has used %d MB, more than %d", d.name, kB>>10, memoryBounds[d.name])
		}
		peaks = append(peaks, fmt.Sprintf("%s %d MB", d.name, kB>>10))
	}
	t.Log("peak memory:", strings.Join(peaks, ", "))
}
