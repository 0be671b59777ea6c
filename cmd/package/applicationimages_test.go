package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// layers is the folder in which .ci/setup stores layers with Debian's packages.
const layers = "/usr/local/lib/troupe-layers"

// storedLayer returns a layer in that folder.
func storedLayer(t *testing.T, name string) v1.Layer {
	layer, err := tarball.LayerFromFile(filepath.Join(layers, name+".tar.gz"))
	if err != nil {
		hosttest.Need(t, "the layers in "+layers+" (.ci/setup): "+err.Error())
	}
	return layer
}

func applicationFile(t *testing.T, name string) *imagetest.Entry {
	content, err := os.ReadFile(filepath.Join("testdata", "application", name))
	if err != nil {
		t.Fatal(err)
	}
	return imagetest.File(name, string(content))
}

// postgresUser returns a layer with the user that the installation of PostgreSQL would add.
func postgresUser(t *testing.T) v1.Layer {
	return imagetest.Layer(t,
		imagetest.File("etc/passwd", "root:x:0:0::/root:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n"),
		imagetest.File("etc/group", "root:x:0:\npostgres:x:999:\n"),
	)
}

// postgresImage returns an image like the official one, which finds the programs of PostgreSQL in a list of folders.
func postgresImage(t *testing.T, folders string, more ...v1.Layer) v1.Image {
	return imagetest.Image(t, v1.Config{
		Env: []string{"PATH=" + folders + ":/usr/bin:/bin", "PGDATA=/var/lib/postgresql/data"}, Volumes: map[string]struct{}{"/var/lib/postgresql/data": {}},
		Entrypoint: []string{"sh", "/postgres-entrypoint"}, Cmd: []string{"postgres"}, StopSignal: "SIGINT",
	}, append([]v1.Layer{storedLayer(t, "postgres"), postgresUser(t), imagetest.Layer(t, applicationFile(t, "postgres-entrypoint"))}, more...)...)
}

// applicationImages returns the images of the application by their names.
func applicationImages(t *testing.T) map[string]v1.Image {
	const path = "PATH=/usr/bin:/bin"
	var folders []string
	for version := 15; version < 20; version++ { // The version depends on Debian's release.
		folders = append(folders, fmt.Sprintf("/usr/lib/postgresql/%d/bin", version))
	}
	images := map[string]v1.Image{
		"postgres": postgresImage(t, strings.Join(folders, ":")),
		"redis":    imagetest.Image(t, v1.Config{Env: []string{path}, Cmd: []string{"redis-server", "--protected-mode", "no"}}, storedLayer(t, "redis")),
	}
	images["postgres:17"] = images["postgres"] // From version 18, the official image rejects a volume at this PGDATA.
	program := applicationFile(t, "shop")
	program.Header.Name, program.Header.Mode = "usr/bin/shop", 0o755
	python, shop := storedLayer(t, "python"), imagetest.Layer(t, program)
	for _, version := range []string{"1", "2"} { // for the tests of other groups
		images["shop:"+version] = imagetest.Image(t, v1.Config{Env: []string{path, "VERSION=" + version}, Cmd: []string{"shop"}}, python, shop)
	}
	return images
}
