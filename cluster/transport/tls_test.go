package transport_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/cluster/transport"
)

// authority signs certificates for 127.0.0.1.
type authority struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	file string
	pool *x509.CertPool
}

func found(t *testing.T) *authority {
	t.Helper()
	a := &authority{t: t, pool: x509.NewCertPool()}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	a.cert, a.key = a.sign(template, nil)
	a.file = a.write("ca.pem", "CERTIFICATE", a.cert.Raw)
	a.pool.AddCert(a.cert)
	return a
}

func (a *authority) sign(template *x509.Certificate, signer *authority) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	parent, signing := template, key
	if signer != nil {
		parent, signing = signer.cert, signer.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signing)
	if err != nil {
		a.t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return cert, key
}

func (a *authority) write(name, kind string, der []byte) string {
	a.t.Helper()
	path := filepath.Join(a.t.TempDir(), name)
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		a.t.Fatal(err)
	}
	return path
}

// certify creates a certificate and its key, and returns a configuration that trusts the same authority.
func (a *authority) certify() *transport.TLS {
	a.t.Helper()
	cert, key := a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	return &transport.TLS{
		Cert: a.write("cert.pem", "CERTIFICATE", cert.Raw),
		Key:  a.write("key.pem", "PRIVATE KEY", der),
		CA:   a.file,
	}
}

func secured(tls *transport.TLS) func(*setting) {
	return func(s *setting) { s.TLS = tls }
}

func TestMutualTLS(t *testing.T) {
	ours := found(t)
	master, agent := begin(t, secured(ours.certify())), begin(t, secured(ours.certify()))
	agent.messenger.Send(master.configured("echo"), text("hello"))
	agent.expect(text("hello"))

	stranger := begin(t, secured(found(t).certify()))
	stranger.messenger.Watch(master.configured("echo"))
	stranger.expectDisconnected(master.configured("echo"))
	open := begin(t)
	open.messenger.Watch(master.configured("echo"))
	open.expectDisconnected(master.configured("echo"))
}

// Notepad inserts a byte order mark before the first line. Go's library then doesn't recognize the certificate.
func TestCertificatesSavedByEditors(t *testing.T) {
	own := found(t).certify()
	for _, path := range []string{own.Cert, own.Key, own.CA} {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		saved := "\ufeff" + strings.ReplaceAll(string(content), "\n", "\r\n") + "issued in Besan\xe7on"
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := own.HTTPClient(); err != nil {
		t.Error(err)
	}
}

func TestKeyWithPassword(t *testing.T) {
	own := found(t)
	files := own.certify()
	files.Key = own.write("key.pem", "ENCRYPTED PRIVATE KEY", []byte("any"))
	if _, err := files.HTTPClient(); err == nil || !strings.Contains(err.Error(), "the key is encrypted with a password") {
		t.Errorf("got %v", err)
	}
}

// The master rejects a node that trusts the master but has a certificate from another authority.
func TestMutualTLSRequiresCertificate(t *testing.T) {
	ours := found(t)
	master := begin(t, secured(ours.certify()))
	forged := found(t).certify()
	forged.CA = ours.file
	stranger := begin(t, secured(forged))
	stranger.messenger.Watch(master.configured("echo"))
	stranger.expectDisconnected(master.configured("echo"))
	if peers := master.wire.Peers(); len(peers) != 0 {
		t.Errorf("the master's peers are %v", peers)
	}
}

func TestTLSWithoutClientCertificates(t *testing.T) {
	ours := found(t)
	own := ours.certify()
	own.CA = ""
	master := begin(t, secured(own))
	agent := begin(t, secured(ours.certify()))
	agent.messenger.Send(master.configured("echo"), text("hello"))
	agent.expect(text("hello"))
}

// Only an explicit setting disables the verification of servers.
func TestUnverifiedServer(t *testing.T) {
	own := found(t).certify()
	certificate, err := tls.LoadX509KeyPair(own.Cert, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	for _, unverified := range []bool{false, true} {
		client, err := (&transport.TLS{Unverified: unverified}).HTTPClient()
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Get(server.URL)
		if (err == nil) != unverified {
			t.Errorf("unverified %t: %v", unverified, err)
		}
		if err == nil {
			response.Body.Close()
		}
	}
}

func TestHTTPSOnTheSamePort(t *testing.T) {
	ours := found(t)
	for _, demanding := range []bool{false, true} {
		own := ours.certify()
		own.RequireClientCert = demanding
		master := begin(t, secured(own), func(s *setting) {
			s.web = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.TLS == nil || r.ProtoMajor != 1 {
					t.Errorf("%s arrived with TLS %v", r.Proto, r.TLS != nil)
				}
			})
		})
		client := &http.Client{Transport: &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: ours.pool}, ForceAttemptHTTP2: true, DisableKeepAlives: true,
		}}
		response, err := client.Get("https://" + master.wire.Address() + "/health")
		if (err == nil) == demanding {
			t.Errorf("client certificates required: %v, got %v", demanding, err)
		}
		if err == nil {
			response.Body.Close()
		}
	}
}

