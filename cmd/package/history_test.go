package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/history"
)

// slowShop computes for 30 ms and uses its database in each request. With WARMUP, an instance is slow for its first seconds.
const slowShop = `name: shop
services:
  db:
    image: redis
    init: true
    restart: always
    command: [sh, -c, "sleep 10; redis-server --protected-mode no; exit 1"]
    deploy: {placement: {constraints: [node.hostname == 10.0.0.3]}}
  web:
    image: python
    init: true
    restart: always
    expose: [8000]
    environment: {WARMUP: "0"}
    deploy: {placement: {constraints: [node.hostname == 10.0.0.2]}, resources: {reservations: {cpus: "0.01"}}}
    x-troupe: {domain: "shop.example.com:8000"}
    command:
      - python3
      - -c
      - |
        import http.server, os, socket, time
        warm = time.time() + int(os.environ["WARMUP"])
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                done, status = time.thread_time() + 0.03, 200
                while time.thread_time() < done: pass
                if time.time() < warm: time.sleep(3)
                try: socket.create_connection(("db", 6379), 1).close()
                except OSError: status = 500
                self.send_response(status)
                self.end_headers()
        http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
`

// greedyNeighbor has a much larger share of the CPUs than the web app. The hosts have no CPU controller on a machine with cgroups v1.
// The kernel then divides the CPUs among sessions (autogroups), so each process starts its own.
const greedyNeighbor = `name: reports
services:
  hog:
    image: python
    init: true
    deploy: {placement: {constraints: [node.hostname == 10.0.0.2]}, resources: {reservations: {cpus: "1"}}}
    command:
      - python3
      - -c
      - |
        import os
        for n in range(8 * os.cpu_count()):
            if os.fork() == 0:
                os.setsid()
                while True: pass
        os.wait()
`

// slowSpell is a minute in which the test has made the shop slow, with a part of the text that must explain it.
type slowSpell struct {
	minute time.Time
	cause  string
}

// The shop is slow three times: a neighbor takes the CPUs, its database restarts, and a deployment is slow. After a failover and a reboot,
// the history has the time of each spell beside its cause. A host that is off is a gap.
func TestHistoryOfSlowSpells(t *testing.T) {
	hosttest.Slow(t, "history")
	a := &application{site: newSite(t)}
	defer a.describeFailure()
	config := v1.Config{Env: []string{"PATH=/usr/bin:/bin"}}
	a.serveImages(map[string]v1.Image{
		"redis": imagetest.Image(t, config, storedLayer(t, "redis")), "python": imagetest.Image(t, config, storedLayer(t, "python")),
	})
	a.startThreeHosts()
	first, second := a.hosts[0], a.hosts[1]
	first.do("cat > shop.yaml <<'END'\n" + slowShop + "END\ncat > reports.yaml <<'END'\n" + greedyNeighbor + "END")
	first.do("troupe apply shop.yaml")
	first.Await("curl --fail --silent --show-error --header 'Host: " + domain + "' http://10.0.0.2/")
	stopVisits := a.visitShop()
	defer stopVisits()

	// A calm minute separates the spells.
	var spells []slowSpell
	during := func(cause string, disturb func()) {
		minute := time.Now().Add(2 * time.Minute).Truncate(time.Minute)
		<-time.After(time.Until(minute))
		spells = append(spells, slowSpell{minute, cause})
		disturb()
	}
	during("/reports/hog used", func() {
		first.do("troupe apply reports.yaml")
		<-time.After(time.Until(spells[0].minute.Add(55 * time.Second)))
		first.do("troupe app stop reports/hog")
	})
	during("an instance of /shop/db exited with status 1", func() { first.do("troupe exec shop/db -- redis-cli shutdown nosave || true") })
	during("the deployment of /shop/web", func() { first.do(`sed -i 's/WARMUP: "0"/WARMUP: "45"/' shop.yaml && troupe apply shop.yaml`) })
	<-time.After(time.Until(spells[2].minute.Add(time.Minute)))
	stopVisits()

	leader := a.leader(first)
	leader.MustRun("systemctl kill --signal=KILL troupe-master")
	a.other(leader).awaitOutput("troupe masters", "^"+leader.address+":5050 +follows ")
	second.ShutDown()
	first.awaitOutput("troupe top shop/web", "^Incomplete: the samples of host2 are missing")
	if report := first.history("shop/web"); slices.ContainsFunc(report.Usage.CPUs, func(cpus float64) bool { return !math.IsNaN(cpus) }) {
		t.Errorf("without its host, the app has used %v CPUs", report.Usage.CPUs)
	}
	second.PowerOn()
	first.Await("troupe top shop/web -o json | jq -e '.missing == [] and any(.events[]; .kind == \"agent\" and .time > " +
		fmt.Sprint(spells[2].minute.Unix()) + ")'")

	output, report := first.do(shown(t, "troubleshooting", "troupe top --since=12h shop/web")), first.history("shop/web")
	t.Log(first.do("troupe top --since=15m shop/web"), first.do("troupe top --since=15m host2"))
	for _, want := range spells {
		explains := func(s history.Spell) bool {
			return s.Time <= want.minute.Unix() && want.minute.Unix() < s.End && strings.Contains(strings.Join(s.Causes, "\n"), want.cause)
		}
		if !slices.ContainsFunc(report.Worst, explains) || !strings.Contains(output, want.cause) {
			t.Errorf("no spell at %v has the cause %q: %+v", want.minute, want.cause, report.Worst)
		}
	}
	first.Await(`curl --fail --silent --location-trusted --insecure --user "$(tr ' ' : < /etc/troupe/reader)" ` +
		`'https://10.0.0.1:5050/services/marathon/v2/apps/shop/web?embed=traffic' | jq -e '.app.traffic | (.errors | add > 0) and (.p95Millis | max > 1000)'`)
	first.checkHistoryPage(spells)
}

// startThreeHosts starts three masters with load balancers. The domains get no certificates.
func (a *application) startThreeHosts() {
	for n := range 3 {
		h := a.addHost()
		h.MustRun(`echo 'acme_directory: ""' >> /etc/troupe/marathon.yaml`)
		if n == 0 {
			h.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
			h.await(installation, "troupe app list", "^")
			a.join = h.do("sudo troupe invite --master")
		} else {
			h.do(a.join)
		}
		h.MustRun("systemctl enable --now troupe-lb")
	}
}

// visitShop sends two requests per second to the hosts in turn, until the returned function is called.
func (a *application) visitShop() (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	var visitors sync.WaitGroup
	for _, h := range a.hosts[:2] {
		dial := func(ctx context.Context, protocol, _ string) (net.Conn, error) {
			return a.Dial(ctx, protocol, h.address+":80")
		}
		client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
		visitors.Go(func() {
			for ; ctx.Err() == nil; <-time.After(time.Second) {
				if response, err := client.Get("http://" + domain + "/"); err == nil {
					io.Copy(io.Discard, response.Body)
					response.Body.Close()
				}
			}
		})
	}
	return func() { cancel(); visitors.Wait() }
}

// history returns the last hour of an app or a host.
func (h *host) history(name string) (report history.Report) {
	h.t.Helper()
	if err := json.Unmarshal([]byte(h.do("troupe top -o json "+name+" 2> /dev/null")), &report); err != nil {
		h.t.Fatal(err)
	}
	return report
}
