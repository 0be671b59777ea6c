package main

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/sync/errgroup"
)

// layerShares are the sizes of the layers in percent: a distribution, system packages, a runtime, dependencies and an
// application.
var layerShares = []int{24, 12, 36, 22, 6}

// largeImage is the image large:1 in a registry on the loopback interface.
type largeImage struct {
	server     *httptest.Server
	layers     []string // URLs
	files      int
	compressed int64
}

// serveLargeImage creates the image. Its registry serves files, which takes little CPU time from the measured processes.
func (e *environment) serveLargeImage(ctx context.Context) *largeImage {
	from, folder := findMaterial(ctx), e.folder("registry")
	layers, files := make([]v1.Layer, len(layerShares)), make([]int, len(layerShares))
	pathOf := func(layer int) string { return filepath.Join(folder, fmt.Sprint(layer)) }
	var writing errgroup.Group
	for i, share := range layerShares {
		writing.Go(func() error {
			return catch(func() {
				files[i] = from.writeLayer(pathOf(i), uint64(i), e.imageSize<<20/100*share)
				layers[i] = must(tarball.LayerFromFile(pathOf(i)))
			})
		})
	}
	check(writing.Wait())
	image, routes := must(mutate.AppendLayers(empty.Image, layers...)), http.NewServeMux()
	serve := func(path, kind string, content []byte) {
		routes.HandleFunc("GET /v2/"+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", kind)
			w.Write(content)
		})
	}
	serve("{$}", "application/json", []byte("{}"))
	serve("large/manifests/1", string(must(image.MediaType())), must(image.RawManifest()))
	serve("large/blobs/"+must(image.ConfigName()).String(), "application/json", must(image.RawConfigFile()))
	served := &largeImage{server: httptest.NewServer(routes)}
	for i, layer := range layers {
		path := "/v2/large/blobs/" + must(layer.Digest()).String()
		routes.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, pathOf(i)) })
		served.layers = append(served.layers, served.server.URL+path)
		served.files, served.compressed = served.files+files[i], served.compressed+must(layer.Size())
	}
	return served
}

// material contains real data for layers, because the speed of decompression depends on the content.
type material struct {
	sources          []string // paths of the files of Go's standard library
	program, busybox []byte
}

func findMaterial(ctx context.Context) *material {
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		check(fmt.Errorf("install the package busybox-static: %w", err))
	}
	m := &material{program: must(os.ReadFile(must(os.Executable()))), busybox: must(os.ReadFile(busybox))}
	root := strings.TrimSpace(string(must(exec.CommandContext(ctx, "go", "env", "GOROOT").Output())))
	check(filepath.WalkDir(root+"/src/", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			m.sources = append(m.sources, path)
		}
		return err
	}))
	return m
}

// writeLayer writes a layer of which a third is source files, and the rest parts of a program with up to 8 MB. Layer 0
// also contains busybox. It is compressed as Docker does.
func (m *material) writeLayer(path string, number uint64, size int) (files int) {
	file := must(os.Create(path))
	buffered := bufio.NewWriter(file)
	compressed := gzip.NewWriter(buffered)
	archive := tar.NewWriter(compressed)
	written, folders := 0, map[string]bool{}
	add := func(folder, name string, content []byte) {
		if !folders[folder] {
			folders[folder] = true
			check(archive.WriteHeader(&tar.Header{Name: folder + "/", Typeflag: tar.TypeDir, Mode: 0o755}))
		}
		check(archive.WriteHeader(&tar.Header{Name: folder + "/" + name, Typeflag: tar.TypeReg, Mode: 0o755, Size: int64(len(content))}))
		written, files = written+must(archive.Write(content)), files+1
	}
	if number == 0 {
		add("bin", "busybox", m.busybox)
	}
	const filesPerFolder = 12
	random := rand.New(rand.NewPCG(number, 0))
	for text := 0; written < size; {
		if text < written/3 {
			content := must(os.ReadFile(m.sources[random.IntN(len(m.sources))]))
			add(fmt.Sprintf("usr/share/layer%d/package%d", number, files/filesPerFolder), fmt.Sprint("source", files), content)
			text += len(content)
			continue
		}
		length := min(64<<10<<random.IntN(8), len(m.program)/2, size-written)
		add(fmt.Sprint("usr/lib/layer", number), fmt.Sprint("library", files), m.program[random.IntN(len(m.program)-length):][:length])
	}
	check(errors.Join(archive.Close(), compressed.Close(), buffered.Flush(), file.Close()))
	return files
}
