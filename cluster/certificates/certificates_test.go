package certificates

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const shop = "shop.example.com"

// world contains Pebble, the server to which the domain points, and a store that can fail. Tests with the real store and
// real balancers are in cmd/e2e.
type world struct {
	t          *testing.T
	ca         *pebbletest.Server
	config     Config
	secrets    sync.Map
	full       atomic.Bool  // The store refuses certificates.
	thumbprint atomic.Value // with which the domain answers challenges
	redirect   atomic.Value // the URL to which the domain redirects plain HTTP, without the path
	// intercept, if set, sees each request to the ACME server first, and can respond instead of it.
	intercept func(http.ResponseWriter, *http.Request) (handled bool)
	acme      http.RoundTripper
}

func newWorld(t *testing.T) *world { return newWorldWith(t, pebbletest.Options{}) }

func newWorldWith(t *testing.T, options pebbletest.Options) *world {
	w := &world{t: t}
	w.thumbprint.Store("of another cluster")
	domain := httptest.NewServer(http.HandlerFunc(w.serveChallenge))
	t.Cleanup(domain.Close)
	store := httptest.NewServer(http.HandlerFunc(w.serveSecrets))
	t.Cleanup(store.Close)
	port := domain.Listener.Addr().(*net.TCPAddr).Port
	options.HTTPPort = port
	w.ca = pebbletest.Start(t, options)
	w.ca.Point(shop, "127.0.0.1")
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(w.ca.CA)
	w.acme = &http.Transport{TLSClientConfig: trust}
	w.config = Config{
		Store:     secretstore.Client{HTTP: store.Client(), Leader: func(context.Context) (string, error) { return store.URL, nil }},
		Directory: w.ca.Directory, Client: &http.Client{Transport: w}, ChallengePort: uint16(port),
		Resolver: &net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) { return net.Dial(network, w.ca.Resolver) }},
	}
	return w
}

func (w *world) serveChallenge(out http.ResponseWriter, r *http.Request) {
	if to, _ := w.redirect.Load().(string); to != "" && r.TLS == nil {
		http.Redirect(out, r, to+r.URL.Path, http.StatusMovedPermanently)
		return
	}
	fmt.Fprint(out, path.Base(r.URL.Path), ".", w.thumbprint.Load())
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if out := httptest.NewRecorder(); w.intercept != nil && w.intercept(out, r) {
		return out.Result(), nil
	}
	return w.acme.RoundTrip(r)
}

// pointHere makes the domain answer with the thumbprint of the current account.
func (w *world) pointHere() {
	w.thumbprint.Store(w.tend(pb.TendCertificate_LOAD, w.ca.Orders()).Thumbprint)
}

func (w *world) serveSecrets(out http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, secretstore.Path+"/")
	body, _ := io.ReadAll(r.Body)
	value, found := w.secrets.Load(name)
	switch {
	case r.URL.Path == secretstore.Path:
		var list []map[string]any
		for name := range w.secrets.Range {
			if strings.HasPrefix(name.(string), r.FormValue("prefix")) {
				list = append(list, map[string]any{"name": name})
			}
		}
		json.NewEncoder(out).Encode(map[string]any{"secrets": list})
	case r.Method == http.MethodPut && w.full.Load() && strings.Contains(string(body), "CERTIFICATE"):
		http.Error(out, "disk full", http.StatusServiceUnavailable)
	case r.Method == http.MethodPut:
		w.secrets.Store(name, body)
	case r.Method == http.MethodDelete:
		w.secrets.Delete(name)
	case found:
		out.Write(value.([]byte))
	default:
		http.Error(out, "no such secret", http.StatusNotFound)
	}
}

// tend performs a step as a new leader, and checks the number of orders so far.
func (w *world) tend(step pb.TendCertificate_Step, orders int) *pb.CertificateTended {
	w.t.Helper()
	return w.replace("", step, orders)
}

// replace is like tend for a domain that has a certificate.
func (w *world) replace(certificate string, step pb.TendCertificate_Step, orders int) *pb.CertificateTended {
	w.t.Helper()
	result := New(w.t.Context(), w.config).respond(&pb.TendCertificate{Name: &pb.CertificateName{Domain: shop}, Step: step, Replaces: certificate})
	if w.ca.Orders() != orders {
		w.t.Fatalf("got %d orders after %v, want %d: %v", w.ca.Orders(), step, orders, result)
	}
	return result
}

