package balancer

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// send begins a request on a new connection. rest follows the header Host.
func (f *fixture) send(line, rest string) (net.Conn, *bufio.Reader) {
	conn := must(net.Dial("tcp", f.plain))
	f.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(30 * time.Second))
	fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: shop.localhost\r\n%s", line, rest)
	return conn, bufio.NewReader(conn)
}

func TestPathsKeepTheirSpelling(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RequestURI) }))
	for _, sent := range []string{"/x|/%2e%2e%2fadmin?a=|", "/{a}^/%3B", "/é%2F", "//a/%2F", "//x|/%2e%2f@", "/@", "///{?@"} {
		_, reader := f.send("GET "+sent, "\r\n")
		if got := answer(http.ReadResponse(reader, nil)); got != "200 "+sent {
			t.Errorf("%s: got %q", sent, got)
		}
	}
}

// The header arrives although its body waits for the upload, and the upload continues after it.
func TestUploadAfterEarlyHeader(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).EnableFullDuplex()
		w.Header().Set("Content-Length", "6")
		w.(http.Flusher).Flush()
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprintf(w, "%6d", n)
	}))
	half := strings.Repeat("x", 50_000)
	conn, reader := f.send("POST /", "Content-Length: 100000\r\n\r\n"+half)
	response, err := http.ReadResponse(reader, nil)
	fmt.Fprint(conn, half)
	if got := answer(response, err); got != "200 100000" {
		t.Errorf("got %q", got)
	}
}

// In HTTP/1.0, only a reset or an error of TLS distinguishes an incomplete response without a length from a complete one.
func TestIncompleteResponseResetsHTTP10(t *testing.T) {
	const size = 1 << 20
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
		if w.Write(make([]byte, size)); r.URL.Path == "/cut" {
			panic(http.ErrAbortHandler)
		}
	}))
	failures := map[string]string{"shop.localhost/cut": "connection reset", shop + "/cut": "tls: "}
	for _, path := range []string{"/whole", "/cut"} {
		for host, conn := range map[string]net.Conn{"shop.localhost": must(net.Dial("tcp", f.plain)), shop: must(tls.Dial("tcp", f.secure, f.tls))} {
			fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\n\r\n", path, host)
			n, err := io.Copy(io.Discard, conn)
			want := cmp.Or(failures[host+path], "<nil>")
			if conn.Close(); !strings.Contains(fmt.Sprint(err), want) || err == nil && n < size {
				t.Errorf("%s%s: got %d bytes and %v, want %v", host, path, n, err, want)
			}
		}
	}
}

// After an early response of the app or of the balancer, the stream stays open for the rest of the upload, but not forever.
func TestEarlyResponseInHTTP2(t *testing.T) {
	hosttest.Long(t)
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusRequestEntityTooLarge) }))
	for host, want := range map[string]string{"shop.localhost": "413", "other.localhost": "404"} {
		conn, began := must(net.Dial("tcp", f.plain)), time.Now()
		defer conn.Close()
		conn.SetDeadline(began.Add(30 * time.Second))
		var header bytes.Buffer
		encoder, framer := hpack.NewEncoder(&header), http2.NewFramer(conn, conn)
		for _, field := range [][2]string{{":method", "PUT"}, {":scheme", "http"}, {":authority", host}, {":path", "/"}, {"content-length", "8000000"}} {
			encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		io.WriteString(conn, http2.ClientPreface)
		framer.WriteSettings()
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: header.Bytes(), EndHeaders: true})
		status := ""
		for reset := false; !reset; {
			switch frame := must(framer.ReadFrame()).(type) {
			case *http2.MetaHeadersFrame:
				status = frame.PseudoValue("status")
			case *http2.RSTStreamFrame:
				reset = true
			}
		}
		if waited := time.Since(began); status != want || waited < discardTimeout {
			t.Errorf("%s: got the status %q, and a reset after %v", host, status, waited)
		}
	}
}

