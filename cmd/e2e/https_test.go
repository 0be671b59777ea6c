package e2e

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// With this variable, the test program is a web app that responds with its value. SIGTERM ends it at once.
const asWebApp = "TROUPE_E2E_WEB_APP"

func init() {
	version := os.Getenv(asWebApp)
	if version == "" {
		return
	}
	fmt.Println(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT0"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/socket":
			if conn, err := websocket.Accept(w, r, nil); err == nil {
				kind, data, _ := conn.Read(r.Context())
				conn.Write(r.Context(), kind, append(data, " and back"...))
				conn.Read(r.Context())
			}
		case "/page":
			fmt.Fprint(w, `<!doctype html><body><script>
				const socket = new WebSocket(location.origin.replace('http', 'ws') + '/socket');
				socket.onopen = () => socket.send(performance.getEntriesByType('navigation')[0].nextHopProtocol + ' secure=' + isSecureContext);
				socket.onmessage = ({data}) => document.body.append(data);</script>`)
		case "/slow":
			<-time.After(300 * time.Millisecond)
			fallthrough
		default:
			fmt.Fprint(w, version, " for ", r.Header.Get("X-Forwarded-For"))
		}
	})))
	os.Exit(1)
}

func webApp(t *testing.T, version string) []string {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return []string{"--command=exec " + program, "--env=" + asWebApp + "=" + version, "--cpus=0.1", "--mem=64", "--health=/"}
}

// entrance is a cluster that requires authentication, with an ACME server and the ports of its entry hosts.
type entrance struct {
	t                   *testing.T
	dir                 string
	ca                  *pebbletest.Server
	master              *daemon
	marathons           marathons
	httpPort, httpsPort string
	roots               *x509.CertPool
	// visitor is the environment with which `troupe why` reaches all domains at the first entry host.
	visitor []string
}

// entryHosts are the addresses of balancers.
var entryHosts = []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}

func startEntrance(t *testing.T, agents, instances int) *entrance {
	t.Helper()
	e := &entrance{t: t, dir: processtest.TempDir(t), httpPort: freePort(t), httpsPort: freePort(t)}
	port, _ := strconv.Atoi(e.httpPort)
	e.ca = pebbletest.Start(t, pebbletest.Options{HTTPPort: port})
	e.roots = e.ca.Roots.Clone()
	proxy := httptest.NewServer(http.HandlerFunc(proxyToEntryHost))
	t.Cleanup(proxy.Close)
	write(t, e.path("roots.pem"), string(e.ca.RootPEM))
	e.visitor = []string{"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1", "SSL_CERT_FILE=" + e.path("roots.pem")}
	for _, name := range []string{"troupe", "admin", "dev", "viewer"} {
		write(t, e.path(name), name+" secret-of-"+name)
	}
	write(t, e.path("credentials"), "troupe secret-of-troupe\nadmin secret-of-admin\ndev secret-of-dev\n")
	write(t, e.path("key"), strings.Repeat("0123456789abcdef", 4))
	address := "127.0.0.1:" + freePort(t)
	e.master = asDaemon(t, "master", []string{
		"master", "--masters=" + address, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + address[len("127.0.0.1:"):], "--work_dir=" + e.path("master"),
		"--admins=admin",
		"--allocation_interval=10ms", "--credentials=" + e.path("credentials"), "--readonly_credentials=" + e.path("viewer"), "--service_principals=troupe",
		"--authenticate_frameworks", "--authenticate_http_frameworks", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--secrets_key=" + e.path("key"),
	})
	e.master.address = address
	e.master.restart()
	for i := range agents {
		start(t, "agent", "--master="+address, "--work_dir="+e.path(fmt.Sprint("agent-", i)), ownPorts(t), "--registration_backoff_factor=10ms")
	}
	for range instances { // With a list of masters, they store their state there.
		marathon := start(t, "marathon", append(e.ca.Flags(), "--master="+address+","+address, "--credential="+e.path("troupe"),
			"--http_credentials=troupe:secret-of-troupe", "--http_master_credentials")...)
		marathon.client = &http.Client{Transport: basicAuth{"troupe", "secret-of-troupe"}}
		e.marathons = append(e.marathons, marathon)
	}
	write(t, e.path("lb"), e.must("lb", "credential", "--credential="+e.path("troupe")).stdout)
	eventually(t, "Marathon is a service", func() error { return e.expect("APP", "app", "list") })
	return e
}

