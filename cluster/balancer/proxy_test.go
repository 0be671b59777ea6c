package balancer

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const shop = "shop.example.com"

// fixture is a server that has started from a copy, without Marathon. Tests with Marathon are in cmd/e2e.
type fixture struct {
	t                    *testing.T
	plain, secure, stats string
	tls                  *tls.Config
	stop                 func()
	server               *Server
}

// serve starts a server for the domain shop, with these instances. change can be nil.
func serve(t *testing.T, change func(*Server), backends ...string) *fixture {
	t.Helper()
	return serveRoutes(t, change, &pb.Route{AppId: "/shop", Domains: []*pb.Domain{
		{Name: shop, Source: pb.Domain_ACME, Backends: backends}, {Name: "new.example.com", Source: pb.Domain_ACME, Backends: backends},
		{Name: "shop.localhost", Backends: backends},
	}})
}

// serveRoutes starts a server that has a certificate for the domain shop.
func serveRoutes(t *testing.T, change func(*Server), routes ...*pb.Route) *fixture {
	t.Helper()
	pem := pebbletest.SelfSigned(t, time.Now().Add(time.Hour), shop)
	saved := &Feed{Dir: t.TempDir()}
	saved.current.Store((&snapshot{}).with(&pb.RoutesFetched{Thumbprint: "print", Routes: routes}))
	saved.certificates.Store(shop, must(parseCertificate(pem)))
	if err := saved.save(map[string]*certificate{}); err != nil {
		t.Fatal(err)
	}
	plain, secure, stats := listen(t), listen(t), listen(t)
	server := &Server{
		Feed:   &Feed{Dir: saved.Dir, Find: func(context.Context) (string, error) { return "", errors.New("no Marathon") }},
		Listen: func() (_, _ *net.TCPListener, _ error) { return plain, secure, nil }, Stats: stats, MaxConnections: 1000,
	}
	if change != nil {
		change(server)
	}
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	started, open := make(chan struct{}), server.Listen
	server.Listen = func() (_, _ *net.TCPListener, _ error) { close(started); return open() }
	running.Go(func() { server.Run(ctx) })
	t.Cleanup(running.Wait)
	<-started // The race detector doesn't see that a response follows the start, because a socket bypasses package syscall.
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: shop}
	f := &fixture{t, plain.Addr().String(), secure.Addr().String(), stats.Addr().String(), config, stop, server}
	f.tls.RootCAs.AppendCertsFromPEM(pem)
	return f
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func listen(t *testing.T) *net.TCPListener {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // Its sockets have no filters; see switchable.
	listener := must(config.Listen(t.Context(), "tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	return listener.(*net.TCPListener)
}

// instance starts a server and returns its address.
func instance(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return server.Listener.Addr().String()
}

// client connects to the proxy for all names, with HTTP/1.1 or HTTP/2.
func (f *fixture) client(version int) *http.Client {
	transport := &http.Transport{TLSClientConfig: f.tls.Clone(), ForceAttemptHTTP2: version == 2, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", map[bool]string{false: f.plain, true: f.secure}[strings.HasSuffix(address, ":443")])
	}}
	f.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// answer returns the status, the location and the body of a response, or the error.
func answer(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return strings.Join(strings.Fields(fmt.Sprint(response.StatusCode, " ", response.Header.Get("Location"), " ", string(body))), " ")
}

func (f *fixture) report() *pb.FetchRoutes {
	report := &pb.FetchRoutes{}
	f.server.proxy.Report(report)
	return report
}

func (f *fixture) wantMetric(line string) {
	f.t.Helper()
	if all := answer(http.Get("http://" + f.stats + "/metrics")); !strings.Contains(all, line) {
		f.t.Errorf("%s is missing in the metrics: %s", line, all)
	}
}

func eachVersion(t *testing.T, test func(t *testing.T, version int)) {
	for version := 1; version <= 2; version++ {
		t.Run(fmt.Sprint("HTTP", version), func(t *testing.T) { t.Parallel(); test(t, version) })
	}
}

func TestRouting(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host, r.RequestURI) }))
	_, port, _ := net.SplitHostPort(f.secure)
	for url, want := range map[string]string{
		"https://shop.example.com/a%2Fb/../c?d;e=%zz":                  "200 shop.example.com/a%2Fb/../c?d;e=%zz",
		"https://SHOP.example.com./":                                   "200 SHOP.example.com./",
		"http://shop.example.com//evil.example/?q":                     "308 https://shop.example.com:" + port + "//evil.example/?q use HTTPS",
		"http://shop.localhost:8000/":                                  "200 shop.localhost:8000/",
		"http://other.example.com/":                                    "404 no app has this domain",
		"http://new.example.com/":                                      "503 this domain has no certificate yet",
		"http://new.example.com/.well-known/acme-challenge/a_B-1":      "200 a_B-1.print",
		"http://new.example.com/.well-known/acme-challenge/a%3Cb%3E":   "503 this domain has no certificate yet",
		"http://other.example.com/.well-known/acme-challenge/a":        "404 no app has this domain",
		"http://shop.localhost/.well-known/acme-challenge/for-the-app": "200 shop.localhost/.well-known/acme-challenge/for-the-app",
	} {
		if got := answer(f.client(2).Get(url)); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
	if conn, err := tls.Dial("tcp", f.secure, &tls.Config{ServerName: "other.example.com", InsecureSkipVerify: true}); err == nil {
		conn.Close()
		t.Error("a name without a certificate got that of another domain")
	}
	f.wantMetric(`troupe_lb_requests_total{app="/shop",code="2xx"} 4`)
	f.wantMetric(`troupe_lb_request_duration_seconds_count{app="/shop"} 4`)
}

