package balancer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/troupe-project/troupe/cluster/sleep"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file passes the connections at a TCP port to the instances of its app. For limits, charts and the wait before a kill, each
// connection counts as one request.

// serveTCP returns when the connection has ended. certificate is Feed.certificateFor.
func (p *Proxy) serveTCP(ctx context.Context, client *clientConnection, port int32, certificate func(name string) *certificate) {
	defer client.Close()
	to, address := p.table.Load().ports[port], parseAddress(client.RemoteAddr().String())
	if to == nil {
		return
	}
	passed := slices.DeleteFunc(slices.Clone(to.rules), func(one *rules) bool {
		return one.Denied || one.Allow != "" && !contains(one.allowed, address)
	})
	if len(passed) == 0 {
		client.SetLinger(0)
		return
	}
	front := net.Conn(client)
	if passed[0].Tcp.Tls {
		noteState(client, http.StateNew)
		secure := tls.Server(client, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificatesOf(to.route, certificate)})
		client.SetDeadline(time.Now().Add(min(headerTimeout, p.stall)))
		if secure.Handshake() != nil {
			return
		}
		client.SetDeadline(time.Time{})
		front = secure
	}
	noteState(client, http.StateActive)
	client.SetLinger(0) // Only a reset tells the client that it hasn't received everything.
	began := time.Now()
	if !p.acquire(to.app, address, began) {
		return
	}
	defer p.release(to.app, address)
	x := &exchange{outcome: &outcome{began: began}, proxy: p, site: to.siteKey, app: to.app, passed: passed}
	defer x.release()
	back, err := x.connect(ctx)
	if err != nil {
		status := http.StatusServiceUnavailable
		if !errors.Is(err, errNoInstance) {
			status = http.StatusBadGateway
			x.logFailure(err)
		}
		x.app.count(status, time.Since(began))
		x.app.errors.Inc()
		return
	}
	defer back.Close()
	x.app.count(http.StatusOK, time.Since(began))
	back.exclusive.Store(x.rules.Tcp.Exclusive)
	if x.rules.Tcp.ProxyProtocol {
		const version = 2
		if _, err := proxyproto.HeaderProxyFromAddrs(version, client.RemoteAddr(), client.LocalAddr()).WriteTo(back); err != nil {
			return
		}
	}
	if join(front, front, back, back) == nil {
		client.SetLinger(-1)
	} else {
		back.abort()
	}
}

// certificatesOf selects among the certificates of an app's own domains. A client that names none of them gets the first one, because
// the port already identifies the app.
func certificatesOf(route *pb.Route, find func(name string) *certificate) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		var names []string
		for _, domain := range domainsOf(route) {
			names = append(names, domain.Name)
		}
		if wanted := domainOf(hello.ServerName); slices.Contains(names, wanted) || slices.Contains(names, pb.WildcardOf(wanted)) {
			names = []string{wanted}
		}
		for _, name := range names {
			if found := find(name); found != nil {
				return &found.pair, nil
			}
		}
		return nil, errNoCertificate
	}
}

// connect returns a new connection to the first instance that accepts one.
func (x *exchange) connect(ctx context.Context) (conn *backendConnection, err error) {
	var tried []*backend
	for err = errNoInstance; len(tried) < maxAttempts; {
		b, began := x.choose(tried, true), time.Now()
		if b == nil {
			break
		}
		if x.instance = b.address; err != errNoInstance {
			x.app.retries.Inc()
		}
		if conn, err = b.dial(ctx); err == nil {
			x.version.count(http.StatusOK, time.Since(began))
			return conn, nil
		}
		x.release()
		if errors.Is(err, syscall.ENETUNREACH) && time.Since(x.began) < routeWait && sleep.For(ctx, routeWait/100) {
			continue
		}
		tried = append(tried, b)
		x.version.count(http.StatusBadGateway, time.Since(began))
	}
	return nil, err
}

// join passes data between two connections, until both have finished or one fails. The readers can have buffered a beginning.
func join(a net.Conn, fromA io.Reader, b net.Conn, fromB io.Reader) error {
	ended := make(chan error, 2)
	go func() { ended <- pass(b, fromA) }()
	go func() { ended <- pass(a, fromB) }()
	if err := <-ended; err != nil {
		return err
	}
	return <-ended
}

// pass copies one direction, and then its end. Most connections are nearly idle, so it holds a large buffer only while data flows.
// io.Copy would hold one, or a pipe, all the time.
func pass(to net.Conn, from io.Reader) (err error) {
	small := make([]byte, 2<<10)
	step := func(buffer []byte) (isBusy bool) {
		var n int
		if n, err = from.Read(buffer); n > 0 {
			if _, unsent := to.Write(buffer[:n]); unsent != nil {
				err = unsent
			}
		}
		return err == nil && n >= len(small)
	}
	for err == nil {
		if step(small) {
			large := bufferPool.Get().(*[bufferSize]byte)
			for step(large[:]) {
			}
			bufferPool.Put(large)
		}
	}
	if half, can := to.(interface{ CloseWrite() error }); can && err == io.EOF {
		return half.CloseWrite()
	}
	return err
}
