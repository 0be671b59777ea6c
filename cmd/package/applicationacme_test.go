package main

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
)

// authority stands for Let's Encrypt. Pebble's goroutines run outside the site's network, so two proxies connect them: one
// for the hosts' orders, and one for Pebble's requests for challenges.
type authority struct {
	*pebbletest.Server
	certificate []byte       // of the proxy for orders
	entry       atomic.Value // the address of the domain
}

const authorityAddress = "10.0.0.254:14000"

// newAuthority starts an authority whose first certificate is due for renewal after two minutes.
func newAuthority(s *site) *authority {
	a := &authority{certificate: pebbletest.SelfSigned(s.t, time.Now().AddDate(0, 1, 0), "10.0.0.254")}
	a.entry.Store("10.0.0.1")
	started := make(chan struct{})
	go func() {
		defer close(started)
		challenges := httptest.NewServer(a.challengeProxy(s))
		s.t.Cleanup(challenges.Close)
		a.Server = pebbletest.Start(s.t, pebbletest.Options{HTTPPort: challenges.Listener.Addr().(*net.TCPAddr).Port})
	}()
	<-started
	a.Point(domain, "127.0.0.1")
	a.RenewAfter(2 * time.Minute)

	directory, _ := url.Parse(a.Directory)
	orders := reverseproxy.To(&url.URL{Scheme: "https", Host: directory.Host})
	orders.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	pair, err := tls.X509KeyPair(a.certificate, a.certificate)
	if err != nil {
		s.t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", authorityAddress, &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		s.t.Fatal(err)
	}
	server := &http.Server{Handler: orders}
	s.t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
	return a
}

// challengeProxy requests challenges in the site's network. Like Pebble, it follows redirects without verifying certificates.
func (a *authority) challengeProxy(s *site) http.HandlerFunc {
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, protocol, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			return s.Dial(ctx, protocol, net.JoinHostPort(a.entry.Load().(string), port))
		},
	}}
	return func(w http.ResponseWriter, r *http.Request) {
		response, err := client.Get("http://" + domain + r.URL.Path)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer response.Body.Close()
		w.WriteHeader(response.StatusCode)
		io.Copy(w, response.Body)
	}
}

// configure makes a host use the authority, and resolve the domain to itself.
func (a *authority) configure(h *host) {
	a.introduce(h)
	h.MustRun("printf '%s\\n' 'acme_directory: https://" + authorityAddress + "/dir' 'acme_ca_file: /etc/troupe/acme.pem' >> /etc/troupe/marathon.yaml")
}

// introduce is the part of configure that needs no package.
func (a *authority) introduce(h *host) {
	h.MustRun("mkdir -p /etc/troupe; cat > /etc/troupe/acme.pem <<END\n" + string(a.certificate) + "END\n" +
		"echo '" + h.address + " " + domain + "' >> /etc/hosts\n" +
		"cat > /etc/roots.pem <<END\n" + string(a.RootPEM) + "END")
}

// awaitCertificate waits until a host serves the domain. Only then would its address be added to DNS.
func (a *authority) awaitCertificate(h *host) {
	h.Await("curl --fail --silent --show-error --cacert /etc/roots.pem https://" + domain + "/health")
}
