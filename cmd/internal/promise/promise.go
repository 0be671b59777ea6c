// Package promise compares what Troupe offers to scripts and programs with what the last release offered. A test describes
// each fact of one kind in a line, and fails if a released line is missing:
//
//	promise.Check(t, "commands", []string{"troupe agent --port=5051"})
//
// The released lines are in released/KIND.txt, and the released examples in testdata. A deliberate break changes these
// files, and gets its step in docs/reference/changes.md. `task promise` replaces them when a release is made.
package promise

import (
	"embed"
	"flag"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

var recordIn = flag.String("promise", "", "record the current behavior in this folder")

//go:embed released
var released embed.FS

// Check fails the test if current lacks a released line of this kind.
func Check(t testing.TB, kind string, current []string) {
	t.Helper()
	name := path.Join("released", kind+".txt")
	if *recordIn != "" {
		content := strings.Join(slices.Compact(slices.Sorted(slices.Values(current))), "\n") + "\n"
		if err := os.WriteFile(path.Join(*recordIn, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	content, err := released.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	if missing := slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(current, line) }); len(missing) > 0 {
		t.Errorf("no longer true:\n%s\nrestore this behavior, or change cmd/internal/promise/%s and add a step to docs/reference/changes.md",
			strings.Join(missing, "\n"), name)
	}
}