func TestForgedHeaders(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("User-Agent")
		r.Header.Del("Accept-Encoding")
		r.Header.Write(w)
	}))
	request := must(http.NewRequest("GET", "https://"+shop, nil))
	for _, name := range []string{"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Forwarded-Port", "X_Forwarded_For", "X-Real-IP", "Forwarded"} {
		request.Header.Set(name, "forged")
	}
	request.Header.Set("Connection", "X-Forwarded-For")
	const want = "200 X-Forwarded-For: 127.0.0.1 X-Forwarded-Host: shop.example.com X-Forwarded-Proto: https X-Real-Ip: 127.0.0.1"
	if got := answer(f.client(1).Do(request)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWebSocket(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
		conn := must(websocket.Accept(w, r, nil))
		defer conn.CloseNow()
		for kind, data, err := conn.Read(t.Context()); err == nil; kind, data, err = conn.Read(t.Context()) {
			conn.Write(t.Context(), kind, append(data, '!'))
		}
	}))
	conn, _, err := websocket.Dial(t.Context(), "wss://"+shop, &websocket.DialOptions{HTTPClient: f.client(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	for _, word := range []string{"one", "two"} {
		conn.Write(t.Context(), websocket.MessageText, []byte(word))
		if _, got, err := conn.Read(t.Context()); string(got) != word+"!" {
			t.Errorf("got %q, %v, want %s!", got, err, word)
		}
	}
}

// The first instance refuses connections. Status codes of gRPC are in trailers.
func TestGRPC(t *testing.T) {
	listener, server, service := listen(t), grpc.NewServer(), health.NewServer()
	healthpb.RegisterHealthServer(server, service)
	go server.Serve(listener)
	defer server.Stop()
	f := serve(t, nil, listener.Addr().String(), closedPort(t))
	conn := must(grpc.NewClient("passthrough:///"+f.secure, grpc.WithTransportCredentials(credentials.NewTLS(f.tls))))
	defer conn.Close()
	client := healthpb.NewHealthClient(conn)
	if _, err := client.Check(t.Context(), &healthpb.HealthCheckRequest{Service: "other"}); status.Code(err) != codes.NotFound {
		t.Errorf("got %v, want NotFound", err)
	}
	if _, err := client.Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
		t.Error(err)
	}
	stream := must(client.Watch(t.Context(), &healthpb.HealthCheckRequest{}))
	for _, want := range []healthpb.HealthCheckResponse_ServingStatus{healthpb.HealthCheckResponse_SERVING, healthpb.HealthCheckResponse_NOT_SERVING} {
		if got, err := stream.Recv(); got.GetStatus() != want {
			t.Fatalf("got %v, %v, want %v", got, err, want)
		}
		service.Shutdown()
	}
	server.Stop()
	if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("after the instance has stopped: got %v, want Unavailable", err)
	}
}

