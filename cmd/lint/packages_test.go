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

	"github.com/troupe-project/troupe/cmd/lint/internal/allowlist"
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

var packageRow = regexp.MustCompile("(?m)^\\| `([\\w/]+)` \\|.*\\| \\[.*\\]\\(\\.\\./\\.\\./(.*)\\) \\|$")

// packagesForUsers returns the packages in docs/frameworks/packages.md, each with its example.
func packagesForUsers(t *testing.T) map[string]string {
	t.Helper()
	examples := map[string]string{}
	for _, row := range packageRow.FindAllStringSubmatch(read(t, "docs/frameworks/packages.md"), -1) {
		examples[row[1]] = row[2]
	}
	return examples
}

func TestPackagesForUsersHaveExamples(t *testing.T) {
	for name, example := range packagesForUsers(t) {
		if !strings.Contains(read(t, example), `/troupe/`+name+`"`) {
			t.Errorf("%s doesn't import %s", example, name)
		}
	}
}

// notInternal contains the packages that keep their place although they could be internal, each with the reason.
var notInternal = map[string]string{
	"actors/executor":                    "an actor, beside the others",
	"actors/framework/examples":          "only documentation and tests",
	"cmd/e2e":                            "only tests",
	"cmd/e2e/marathon":                   "only tests",
	"messages/mesos/v1/resourceprovider": "a part of the Mesos API",
}

// A package is internal unless it is meant for users, or another top-level folder imports it.
func TestPackagesAreInternalWherePossible(t *testing.T) {
	topLevel := func(name string) string { return strings.Split(name, "/")[0] }
	importable, shared := map[string]bool{}, map[string]bool{}
	for name, text := range goFiles(t) {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "/internal/") && file.Name.Name != "main" {
			importable[path.Dir(name)] = true
		}
		for _, spec := range file.Imports {
			imported := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), allowlist.Module)
			shared[imported] = shared[imported] || topLevel(imported) != topLevel(name)
		}
	}
	forUsers := packagesForUsers(t)
	for _, name := range slices.Sorted(maps.Keys(importable)) {
		if !shared[name] && forUsers[name] == "" && notInternal[name] == "" {
			t.Errorf("%s can be imported: move it into an internal folder, or add it to docs/frameworks/packages.md", name)
		}
	}
}