func TestNoGuessedType(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.Header()["Content-Type"] = nil
		fmt.Fprint(w, "<html>")
	}))
	response := must(f.client(1).Get("https://" + shop))
	if response.Body.Close(); response.Header["Content-Type"] != nil {
		t.Errorf("got the header %v", response.Header)
	}
}

// The request also has two lengths, so its connection must end.
func TestRequestTrailer(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		fmt.Fprint(w, string(body), r.Trailer)
	}))
	_, reader := f.send("POST /", "Content-Length: 3\r\nTransfer-Encoding: chunked\r\nTrailer: Sum\r\n\r\n1\r\na\r\n0\r\nSum: 1\r\nOther: 2\r\nX-Real-Ip: forged\r\n\r\n")
	if got := answer(http.ReadResponse(reader, nil)); got != "200 amap[Other:[2] Sum:[1]]" {
		t.Errorf("got %q", got)
	}
	if _, err := reader.ReadByte(); err != io.EOF {
		t.Errorf("got %v, want the end of the connection", err)
	}
}

func TestGRPCWithoutTLS(t *testing.T) {
	listener, server := listen(t), grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go server.Serve(listener)
	defer server.Stop()
	f := serve(t, nil, listener.Addr().String())
	conn := must(grpc.NewClient("passthrough:///"+f.plain, grpc.WithAuthority("shop.localhost"), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
		t.Error(err)
	}
}

func TestTrustedProxies(t *testing.T) {
	trust := func(s *Server) {
		s.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32"), netip.MustParsePrefix("10.0.0.0/8")}
	}
	f := serve(t, trust, instance(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header["X-Forwarded-For"], r.Header["X-Forwarded-Proto"])
	}))
	for header, want := range map[[2]string]string{
		{"192.0.2.9, 192.0.2.1:80, 10.0.0.1", "https"}: "200 [192.0.2.1] [https]",
		{"192.0.2.9, unknown", "https"}:                "200 [127.0.0.1] [https]",
		{"192.0.2.1", "http"}:                          "308 https://shop.example.com/ use HTTPS",
		{"192.0.2.1", "wss"}:                           "200 [192.0.2.1] [https]",
	} {
		request := must(http.NewRequest("GET", "http://"+shop, nil))
		request.Header = http.Header{"X-Forwarded-For": {header[0]}, "X-Forwarded-Proto": {header[1]}}
		if got := answer(f.client(1).Do(request)); got != want {
			t.Errorf("%v: got %q, want %q", header, got, want)
		}
	}
}

func TestPageForBrowsers(t *testing.T) {
	_, reader := serve(t, nil).send("GET /", "Accept: text/html,*/*\r\n\r\n")
	if got := answer(http.ReadResponse(reader, nil)); !strings.HasPrefix(got, "503 <!doctype html>") {
		t.Errorf("got %q", got)
	}
}

type busyConsumer struct{ Consumer }

func (busyConsumer) Report(to *pb.FetchRoutes) { to.Busy = make([]string, maxReported+1) }

func TestManyBusyAddresses(t *testing.T) {
	f := &Feed{}
	f.current.Store(&snapshot{})
	if got := f.query(busyConsumer{}, &pb.RoutesFetched{})["busy"]; len(got) != 1 || got[0] != "*" {
		t.Errorf("got %q", got)
	}
}

// While a stream delays the end of a balancer, it serves new connections, and closes them after a response.
func TestStreamDuringShutdown(t *testing.T) {
	f := serve(t, func(s *Server) { s.HandOver = func() bool { return true } }, instance(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	}))
	stream, reader := f.send("GET /stream", "\r\n")
	defer stream.Close()
	must(http.ReadResponse(reader, nil))
	f.stop()
	for closed := 0; closed < 3; {
		conn, reader := f.send("GET /", "\r\n")
		response, err := http.ReadResponse(reader, nil)
		if conn.Close(); err != nil {
			t.Fatal(err)
		}
		if response.Close {
			closed++
		}
	}
}