// The client gets the first part before the instance sends the second, whether the length is known or not.
func TestStreamedResponse(t *testing.T) {
	eachVersion(t, func(t *testing.T, version int) {
		received := make(chan struct{})
		f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/known" {
				w.Header().Set("Content-Length", "8")
			}
			fmt.Fprintln(w, "one")
			w.(http.Flusher).Flush()
			<-received
			fmt.Fprintln(w, "two")
		}))
		for _, path := range []string{"/known", "/unknown"} {
			response := must(f.client(version).Get("https://" + shop + path))
			lines := bufio.NewReader(response.Body)
			first, _ := lines.ReadString('\n')
			received <- struct{}{}
			if rest, err := io.ReadAll(lines); first+string(rest) != "one\ntwo\n" || err != nil || response.ProtoMajor != version {
				t.Errorf("%s: got %q, %q, %v by %s", path, first, rest, err, response.Proto)
			}
		}
	})
}

type zeros struct{}

func (zeros) Read(into []byte) (int, error) { return len(into), nil }

// An upload of more than 4 GB passes without being held in memory, after a first instance has refused the connection.
func TestLargeUpload(t *testing.T) {
	hosttest.Long(t)
	var peak atomic.Uint64
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
		var total int64
		for n, buffer := int64(1), make([]byte, 1<<20); n > 0; total += n {
			n, _ = io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.LimitReader(r.Body, 64<<20), buffer)
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			peak.Store(max(peak.Load(), memory.HeapInuse))
		}
		fmt.Fprint(w, total)
	}), closedPort(t))
	for _, upload := range []struct {
		url  string
		size int64
	}{{"http://shop.localhost", 4<<30 + 1}, {"https://" + shop, 128 << 20}} {
		request := must(http.NewRequest("POST", upload.url, io.LimitReader(zeros{}, upload.size)))
		request.ContentLength = upload.size
		if got := answer(f.client(2).Do(request)); got != fmt.Sprint("200 ", upload.size) || peak.Load() > 48<<20 {
			t.Errorf("%s: got %q with a heap of %d MB", upload.url, got, peak.Load()>>20)
		}
	}
}

// closedPort returns an address that refuses connections, and that no other test can get.
func closedPort(t *testing.T) string {
	socket := must(unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0))
	t.Cleanup(func() { unix.Close(socket) })
	if err := unix.Bind(socket, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", must(unix.Getsockname(socket)).(*unix.SockaddrInet4).Port)
}

func echo(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, len(must(io.ReadAll(r.Body)))) }

// A request goes to another instance unless that could repeat its effect.
func TestRetries(t *testing.T) {
	crashing := instance(t, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		panic(http.ErrAbortHandler)
	})
	good, closed := instance(t, echo), closedPort(t)
	for _, c := range []struct {
		method string
		size   int
		first  string
		want   string
	}{
		{"GET", 0, crashing, "200 0"}, {"PUT", 10, crashing, "200 10"}, {"POST", 10, closed, "200 10"}, {"POST", 100_000, closed, "200 100000"},
		{"POST", 10, crashing, "502 the app didn't respond"}, {"POST", 0, crashing, "502 the app didn't respond"},
		{"PUT", 100_000, crashing, "502 the app didn't respond"},
	} {
		for version := 1; version <= 2; version++ {
			f := serve(t, nil, good, c.first) // The first request goes to the second instance.
			request := must(http.NewRequest(c.method, "https://"+shop, strings.NewReader(strings.Repeat("x", c.size))))
			if got := answer(f.client(version).Do(request)); got != c.want {
				t.Errorf("%+v with HTTP/%d: got %q", c, version, got)
			}
			f.wantMetric(map[byte]string{'2': `troupe_lb_retries_total{app="/shop"} 1`, '5': `troupe_lb_errors_total{app="/shop"} 1`}[c.want[0]])
		}
	}
	if got := answer(serve(t, nil).client(2).Get("https://" + shop)); got != "503 the app has no ready instance" {
		t.Errorf("without instances: got %q", got)
	}
}

