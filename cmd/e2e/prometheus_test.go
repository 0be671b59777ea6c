package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/usage"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// TestPrometheus reads the metrics of a master and an agent with a running task: every query of the dashboard has
// results, and every alert rule can be evaluated.
func TestPrometheus(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("a framework"))
	s.launch(s.offer(), shellTask(t, "waits", "mkfifo never; read x < never"))
	rules, err := filepath.Abs("../../docs/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	p := startPrometheus(t, fmt.Sprintf(`
scrape_configs: [{job_name: troupe, static_configs: [{targets: ['%s', '%s']}]}]
rule_files: ['%s']
`, master.address, agents[0].address, rules))
	p.checkDashboard("grafana.json")
	eventually(t, "all rules are computed", func() error {
		var answer struct {
			Data struct {
				Groups []struct {
					Rules []struct{ Name, Health, LastError, State string }
				}
			}
		}
		if err := p.get("/api/v1/rules", &answer); err != nil {
			return err
		}
		if len(answer.Data.Groups) == 0 {
			return errors.New("there are none")
		}
		for _, group := range answer.Data.Groups {
			for _, rule := range group.Rules {
				if rule.Health != "ok" {
					return fmt.Errorf("%s: %s %s", rule.Name, rule.Health, rule.LastError)
				}
			}
		}
		return nil
	})
}

// Each alert fires in its situation, and none in a healthy cluster.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	const tests = "testdata/alerts_test.yml"
	if output, err := exec.Command(prometheusProgram(t, "promtool"), "test", "rules", tests).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
	for _, rule := range regexp.MustCompile(`alert: (\w+)`).FindAllSubmatch(readFile(t, "../../docs/monitoring/alerts.yml"), -1) {
		if !bytes.Contains(readFile(t, tests), rule[1]) {
			t.Errorf("%s has no test in %s", rule[1], tests)
		}
	}
}

func prometheusProgram(t *testing.T, name string) string {
	program := "/usr/local/lib/troupe-prometheus/usr/bin/" + name
	if _, err := os.Stat(program); err != nil {
		hosttest.Need(t, program+" (`task setup`)")
	}
	return program
}

type prometheusServer struct{ *daemon }

// startPrometheus starts a server that scrapes every two seconds.
func startPrometheus(t *testing.T, config string) prometheusServer {
	t.Helper()
	program := prometheusProgram(t, "prometheus")
	dir := t.TempDir()
	file := filepath.Join(dir, "prometheus.yml")
	write(t, file, "global: {scrape_interval: 2s, scrape_timeout: 2s, evaluation_interval: 1s}\n"+config)
	port := freePort(t)
	p := asDaemon(t, "prometheus", []string{"--config.file=" + file, "--storage.tsdb.path=" + filepath.Join(dir, "data"), "--web.listen-address=127.0.0.1:" + port})
	p.program, p.address = program, "127.0.0.1:"+port
	p.restart()
	return prometheusServer{p}
}

// value waits until a query has a result, and returns its first value.
func (p prometheusServer) value(query string) (value float64) {
	p.t.Helper()
	eventually(p.t, query, func() error {
		var answer struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		if err := p.get("/api/v1/query?"+url.Values{"query": {query}}.Encode(), &answer); err != nil {
			return err
		}
		if len(answer.Data.Result) == 0 {
			return errors.New("nothing is found")
		}
		_, err := fmt.Sscan(fmt.Sprint(answer.Data.Result[0].Value[1]), &value)
		return err
	})
	return value
}

// checkDashboard runs all queries of a dashboard in docs/monitoring.
func (p prometheusServer) checkDashboard(name string) {
	p.t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(readFile(p.t, "../../docs/monitoring/"+name), &dashboard); err != nil {
		p.t.Fatal(err)
	}
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries++
			p.value(strings.ReplaceAll(target.Expr, "$app", ".+"))
		}
	}
	if queries == 0 {
		p.t.Errorf("%s has no queries", name)
	}
}

// inDocs returns the code block of a page that contains a text.
func inDocs(t *testing.T, page, text string) string {
	t.Helper()
	for i, block := range strings.Split(string(readFile(t, "../../docs/"+page)), "\n```") {
		if _, code, _ := strings.Cut(block, "\n"); i%2 == 1 && strings.Contains(code, text) {
			return code
		}
	}
	t.Fatalf("%s has no code block with %q", page, text)
	return ""
}

// TestServiceMetrics reads the usage and the own metrics of an app with two instances, as docs/operations/monitoring.md describes.
func TestServiceMetrics(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to make cgroups")
	links := filepath.Join(processtest.TempDir(t), "tasks")
	master, agents := cluster(t, 1, "--isolation=cgroups/cpu,cgroups/mem,disk/du", "--cgroups_enable_cfs", "--task_log_links="+links, ownCgroups(t, "metrics"), ownPorts(t))
	marathon := startMarathon(t, master)
	marathon.request("POST", "/v2/apps", `{"id": "/shop/web", "instances": 2, "cpus": 0.1, "mem": 64, "disk": 10, "labels": {"metrics": "true"}, "portDefinitions": [{"port": 0}],
		"cmd": "echo 'orders_total 3' > metrics; echo welcome; exec python3 -m http.server $PORT0"}`, http.StatusCreated, nil)
	app := settled(t, marathon, "/shop/web", 2)
	documented, file := inDocs(t, "operations/monitoring.md", "# prometheus.yml"), filepath.Join(t.TempDir(), "prometheus.yml")
	write(t, file, documented)
	if output, err := exec.Command(prometheusProgram(t, "promtool"), "check", "config", "--syntax-only", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	// This cluster has neither TLS nor credentials.
	plain := regexp.MustCompile(`(?m)^ *(scheme|tls_config|authorization|rule_files):.*\n`).ReplaceAllString(documented, "")
	p := startPrometheus(t, strings.NewReplacer(
		"10.0.0.1:5050, 10.0.0.2:5050, 10.0.0.3:5050", master.address, "10.0.0.1:5051, 10.0.0.2:5051, 10.0.0.3:5051", agents[0].address,
		"https://10.0.0.1:8443", "http://"+marathon.address,
	).Replace(plain))

	p.checkDashboard("services.json")
	if n := p.value(`count(container_memory_working_set_bytes{app="/shop/web",framework="marathon"}) == 2`); n != 2 {
		t.Errorf("%v instances have metrics", n)
	}
	if limit := p.value(`sum by (app) (container_spec_memory_limit_bytes)`); limit < 2*64<<20 {
		t.Errorf("the app's memory limit is %v", limit)
	}
	if orders := p.value(`sum(orders_total{app="/shop/web"}) == 6`); orders != 6 {
		t.Errorf("the app has counted %v orders", orders)
	}

	var info struct{ FrameworkID string }
	if err := marathon.get("/v2/info", &info); err != nil {
		t.Fatal(err)
	}
	eventually(t, "both instances have samples", func() error {
		var history usage.Histories
		if err := master.get("/usage-history?"+url.Values{"framework_id": {info.FrameworkID}, "task_id": app.taskIDs()}.Encode(), &history); err != nil {
			return err
		}
		if len(history.Tasks) != 2 || history.Tasks[0].Mem[0] <= 0 || history.Tasks[0].MemRequested != 64<<20 {
			return fmt.Errorf("got %+v", history)
		}
		return nil
	})

	for _, id := range app.taskIDs() {
		if text := string(readFile(t, filepath.Join(links, "shop_web", id, "stdout.log"))); !strings.Contains(text, "welcome") {
			t.Errorf("the linked output of %s is %q", id, text)
		}
	}
}
