package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// endpointRequest is a request to an endpoint other than the v1 API. Placeholders are replaced as in operatorCall.
type endpointRequest struct {
	method, target, body string
	status               int
	like                 string
}

var masterRequests = []endpointRequest{
	{"GET", "/master/health", "", ok, ""},
	{"GET", "/master/redirect", "", http.StatusTemporaryRedirect, ""},
	{"GET", "/master/state", "", ok, "master-state"},
	{"GET", "/master/state-summary", "", ok, "master-state-summary"},
	{"GET", "/master/frameworks", "", ok, "master-frameworks"},
	{"GET", "/master/slaves", "", ok, "master-slaves"},
	{"GET", "/master/tasks", "", ok, "master-tasks"},
	{"GET", "/master/actors", "", ok, ""},
	{"POST", "/master/actors/recording?duration=1ms&size=1MB", "", ok, ""},
	{"GET", "/master/flags", "", ok, "master-flags"},
	{"GET", "/version", "", ok, "master-version"},
	{"GET", "/__processes__", "", ok, ""},
	{"GET", "/system/stats.json", "", ok, "master-system_stats.json"},
	{"GET", "/metrics/snapshot", "", ok, ""},
	{"GET", "/metrics", "", ok, ""},
	{"GET", "/files/browse?path=/master/log", "", ok, ""},
	{"GET", "/files/read?path=/master/log&offset=0&length=10", "", ok, "agent-files_read"},
	{"GET", "/files/download?path=/master/log", "", ok, ""},
	{"GET", "/files/debug", "", ok, ""},
	{"POST", "/logging/toggle?level=1&duration=1ms", "", ok, ""},
	{"GET", "/registrar(1)/registry", "", ok, "master-registrar_1__registry"},

	{"GET", "/master/weights", "", ok, "master-weights"},
	{"PUT", "/master/weights", `[{"role":"dev","weight":2}]`, ok, ""},
	{"POST", "/master/quota", `{"role":"dev","guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}]}`, ok, ""},
	{"DELETE", "/master/quota/dev", "", ok, ""},
	{"POST", "/master/api/v1", quotaUpdate, ok, ""},
	{"GET", "/master/quota", "", ok, "master-quota-after"},
	{"GET", "/master/roles", "", ok, "master-roles-after"},
	{"DELETE", "/master/quota/dev", "", ok, ""},
	{"POST", "/master/reserve", "slaveId=<agent>&resources=[" + diskOf(20, "") + "]", accepted, ""},
	{"POST", "/master/create-volumes", "slaveId=<agent>&volumes=[" + diskOf(10, volume("<new>", "me")) + "]", accepted, ""},
	{"POST", "/master/destroy-volumes", "slaveId=<agent>&volumes=[" + diskOf(10, volume("<new>", "me")) + "]", accepted, ""},
	{"POST", "/master/unreserve", "slaveId=<agent>&resources=[" + diskOf(20, "") + "]", accepted, ""},
	{"POST", "/master/maintenance/schedule", `{"windows":[{"machine_ids":[` + planned + `],"unavailability":{"start":{"nanoseconds":1}}}]}`, ok, ""},
	{"GET", "/master/maintenance/schedule", "", ok, "master-maintenance_schedule-after"},
	{"GET", "/master/maintenance/status", "", ok, "master-maintenance_status-after"},
	{"POST", "/master/machine/down", "[" + planned + "]", ok, ""},
	{"POST", "/master/machine/up", "[" + planned + "]", ok, ""},
	{"POST", "/master/teardown", "frameworkId=<framework>", ok, ""},

	// Mesos doesn't have these endpoints.
	{"GET", "/master/agent-files/browse?agent=<agent>&path=/slave/log", "", ok, ""},
	{"GET", "/master/task-usage?framework_id=<holder>&task_id=task-1", "", ok, ""},
	{"GET", "/master/task-logs?task=task-1", "", ok, ""},
	{"GET", "/master/usage-history?framework_id=<holder>&task_id=task-1", "", ok, ""},
	{"GET", "/master/request-log?app=/web", "", ok, ""},
	{"GET", "/master/scrape-targets", "", ok, ""},
	{"GET", "/master/disk-usage", "", ok, ""},
	{"GET", "/master/host-usage", "", ok, ""},
	{"GET", "/master/history?since=-600", "", ok, ""},
	{"GET", "/master/explain?agent=<agent>", "", ok, ""},
	{"GET", "/master/trouble", "", ok, ""},
	{"POST", "/master/network", `{"framework_id":"none"}`, ok, ""},
	{"GET", "/master/network/state", "", ok, ""},
	{"GET", "/master/network/explain?app=/web&to=db:5432", "", ok, ""},
	{"GET", "/master/network/ports?app=/web", "", ok, ""},
	{"GET", "/master/host-records", "", ok, ""},
	{"GET", "/master/host-names", "", ok, ""},
	{"GET", "/master/host-maintenance", "", ok, ""},
	{"POST", "/master/network/revoke?hostname=attic", "", ok, ""},
	{"POST", "/master/forget-service?service=dns&host=attic", "", http.StatusNotFound, ""},
	{"POST", "/master/failed-agent", "hostname=attic", http.StatusBadRequest, ""},
	{"POST", "/master/framework-troubles", `{"framework_id":{"value":"none"}}`, http.StatusBadRequest, ""},
	{"POST", "/master/instances", `{"read":{"framework":"marathon"}}`, http.StatusNotFound, ""},
	{"POST", "/master/node-proof", "{}", http.StatusBadRequest, ""},
	{"GET", "/master/rights", "", ok, ""},
	{"GET", "/master/access", "", ok, ""},
	{"GET", "/master/tokens", "", ok, ""},
	{"GET", "/master/revocations", "", ok, ""},
	{"GET", "/master/services", "", ok, ""},
	{"GET", "/master/services/none/v2/apps", "", http.StatusNotFound, ""},
	{"GET", "/master/session", "", ok, ""},
	{"GET", "/master/session/provider", "", http.StatusNotFound, ""},
	{"POST", "/master/login-code", "", ok, ""},
	{"POST", "/master/terminal?task_id=task-1", "", ok, ""},
	{"GET", "/master/task-file?task_id=task-1&path=stdout", "", ok, ""},
	{"GET", "/master/terminal", "", http.StatusUpgradeRequired, ""},
	{"GET", "/master/masters", "", ok, ""},
	{"POST", "/master/change-masters", `{"add":"127.0.0.1:1"}`, http.StatusNotFound, ""},
	{"GET", "/master/quorum", "", http.StatusNotFound, ""},
	{"POST", "/master/quorum/init", `{"without":["127.0.0.1:1"]}`, http.StatusNotFound, ""},
	{"POST", "/master/quorum/restore", "", http.StatusNotFound, ""},
	{"POST", "/master/release-framework", `{"framework":"marathon"}`, http.StatusNotFound, ""},
	{"GET", "/master/state-rows", "", ok, ""},
	{"GET", "/master/registry/backup", "", ok, ""},
	{"GET", "/master/alerts", "", ok, ""},
	{"GET", "/master/v2", "", ok, ""},
	{"GET", "/master/images", "", ok, ""},
	{"GET", "/master/image-platforms", "", ok, ""},
	{"POST", "/master/prune-images", "{}", ok, ""},
	{"GET", "/master/image-store", "", http.StatusForbidden, ""},
	{"GET", "/master/snapshots", "", ok, ""},
	{"POST", "/master/snapshot-jobs", "", http.StatusServiceUnavailable, ""},
	{"POST", "/master/silences", `{"seconds":-1}`, http.StatusBadRequest, ""},
	{"GET", "/master/secrets", "", ok, ""},
	{"PUT", "/master/secrets-key", "no key", http.StatusBadRequest, ""},
	{"POST", "/master/secret-values", "{}", http.StatusServiceUnavailable, ""},
	{"POST", "/master/drain", `{"agent_id": {"value": "none"}}`, http.StatusBadRequest, ""},
	{"GET", "/master/framework-actors", "", http.StatusBadRequest, ""},
	{"POST", "/master/kill-task", "frameworkId=none&taskId=none", http.StatusBadRequest, ""},
}