// TestReloadCertificates checks that renewed certificates are used without a restart, and that a partial renewal
// is harmless.
func TestReloadCertificates(t *testing.T) {
	defer func(usual time.Duration) { reload.Interval = usual }(reload.Interval)
	reload.Interval = 0
	ours, others := found(t), found(t)
	files := ours.certify()
	master := begin(t, secured(files))
	shows := func() *x509.Certificate {
		conn, err := tls.Dial("tcp", master.wire.Address(), &tls.Config{InsecureSkipVerify: true}) // #nosec G402: it looks at what there is
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0]
	}
	first := shows()
	renewed := others.certify()
	copyFile(t, renewed.Cert, files.Cert) // its key follows later
	if !shows().Equal(first) {
		t.Error("a certificate without its key is used")
	}
	copyFile(t, renewed.Key, files.Key)
	copyFile(t, renewed.CA, files.CA)
	if shows().Equal(first) {
		t.Fatal("the former certificate is still used")
	}
	agent := begin(t, secured(others.certify()))
	agent.messenger.Send(master.configured("echo"), text("hello"))
	agent.expect(text("hello"))
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	content, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, content, 0o600); err != nil {
		t.Fatal(err)
	}
	// The timestamps of file systems are so coarse that the new file may have the same time as the old one.
	if err := os.Chtimes(to, time.Time{}, time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
}

// TestDowngrade checks that nodes with and without TLS can connect to each other while a cluster moves to TLS.
func TestDowngrade(t *testing.T) {
	ours := found(t)
	moving := func(s *setting) {
		s.TLS = ours.certify()
		s.TLS.Downgrade = true
	}
	former, next, last := begin(t), begin(t, moving), begin(t, secured(ours.certify()))
	for _, pair := range [][2]*node{{former, next}, {next, former}, {next, last}, {last, next}} {
		pair[0].messenger.Send(pair[1].configured("echo"), text("hello"))
		pair[0].expect(text("hello"))
	}
	client, err := (&transport.TLS{CA: ours.file}).HTTPClient()
	if err != nil {
		t.Fatal(err)
	}
	for _, scheme := range []string{"http", "https"} {
		response, err := client.Get(scheme + "://" + next.wire.Address() + "/")
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	}
	// A node without Downgrade rejects unencrypted connections.
	former.messenger.Watch(last.configured("echo"))
	former.expectDisconnected(last.configured("echo"))
}

// Programs that trace or record their requests replace http.DefaultTransport.
func TestHTTPClientUsesProxySettings(t *testing.T) {
	usual := http.DefaultTransport
	defer func() { http.DefaultTransport = usual }()
	asked := 0
	http.DefaultTransport = wayOfTheProgram(func(r *http.Request) (*http.Response, error) {
		asked++
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
	})
	client, err := (*transport.TLS)(nil).HTTPClient()
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Get("http://127.0.0.1:1/")
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if asked != 1 {
		t.Errorf("the program's own dialer was called %d times", asked)
	}
}

type wayOfTheProgram func(*http.Request) (*http.Response, error)

func (w wayOfTheProgram) RoundTrip(r *http.Request) (*http.Response, error) { return w(r) }

// A proxy in a daemon's environment is for downloads. A framework couldn't reach its master through it.
func TestNodesIgnoreProxies(t *testing.T) {
	client, err := (*transport.TLS)(nil).HTTPClient()
	if err != nil {
		t.Fatal(err)
	}
	if way := client.Transport.(*http.Transport); way.Proxy != nil {
		t.Error("other nodes were contacted through the proxy from the environment")
	}
}
