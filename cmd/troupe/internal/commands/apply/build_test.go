package apply

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// The folder has a definition, and source code with a file that is none.
func TestBuildInFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("src", 0o755), os.WriteFile("src/Dockerfile", nil, 0o644), os.WriteFile("src/package.json", []byte(`{"name": "a"}`), 0o644)); err != nil {
		t.Fatal(err)
	}
	read := func() (any, error) {
		sources, err := readSources([]string{"."}, nil)
		if err != nil {
			return nil, err
		}
		found, err := readDefinitions(sources, variables{}, nil)
		if err != nil {
			return nil, err
		}
		_, err = new(builder).take(found.all)
		return field(found.all[0].fields, "container", "docker"), err
	}
	for fields, want := range map[string]string{
		"container: {docker: {build: src}}":                           "map[image:troupe.internal/shop/web] <nil>",
		"container: {docker: {build: src, image: web}}":               "map[image:web] <nil>",
		"container: {docker: {build: {context: src, targt: a}}}":      "web.yaml:2: app /shop/web: build: unknown field targt (did you mean target?)",
		"container: {docker: {build: {context: src, args: [A=1]}}}":   "args: expected names with values",
		"container: {docker: {build: {context: src, args: {A: }}}}":   "args.A: expected a text",
		"container: {docker: {build: {context: src, platform: arm}}}": "invalid platform",
		"cmd: run\nlabels: {build: src}":                              "package.json:1: unknown kind of definition",
	} {
		if err := os.WriteFile("web.yaml", []byte("id: shop/web\n"+fields), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(read()); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}
