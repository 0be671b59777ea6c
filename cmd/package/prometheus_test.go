package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// measuredProject has an app on every host, which serves its metrics at a port that it doesn't publish.
const measuredProject = `name: shop
services:
  web:
    image: busybox
    command: [sh, -c, "echo orders_total 3 > /tmp/metrics; httpd -p 9100 -h /tmp; exec httpd -f -h /tmp"]
    init: true
    expose: [80]
    deploy: {mode: global}
    x-troupe: {domain: shop.localhost, labels: {TROUPE_METRICS: ":9100/metrics"}}`

// Prometheus runs outside the hosts with the printed configuration. It has the series of a host, a balancer and an app, and finds a
// host that joins later.
func TestPrometheusOutsideTheHosts(t *testing.T) {
	hosttest.Slow(t, "hosts")
	const program = "/usr/local/lib/troupe-prometheus/usr/bin/prometheus"
	if _, err := os.Stat(program); err != nil {
		hosttest.Need(t, program+" (`task setup`)")
	}
	s := newSite(t)
	s.serveImages(map[string]v1.Image{"busybox": busyboxImage(t)})
	first := s.addHost()
	first.enter(installation, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.enter(installation, "sudo systemctl enable --now troupe-lb")
	first.Await("troupe app list")
	join := strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite")), "sudo ")
	first.Await("troupe app list")
	first.MustRun("cat > compose.yaml <<'END'\n" + measuredProject + "\nEND\ntroupe apply compose.yaml")
	first.Await("curl -sf --connect-to ::127.0.0.1: http://shop.localhost/metrics")
	first.enter("monitoring", "troupe scrape-config > prometheus.yml")

	dir := t.TempDir()
	for _, name := range strings.Fields(first.do("ls prometheus.yml troupe-ca-*.crt")) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(first.do("cat "+name)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	prometheus := exec.CommandContext(t.Context(), program, "--config.file="+dir+"/prometheus.yml", "--storage.tsdb.path="+dir+"/data", "--log.level=warn")
	prometheus.Stderr = t.Output()
	if err := prometheus.Start(); err != nil { // in the network of this thread
		t.Fatal(err)
	}
	t.Cleanup(func() { prometheus.Wait() })
	s.addHost().MustRun(join)

	for _, query := range []string{
		"sum(troupe_master_elected) == 1",
		`troupe_lb_requests_total{app="/shop/web",code="2xx",host="10.0.0.1"} > 0`,
		`count(container_memory_working_set_bytes{app="/shop/web"}) == 2`,
		`orders_total{app="/shop/web",host="10.0.0.1"} + on (app) orders_total{host="10.0.0.2"} == 6`,
		"count(up == 1) == 9 unless count(up == 0)", // a master, three jobs of each agent, and two instances
	} {
		first.Await("curl -sf 10.0.0.254:9090/api/v1/query --data-urlencode 'query=" + query + `' | jq -e '.data.result[0]' || ! curl -s 10.0.0.254:9090/api/v1/targets`)
	}
}
