package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/usage"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// checkRules waits until every alert rule was evaluated.
func (p prometheusServer) checkRules() {
	p.t.Helper()
	eventually(p.t, "all rules are computed", func() error {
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

// startPrometheus starts a server that scrapes every two seconds, with its configuration in a directory.
func startPrometheus(t *testing.T, dir, config string) prometheusServer {
	t.Helper()
	program := prometheusProgram(t, "prometheus")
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

// monitoredApp serves metrics, two of which try to pose as those of others. Requests for /fail and /slow do what they say.
const monitoredApp = `
import http.server, os, time
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(1.1 if self.path.startswith('/slow') else 0)
        self.send_response(500 if self.path.startswith('/fail') or self.headers['Authorization'] else 200)
        self.send_header('Content-Type', 'text/html')
        self.end_headers()
        self.wfile.write(b'orders_total 3\nforged_total{app="/blog/web",job="troupe"} 1\ntroupe_master_elected 1\n')
print('welcome', flush=True)
http.server.ThreadingHTTPServer(('127.0.0.1', int(os.environ['PORT0'])), Handler).serve_forever()`

// monitored is a cluster with TLS and credentials. It has two masters, a balancer, and two instances of monitoredApp as /shop/web.
type monitored struct {
	t               *testing.T
	dir, ca, front  string
	masters         []*daemon
	agent, marathon *daemon
	lb              *daemon
	app             marathonApp
}

func startMonitored(t *testing.T, agentFlags ...string) *monitored {
	a, httpPort := newAuthority(t), freePort(t)
	c := &monitored{t: t, dir: processtest.TempDir(t), ca: a.path("ca", "crt"), front: "127.0.0.1:" + httpPort}
	write(t, c.path("credentials"), "ops secret\nservice secret\n")
	write(t, c.path("ops"), "ops secret")
	write(t, c.path("service"), "service secret")
	write(t, c.path("app.py"), monitoredApp)
	node := append(a.flags("node"), "--credential="+c.path("service"))
	closed := slices.Concat(node, []string{"--authenticate_http_readonly", "--authenticate_http_readwrite"})
	ports := []string{freePort(t), freePort(t)}
	masters := "127.0.0.1:" + ports[0] + ",127.0.0.1:" + ports[1]
	for _, port := range ports {
		master := asDaemon(t, "master", append([]string{
			"master", "--masters=" + masters, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port, "--work_dir=" + c.path(port),
			"--credentials=" + c.path("credentials"), "--admins=ops", "--service_principals=service", "--allocation_interval=10ms",
			"--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks",
		}, closed...))
		master.address, master.scheme, master.client = "127.0.0.1:"+port, "https", a.client("")
		master.restart()
		c.masters = append(c.masters, master)
	}
	c.agent = startTLS(t, a.client(""), "agent", slices.Concat(closed, agentFlags, []string{
		"--master=" + masters, "--work_dir=" + c.path("agent"), "--balancer_dir=" + c.path("lb"), ownPorts(t),
		"--registration_backoff_factor=10ms", "--http_authenticators=master",
	})...)
	c.marathon = start(t, "marathon", append(node, "--master="+masters, "--mesos_user="+hosttest.User(), "--http_credentials=service:secret", "--http_master_credentials")...)
	c.marathon.client = &http.Client{Transport: basicAuth{"service", "secret"}}
	write(t, c.path("balancer"), c.must("service", "lb", "credential"))
	stats := freePort(t)
	c.lb = asDaemon(t, "lb", []string{
		"lb", "--config=", "--proxy=builtin", "--master=" + masters, "--ssl_ca_file=" + c.ca, "--credential=" + c.path("balancer"), "--work_dir=" + c.path("lb"),
		"--listener=127.0.0.1", "--http_port=" + httpPort, "--https_port=" + freePort(t), "--stats_port=" + stats,
	})
	c.lb.address = "127.0.0.1:" + stats
	c.lb.restart()
	c.marathon.request("POST", "/v2/apps", `{"id": "/shop/web", "instances": 2, "cpus": 0.1, "mem": 64, "disk": 10, "portDefinitions": [{"port": 0}],
		"labels": {"TROUPE_METRICS": "/metrics", "TROUPE_DOMAIN": "shop.localhost"}, "cmd": "exec python3 `+c.path("app.py")+`"}`, http.StatusCreated, nil)
	c.app = settled(t, c.marathon, "/shop/web", 2)
	eventually(t, "the app is served", func() error {
		_, err := readPageAt(http.DefaultClient, c.front, "shop.localhost", "/")
		return err
	})
	return c
}

func (c *monitored) path(name string) string { return filepath.Join(c.dir, name) }

// troupe runs a command in the cluster's directory, with the credential in a file.
func (c *monitored) troupe(credential string, args ...string) result {
	c.t.Helper()
	return run(c.t, "env", nil, slices.Concat([]string{"--chdir=" + c.dir, binary}, args, []string{
		"--master=" + c.masters[0].address + "," + c.masters[1].address, "--ssl_ca_file=" + c.ca, "--credential=" + c.path(credential),
	})...)
}

func (c *monitored) must(credential string, args ...string) string {
	c.t.Helper()
	got := c.troupe(credential, args...)
	if got.status != 0 {
		c.t.Fatalf("%v: %v", args, got)
	}
	return got.stdout
}

// ask sends a request with a token, and follows no redirect.
func (c *monitored) ask(node *daemon, path, token string) (*http.Response, string) {
	c.t.Helper()
	request, _ := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+node.address+path, nil)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := node.client.Transport.RoundTrip(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response, string(body)
}

// With the output of `troupe scrape-config`, Prometheus has the series of the daemons, the balancer and an app. Every query of the
// dashboards has results, and every alert rule can be evaluated.
func TestPrometheus(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to make cgroups")
	links := filepath.Join(processtest.TempDir(t), "tasks")
	c := startMonitored(t, "--isolation=cgroups/cpu,cgroups/mem,disk/du", "--cgroups_enable_cfs", "--task_log_links="+links, ownCgroups(t, "metrics"))
	config := c.must("ops", "scrape-config")
	write(t, c.path("alerts.yml"), string(readFile(t, "../../docs/monitoring/alerts.yml")))
	p := startPrometheus(t, c.dir, config+"rule_files: [alerts.yml]\n")
	c.checkMetricsToken(regexp.MustCompile(`troupe_\w{26}`).FindString(config))

	p.value(`count(up == 1) == 7 unless count(up == 0)`) // two masters, three jobs of the agent, and two instances
	p.value(`count(troupe_master_elected) == 2 and sum(troupe_master_elected) == 1`)
	p.value(`troupe_lb_requests_total{app="/shop/web",code="2xx",host="127.0.0.1"} > 0`)
	p.value(`count(container_memory_working_set_bytes{app="/shop/web",framework="marathon"}) == 2`)
	p.value(fmt.Sprintf(`sum by (app) (container_spec_memory_limit_bytes) >= %d`, 2*64<<20))
	p.value(`sum(orders_total{app="/shop/web"}) == 6`)
	p.value(`count(forged_total{app="/shop/web",job="apps",exported_app="/blog/web"}) == 2 unless count({app="/blog/web"})`)
	p.checkDashboard("grafana.json")
	p.checkDashboard("services.json")
	p.checkRules()

	eventually(t, "both instances have samples", func() error {
		var history usage.Histories
		query := url.Values{"framework_id": {c.frameworkID()}, "task_id": c.app.taskIDs()}
		_, text := c.ask(c.agent, "/usage-history?"+query.Encode(), c.token("usage", "--viewer=/shop"))
		json.Unmarshal([]byte(text), &history) // A failure leaves it empty.
		if len(history.Tasks) != 2 || history.Tasks[0].Mem[0] <= 0 || history.Tasks[0].MemRequested != 64<<20 {
			return fmt.Errorf("got %s", text)
		}
		return nil
	})
	for _, id := range c.app.taskIDs() {
		if text := string(readFile(t, filepath.Join(links, "shop_web", id, "stdout.log"))); !strings.Contains(text, "welcome") {
			t.Errorf("the linked output of %s is %q", id, text)
		}
	}
}

func (c *monitored) frameworkID() string {
	var info struct{ FrameworkID string }
	if err := c.marathon.get("/v2/info", &info); err != nil {
		c.t.Fatal(err)
	}
	return info.FrameworkID
}

// token returns the secret of a token, whose credential is in the file with its name. It creates the token once.
func (c *monitored) token(name, level string) string {
	if _, err := os.Stat(c.path(name)); err != nil {
		write(c.t, c.path(name), c.must("ops", "token", "create", name, level))
	}
	return strings.Fields(string(readFile(c.t, c.path(name))))[1]
}

// checkMetricsToken checks that a token reads the metrics at every daemon, and nothing else.
func (c *monitored) checkMetricsToken(token string) {
	t, instance := c.t, "?"+url.Values{"framework_id": {c.frameworkID()}, "task_id": {c.app.Tasks[0].ID}}.Encode()
	allowed := strings.Fields("/metrics /metrics/tasks /metrics/balancer /metrics/app /scrape-targets")
	for node, group := range map[*daemon]access.Group{
		c.masters[0]: access.MasterEndpoints, c.masters[1]: access.MasterEndpoints, c.agent: access.AgentEndpoints,
	} {
		for _, route := range access.Entrances(group) {
			rule, _ := access.Find(group, route)
			if rule.Anybody || rule.Realm == access.Open && !rule.Identify || rule.Realm == access.Executor {
				continue
			}
			want := http.StatusForbidden
			if slices.Contains(allowed, route) {
				want = http.StatusOK
			}
			if response, text := c.ask(node, route+instance, token); response.StatusCode != want {
				t.Errorf("%s of the %s: %s, want %d: %.200s", route, node.name, response.Status, want, text)
			}
		}
	}
	if response, _ := c.ask(c.agent, "/metrics/app"+instance, token); !strings.HasPrefix(response.Header.Get("Content-Type"), "text/plain") {
		t.Errorf("the agent serves the app's response as %s", response.Header.Get("Content-Type"))
	}
	if response, text := c.ask(c.agent, "/metrics/app"+instance, c.token("blog", "--admin=/blog")); response.StatusCode != http.StatusNotFound {
		t.Errorf("another group gets %s: %s", response.Status, text)
	}
	if got := c.troupe("blog", "scrape-config", "own"); got.status == 0 || got.stdout != "" {
		t.Errorf("the admin of a group: %v", got)
	}
	if got := c.troupe("ops", "scrape-config"); got.status != 5 || !strings.Contains(got.stderr, "already exists") || got.stdout != "" {
		t.Errorf("a second time: %v", got)
	}
	if list := c.must("ops", "token", "list"); !regexp.MustCompile(`prometheus .* never +metrics`).MatchString(list) {
		t.Errorf("the tokens are %s", list)
	}
}
