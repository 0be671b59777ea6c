package imageapi

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/klauspost/compress/gzip"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// ociArchive returns a compressed archive with a nested index, like that of BuildKit.
func ociArchive(t *testing.T, configs ...v1.ConfigFile) archive {
	index, folder := v1.ImageIndex(empty.Index), t.TempDir()
	for _, config := range configs {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: must(mutate.ConfigFile(empty.Image, &config))})
	}
	must(layout.Write(folder, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index})))
	var file bytes.Buffer
	compressed := gzip.NewWriter(&file)
	entries := tar.NewWriter(compressed)
	if err := errors.Join(entries.AddFS(os.DirFS(folder)), entries.Close(), compressed.Close()); err != nil {
		t.Fatal(err)
	}
	files := new(Scratch)
	t.Cleanup(files.Close)
	return must(must(fileSource("test", &file, files)).open(nil))
}

// The pushed manifest depends only on the chosen image, so a new attestation deploys nothing.
func TestArchiveChoosesPlatformWithoutAttestations(t *testing.T) {
	arm, intel := v1.ConfigFile{OS: "linux", Architecture: "arm64", Variant: "v8"}, v1.ConfigFile{OS: "linux", Architecture: "amd64"}
	want := must(must(mutate.ConfigFile(empty.Image, &arm)).RawConfigFile())
	for _, build := range []string{"first", "second"} {
		files := ociArchive(t, v1.ConfigFile{OS: "unknown", Architecture: "unknown", Author: build}, intel, arm)
		if got := must(files.image(v1.Platform{OS: "linux", Architecture: "arm64"}, "web:1")); !bytes.Equal(got.rawConfig, want) {
			t.Errorf("the %s build has the image %s", build, got.rawConfig)
		}
		for architecture, want := range map[string]string{"s390x": `is for "linux/amd64", not for linux/s390x`, "": "has 2 images; save only one, or choose one with --platform"} {
			if _, err := files.image(v1.Platform{OS: "linux", Architecture: architecture}, "web:1"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	}
}

func TestArchiveChoosesImageByName(t *testing.T) {
	files := archive{}
	for name, content := range map[string]string{
		"manifest.json": `[{"Config": "a", "RepoTags": ["shop/web:1"]}, {"Config": "b", "RepoTags": ["other:1", "shop/web:2"]},
			{"Config": "c", "RepoTags": ["localhost/shop/web:3"]}]`,
		"a": `{"os": "linux", "author": "a"}`, "b": `{"os": "linux", "author": "b"}`, "c": `{"os": "linux", "author": "c"}`,
	} {
		files[name] = io.NewSectionReader(strings.NewReader(content), 0, int64(len(content)))
	}
	linux := v1.Platform{OS: "linux"}
	for name, want := range map[string]string{"shop/web:1": "a", "shop/web:2": "b", "shop/web:3": "c"} {
		if got, err := files.image(linux, name); got.Config != want {
			t.Errorf("%s: got %q, %v, want %s", name, got.Config, err, want)
		}
	}
	if _, err := files.image(linux, "web:1"); err == nil || !strings.Contains(err.Error(), "has 3 images for linux; save only one, or tag one as web:1") {
		t.Errorf("another name results in %v", err)
	}
}

func TestCompressionIsRepeatableAndVerified(t *testing.T) {
	var files Scratch
	defer files.Close()
	layer := bytes.Repeat([]byte("content of a layer "), 50_000)
	_, first, err := compress(bytes.NewReader(layer), digestOf(layer), &files)
	_, second, _ := compress(io.MultiReader(bytes.NewReader(layer[:777]), bytes.NewReader(layer[777:])), digestOf(layer), &files)
	if err != nil || first != second {
		t.Errorf("the digests are %s and %s, %v", first, second, err)
	}
	if _, _, err := compress(bytes.NewReader(layer[1:]), digestOf(layer), &files); !errors.Is(err, errDamaged) {
		t.Errorf("a damaged layer results in %v", err)
	}
}