// switchable is an instance whose host can be switched off: its sockets then drop all packets.
type switchable struct {
	*net.TCPListener
	sockets sync.Map
}

func (s *switchable) Accept() (net.Conn, error) {
	conn, err := s.AcceptTCP()
	if err != nil {
		return nil, err
	}
	s.sockets.Store(must(conn.SyscallConn()), nil)
	return conn, nil
}

func (s *switchable) set(on bool) {
	s.sockets.Store(must(s.SyscallConn()), nil)
	for socket := range s.sockets.Range {
		socket.(interface{ Control(func(uintptr)) error }).Control(func(fd uintptr) {
			if on {
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
			} else {
				unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}})
			}
		})
	}
}

// Requests that are in progress at a lost host, that use an open connection to it, or that connect to it, all succeed
// within five seconds. Later ones don't wait for it, and it gets requests again when it returns.
func TestLostHost(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	host, arrived := &switchable{TCPListener: listen(t)}, make(chan struct{})
	go http.Serve(host, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hangs" {
			host.sockets.Range(func(socket, _ any) bool { // The proxy has then nothing to send again.
				socket.(interface{ Control(func(uintptr)) error }).Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) })
				return true
			})
			close(arrived)
			<-t.Context().Done()
		}
		fmt.Fprint(w, "lost")
	}))
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "other") }), host.Addr().String())
	client := f.client(2)
	var requests sync.WaitGroup
	get := func(path string) {
		if got := answer(client.Get("https://" + shop + path)); got != "200 other" {
			t.Errorf("%s: got %q", path, got)
		}
	}
	requests.Go(func() { get("/hangs") })
	<-arrived
	get("/")
	if got := answer(client.Get("https://" + shop)); got != "200 lost" { // This leaves an idle connection.
		t.Fatalf("got %q", got)
	}
	host.set(false)
	began := time.Now()
	for range 6 {
		requests.Go(func() { get("/") })
	}
	if requests.Wait(); time.Since(began) > 5*time.Second {
		t.Errorf("the requests took %v", time.Since(began))
	}
	began = time.Now()
	for range 4 {
		get("/")
	}
	if time.Since(began) > connectTimeout {
		t.Errorf("later requests took %v", time.Since(began))
	}
	host.set(true)
	hosttest.Eventually(t, "the host gets requests again", func() error {
		if got := answer(client.Get("https://" + shop)); got != "200 lost" {
			return errors.New(got)
		}
		return nil
	})
}

// Requests that can't go to another instance wait while packets are lost. They fail when that lasts, or the instance leaves the routes.
func TestPacketLoss(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	const failed = "502 the app didn't respond"
	for _, c := range []struct {
		name, want string
		loss       time.Duration
	}{{"returns", "200 late", time.Hour}, {"stays silent", failed, 5 * time.Second}, {"is given up", failed, time.Hour}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			host, arrived, finish := &switchable{TCPListener: listen(t)}, make(chan struct{}), make(chan struct{})
			go http.Serve(host, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				arrived <- struct{}{}
				select {
				case <-finish:
					fmt.Fprint(w, "late")
				case <-t.Context().Done():
				}
			}))
			f, results := serve(t, func(s *Server) { s.loss = c.loss }, host.Addr().String()), make(chan string)
			for _, method := range []string{"GET", "POST"} {
				go func() { results <- answer(f.client(1).Do(must(http.NewRequest(method, "https://"+shop, nil)))) }()
				<-arrived
			}
			host.set(false)
			hosttest.Eventually(t, "new requests should avoid the host", func() error {
				if len(f.report().Down) == 0 {
					return errors.New("it isn't down")
				}
				return nil
			})
			switch c.name {
			case "returns":
				close(finish)
				host.set(true)
			case "is given up":
				f.server.proxy.Use(nil, "")
			}
			for range 2 {
				if got := <-results; got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			}
		})
	}
}

