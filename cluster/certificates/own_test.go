package certificates

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/secretstore"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// selfSigned returns a certificate with its key, as PEM.
func selfSigned(t *testing.T, template *x509.Certificate) []byte {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
}

// A team's own certificate that all clients would refuse is reported as invalid, and no balancer receives it.
func TestUnusableOwnCertificate(t *testing.T) {
	w := &world{t: t}
	store := httptest.NewServer(http.HandlerFunc(w.serveSecrets))
	defer store.Close()
	adapter := New(t.Context(), Config{Store: secretstore.Client{HTTP: store.Client(), Leader: func(context.Context) (string, error) { return store.URL, nil }}})
	name := &pb.CertificateName{Domain: shop, Secret: "shop/tls"}
	for _, c := range []struct {
		domain string
		start  time.Duration
		usages []x509.ExtKeyUsage
		want   string
	}{
		{shop, -time.Hour, nil, ""},
		{shop, -time.Hour, []x509.ExtKeyUsage{x509.ExtKeyUsageAny}, ""},
		{shop, -time.Hour, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}, ""},
		{shop, -time.Hour, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, "not for servers"},
		{shop, 24 * time.Hour, nil, "not valid before"},
		{"other.example.com", -time.Hour, nil, "not " + shop},
	} {
		start := time.Now().Add(c.start)
		w.secrets.Store(name.Secret, selfSigned(t, &x509.Certificate{DNSNames: []string{c.domain}, NotBefore: start, NotAfter: start.AddDate(0, 3, 0), ExtKeyUsage: c.usages}))
		got := adapter.respond(&pb.TendCertificate{Name: name})
		_, err := adapter.Certificate(t.Context(), name)
		if invalid := c.want != ""; got.Invalid != invalid || (err != nil) != invalid || !strings.Contains(got.Error, c.want) {
			t.Errorf("%v: got %v, and %v for a balancer", c, got, err)
		}
	}
}