// proxyToEntryHost is an HTTP proxy that resolves no names.
func proxyToEntryHost(w http.ResponseWriter, r *http.Request) {
	balancer, err := net.Dial("tcp", net.JoinHostPort(entryHosts[0], r.URL.Port()))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer balancer.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	if r.Method == http.MethodConnect {
		io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	} else {
		r.Write(balancer)
	}
	go io.Copy(client, balancer)
	io.Copy(balancer, client)
}

type basicAuth access.Credential

func (b basicAuth) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth(b.Principal, b.Secret)
	return http.DefaultTransport.RoundTrip(r)
}

func (e *entrance) path(name string) string { return filepath.Join(e.dir, name) }

func (e *entrance) troupe(args ...string) result {
	return troupe(e.t, append([]string{"MESOS_MASTER=" + e.master.address, "MESOS_PRINCIPAL=admin", "MESOS_SECRET=secret-of-admin"}, e.visitor...), args...)
}

func (e *entrance) must(args ...string) result {
	e.t.Helper()
	got := e.troupe(args...)
	if got.status != 0 {
		e.t.Fatalf("%v: %v", args, got)
	}
	return got
}

// expect returns an error unless the output of a command matches.
func (e *entrance) expect(pattern string, args ...string) error {
	if got := e.troupe(args...); !regexp.MustCompile(pattern).MatchString(got.stdout + got.stderr) {
		return fmt.Errorf("%v: got %v\nwant %s", args, got, pattern)
	}
	return nil
}

func (e *entrance) await(pattern string, args ...string) {
	e.t.Helper()
	eventually(e.t, "the command prints the expected text", func() error { return e.expect(pattern, args...) })
}

func (e *entrance) startBalancer(host string, args ...string) *daemon {
	e.t.Helper()
	stats := freePort(e.t)
	d := asDaemon(e.t, "lb", append([]string{
		"lb", "--config=", "--master=" + e.master.address, "--credential=" + e.path("lb"), "--work_dir=" + e.path("lb-"+host),
		"--listener=" + host, "--http_port=" + e.httpPort, "--https_port=" + e.httpsPort, "--stats_port=" + stats,
	}, args...))
	d.address = "127.0.0.1:" + stats
	d.restart()
	return d
}

// client sends all requests to one entry host.
func (e *entrance) client(host string) *http.Client {
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: e.roots}, ForceAttemptHTTP2: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", host+":"+map[bool]string{false: e.httpsPort, true: e.httpPort}[strings.HasSuffix(address, ":80")])
	}}
	e.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: patience}
}

// bodyOrError returns the body of a response with status 200.
func bodyOrError(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// awaitCertificate returns the chain that all these hosts present, when it is another one than before.
func (e *entrance) awaitCertificate(domain string, before []*x509.Certificate, hosts ...string) (chain []*x509.Certificate) {
	e.t.Helper()
	eventually(e.t, "all balancers have the same new certificate", func() error {
		chain = nil
		for _, host := range hosts {
			response, err := e.client(host).Get("https://" + domain)
			if _, err := bodyOrError(response, err); err != nil {
				return err
			}
			got := response.TLS.PeerCertificates
			if before != nil && got[0].Equal(before[0]) || chain != nil && !got[0].Equal(chain[0]) {
				return fmt.Errorf("%s has %v", host, got[0].SerialNumber)
			}
			chain = got
		}
		return nil
	})
	return chain
}

// load sends requests that can't be repeated to each host, on open and on new connections. None may fail until the
// returned function is called.
func (e *entrance) load(domain string, hosts ...string) (stop func()) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	for _, host := range hosts {
		for _, reconnect := range []bool{false, true} {
			client := e.client(host)
			clients.Go(func() {
				for last := false; !last; {
					last = stopped.Load()
					if _, err := bodyOrError(client.Post("https://"+domain+"/slow", "text/plain", strings.NewReader("order"))); err != nil {
						e.t.Errorf("request to %s failed at %s: %v", host, time.Now().Format(time.StampMilli), err)
						return
					}
					if reconnect {
						client.CloseIdleConnections()
					}
				}
			})
		}
	}
	stop = func() { stopped.Store(true); clients.Wait() }
	e.t.Cleanup(stop)
	return stop
}

