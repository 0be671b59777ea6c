package balancer

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// A connection to an instance is used again, unless it has sent more than its response or is closed. If it closes
// during the next request, only a repeatable one is sent again.
func TestReuseOfConnections(t *testing.T) {
	listener := listen(t)
	listener.SetDeadline(time.Now().Add(time.Minute))
	client := serve(t, nil, listener.Addr().String()).client(1)
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	var conn net.Conn
	accept := func() {
		conn = must(listener.Accept())
		conn.SetDeadline(time.Now().Add(time.Minute))
	}
	receive := func() { io.Copy(io.Discard, must(http.ReadRequest(bufio.NewReader(conn))).Body) }
	respond := func() { receive(); fmt.Fprint(conn, ok) }
	for _, step := range []struct {
		name, method  string
		before, serve func()
		want          string
	}{
		{"first", "POST", nil, func() { accept(); respond() }, "200 ok"},
		{"reused", "POST", nil, respond, "200 ok"},
		{"closed while idle", "POST", func() { conn.Close() }, func() { accept(); respond() }, "200 ok"},
		{"late data", "GET", func() { fmt.Fprint(conn, strings.ReplaceAll(ok, "ok", "no")) }, func() { accept(); receive(); fmt.Fprint(conn, ok+ok) }, "200 ok"},
		{"excess data", "GET", nil, func() { accept(); respond() }, "200 ok"},
		{"closed during GET", "GET", nil, func() { receive(); conn.Close(); accept(); respond() }, "200 ok"},
		{"closed during POST", "POST", nil, func() { receive(); conn.Close() }, "502 the app didn't respond"},
		{"unrequested upgrade", "POST", nil, func() { accept(); receive(); fmt.Fprint(conn, "HTTP/1.1 101 X\r\n\r\n") }, "502 the app didn't respond"},
	} {
		if step.before != nil {
			step.before()
		}
		result := make(chan string, 1)
		go func() {
			result <- answer(client.Do(must(http.NewRequest(step.method, "http://shop.localhost", strings.NewReader("a")))))
		}()
		if step.serve(); <-result != step.want {
			t.Fatalf("%s: the response isn't %q", step.name, step.want)
		}
	}
	conn.Close()
}

// The instance refuses an upload without reading it, which resets the connection.
func TestEarlyRefusal(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(conn, "HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno")
		conn.Close()
	}))
	for range 20 {
		conn, reader := f.send("POST /", "Content-Length: 60000000\r\n\r\n")
		go io.Copy(conn, zeros{})
		if got := answer(http.ReadResponse(reader, nil)); got != "413 no" {
			t.Fatalf("got %q", got)
		}
		conn.Close()
	}
}

func TestDataWithAnUpgrade(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, from, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nfirst ")
		io.Copy(conn, from)
	}))
	conn, reader := f.send("GET /", "Connection: Upgrade\r\nUpgrade: tcp\r\n\r\nearly ")
	must(http.ReadResponse(reader, nil))
	fmt.Fprint(conn, "late")
	conn.(*net.TCPConn).CloseWrite()
	if got, err := io.ReadAll(reader); string(got) != "first early late" {
		t.Errorf("got %q, %v", got, err)
	}
}

// Requests in a tunnel with HTTP/2 would bypass the routes and their passwords.
func TestNoUpgradeToHTTP2(t *testing.T) {
	f := serve(t, nil, instance(t, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Got", r.Header.Get("Upgrade")) }))
	_, reader := f.send("GET /", "Connection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
	if response := must(http.ReadResponse(reader, nil)); response.StatusCode != http.StatusOK || response.Header.Get("Got") != "" {
		t.Errorf("got %s and %v", response.Status, response.Header)
	}
}