var agentRequests = []endpointRequest{
	{"GET", "/slave(1)/health", "", ok, ""},
	{"GET", "/slave(1)/state", "", ok, "agent-state"},
	{"GET", "/slave(1)/flags", "", ok, "agent-flags"},
	{"GET", "/slave(1)/containers", "", ok, "agent-containers"},
	{"GET", "/slave(1)/monitor/statistics", "", ok, "agent-monitor_statistics"},
	{"GET", "/slave(1)/actors", "", ok, ""},
	{"POST", "/slave(1)/actors/recording?duration=1ms&size=1MB", "", ok, ""},
	{"GET", "/slave(1)/containerizer/debug", "", ok, ""},
	{"GET", "/slave(1)/task-usage?framework_id=<holder>&task_id=task-1", "", ok, ""},
	{"GET", "/slave(1)/task-logs?task=task-1", "", ok, ""},
	{"GET", "/slave(1)/usage-history?framework_id=<holder>&task_id=task-1", "", ok, ""},
	{"GET", "/version", "", ok, "agent-version"},
	{"GET", "/__processes__", "", ok, ""},
	{"GET", "/system/stats.json", "", ok, "agent-system_stats.json"},
	{"GET", "/metrics/snapshot", "", ok, ""},
	{"GET", "/metrics", "", ok, ""},
	{"GET", "/metrics/tasks", "", ok, ""},
	{"GET", "/metrics/balancer", "", ok, ""},
	{"GET", "/metrics/app?framework_id=<holder>&task_id=task-1", "", http.StatusNotFound, ""},
	{"GET", "/slave(1)/request-log?app=/web", "", ok, ""},
	{"GET", "/files/browse?path=/frameworks/<holder>/executors/task-1/runs/latest", "", ok, "agent-files_browse"},
	{"GET", "/files/read?path=/frameworks/<holder>/executors/task-1/runs/latest/stdout&offset=0&length=10", "", ok, "agent-files_read"},
	{"GET", "/files/download?path=/frameworks/<holder>/executors/task-1/runs/latest/stdout", "", ok, ""},
	{"GET", "/files/debug", "", ok, ""},
	{"POST", "/logging/toggle?level=1&duration=1ms", "", ok, ""},
	{"POST", "/slave(1)/forward?port=80", "", http.StatusBadRequest, ""},
	{"GET", "/slave(1)/container-file?container_id=none&path=/a", "", http.StatusNotFound, ""},
	{"GET", "/slave(1)/volume-archive", "", http.StatusBadRequest, ""},
	{"POST", "/slave(1)/snapshot-jobs", "", http.StatusBadRequest, ""},
	{"POST", "/slave(1)/node-proof", "{}", http.StatusBadRequest, ""},
	{"GET", "/slave(1)/volume-transfer", "", http.StatusForbidden, ""},
	{"GET", "/slave(1)/secret-times", "", http.StatusForbidden, ""},
	{"GET", "/slave(1)/service-ports", "", http.StatusOK, ""},
	{"GET", "/slave(1)/image-digest", "", http.StatusBadRequest, ""},
	{"GET", "/slave(1)/disk-usage", "", ok, ""},
	{"GET", "/slave(1)/host-usage", "", ok, ""},
	{"GET", "/slave(1)/samples?since=-600", "", ok, ""},
	{"GET", "/slave(1)/image-volumes", "", http.StatusBadRequest, ""},
}

