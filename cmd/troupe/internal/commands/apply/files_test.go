package apply

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/diff"
)

// readFolder writes files to a new working directory, and reads the definitions in it.
func readFolder(t *testing.T, files map[string]string) (definitions, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, content := range files {
		if err := writeNew(filepath.FromSlash(name), []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir("empty", 0o755); err != nil {
		t.Fatal(err)
	}
	sources, err := readSources([]string{"."}, nil)
	if err != nil {
		return definitions{}, err
	}
	return readDefinitions(sources, variables{}, nil)
}

func appWithFile(file string) string {
	return "id: web\ncmd: serve\ncontainer:\n  volumes:\n    - containerPath: /etc/web\n      file: " + file + "\n"
}

func TestMistakesInFiles(t *testing.T) {
	for file, want := range map[string]string{
		"missing":                "no such file",
		"empty":                  "contains no files",
		".":                      "contains this definition",
		"logo":                   "is not text in UTF-8",
		"large":                  "exceeds the limit of 100 files with 256 KB",
		"logo\n      content: a": "either file or content",
	} {
		_, err := readFolder(t, map[string]string{"web.yaml": appWithFile(file), "logo": "\xff", "large": strings.Repeat("x", 256<<10+1)})
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "web.yaml:6: app /web: ") || !strings.Contains(got, want) {
			t.Errorf("file: %s: %s, want %s", file, got, want)
		}
	}
}

// Configuration files in YAML are not read as definitions, also those for other values of a variable. A definition that
// matches such a path still is.
func TestFilesNextToDefinitions(t *testing.T) {
	found, err := readFolder(t, map[string]string{
		"web.yaml": appWithFile("${var.stage:-prod}.yaml"), "prod.yaml": "port: ${PORT}\n", "test.yaml": "{{ template }}: [", "db.yaml": "{id: db, cmd: run}",
	})
	if err != nil || len(found.all) != 2 {
		t.Fatalf("%v, %v", found.all, err)
	}
	if got, want := fmt.Sprint(found.all[1].fields["container"]), "map[volumes:[map[containerPath:/etc/web content:port: ${PORT}\n]]]"; got != want {
		t.Errorf("the container is %q, want %q", got, want)
	}
}

func TestExportedFilesHaveDifferentNames(t *testing.T) {
	var volumes []any
	for _, target := range []string{"/a/conf", "/b/conf", "/c/CONF", ".."} {
		volumes = append(volumes, map[string]any{"containerPath": target, "content": target})
	}
	files := definition{kind: app, id: "/shop/web", fields: map[string]any{"container": map[string]any{"volumes": volumes}}}.extractFiles()
	if got, want := fmt.Sprint(files), "map[web_files/1-conf:/b/conf web_files/2-CONF:/c/CONF web_files/conf:/a/conf web_files/file:..]"; got != want {
		t.Errorf("the files are %s, want %s", got, want)
	}
}

// The diff of a file shows that a password has changed, but not its values.
func TestDiffOfFileHidesPasswords(t *testing.T) {
	with := func(password string) map[string]any {
		content := "port 80\nrequirepass " + password + "\ndb_password: " + password + "\nurl = postgres://shop:" + password + "@db\n"
		return map[string]any{"container": map[string]any{"volumes": []any{map[string]any{"containerPath": "/etc/web", "content": content}}}}
	}
	var printed strings.Builder
	printNotes(&printed, []change{{Kind: app, ID: "/web", Action: modify, Fields: diff.Differences(with("former"), with("current"))}})
	got := printed.String()
	if strings.Contains(got, "former") || strings.Contains(got, "current") || !strings.Contains(got, "+db_password: ***\n") || !strings.Contains(got, " port 80\n") {
		t.Errorf("the plan is\n%s", got)
	}
}