// A domain that points elsewhere gets an order only on request. The next leader knows when that has failed.
func TestDomainElsewhere(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	if got := w.tend(pb.TendCertificate_ORDER, 0); !strings.Contains(got.CheckFailure, "points to 127.0.0.1") || got.Failure != nil {
		t.Errorf("got %v", got)
	}
	w.tend(pb.TendCertificate_ORDER_UNCHECKED, 1)
	loaded := w.tend(pb.TendCertificate_LOAD, 1)
	if failure := loaded.Failure; !failure.GetUnchecked() || time.Since(failure.Time.AsTime()) > time.Hour || !strings.Contains(failure.Reason, "key authorization") {
		t.Errorf("got %v", loaded)
	}
	// A host that is down doesn't prevent the order.
	w.thumbprint.Store(loaded.Thumbprint)
	w.ca.Point(shop, "127.0.0.1", "127.0.0.2")
	if got := w.tend(pb.TendCertificate_ORDER, 2); got.Certificate == "" || got.Failure != nil || got.CheckFailure != "" {
		t.Errorf("got %v", got)
	}
}

// The domain of a confined app can't make Marathon request its own loopback interface.
func TestConfinedDomainIsNotRequestedOnLoopback(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server got a request") }))
	defer server.Close()
	address := server.Listener.Addr().(*net.TCPAddr).AddrPort()
	err := New(t.Context(), Config{ChallengePort: address.Port()}).requestChallenge(t.Context(), shop, address, true)
	if err == nil || !strings.Contains(err.Error(), "loopback") {
		t.Errorf("got %v", err)
	}
}

// A certificate that can't be stored is fetched again, not ordered again.
func TestInterruptedOrder(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	w.pointHere()
	w.full.Store(true)
	if got := w.tend(pb.TendCertificate_ORDER, 1); !strings.Contains(got.Error, "disk full") {
		t.Errorf("got %v", got)
	}
	w.full.Store(false)
	issued := w.tend(pb.TendCertificate_ORDER, 1)
	if again := w.tend(pb.TendCertificate_ORDER, 1); issued.Certificate == "" || again.Certificate != issued.Certificate || w.ca.Issued() != 1 {
		t.Errorf("got %v, then %v, and %d certificates", issued, again, w.ca.Issued())
	}
}

func TestUnknownDomain(t *testing.T) {
	const want = "other.example.com has no address in DNS"
	if err := New(t.Context(), newWorld(t).config).check(t.Context(), "other.example.com", false).failure; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// Records are deleted a month after their certificate has expired, unless an order has been placed since.
func TestSweep(t *testing.T) {
	w := newWorld(t)
	expired := func(days int) string { return string(pebbletest.SelfSigned(t, time.Now().AddDate(0, 0, -days), shop)) }
	records := map[string]*record{
		"unused": {PEM: expired(31)}, "recent": {PEM: expired(29)},
		"failing": {PEM: expired(31), Failure: &failure{Time: time.Now()}}, "ordered": {Order: &pendingOrder{}},
	}
	a := New(t.Context(), w.config)
	for domain, one := range records {
		one.Format = recordFormat
		if err := a.save(t.Context(), domain, one); err != nil {
			t.Fatal(err)
		}
	}
	a.sweep()
	for domain := range records {
		if _, kept := w.secrets.Load(domainSecrets + domain); kept == (domain == "unused") {
			t.Errorf("%s is kept: %t", domain, kept)
		}
	}
}

// The first format stays readable, and a newer one is not replaced by an order.
func TestRecordFormat(t *testing.T) {
	for _, file := range []string{"testdata/record-1.json", "testdata/record-1-extended.json"} {
		sample, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		stored, err := parseRecord(sample)
		if again, _ := json.Marshal(stored); err != nil || string(again) != strings.TrimSpace(string(sample)) {
			t.Errorf("got %s, %v", again, err)
		}
	}
	w := newWorld(t)
	w.secrets.Store(domainSecrets+shop, []byte(`{"format": 2}`))
	if got := w.tend(pb.TendCertificate_ORDER_UNCHECKED, 0); !strings.Contains(got.Error, "newer version") {
		t.Errorf("got %v", got)
	}
}