// A removed instance gets no new request, and is reported as busy until its last one has ended.
func TestWithdrawal(t *testing.T) {
	arrived, finish := make(chan struct{}), make(chan struct{})
	old := instance(t, func(w http.ResponseWriter, _ *http.Request) { close(arrived); <-finish; fmt.Fprint(w, "old") })
	p := newProxy(zerolog.Nop(), 100, nil)
	use := func(backend string) {
		p.Use(map[string]*pb.Route{"/shop": {Domains: []*pb.Domain{{Name: shop, Backends: []string{backend}}}}}, "")
	}
	get := func() string {
		recorder := httptest.NewRecorder()
		p.ServeHTTP(recorder, httptest.NewRequest("GET", "http://"+shop, nil))
		return answer(recorder.Result(), nil)
	}
	busy := func() []string {
		report := &pb.FetchRoutes{}
		p.Report(report)
		return report.Busy
	}
	use(old)
	first := make(chan string)
	go func() { first <- get() }()
	<-arrived
	use(instance(t, echo))
	if got, busy := get(), busy(); got != "200 0" || !slices.Equal(busy, []string{old}) {
		t.Errorf("got %q, and %v are busy; want only %s", got, busy, old)
	}
	close(finish)
	if got, busy := <-first, busy(); got != "200 old" || busy != nil || len(p.backends) != 1 {
		t.Errorf("got %q, %v are busy, and %d backends remain", got, busy, len(p.backends))
	}
}

func wantClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(30 * time.Second))
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
	conn.Close()
}

func TestSlowClients(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	const stall = time.Second
	ended := make(chan string, 10)
	f := serve(t, func(s *Server) { s.stall = stall }, instance(t, func(w http.ResponseWriter, r *http.Request) {
		switch io.Copy(io.Discard, r.Body); r.URL.Path {
		case "/download":
			io.Copy(w, zeros{})
			ended <- r.URL.Path
		case "/upload":
			ended <- r.URL.Path
		case "/pause":
			w.(http.Flusher).Flush()
			<-time.After(2 * stall)
			fmt.Fprint(w, "late")
		}
	}))
	var all sync.WaitGroup
	for _, begun := range []string{
		"", "GET / HTTP/1.1\r\nHost: shop", "POST / HTTP/1.1\r\nHost: shop.localhost\r\nContent-Length: 10\r\n\r\nx",
		"POST / HTTP/1.1\r\nHost: shop.localhost\r\nContent-Length: 100000\r\n\r\nx", "POST / HTTP/1.1\r\nHost: unknown\r\nContent-Length: 10\r\n\r\nx",
	} {
		for _, address := range []string{f.plain, f.secure} {
			conn := must(net.Dial("tcp", address))
			fmt.Fprint(conn, begun)
			all.Go(func() { wantClosed(t, conn) })
		}
	}
	for version := 1; version <= 2; version++ {
		defer must(f.client(version).Get("https://" + shop + "/download")).Body.Close()
		body, writer := io.Pipe()
		defer writer.Close()
		go writer.Write([]byte("x"))
		go f.client(version).Post("https://"+shop+"/upload", "", body)
		all.Go(func() { // The limits don't apply to the app.
			if got := answer(f.client(version).Post("https://"+shop+"/pause", "", io.LimitReader(zeros{}, 100_000))); got != "200 late" {
				t.Errorf("HTTP/%d: got %q from a slow app", version, got)
			}
		})
	}
	all.Wait()
	for range 4 {
		select {
		case <-ended:
		case <-time.After(30 * time.Second):
			t.Fatal("a stalled request still occupies its instance")
		}
	}
}