// Three balancers serve a domain with one certificate. No request fails during an update, a renewal, a failover of
// Marathon in the middle of that renewal, or a drain.
func TestHTTPS(t *testing.T) {
	t.Parallel()
	const shop = "shop.example.com"
	e := startEntrance(t, 2, 2)
	e.ca.Point(shop, entryHosts...)
	e.ca.RenewAfter(20 * time.Second)
	issued, killed := make(chan struct{}), make(chan struct{})
	e.ca.After.Store(new(func(path string) { // The leader doesn't learn that its second certificate has been issued.
		if !strings.HasPrefix(path, pebbletest.FinalizePath) {
			return
		}
		if e.ca.RenewAfter(0); e.ca.Issued() == 2 {
			close(issued)
			<-killed
		}
	}))

	run := append([]string{"app", "run", "/shop/web", "--instances=2", "--domain=" + shop}, webApp(t, "one")...)
	if err := e.expect(`(?s)terms of service.*no load balancer is running.*sudo systemctl enable --now troupe-lb`, run...); err != nil {
		t.Fatal(err)
	}
	e.await("no load balancer is connected", "trouble")
	var balancers []*daemon
	for _, host := range entryHosts {
		balancers = append(balancers, e.startBalancer(host, "--proxy=builtin"))
	}
	first := e.awaitCertificate(shop, nil, entryHosts...)
	stop := e.load(shop, entryHosts...)
	address := "https://" + shop + ":" + e.httpsPort
	e.await("domain: "+address+` \(certificate valid until 2`, "app", "show", "/shop/web")
	e.await("It is served at "+address+` \(status 200 OK from this computer\)`, "why", shop)
	if got := e.must(append([]string{"app", "update", "/shop/web"}, webApp(t, "two")...)...); !strings.HasSuffix(got.stdout, address+"\n") {
		t.Errorf("the update doesn't print the address: %v", got)
	}

	select {
	case <-issued:
	case <-time.After(patience):
		t.Fatal("the certificate isn't renewed")
	}
	former := e.marathons.leader(t)
	former.kill(syscall.SIGKILL)
	close(killed)
	e.await("/shop/web", "app", "list")
	e.must(append([]string{"app", "update", "/shop/web"}, webApp(t, "three")...)...)
	renewed := e.awaitCertificate(shop, first, entryHosts...)
	if e.ca.Orders() != 2 || e.ca.Issued() != 2 {
		t.Errorf("got %d orders and %d certificates, want the first one and one renewal", e.ca.Orders(), e.ca.Issued())
	}
	var app struct {
		App struct{ Tasks []struct{ SlaveID string } }
	}
	if err := e.marathons.leader(t).get("/v2/apps/shop/web", &app); err != nil {
		t.Fatal(err)
	}
	e.must("drain", "--move", app.App.Tasks[0].SlaveID)
	stop()

	t.Run("redirect and forged header", func(t *testing.T) {
		request, _ := http.NewRequest("GET", "http://"+shop+"/basket?x", nil)
		request.Header.Set("X-Forwarded-For", "192.0.2.1")
		response, err := e.client(entryHosts[1]).Do(request)
		if got, err := bodyOrError(response, err); got != "three for 127.0.0.1" || response.Request.URL.String() != address+"/basket?x" {
			t.Errorf("got %q, %v", got, err)
		}
		if metrics, _ := bodyOrError(http.Get("http://" + balancers[1].address + "/metrics")); !strings.Contains(metrics, `troupe_lb_errors_total{app="/shop/web"} 0`) {
			t.Errorf("metrics: %s", metrics)
		}
	})
	t.Run("browser", func(t *testing.T) {
		issuer := sha256.Sum256(renewed[1].RawSubjectPublicKeyInfo)
		b := openBrowser(t, "--host-resolver-rules=MAP "+shop+" "+entryHosts[2]+", MAP * ~NOTFOUND",
			"--ignore-certificate-errors-spki-list="+base64.StdEncoding.EncodeToString(issuer[:]))
		b.must("Page.navigate", map[string]any{"url": "http://" + shop + ":" + e.httpPort + "/page"}, nil)
		b.awaitText("h2 secure=true and back")
	})
	t.Run("permissions", func(t *testing.T) { checkBalancerPermissions(t, e, shop) })
	t.Run("restart without Marathon", func(t *testing.T) {
		e.marathons.leader(t).kill(syscall.SIGKILL)
		balancers[0].kill(syscall.SIGTERM)
		balancers[0].restart()
		if got := e.awaitCertificate(shop, nil, entryHosts[0]); !got[0].Equal(renewed[0]) {
			t.Error("it serves an earlier certificate")
		}
	})
}

