// Package pemfile loads certificates and keys from PEM files, with or without a byte order mark.
package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/messages/text"
)

// Authorities returns the CA certificates in a file, or in all files of a directory.
func Authorities(path string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	return pool, AddAuthorities(pool, path)
}

// AddAuthorities is like Authorities for an existing pool.
func AddAuthorities(pool *x509.CertPool, path string) error {
	files, err := filesOf(path)
	if err != nil {
		return err
	}
	found := false
	for _, file := range files {
		content, err := text.ReadMarked(file)
		if err != nil {
			return err
		}
		found = pool.AppendCertsFromPEM(content) || found
	}
	if !found {
		return fmt.Errorf("no certificate in %s; expected the PEM format", path)
	}
	return nil
}

// filesOf returns the regular files in a directory, or else the path itself.
func filesOf(path string) (files []string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		file := filepath.Join(path, entry.Name())
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			files = append(files, file)
		}
	}
	return files, err
}

// SystemAuthorities returns the CA certificates of this host, which can be none.
func SystemAuthorities() *x509.CertPool {
	if pool, err := x509.SystemCertPool(); err == nil {
		return pool
	}
	return x509.NewCertPool()
}

// KeyPair loads a certificate and its key.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := text.ReadMarked(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := text.ReadMarked(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	if bytes.Contains(key, []byte("ENCRYPTED")) { // in the first line, or in the second line of older formats
		return tls.Certificate{}, fmt.Errorf("the key is encrypted with a password; save it without one: openssl pkey -in %s -out NEW", keyFile)
	}
	return tls.X509KeyPair(cert, key)
}