// TestEveryEndpoint requests all endpoints in /help and compares the responses with recorded ones.
func TestEveryEndpoint(t *testing.T) {
	t.Parallel()
	c := likeRecorded(t)
	ids := c.ids(t, inJSON)
	for d, requests := range map[*daemon][]endpointRequest{c.master: masterRequests, c.agent: agentRequests} {
		for _, path := range endpointsOf(t, d) {
			if !strings.HasSuffix(path, "/api/v1") && !strings.HasSuffix(path, "/scheduler") && !strings.HasSuffix(path, "/executor") &&
				!asked(requests, path) {
				t.Errorf("there is no test of %s of the %s: add a row in everyendpoint_test.go", path, d.name)
			}
		}
		for _, r := range requests {
			t.Run(fmt.Sprint(d.name, " ", r.method, " ", r.target), func(t *testing.T) {
				body := ids.Replace(r.body)
				media := inJSON
				if strings.Contains(body, "Id=") {
					media = "application/x-www-form-urlencoded"
				}
				request, err := http.NewRequest(r.method, "http://"+d.address+ids.Replace(r.target), strings.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				request.Header.Set("Content-Type", media)
				response, err := http.DefaultTransport.RoundTrip(request)
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				answer, err := io.ReadAll(response.Body)
				if err != nil || response.StatusCode != r.status {
					t.Fatalf("%s %s, %v, want %d", response.Status, answer, err, r.status)
				}
				if r.like != "" {
					compareOutlines(t, answer, recorded(t, r.like))
				}
			})
		}
	}
}

// endpointsOf returns the paths in /help.
func endpointsOf(t *testing.T, d *daemon) (paths []string) {
	t.Helper()
	var help struct {
		Processes []struct {
			ID        string
			Endpoints []struct{ Name string }
		}
	}
	if err := d.get("/help?format=json", &help); err != nil {
		t.Fatal(err)
	}
	for _, process := range help.Processes {
		for _, endpoint := range process.Endpoints {
			paths = append(paths, "/"+process.ID+endpoint.Name)
		}
	}
	if len(paths) < 10 {
		t.Fatalf("%s has only %v", d.name, paths)
	}
	return paths
}

func asked(requests []endpointRequest, path string) bool {
	return slices.ContainsFunc(requests, func(r endpointRequest) bool {
		target, _, _ := strings.Cut(r.target, "?")
		return target == path || strings.HasPrefix(target, path+"/")
	})
}