// Only a balancer gets keys, and it gets nothing else, at the ports of both the master and Marathon.
func checkBalancerPermissions(t *testing.T, e *entrance, domain string) {
	want := func(status int, who access.Credential, method, url string) string {
		t.Helper()
		request, _ := http.NewRequest(method, "http://"+url, nil)
		response, err := (&http.Client{Transport: basicAuth(who), Timeout: patience}).Do(request)
		body, _ := bodyOrError(response, err)
		if err != nil || response.StatusCode != status {
			t.Errorf("%s %s by %s: got %.200q, %v, want status %d", method, url, who, body, err, status)
		}
		return body
	}
	user := func(name string) access.Credential {
		return access.Credential{Principal: name, Secret: "secret-of-" + name}
	}
	balancer, key := user("troupe").ForBalancer(), "/v2/routes/certificates/"+domain
	e.must("access", "grant", "dev", "deployer", "/shop")
	for _, marathon := range []string{e.master.address + "/services/marathon", e.marathons.leader(t).address} {
		if got := want(http.StatusOK, balancer, "GET", marathon+key); !strings.Contains(got, "PRIVATE KEY") {
			t.Errorf("the balancer got %q", got)
		}
		for _, name := range []string{"viewer", "dev", "admin"} {
			want(http.StatusForbidden, user(name), "GET", marathon+key)
			want(http.StatusForbidden, user(name), "GET", marathon+"//v2//routes?host=mine")
			want(http.StatusUnauthorized, user(name).ForBalancer(), "GET", marathon+key)
		}
		want(http.StatusForbidden, balancer, "GET", marathon+"/v2/apps/v2/routes")
		want(http.StatusForbidden, balancer, "DELETE", marathon+key)
		for _, path := range access.Entrances(access.MarathonEndpoints) {
			if rule, _ := access.Find(access.MarathonEndpoints, path); rule.Realm != access.Open && path != "/v2/routes" {
				want(http.StatusForbidden, balancer, "GET", marathon+path)
				want(http.StatusForbidden, balancer, "POST", marathon+path)
			}
		}
	}
	for _, name := range []string{"viewer", "dev", "admin"} {
		want(http.StatusForbidden, user(name), "GET", e.master.address+"/secrets/.acme/domain/"+domain)
	}
	for _, path := range access.Entrances(access.MasterEndpoints) {
		if rule, _ := access.Find(access.MasterEndpoints, path); rule.Realm != access.Open {
			want(http.StatusForbidden, balancer, "GET", e.master.address+path)
			want(http.StatusForbidden, balancer, "POST", e.master.address+path)
		}
	}
}

