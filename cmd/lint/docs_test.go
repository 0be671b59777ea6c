package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// quotedPath matches text in backquotes that looks like a file or directory of the repository.
var quotedPath = regexp.MustCompile("`((?:actors|benchmarks|cluster|cmd|docs|isolation|messages)/[^`\\s]*)`")

var braces = regexp.MustCompile(`\{[^}]*\}`)

// Files and directories that the documentation mentions must exist.
func TestFilesInDocsExist(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal(err, pages)
	}
	named := 0
	for _, page := range append(pages, "../../README.md", "../../docs/README.md", "../../CONTRIBUTING.md", "../../benchmarks/README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range quotedPath.FindAllStringSubmatch(string(text), -1) {
			named++
			path := braces.ReplaceAllString(strings.ReplaceAll(match[1], "…", "*"), "*") // {a,b} and … match any name
			if found, err := filepath.Glob(filepath.Join("../..", path)); err != nil || len(found) == 0 {
				t.Errorf("%s mentions %s, which doesn't exist", filepath.Base(page), match[1])
			}
		}
	}
	if named < 50 {
		t.Errorf("only %d files are mentioned; check the pattern", named)
	}
}

// Tests that the documentation mentions must exist.
func TestTestsInDocsExist(t *testing.T) {
	tests := map[string]bool{}
	defined := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, match := range defined.FindAllStringSubmatch(string(text), -1) {
			tests[match[1]] = true
		}
		return err
	})
	if err != nil || len(tests) == 0 {
		t.Fatal(err, len(tests))
	}
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	named := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(string(text), -1) {
			named++
			if !tests[name] && !strings.Contains(string(text), "func "+name) { // unless the page contains its code
				t.Errorf("%s mentions %s, which doesn't exist", filepath.Base(page), name)
			}
		}
	}
	if named == 0 {
		t.Error("no test is mentioned; check the pattern")
	}
}
