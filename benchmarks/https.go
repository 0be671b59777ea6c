package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/benchmarks/report"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/loopback"
)

const (
	shopDomain     = "shop.example.com"
	otherDomains   = 1000
	tlsConnections = 64
	loadRounds     = 5
	loadDuration   = 2 * time.Second
)

// entryHost is a running `troupe lb`.
type entryHost struct {
	*daemon
	plain, secure string
}

// measureHTTPS compares the built-in proxy with HAProxy. Both serve the same instance with the same certificate.
func measureHTTPS(ctx context.Context, e *environment) []report.Measurement {
	haproxy, err := exec.LookPath("haproxy")
	if err != nil {
		haproxy, err = exec.LookPath("/usr/local/lib/troupe-haproxy/usr/sbin/haproxy") // from `task setup`
	}
	if err != nil {
		check(errors.New("install haproxy"))
	}
	master, _, stop := e.startCluster(ctx)
	defer stop()
	m := marathon{e.start(ctx, "marathon", "--conf_dir=", "--master="+master.address, "--work_dir="+e.folder("marathon"), "--acme_directory=")}
	defer m.stop()
	defer e.serveShop(ctx, master, m).Close()
	var apps []string
	for i := range otherDomains {
		apps = append(apps, domainApp(i, fmt.Sprintf("app-%d.example.com", i)))
	}
	must(m.request(ctx, http.MethodPut, "/v2/apps", "["+strings.Join(apps, ",")+"]"))

	builtin := e.startBalancer(ctx, m, "--proxy=builtin")
	defer builtin.stop()
	other := e.startBalancer(ctx, m, "--domain_certificates", "--group=external", "--haproxy="+haproxy, "--app_id_port=0",
		"--haproxy_config="+filepath.Join(e.folder("haproxy"), "cfg"))
	var rates [2]report.Sample
	for range loadRounds {
		for i, host := range []entryHost{builtin, other} {
			stop := host.load(tlsConnections, 0)
			check(pause(ctx, loadDuration))
			rates[i] = append(rates[i], stop())
		}
	}
	other.stop()
	baseline := rates[1].Percentile(100)
	return []report.Measurement{
		report.Best(fmt.Sprintf("requests over TLS on %d connections", tlsConnections), "requests/s", rates[0]).Over("HAProxy", baseline).Within(baseline / 2),
		builtin.measureRouteChanges(ctx, m),
		{Name: "the proxy after that, RSS", Unit: "MB", Value: rss(builtin.pid())},
	}
}

func domainApp(n int, domain string) string {
	return fmt.Sprintf(`{"id": "/app-%d", "cmd": "true", "instances": 0, "labels": {"TROUPE_DOMAIN": %q}}`, n, domain)
}

// serveShop starts an app with its own certificate. This process responds at the port of its instance, with 1 KB.
func (e *environment) serveShop(ctx context.Context, master *daemon, m marathon) io.Closer {
	dir := e.folder("certificate")
	check(os.MkdirAll(dir, 0o700))
	must(must(invitation.OpenAuthority(dir)).Certify([]string{shopDomain}, time.Hour))
	set := exec.CommandContext(ctx, e.troupe, "secret", "set", "tls", "--master="+master.address)
	set.Stdin = io.MultiReader(must(os.Open(filepath.Join(dir, shopDomain+".crt"))), must(os.Open(filepath.Join(dir, shopDomain+".key"))))
	m.deploy(ctx, `{"id": "/first", "cmd": "true", "instances": 0}`) // Marathon has subscribed.
	run(set)
	m.deploy(ctx, fmt.Sprintf(`{"id": "/shop", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32,
		"labels": {"TROUPE_DOMAIN": %q, "TROUPE_CERTIFICATE": "tls", "HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": %[1]q}}`, shopDomain))
	var found struct{ Tasks []struct{ Ports []int } }
	check(json.Unmarshal(must(m.request(ctx, http.MethodGet, "/v2/apps/shop/tasks", "")), &found))
	page := []byte(strings.Repeat("x", 1<<10))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(page) })}
	go server.Serve(must(net.Listen("tcp", fmt.Sprint("127.0.0.1:", found.Tasks[0].Ports[0]))))
	return server
}

func (e *environment) startBalancer(ctx context.Context, m marathon, flags ...string) entryHost {
	port := must(loopback.FreePorts(2))
	d := &daemon{log: must(os.CreateTemp(e.dir, "log-"))}
	d.command = exec.CommandContext(ctx, e.troupe, append([]string{"lb", "--config=", "--marathon=" + m.address, "--work_dir=" + e.folder("lb"),
		"--listener=127.0.0.1", fmt.Sprint("--http_port=", port), fmt.Sprint("--https_port=", port+1), "--stats_port=0"}, flags...)...)
	d.command.Stdout, d.command.Stderr = d.log, d.log
	check(d.command.Start())
	e.running = append(e.running, d.stop)
	host := entryHost{d, fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)}
	check(eventually(ctx, 100*time.Millisecond, "the balancer", func() error {
		if err := host.request(func() bool { return false }); err != nil {
			return fmt.Errorf("%w; log: %s", err, d.tail())
		}
		return nil
	}))
	return host
}

// request opens one connection, and requests the shop's page on it as long as again returns true.
func (h entryHost) request(again func() bool) error {
	conn, err := tls.Dial("tcp", h.secure, &tls.Config{ServerName: shopDomain, InsecureSkipVerify: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	for reader, more := bufio.NewReader(conn), true; more; more = again() {
		if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: "+shopDomain+"\r\n\r\n"); err != nil {
			return err
		}
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
			return errors.Join(err, errors.New(response.Status))
		}
	}
	return nil
}

// load sends requests until stop is called, which returns their rate. A broken connection fails the benchmark.
func (h entryHost) load(connections int, interval time.Duration) (stop func() float64) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	var count atomic.Int64
	errs, began := make([]error, connections), time.Now()
	for i := range connections {
		clients.Go(func() {
			errs[i] = h.request(func() bool {
				count.Add(1)
				time.Sleep(interval)
				return !stopped.Load()
			})
		})
	}
	return func() float64 {
		stopped.Store(true)
		clients.Wait()
		check(errors.Join(errs...))
		return float64(count.Load()) / time.Since(began).Seconds()
	}
}

// measureRouteChanges replaces the domains of apps while other connections are in use. The apps have no instances, so the
// status of a new domain changes from 404 to 503.
func (h entryHost) measureRouteChanges(ctx context.Context, m marathon) report.Measurement {
	defer h.load(tlsConnections, 50*time.Millisecond)()
	var times []time.Duration
	for i := range repetitions {
		domain := fmt.Sprintf("changed-%d.example.com", i)
		probe := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.plain, nil))
		probe.Host = domain
		times = append(times, timed(func() {
			must(m.request(ctx, http.MethodPut, fmt.Sprintf("/v2/apps/app-%d?force=true", i), domainApp(i, domain)))
			check(eventually(ctx, time.Millisecond, "the route", func() error {
				response := must(http.DefaultClient.Do(probe))
				io.Copy(io.Discard, response.Body)
				if response.Body.Close(); response.StatusCode != http.StatusServiceUnavailable {
					return errors.New(response.Status)
				}
				return nil
			}))
		}))
	}
	name := fmt.Sprintf("a change among %d domains, from its request until it is in use; no connection breaks", otherDomains)
	return report.Median(name, "ms", report.Milliseconds(times)).Within(100)
}
