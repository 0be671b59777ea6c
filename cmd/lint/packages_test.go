package main

import (
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var repository = os.DirFS("../..")

// goFiles returns the contents of all Go files by their paths in the repository.
func goFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", "testdata", "released"}, entry.Name()) {
			return fs.SkipDir
		}
		if err == nil && strings.HasSuffix(name, ".go") {
			files[name] = read(t, name)
		}
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatal(err, len(files))
	}
	return files
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := fs.ReadFile(repository, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// importablePackages returns the first paragraph of the documentation of each package that other modules can import.
func importablePackages(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	for name, text := range goFiles(t) {
		if strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/internal/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if file.Name.Name != "main" {
			paragraph, _, _ := strings.Cut(file.Doc.Text(), "\n\n")
			found[path.Dir(name)] += strings.Join(strings.Fields(paragraph), " ")
		}
	}
	return found
}

// Each importable package must stay compatible permanently, so their number must not grow by accident.
func TestImportablePackages(t *testing.T) {
	listed := strings.Fields(read(t, "cmd/lint/testdata/importable.txt"))
	found := importablePackages(t)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if !slices.Contains(listed, name) {
			t.Errorf("%s can be imported: move it into an internal folder, or add it to cmd/lint/testdata/importable.txt and docs/frameworks/packages.md", name)
		}
	}
	for _, name := range listed {
		if _, exists := found[name]; !exists {
			t.Errorf("%s is listed, but doesn't exist", name)
		}
	}
}

var packageRow = regexp.MustCompile("(?m)^\\| `([\\w/]+)` \\|.*\\| \\[.*\\]\\(\\.\\./\\.\\./(.*)\\) \\|$")

// A package is either in docs/frameworks/packages.md with an example that uses it, or its documentation warns users.
func TestPackagesForUsers(t *testing.T) {
	const warning = "It is not meant for use outside Troupe."
	forUsers := map[string]bool{}
	for _, row := range packageRow.FindAllStringSubmatch(read(t, "docs/frameworks/packages.md"), -1) {
		name, example := row[1], row[2]
		forUsers[name] = true
		if !strings.Contains(read(t, example), `/troupe/`+name+`"`) {
			t.Errorf("%s doesn't import %s", example, name)
		}
	}
	for name, paragraph := range importablePackages(t) {
		if strings.Contains(paragraph, warning) == forUsers[name] {
			t.Errorf("%s must either be in docs/frameworks/packages.md, or have %q in the first paragraph of its documentation", name, warning)
		}
	}
}
