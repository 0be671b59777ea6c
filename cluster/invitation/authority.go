// Package invitation creates the certificates of a cluster, and lets hosts join it with a token.
package invitation

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/text"
)

// Authority signs the certificates of a cluster.
type Authority struct {
	folder string
	cert   *x509.Certificate
	key    *ecdsa.PrivateKey
}

// clockDifference is how far the clock of another host may be behind.
const clockDifference = time.Hour

// authorityValidity is long, since a new CA certificate must be distributed to every host.
const authorityValidity = 10 * 365 * 24 * time.Hour

// Renewal is the remaining validity at which certificates are renewed.
const Renewal = 365 * 24 * time.Hour

// authorityName is the name of CAs that this package has created.
const authorityName = "Troupe cluster authority"

// OpenAuthority opens the CA in the directory, or creates it. It renews the certificate of a CA in its last year. The key
// stays the same, so that hosts with the former certificate accept those of other hosts until it expires.
func OpenAuthority(folder string) (*Authority, error) {
	a := &Authority{folder: folder}
	certPath, keyPath := filepath.Join(folder, "ca.crt"), filepath.Join(folder, "ca.key")
	cert, err := text.ReadMarked(certPath)
	if errors.Is(err, fs.ErrNotExist) {
		if err := a.found(); err != nil {
			return nil, err
		}
		return OpenAuthority(folder)
	}
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(cert); block == nil {
		return nil, fmt.Errorf("no PEM certificate in %s", certPath)
	} else if a.cert, err = x509.ParseCertificate(block.Bytes); err != nil {
		return nil, fmt.Errorf("%s: %w", certPath, err)
	}
	key, err := text.ReadMarked(keyPath)
	if err != nil {
		return nil, fmt.Errorf("%s exists, but its key can't be read: %w", certPath, err)
	}
	block, _ := pem.Decode(key)
	if block == nil {
		return nil, fmt.Errorf("no PEM key in %s", keyPath)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyPath, err)
	}
	ours, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || !ours.PublicKey.Equal(a.cert.PublicKey) {
		return nil, fmt.Errorf("%s is not the key of %s; move both files away to create a new authority", keyPath, certPath)
	}
	a.key = ours
	if a.cert.Subject.CommonName == authorityName && time.Until(a.cert.NotAfter) < Renewal && a.found() == nil {
		return OpenAuthority(folder)
	}
	return a, nil
}

func (a *Authority) found() error {
	now := time.Now()
	cert, key, err := a.sign(&x509.Certificate{
		Subject:   pkix.Name{CommonName: authorityName},
		NotBefore: now.Add(-clockDifference), NotAfter: now.Add(authorityValidity),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
	if err != nil {
		return err
	}
	return a.write("ca", cert, key)
}

// Certify creates the files of a host, and returns the hostname in their names.
func (a *Authority) Certify(names []string, validity time.Duration) (host string, err error) {
	cert, key, err := a.certificate(names, time.Now(), validity)
	if err != nil {
		return "", err
	}
	return names[0], a.write(names[0], cert, key)
}

// certificate returns a certificate for a host and its key, in PEM.
func (a *Authority) certificate(names []string, issued time.Time, validity time.Duration) (cert, key []byte, err error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: names[0]},
		NotBefore:   issued.Add(-clockDifference),
		NotAfter:    issued.Add(validity),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, name := range names {
		ip := net.ParseIP(name)
		switch {
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		case name == "" || name == "ca" || strings.ContainsAny(name, "/:\\ \t\r\n"):
			return nil, nil, fmt.Errorf("%q is neither a hostname nor an address", name)
		default:
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return a.sign(template)
}

// sign returns a certificate with a new key, in PEM. A CA signs its own certificate, and keeps its key.
func (a *Authority) sign(template *x509.Certificate) (cert, key []byte, err error) {
	own := a.key
	if own == nil || !template.IsCA {
		if own, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return nil, nil, err
		}
	}
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return nil, nil, err
	}
	signer, signing := a.cert, a.key
	if template.IsCA {
		signer, signing = template, own
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer, &own.PublicKey, signing)
	if err != nil {
		return nil, nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(own)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), nil
}

// write replaces both files atomically, since a node may read them at any time.
func (a *Authority) write(name string, cert, key []byte) error {
	if err := durable.WriteFile(filepath.Join(a.folder, name+".key"), key, 0o600); err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(a.folder, name+".crt"), cert, 0o644)
}
