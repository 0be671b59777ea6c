// Package imagetest builds images for tests, and serves them from a registry on the loopback interface.
//
//	registry := imagetest.Serve(t, nil)
//	name := registry.Push("example:latest", imagetest.Image(t, config, imagetest.Busybox(t)))
package imagetest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"debug/elf"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// File returns a regular file for a layer.
func File(name, content string) *Entry {
	return &Entry{Header: tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o644}, Content: content}
}

// Folder returns a directory for a layer.
func Folder(name string) *Entry {
	return &Entry{Header: tar.Header{Name: name + "/", Typeflag: tar.TypeDir, Mode: 0o755}}
}

// Link returns a symbolic link for a layer.
func Link(name, target string) *Entry {
	return &Entry{Header: tar.Header{Name: name, Linkname: target, Typeflag: tar.TypeSymlink, Mode: 0o777}}
}

// Entry is a file in a layer.
type Entry struct {
	tar.Header
	Content string
}

// Layer returns a layer with the given files.
func Layer(t testing.TB, entries ...*Entry) v1.Layer {
	t.Helper()
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	for _, entry := range entries {
		entry.Size = int64(len(entry.Content))
		if err := writer.WriteHeader(&entry.Header); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(writer, entry.Content); err != nil {
			t.Fatal(err)
		}
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil },
		tarball.WithCompressionLevel(gzip.NoCompression)) // Compression would take most of the time of some tests.
	if err != nil {
		t.Fatal(err)
	}
	return layer
}

// Busybox returns a layer with a shell and common programs.
func Busybox(t testing.TB) v1.Layer {
	t.Helper()
	const missing = "a static busybox (package busybox-static)"
	path, err := exec.LookPath("busybox")
	if err != nil {
		hosttest.Need(t, missing)
	}
	program, err := elf.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if libraries, _ := program.ImportedLibraries(); len(libraries) > 0 {
		hosttest.Need(t, missing)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	busybox := File("bin/busybox", string(content))
	busybox.Mode = 0o755
	entries := []*Entry{Folder("bin"), Folder("tmp"), busybox}
	entries[1].Mode = 0o1777
	for _, applet := range strings.Fields("sh cat echo env false grep head id ln ls mkdir mount pwd readlink rm sleep stat test touch true wc") {
		entries = append(entries, Link("bin/"+applet, "busybox"))
	}
	return Layer(t, entries...)
}

// Image returns an image with the given layers, lowest first.
func Image(t testing.TB, config v1.Config, layers ...v1.Layer) v1.Image {
	t.Helper()
	image, err := mutate.AppendLayers(empty.Image, layers...)
	if err == nil {
		image, err = mutate.Config(image, config)
	}
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// Registry is a registry on the loopback interface.
type Registry struct {
	t testing.TB
	// URL is http://HOST:PORT.
	URL string
}

// Serve starts a registry. The optional function before returns a handler that can process requests before the
// registry.
func Serve(t testing.TB, before func(http.Handler) http.Handler) *Registry {
	t.Helper()
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	if before != nil {
		handler = before(handler)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return &Registry{t, server.URL}
}

// Push adds an image to the registry, and returns its full name.
func (r *Registry) Push(tag string, image v1.Image) string {
	r.t.Helper()
	return r.push(tag, image, authn.Anonymous)
}

// PushAs is like Push for a registry that requires authentication.
func (r *Registry) PushAs(user, password, tag string, image v1.Image) string {
	r.t.Helper()
	return r.push(tag, image, &authn.Basic{Username: user, Password: password})
}

func (r *Registry) push(tag string, image v1.Image, as authn.Authenticator) string {
	r.t.Helper()
	reference, err := name.ParseReference(strings.TrimPrefix(r.URL, "http://") + "/" + tag)
	if err == nil {
		err = remote.Write(reference, image, remote.WithAuth(as))
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return reference.Name()
}
