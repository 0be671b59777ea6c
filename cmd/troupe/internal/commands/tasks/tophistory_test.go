package tasks

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/history"
)

func TestHistoryTable(t *testing.T) {
	var report history.Report
	err := json.Unmarshal([]byte(`{"interval": 60, "times": [0, 60, 120, 180],
		"traffic": {"request_rate": [2, 2, null, 1], "error_rate": [0, 1, null, 0], "p95_ms": [8, 1024, null, 8]},
		"usage": {"cpus": [0.1, 0.05, null, 0.1], "throttled": [0, 0, null, 0]},
		"hosts": [{"hostname": "h1", "cpus": [1, 4, null, 1], "cpus_total": [4, 4, null, 4]}],
		"missing": [{"hostname": "h2", "reason": "its agent is not connected"}],
		"workloads": [{"name": "/shop/web", "cpus": 0.08, "mem": 2097152, "requests": 300, "errors": 60, "p95_ms": 1024}],
		"events": [{"kind": "deployment", "time": 70, "end": 100, "text": "the deployment of /shop/web has succeeded"}],
		"worst": [{"time": 60, "end": 120, "requests": 120, "errors": 60, "p95_ms": 1024, "causes": ["first", "second\u001b"]}]}`), &report)
	var out strings.Builder
	if err != nil || writeHistory(&out, &report) != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		moment(0) + " to " + moment(240) + ", 1m per character",
		"requests/s ██ ▅ up to 2.00 at " + moment(0),
		"latency p95 ▂█ ▂ up to 1024 ms at " + moment(60),
		"h1 CPUs ▃█ ▃ up to 100%",
		"Incomplete: the samples of h2 are missing: its agent is not connected",
		moment(60) + " 1m 60 of 120 1024 ms first",
		time.Unix(70, 0).Format(time.DateTime) + " 30s",
		"/shop/web 0.08 2",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("missing %q in\n%s", want, &out)
		}
	}
	if strings.ContainsAny(got, "\x1b") || strings.Contains(got, "throttled") || strings.Contains(got, "memory") {
		t.Errorf("got a control character or a chart without values:\n%s", &out)
	}
}
