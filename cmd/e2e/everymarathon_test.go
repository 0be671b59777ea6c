package e2e

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	_ "github.com/troupe-project/troupe/cluster/api/marathon" // registers the rules of the endpoints
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// marathonRequest is a request to a Marathon with an app /web and a pod /pair, and the response for an operator.
type marathonRequest struct {
	method, target, body string
	status               int
}

var marathonRequests = []marathonRequest{
	{"GET", "/ping", "", ok},
	{"GET", "/health", "", ok},
	{"GET", "/metrics", "", ok},
	{"GET", "/metrics/prometheus", "", ok},
	{"GET", "/config", "", ok},
	{"GET", "/logging", "", ok},
	{"POST", "/logging", `{"logger":"ROOT","level":"info"}`, ok},
	{"GET", "/v2/info", "", ok},
	{"GET", "/v2/leader", "", ok},
	{"DELETE", "/v2/leader", "", http.StatusNotFound}, // there is no other instance
	{"GET", "/v2/plugins", "", ok},
	{"GET", "/v2/backup", "", ok},
	{"GET", "/actors", "", ok},
	{"POST", "/v2/plan", `[{"id": "/planned", "cmd": "exec sleep 1000"}]`, ok},
	{"POST", "/v2/apply", `[{"id": "/applied", "cmd": "exec sleep 1000", "instances": 0}]`, ok},
	{"GET", "/v2/artifacts/file", "", http.StatusNotFound}, // there is no artifact store
	{"GET", "/v2/events", "", ok},
	{"GET", "/v2/volumes", "", ok},
	{"PUT", "/v2/volumes/data", `{"host": "none"}`, ok},
	{"GET", "/v2/volumes/data", "", ok},
	{"POST", "/v2/volumes/data::restore", `{"host": "none"}`, ok},
	{"POST", "/v2/volumes/data@2::commit", "", http.StatusConflict}, // no agent has created it
	{"POST", "/v2/volumes/data::move", `{"check": true}`, http.StatusConflict},
	{"DELETE", "/v2/volumes/data", "", ok},
	{"GET", "/v2/routes", "", http.StatusForbidden},            // only for load balancers
	{"DELETE", "/v2/balancers/attic", "", http.StatusNotFound}, // none is missing
	{"GET", "/v2/queue", "", ok},
	{"DELETE", "/v2/queue//web/delay", "", http.StatusNotFound}, // the app is not delayed
	{"GET", "/v2/deployments", "", ok},
	{"DELETE", "/v2/deployments/none", "", http.StatusNotFound},
	{"POST", "/v2/deployments/none/promote", "", http.StatusNotFound},
	{"GET", "/v2/runs", "", ok},
	{"POST", "/v2/runs", `{"appId": "/none", "cmd": "true"}`, http.StatusNotFound},
	{"GET", "/v2/runs/none", "", http.StatusNotFound},
	{"PUT", "/v2/runs/none", "", http.StatusNotFound},
	{"DELETE", "/v2/runs/none", "", http.StatusNotFound},
	{"GET", "/v2/images", "", ok},
	{"POST", "/v2/images", "{}", ok},
	{"GET", "/v2/operations", "", ok},
	{"POST", "/v2/operations", `{"kind": "stop", "apps": ["/applied"]}`, http.StatusCreated},
	{"POST", "/v2/operations", `{"kind": "pause"}`, http.StatusUnprocessableEntity},
	{"POST", "/v2/operations", `{"kind": "stop", "apps": ["/applied"], "rolback": true}`, http.StatusBadRequest},
	{"GET", "/v2/operations/none", "", http.StatusNotFound},
	{"GET", "/v2/history/shop", "", ok},
	{"DELETE", "/v2/history/shop", "", ok},
	{"GET", "/v2/revisions/shop", "", ok},
	{"GET", "/v2/revisions/shop?rollback=last", "", http.StatusUnprocessableEntity},
	{"GET", "/v2/overview", "", ok},
	{"GET", "/v2/moves", "", ok},
	{"POST", "/v2/moves/rebalance", "", ok},
	{"POST", "/v2/moves/restart", `{"apps": ["/none"]}`, http.StatusNotFound},

	{"GET", "/v2/apps", "", ok},
	{"HEAD", "/v2/apps", "", ok},
	{"POST", "/v2/apps", `{"id":"/other","cmd":"sleep 1000","instances":0}`, http.StatusCreated},
	{"PUT", "/v2/apps?force=true", `[{"id":"/other","cmd":"sleep 2000","instances":0}]`, ok},
	{"PATCH", "/v2/apps?force=true", `[{"id":"/other","cmd":"sleep 3000"}]`, ok},
	{"GET", "/v2/apps/web", "", ok},
	{"GET", "/v2/apps//*", "", ok},
	{"PUT", "/v2/apps/other?force=true", `{"cmd":"sleep 4000"}`, ok},
	{"PATCH", "/v2/apps/other?force=true", `{"cmd":"sleep 5000"}`, ok},
	{"POST", "/v2/apps/other/restart?force=true", "", ok},
	{"POST", "/v2/apps/web/renew", "", http.StatusConflict}, // it has no domain
	{"GET", "/v2/apps/web/versions", "", ok},
	{"GET", "/v2/apps/web/tasks", "", ok},
	{"DELETE", "/v2/apps/web/tasks/none", "", http.StatusNotFound},
	{"DELETE", "/v2/apps/web/tasks", "", ok},
	{"DELETE", "/v2/apps/other?force=true", "", ok},
	{"GET", "/v2/tasks", "", ok},
	{"POST", "/v2/tasks/delete", `{"ids":[]}`, ok},

	{"GET", "/v2/pods", "", ok},
	{"POST", "/v2/pods", `{"id":"/other-pair","scaling":{"kind":"fixed","instances":0},"containers":[{"name":"a","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"sleep 1000"}}}]}`, http.StatusCreated},
	{"GET", "/v2/pods/pair", "", ok},
	{"PUT", "/v2/pods/other-pair?force=true", `{"id":"/other-pair","scaling":{"kind":"fixed","instances":0},"containers":[{"name":"a","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"sleep 2000"}}}]}`, ok},
	{"GET", "/v2/pods::status", "", ok},
	{"GET", "/v2/pods/pair::status", "", ok},
	{"GET", "/v2/pods/pair::versions", "", ok},
	{"DELETE", "/v2/pods/pair::instances/none", "", http.StatusNotFound},
	{"DELETE", "/v2/pods/pair::instances", `[]`, ok},
	{"DELETE", "/v2/pods/other-pair?force=true", "", accepted},

	{"GET", "/v2/groups", "", ok},
	{"POST", "/v2/groups", `{"id":"/shop","apps":[]}`, http.StatusCreated},
	{"GET", "/v2/groups/shop", "", ok},
	{"GET", "/v2/groups/shop/apps", "", ok},
	{"GET", "/v2/groups/versions", "", ok},
	{"PUT", "/v2/groups/shop?force=true", `{"apps":[]}`, ok},
	{"PUT", "/v2/groups/shop?dryRun=true", `{"apps":[]}`, ok},
	{"PATCH", "/v2/groups/shop", `{"enforceRole":true}`, ok},
	{"DELETE", "/v2/groups/shop?force=true", "", ok},
}

