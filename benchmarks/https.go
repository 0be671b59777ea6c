package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/loopback"
)

const (
	shopDomain            = "shop.example.com"
	otherDomains          = 1000
	pathApps, pathsPerApp = 10, 100
)

// entryHost is a running proxy.
type entryHost struct {
	*daemon
	plain, secure, tcp string
	paths              []string // of the requests
}

// peerSite is what HAProxy and Traefik serve.
type peerSite struct {
	pem      string
	backends map[string]string // addresses by path
	tcp      string            // address behind the TCP port
	paths    []string
	logged   bool
}

const tcpFields = `"portDefinitions": [{"name": "any"}], "tcp": [{"port": %d, "portName": "any", "tls": true}],`

// measureHTTPS compares the built-in proxy with HAProxy and Traefik. All serve the same instances with the same certificate.
func measureHTTPS(ctx context.Context, e *environment) []report.Measurement {
	haproxy, traefik := peerProgram("haproxy", "usr/sbin"), peerProgram("traefik", "bin")
	master, _, stop := e.startCluster(ctx)
	defer stop()
	m := marathon{e.start(ctx, "marathon", "--conf_dir=", "--master="+master.address, "--work_dir="+e.folder("marathon"), "--acme_directory=")}
	defer m.stop()
	pem, backends := e.storeCertificate(ctx, master, m), map[string]string{} // addresses by path
	defer serveApp(ctx, m, "web", []string{"/"}, backends).Close()
	port := must(loopback.FreePorts(3)) // of the built-in proxy
	tcp, instance := serveDefinition(ctx, m, "tcp", shopDomain, fmt.Sprintf(tcpFields, port+2))
	defer instance.Close()
	var apps []string
	for i := range otherDomains {
		apps = append(apps, domainApp(i, fmt.Sprintf("app-%d.example.com", i)))
	}
	must(m.request(ctx, http.MethodPut, "/v2/apps", "["+strings.Join(apps, ",")+"]"))

	var measured []report.Measurement
	for _, site := range []struct {
		name   string
		paths  []string
		logged bool
	}{{"", []string{"/"}, false}, {fmt.Sprintf(", to %d paths, with an access log", pathApps*pathsPerApp), paths(), true}} {
		var flags []string
		if site.logged {
			flags = []string{"--access_log=" + must(os.CreateTemp(e.dir, "access-")).Name()}
			for n := range pathApps {
				defer serveApp(ctx, m, fmt.Sprint("paths-", n), site.paths[n*pathsPerApp:][:pathsPerApp], backends).Close()
			}
		}
		builtin := e.startBalancer(ctx, m, port, site.paths, flags...)
		config := peerSite{pem, backends, tcp, site.paths, site.logged}
		first, second := e.startHAProxy(ctx, haproxy, config), e.startTraefik(ctx, traefik, config)
		loads := []workload{{name: pageLoad.name + site.name, clients: pageLoad.clients}}
		if !site.logged {
			loads = append(loads, otherLoads...)
		}
		for _, w := range loads {
			measured = append(measured, compareRates(ctx, builtin, first, second, w)...)
		}
		first.stop()
		if second.stop(); site.logged {
			measured = append(measured, builtin.measureRouteChanges(ctx, m), report.Measurement{Name: "the proxy after that, RSS", Unit: "MB", Value: rss(builtin.pid())})
		}
		builtin.stop()
	}
	return measured
}

// peerProgram finds a program in PATH, or in a folder of its installation by `task setup`.
func peerProgram(name, folder string) string {
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath(filepath.Join("/usr/local/lib/troupe-"+name, folder, name))
	}
	if err != nil {
		check(fmt.Errorf("install %s, or run `task setup`", name))
	}
	return path
}

func paths() (all []string) {
	for n := range pathApps * pathsPerApp {
		all = append(all, fmt.Sprint("/section-", n, "/"))
	}
	return all
}

func domainApp(n int, domain string) string {
	return fmt.Sprintf(`{"id": "/app-%d", "cmd": "true", "instances": 0, "labels": {"TROUPE_DOMAIN": %q}}`, n, domain)
}