// Domains that point elsewhere or are taken, a team's own certificate, and HAProxy.
func TestCertificates(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	e := startEntrance(t, 1, 1)
	builtin, haproxy := entryHosts[0], entryHosts[1]
	e.startBalancer(builtin, "--proxy=builtin")

	const moved, own = "moved.example.com", "own.example.com"
	elsewhere := httptest.NewUnstartedServer(http.NotFoundHandler())
	listener, err := net.Listen("tcp", "127.0.0.9:"+e.httpPort)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere.Listener.Close()
	elsewhere.Listener = listener
	elsewhere.Start()
	defer elsewhere.Close()
	e.ca.Point(moved, "127.0.0.9")
	write(t, e.path("moved.json"), `{"labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "`+moved+`"}}`)
	e.must(append([]string{"app", "run", "/moved", "--file=" + e.path("moved.json"), "--domain=" + moved}, webApp(t, "moved")...)...)
	e.await(moved+" points to 127.0.0.9, whose port "+e.httpPort+" responds with status 404", "why", moved)
	e.await("domain "+moved+": it has no certificate", "trouble")
	t.Run("the list of apps shows the problem", func(t *testing.T) {
		b := openBrowser(t)
		b.must("Page.navigate", map[string]any{"url": "http://" + e.master.address + "/#/apps"}, nil)
		b.logIn("admin", "secret-of-admin")
		b.awaitText("All apps 1", "domain "+moved+": it has no certificate")
		b.fits("apps-certificate", os.Getenv("PICTURES"))
	})
	if e.ca.Orders() > 0 {
		t.Errorf("got %d orders", e.ca.Orders())
	}
	if err := e.expect(moved+" already belongs to the app /moved", "app", "run", "/second", "--command=true", "--domain=MOVED.example.com"); err != nil {
		t.Error(err)
	}

	t.Run("HAProxy answers the challenge and gets the certificate", func(t *testing.T) {
		d := e.startBalancer(haproxy, "--domain_certificates", "--group=external", "--haproxy="+haproxytest.Program(t), "--haproxy_config="+e.path("haproxy.cfg"),
			"--app_id_port=0", "--marathon="+e.marathons[0].address, "--auth_credentials=troupe:secret-of-troupe")
		defer d.kill(syscall.SIGTERM)
		e.ca.Point(moved, haproxy)
		if e.awaitCertificate(moved, nil, builtin, haproxy); e.ca.Orders() != 1 {
			t.Errorf("got %d orders", e.ca.Orders())
		}
		for _, host := range []string{builtin, haproxy} { // A CDN redirects challenges to HTTPS.
			plain, _ := bodyOrError(e.client(host).Get("http://" + moved + "/.well-known/acme-challenge/token"))
			secure, err := bodyOrError(e.client(host).Get("https://" + moved + "/.well-known/acme-challenge/token"))
			if !strings.HasPrefix(plain, "token.") || secure != plain {
				t.Errorf("%s answers %q by HTTP, and %q, %v by HTTPS", host, plain, secure, err)
			}
		}
	})
	t.Run("renewal on request", func(t *testing.T) {
		e.ca.Point(moved, builtin)
		first := e.awaitCertificate(moved, nil, builtin)
		if got := e.must("app", "renew", moved); !strings.Contains(got.stdout, "certificate valid until") {
			t.Error(got)
		}
		if renewed := e.awaitCertificate(moved, nil, builtin); renewed[0].Equal(first[0]) {
			t.Error("the command has ended before the balancer used the new certificate")
		}
		e.ca.Point(moved, "127.0.0.9")
		if got := e.troupe("app", "renew", "/moved"); got.status != 1 || !strings.Contains(got.stderr, "not renewed") || !strings.Contains(got.stderr, "404") {
			t.Error(got)
		}
	})

	certificate := func(days int, name string) string {
		pem, file := pebbletest.SelfSigned(t, time.Now().AddDate(0, 0, days), name), e.path(fmt.Sprint(name, days))
		e.roots.AppendCertsFromPEM(pem)
		write(t, file, string(pem))
		return "--file=" + file
	}
	expiring, lasting, wrong, orders := certificate(13, own), certificate(15, own), certificate(90, "other.example.com"), e.ca.Orders()
	e.must("secret", "set", "shop/tls", expiring)
	if err := e.expect("shop/tls is only for apps and jobs in /shop", "app", "run", "/blog/web", "--command=true", "--domain="+own, "--certificate=shop/tls"); err != nil {
		t.Error(err)
	}
	e.must(append([]string{"app", "run", "/shop/web", "--domain=" + own, "--certificate=shop/tls"}, webApp(t, "own")...)...)
	stop := e.load(own, builtin) // The command has waited until the domain works.
	first := e.awaitCertificate(own, nil, builtin)
	e.await("certificate of "+own+" expires at", "trouble")
	if got := e.troupe("app", "renew", own); got.status != 5 || !strings.Contains(got.stderr, "set its secret again") {
		t.Error(got)
	}
	e.must("secret", "set", "shop/tls", lasting)
	e.awaitCertificate(own, first, builtin)
	eventually(t, "the trouble ends", func() error {
		if got := e.troupe("trouble"); strings.Contains(got.stdout, own) {
			return errors.New(got.stdout)
		}
		return nil
	})
	e.must("secret", "set", "shop/tls", wrong)
	e.await("valid for other.example.com, not "+own, "why", "/shop/web")
	foreign, _, _ := strings.Cut(string(pebbletest.SelfSigned(t, time.Now().Add(time.Hour), own)), "-----BEGIN PRIVATE KEY")
	write(t, e.path("mismatch"), foreign+string(pebbletest.SelfSigned(t, time.Now().Add(time.Hour), own)))
	e.must("secret", "set", "shop/tls", "--file="+e.path("mismatch"))
	e.await("doesn't belong to its first certificate", "why", "/shop/web")
	write(t, e.path("password"), "hunter2")
	e.must("secret", "set", "shop/tls", "--file="+e.path("password"))
	e.await(`read the secret shop/tls.*\n.*Store a certificate chain`, "why", "/shop/web")
	e.must("app", "update", "/shop/web", "--certificate=shop/missing") // As after a restart, Marathon knows no certificate.
	e.await(`(?i)warning.*the load balancers use its former certificate`, "trouble")
	if stop(); e.ca.Orders() != orders {
		t.Errorf("got %d orders for an own certificate", e.ca.Orders()-orders)
	}
}