// TestMarathonPathsRequireAuthentication requests all paths of a Marathon with authentication without credentials, as a
// reader and as an operator.
func TestMarathonPathsRequireAuthentication(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"),
		"--http_credentials=ops:secret", "--http_readonly_credentials=reader:other")
	marathon.client = &http.Client{Transport: user{"ops", "secret"}}
	marathon.request("POST", "/v2/apps", `{"id":"/web","cmd":"exec sleep 1000","cpus":0.1,"mem":32}`, http.StatusCreated, nil)
	marathon.request("POST", "/v2/pods", `{"id":"/pair","containers":[{"name":"a","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"exec sleep 1000"}}}]}`,
		http.StatusCreated, nil)
	settled(t, marathon, "/web", 1)

	ask := func(name, secret, method, target, body string) int {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+marathon.address+target, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if target == "/v2/events" {
			request.Header.Set("Accept", "text/event-stream")
		}
		if name != "" {
			request.SetBasicAuth(name, secret)
		}
		response, err := http.DefaultTransport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		return response.StatusCode
	}
	open := []string{"/ping", "/health"}
	paths := access.Entrances(access.MarathonEndpoints)
	if len(paths) < 10 {
		t.Errorf("Marathon has only the endpoints %v", paths)
	}
	for _, path := range paths {
		if !slices.ContainsFunc(marathonRequests, func(r marathonRequest) bool { return strings.HasPrefix(r.target, path) }) {
			t.Errorf("there is no test of Marathon's endpoint %s: add a row in everymarathon_test.go", path)
		}
		if slices.Contains(open, path) {
			continue
		}
		targets := []string{path}
		if strings.HasPrefix(path, "/v2/") { // including all current and future subpaths
			targets = append(targets, path+"/web", path+"::web")
		}
		for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
			for _, target := range targets {
				if got := ask("", "", method, target, "{}"); got != http.StatusUnauthorized {
					t.Errorf("%s %s: an unauthenticated client receives %d", method, target, got)
				}
				if got := ask("reader", "other", method, target, "{}"); (method == "GET" && path != "/v2/backup" && path != "/actors" && path != "/v2/routes" || method == "POST" && target == "/v2/plan") == (got == http.StatusForbidden) {
					t.Errorf("%s %s: a reader receives %d", method, target, got)
				}
			}
		}
	}
	for _, r := range marathonRequests {
		nobody, reader := http.StatusUnauthorized, r.status
		if slices.Contains(open, r.target) {
			nobody = r.status
		}
		if r.method != "GET" && r.method != "HEAD" && (r.method != "POST" || r.target != "/v2/plan") || r.target == "/v2/backup" || r.target == "/actors" {
			reader = http.StatusForbidden
		}
		for _, who := range []struct {
			name, secret string
			want         int
		}{{"", "", nobody}, {"reader", "other", reader}, {"ops", "secret", r.status}} {
			if got := ask(who.name, who.secret, r.method, r.target, r.body); got != who.want {
				t.Errorf("%s %s: %q receives %d, want %d", r.method, r.target, who.name, got, who.want)
			}
		}
	}
	if got := ask("reader", "secret", "GET", "/v2/apps", ""); got != http.StatusUnauthorized {
		t.Errorf("a reader with the operator's password receives %d", got)
	}
}
