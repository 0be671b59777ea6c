package haproxy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/loopback"
)

// certify creates a certificate and key for this name.
func certify(t *testing.T, name string) []byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return append(append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), "\r\n\n"...),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})...)
}

// A changed certificate is loaded without a reload. While its file is invalid, the last valid version is used, even by
// a restarted balancer.
func TestReplaceCertificates(t *testing.T) {
	r := run(t, nil)
	port, err := loopback.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "shop's.pem")
	var log strings.Builder
	begin := func() *Balancer {
		r.Proxy = NewProxy(r.program, r.file, "", zerolog.Nop())
		b := &Balancer{Options: r.options, Proxy: r.Proxy, Log: zerolog.New(&log)}
		b.HTTPS, b.Certificates = uint16(port), []string{file}
		return b
	}
	b := begin()
	if _, err := b.load(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "path must not contain '") {
		t.Errorf("a balancer without any certificate: %v", err)
	}
	file = filepath.Join(filepath.Dir(file), "shop.pem")
	b = begin()
	for _, one := range []struct{ content, want, told string }{
		{string(certify(t, "first")), "first", "certificate replaced"},
		{string(certify(t, "second")), "second", "certificate replaced"},
		{"broken", "second", "continues with the previous certificate"},
		{"", "second", "continues with the previous certificate"},
		{string(certify(t, "third")), "third", "certificate replaced"},
		{string(certify(t, "fourth")) + strings.Repeat(string(certify(t, "chain")), 40), "fourth", "certificate replaced"}, // too long for a command
	} {
		log.Reset()
		if err := os.WriteFile(file, []byte(one.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if one.content == "" { // and the balancer was killed
			b = begin()
		}
		if again, err := b.load(t.Context(), nil); err != nil || again != reloadInterval {
			t.Fatalf("%v, again after %s", err, again)
		}
		connection, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", port), &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := connection.ConnectionState().PeerCertificates[0].Subject.CommonName; got != one.want || !strings.Contains(log.String(), one.told) {
			t.Errorf("the certificate is %s, want %s; the log says %s", got, one.want, log.String())
		}
		connection.Close()
		if n := r.reloads(); n != 0 && one.want != "fourth" {
			t.Errorf("HAProxy was reloaded %d times", n)
		}
	}
}
