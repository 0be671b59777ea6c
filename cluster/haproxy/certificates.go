package haproxy

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/bluegreen"
	"github.com/troupe-project/troupe/messages/durable"
)

// reloadInterval is the interval at which certificates are read.
const reloadInterval = 5 * time.Second

// certificateFile returns the path from which HAProxy reads a certificate. It is a copy of the last valid version,
// because HAProxy would otherwise reject every new configuration while the original file is invalid.
func (o *Options) certificateFile(source string) string {
	if o.File == "" {
		return source
	}
	return filepath.Join(o.File.certificates(), fmt.Sprintf("%.100s-%.8x.pem", bluegreen.Name(filepath.Base(source)), sha256.Sum256([]byte(source))))
}

// listed returns the certificate files that the operator specified. Directories are replaced by their contents.
func listed(named []string) (files []string, err error) {
	for _, path := range named {
		entries, isNoFolder := os.ReadDir(path)
		if isNoFolder != nil {
			files = append(files, path) // Reading the file later returns the error.
			continue
		}
		for _, entry := range entries {
			// The directory can also contain keys and files that HAProxy sends with the certificates.
			if extension := filepath.Ext(entry.Name()); !strings.HasPrefix(entry.Name(), ".") && !slices.Contains([]string{".key", ".issuer", ".ocsp", ".sctl"}, extension) {
				files = append(files, filepath.Join(path, entry.Name()))
			}
		}
	}
	if len(files) == 0 && len(named) > 0 {
		err = fmt.Errorf("no certificate found in %s", strings.Join(named, ", "))
	}
	return files, err
}

// readCertificate reads a certificate and its key, which can be in a separate file. It removes blank lines, because
// they would end a command of HAProxy.
func readCertificate(file string) ([]byte, error) {
	if strings.ContainsAny(file, "'\n") {
		return nil, errors.New("path must not contain '")
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if key, err := os.ReadFile(file + ".key"); err == nil && !bytes.Contains(content, []byte("PRIVATE KEY")) {
		content = slices.Concat(content, []byte("\n"), key)
	}
	if _, err := tls.X509KeyPair(content, content); err != nil {
		return nil, err
	}
	var lines []byte
	for line := range bytes.Lines(content) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			lines = append(append(lines, line...), '\n')
		}
	}
	return lines, nil
}

// refreshCertificates reads all certificates, and sends changed ones to HAProxy. Invalid certificates are ignored, and
// HAProxy keeps the previous ones.
func (b *Balancer) refreshCertificates(ctx context.Context) error {
	files, err := listed(b.Certificates)
	var good []string
	wrong := map[string]string{}
	for _, file := range files {
		content, unreadable := readCertificate(file)
		copied := b.certificateFile(file)
		before, noCopy := os.ReadFile(copied)
		switch {
		case unreadable != nil && noCopy != nil:
			wrong[file] = unreadable.Error()
			continue
		case unreadable != nil:
			wrong[file] = "HAProxy continues with the previous certificate: " + unreadable.Error()
		case noCopy != nil || !bytes.Equal(before, content):
			if err := b.replaceCertificate(ctx, file, content); err != nil {
				wrong[file] = err.Error()
				if noCopy != nil {
					continue
				}
			} else {
				b.Log.Info().Str("certificate", file).Msg("certificate replaced")
			}
		}
		good = append(good, file)
	}
	for file, text := range wrong { // any order: log messages
		if b.wrongCertificates[file] != text {
			b.Log.Error().Str("certificate", file).Msg(text)
		}
	}
	b.goodCertificates, b.wrongCertificates = good, wrong
	if len(good) == 0 && len(files) > 0 {
		return fmt.Errorf("no valid certificate: %s: %s", files[0], wrong[files[0]])
	}
	return err
}

// replaceCertificate updates the certificate in the running HAProxy before it updates the file. If the process is
// killed in between, the next one repeats both steps.
func (b *Balancer) replaceCertificate(ctx context.Context, source string, content []byte) error {
	file := b.certificateFile(source)
	isTaken := worker{b.File.admin()}.setCertificate(file, content)
	if err := (durable.File{Path: file, Mode: 0o600, FolderMode: 0o700}).Write(content); err != nil {
		return err
	}
	if isTaken || !slices.Contains(b.goodCertificates, source) {
		return nil // HAProxy reads it at the next reload, with the configuration that refers to it.
	}
	return b.Proxy.reload(ctx)
}