// A missing secret denies access and is reported. A balancer gets no other secret than the one that an app names. A
// waiting canary is shown with the requests of both versions.
func TestPasswordsAndCanaryTraffic(t *testing.T) {
	t.Parallel()
	e := startEntrance(t, 1, 1)
	lb := e.startBalancer(entryHosts[0], "--proxy=builtin")
	const missing = "the secret shop/users is missing"
	write(t, e.path("app.json"), `{"upgradeStrategy": {"canary": {}}}`)
	run := []string{"app", "run", "/shop/admin", "--file=" + e.path("app.json"), "--domain=shop.localhost/admin", "--password=shop/users"}
	if err := e.expect(missing, append(run, webApp(t, "one")...)...); err != nil {
		t.Error(err)
	}
	e.await(missing+`.*\n.*htpasswd -nB USER \| troupe secret set shop/users`, "why", "http://shop.localhost/admin/users")
	e.await("app /shop/admin: all requests are denied: "+missing, "trouble")
	client := e.client(entryHosts[0])
	visit := func() error {
		_, err := bodyOrError(client.Get("http://ann:secret@shop.localhost/admin"))
		return err
	}
	if err := visit(); !strings.HasPrefix(fmt.Sprint(err), "403") {
		t.Errorf("got %v, want status 403", err)
	}
	write(t, e.path("users"), "ann:$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0")
	e.must("secret", "set", "shop/users", "--file="+e.path("users"))
	e.must("secret", "set", "blog/users", "--file="+e.path("users"))
	eventually(t, "the password is accepted", visit)
	if got := e.troupe("secret", "delete", "shop/users"); got.status == 0 || !strings.Contains(got.stderr, "is used by /shop/admin") {
		t.Fatalf("the secret with the passwords isn't protected: %v", got)
	}
	e.await(`shop/users .* /shop/admin\n`, "secret", "list")
	e.await("It is served at .* takes the route shop.localhost/admin, and the app receives the path /admin/users. It requires a password", "why", "shop.localhost/admin/users")

	if got := e.troupe("why", "http://shop.localhost/"); !strings.HasSuffix(got.stderr, ": the URL gets status 404, because the domain has only the routes shop.localhost/admin\n") {
		t.Error(got)
	}

	service := access.Credential{Principal: "troupe", Secret: "secret-of-troupe"}
	for _, c := range []struct {
		who        access.Credential
		path, want string
	}{
		{service.ForBalancer(), "/services/marathon/v2/routes/passwords?secret=blog/users", "404"},
		{service.ForBalancer(), "/secrets/shop/users?passwords_of=/shop", "403"},
		{access.Credential{Principal: "admin", Secret: "secret-of-admin"}, "/secrets/shop/users?passwords_of=/shop", "403"},
		{service, "/secrets/blog/users?passwords_of=/shop", "403"},
		{service, "/secrets/shop/users", "403"},
	} {
		_, err := bodyOrError((&http.Client{Transport: basicAuth(c.who), Timeout: patience}).Get("http://" + e.master.address + c.path))
		if !strings.HasPrefix(fmt.Sprint(err), c.want) {
			t.Errorf("%s by %s: got %v, want status %s", c.path, c.who.Principal, err, c.want)
		}
	}

	// HAProxy's balancer starts when it gets the header of the event stream, so the master must not wait for an event.
	events, _ := http.NewRequest("GET", "http://"+e.master.address+"/services/marathon/v2/routes/events?event_type=api_post_event", nil)
	events.Header.Set("Accept", "text/event-stream")
	stream, err := (&http.Client{Transport: basicAuth(service.ForBalancer()), Timeout: 8 * time.Second}).Do(events) // before the first heartbeat
	if err != nil || stream.StatusCode != http.StatusOK {
		t.Fatalf("got %v, %v", stream, err)
	}
	stream.Body.Close()

	e.must("app", "update", "/shop/admin", "--env="+asWebApp+"=two")
	e.await("traffic of version .*: no requests\ntraffic of the canary: no requests", "app", "show", "/shop/admin")
	for range 10 {
		if err := visit(); err != nil {
			t.Fatal(err)
		}
	}
	e.await(`traffic of version .*: 5 requests, 0 errors.*\n- traffic of the canary: 5 requests, 0 errors \(0.0%\), median [1-9]`, "why", "/shop/admin")
	if metrics, _ := bodyOrError(http.Get("http://" + lb.address + "/metrics")); strings.Count(metrics, `troupe_lb_version_requests_total{app="/shop/admin"`) != 2 {
		t.Errorf("metrics: %s", metrics)
	}
	t.Run("browser", func(t *testing.T) {
		b := openBrowser(t)
		b.must("Page.navigate", map[string]any{"url": "http://" + e.master.address + "/#/apps/shop/admin"}, nil)
		b.logIn("admin", "secret-of-admin")
		b.awaitText("Traffic of the canary: 5 requests, 0 errors (0.0%)")
	})

	// An update that never starts doesn't open the running instances.
	if err := e.expect("serves shop.localhost/admin without a password", "app", "update", "/shop/admin", "--password=", "--cpus=1000", "--force", "--detach"); err != nil {
		t.Error(err)
	}
	e.await("It is served at .* It requires a password", "why", "shop.localhost/admin")
	if _, err := bodyOrError(client.Get("http://shop.localhost/admin")); !strings.HasPrefix(fmt.Sprint(err), "401") || visit() != nil {
		t.Errorf("got %v without the password, and %v with it", err, visit())
	}
	e.must("app", "update", "/shop/admin", "--allow=10.0.0.1", "--force", "--detach")
	write(t, e.path("open.json"), `{"id": "/shop/admin", "cmd": "true", "cpus": 1000, "labels": {"TROUPE_DOMAIN": "shop.localhost/admin"}}`)
	if err := e.expect("serves shop.localhost/admin to all addresses", "apply", e.path("open.json"), "--force", "--detach"); err != nil {
		t.Error(err)
	}
	if err := e.expect("the former instances serve http://shop.localhost.*/admin until", "app", "update", "/shop/admin", "--domain=", "--force", "--detach"); err != nil {
		t.Error(err)
	}
}

