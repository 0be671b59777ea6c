// Package pebbletest runs Pebble, the ACME server for tests by Let's Encrypt, in the process of a test.
//
//	ca := pebbletest.Start(t, pebbletest.Options{HTTPPort: port})
//	ca.Point("shop.example.com", "127.0.0.1")
//	start(append([]string{"marathon"}, ca.Flags()...)...)
//	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Roots}}}
//
// It has its own name server, so neither Pebble nor Marathon queries another one.
package pebbletest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/core"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// Options are the settings of a server. The zero value is valid.
type Options struct {
	// IP is the address of this process to listen on; the default is 127.0.0.1.
	IP string
	// HTTPPort is the port at which challenges are requested; the default is 80.
	HTTPPort int
	// BindingID and BindingKey, if set, are required for new accounts. The key is in Base64 for URLs.
	BindingID, BindingKey string
}

// Server is a running ACME server.
type Server struct {
	// Directory is the value for --acme_directory, and Resolver that for --acme_resolver.
	Directory, Resolver string
	// CA is the content of the file for --acme_ca_file, and CAFile such a file.
	CA     []byte
	CAFile string
	// Roots and RootPEM verify the issued certificates.
	Roots   *x509.CertPool
	RootPEM []byte
	// After, if set, is called when Pebble has processed a request, before the client gets the response.
	After atomic.Pointer[func(path string)]

	httpPort       int
	addresses      sync.Map // of []string, by name with a final dot
	orders, issued atomic.Int64
	renewAfter     atomic.Int64
	backdated      atomic.Bool
}

// Paths of Pebble's requests for a new order, and for the certificate of one.
const (
	OrderPath    = "/order-plz"
	FinalizePath = "/finalize-order/"
)

// Start starts a server, which ends with the test.
func Start(t testing.TB, options Options) *Server {
	t.Helper()
	os.Setenv("PEBBLE_VA_NOSLEEP", "1") // t.Setenv would forbid parallel tests.
	os.Setenv("PEBBLE_AUTHZREUSE", "0") // Each order requests a challenge.
	ip := cmp.Or(options.IP, "127.0.0.1")
	s := &Server{httpPort: cmp.Or(options.HTTPPort, 80), Roots: x509.NewCertPool(), CAFile: filepath.Join(t.TempDir(), "acme-ca.pem")}
	s.serveNames(t, ip)

	quiet, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	authority := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {}})
	front := wfe.New(quiet, store, va.New(quiet, s.httpPort, 443, false, s.Resolver, store), authority, []string{"pebble.test"}, false, options.BindingID != "", 0, 0)
	if options.BindingID != "" {
		check(t, store.AddExternalAccountKeyByID(options.BindingID, options.BindingKey))
	}
	s.RootPEM = authority.GetRootCert(0).PEM()
	s.Roots.AppendCertsFromPEM(s.RootPEM)

	own := SelfSigned(t, time.Now().Add(24*time.Hour), ip)
	pair, err := tls.X509KeyPair(own, own)
	check(t, err)
	s.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	check(t, os.WriteFile(s.CAFile, s.CA, 0o644))
	listener, err := tls.Listen("tcp", net.JoinHostPort(ip, "0"), &tls.Config{Certificates: []tls.Certificate{pair}})
	check(t, err)
	s.Directory = "https://" + listener.Addr().String() + wfe.DirectoryPath
	server := &http.Server{Handler: s.observe(front.Handler(), store), ErrorLog: quiet}
	t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
	return s
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Flags returns the flags for a Marathon instance that can read CAFile.
func (s *Server) Flags() []string {
	return []string{"--acme_directory=" + s.Directory, "--acme_ca_file=" + s.CAFile, "--acme_resolver=" + s.Resolver, "--acme_http_port=" + strconv.Itoa(s.httpPort)}
}

// Point sets the IPv4 addresses of a domain. Pebble requests challenges from the first one.
func (s *Server) Point(domain string, addresses ...string) { s.addresses.Store(domain+".", addresses) }

// Orders returns the number of orders so far.
func (s *Server) Orders() int { return int(s.orders.Load()) }

// Issued returns the number of certificates so far.
func (s *Server) Issued() int { return int(s.issued.Load()) }

// RenewAfter makes the certificates of later orders due for renewal this long after the order, to the second. They remain
// valid for another hour. With 0, they are valid for 90 days again. The server then has no renewal information.
func (s *Server) RenewAfter(delay time.Duration) { s.renewAfter.Store(int64(delay)) }

func (s *Server) backdate(order *core.Order) {
	if delay := time.Duration(s.renewAfter.Load()); delay > 0 {
		s.backdated.Store(true)
		order.Lock()
		defer order.Unlock()
		due := time.Now().Add(delay)
		order.NotBefore, order.NotAfter = due.Add(-2*time.Hour).Format(time.RFC3339), due.Add(time.Hour).Format(time.RFC3339)
	}
}

func (s *Server) observe(pebble http.Handler, store *db.MemoryStore) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/renewalInfo/") && s.backdated.Load() {
			http.NotFound(w, r) // For such a short lifetime, Pebble suggests any time in it.
			return
		}
		noted := &statusWriter{ResponseWriter: w}
		pebble.ServeHTTP(noted, r) // The short response stays in the buffer.
		if noted.status >= http.StatusBadRequest {
			return
		}
		if r.URL.Path == OrderPath {
			s.orders.Add(1)
			s.backdate(store.GetOrderByID(path.Base(w.Header().Get("Location"))))
		} else if strings.HasPrefix(r.URL.Path, FinalizePath) {
			s.issued.Add(1)
		}
		if after := s.After.Load(); after != nil {
			(*after)(r.URL.Path)
		}
	})
}

type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// serveNames starts the name server. Pebble queries it by TCP, and Go's resolver by UDP.
func (s *Server) serveNames(t testing.TB, ip string) {
	for attempt := 0; ; attempt++ {
		streams, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
		check(t, err)
		t.Cleanup(func() { streams.Close() })
		s.Resolver = streams.Addr().String()
		packets, err := net.ListenPacket("udp", s.Resolver)
		if err != nil && attempt < 10 {
			continue
		}
		check(t, err)
		t.Cleanup(func() { packets.Close() })
		go dns.ActivateAndServe(streams, nil, dns.HandlerFunc(s.answer))
		go dns.ActivateAndServe(nil, packets, dns.HandlerFunc(s.answer))
		return
	}
}

func (s *Server) answer(w dns.ResponseWriter, query *dns.Msg) {
	reply, question := new(dns.Msg).SetReply(query), query.Question[0]
	reply.Authoritative = true
	if known, found := s.addresses.Load(strings.ToLower(question.Name)); !found && question.Qtype != dns.TypeCAA {
		reply.Rcode = dns.RcodeNameError
	} else if question.Qtype == dns.TypeA {
		for _, address := range known.([]string) {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(address)})
		}
	}
	w.WriteMsg(reply)
}

// SelfSigned returns a certificate for names or IP addresses, and its key, as PEM.
func SelfSigned(t testing.TB, expires time.Time, names ...string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: expires}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	template.Subject.CommonName = names[0]
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(t, err)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
}
