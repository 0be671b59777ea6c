package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The image contains the licenses of all included software, and CA certificates.
func TestImageHasLicensesAndAuthorities(t *testing.T) {
	if _, err := os.Stat(authorities); err != nil {
		hosttest.Need(t, "ca-certificates")
	}
	test, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir("../..")
	text, err := copyright(test)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"Apache License", "Go standard library: LICENSE", "github.com/google/go-containerregistry v"} {
		if !bytes.Contains(text, []byte(part)) {
			t.Errorf("the licenses lack %q", part)
		}
	}

	p := program{path: filepath.Join(t.TempDir(), "troupe")}
	for path, content := range map[string]string{p.path: "program", p.copyright(): "licenses"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	archive := p.path + ".tar"
	if err := p.writeArchive(archive, authorities); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	sizes := map[string]int64{}
	for reader := tar.NewReader(file); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		sizes[header.Name] = header.Size
	}
	if sizes["usr/bin/troupe"] == 0 || sizes["usr/share/doc/troupe/copyright"] == 0 || sizes["etc/ssl/certs/ca-certificates.crt"] == 0 {
		t.Errorf("the image has %v", sizes)
	}
}
