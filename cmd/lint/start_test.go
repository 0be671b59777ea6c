package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var compiledAtStart = regexp.MustCompile(`(?m)^(?:var |\t)(\w+) *= regexp\.MustCompile`)

// Package-level variables are initialized by every command. For example, a regular expression with {1,500} took a tenth
// of the time of `troupe version`.
func TestRegularExpressionsAreCompiledOnUse(t *testing.T) {
	for _, folder := range []string{"actors", "cluster", "cmd", "isolation", "messages"} {
		err := filepath.WalkDir(filepath.Join("../..", folder), func(path string, entry fs.DirEntry, err error) error {
			if filepath.Base(path) == "testdata" {
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/examples/") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, match := range compiledAtStart.FindAllStringSubmatch(string(text), -1) {
				t.Errorf("%s: make %s a pattern.Of, which is compiled when it is first used", strings.TrimPrefix(path, "../../"), match[1])
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