// Commands that change an app say why its domain doesn't work, before any client has sent a request.
func TestChangesReportDomains(t *testing.T) {
	t.Parallel()
	e := startEntrance(t, 1, 1)
	e.startBalancer(entryHosts[0], "--proxy=builtin")
	e.must(append([]string{"app", "run", "/shop/web", "--domain=shop.localhost"}, webApp(t, "one")...)...)
	e.await("It is served at", "why", "shop.localhost")
	const deaf = `{"id": "/shop/deaf", "cmd": %q, "cpus": 0.1, "mem": 64, "env": {"` + asWebApp + `": "one"},
		"labels": {"TROUPE_DOMAIN": "deaf.localhost", "TROUPE_PASSWORD": "shop/users"}}`
	write(t, e.path("deaf.json"), fmt.Sprintf(deaf, "exec sleep 1000"))
	if got := e.troupe("apply", "--timeout=2s", e.path("deaf.json")); got.status == 0 {
		t.Errorf("an app that doesn't listen was deployed: %v", got)
	}
	e.await("its port for the load balancer refuses connections at .*\n.*`expose`", "why", "/shop/deaf")
	write(t, e.path("deaf.json"), fmt.Sprintf(deaf, strings.TrimPrefix(webApp(t, "one")[0], "--command=")))
	got := e.troupe("apply", "--force", e.path("deaf.json"))
	for _, want := range []string{"app /shop/deaf: http://deaf.localhost", "the secret shop/users is missing"} {
		if got.status != 0 || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
	e.await("It requires a password from the secret shop/users", "app", "show", "/shop/deaf")

	e.must("app", "run", "/shop/wiki", "--command=true", "--instances=0", "--domain=shop.localhost/wiki", "--certificate=shop/tls", "--detach")
	e.await(`the secret shop/tls.*\n +hits: app /shop/wiki`, "trouble")

	for _, name := range []string{"former", "renamed"} {
		write(t, e.path("blog.json"), `{"id": "/blog", "apps": [{"id": "`+name+`", "cmd": "true", "instances": 0, "labels": {"TROUPE_DOMAIN": "blog.localhost"}}]}`)
		e.must("apply", "--prune", e.path("blog.json"))
		e.await("/blog/"+name, "why", "blog.localhost")
	}
}

// A local cluster serves names below .localhost without certificates. The command prints the address, and the app's page
// links to it.
func TestLocalDomain(t *testing.T) {
	t.Parallel()
	master, marathon := freePorts(t, 2), freePort(t)
	d := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), "--port=" + master, "--marathon", "--marathon_port=" + marathon,
		"--stop_tasks", "--domain_port=" + freePort(t), "--domain_https_port=" + freePort(t), ownPorts(t)})
	d.address = "127.0.0.1:" + marathon
	d.restart()
	defer d.kill(syscall.SIGTERM)
	got := troupe(t, nil, append([]string{"app", "run", "shop", "--domain=shop.localhost", "--marathon=" + d.address}, webApp(t, "local")...)...)
	address := regexp.MustCompile(`(?m)^http://shop\.localhost:\d+$`).FindString(got.stdout)
	if got.status != 0 || strings.Contains(got.stderr, "warning") || address == "" {
		t.Fatal(got)
	}
	b := openBrowser(t, "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1 , EXCLUDE shop.localhost")
	b.must("Page.navigate", map[string]any{"url": address + "/page"}, nil)
	b.awaitText("http/1.1 secure=true and back")
	b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/ui/#/apps/shop"}, nil)
	b.awaitText("Domains", address)
	if link := b.eval(`document.querySelector('main a[target=_blank][href*="localhost"]').href`); link != address+"/" {
		t.Errorf("the page links to %s, want %s", link, address)
	}
	b.await("the page begins with the state and the address", fmt.Sprintf(`/1 of 1 running.*Address%s/s.test(document.querySelector('.title + .lead').textContent)`, strings.ReplaceAll(address, "/", `\/`)))
	b.click("View the history")
	b.awaitText("Requests per second", "in all, 0 errors", "95% of requests")
	b.await("the charts are drawn", chartsAreDrawn)
}

// The proxy reaches instances on the network troupe at a port that the host doesn't publish.
func TestDomainOnNetwork(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("web", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", "trap exit TERM; busybox httpd -p 80 -h /www; sleep 1000 & wait"},
	}, imagetest.Busybox(t), imagetest.Layer(t, imagetest.Folder("www"), imagetest.File("www/index.html", "hello"))))
	d := startLocal(t, "--marathon", "--work_dir="+processtest.TempDir(t)) // The default ports are free in this network.
	defer d.kill(syscall.SIGINT)
	d.awaitAgents(1)
	c := networkCommands{t, d.address}
	c.await("APP", "app list")
	c.expect(0, "http://shop.localhost:8000", "app run shop --network=troupe --domain=shop.localhost:80 --cpus=0.1 --mem=32 --image="+image)
	eventually(t, "the page is served", func() error {
		request, _ := http.NewRequest("GET", "http://127.0.0.1:8000", nil)
		request.Host = "shop.localhost:8000"
		if got, err := bodyOrError(http.DefaultClient.Do(request)); got != "hello" {
			return fmt.Errorf("got %q, %w", got, err)
		}
		return nil
	})
}