func TestLargeHeader(t *testing.T) {
	f := serve(t, nil, instance(t, echo))
	for size, want := range map[int]string{30_000: "200", 40_000: "431"} {
		request := must(http.NewRequest("GET", "https://"+shop, nil))
		request.Header.Set("Cookie", strings.Repeat("x", size))
		if got := answer(f.client(1).Do(request)); !strings.HasPrefix(got, want) {
			t.Errorf("%d bytes: got %q, want %s", size, got, want)
		}
	}
}

// dialFrom connects from the Nth address of the loopback network.
func dialFrom(t *testing.T, n int, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(n))}}).Dial("tcp", address)
	if err == nil {
		t.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

// One client can't occupy the proxy, and connections of many clients that send nothing make room for new ones.
func TestManyConnections(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	f := serve(t, func(s *Server) { s.MaxConnections = 20 }, instance(t, echo))
	works := func() error {
		if got := answer(f.client(1).Get("http://shop.localhost")); got != "200 0" {
			return errors.New(got)
		}
		return nil
	}
	for range 100 {
		dialFrom(t, 1, f.plain)
	}
	if err := works(); err != nil {
		t.Error(err)
	}
	f.wantMetric("troupe_lb_connections 11 ")
	for n := range 100 {
		dialFrom(t, n+2, f.plain)
	}
	hosttest.Eventually(t, "an idle connection makes room", works)
	f.wantMetric("troupe_lb_connections 20 ")
}

// The streams of HTTP/2 count too.
func TestManyRequests(t *testing.T) {
	arrived := make(chan struct{})
	f := serve(t, func(s *Server) { s.MaxConnections = 10 }, instance(t, func(_ http.ResponseWriter, r *http.Request) { arrived <- struct{}{}; <-r.Context().Done() }))
	client := f.client(2)
	for range 5 {
		go client.Do(must(http.NewRequestWithContext(t.Context(), "GET", "https://"+shop, nil)))
		<-arrived
	}
	if got := answer(client.Get("https://" + shop)); got != "503 too many requests in progress" {
		t.Errorf("got %q", got)
	}
}

func TestClientsWithIPv6(t *testing.T) {
	clientOf := func(address string) netip.Addr { return shareOf(parseAddress(address)) }
	if a, b := clientOf("[2001:db8::1]:1"), clientOf("[2001:db8::2]:2"); a != b || clientOf("[::ffff:10.0.0.1]:1") != netip.MustParseAddr("10.0.0.1") {
		t.Errorf("got the clients %v and %v", a, b)
	}
}

// The first format stays readable. A damaged or newer copy is ignored.
func TestCopy(t *testing.T) {
	sample := string(must(os.ReadFile("testdata/routes-1.json")))
	for content, valid := range map[string]bool{sample: true, sample[:100]: false, strings.Replace(sample, `"format":1`, `"format":2`, 1): false} {
		f := &Feed{Dir: t.TempDir()}
		os.WriteFile(filepath.Join(f.Dir, "routes.json"), []byte(content), 0o600)
		loaded := f.load()
		if (loaded != nil) != valid || valid && (loaded.thumbprint == "" || loaded.secured()[shop].GetBackends()[0] != "10.0.0.2:31000") {
			t.Errorf("%s: got %v", content, loaded)
		}
	}
}

// A balancer that stops still answers the request of a connection that it has accepted.
func TestRequestDuringShutdown(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	conn := must(tls.Dial("tcp", f.secure, f.tls))
	defer conn.Close()
	f.stop()
	hosttest.Eventually(t, "the port should be closed", func() error {
		other, err := net.Dial("tcp", f.secure)
		if err != nil {
			return nil
		}
		other.Close()
		return errors.New("it is open")
	})
	fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", shop)
	if got := answer(http.ReadResponse(bufio.NewReader(conn), nil)); got != "200 hello" {
		t.Errorf("got %s", got)
	}
}
