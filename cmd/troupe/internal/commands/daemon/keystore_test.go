package daemon

import (
	"crypto/ecdsa"
	"crypto/x509"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Marathon's documentation recommends Java's keytool, whose output format depends on its version.
func TestKeystores(t *testing.T) {
	hosttest.Long(t)
	if _, err := exec.LookPath("keytool"); err != nil {
		hosttest.Need(t, "keytool")
	}
	for _, format := range []string{"JKS", "PKCS12"} {
		path := filepath.Join(t.TempDir(), "keystore")
		output, err := exec.CommandContext(t.Context(), "keytool", "-genkeypair", "-alias", "marathon", "-keyalg", "EC", "-storetype", format,
			"-keystore", path, "-storepass", "s3cret", "-keypass", "s3cret", "-dname", "CN=marathon.example").CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		certificate, err := readKeystore(path, "s3cret")
		if err != nil {
			t.Fatalf("%s: %v", format, err)
		}
		own, err := x509.ParseCertificate(certificate.Certificate[0])
		if err != nil || own.Subject.CommonName != "marathon.example" {
			t.Fatalf("%s: the certificate is %v, %v", format, own, err)
		}
		if key, ok := certificate.PrivateKey.(*ecdsa.PrivateKey); !ok || !key.PublicKey.Equal(own.PublicKey) {
			t.Errorf("%s: the key doesn't match the certificate", format)
		}
		if _, err := readKeystore(path, "wrong"); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s with a wrong password: %v", format, err)
		}
	}
}
