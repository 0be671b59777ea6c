//go:build unix

package imageapi

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Podman fails with a cache that has a tag or a type, and doesn't know --no-cache-filter.
func TestCacheOptionsOfEngines(t *testing.T) {
	const all = "--cache-from=shop:latest --cache-from=type=gha --cache-to=example.com:5000/shop/cache --no-cache-filter=assets --network=host"
	for version, want := range map[string]string{
		"Docker version 29.0.0": all, "podman version 4.3.1": "--cache-to=example.com:5000/shop/cache --no-cache --network=host",
	} {
		program := filepath.Join(t.TempDir(), "docker")
		script := "#!/bin/sh\nif [ $1 = --version ]; then echo " + version + `; else echo "$@"; fi`
		if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		err := engine(program).build(t.Context(), Build{Context: ".", DockerfileInline: "FROM scratch", Options: strings.Fields(all)}, &log)
		if err != nil || log.String() != "build --file=- "+want+" -- .\n" {
			t.Errorf("%s: ran %q, error %v", version, log.String(), err)
		}
	}
}
