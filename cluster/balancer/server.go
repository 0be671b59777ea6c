package balancer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/samples"
)

// Server serves the domains of a feed.
type Server struct {
	Feed *Feed
	// Listen opens the ports for HTTP and HTTPS. It is called when the routes are known, because clients try another
	// host only if they can't connect.
	Listen func() (plain, secure *net.TCPListener, err error)
	// ListenTCP opens a TCP port of an app.
	ListenTCP func(port uint16) (*net.TCPListener, error)
	// KeepOnly receives all listeners that are in use, after the start and before one is closed; optional.
	KeepOnly func([]*net.TCPListener)
	// OnDemand delays Listen until an app has a domain.
	OnDemand bool
	// Stats serves /metrics and /health; optional.
	Stats net.Listener
	// ProtectStats wraps the handler of Stats; optional.
	ProtectStats func(http.Handler) http.Handler
	// MaxConnections limits both the connections of clients and the requests in progress.
	MaxConnections int
	Log            zerolog.Logger
	// TrustedProxies are the networks whose headers name the client.
	TrustedProxies []netip.Prefix
	// HandOver is called when the balancer begins to stop. It reports whether another process keeps the sockets of Listen open
	// for the next balancer; optional.
	HandOver func() bool
	// AccessLog is the path of a file that gets a line for each request; "-": the standard output; empty: there is none.
	AccessLog string

	stall, loss time.Duration // replace stallTimeout and lossTimeout in tests
	proxy       *Proxy
}

// Run serves until ctx ends. It fails only if it can't listen.
func (s *Server) Run(ctx context.Context) error {
	p := newProxy(s.Log, s.MaxConnections, func(domain string) bool { return s.Feed.certificateFor(domain) != nil })
	p.trusted, p.users, p.reportNow = s.TrustedProxies, s.Feed.users, s.Feed.reportNow
	p.drawsCheck = s.Feed.drawsCheck
	s.proxy, p.stall, p.loss = p, cmp.Or(s.stall, p.stall), cmp.Or(s.loss, p.loss)
	clients := &connections{limiter: limiter{limit: s.MaxConnections}, refused: p.metrics.refusedConnections.Inc, trusted: s.TrustedProxies}
	p.metrics.gauge("connections", "Open connections of clients.", func() float64 { return float64(clients.count()) })
	p.metrics.gauge("domains", "Domains with a route.", func() float64 { return float64(len(p.table.Load().sources)) })
	p.metrics.gauge("marathon_contact_seconds", "Time of the last response of Marathon since 1970.", func() float64 { return float64(s.Feed.contact.Load()) })

	// Marathon must wait for requests in progress during the shutdown, so the feed ends last.
	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	var background sync.WaitGroup
	defer background.Wait()
	defer stop()
	if s.AccessLog != "" {
		p.accessLog = newAccessLog(s.AccessLog, s.Log, p.metrics.droppedLines.Add)
		if err := p.accessLog.open(); err != nil {
			s.Log.Error().Err(err).Msg("failed to open the access log; serving without it and retrying")
		}
		background.Go(func() { p.accessLog.run(following) })
	}
	tcp := &tcpPorts{Proxy: p, server: s, clients: clients}
	known := s.Feed.Start(following, &background, tcp, s.OnDemand)
	background.Go(func() { s.Feed.keepPasswords(following, s.Feed.routesChanged) })
	background.Go(func() { p.closeSilent(following) })
	background.Go(func() { samples.Recorder{WorkDir: s.Feed.Dir, Measure: p.takeSample, Log: s.Log}.Run(following) })
	open := make(chan struct{})
	s.serveAgent(following, &background, statsHandler(p, open))
	if s.Stats != nil {
		stats := &http.Server{Handler: statsHandler(p, open), ReadHeaderTimeout: headerTimeout, WriteTimeout: stallTimeout, IdleTimeout: idleTimeout}
		if s.ProtectStats != nil {
			stats.Handler = s.ProtectStats(stats.Handler)
		}
		defer stats.Close()
		go stats.Serve(s.Stats)
	}
	select {
	case <-known:
	case <-ctx.Done():
		return ctx.Err()
	}
	plain, secure, err := s.Listen()
	if err != nil {
		return err
	}
	plainPort, securePort := plain.Addr().(*net.TCPAddr).Port, secure.Addr().(*net.TCPAddr).Port
	if plainPort != 80 {
		p.plainPort = ":" + strconv.Itoa(plainPort)
	}
	if securePort != 443 {
		p.securePort = ":" + strconv.Itoa(securePort)
	}
	server, failed := s.httpServer(p), make(chan error, 2)
	var accepting sync.WaitGroup
	accepting.Go(func() { failed <- server.Serve(limitedListener{plain, clients}) })
	accepting.Go(func() { failed <- server.ServeTLS(limitedListener{secure, clients}, "", "") })
	tcp.start(following, plain, secure)
	close(open)
	s.Feed.SetPorts(plainPort, securePort)
	s.Log.Info().Stringer("http", plain.Addr()).Stringer("https", secure.Addr()).Msg("balancer started")
	select {
	case err = <-failed:
	case <-ctx.Done():
		err = ctx.Err()
	}
	p.stopping.Store(true)
	s.drain(clients, tcp.stop()...)
	accepting.Wait()
	last, cancel := context.WithTimeout(following, lastTimeout)
	defer cancel()
	if server.Shutdown(last) != nil || !tcp.await(last) {
		clients.abort()
		server.Close()
	}
	return err
}

var discard = log.New(io.Discard, "", 0)

var errNoCertificate = errors.New("no certificate for this name")

func (s *Server) httpServer(p *Proxy) *http.Server {
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true) // for gRPC on domains without a certificate
	return &http.Server{
		Protocols: protocols, Handler: p, ConnState: noteState, ConnContext: withConnection, ErrorLog: discard, // Scanners cause failed handshakes all the time.
		ReadHeaderTimeout: min(headerTimeout, p.stall), IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams, MaxReadFrameSize: 16 << 10, WriteByteTimeout: p.stall,
			MaxReceiveBufferPerConnection: receiveWindow, MaxReceiveBufferPerStream: receiveWindow,
		},
		TLSConfig: &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1", "http/1.0"}, GetCertificate: s.selectCertificate,
		},
	}
}

// selectCertificate also serves trusted proxies that send no server name. By default, nginx neither sends one nor verifies
// the certificate.
func (s *Server) selectCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	found := s.Feed.certificateFor(domainOf(hello.ServerName))
	if hello.ServerName == "" && contains(s.TrustedProxies, parseAddress(hello.Conn.RemoteAddr().String())) {
		found = s.Feed.firstCertificate()
	}
	if found == nil {
		return nil, errNoCertificate
	}
	return &found.pair, nil
}

// statsHandler serves the metrics, and a health check that succeeds when the ports are open.
func statsHandler(p *Proxy, open <-chan struct{}) http.Handler {
	pages := http.NewServeMux()
	pages.Handle("GET /metrics", promhttp.HandlerFor(p.metrics.registry, promhttp.HandlerOpts{}))
	pages.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) {
		select {
		case <-open:
		default:
			http.Error(w, "waiting for the routes", http.StatusServiceUnavailable)
		}
	})
	return pages
}
