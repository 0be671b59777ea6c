package e2e

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Requests to a Chronos with a job "a" and a dependent job "b", and the responses for an operator.
var chronosRequests = []struct {
	method, path, body string
	status             int
	part               string // expected in the response
}{
	{"GET", "jobs", "", 200, `"name":"a"`},
	{"GET", "jobs/summary", "", 200, `"parents":["a"]`},
	{"GET", "jobs/search?name=A", "", 200, `"name":"a"`},
	{"GET", "jobs/search?command=false", "", 200, `"name":"b"`},
	{"GET", "jobs/search?limit=x", "", 400, "expected a number"},
	{"GET", "jobs/other", "", 404, ""},
	{"GET", "job/a", "", 200, `"scheduleTimeZone":""`},
	{"GET", "job/none", "", 400, `"message":"Job 'none' not found","status":"Bad Request"`},
	{"POST", "job/a", "", 405, ""},
	{"GET", "job/stat/a", "", 200, `"histogram":{"75thPercentile":0`},
	{"GET", "stats/median", "", 200, `"jobNameLabel":"a"`},
	{"GET", "stats/most", "", 404, ""},
	{"GET", "graph/csv", "", 200, "node,a,fresh,idle\nnode,b,fresh,idle\nlink,a,b\n"},
	{"GET", "graph/dot", "", 200, "  1 -> 2;\n"},
	{"GET", "leader", "", 200, `{"leader":"127.0.0.1:`},
	{"GET", "backup", "", 200, `"framework":"chronos"`},
	{"GET", "runs", "", 200, `"jobs":[`},
	{"GET", "runs/b", "", 200, `"parents":["a"]`},
	{"GET", "overview", "", 200, `"schedule":"R/2100-01-01T00:00:00Z/P1D","words":"every day at 00:00","next":"2100-01-01T00:00:00Z","left":-1`},
	{"GET", "overview/a", "", 404, ""},
	{"GET", "calendar?from=2099-12-31T00:00:00Z&to=2100-01-01T00:00:00Z&to=2100-01-08T00:00:00Z", "", 200, `"runs":[{"name":"a","first":"2100-01-01T00:00:00Z","count":7}]`},
	{"GET", "calendar?from=2099-12-31T00:00:00Z", "", 400, "expected one `from`"},
	{"GET", "calendar?from=2099-12-31T00:00:00Z&to=2099-12-31T00:00:00Z", "", 400, "is not after the previous time"},
	{"GET", "calendar?from=today&to=tomorrow", "", 400, "'today' is not a valid time"},
	{"GET", "schedule?schedule=0+0+1+1+*&zone=Asia/Tokyo", "", 200, `"words":"on the 1st in January at 00:00"`},
	{"GET", "schedule?schedule=R2/2100-01-01T00:00:00Z/P1D", "", 200, `"runs":["2100-01-01T00:00:00Z","2100-01-02T00:00:00Z"]`},
	{"GET", "schedule?schedule=soon", "", 400, "Cannot parse schedule 'soon'"},
	{"GET", "schedule?schedule=@daily&zone=Mars", "", 400, "unknown time zone 'Mars'"},
	{"GET", "nothing", "", 404, ""},
	{"POST", "iso8601", `{"name": "c", "command": "true", "schedule": "0 0 1 1 *", "epsilon": "PT30M", "async": false}`, 204, ""},
	{"PUT", "iso8601", `{"name": "c", "command": "true", "schedule": "0 0 2 1 *"}`, 204, ""},
	{"POST", "iso8601", `{"name": 5}`, 400, "needs a command"},
	{"POST", "iso8601", ``, 400, "Please specify data in JSON"},
	{"POST", "dependency", `{"name": "c", "command": "true", "parents": ["b"]}`, 204, ""},
	{"POST", "dependency", `{"name": "a", "command": "true", "parents": ["c"]}`, 400, "a -> b -> c -> a"},
	{"POST", "job/a/task/none/progress", `{"numAdditionalElementsProcessed": 1}`, 400, "not enabled to track data"},
	{"PUT", "job/success/c", "", 200, "marked job c as successful: true"},
	{"PUT", "job/c?arguments=x", "", 204, ""},
	{"DELETE", "task/kill/c", "", 204, ""},
	{"DELETE", "job/c", "", 204, ""},
	{"DELETE", "job/c", "", 400, "not found"},
}

// Requests all paths of a Chronos with authentication, with both prefixes, without credentials, as a reader and as an
// operator.
func TestChronosPaths(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 0)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "chronos"),
		"--http_credentials=ops:secret", "--http_readonly_credentials=reader:other")
	ask := func(name, secret, method, target, body string) (int, string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+chronos.address+target, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if name != "" {
			request.SetBasicAuth(name, secret)
		}
		response, err := http.DefaultTransport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		var text strings.Builder
		response.Write(&text)
		return response.StatusCode, text.String()
	}
	for _, prefix := range []string{"/v1/scheduler/", "/scheduler/"} {
		ask("ops", "secret", "POST", prefix+"iso8601", `{"name": "a", "command": "true", "schedule": "R/2100-01-01T00:00:00Z/P1D"}`)
		ask("ops", "secret", "POST", prefix+"dependency", `{"name": "b", "command": "false", "parents": ["a"]}`)
		for _, r := range chronosRequests {
			if got, _ := ask("", "", r.method, prefix+r.path, r.body); got != http.StatusUnauthorized && r.path != "nothing" {
				t.Errorf("%s %s: an unauthenticated client receives %d", r.method, prefix+r.path, got)
			}
			if got, _ := ask("reader", "other", r.method, prefix+r.path, r.body); (r.method == "GET" && r.path != "backup" || r.method == "POST" && r.path == "plan") == (got == http.StatusForbidden) {
				t.Errorf("%s %s: a reader receives %d", r.method, prefix+r.path, got)
			}
			if got, text := ask("ops", "secret", r.method, prefix+r.path, r.body); got != r.status || !strings.Contains(text, r.part) {
				t.Errorf("%s %s: an operator receives %d %s\nwant %d and %s", r.method, prefix+r.path, got, text, r.status, r.part)
			}
		}
	}
	if _, text := ask("reader", "other", "GET", "/metrics", ""); !strings.Contains(text, `"jobs.run.failure.b"`) {
		t.Errorf("the metrics lack the jobs: %s", text)
	}
	for target, part := range map[string]string{"/ping": "pong", "/metrics": `"chronos.jobs.gauge"`, "/metrics/prometheus": "chronos_jobs_gauge 2"} {
		if got, text := ask("ops", "secret", "GET", target, ""); got != http.StatusOK || !strings.Contains(text, part) {
			t.Errorf("%s: %d %s", target, got, text)
		}
	}
}
