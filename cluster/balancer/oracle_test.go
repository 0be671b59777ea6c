package balancer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of the comparison with HAProxy")
	seeds     = flag.Uint64("seeds", 500, "number of requests in the comparison with HAProxy")
)

// differences lists where the balancer may differ from HAProxy. Each pattern matches a line
// "HTTP/VERSION METHOD STATUS FACT: OURS / HAPROXY'S".
var differences = []struct{ pattern, reason string }{
	{`request header X-(Forwarded-(For|Host|Proto)|Real-Ip): \["(127.0.0.1|(?i:shop).localhost(:8000)?|http)"\] /`, "apps trust these headers, so the balancer sets them"},
	{`request header Forwarded: none /`, "apps trust this header, so the balancer removes it"},
	{`header (X-Hop|Keep-Alive|Proxy-Authorization): none /`, "these headers are for one connection (RFC 9110, 7.6.1 and 11.7.2)"},
	{`header Connection: (none|\["close"\]) /`, "the same; the balancer also closes a connection after a chunked upload, or one that is unfinished"},
	{`request header Te: \["trailers"\] / \["trailers"`, "the same; the balancer sends its own"},
	{`response header Transfer-Encoding: \["chunked"\] / none`, "a response that ends with its connection gets chunks, so the client's connection stays open"},
	{`response header Date: \[.*\] / none`, "a proxy adds a missing date (RFC 9110, 6.6.1)"},
	{`request header Content-Length: (\["0"\] / none|none / \["0"\])`, "an empty body has a length only with POST, PUT and PATCH (RFC 9110, 8.6)"},
	{`response header (Content-Length: \["0"\] / none|Transfer-Encoding: none / \["chunked"\])`, "the balancer sends no chunks for a response that ends at once"},
	{`interim 100: \[\]\[\] /`, "package http can send its own 100 before that of the app; clients accept several (RFC 9110, 15.2)"},
	{` 304 response header Content-(Length|Type): none /`, "package http removes them from a response without content (RFC 9110, 15.4.5)"},
	{`header Cache-Control: \["no-cache"\] / none`, "package http adds it to Pragma: no-cache (RFC 7234, 5.4)"},
	{`^HTTP/2 .* request trailer X-Unannounced: none /`, "the HTTP/2 server of package http keeps only announced trailers"},
}

// The balancer and HAProxy get the same generated requests and responses. The app and the client must receive the same
// from both. To repeat a failure, or to try other requests: go test -run Oracle -seed=N -seeds=COUNT
func TestOracle(t *testing.T) {
	program := haproxytest.Program(t)
	ours, theirs := newScriptedApp(t), newScriptedApp(t)
	ours.proxy, theirs.proxy = serve(t, nil, ours.address).plain, startHAProxy(t, program, theirs.address)
	patterns := make([]*regexp.Regexp, len(differences))
	for n, known := range differences {
		patterns[n] = regexp.MustCompile(known.pattern)
	}
	var uncompared atomic.Uint64
	var all errgroup.Group
	all.SetLimit(16)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		all.Go(func() error {
			s := generate(seed)
			got, want := ours.play(s, time.Minute), theirs.play(s, 5*time.Second) // A damaged response may never end.
			if sent := s.content(); got.content() != sent {
				t.Errorf("seed %d: the client has received %s, but the app has sent %s", seed, got.content(), sent)
			} else if want.content() != sent || want["request target"] == "" {
				// HAProxy 2.6 sometimes ends a response early after an interim one, and hides that one was cut off.
				uncompared.Add(1)
				return nil
			}
			names := maps.Clone(got)
			maps.Copy(names, want)
			for _, name := range slices.Sorted(maps.Keys(names)) {
				line := fmt.Sprintf("HTTP/%s %s %s %s: %.200s / %.200s", s.version, s.method, s.response.head[9:12], name, cmp.Or(got[name], "none"), cmp.Or(want[name], "none"))
				if got[name] != want[name] && !slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(line) }) {
					t.Errorf("seed %d: %s", seed, line)
				}
			}
			return nil
		})
	}
	if all.Wait(); uncompared.Load() > *seeds/10+1 {
		t.Errorf("HAProxy has damaged %d of %d responses, so too few were compared", uncompared.Load(), *seeds)
	}
}

func startHAProxy(t *testing.T, program, backend string) (address string) {
	listener, config := listen(t), filepath.Join(t.TempDir(), "haproxy.cfg")
	// Without the option, HAProxy refuses paths with bytes over 127.
	if err := os.WriteFile(config, []byte(`global
  maxconn 200
listen oracle
  bind fd@3
  mode http
  option accept-invalid-http-request
  timeout connect 1m
  timeout client 1m
  timeout server 1m
  server app `+backend+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	socket := must(listener.File())
	defer socket.Close()
	haproxy := exec.CommandContext(t.Context(), program, "-db", "-f", config)
	haproxy.ExtraFiles, haproxy.Stderr, haproxy.SysProcAttr = []*os.File{socket}, t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := haproxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { haproxy.Wait() })
	return listener.Addr().String()
}

// facts are what the app and the client have received, by name.
type facts map[string]string

func (f facts) addHeader(kind string, header http.Header) {
	for name, values := range header {
		if len(values) > 0 {
			f[kind+" "+name] = fmt.Sprintf("%q", values)
		}
	}
}

// content returns the facts about the body of the response.
func (f facts) content() string {
	return fmt.Sprintf("%q", []string{f["response"], f["response body"], f["response trailer X-Sum"], f["response trailer X-Unannounced"]})
}

// content returns what a client would receive without a proxy.
func (s *script) content() string {
	if s.cut {
		return facts{"response": "incomplete"}.content()
	}
	response := must(http.ReadResponse(bufio.NewReader(strings.NewReader(s.response.head+s.response.body)), &http.Request{Method: s.method}))
	f := facts{"response body": must(digest(response.Body))}
	f.addHeader("response trailer", response.Trailer)
	return f.content()
}

func digest(body io.Reader) (string, error) {
	content, err := io.ReadAll(body)
	return fmt.Sprintf("%d bytes, %.4x", len(content), sha256.Sum256(content)), err
}

// scriptedApp is the app behind a proxy. It finds the script of a request by its seed.
type scriptedApp struct {
	address, proxy string
	received       sync.Map // of chan facts, by seed
}

func newScriptedApp(t *testing.T) *scriptedApp {
	listener := listen(t)
	app := &scriptedApp{address: listener.Addr().String()}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				defer conn.Close()
				for reader := bufio.NewReader(conn); app.respond(conn, reader); {
				}
			}()
		}
	}()
	return app
}