// storeCertificate sets the secret tls, and returns a file with the same content.
func (e *environment) storeCertificate(ctx context.Context, master *daemon, m marathon) (pem string) {
	dir := e.folder("certificate")
	check(os.MkdirAll(dir, 0o700))
	must(must(invitation.OpenAuthority(dir)).Certify([]string{shopDomain}, time.Hour))
	name := filepath.Join(dir, shopDomain)
	check(os.WriteFile(name+".pem", append(must(os.ReadFile(name+".crt")), must(os.ReadFile(name+".key"))...), 0o600))
	m.deploy(ctx, `{"id": "/first", "cmd": "true", "instances": 0}`) // Marathon has subscribed.
	run(exec.CommandContext(ctx, e.troupe, "secret", "set", "tls", "--file="+name+".pem", "--master="+master.address))
	return name + ".pem"
}

// serveApp starts an app for some paths, and adds its address to backends.
func serveApp(ctx context.Context, m marathon, id string, paths []string, backends map[string]string) io.Closer {
	address, instance := serveDefinition(ctx, m, id, shopDomain+strings.Join(paths, ","+shopDomain), "")
	for _, path := range paths {
		backends[path] = address
	}
	return instance
}

// serveDefinition starts an app with further fields. This process responds at its address.
func serveDefinition(ctx context.Context, m marathon, id, domains, fields string) (address string, _ io.Closer) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	launched, deployed := m.events(ctx, "status_update_event"), m.events(ctx, "deployment_success")
	const app = `{"id": %q, "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, %s "labels": {"TROUPE_DOMAIN": %q, "TROUPE_CERTIFICATE": "tls"}}`
	must(m.request(ctx, http.MethodPost, "/v2/apps", fmt.Sprintf(app, "/"+id, fields, domains)))
	check(awaitEvent(launched))
	var found struct{ Tasks []struct{ Ports []int } }
	check(json.Unmarshal(must(m.request(ctx, http.MethodGet, "/v2/apps/"+id+"/tasks", "")), &found))
	address = fmt.Sprint("127.0.0.1:", found.Tasks[0].Ports[0])
	server := &http.Server{Handler: http.HandlerFunc(servePage)}
	go server.Serve(must(net.Listen("tcp", address)))
	check(awaitEvent(deployed))
	return address, server
}

func (e *environment) startBalancer(ctx context.Context, m marathon, port int, paths []string, flags ...string) entryHost {
	return e.startProxy(ctx, port, paths, exec.CommandContext(ctx, e.troupe, append([]string{"lb", "--proxy=builtin", "--config=", "--marathon=" + m.address,
		"--work_dir=" + e.folder("lb"), "--listener=127.0.0.1", fmt.Sprint("--http_port=", port), fmt.Sprint("--https_port=", port+1), "--stats_port=0"}, flags...)...))
}

// haproxyConfig does the work of the built-in proxy in the fastest way that HAProxy's manual describes: a thread for each
// processor (the default), connections that stay open and are shared, and a map instead of a rule for each path. The
// configuration of `troupe lb` is slower, because it closes connections to instances, as that of marathon-lb does.
const haproxyConfig = `global
  maxconn 1000
defaults
  mode http
  option http-keep-alive
  http-reuse always
  timeout connect 3s
  timeout client 1m
  timeout server 1m
listen tcp
  mode tcp
  bind 127.0.0.1:%d ssl crt %s
  server instance %s
frontend https
  bind 127.0.0.1:%d ssl crt %[2]s alpn h2,http/1.1
  option forwardfor
  http-request set-header X-Forwarded-Proto https
  use_backend %%[base,map_beg(%[5]s)]
`

// haproxyLog has most fields of the built-in proxy's access log.
const haproxyLog = `  log stdout format raw local0
  http-request capture req.hdr(host) len 64
  log-format '{"time":"%tr","client":"%ci","method":"%HM","host":"%hr","path":"%HP","protocol":"%HV","status":%ST,"bytes":%B,"duration_ms":%Ta,"app":"%b","instance":"%si:%sp"}'
`

