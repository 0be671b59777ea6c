package balancer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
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
	o := &outcome{began: time.Now(), app: to.app.id, complete: true}
	if o.client.address = address; p.accessLog != nil {
		defer p.accessLog.addConnection(port, o)
	}
	passed := slices.DeleteFunc(slices.Clone(to.rules), func(one *rules) bool {
		return one.Denied || one.Allow != "" && !contains(one.allowed, address)
	})
	if len(passed) == 0 {
		o.status = http.StatusForbidden
		client.SetLinger(0)
		return
	}
	front := net.Conn(client)
	if passed[0].Tcp.Tls {
		noteState(client, http.StateNew)
		secure := tls.Server(client, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificatesOf(to.route, certificate)})
		client.SetDeadline(time.Now().Add(min(headerTimeout, p.stall)))
		if secure.Handshake() != nil {
			o.failure = "the TLS handshake has failed"
			return
		}
		client.SetDeadline(time.Time{})
		front = secure
	}
	noteState(client, http.StateActive)
	client.SetLinger(0) // Only a reset tells the client that it hasn't received everything.
	began := time.Now()
	if o.status = http.StatusServiceUnavailable; !p.acquire(to.app, address, began) {
		return
	}
	defer p.release(to.app, address)
	x := &exchange{outcome: o, proxy: p, site: to.siteKey, app: to.app, passed: passed}
	defer x.release()
	back, err := x.connect(ctx)
	if err != nil {
		if !errors.Is(err, errNoInstance) {
			o.status = http.StatusBadGateway
			x.logFailure(err)
		}
		x.app.count(o.status, time.Since(began))
		x.app.errors.Inc()
		return
	}
	defer back.Close()
	o.status, o.complete = http.StatusOK, false
	x.app.count(o.status, time.Since(began))
	back.exclusive.Store(x.rules.Tcp.Exclusive)
	if x.rules.Tcp.ProxyProtocol {
		const version = 2
		if _, err := proxyproto.HeaderProxyFromAddrs(version, client.RemoteAddr(), client.LocalAddr()).WriteTo(back); err != nil {
			return
		}
	}
	if o.bytes, err = join(front, front, back, back); err == nil {
		o.complete = true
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
		if err != errNoInstance {
			x.app.retries.Inc()
		}
		x.noteAttempt(b)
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

// join passes data between a client and an instance, until both have finished or one fails. The readers can have buffered a beginning. It
// returns the number of bytes that were sent to the client.
func join(client net.Conn, fromClient io.Reader, instance net.Conn, fromInstance io.Reader) (int64, error) {
	var received, sent atomic.Int64
	ended := make(chan error, 2)
	go func() { ended <- pass(instance, fromClient, &received) }()
	go func() { ended <- pass(client, fromInstance, &sent) }()
	err := <-ended
	if err == nil {
		err = <-ended
	}
	return sent.Load(), err
}

// pass copies one direction, and then its end. Most connections are nearly idle, so it holds a large buffer only while data flows.
// io.Copy would hold one, or a pipe, all the time.
func pass(to net.Conn, from io.Reader, count *atomic.Int64) (err error) {
	small := make([]byte, 2<<10)
	step := func(buffer []byte) (isBusy bool) {
		var n int
		if n, err = from.Read(buffer); n > 0 {
			count.Add(int64(n))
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