// readHead returns the start of a message, and its header without the changes that package http makes.
func readHead(from *bufio.Reader) (head string, header http.Header) {
	for !strings.HasSuffix(head, "\r\n\r\n") {
		line, err := from.ReadString('\n')
		if head += line; err != nil {
			break
		}
	}
	_, fields, _ := strings.Cut(head, "\n")
	parsed, _ := textproto.NewReader(bufio.NewReader(strings.NewReader(fields))).ReadMIMEHeader()
	return head, http.Header(parsed)
}

// reread returns a reader of a whole message whose head has been read. A body doesn't read beyond its end.
func reread(head string, rest *bufio.Reader) *bufio.Reader {
	return bufio.NewReader(io.MultiReader(strings.NewReader(head), rest))
}

// respond handles one request, and reports whether the connection stays open.
func (a *scriptedApp) respond(conn net.Conn, reader *bufio.Reader) bool {
	head, header := readHead(reader)
	request, err := http.ReadRequest(reread(head, reader))
	if err != nil {
		return false
	}
	seed, _ := strconv.ParseUint(header.Get("X-Seed"), 10, 64)
	s, d := generate(seed), dice{rand.New(rand.NewPCG(seed, 1))}
	if d.transmit(conn, s.interim); s.early {
		d.transmit(conn, s.response.head)
	}
	f := facts{"request method": request.Method, "request target": request.RequestURI}
	if f["request body"], err = digest(request.Body); err != nil {
		f["request error"] = err.Error()
	}
	f.addHeader("request header", header)
	f.addHeader("request trailer", request.Trailer)
	if waiting, first := a.received.LoadAndDelete(seed); first {
		waiting.(chan facts) <- f
	}
	rest := s.response.body
	if s.cut {
		rest = rest[:len(rest)/2]
	}
	if !s.early {
		rest = s.response.head + rest
	}
	d.transmit(conn, rest)
	return !s.cut && request.ProtoAtLeast(1, 1) && !strings.Contains(s.response.head, "Connection: close")
}

// play sends the request of a script through the proxy.
func (a *scriptedApp) play(s *script, timeout time.Duration) facts {
	atApp := make(chan facts, 1)
	a.received.Store(s.seed, atApp)
	conn := must(net.Dial("tcp", a.proxy))
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))
	f, send := facts{}, sendHTTP1
	if s.version == "2" {
		send = sendHTTP2
	}
	response, err := send(conn, s, f)
	if err == nil {
		f["response status"] = strconv.Itoa(response.StatusCode)
		f.addHeader("response header", response.Header)
		f["response body"], err = digest(response.Body)
		f.addHeader("response trailer", response.Trailer)
	}
	if err != nil || response.StatusCode == http.StatusBadGateway { // How much arrives before that depends on timing.
		f = facts{"response": "incomplete"}
	}
	select {
	case received := <-atApp:
		maps.Copy(f, received)
	default:
	}
	return f
}

func (f facts) addInterim(status int, header http.Header) {
	f[fmt.Sprint("interim ", status)] += fmt.Sprintf("%q", header["Link"])
}

func sendHTTP1(conn net.Conn, s *script, f facts) (*http.Response, error) {
	d, continued := dice{rand.New(rand.NewPCG(s.seed, 2))}, make(chan struct{})
	proceed := sync.OnceFunc(func() { close(continued) })
	defer proceed()
	go func() {
		if d.transmit(conn, s.request.head); strings.Contains(s.request.head, "100-continue") && s.request.body != "" {
			<-continued
		}
		d.transmit(conn, s.request.body)
	}()
	for reader := bufio.NewReader(conn); ; proceed() {
		head, header := readHead(reader)
		if strings.HasPrefix(head, "HTTP/1.1 10") {
			f.addInterim(must(strconv.Atoi(head[9:12])), header)
			continue
		}
		response, err := http.ReadResponse(reread(head, reader), &http.Request{Method: s.method})
		if err == nil {
			response.Header = header
		}
		return response, err
	}
}

func sendHTTP2(conn net.Conn, s *script, f facts) (*http.Response, error) {
	source := bufio.NewReader(strings.NewReader(s.request.head + s.request.body))
	head, header := readHead(source)
	r := must(http.ReadRequest(reread(head, source)))
	r.URL.Scheme, r.URL.Host, r.URL.Opaque, r.RequestURI = "http", r.Host, sentPath(r.URL), ""
	for _, name := range []string{"Host", "Connection", "Transfer-Encoding", "Trailer"} {
		header.Del(name)
	}
	r.Header = header
	header["Te"] = slices.Compact(header["Te"]) // HTTP/2 allows only one value.
	transport := &http.Transport{Protocols: &http.Protocols{}, DisableCompression: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	transport.Protocols.SetUnencryptedHTTP2(true)
	*r = *r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
		f.addInterim(status, http.Header(header))
		return nil
	}}))
	return transport.RoundTrip(r)
}