func (e *environment) startHAProxy(ctx context.Context, program string, s peerSite) entryHost {
	port, routes, config := must(loopback.FreePorts(3)), must(os.CreateTemp(e.dir, "map-")), must(os.CreateTemp(e.dir, "haproxy-"))
	if fmt.Fprintf(config, haproxyConfig, port+2, s.pem, s.tcp, port+1, routes.Name()); s.logged {
		io.WriteString(config, haproxyLog)
	}
	for _, address := range slices.Compact(slices.Sorted(maps.Values(s.backends))) {
		fmt.Fprintf(config, "backend %s\n  server instance %[1]s\n", address)
	}
	for path, address := range s.backends {
		fmt.Fprintln(routes, shopDomain+strings.TrimSuffix(path, "/")+"/", address)
	}
	check(errors.Join(routes.Close(), config.Close()))
	return e.startProxy(ctx, port, s.paths, exec.CommandContext(ctx, program, "-db", "-f", config.Name()))
}

// traefikConfig keeps a connection to the instances for each client, as the other proxies do, and turns off all calls to the internet.
const traefikConfig = `global: {checkNewVersion: false, sendAnonymousUsage: false}
entryPoints: {https: {address: "127.0.0.1:%d", http: {tls: {}}}, tcp: {address: "127.0.0.1:%d"}}
serversTransport: {maxIdleConnsPerHost: 1000}
providers: {file: {filename: %q}}
`

const traefikTCP = "tcp:\n  routers: {tcp: {entryPoints: [tcp], service: tcp, rule: \"HostSNI(`*`)\", tls: {}}}\n" +
	"  services: {tcp: {loadBalancer: {servers: [{address: %q}]}}}\n"

func (e *environment) startTraefik(ctx context.Context, program string, s peerSite) entryHost {
	port, routes, config := must(loopback.FreePorts(3)), must(os.CreateTemp(e.dir, "routes-*.yaml")), must(os.CreateTemp(e.dir, "traefik-*.yaml"))
	if fmt.Fprintf(config, traefikConfig, port+1, port+2, routes.Name()); s.logged {
		io.WriteString(config, "accessLog: {format: json, bufferingSize: 100}\n")
	}
	byAddress := map[string][]string{}
	for _, path := range slices.Sorted(maps.Keys(s.backends)) {
		byAddress[s.backends[path]] = append(byAddress[s.backends[path]], "`"+path+"`")
	}
	var routers, services strings.Builder
	for n, address := range slices.Sorted(maps.Keys(byAddress)) {
		fmt.Fprintf(&routers, "    app%d: {entryPoints: [https], service: app%[1]d, rule: \"Host(`%s`) && PathPrefix(%s)\"}\n", n, shopDomain, strings.Join(byAddress[address], ","))
		fmt.Fprintf(&services, "    app%d: {loadBalancer: {servers: [{url: \"http://%s\"}]}}\n", n, address)
	}
	fmt.Fprintf(routes, "tls: {certificates: [{certFile: %q, keyFile: %[1]q}]}\nhttp:\n  routers:\n%s  services:\n%s", s.pem, &routers, &services)
	fmt.Fprintf(routes, traefikTCP, s.tcp)
	check(errors.Join(routes.Close(), config.Close()))
	return e.startProxy(ctx, port, s.paths, exec.CommandContext(ctx, program, "--configFile="+config.Name()))
}

// startProxy runs a command that serves HTTPS at the port after this one, and TCP at the next.
func (e *environment) startProxy(ctx context.Context, port int, paths []string, command *exec.Cmd) entryHost {
	d := &daemon{command: command, log: must(os.CreateTemp(e.dir, "log-"))}
	command.Stdout, command.Stderr = d.log, d.log
	check(command.Start())
	e.running = append(e.running, d.stop)
	host := entryHost{d, fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1), fmt.Sprint("127.0.0.1:", port+2), paths}
	check(eventually(ctx, 100*time.Millisecond, "the balancer", func() error {
		if err := errors.Join(host.request(workload{}, never), host.request(workload{overTCP: true}, never)); err != nil {
			return fmt.Errorf("%w; log: %s", err, d.tail())
		}
		return nil
	}))
	return host
}

// measureRouteChanges replaces the domains of apps while other connections are in use. The apps have no instances, so the
// status of a new domain changes from 404 to 503.
func (h entryHost) measureRouteChanges(ctx context.Context, m marathon) report.Measurement {
	defer h.load(pageLoad, 50*time.Millisecond)()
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
