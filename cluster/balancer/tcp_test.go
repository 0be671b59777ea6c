package balancer

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pires/go-proxyproto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// echoInstance returns everything that it receives, and then a farewell.
func echoInstance(t *testing.T) string {
	listener := listen(t)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				defer conn.Close()
				io.Copy(conn, conn)
				fmt.Fprint(conn, "bye")
			}()
		}
	}()
	return listener.Addr().String()
}

// brokerRoute has the TCP port 8883, and the domain shop for its certificate.
func brokerRoute(entry *pb.Domain) *pb.Route {
	entry.Name, entry.Tcp.Port = "port 8883", 8883
	return &pb.Route{AppId: "/broker", TcpDomains: []*pb.Domain{{Name: shop, Source: pb.Domain_ACME}, entry}}
}

// serveTCPPort returns the address that stands for the port of brokerRoute.
func serveTCPPort(t *testing.T, entry *pb.Domain) (*fixture, string) {
	listener := listen(t)
	f := serveRoutes(t, func(s *Server) {
		s.ListenTCP = func(uint16) (*net.TCPListener, error) { return listener, nil }
	}, brokerRoute(entry))
	return f, listener.Addr().String()
}

// ping returns after the instance has answered.
func ping(t *testing.T, address string) net.Conn {
	conn := must(dialFrom(t, 1, address))
	fmt.Fprint(conn, "?")
	must(conn.Read(make([]byte, 1)))
	return conn
}

// Data and its end pass in both directions, after an instance has refused the connection.
func TestTCPPort(t *testing.T) {
	sent := make([]byte, 3<<20)
	rand.Read(sent)
	for name, serverName := range map[string]string{"plain": "-", "TLS": shop, "TLS without a name": ""} {
		entry := &pb.Domain{Backends: []string{echoInstance(t), closedPort(t)}, Tcp: &pb.TcpListener{Tls: serverName != "-"}}
		f, address := serveTCPPort(t, entry)
		conn := must(dialFrom(t, 1, address))
		if entry.Tcp.Tls {
			f.tls.ServerName, f.tls.InsecureSkipVerify = serverName, serverName == ""
			conn = tls.Client(conn, f.tls)
		}
		go func() {
			conn.Write(sent)
			conn.(interface{ CloseWrite() error }).CloseWrite()
		}()
		if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, slices.Concat(sent, []byte("bye"))) {
			t.Errorf("%s: got %d bytes, %v", name, len(got), err)
		}
		f.wantMetric(`troupe_lb_requests_total{app="/broker",code="2xx"} 1`)
		f.wantMetric(`troupe_lb_retries_total{app="/broker"} 1`)
	}
}

