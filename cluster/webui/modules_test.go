package webui

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// TestModules runs the scripts in testdata with the modules of the pages, without a browser. They simulate large or
// broken clusters with their own fetch function, and fail by throwing an error.
func TestModules(t *testing.T) {
	hosttest.Long(t)
	node, folder := installModules(t)
	scripts, err := filepath.Glob("testdata/*.js")
	if err != nil || len(scripts) == 0 {
		t.Fatal(scripts, err)
	}
	for _, script := range scripts {
		t.Run(filepath.Base(script), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), hosttest.Patience)
			defer cancel()
			command := exec.CommandContext(ctx, node, filepath.Base(script))
			command.Dir = folder
			if said, err := command.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, said)
			}
		})
	}
}

// installModules returns the path of Node.js, and a folder with the modules and the scripts in testdata.
func installModules(t *testing.T) (node, folder string) {
	node, err := exec.LookPath("node")
	if err != nil {
		hosttest.Need(t, "node")
	}
	folder = t.TempDir()
	modules, err := fs.Sub(embedded, "static")
	for _, err := range []error{
		err, os.CopyFS(folder, modules), os.CopyFS(folder, os.DirFS("testdata")),
		os.WriteFile(filepath.Join(folder, "package.json"), []byte(`{"type": "module"}`), 0o644),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return node, folder
}

// Errors in a combined script name the module and its line, and the names in one module don't affect the others.
func TestErrorsNameModules(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		hosttest.Need(t, "node")
	}
	script, sourceMap := combine(fstest.MapFS{
		"main.js":   {Data: []byte("import {fail as go} from './second.js';\n\nconst Error = await 'other';\ngo(Error);\n")},
		"first.js":  {Data: []byte("export const one = 1;\n")},
		"second.js": {Data: []byte("import {one} from './first.js';\n\nexport function fail() {\n  if (one) throw new Error('broken');\n}\n")},
	}, "main.js")
	folder := t.TempDir()
	for name, text := range map[string]string{"main.js": script, "main.js.map": sourceMap, "package.json": `{"type": "module"}`} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	said, _ := exec.CommandContext(t.Context(), node, "--enable-source-maps", filepath.Join(folder, "main.js")).CombinedOutput()
	for _, want := range []string{"Error: broken", "modules/second.js:4:", "modules/main.js:4:"} {
		if !strings.Contains(string(said), want) {
			t.Errorf("%q is missing in:\n%s", want, said)
		}
	}
}