// Such a domain answers challenges, and passes no request to the port of another protocol.
func TestDomainOfTCPPort(t *testing.T) {
	f, _ := serveTCPPort(t, &pb.Domain{Backends: []string{echoInstance(t)}, Tcp: &pb.TcpListener{Tls: true}})
	for url, want := range map[string]string{"http://" + shop + pb.ChallengePath + "a": "200 a.print", "https://" + shop: "404 no app has this path"} {
		if got := answer(f.client(1).Get(url)); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestProxyProtocol(t *testing.T) {
	_, address := serveTCPPort(t, &pb.Domain{Backends: []string{echoInstance(t)}, Tcp: &pb.TcpListener{ProxyProtocol: true}})
	conn := must(dialFrom(t, 7, address))
	header := must(proxyproto.Read(bufio.NewReader(conn)))
	if header.SourceAddr.String() != conn.LocalAddr().String() || header.DestinationAddr.String() != address {
		t.Errorf("got a header from %v to %v", header.SourceAddr, header.DestinationAddr)
	}
}

func TestRefusedTCPConnections(t *testing.T) {
	for name, entry := range map[string]*pb.Domain{
		"other address": {Backends: []string{echoInstance(t)}, Allow: "127.0.1.1"}, "denied": {Denied: true}, "no instance": {},
	} {
		entry.Tcp = &pb.TcpListener{}
		_, address := serveTCPPort(t, entry)
		conn, err := dialFrom(t, 2, address)
		if err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		if !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: got %v, want a reset", name, err)
		}
		if entry.Allow != "" {
			ping(t, address)
		}
	}
}

// Connections of a TCP port leave room for the domains of other apps.
func TestShareOfTCPPort(t *testing.T) {
	const limit = 40
	listener := listen(t)
	f := serveRoutes(t, func(s *Server) {
		s.MaxConnections, s.ListenTCP = limit, func(uint16) (*net.TCPListener, error) { return listener, nil }
	}, brokerRoute(&pb.Domain{Backends: []string{echoInstance(t)}, Tcp: &pb.TcpListener{}}),
		&pb.Route{AppId: "/other", Domains: []*pb.Domain{{Name: "other.localhost", Backends: []string{instance(t, echo)}}}})
	served := 0
	for n := range 2 * limit {
		if conn, err := dialFrom(t, n+1, listener.Addr().String()); err == nil {
			fmt.Fprint(conn, "?")
			read, _ := conn.Read(make([]byte, 1))
			served += read
		}
	}
	if got := answer(f.client(1).Get("http://other.localhost")); got != "200 0" || served != limit*3/4 {
		t.Errorf("got %q beside %d connections", got, served)
	}
}

// A removed instance keeps its connections, and is busy until they end. A former primary loses them.
func TestTCPWithdrawal(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	for _, exclusive := range []bool{false, true} {
		old := echoInstance(t)
		f, address := serveTCPPort(t, &pb.Domain{Backends: []string{old}, Tcp: &pb.TcpListener{Exclusive: exclusive}})
		conn := ping(t, address)
		next := brokerRoute(&pb.Domain{Backends: []string{echoInstance(t)}, Tcp: &pb.TcpListener{Exclusive: exclusive}})
		if f.server.proxy.Use(map[string]*pb.Route{next.AppId: next}, ""); !exclusive {
			if busy := f.report().Busy; !slices.Equal(busy, []string{old}) {
				t.Errorf("%v are busy, want %s", busy, old)
			}
			conn.(*net.TCPConn).CloseWrite()
		}
		if rest, err := io.ReadAll(conn); (string(rest) == "bye") == exclusive || (err != nil) != exclusive {
			t.Errorf("exclusive: %t: got %q, %v", exclusive, rest, err)
		}
		hosttest.Eventually(t, "the instance should be released", func() error {
			if busy := f.report().Busy; busy != nil {
				return fmt.Errorf("%v are busy", busy)
			}
			return nil
		})
	}
}

// A port is reported while another program has it, opened when it is free, and closed with its route.
func TestOccupiedPort(t *testing.T) {
	var isFree atomic.Bool
	listener, server := listen(t), &Server{Feed: &Feed{}}
	server.ListenTCP = func(port uint16) (*net.TCPListener, error) {
		if isFree.Load() {
			return listener, nil
		}
		return net.ListenTCP("tcp", listener.Addr().(*net.TCPAddr))
	}
	ports := &tcpPorts{Proxy: newProxy(server.Log, 10, nil), server: server, clients: &connections{}}
	server.Feed.current.Store(&snapshot{})
	ports.start(t.Context())
	want := func(open, occupied string) {
		t.Helper()
		if query := server.Feed.query(ports, &pb.RoutesFetched{}); query.Get("tcp_port") != open || query.Get("occupied_port") != occupied {
			t.Errorf("got the report %v", query)
		}
	}
	ports.Use(map[string]*pb.Route{"/broker": brokerRoute(&pb.Domain{Tcp: &pb.TcpListener{}})}, "")
	want("", "8883")
	isFree.Store(true)
	want("8883", "")
	ports.Use(nil, "")
	if want("", ""); !ports.await(t.Context()) {
		t.Error("the port is still open")
	}

	// A balancer that restarts opens a new port for its successor.
	listener = listen(t)
	ports.stop()
	ports.Use(map[string]*pb.Route{"/broker": brokerRoute(&pb.Domain{Tcp: &pb.TcpListener{}})}, "")
	want("8883", "")
}

func TestTCPConnectionsAreLogged(t *testing.T) {
	path, listener, address := filepath.Join(t.TempDir(), "access.log"), listen(t), echoInstance(t)
	serveRoutes(t, func(s *Server) {
		s.AccessLog, s.ListenTCP = path, func(uint16) (*net.TCPListener, error) { return listener, nil }
	}, brokerRoute(&pb.Domain{Backends: []string{address}, Allow: "127.0.1.1", Tcp: &pb.TcpListener{}}))
	conn := ping(t, listener.Addr().String())
	conn.(*net.TCPConn).CloseWrite()
	dialFrom(t, 2, listener.Addr().String())
	for _, want := range []string{
		`"client":"127.0.1.1","port":8883,"protocol":"TCP","status":200,"bytes":4,.*"app":"/broker","instance":"` + address + `"}`,
		`"client":"127.0.1.2","port":8883,"protocol":"TCP","status":403,"bytes":0,.*"app":"/broker"}`,
	} {
		hosttest.Eventually(t, "the connection is logged", func() error {
			if content, _ := os.ReadFile(path); !regexp.MustCompile(want).Match(content) {
				return fmt.Errorf("want %s in %s", want, content)
			}
			return nil
		})
	}
}
